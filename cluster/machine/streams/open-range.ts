// The open range of a group: the records that are in no closed range yet. They are in the log, and the state has rows that say where. PURE.

import { type ByteReader, type ByteWriter, foldHash, type Steps } from '../bytes.ts';
import { assert } from './assert.ts';
import type { StreamBounds } from './bounds.ts';
import { Extents, noPieces } from './extents.ts';
import type { BodyStart, JoinedParts } from './parts.ts';
import { ClosedRange, endOf, type RangePart } from './ranges.ts';
import { foldRecord, type RecordHead, recordHeadBytes } from './record-sum.ts';
import { rowAt } from './rows.ts';
import { OpenPart, rowWords, type Stream } from './stream.ts';

/** Where records are that are in the log. Rows of the parts count from these first values. */
export interface LogRange {
  readonly number: number;
  /** Entries from here on hold the records, also the beginnings of large ones. */
  readonly from: number;
  readonly firstEntry: number;
  readonly firstTime: number;
  readonly joined: JoinedParts;
}

/** A closed range whose records are still to be copied from the log. */
export interface ClosedRecords extends LogRange {
  readonly range: ClosedRange;
  /** By uid, ascending, as the rows of `range`. */
  readonly parts: ReadonlyMap<number, OpenPart>;
}

/** The last entry with a record of the range. */
export function lastEntryOf(closed: ClosedRecords): number {
  let last = closed.from;
  for (const part of closed.parts.values()) last = Math.max(last, rowAt(part, closed, part.length - 1).entry);
  return last;
}

/** A record's head, and where its publish is in the payload of its entry. */
export interface PlacedHead extends RecordHead {
  readonly at: number;
  readonly length: number;
}

/** Where a record of a backup is in the log, and in its stream. `now`: the stamp of its entry. */
interface RestoredPlace {
  readonly index: number;
  readonly ordinal: number;
  readonly now: number;
  readonly offset: number;
  readonly offsets: number;
}

export class OpenRange {
  /** The range is closed with the present entry. Not part of the state. */
  isEnding = false;
  /** 0 while there are no records. */
  from = 0;
  firstEntry = 0;
  firstTime = 0;
  /** Bytes of the records. */
  bytes = 0;
  #rows = 0;
  #extents = new Extents();
  /** Streams with an open part, in the order of their first record. */
  #streams: Stream[] = [];
  /** Counts publishes that a stream was named in and did not get. Rows end with them. Not part of the state. */
  refusals = 0;
  /** Streams that were awaited and have a new record. Not part of the state. */
  awaited: Stream[] = [];

  isFull(bounds: StreamBounds, now: number): boolean {
    if (this.from === 0) return false;
    if (this.isEnding) return true;
    const isOld = now - this.firstTime >= bounds.rangeMillisecondsMax;
    return this.fill(bounds) >= 1 || isOld;
  }

