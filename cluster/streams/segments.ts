// The segments of this node: files with the records of closed ranges, one for each range of a group (`segment-format.ts`).
//
//   written beside, synced, renamed → read, rewritten, copied by others → removed, once nobody reads it
//
// State owned: which segments there are, the indexes of those read lately, the times of their records (`segment-times.ts`), their links to log files (`segment-links.ts`), and who reads each.
//
// Invariants: a file under its name is whole and durable, and never changes: a rewritten one replaces it. A file that is being read is removed only afterwards, also
// if its segment is gone or replaced. A damaged one is set aside until there is a sound one in its place, because it may have the last copy of some records.
// Removing or setting aside a file never hits a newer one of the same name.

import { encryptedDisk, isEncrypted } from '../encryption/encrypted-file.ts';
import type { Encryption } from '../encryption/encryption.ts';
import type { SharedFile } from '../log/index.ts';
import { removeIfPresent, replaceFile, syncFile, writeAll } from '../log/whole-files.ts';
import { type Allocate, type Clock, type Disk, type DiskFile, isWithoutRoom } from '../ports.ts';
import type { StreamRecord } from './api.ts';
import { openSegment, readSegment, type SegmentFile, type VisitBlock } from './segment-file.ts';
import {
  type BlockRow,
  BlockWriter,
  blockBytesMax,
  encodeEnd,
  encodeHeader,
  headerBytes,
  SegmentError,
  type SegmentId,
} from './segment-format.ts';
import { type Link, type LinkedSegment, SegmentLinks } from './segment-links.ts';
import { SegmentTimes, TimeFiles } from './segment-times.ts';
import type { StoredBlock } from './stored-block.ts';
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
  opened: Promise<SegmentFile> | null = null;
  /** Null until `findTimes` has them. */
  times: SegmentTimes | null = null;

  constructor({ group, range }: SegmentId, path: string) {
    this.group = group;
    this.range = range;
    this.path = path;
  }
}

/** Fills a new segment. Call `flush` whenever it says that it is full. */
export interface SegmentFiller {
  readonly blocks: BlockWriter;
  readonly isFull: boolean;
  flush(): Promise<void>;
}

export interface SegmentsContext {
  readonly disk: Disk;
  /** Encrypts new segments if it is on, and tells which are from before it was turned on, or off. Undefined: it never was. */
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
  readonly #links: SegmentLinks;

  constructor(context: SegmentsContext) {
    this.#context = { ...context, disk: encryptedDisk(context.disk, context.encryption) };
    this.#turns = new Turns(context.readsMax);
    this.#timeFiles = new TimeFiles(this.#context.disk, context.encryption);
    this.#links = new SegmentLinks(context.disk, segmentsFolder);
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
    await this.#links.start(names ?? [], (id) => this.#groups.get(id.group)?.get(id.range));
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

  /** False if a new segment must have all records itself. */
  mayLink(id: SegmentId): boolean {
    return this.#context.encryption?.isOn !== true && this.#links.mayMake(id);
  }

  /**
   * Writes a segment; it counts once it is durable. Rejects with ENOSPC if there is no room: then nothing has changed. `shared`: the log files that its blocks refer to;
   * it rejects with `CannotLink` if the file system has no links.
   */
  async write(
    id: SegmentId,
    fill: (filler: SegmentFiller) => Promise<void>,
    shared: readonly SharedFile[] = [],
  ): Promise<void> {
    const format = shared.length === 0 ? 1 : 2;
    await this.#replace(id, shared, async (file) => {
      const blocks = new BlockWriter(headerBytes);
      let at = 0;
      const put = async (pieces: readonly Buffer[]) => {
        if (pieces.length === 0) return;
        const from = at;
        for (const { length } of pieces) at += length;
        await writeAll(file, pieces, from);
      };
      await put([encodeHeader(id, format)]);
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
      await put([encodeEnd(blocks.rows, blocks.bytes, id, format)]);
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
    await this.#replace(id, [], async (file) => {
      let at = 0;
      for (let bytes = await next(at); bytes.length > 0; bytes = await next(at)) {
        await writeAll(file, [bytes], at);
        at += bytes.length;
      }
      await (await readSegment(file, at, id)).eachBlock(this.#context.clock, visit);
      end();
    });
  }

