// Compacted streams: a leader writes their records again without those that later ones of the same key replace, and the written ranges take the place of
// the earlier ones. PURE.
//
//   reserve → the range has a number → the leader writes its segment → offer → all replicas copy it → adopt: it counts
//                                                                      └─► withdraw, or a replaced range was removed: it is gone
//
// The machine looks into no record. It compares no key and writes no batch, so no library decides about the state.
//
// State owned: the number reserved last, the range that is offered, and for each compacted stream its clean ranges and how far it was cleaned.
//
// Invariants: the clean ranges of a stream come before its other ones, by their offsets. A range that is offered counts as one that every replica must have.

import type { ByteReader, ByteWriter } from '../bytes.ts';
import type { Compacted } from './compacted.ts';
import { ClosedRange, type RangePart, type Ranges } from './ranges.ts';
import type { Stream } from './stream.ts';

export type CompactionCommand =
  /** Gives the leader of this term a number for a range. */
  | { readonly kind: 'reserve' }
  /** The range with the reserved number has these records of a stream, for all those in the ranges `replaced`. `part` null: none is left, so no range is needed. */
  | {
      readonly kind: 'offer';
      readonly number: number;
      readonly stream: number;
      readonly replaced: readonly number[];
      readonly part: Omit<RangePart, 'uid'> | null;
      /** The number of records that compaction removed. Absent in entries before machine version 36. */
      readonly removed?: number;
    }
  | { readonly kind: 'adopt' | 'withdraw'; readonly number: number }
  /** A pass over the stream is complete: no record before `end` is replaced by another one before it. */
  | {
      readonly kind: 'passed';
      readonly stream: number;
      readonly end: number;
      /** Tombstones before `tombstonesEnd` were removed. */
      readonly hasRemoved: boolean;
      readonly hasTombstones: boolean;
      /** Some records could not be read: tombstones stay for ever, because these records may have their keys. */
      readonly hasUnreadable: boolean;
    };

export interface Offer {
  readonly number: number;
  readonly stream: number;
  readonly replaced: readonly number[];
  /** The entry that offered the range. */
  readonly index: number;
  readonly removed: number;
}

/** The range that a group's leader is writing, and the one that replicas copy. */
export class Rewriting {
  /** The term and the number of the last reservation; 0: none. */
  term = 0;
  reserved = 0;
  offer: Offer | null = null;
  /** The entry that offered a range last; 0: none. */
  offeredAt = 0;

  serialise(writer: ByteWriter, countsRemoved: boolean): void {
    writer.u64(this.term);
    writer.u32(this.reserved);
    writer.u64(this.offeredAt);
    writer.u8(this.offer === null ? 0 : 1);
    if (this.offer === null) return;
    const { number, stream, replaced, index, removed } = this.offer;
    for (const value of [number, stream, replaced.length, ...replaced]) writer.u32(value);
    writer.u64(index);
    if (countsRemoved) writer.u64(removed);
  }

  restore(reader: ByteReader, countsRemoved: boolean): void {
    this.term = reader.u64();
    this.reserved = reader.u32();
    this.offeredAt = reader.u64();
    if (reader.u8() === 0) return;
    const [number, stream] = [reader.u32(), reader.u32()];
    const replaced = Array.from({ length: reader.u32() }, () => reader.u32());
    this.offer = { number, stream, replaced, index: reader.u64(), removed: countsRemoved ? reader.u64() : 0 };
  }
}

export interface CompactedState {
  readonly rewriting: Rewriting;
  readonly ranges: Ranges;
  readonly streams: ReadonlyMap<number, Stream>;
}

