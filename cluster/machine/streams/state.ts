// The tables of a group of streams: all that a snapshot replaces at once. PURE.

import {
  type Balance,
  byReason,
  noRemovals,
  Removal,
  readRemovals,
  removalReasons,
  sumOfBalances,
  writeRemovals,
} from '../balance.ts';
import type { ByteReader, ByteWriter } from '../bytes.ts';
import { Inbox } from '../messages/outbox.ts';
import { PipeTable } from '../pipes.ts';
import type { StreamBounds } from './bounds.ts';
import { Rewriting } from './compaction.ts';
import { Entries } from './entries/entries.ts';
import { StreamLocks } from './entries/locks.ts';
import { StreamLedger } from './ledger.ts';
import { OpenRange } from './open-range.ts';
import { RecordParts } from './parts.ts';
import { ProducerPlaces } from './producer-places.ts';
import { type ClosedRange, type RangePart, Ranges } from './ranges.ts';
import { Retention } from './retention.ts';
import type { Stream } from './stream.ts';
import { Transactions } from './transactions/transactions.ts';

export class State {
  readonly streams = new Map<number, Stream>();
  readonly range = new OpenRange();
  readonly ranges = new Ranges();
  readonly retention = new Retention();
  readonly rewriting = new Rewriting();
  readonly inbox = new Inbox();
  readonly transactions = new Transactions(this.retention);
  readonly locks = new StreamLocks(this.streams, () => this.entries.isTired);
  readonly bounds: StreamBounds;
  readonly entries: Entries;
  readonly parts: RecordParts;
  readonly pipes: PipeTable;
  readonly producerPlaces: ProducerPlaces;
  /** The messages of deleted streams, by the reason for which they left. */
  #deleted = noRemovals();

  constructor(bounds: StreamBounds) {
    this.bounds = bounds;
    this.parts = new RecordParts(bounds.bodyBytesMax);
    this.entries = new Entries(bounds);
    this.producerPlaces = new ProducerPlaces(bounds);
    this.pipes = new PipeTable(({ id }) => {
      this.parts.drop(id);
      this.locks.endPipe(id);
    });
  }

  /** Machine version 36 takes effect. Earlier counts depend on which snapshots this replica has restored, so they are discarded. */
  beginBalances(): void {
    this.#deleted = noRemovals();
    for (const stream of this.streams.values()) stream.ledger = new StreamLedger(stream.first);
    if (this.rewriting.offer !== null) this.rewriting.offer = { ...this.rewriting.offer, removed: 0 };
  }

  /** Keeps the counts of a deleted stream in the balance of the group. */
  countDeleted(stream: Stream): void {
    const { present, removed } = stream.ledger.balance(stream);
    for (const reason of removalReasons) this.#deleted[Removal[reason]]! += removed[reason];
    this.#deleted[Removal.deleted_with_queue]! += present;
  }

  balance(): Balance {
    const received = this.#deleted.reduce((sum, count) => sum + count);
    const existing = Array.from(this.streams.values(), (stream) => stream.ledger.balance(stream));
    return sumOfBalances([{ received, present: 0, removed: byReason(this.#deleted) }, ...existing]);
  }

  serialiseDeleted(writer: ByteWriter): void {
    writeRemovals(writer, this.#deleted);
  }

  restoreDeleted(reader: ByteReader): void {
    this.#deleted = readRemovals(reader) ?? noRemovals();
  }

  neededParts(range: ClosedRange | undefined): Map<number, RangePart> {
    const needed = new Map<number, RangePart>();
    for (let slot = 0; range !== undefined && slot < range.length; slot++) {
      const part = range.part(slot);
      const stream = this.streams.get(part.uid);
      if (stream !== undefined && Ranges.counts(range, part, stream)) needed.set(part.uid, part);
    }
    return needed;
  }
}