  #replace(id: SegmentId, shared: readonly SharedFile[], fill: (file: DiskFile) => Promise<void>): Promise<void> {
    return this.#writers.run(pathOf(id), async () => {
      if (!this.#isThere) await this.#makeFolders();
      if (shared.length === 0) await this.#writeFile(id, fill);
      else await this.#links.make(id, shared, () => this.#writeFile(id, fill));
      if (this.#aside.has(pathOf(id))) await this.removeSetAside(id);
    });
  }

  async #writeFile(id: SegmentId, fill: (file: DiskFile) => Promise<void>): Promise<Segment> {
    const { disk } = this.#context;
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
      return Object.assign(this.#add(id), { isOutdated: false });
    } finally {
      endTurn();
    }
  }

  // ---- links to log files ----

  hasLinks(id: SegmentId): boolean {
    return this.#links.has(id);
  }

  /** The segments that have links. */
  linked(): Iterable<LinkedSegment> {
    return this.#links.inUse();
  }

  /** Finds out how much room the links of a segment take. */
  async measureLinks(id: SegmentId): Promise<void> {
    await this.#using(id, async (file, segment) => this.#links.measured(segment, await file.measureLinks()));
  }

  /**
   * Copies each segment's pieces of a log file into a file of their own, and removes the links. None is removed until all are copied: the copies of a file that stays
   * would only take room. Rejects with ENOSPC if there is no room.
   */
  async pack([first, ...others]: readonly Link[], rest: () => Promise<void>): Promise<void> {
    if (first === undefined) return;
    const { id, link } = first;
    let packingOthers: Promise<void> | undefined;
    const packOthers = () => (packingOthers ??= this.pack(others, rest));
    await this.#writers.run(pathOf(id), async () => {
      await this.#using(id, (opened, segment) => {
        const fill = async (file: DiskFile) => {
          await opened.eachPackedStep(link, (pieces) => writeAll(file, pieces, file.size).then(rest));
          await syncFile(file);
          await packOthers();
        };
        return this.#links.pack(segment, link, fill, () => this.#renew(segment));
      });
    });
    // The first segment may be gone, or packed already.
    await packOthers();
  }

  /** New readers open the segment again, so that its present files are closed once the others have ended. */
  #renew(segment: Segment): Segment {
    if (segment.isGone) return segment;
    this.#leave(segment);
    return Object.assign(this.#add(segment), { times: segment.times, isOutdated: segment.isOutdated });
  }

  /** Segments whose links nobody needs any more. A damaged segment keeps its links. */
  *spentLinks(): Generator<SegmentId> {
    for (const id of this.#links.spent()) if (!this.#aside.has(pathOf(id))) yield id;
  }

  removeLinks(id: SegmentId): Promise<void> {
    return this.#names.run(pathOf(id), async () => {
      // A write or a removal that has failed may have left the file, and the next start would take it for whole.
      if (!this.has(id)) await removeIfPresent(this.#context.disk, pathOf(id));
      await this.#links.remove(id);
    });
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
    if (this.#context.encryption.isOn) for (const id of this.#links.all()) if (!this.#aside.has(pathOf(id))) files++;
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
    return this.#using(id, async (file) => {
      const { index } = file;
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
      let taken = 0;
      for (const block of await file.read(rows, this.#turns, allocate)) {
        if (taken >= bytesMax) break;
        block.eachRecord(from, (record) => {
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
    return this.#using(id, async (file) => {
      await file.eachBlock(this.#context.clock, visit);
      return true as const;
    });
  }

  /** The same past the system's cache, which may have the right bytes where the disk has not. */
  scrub(id: SegmentId, visit: VisitBlock): Promise<true | null> {
    return this.#using(id, async (_file, segment) => {
      const file = await this.#openFile(segment, 'direct');
      try {
        await file.eachBlock(this.#context.clock, visit);
      } finally {
        await file.close();
      }
      return true as const;
    });
  }

  /** Up to `length` bytes of the segment in format 1, for another node. Empty at its end; null: it is not here. */
  bytes(id: SegmentId, at: number, length: number): Promise<Buffer | null> {
    return this.#using(id, (file) => file.bytes(at, length, this.#turns));
  }

  /** The times of a segment's records. Null: they are not known yet. Undefined: the segment is not here. */
  timesOf({ group, range }: SegmentId): SegmentTimes | null | undefined {
    return this.#groups.get(group)?.get(range)?.times;
  }

  /** Reads the times of a segment from their file. Without a sound one, `highestTime` gets each block, and the file is written. */
  async findTimes(id: SegmentId, highestTime: (block: StoredBlock) => Promise<number>): Promise<void> {
    await this.#using(id, async (opened, segment) => {
      segment.times = await this.#timeFiles.read(id, opened.index.sum);
      if (segment.times !== null) return;
      const [rows, times]: [BlockRow[], number[]] = [[], []];
      await opened.eachBlock(this.#context.clock, async (block) => {
        rows.push(block.row);
        times.push(await highestTime(block));
      });
      segment.times = SegmentTimes.of(rows, times, opened.index.sum);
      if (!segment.isGone) await this.#timeFiles.write(id, segment.times);
    });
  }

  async #using<T>(id: SegmentId, use: (file: SegmentFile, segment: Segment) => Promise<T>): Promise<T | null> {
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

  #opened(segment: Segment): Promise<SegmentFile> {
    this.#open.delete(segment);
    this.#open.add(segment);
    if (segment.opened === null) {
      const opening = this.#openFile(segment, 'read');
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

  #openFile(segment: Segment, mode: 'read' | 'direct'): Promise<SegmentFile> {
    return openSegment(
      () => this.#context.disk.open(segment.path, mode),
      segment,
      (link) => this.#links.open(segment, link, mode),
    );
  }

  #close(segment: Segment): void {
    if (segment.readers > 0) return;
    this.#open.delete(segment);
    const { opened } = segment;
    segment.opened = null;
    // Nothing was written, so an error while closing tells nothing.
    opened?.then((file) => file.close()).catch(() => {});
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
        await disk.rename(segment.path, damagedPathOf(segment.path)).catch((failure: Error) => {
          // Without room the file keeps its name, and counts as set aside all the same.
          if (!isWithoutRoom(failure)) throw failure;
        });
        this.#aside.set(segment.path, { group: segment.group, range: segment.range });
      });
    } catch (failure) {
      if ((failure as NodeJS.ErrnoException).code !== 'ENOENT') throw failure;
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

const damagedPathOf = (path: string): string => `${path}.damaged`;
const pathOf = ({ group, range }: SegmentId): string => `${segmentsFolder}/${group}-${range}.range`;