/** `term` and `index`: of the entry with the command. */
export function applyCompaction(
  { rewriting, ranges, streams }: CompactedState,
  command: CompactionCommand,
  { term, index, now }: { readonly term: number; readonly index: number; readonly now: number },
): void {
  if (command.kind === 'reserve') {
    rewriting.term = term;
    rewriting.reserved = ++ranges.last;
    return;
  }
  if (command.kind === 'passed') {
    const stream = streams.get(command.stream);
    if (stream !== undefined) stream.compacted = afterPass(stream.compacted, command, now);
    return;
  }
  const { number } = command;
  const { offer } = rewriting;
  if (command.kind === 'offer') {
    const stream = streams.get(command.stream);
    if (offer !== null || number !== rewriting.reserved || term !== rewriting.term || stream === undefined) return;
    rewriting.reserved = 0;
    const { replaced, part, removed = 0 } = command;
    if (part === null) return void ranges.replace(stream, replaced, null, removed);
    ranges.add(new ClosedRange(number, 1, [{ uid: stream.uid, ...part }], true));
    rewriting.offer = { number, stream: stream.uid, replaced, index, removed };
    rewriting.offeredAt = index;
  } else if (offer?.number === number) {
    const isAdopted = command.kind === 'adopt';
    if (!isAdopted || !ranges.replace(streams.get(offer.stream)!, offer.replaced, ranges.get(number)!, offer.removed))
      ranges.withdraw(number);
    rewriting.offer = null;
  }
}

/** The stream was deleted, and its ranges with it. */
export function forgetCompacted({ rewriting, ranges }: CompactedState, uid: number): void {
  if (rewriting.offer?.stream !== uid) return;
  ranges.withdraw(rewriting.offer.number);
  rewriting.offer = null;
}

/** The state of a stream after a complete pass. */
export function afterPass(
  known: Compacted,
  { end, hasRemoved, hasTombstones, hasUnreadable }: CompactionCommand & { readonly kind: 'passed' },
  now: number,
): Compacted {
  // Tombstones that came later wait for those of the earlier boundary, so one boundary is enough.
  const isNew = known.tombstonesEnd === 0 || hasRemoved;
  return {
    ranges: known.ranges,
    end: Math.max(known.end, end),
    tombstonesEnd: isNew ? end : known.tombstonesEnd,
    tombstonesSince: isNew ? now : known.tombstonesSince,
    hasTombstones,
    keepsTombstones: known.keepsTombstones || hasUnreadable,
  };
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
const isNumber = (value: unknown): value is number => isCount(value) && value > 0 && value < 2 ** 32;

/** Null: the text is no such command. `replacedMax`: ranges that one entry may replace. */
export function parseCompaction(json: string, replacedMax: number): CompactionCommand | null {
  let value: Record<string, unknown>;
  try {
    value = JSON.parse(json) as Record<string, unknown>;
  } catch {
    return null;
  }
  return typeof value === 'object' && value !== null && isCommand(value, replacedMax)
    ? (value as unknown as CompactionCommand)
    : null;
}

function isCommand(value: Record<string, unknown>, replacedMax: number): boolean {
  const { kind, number, stream, replaced, part, end, removed = 0 } = value;
  switch (kind) {
    case 'reserve':
      return true;
    case 'adopt':
    case 'withdraw':
      return isNumber(number);
    case 'offer': {
      const isList = Array.isArray(replaced) && replaced.length > 0 && replaced.length <= replacedMax;
      return (
        isNumber(number) && isNumber(stream) && isList && replaced.every(isNumber) && isPart(part) && isCount(removed)
      );
    }
    case 'passed':
      return (
        isNumber(stream) &&
        isCount(end) &&
        [value.hasRemoved, value.hasTombstones, value.hasUnreadable].every((flag) => typeof flag === 'boolean')
      );
    default:
      return false;
  }
}

function isPart(part: unknown): boolean {
  if (part === null) return true;
  if (typeof part !== 'object' || part === undefined) return false;
  const { first, count, bytes, lastTime, sum } = part as Record<string, unknown>;
  const isSmall = [count, bytes, sum].every((value) => isCount(value) && value < 2 ** 32);
  return isSmall && (count as number) > 0 && isCount(first) && isCount(lastTime);
}
