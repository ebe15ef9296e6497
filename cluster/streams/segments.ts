// The segments of this node: files with the records of closed ranges, one for each range of a group (`segment-format.ts`).
//
//   written beside, synced, renamed → read, rewritten, copied by others → removed, once nobody reads it
//
// State owned: which segments there are, the indexes of those read lately, the times of their records (`segment-times.ts`), and who reads each.
//
// Invariants: a file under its name is whole and durable, and never changes: a rewritten one replaces it. A file that is being read is removed only afterwards, also
// if its segment is gone or replaced. A damaged one is set aside until there is a sound one in its place, because it may have the last copy of some records.
// Removing or setting aside a file never hits a newer one of the same name.

import { isEncrypted } from '../encryption/encrypted-file.ts';
import type { Encryption } from '../encryption/encryption.ts';
import { isDamage } from '../log/index.ts';
import { nextTurn, readBytes, removeIfPresent, replaceFile, syncFile, writeAll } from '../log/whole-files.ts';
import { type Allocate, type Clock, type Disk, type DiskFile, isWithoutRoom } from '../ports.ts';
import type { StreamRecord } from './api.ts';
import {
  type BlockRow,
  BlockWriter,
  blockBytesMax,
  checkHeader,
  checkIdentity,
  decodeTrailer,
  encodeEnd,
  encodeHeader,
  headerBytes,
  readBlock,
  rowBytes,
  SegmentError,
  type SegmentId,
  SegmentIndex,
  trailerBytes,
} from './segment-format.ts';
import { SegmentTimes, TimeFiles } from './segment-times.ts';
import { Turns, TurnsByPath } from './turns.ts';

export const segmentsFolder = 'streams/ranges';
/** Segments with an index in memory and an open file. */
const openMax = 32;
/** Bytes written at a time. */
const writeBytes = 1024 * 1024;
/** Files that `findOutdated` opens at a time. */
const looksMax = 64;

class Segment implements SegmentId {
  readonly group: number;
  readonly range: number;
  readonly path: string;
  readers = 0;
  /** The file was removed or replaced, or is about to be. */
  isGone = false;
  /** The file is from before encryption was turned on, or off. Null: that is not known yet. */
  isOutdated: boolean | null = null;
  opened: Promise<Opened> | null = null;
  /** Null until `findTimes` has them. */
  times: SegmentTimes | null = null;

  constructor({ group, range }: SegmentId, path: string) {
    this.group = group;
    this.range = range;
    this.path = path;
  }
}

interface Opened {
  readonly file: DiskFile;
  readonly index: SegmentIndex;
}

/** Fills a new segment. Call `flush` whenever it says that it is full. */
export interface SegmentFiller {
  readonly blocks: BlockWriter;
  readonly isFull: boolean;
  flush(): Promise<void>;
}

export interface SegmentsContext {
  /** Encrypts new segments, if that is on. */
  readonly disk: Disk;
  /** Tells which segments are from before encryption was turned on, or off. Undefined: it never was. */
  readonly encryption?: Encryption | undefined;
  readonly clock: Clock;
  /** Reads for readers and other nodes at a time. */
  readonly readsMax: number;
  /** A segment is damaged, and was set aside. */
  damaged(id: SegmentId, error: Error): void;
}

export class Segments {
  readonly #context: SegmentsContext;
  readonly #groups = new Map<number, Map<number, Segment>>();
  /** Segments with an open file, the least recently used first. */
  readonly #open = new Set<Segment>();
  /** Damaged segments, by the path that they had. */
  readonly #aside = new Map<string, SegmentId>();
  /** Writers of one segment take turns, because they use the same temporary file. */
  readonly #writers = new TurnsByPath();
  /** Renames and removals of a range's files take turns. They cannot share `#writers`: a writer that finds the old file damaged would wait for itself. */
  readonly #names = new TurnsByPath();
  /** Segments that are being removed, and may be from before encryption was turned on, or off. */
  readonly #outdatedLeaving = new Set<Segment>();
  #isThere = false;
  readonly #turns: Turns;
  readonly #timeFiles: TimeFiles;

