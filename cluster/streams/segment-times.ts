// The highest of the records' own times in each span of a segment, and the files that save these times. A span is about 1 MiB of blocks of one stream.
//
//   file:  u32 magic 'WTM1' | u32 checksum of the segment's index | a row (28) for each span | u32 checksum of the bytes before
//   row:   0 u32 uid | 4 f64 first offset | 12 f64 offset after the last record | 20 f64 highest time
//
// State owned: which files there are. They are never synced, because a file that is torn, damaged or missing is made again from its segment.
//
// Invariant: a file counts only for a segment with the same index, which has the checksums of all blocks. Earlier releases replace segments, and ignore these files.

import { crc32 } from '../checksums/sums.ts';
import { isEncrypted } from '../encryption/encrypted-file.ts';
import type { Encryption } from '../encryption/encryption.ts';
import { readBytes, removeIfPresent, writeAll } from '../log/whole-files.ts';
import type { Disk } from '../ports.ts';
import type { BlockRow, SegmentId } from './segment-format.ts';
import { TurnsByPath } from './turns.ts';

export const timesFolder = 'streams/times';
const magic = 0x314d5457;
const headBytes = 8;
const rowBytes = 28;
const sumBytes = 4;
/** A span of this size takes no further block. */
const spanBytesMax = 1024 * 1024;

export interface Span {
  readonly first: number;
  /** The offset after its last record. */
  readonly end: number;
  readonly highestTime: number;
}

export class SegmentTimes {
  /** As in the file. */
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  /** `highestTimes`: of each block. `indexSum`: the checksum of the segment's index. */
  static of(blocks: readonly BlockRow[], highestTimes: readonly number[], indexSum: number): SegmentTimes {
    const spans: { uid: number; first: number; end: number; highestTime: number; bytes: number }[] = [];
    for (const [number, { uid, first, count, bytes }] of blocks.entries()) {
      const [last, end, highestTime] = [spans.at(-1), first + count, highestTimes[number]!];
      if (last?.uid !== uid || last.bytes >= spanBytesMax) spans.push({ uid, first, end, highestTime, bytes });
      else
        Object.assign(last, { end, highestTime: Math.max(last.highestTime, highestTime), bytes: last.bytes + bytes });
    }
    const bytes = Buffer.alloc(headBytes + spans.length * rowBytes + sumBytes);
    let at = bytes.writeUInt32LE(indexSum, bytes.writeUInt32LE(magic, 0));
    for (const { uid, first, end, highestTime } of spans) {
      at = bytes.writeUInt32LE(uid, at);
      for (const value of [first, end, highestTime]) at = bytes.writeDoubleLE(value, at);
    }
    bytes.writeUInt32LE(crc32(bytes.subarray(0, at)), at);
    return new SegmentTimes(bytes);
  }

  /** The spans of a stream that end behind this offset. */
  *spans(uid: number, offset: number): Generator<Span> {
    const { bytes } = this;
    const length = (bytes.length - headBytes - sumBytes) / rowBytes;
    const uidOf = (row: number) => bytes.readUInt32LE(headBytes + row * rowBytes);
    let row = 0;
    for (let high = length; row < high;) {
      const middle = (row + high) >>> 1;
      if (uidOf(middle) < uid) row = middle + 1;
      else high = middle;
    }
    for (; row < length && uidOf(row) === uid; row++) {
      const at = headBytes + row * rowBytes;
      const end = bytes.readDoubleLE(at + 12);
      if (end > offset) yield { first: bytes.readDoubleLE(at + 4), end, highestTime: bytes.readDoubleLE(at + 20) };
    }
  }
}

export class TimeFiles {
  readonly #disk: Disk;
  readonly #encryption: Encryption | undefined;
  readonly #paths = new Set<string>();
  readonly #turns = new TurnsByPath();

  /** `disk` encrypts new files, if that is on. */
  constructor(disk: Disk, encryption: Encryption | undefined) {
    this.#disk = disk;
    this.#encryption = encryption;
  }

  /** Finds the files of earlier processes, and removes those without a segment, which a crash or an earlier release has left. */
  async start(hasSegment: (id: SegmentId) => boolean): Promise<void> {
    const names = await this.#disk.list(timesFolder).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return [];
      throw error;
    });
    for (const name of names) {
      const [, group, range] = /^(\d+)-(\d+)\.times$/.exec(name) ?? [];
      if (range === undefined) continue;
      const id = { group: Number(group), range: Number(range) };
      this.#paths.add(pathOf(id));
      if (!hasSegment(id)) await this.remove(id);
    }
  }

  /** Null: the file is missing, unreadable, of another segment, or from before encryption was turned on, or off. */
  async read(id: SegmentId, indexSum: number): Promise<SegmentTimes | null> {
    const bytes = this.#paths.has(pathOf(id)) ? await this.#bytesOf(id).catch(() => null) : null;
    if (bytes === null || bytes.length < headBytes + sumBytes) return null;
    const end = bytes.length - sumBytes;
    const isWhole = bytes.readUInt32LE(0) === magic && bytes.readUInt32LE(end) === crc32(bytes.subarray(0, end));
    // The copy keeps no larger buffer in memory.
    return isWhole && bytes.readUInt32LE(4) === indexSum ? new SegmentTimes(Buffer.alloc(bytes.length, bytes)) : null;
  }

  async #bytesOf(id: SegmentId): Promise<Buffer | null> {
    const file = await this.#disk.open(pathOf(id), 'read');
    try {
      return this.#encryption?.isOutdated(isEncrypted(file)) === true ? null : await readBytes(file, 0, file.size);
    } finally {
      await file.close();
    }
  }

  write(id: SegmentId, { bytes }: SegmentTimes): Promise<void> {
    const path = pathOf(id);
    return this.#turns.run(path, async () => {
      await this.#disk.makeFolder(timesFolder);
      await this.#remove(path);
      this.#paths.add(path);
      const file = await this.#disk.open(path, 'create');
      await writeAll(file, [bytes], 0).finally(() => file.close());
    });
  }

  remove(id: SegmentId): Promise<void> {
    const path = pathOf(id);
    return this.#turns.run(path, () => this.#remove(path));
  }

  async #remove(path: string): Promise<void> {
    if (!this.#paths.has(path)) return;
    await removeIfPresent(this.#disk, path);
    this.#paths.delete(path);
  }
}

const pathOf = ({ group, range }: SegmentId): string => `${timesFolder}/${group}-${range}.times`;
