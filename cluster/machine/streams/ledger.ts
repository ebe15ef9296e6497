// The message balance of one stream (`../balance.ts`). PURE.
//
// Appending costs nothing here: every offset from `origin` to the end of the stream counts as a received message. A transaction's marker takes an offset,
// so it counts too.
//
// Compaction leaves offsets without a record. The ledger remembers these gaps, so that retention does not count a compacted record a second time.

import {
  type Balance,
  byReason,
  noRemovals,
  Removal,
  type RemovalCounts,
  readRemovals,
  writeRemovals,
} from '../balance.ts';
import type { ByteReader, ByteWriter } from '../bytes.ts';

/** Compaction has removed `count` records between the end of the previous gap and offset `end`. */
interface Gap {
  readonly end: number;
  count: number;
}

interface Offsets {
  readonly first: number;
  readonly next: number;
}

/** Beyond this number the two oldest gaps are merged. A rule of machine version 36. */
const gapsMax = 256;

export class StreamLedger {
  readonly #origin: number;
  #removed: RemovalCounts | null = null;
  #gaps: Gap[] = [];

  /** `origin`: the first offset of the stream when counting begins. */
  constructor(origin: number) {
    this.#origin = origin;
  }

  /** The first offset of the stream advances from `from` to `to`. */
  removeOldest(from: number, to: number, reason: Removal): void {
    if (to <= from) return;
    const before = this.#gapOffsets;
    this.#fitGaps(to);
    this.#count(reason, to - from - (before - this.#gapOffsets));
  }

  /** Compaction has removed `count` records from the offsets [from, end). `first`: the first offset of the stream. */
  compact(first: number, from: number, end: number, count: number): void {
    const before = this.#gapOffsets;
    const merged = { end, count };
    for (const gap of this.#gaps) if (gap.end > from && gap.end <= end) merged.count += gap.count;
    const gaps = [...this.#gaps.filter((gap) => gap.end <= from), merged, ...this.#gaps.filter((gap) => gap.end > end)];
    if (gaps.length > gapsMax) gaps[1]!.count += gaps[0]!.count;
    this.#gaps = gaps.slice(-gapsMax);
    // The compacted range may begin with records that a client has trimmed. These were counted already.
    this.#fitGaps(first);
    this.#count(Removal.compacted, this.#gapOffsets - before);
  }

  balance({ first, next }: Offsets): Balance {
    return {
      received: next - this.#origin,
      present: next - first - this.#gapOffsets,
      removed: byReason(this.#removed),
    };
  }

  serialise(writer: ByteWriter): void {
    writer.u64(this.#origin);
    writeRemovals(writer, this.#removed);
    writer.u32(this.#gaps.length);
    for (const { end, count } of this.#gaps) for (const value of [end, count]) writer.u64(value);
  }

  static read(reader: ByteReader): StreamLedger {
    const ledger = new StreamLedger(reader.u64());
    ledger.#removed = readRemovals(reader);
    ledger.#gaps = Array.from({ length: reader.u32() }, () => ({ end: reader.u64(), count: reader.u64() }));
    return ledger;
  }

  get #gapOffsets(): number {
    return this.#gaps.reduce((sum, { count }) => sum + count, 0);
  }

  /** Shrinks the gaps until they fit between offset `first` and their ends. Within a gap's range, records count as removed before gaps do. */
  #fitGaps(first: number): void {
    let offset = first;
    for (const gap of this.#gaps) {
      gap.count = Math.min(gap.count, Math.max(0, gap.end - offset));
      offset += gap.count;
    }
    this.#gaps = this.#gaps.filter(({ count }) => count > 0);
  }

  #count(reason: Removal, count: number): void {
    if (count > 0) (this.#removed ??= noRemovals())[reason]! += count;
  }
}
