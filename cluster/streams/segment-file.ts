// An open segment: reads its blocks, from its own file and from the log files that it links to.
//
// State owned: the index, the open files, and the places and checksums that linked blocks have in format 1, once another node has asked for them.

import { isDamage } from '../log/index.ts';
import { nextTurn, readBytes } from '../log/whole-files.ts';
import type { Allocate, Clock, DiskFile } from '../ports.ts';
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

/** By the number of the link: the size of its file, and the bytes in it that the segment refers to. */
export type LinkUse = ReadonlyMap<number, { size: number; readonly bytes: number }>;

/** The file of a link. `isPacked`: it is no longer the log file, but the segment's pieces of it, in the order of the index, and each once. */
export interface LinkFile {
  readonly file: DiskFile;
  readonly isPacked: boolean;
}

type OpenLink = (link: number) => Promise<LinkFile>;

interface Source {
  readonly file: DiskFile;
  /** The places of the pieces in a packed file, by `nameOf`. Null: the file is not packed. */
  readonly places: ReadonlyMap<string, number> | null;
}

export async function openSegment(
  open: () => Promise<DiskFile>,
  id: SegmentId,
  openLink: OpenLink,
): Promise<SegmentFile> {
  const file = await open().catch((error) => throwAsDamage(error, 'it'));
  try {
    return await readSegment(file, file.size, id, (link) =>
      openLink(link).catch((error) => throwAsDamage(error, aLogFile)),
    );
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
  if (size < headerBytes + trailerBytes) throw new SegmentError('the segment file is too short');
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
  readonly #links = new Map<number, Promise<Source>>();
  /** By the number of the block. */
  readonly #encodedSums = new Map<number, number>();
  #encodedPlaces: readonly number[] | null = null;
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
    const read = await turns.run(() => this.#readPieces(piecesOfRows.flat(), allocate));
    let at = 0;
    return rows.map((row, number) => new StoredBlock(row, read.slice(at, (at += piecesOfRows[number]!.length))));
  }

  async #readPieces(pieces: readonly FilePiece[], allocate?: Allocate): Promise<Buffer[]> {
    const sources = new Map<number, Source>([[0, { file: this.#file, places: null }]]);
    for (const { link } of pieces) if (!sources.has(link)) sources.set(link, await this.#sourceOf(link));
    const placed = pieces.map((piece) => {
      const { places } = sources.get(piece.link)!;
      return places === null ? piece : { ...piece, place: places.get(nameOf(piece))! };
    });
    const found: Buffer[] = [];
    for (const { link, place, end, pieces: inside } of stretchesOf(placed)) {
      const read = await readPart(sources.get(link)!.file, place, end - place, allocate);
      if (read.length < end - place) throw new SegmentError('the segment data is truncated');
      for (const piece of inside) found.push(read.subarray(piece.place - place, piece.place - place + piece.length));
    }
    return found;
  }

  /** Reads all blocks, a few at a time. */
  async eachBlock(clock: Clock, visit: VisitBlock): Promise<void> {
    const turns = new Turns(1);
    for (let first = 0; first < this.index.length;) {
      const rows = this.#rowsFrom(first, stepBytes);
      for (const block of await this.read(rows, turns)) await visit(block);
      first += rows.length;
      await nextTurn(clock);
    }
  }

  /** At least one row, and more while they have at most `bytesMax` bytes. */
  #rowsFrom(first: number, bytesMax: number): BlockRow[] {
    const rows: BlockRow[] = [];
    for (let bytes = 0; first + rows.length < this.index.length;) {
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
    const places = (this.#encodedPlaces ??= placesOf(this.index));
    const end = places.at(-1)!;
    if (at < end) {
      const first = places.findLastIndex((place) => place <= at);
      return this.#encodedBytes(first, at - places[first]!, length, turns);
    }
    const rows: BlockRow[] = [];
    for (const { linked: _, ...row } of this.index.rows()) {
      const number = rows.length;
      // The file may have been closed since the other node got the first blocks.
      if (!this.#encodedSums.has(number)) await this.#encode(number, stepBytes, turns);
      rows.push({ ...row, place: places[number]!, sum: this.#encodedSums.get(number)! });
    }
    return encodeEnd(rows, end, this.#id).subarray(at - end, at - end + length);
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

  /** The pieces in the file of a link, by `nameOf`, as a packed file has them. */
  #piecesOf(link: number): Map<string, FilePiece> {
    const pieces = new Map<string, FilePiece>();
    for (const piece of this.index.pieces()) if (piece.link === link) pieces.set(nameOf(piece), piece);
    return pieces;
  }

  async measureLinks(): Promise<LinkUse> {
    const use = new Map<number, { size: number; bytes: number }>();
    for (const link of new Set(Array.from(this.index.pieces(), (piece) => piece.link))) {
      const bytes = [...this.#piecesOf(link).values()].reduce((sum, { length }) => sum + length, 0);
      use.set(link, { size: (await this.#sourceOf(link)).file.size, bytes });
    }
    return use;
  }

  /** Passes on the content of a link's packed file, a step at a time. Nothing is checked: damage is found in the copy as it would have been here. */
  async eachPackedStep(link: number, take: (pieces: readonly Buffer[]) => Promise<void>): Promise<void> {
    let step: FilePiece[] = [];
    let bytes = 0;
    for (const piece of this.#piecesOf(link).values()) {
      step.push(piece);
      bytes += piece.length;
      if (bytes < stepBytes) continue;
      await take(await this.#readPieces(step));
      [step, bytes] = [[], 0];
    }
    if (step.length > 0) await take(await this.#readPieces(step));
  }

  #sourceOf(link: number): Promise<Source> {
    let source = this.#links.get(link);
    if (source === undefined) {
      source = this.#openLink!(link).then(({ file, isPacked }) => ({
        file,
        places: isPacked ? this.#packedPlaces(link) : null,
      }));
      this.#links.set(link, source);
      source.catch(() => this.#links.delete(link));
    }
    return source;
  }

  #packedPlaces(link: number): Map<string, number> {
    const places = new Map<string, number>();
    let place = 0;
    for (const [name, { length }] of this.#piecesOf(link)) {
      places.set(name, place);
      place += length;
    }
    return places;
  }

  async close(): Promise<void> {
    await Promise.all([
      this.#file.close(),
      ...Array.from(this.#links.values(), async (source) => (await source).file.close()),
    ]);
  }
}

const nameOf = ({ place, length }: FilePiece): string => `${place}+${length}`;

/** Where each block begins in format 1, and where the last one ends. */
function placesOf(index: SegmentIndex): number[] {
  const places = [headerBytes];
  for (const { bytes } of index.rows()) places.push(places.at(-1)! + bytes);
  return places;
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

const aLogFile = 'a log file that contains records of the segment';
const missing = (what: string): Promise<never> => Promise.reject(new SegmentError(`${what} is missing`));

/** A segment that the disk cannot read is as damaged as one with wrong bytes. */
const readPart = (file: DiskFile, at: number, length: number, allocate?: Allocate): Promise<Buffer> =>
  readBytes(file, at, length, allocate).catch((error) => throwAsDamage(error, 'it'));

/** A missing file, and bytes that the disk cannot read, are damage of their segment. Other errors stay as they are. */
function throwAsDamage(error: unknown, what: string): Promise<never> {
  if ((error as NodeJS.ErrnoException).code === 'ENOENT') return missing(what);
  throw isDamage(error) ? new SegmentError((error as Error).message) : error;
}