  constructor(context: SegmentsContext) {
    this.#context = context;
    this.#turns = new Turns(context.readsMax);
    this.#timeFiles = new TimeFiles(context.disk, context.encryption);
  }

  /** Finds the segments that earlier processes wrote, by their names alone. */
  async start(): Promise<void> {
    const { disk } = this.#context;
    const names = await disk.list(segmentsFolder).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return null;
      throw error;
    });
    this.#isThere = names !== null;
    for (const name of names ?? []) {
      const [, group, range, damaged] = /^(\d+)-(\d+)\.range(\.damaged)?$/.exec(name) ?? [];
      const id = { group: Number(group), range: Number(range) };
      if (damaged !== undefined) this.#aside.set(pathOf(id), id);
      else if (range !== undefined) this.#add(id);
      // Half-written, or about to replace another.
      else if (name.endsWith('.tmp')) await disk.remove(`${segmentsFolder}/${name}`);
    }
    await this.#timeFiles.start((id) => this.has(id));
  }

  has({ group, range }: SegmentId): boolean {
    return this.#groups.get(group)?.has(range) === true;
  }
  isRead({ group, range }: SegmentId): boolean {
    return (this.#groups.get(group)?.get(range)?.readers ?? 0) > 0;
  }
  /** The ranges of a group that are here. */
  ranges(group: number): Iterable<number> {
    return this.#groups.get(group)?.keys() ?? [];
  }
  groups(): Iterable<number> {
    return this.#groups.keys();
  }
  /** Ranges whose damaged segment was set aside. */
  setAside(): Iterable<SegmentId> {
    return this.#aside.values();
  }

  // ---- writing ----

  /** Writes a segment; it counts once it is durable. Rejects with ENOSPC if there is no room: then nothing has changed. */
  async write(id: SegmentId, fill: (filler: SegmentFiller) => Promise<void>): Promise<void> {
    await this.#replace(id, async (file) => {
      const blocks = new BlockWriter(headerBytes);
      let at = 0;
      const put = async (pieces: readonly Buffer[]) => {
        if (pieces.length === 0) return;
        const from = at;
        for (const { length } of pieces) at += length;
        await writeAll(file, pieces, from);
      };
      await put([encodeHeader(id)]);
      await fill({
        blocks,
        get isFull() {
          return blocks.waiting >= writeBytes;
        },
        async flush() {
          await put(blocks.take());
          blocks.release();
        },
      });
      blocks.endBlock();
      await put(blocks.take());
      await put([encodeEnd(blocks.rows, blocks.bytes, id)]);
    });
  }

  /**
   * Takes over the bytes of another node's segment. `next`: more of them; empty: that was all. `visit` gets each block before the segment counts, and throws if it is not what
   * it should be.
   */
  async receive(
    id: SegmentId,
    next: (at: number) => Promise<Buffer>,
    visit: VisitBlock,
    end: () => void,
  ): Promise<void> {
    await this.#replace(id, async (file) => {
      let at = 0;
      for (let bytes = await next(at); bytes.length > 0; bytes = await next(at)) {
        await writeAll(file, [bytes], at);
        at += bytes.length;
      }
      await eachBlockOf(await open(file, at, id), this.#context.clock, visit);
      end();
    });
  }

  #replace(id: SegmentId, fill: (file: DiskFile) => Promise<void>): Promise<void> {
    return this.#writers.run(pathOf(id), () => this.#writeFile(id, fill));
  }

  async #writeFile(id: SegmentId, fill: (file: DiskFile) => Promise<void>): Promise<void> {
    const { disk } = this.#context;
    if (!this.#isThere) await this.#makeFolders();
    const old = this.#groups.get(id.group)?.get(id.range);
    // The file of times may be from before encryption was turned on, or off, like the old segment.
    await this.#timeFiles.remove(id);
    let endTurn = () => {};
    try {
      // Readers of the old file go on with it: its name alone is given to the new one.
      await replaceFile(disk, pathOf(id), async (file) => {
        await fill(file);
        await syncFile(file);
        endTurn = await this.#names.take(pathOf(id));
      });
      if (old !== undefined) this.#leave(old);
      this.#add(id).isOutdated = false;
    } finally {
      endTurn();
    }
    if (this.#aside.has(pathOf(id))) await this.removeSetAside(id);
  }

  // ---- after encryption was turned on, or off ----

  /** Looks at a few more files. Returns a segment to write again, if it is one of these; null: none is known. */
  async findOutdated(isOneOfThese: (id: SegmentId) => boolean): Promise<SegmentId | null> {
    const { encryption } = this.#context;
    if (encryption === undefined) return null;
    let looks = looksMax;
    for (const ranges of this.#groups.values())
      for (const segment of ranges.values()) {
        if (segment.isOutdated === null) {
          if (looks-- === 0) return null;
          const file = await this.#context.disk.open(segment.path, 'read').catch(() => null);
          // A missing or damaged file is found and replaced when it is read.
          segment.isOutdated = file !== null && encryption.isOutdated(isEncrypted(file));
          await file?.close();
        }
        if (segment.isOutdated && !segment.isGone && isOneOfThese(segment)) return segment;
      }
    return null;
  }

  /** The number of files from before encryption was turned on, or off. Null: not all were looked at yet. */
  get outdatedFiles(): number | null {
    if (this.#context.encryption === undefined) return 0;
    let files = this.#outdatedLeaving.size;
    for (const ranges of this.#groups.values())
      for (const { isOutdated } of ranges.values()) {
        if (isOutdated === null) return null;
        if (isOutdated) files++;
      }
    return files;
  }

  /** Deletes a damaged segment that nobody needs any more. */
  async removeSetAside(id: SegmentId): Promise<void> {
    const path = pathOf(id);
    this.#aside.delete(path);
    await this.#names.run(path, async () => {
      if (!this.#aside.has(path)) await removeIfPresent(this.#context.disk, damagedPathOf(path));
    });
  }

  async #makeFolders(): Promise<void> {
    const { disk } = this.#context;
    for (const path of ['streams', segmentsFolder]) {
      await disk.makeFolder(path);
      await disk.syncFolder(path.slice(0, Math.max(0, path.lastIndexOf('/'))));
    }
    this.#isThere = true;
  }

  #add(id: SegmentId): Segment {
    let ranges = this.#groups.get(id.group);
    if (ranges === undefined) this.#groups.set(id.group, (ranges = new Map()));
    const segment = new Segment(id, pathOf(id));
    ranges.set(id.range, segment);
    return segment;
  }

  // ---- reading ----

  /**
   * Records of a stream from an offset on, and not before a time, until they have `bytesMax` bytes, and the rest of the last block: the next read would check
   * that again. From half of `bytesMax` on it may end before a large record. Null: the segment is not here, or was found damaged just now.
   * The records may lie in memory from `allocate`.
   */
  async read(
    id: SegmentId,
    uid: number,
    from: number,
    time: number,
    bytesMax: number,
    allocate?: Allocate,
  ): Promise<StreamRecord[] | null> {
    return this.#using(id, async ({ file, index }) => {
      const records: StreamRecord[] = [];
      const first = index.find(uid, from, time);
      if (first === index.length) return records;
      const rows = [index.row(first)];
      let length = rows[0]!.bytes;
      for (let next = first + 1; next < index.length && length < bytesMax; next++) {
        const row = index.row(next);
        if (row.uid !== uid) break;
        // Kafka's door would drop a large record that exceeds the limit, and read it again for the next answer.
        const isHalfFull = length - blockBytesMax >= bytesMax / 2;
        if (isHalfFull && row.bytes > 2 * blockBytesMax && length + row.bytes > bytesMax) break;
        length += row.bytes;
        rows.push(row);
      }
      const read = await this.#turns.run(() => readPart(file, rows[0]!.place, length, allocate));
      if (read.length < length) throw new SegmentError('it ends too early');
      let taken = 0;
      let at = 0;
      for (const row of rows) {
        if (taken >= bytesMax) break;
        checkIdentity(read, at, row);
        at = readBlock(read, at, from, (record) => {
          if (record.time < time) return;
          taken += record.message.bodyEnd - record.message.keyStart;
          records.push(record);
        });
      }
      return records;
    });
  }

  /** Reads all blocks of a segment, a few at a time. Null: it is not here, or was found damaged. */
  eachBlock(id: SegmentId, visit: VisitBlock): Promise<true | null> {
    return this.#using(id, async (opened) => {
      await eachBlockOf(opened, this.#context.clock, visit);
      return true as const;
    });
  }

  /** The same past the system's cache, which may have the right bytes where the disk has not. */
  scrub(id: SegmentId, visit: VisitBlock): Promise<true | null> {
    const { disk, clock } = this.#context;
    return this.#using(id, async () => {
      const file = await disk.open(pathOf(id), 'direct').catch(throwAsDamage);
      try {
        await eachBlockOf(await open(file, file.size, id), clock, visit);
      } finally {
        await file.close();
      }
      return true as const;
    });
  }

  /** Bytes of the file, for another node. Empty at its end; null: it is not here. */
  bytes(id: SegmentId, at: number, length: number): Promise<Buffer | null> {
    return this.#using(id, ({ file }) => this.#turns.run(() => readPart(file, at, length)));
  }

  /** The times of a segment's records. Null: they are not known yet. Undefined: the segment is not here. */
  timesOf({ group, range }: SegmentId): SegmentTimes | null | undefined {
    return this.#groups.get(group)?.get(range)?.times;
  }

  /** Reads the times of a segment from their file. Without a sound one, `highestTime` gets each block, and the file is written. */
  async findTimes(id: SegmentId, highestTime: (block: Buffer) => Promise<number>): Promise<void> {
    await this.#using(id, async (opened, segment) => {
      segment.times = await this.#timeFiles.read(id, opened.index.sum);
      if (segment.times !== null) return;
      const [rows, times]: [BlockRow[], number[]] = [[], []];
      await eachBlockOf(opened, this.#context.clock, async (row, block) => {
        rows.push(row);
        times.push(await highestTime(block));
      });
      segment.times = SegmentTimes.of(rows, times, opened.index.sum);
      if (!segment.isGone) await this.#timeFiles.write(id, segment.times);
    });
  }

  async #using<T>(id: SegmentId, use: (opened: Opened, segment: Segment) => Promise<T>): Promise<T | null> {
    const segment = this.#groups.get(id.group)?.get(id.range);
    if (segment === undefined) return null;
    segment.readers++;
    try {
      return await use(await this.#opened(segment), segment);
    } catch (error) {
      if (!(error instanceof SegmentError)) throw error;
      await this.#setAside(segment, error);
      return null;
    } finally {
      segment.readers--;
      if (segment.isGone) this.#close(segment);
    }
  }

  #opened(segment: Segment): Promise<Opened> {
    this.#open.delete(segment);
    this.#open.add(segment);
    if (segment.opened === null) {
      const opening = this.#openFile(segment);
      segment.opened = opening;
      opening.catch(() => {
        if (segment.opened === opening) segment.opened = null;
      });
      for (const other of this.#open) {
        if (this.#open.size <= openMax) break;
        if (other.readers === 0) this.#close(other);
      }
    }
    return segment.opened;
  }

  async #openFile(segment: Segment): Promise<Opened> {
    const file = await this.#context.disk.open(segment.path, 'read').catch(throwAsDamage);
    try {
      return await open(file, file.size, segment);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  #close(segment: Segment): void {
    if (segment.readers > 0) return;
    this.#open.delete(segment);
    const { opened } = segment;
    segment.opened = null;
    // Nothing was written, so an error while closing tells nothing.
    opened?.then(({ file }) => file.close()).catch(() => {});
  }

  // ---- removing ----

  #leave(segment: Segment): void {
    segment.isGone = true;
    this.#close(segment);
  }

  /** The segment no longer counts. Its file is removed once nobody reads it. */
  async remove(id: SegmentId): Promise<void> {
    const ranges = this.#groups.get(id.group);
    const segment = ranges?.get(id.range);
    if (ranges === undefined || segment === undefined || segment.readers > 0) return;
    ranges.delete(id.range);
    if (ranges.size === 0) this.#groups.delete(id.group);
    this.#leave(segment);
    if (segment.isOutdated !== false) this.#outdatedLeaving.add(segment);
    const removal = this.#unlessReplaced(segment, () => removeIfPresent(this.#context.disk, segment.path));
    await Promise.all([removal, this.#timeFiles.remove(id)]).finally(() => this.#outdatedLeaving.delete(segment));
  }

  async #setAside(segment: Segment, error: SegmentError): Promise<void> {
    const ranges = this.#groups.get(segment.group);
    if (ranges?.get(segment.range) !== segment) return;
    ranges.delete(segment.range);
    segment.isGone = true;
    const { disk, damaged } = this.#context;
    try {
      await this.#unlessReplaced(segment, async () => {
        await disk.rename(segment.path, damagedPathOf(segment.path));
        this.#aside.set(segment.path, { group: segment.group, range: segment.range });
      });
    } catch (failure) {
      const isMissing = (failure as NodeJS.ErrnoException).code === 'ENOENT';
      if (!isMissing && !isWithoutRoom(failure as Error)) throw failure;
    }
    damaged(segment, error);
    await this.#timeFiles.remove(segment);
  }

  /** Runs `takeAway`, which removes or renames the file of a dropped segment, unless a new segment has its name by then. */
  #unlessReplaced(segment: Segment, takeAway: () => Promise<void>): Promise<void> {
    return this.#names.run(segment.path, async () => {
      if (!this.has(segment)) await takeAway();
    });
  }

  async close(): Promise<void> {
    for (const segment of [...this.#open]) this.#close(segment);
  }
}

/** A segment that the disk cannot read is as damaged as one with wrong bytes. */
async function readPart(file: DiskFile, at: number, length: number, allocate?: Allocate): Promise<Buffer> {
  try {
    return await readBytes(file, at, length, allocate);
  } catch (error) {
    throwAsDamage(error);
  }
}

/** A missing file, and bytes that the disk cannot read, are damage of their segment. Other errors stay as they are. */
function throwAsDamage(error: unknown): never {
  if ((error as NodeJS.ErrnoException).code === 'ENOENT') throw new SegmentError('it is missing');
  throw isDamage(error) ? new SegmentError((error as Error).message) : error;
}

type VisitBlock = (row: BlockRow, block: Buffer) => Promise<void> | void;

async function eachBlockOf({ file, index }: Opened, clock: Clock, visit: VisitBlock): Promise<void> {
  for (let first = 0; first < index.length; ) {
    const { place } = index.row(first);
    const rows: BlockRow[] = [];
    for (let bytes = 0; first < index.length && bytes < writeBytes; first++) {
      const row = index.row(first);
      bytes += row.bytes;
      rows.push(row);
    }
    const last = rows[rows.length - 1]!;
    const read = await readPart(file, place, last.place + last.bytes - place);
    for (const row of rows) {
      const at = row.place - place;
      if (at + row.bytes > read.length) throw new SegmentError('it ends too early');
      checkIdentity(read, at, row);
      await visit(row, read.subarray(at, at + row.bytes));
    }
    await nextTurn(clock);
  }
}

const damagedPathOf = (path: string): string => `${path}.damaged`;
const pathOf = ({ group, range }: SegmentId): string => `${segmentsFolder}/${group}-${range}.range`;

async function open(file: DiskFile, size: number, id: SegmentId): Promise<Opened> {
  if (size < headerBytes + trailerBytes) throw new SegmentError('it is too short');
  checkHeader(await readPart(file, 0, headerBytes), id);
  const { place, rows, sum } = decodeTrailer(await readPart(file, size - trailerBytes, trailerBytes), size, id);
  return { file, index: new SegmentIndex(await readPart(file, place, rows * rowBytes), sum) };
}
