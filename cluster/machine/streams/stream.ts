// One stream: its offsets, limits and named readers, and where its records of the open range are. PURE.
//
// Invariants: offsets [first, next) exist, the oldest ones in closed ranges, the others in the open part. Rows of a part are only added, so a snapshot reads
// them while further entries are applied.

import type { Removal } from '../balance.ts';
import { repeatsMax } from '../queue/features.ts';
import { Repeats } from '../queue/repeats.ts';
import { type Compacted, notCompacted } from './compacted.ts';
import type { ConsumerGroups } from './consumer-groups.ts';
import type { DeletedEntries } from './entries/deleted.ts';
import type { RedisGroup } from './entries/group.ts';
import type { Extent } from './extents.ts';
import { StreamLedger } from './ledger.ts';
import type { StreamLimits } from './limits.ts';
import type { Producers } from './producers.ts';
import type { Decided } from './transactions/aborted.ts';
import type { Participant } from './transactions/participant.ts';
import type { TransactionSlot } from './transactions/slot.ts';

/** Words of a row: entry (from the first one of the range), ordinal and count, offset (from the first one of the part), time (from that of the range). */
export const rowWords = 4;

/**
 * The records of one stream in the open range, as rows. A row is the next `count` records of the stream in one entry, from one ordinal on: the publishes
 * that name the stream. A batch with several offsets has a row of its own.
 */
export class OpenPart {
  /** Offset of its first record. */
  readonly first: number;
  count = 0;
  /** Bytes of its records, with `recordHeadBytes` for each. */
  bytes = 0;
  /** `foldRecord` of all of them. */
  sum = 0;
  firstTime = 0;
  lastTime = 0;
  rows: Uint32Array;
  length: number;
  /** The last record's entry and ordinal, and how many refusals there had been: what a row needs to continue. Not part of the state. */
  lastEntry = 0;
  lastOrdinal = 0;
  refusals = 0;
  /** Null: they are not known. Not part of the state. */
  extents: Extent[] | null = null;
  /** The records are those of a backup: their commands have their offsets and times, and their rows do not. So they are read only from the segment. */
  isRestored = false;

  constructor(first: number, rows = new Uint32Array(rowWords), length = 0) {
    this.first = first;
    this.rows = rows;
    this.length = length;
  }

  /** Adds a row for one record, or for one batch of records. */
  addRow(entry: number, ordinal: number, time: number): void {
    const at = this.length * rowWords;
    if (at === this.rows.length) {
      const larger = new Uint32Array(2 * at);
      larger.set(this.rows);
      this.rows = larger;
    }
    const { rows } = this;
    rows[at] = entry;
    rows[at + 1] = ordinal;
    rows[at + 2] = this.count;
    rows[at + 3] = time;
    this.length++;
  }

  /** The last row has one more record. Its entry is still being applied, so no snapshot has read it. */
  extendRow(): void {
    this.rows[(this.length - 1) * rowWords + 1]! += 0x1_0000;
  }

  /** The last row at or before the record with this number, counted from the part's first; or by time, the first row that is not older. */
  findRow(number: number): number {
    return lastUpTo(this, 2, number);
  }
  findTime(time: number): number {
    return time <= 0 ? 0 : lastUpTo(this, 3, time - 1) + 1;
  }
}

/** The last row whose word `word` is at most `value`; -1: there is none. These words ascend. */
function lastUpTo({ rows, length }: OpenPart, word: number, value: number): number {
  let low = 0;
  let high = length - 1;
  while (low <= high) {
    const middle = (low + high) >>> 1;
    if (rows[middle * rowWords + word]! <= value) low = middle + 1;
    else high = middle - 1;
  }
  return high;
}

/** The restore that has filled a stream, or still does (`restoration.ts`). */
export interface Restored {
  readonly series: number;
  /** False: the stream has no clients and no retention yet. */
  readonly isOpen: boolean;
  /** Some offsets have no record. */
  readonly hasGaps: boolean;
}

