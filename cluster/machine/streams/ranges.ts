// The closed ranges of a group: for each stream in one the offsets, bytes, last time and checksum of its records there. PURE.
//
// A compacted stream also has clean ranges (`compacted.ts`): each has records of this stream alone, and they come before its other ranges.
//
// Invariants: rows of a range ascend by uid and never change. A row counts while its stream exists and has neither removed nor replaced it (`counts`); a
// range without such rows is removed.

import { Removal } from '../balance.ts';
import { countWhile } from '../bisection.ts';
import { assert } from './assert.ts';
import type { Stream } from './stream.ts';

/** What a range holds of one stream. */
export interface RangePart {
  readonly uid: number;
  /** Offset of its first record. */
  readonly first: number;
  /** Offsets up to the last record. In a clean range some have no record. */
  readonly count: number;
  readonly bytes: number;
  readonly lastTime: number;
  /** `foldRecord` of all its records. */
  readonly sum: number;
}

/** The offset after the last record of a part. It counts while it is beyond the first one of the stream. */
export const endOf = ({ first, count }: Pick<RangePart, 'first' | 'count'>): number => first + count;

export class ClosedRange {
  /** From 1, without gaps. */
  readonly number: number;
  readonly length: number;
  readonly uids: Uint32Array;
  readonly counts: Uint32Array;
  readonly bytes: Uint32Array;
  readonly sums: Uint32Array;
  readonly firsts: Float64Array;
  readonly times: Float64Array;
  /** Rows that count. */
  live: number;
  readonly isClean: boolean;

  /** `parts` must ascend by uid. Without them the rows are filled in later. */
  constructor(number: number, length: number, parts: readonly RangePart[] = [], isClean = false) {
    this.number = number;
    this.isClean = isClean;
    this.length = length;
    this.live = length;
    this.uids = new Uint32Array(length);
    this.counts = new Uint32Array(length);
    this.bytes = new Uint32Array(length);
    this.sums = new Uint32Array(length);
    this.firsts = new Float64Array(length);
    this.times = new Float64Array(length);
    for (const [slot, part] of parts.entries()) this.put(slot, part);
  }

  put(slot: number, { uid, first, count, bytes, lastTime, sum }: RangePart): void {
    this.uids[slot] = uid;
    this.firsts[slot] = first;
    this.counts[slot] = count;
    this.bytes[slot] = bytes;
    this.times[slot] = lastTime;
    this.sums[slot] = sum;
  }

  /** Bytes of all rows, whether they count or not. */
  get totalBytes(): number {
    return this.bytes.reduce((sum, bytes) => sum + bytes, 0);
  }

  /** Number of the stream's row; -1: it has none. */
  find(uid: number): number {
    let low = 0;
    let high = this.length - 1;
    while (low <= high) {
      const middle = (low + high) >>> 1;
      const found = this.uids[middle]!;
      if (found === uid) return middle;
      if (found < uid) low = middle + 1;
      else high = middle - 1;
    }
    return -1;
  }

  part(slot: number): RangePart {
    return {
      uid: this.uids[slot]!,
      first: this.firsts[slot]!,
      count: this.counts[slot]!,
      bytes: this.bytes[slot]!,
      lastTime: this.times[slot]!,
      sum: this.sums[slot]!,
    };
  }
}

export class Ranges {
  /** By number, ascending. */
  readonly #ranges: ClosedRange[] = [];
  /** Number of the last range that was closed. */
  last = 0;

  get size(): number {
    return this.#ranges.length;
  }
  get(number: number): ClosedRange | undefined {
    const range = this.#ranges[this.#place(number)];
    return range?.number === number ? range : undefined;
  }
  values(): Iterable<ClosedRange> {
    return this.#ranges;
  }

  add(range: ClosedRange): void {
    assert(this.get(range.number) === undefined, 'two ranges have the same number');
    this.#ranges.splice(this.#place(range.number), 0, range);
    this.last = Math.max(this.last, range.number);
  }

  /** True if the row counts. Rows of a clean range that is offered do, too. */
  static counts({ number, isClean }: ClosedRange, part: RangePart, { first, firstRange }: Stream): boolean {
    return isClean || (firstRange > 0 && number >= firstRange && endOf(part) > first);
  }