  /** How near the range is to its end by size: 0 while it is empty, 1 at the end. */
  fill({ rangeBytesMax, rangeRowsMax }: StreamBounds): number {
    return Math.max(this.bytes / rangeBytesMax, this.#rows / rangeRowsMax);
  }

  /** Appends the record at this place to the stream. `start`: the beginning of a large one. `offsets`: more than one for a batch (`record-batch.ts`). */
  append(
    stream: Stream,
    index: number,
    ordinal: number,
    head: PlacedHead,
    content: Buffer,
    start: BodyStart | null,
    offsets = 1,
  ): void {
    const { time } = head;
    if (this.from === 0) {
      this.from = this.firstEntry = index;
      this.firstTime = time;
    }
    if (start !== null) this.from = Math.min(this.from, start.places[0]!.index);
    if (stream.open === null) {
      stream.open = new OpenPart(stream.next);
      stream.open.firstTime = time;
      stream.open.extents = [];
      this.#streams.push(stream);
    }
    const part = stream.open;
    if (part.count === 0 || offsets > 1 || part.lastEntry !== index || part.refusals !== this.refusals) {
      part.addRow(index - this.firstEntry, ordinal, time - this.firstTime);
      // The next record begins a row, too.
      part.refusals = offsets > 1 ? -1 : this.refusals;
      this.#rows++;
    } else if (part.lastOrdinal === ordinal) return;
    else part.extendRow();
    const bytes = recordHeadBytes + head.beforeBytes + content.length;
    const extent = this.#extents.add(part, index, head.at, head.length, start === null ? noPieces : start.pieces, time);
    part.lastEntry = index;
    part.lastOrdinal = ordinal;
    part.count += offsets;
    part.bytes += bytes;
    part.sum = foldRecord(part.sum, head, content);
    part.lastTime = time;
    if (extent !== null) {
      extent.count += offsets;
      extent.bytes += bytes;
      extent.sum = part.sum;
    }
    if (stream.next === 0) stream.firstTime = time;
    stream.next += offsets;
    stream.bytes += bytes;
    stream.lastTime = time;
    this.bytes += bytes;
    if (stream.isAwaited) this.wake(stream);
  }

  /** The readers that wait for the stream look again. */
  wake(stream: Stream): void {
    stream.isAwaited = false;
    this.awaited.push(stream);
  }

  /** As `append`, for a record of a backup, with its own offset and `head.time`. The sum is that of `PartSum`. */
  appendRestored(
    stream: Stream,
    { index, ordinal, now, offset, offsets }: RestoredPlace,
    head: RecordHead,
    content: Buffer,
    start: BodyStart | null,
  ): void {
    if (this.from === 0) {
      this.from = this.firstEntry = index;
      this.firstTime = now;
    }
    if (start !== null) this.from = Math.min(this.from, start.places[0]!.index);
    if (stream.open === null) {
      stream.open = Object.assign(new OpenPart(offset), { firstTime: head.time, isRestored: true });
      this.#streams.push(stream);
    }
    const part = stream.open;
    if (part.lastEntry === index && part.refusals === this.refusals) part.extendRow();
    else {
      part.addRow(index - this.firstEntry, ordinal, now - this.firstTime);
      part.refusals = this.refusals;
      this.#rows++;
    }
    const bytes = recordHeadBytes + head.beforeBytes + content.length;
    part.sum = foldRecord(offset === endOf(part) ? part.sum : foldHash(part.sum, offset), head, content);
    part.lastEntry = index;
    part.count = offset + offsets - part.first;
    part.bytes += bytes;
    part.lastTime = stream.lastTime = head.time;
    if (stream.next === 0) {
      stream.beginAt(offset);
      stream.firstTime = head.time;
    }
    stream.next = offset + offsets;
    stream.bytes += bytes;
    this.bytes += bytes;
  }

  /** The entry with this payload was applied. */
  endEntry(payload: Buffer): void {
    this.#extents.endEntry(payload);
  }

  /** A stream was deleted. */
  forget(stream: Stream): void {
    if (stream.open !== null) this.#streams = this.#streams.filter((other) => other !== stream);
  }

  /** Ends the range. Null: all its streams were deleted. */
  close(number: number, joined: JoinedParts): ClosedRecords | null {
    const { from, firstEntry, firstTime } = this;
    const streams = this.#streams.sort((a, b) => a.uid - b.uid);
    const parts = new Map(streams.map((stream): [number, OpenPart] => [stream.uid, stream.open!]));
    const rows = Array.from(parts, ([uid, { first, count, bytes, lastTime, sum }]): RangePart => {
      return { uid, first, count, bytes, lastTime, sum };
    });
    for (const stream of streams) {
      assert(endOf(stream.open!) === stream.next, 'the open part of a stream does not end with its last record');
      stream.open = null;
      if (stream.firstRange === 0) stream.firstRange = number;
    }
    this.from = this.bytes = this.#rows = 0;
    this.isEnding = false;
    this.#streams = [];
    this.#extents = new Extents();
    if (rows.length === 0) return null;
    return { number, from, firstEntry, firstTime, joined, parts, range: new ClosedRange(number, rows.length, rows) };
  }

  /** Everything but the rows. Returns them, to be written later: they are only added to. */
  serialise(writer: ByteWriter): readonly { readonly rows: Uint32Array; readonly length: number }[] {
    for (const value of [this.from, this.firstEntry, this.firstTime, this.bytes, this.#rows]) writer.u64(value);
    writer.u32(this.#streams.length);
    return this.#streams.map(({ uid, open }) => {
      const { first, count, bytes, sum, firstTime, lastTime, rows, length } = open!;
      writer.u32(uid);
      for (const value of [count, bytes, sum, length]) writer.u32(value);
      for (const value of [first, firstTime, lastTime]) writer.u64(value);
      return { rows, length };
    });
  }

  *restore(reader: ByteReader, streamOf: (uid: number) => Stream | undefined): Steps {
    [this.from, this.firstEntry, this.firstTime] = [reader.u64(), reader.u64(), reader.u64()];
    [this.bytes, this.#rows] = [reader.u64(), reader.u64()];
    const parts: OpenPart[] = [];
    for (let left = reader.u32(); left > 0; left--) {
      if (reader.isTired) yield;
      const stream = streamOf(reader.u32())!;
      const [count, bytes, sum, length] = [reader.u32(), reader.u32(), reader.u32(), reader.u32()];
      const rows = new Uint32Array(rowWords * Math.max(1, length));
      const part = Object.assign(new OpenPart(reader.u64(), rows, length), { count, bytes, sum });
      part.firstTime = reader.u64();
      part.lastTime = reader.u64();
      part.isRestored = stream.isRestoring;
      parts.push(part);
      stream.open = part;
      this.#streams.push(stream);
    }
    for (const { rows, length } of parts)
      for (let word = 0; word < rowWords * length; word++) {
        if (word % 256 === 0 && reader.isTired) yield;
        rows[word] = reader.u32();
      }
  }
}
