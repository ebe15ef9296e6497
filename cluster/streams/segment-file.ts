// An open segment: reads its blocks, from its own file and from the log files that it links to.
//
// State owned: the index, the open files, and the checksums that linked blocks have in format 1, once another node has asked for them.

import { isDamage } from '../log/index.ts';
import { nextTurn, readBytes } from '../log/whole-files.ts';
import type { Allocate, Clock, Disk, DiskFile } from '../ports.ts';
import {
  type BlockRow,
  checkHeader,
  decodeTrailer,
  encodeEnd,
  encodeHeader,
  type FilePiece,
  headerBytes,
  SegmentError,
  type SegmentId,
  SegmentIndex,
  trailerBytes,
} from './segment-format.ts';
import { StoredBlock } from './stored-block.ts';
import { Turns } from './turns.ts';

/** A further read takes about as long as this many more bytes in one: smaller gaps are read too. */
export const seekBytes = 32 * 1024;
/** Bytes of blocks that `eachBlock` reads at a time. */
const stepBytes = 1024 * 1024;

export type VisitBlock = (block: StoredBlock) => Promise<void> | void;

/** What a segment needs of its log files. */
export interface LinkUse {
  /** By the number of the link: the size of its file, and the bytes in it that the segment refers to. */
  readonly files: ReadonlyMap<number, { size: number; readonly bytes: number }>;
  /** These bytes by uid. */
  readonly streams: ReadonlyMap<number, number>;
}

type OpenLink = (link: number) => Promise<DiskFile>;