  /** Place of the first range with this number or a higher one. */
  #place(number: number): number {
    let low = 0;
    let high = this.#ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#ranges[middle]!.number < number) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The first range from `number` on with records of the stream, except for clean ones; 0: none. */
  #next(uid: number, number: number): number {
    for (let place = this.#place(number); place < this.#ranges.length; place++) {
      const range = this.#ranges[place]!;
      if (!range.isClean && range.find(uid) >= 0) return range.number;
    }
    return 0;
  }

  /** All closed parts of a stream, by their offsets. */
  *partsOf(stream: Stream): Generator<FoundPart> {
    const { uid, compacted, firstRange } = stream;
    for (const range of compacted.ranges) yield { range, part: this.#partIn(uid, range)! };
    for (let range = firstRange; range > 0; range = this.#next(uid, range + 1))
      yield { range, part: this.#partIn(uid, range)! };
  }

  /** What the oldest range with records of the stream holds of it. */
  oldest({ uid, compacted, firstRange }: Stream): RangePart | undefined {
    return this.#partIn(uid, compacted.ranges[0] ?? firstRange);
  }

  /** Removes the oldest closed part of a stream, which must have one. */
  dropOldest(stream: Stream, reason: Removal): void {
    const { compacted } = stream;
    const clean = compacted.ranges[0];
    const range = this.get(clean ?? stream.firstRange);
    const slot = range?.find(stream.uid) ?? -1;
    assert(range !== undefined && slot >= 0, 'the oldest range of a stream lacks its records');
    const part = range.part(slot);
    assert(part.bytes <= stream.bytes, 'a part has more bytes than its stream');
    // The offsets of a clean range come from an entry. `compactor.ts` checks them before it offers the range.
    assert(
      range.isClean || endOf(part) <= (stream.open?.first ?? stream.next),
      'a closed part reaches into later records',
    );
    stream.removeBefore(endOf(part), reason);
    stream.bytes -= part.bytes;
    stream.firstTime = part.lastTime;
    if (clean === undefined) stream.firstRange = this.#next(stream.uid, stream.firstRange + 1);
    else stream.compacted = { ...compacted, ranges: compacted.ranges.slice(1) };
    this.#release(range);
  }

  /**
   * Puts a clean range, or nothing, in the place of consecutive parts of a stream. False: some of them were removed meanwhile. `removed`: the number of
   * records that the clean range lacks.
   */
  replace(stream: Stream, replaced: readonly number[], by: ClosedRange | null, removed: number): boolean {
    const { compacted, uid } = stream;
    const { ranges } = compacted;
    const at = ranges.indexOf(replaced[0]!);
    const from = at < 0 ? ranges.length : at;
    let next = stream.firstRange;
    for (const [i, number] of replaced.entries()) {
      const isClean = from + i < ranges.length;
      if (number !== (isClean ? ranges[from + i] : next)) return false;
      if (!isClean) next = this.#next(uid, next + 1);
    }
    const end = endOf(this.#partIn(uid, replaced.at(-1)!)!);
    stream.participant?.forgetAborted(end);
    stream.ledger.compact(stream.first, this.#partIn(uid, replaced[0]!)!.first, end, removed);
    for (const number of replaced) {
      stream.bytes -= this.#partIn(uid, number)!.bytes;
      this.#release(this.get(number)!);
    }
    stream.firstRange = next;
    const added = by === null ? [] : [by.number];
    if (by !== null) stream.bytes += by.part(0).bytes;
    const kept = [...ranges.slice(0, from), ...added, ...ranges.slice(from + replaced.length)];
    stream.compacted = { ...compacted, ranges: kept };
    return true;
  }

  /** Removes a clean range that was offered, and is in no place. */
  withdraw(number: number): void {
    const range = this.get(number);
    if (range !== undefined) this.#release(range);
  }

  /** Removes the records before an offset: whole parts at once. Others stay as long as one of their records, and are not read. */
  trim(stream: Stream, offset: number): void {
    if (offset <= stream.first) return;
    for (;;) {
      const oldest = this.oldest(stream);
      if (oldest === undefined || endOf(oldest) > offset) break;
      this.dropOldest(stream, Removal.removed_by_client);
    }
    stream.removeBefore(offset, Removal.removed_by_client);
  }

  /** Removes all closed parts of a deleted stream. */
  dropAll({ uid, firstRange, compacted }: Stream): void {
    for (const number of compacted.ranges) this.#release(this.get(number)!);
    if (firstRange === 0) return;
    for (const range of this.#ranges.slice(this.#place(firstRange)))
      if (!range.isClean && range.find(uid) >= 0) this.#release(range);
  }

  #release(range: ClosedRange): void {
    assert(range.live > 0 && this.get(range.number) === range, 'a range is released more often than it has rows');
    if (--range.live === 0) this.#ranges.splice(this.#place(range.number), 1);
  }

  /** The closed part of a stream with this offset, or the first one that ends later. Undefined: all its closed parts end before. */
  findOffset(stream: Stream, offset: number): FoundPart | undefined {
    return this.#search(stream, ({ first, count }) => first + count > offset, offset);
  }

  /** The first closed part of a stream whose last record is not older than `time`. */
  findTime(stream: Stream, time: number): FoundPart | undefined {
    return this.#search(stream, ({ lastTime }) => lastTime >= time, 0);
  }

  #search(stream: Stream, isIt: (part: RangePart) => boolean, offset: number): FoundPart | undefined {
    const { uid, firstRange, lastRead, compacted } = stream;
    const clean = firstOf(compacted.ranges, (range) => isIt(this.#partIn(uid, range)!));
    if (clean !== undefined) return { range: clean, part: this.#partIn(uid, clean)! };
    const hint = firstRange > 0 && lastRead >= firstRange ? this.#partIn(uid, lastRead) : undefined;
    const from = hint !== undefined && hint.first <= offset ? lastRead : firstRange;
    for (let range = from; range > 0; range = this.#next(uid, range + 1)) {
      const part = this.#partIn(uid, range)!;
      if (!isIt(part)) continue;
      stream.lastRead = range;
      return { range, part };
    }
    return undefined;
  }

  #partIn(uid: number, number: number): RangePart | undefined {
    const range = this.get(number);
    const slot = range?.find(uid) ?? -1;
    return slot < 0 ? undefined : range!.part(slot);
  }
}

/** The first number that is it: all those behind it are, too. */
function firstOf(numbers: readonly number[], isIt: (number: number) => boolean): number | undefined {
  return numbers[countWhile(numbers.length, (at) => !isIt(numbers[at]!))];
}

export interface FoundPart {
  readonly range: number;
  readonly part: RangePart;
}