export class Stream {
  readonly uid: number;
  /** Offset of the first record that is left, and of the next one to come. */
  first = 0;
  next = 0;
  bytes = 0;
  /** Time of the last record removed by retention, or of the first one. */
  firstTime = 0;
  lastTime = 0;
  /** The oldest closed range with records of it, except for clean ones; 0: none. */
  firstRange = 0;
  compacted: Compacted = notCompacted;
  ledger = new StreamLedger(0);
  limits: StreamLimits;
  open: OpenPart | null = null;
  /** By the name of the reader: the offset after the last record that it has acknowledged. The one that was stored longest ago comes first. */
  places: Map<string, number> | null = null;
  /** Where named readers without a place have begun. Kept apart, so that no number of new readers replaces one that has acknowledged. */
  firstPlaces: Map<string, number> | null = null;
  /** The deduplication ids of its latest records, with their offsets; null if none counts. */
  repeats: Repeats | null = null;
  /** Consumer groups that are kept with it; null: it never had one. */
  groups: ConsumerGroups | null = null;
  /** The consumer groups of Redis's clients that read it, by name; null: it has none. */
  redisGroups: Map<string, RedisGroup> | null = null;
  /** Redis's clients see no entry before `first`. The records before `ripe` go at `ripeAt` (`trimming.ts`). */
  trimmed: { readonly first: number; readonly ripe: number; readonly ripeAt: number } | null = null;
  /** Further entries that Redis clients do not see; null: XDEL has never removed one. */
  deleted: DeletedEntries | null = null;
  /** Idempotent producers; null: it never had one. */
  producers: Producers | null = null;
  /** When a new producer was last refused, and the lowest refused sequence of the latest ones (`producer-places.ts`); null: none was lately. */
  refusedProducers: { readonly at: number; readonly sequences: Map<string, number> } | null = null;
  /** Transactional ids that are kept with it; null: it never had one. */
  slot: TransactionSlot | null = null;
  /** Null: no transaction has named it. */
  participant: Participant | null = null;
  /** A transaction was opened here, so offsets may belong to markers and aborted records. */
  isTransactional = false;
  restored: Restored | null = null;
  /** The closed range that was read last: the next read begins to search there. Not part of the state. */
  lastRead = 0;
  /** Readers here wait for its next record. Not part of the state. */
  isAwaited = false;

  constructor(uid: number, limits: StreamLimits) {
    this.uid = uid;
    this.limits = limits;
  }

  /** Lets an empty stream begin at a later offset, for a restore. */
  beginAt(offset: number): void {
    this.first = this.next = offset;
    this.ledger = new StreamLedger(offset);
  }

  /** Removes the records before an offset. Apart from compaction, this is the only way in which records leave a stream that still exists. */
  removeBefore(offset: number, reason: Removal): void {
    this.ledger.removeOldest(this.first, offset, reason);
    this.first = Math.max(this.first, offset);
    this.participant?.forgetAborted(this.first);
  }

  get isRestoring(): boolean {
    return this.restored !== null && !this.restored.isOpen;
  }

  /** No record before this offset is in an open transaction. Retention does not wait for transactions. */
  get stable(): number {
    return this.participant === null
      ? this.next
      : Math.max(this.first, Math.min(this.participant.firstOpen, this.next));
  }
  get decided(): Decided {
    return { stable: this.stable, aborted: this.participant?.aborted ?? [] };
  }
  /** Where a reader of the last record begins. */
  get last(): number {
    return Math.max(this.first, this.participant?.lastBefore(this.next) ?? this.next - 1);
  }

  /** The offset of the record with this deduplication id; -1: none that counts has it. */
  repeated(key: Buffer, now: number): number {
    this.repeats?.forget(now, this.limits.repeatWindow);
    return this.repeats?.has(key) === true ? this.repeats.index : -1;
  }
  /** True if it remembers as many deduplication ids as it can. */
  get hasAllRepeats(): boolean {
    return this.repeats !== null && this.repeats.length >= repeatsMax;
  }
  /** The record that was appended last has this deduplication id. */
  remember(key: Buffer, now: number): void {
    this.repeats ??= new Repeats();
    this.repeats.add(key, this.next - 1, 0, now);
  }

  get readerCount(): number {
    return (this.places?.size ?? 0) + (this.firstPlaces?.size ?? 0);
  }

  hasReader(name: string): boolean {
    return this.places?.has(name) === true || this.firstPlaces?.has(name) === true;
  }

  removeReader(name: string): void {
    this.places?.delete(name);
    this.firstPlaces?.delete(name);
  }

  storePlace(name: string, next: number, placesMax: number): void {
    this.firstPlaces?.delete(name);
    this.places = withPlace(this.places, name, Math.min(next, this.next), placesMax);
  }

  /** Has no effect if the reader has a place, or a first one. */
  storeFirstPlace(name: string, next: number, placesMax: number): void {
    if (this.hasReader(name)) return;
    this.firstPlaces = withPlace(this.firstPlaces, name, Math.min(next, this.next), placesMax);
  }
}

/** Stores a number under a name, as the newest. The oldest names beyond `placesMax` go. */
export function withPlace(
  known: Map<string, number> | null,
  name: string,
  next: number,
  placesMax: number,
): Map<string, number> {
  const places = known ?? new Map<string, number>();
  places.delete(name);
  places.set(name, next);
  for (const oldest of places.keys()) {
    if (places.size <= placesMax) break;
    places.delete(oldest);
  }
  return places;
}