/** `links`: paths by number. */
export async function openSegment(
  disk: Disk,
  mode: 'read' | 'direct',
  id: SegmentId,
  path: string,
  links: ReadonlyMap<number, string>,
): Promise<SegmentFile> {
  const open = (found: string | undefined, what: string) =>
    found === undefined ? missing(what) : disk.open(found, mode).catch((error) => throwAsDamage(error, what));
  const file = await open(path, 'it');
  try {
    return await readSegment(file, file.size, id, (link) => open(links.get(link), aLogFile));
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** Reads the index of the segment in the first `size` bytes of a file. */
export async function readSegment(
  file: DiskFile,
  size: number,
  id: SegmentId,
  openLink: OpenLink = () => missing(aLogFile),
): Promise<SegmentFile> {
  if (size < headerBytes + trailerBytes) throw new SegmentError('it is too short');
  const format = checkHeader(await readPart(file, 0, headerBytes), id);
  const found = decodeTrailer(await readPart(file, size - trailerBytes, trailerBytes), size, id, format);
  const index = new SegmentIndex(await readPart(file, found.place, size - trailerBytes - found.place), found, format);
  return new SegmentFile(id, file, index, format === 1 ? null : openLink);
}

/** Pieces that one read takes. */
interface Stretch {
  readonly link: number;
  readonly place: number;
  end: number;
  readonly pieces: FilePiece[];
}

export class SegmentFile {
  readonly index: SegmentIndex;
  readonly #id: SegmentId;
  readonly #file: DiskFile;
  /** Null: the segment has format 1. */
  readonly #openLink: OpenLink | null;
  readonly #links = new Map<number, Promise<DiskFile>>();
  /** By the number of the block. */
  readonly #encodedSums = new Map<number, number>();
  /** Blocks in format 1 of which another node has got only the beginning, and the number of the first. */
  #begun: { readonly first: number; readonly bytes: Buffer } | null = null;

  constructor(id: SegmentId, file: DiskFile, index: SegmentIndex, openLink: OpenLink | null) {
    this.#id = id;
    this.#file = file;
    this.index = index;
    this.#openLink = openLink;
  }

  /** The blocks may lie in memory from `allocate`. Nothing is read into it any more when this ends, also with an error. */
  async read(rows: readonly BlockRow[], turns: Turns, allocate?: Allocate): Promise<StoredBlock[]> {
    const piecesOfRows = rows.map(({ linked, place, bytes }) => linked?.pieces ?? [{ link: 0, place, length: bytes }]);
    const found = new Map<FilePiece, Buffer>();
    const readStretch = async ({ link, place, end, pieces }: Stretch) => {
      const read = await readPart(await this.#fileOf(link), place, end - place, allocate);
      if (read.length < end - place) throw new SegmentError('it ends too early');
      for (const piece of pieces)
        found.set(piece, read.subarray(piece.place - place, piece.place - place + piece.length));
    };
    await turns.run(async () => {
      for (const stretch of stretchesOf(piecesOfRows.flat())) await readStretch(stretch);
    });
    return rows.map(
      (row, at) =>
        new StoredBlock(
          row,
          piecesOfRows[at]!.map((piece) => found.get(piece)!),
        ),
    );
  }

  /** Reads all blocks, a few at a time. */
  async eachBlock(clock: Clock, visit: VisitBlock): Promise<void> {
    const turns = new Turns(1);
    for (let first = 0; first < this.index.length; ) {
      const rows = this.#rowsFrom(first, stepBytes);
      for (const block of await this.read(rows, turns)) await visit(block);
      first += rows.length;
      await nextTurn(clock);
    }
  }

  /** At least one row, and more while they have at most `bytesMax` bytes. */
  #rowsFrom(first: number, bytesMax: number): BlockRow[] {
    const rows: BlockRow[] = [];
    for (let bytes = 0; first + rows.length < this.index.length; ) {
      const row = this.index.row(first + rows.length);
      bytes += row.bytes;
      if (bytes > bytesMax && rows.length > 0) break;
      rows.push(row);
    }
    return rows;
  }

  /** Up to `length` bytes of the segment in format 1; empty at its end. */
  async bytes(at: number, length: number, turns: Turns): Promise<Buffer> {
    if (this.#openLink === null) return turns.run(() => readPart(this.#file, at, length));
    if (at < headerBytes) return encodeHeader(this.#id).subarray(at, at + length);
    const rows: BlockRow[] = [];
    let place = headerBytes;
    for (const { linked: _, ...row } of this.index.rows()) {
      if (at < place + row.bytes) return this.#encodedBytes(rows.length, at - place, length, turns);
      rows.push({ ...row, place });
      place += row.bytes;
    }
    // The file may have been closed since the other node got the first blocks.
    for (let number = 0; number < rows.length; number++) {
      if (!this.#encodedSums.has(number)) await this.#encode(number, stepBytes, turns);
      rows[number] = { ...rows[number]!, sum: this.#encodedSums.get(number)! };
    }
    return encodeEnd(rows, place, this.#id).subarray(at - place, at - place + length);
  }

  /** `at`: counted from the beginning of block `first`. */
  async #encodedBytes(first: number, at: number, length: number, turns: Turns): Promise<Buffer> {
    const bytes =
      this.#begun?.first === first ? this.#begun.bytes : Buffer.concat(await this.#encode(first, length, turns));
    this.#begun = at + length < bytes.length ? { first, bytes } : null;
    return bytes.subarray(at, at + length);
  }

  async #encode(first: number, bytesMax: number, turns: Turns): Promise<Buffer[]> {
    return (await this.read(this.#rowsFrom(first, bytesMax), turns)).map((block, at) => {
      const { row, bytes } = block.encode();
      this.#encodedSums.set(first + at, row.sum);
      return bytes;
    });
  }

  async measureLinks(): Promise<LinkUse> {
    const files = new Map<number, { readonly size: number; bytes: number }>();
    const streams = new Map<number, number>();
    for (const { uid, linked } of this.index.rows())
      for (const { link, length } of linked?.pieces ?? []) {
        if (!files.has(link)) files.set(link, { size: (await this.#fileOf(link)).size, bytes: 0 });
        files.get(link)!.bytes += length;
        streams.set(uid, (streams.get(uid) ?? 0) + length);
      }
    return { files, streams };
  }

  #fileOf(link: number): DiskFile | Promise<DiskFile> {
    if (link === 0) return this.#file;
    let file = this.#links.get(link);
    if (file === undefined) {
      this.#links.set(link, (file = this.#openLink!(link)));
      file.catch(() => this.#links.delete(link));
    }
    return file;
  }

  async close(): Promise<void> {
    await Promise.all([this.#file, ...this.#links.values()].map(async (file) => (await file).close()));
  }
}

/** Joins pieces that follow each other in a file into few reads. */
function stretchesOf(pieces: readonly FilePiece[]): Stretch[] {
  const stretches: Stretch[] = [];
  for (const piece of pieces) {
    const { link, place, length } = piece;
    const last = stretches.at(-1);
    if (last === undefined || gapBefore(piece, last.link, last.end) === seekBytes)
      stretches.push({ link, place, end: place + length, pieces: [piece] });
    else {
      last.end = place + length;
      last.pieces.push(piece);
    }
  }
  return stretches;
}

/** What it costs to reach a piece from the end of the one before, in bytes: `seekBytes` for another read. */
export const gapBefore = (piece: FilePiece, link: number, end: number): number =>
  piece.link === link && piece.place >= end ? Math.min(seekBytes, piece.place - end) : seekBytes;

const aLogFile = 'a log file with its records';
const missing = (what: string): Promise<never> => Promise.reject(new SegmentError(`${what} is missing`));

/** A segment that the disk cannot read is as damaged as one with wrong bytes. */
const readPart = (file: DiskFile, at: number, length: number, allocate?: Allocate): Promise<Buffer> =>
  readBytes(file, at, length, allocate).catch((error) => throwAsDamage(error, 'it'));

/** A missing file, and bytes that the disk cannot read, are damage of their segment. Other errors stay as they are. */
function throwAsDamage(error: unknown, what: string): Promise<never> {
  if ((error as NodeJS.ErrnoException).code === 'ENOENT') return missing(what);
  throw isDamage(error) ? new SegmentError((error as Error).message) : error;
}
