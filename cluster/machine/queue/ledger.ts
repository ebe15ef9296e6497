// Counts the messages that enter and leave the queues of one shard (`../balance.ts`). Every message leaves its queue through `Ledger.remove`. PURE.
//
// State owned: the counters on each queue, the shard's totals, which outlive deleted queues, and the queues that have lost messages recently.
//
// Messages that delaying exchanges keep belong to no queue, and count only in the totals.
//
// Callers must `touch` the queue first, because its counters are part of its snapshot.

import {
  type Balance,
  byReason,
  lossReasons,
  noRemovals,
  Removal,
  type RemovalCounts,
  readRemovals,
  writeRemovals,
} from '../balance.ts';
import type { ByteReader, ByteWriter, Steps } from '../bytes.ts';
import type { Source } from '../messages/kept-letters.ts';
import type { LetterPolicy, LetterReason, Letters } from '../messages/letters.ts';
import { letterVhostUid } from '../metadata/graph.ts';
import type { Queue } from './queue.ts';

/** How a message counts that left its queue for this reason and reached no dead-letter queue. */
export const removalOf: Readonly<Record<LetterReason, Removal>> = {
  rejected: Removal.rejected,
  delivery_limit: Removal.rejected,
  expired: Removal.expired,
  maxlen: Removal.dropped_at_limit,
};

const lossMask = lossReasons.reduce((mask, reason) => mask | (1 << Removal[reason]), 0);
/** The number of queues whose losses a shard remembers. A further queue replaces the one with the oldest loss, unless that loss is of the same millisecond. A rule of machine version 36. */
const lossesMax = 16;
/** After a pause of this length, the losses of a queue are counted from 0 again. A rule of machine version 36. */
const lossGapMilliseconds = 15 * 60_000;

type QueueName = Pick<Queue, 'uid' | 'vhost' | 'name'>;

const keyOf = (uid: number, vhost: string): number => uid || -letterVhostUid(vhost);

interface LossRecord extends QueueName {
  readonly firstAt: number;
  lastAt: number;
  readonly counts: RemovalCounts;
}

/** Messages that a queue has destroyed unconsumed. The queue may be deleted by now; the uid 0 is as in `Source`. Times are milliseconds since 1970. */
export interface QueueLoss extends Omit<LossRecord, 'counts' | 'vhost'> {
  readonly vhostUid: number;
  readonly removed: Balance['removed'];
}

export interface LedgerHost {
  readonly now: number;
  readonly isDurable: boolean;
  readonly queues: ReadonlyMap<number, Queue>;
  readonly messages: { readonly letters: Letters; readonly postponed: { readonly length: number } };
  readonly totals: { stored(): number };
  touch(queue: Queue): void;
}

export class Ledger {
  /** The index of the first entry that machine version 36 applied. */
  firstEntry = 0;
  readonly #host: LedgerHost;
  #received = 0;
  #removed = noRemovals();
  /** By `keyOf`, ordered by the time of the last loss. */
  readonly #losses = new Map<number, LossRecord>();

  constructor(host: LedgerHost) {
    this.#host = host;
  }

  get deletion(): Removal {
    return this.#host.isDurable ? Removal.deleted_with_queue : Removal.lost_with_non_durable_queue;
  }

  receive(queue: Queue, count = 1): void {
    queue.received += count;
    this.#received += count;
  }

  remove(queue: Queue, reason: Removal, count = 1): void {
    if (count === 0) return;
    (queue.removed ??= noRemovals())[reason]! += count;
    this.#addToTotals(queue, reason, count);
  }

  /** Counts an at-most-once dead letter when it is routed. Only then is it known whether the message reaches a queue or is destroyed. */
  removeRouted(source: LetterPolicy, reason: LetterReason, hasTarget: boolean): void {
    this.removeDeparted(source, hasTarget ? Removal.dead_lettered : removalOf[reason]);
  }

  removeDeparted({ uid, vhost, queueName: name }: Source, reason: Removal): void {
    const queue = this.#touched(uid);
    if (queue !== undefined) this.remove(queue, reason);
    else this.#addToTotals({ uid, vhost, name }, reason, 1);
  }

  /** A transaction counts all its settled messages as moved. This message has yet to reach its target, so it is present again until then. */
  deferMove(source: LetterPolicy): void {
    const queue = this.#touched(source.uid);
    // A malformed transaction may publish more messages than it settles, and no counter may become negative.
    if (queue?.removed?.[Removal.moved]) this.remove(queue, Removal.moved, -1);
    else this.receiveCopies(source, 1);
  }

  receiveCopies({ uid }: Pick<Source, 'uid'>, count: number): void {
    const queue = this.#touched(uid);
    if (queue !== undefined) this.receive(queue, count);
    else this.#received += count;
  }

  /** Machine version 36 takes effect. Earlier counts depend on which snapshots this replica has restored, so they are discarded. */
  begin(firstEntry: number): void {
    this.firstEntry = firstEntry;
    this.#removed = noRemovals();
    this.#losses.clear();
    for (const queue of this.#host.queues.values()) [queue.received, queue.removed] = [this.#presentIn(queue), null];
    this.#received = this.total().present;
  }

  balanceOf(queue: Queue): Balance {
    return { received: queue.received, present: this.#presentIn(queue), removed: byReason(queue.removed) };
  }

  total(): Balance {
    const { letters, postponed } = this.#host.messages;
    const present = this.#host.totals.stored() + letters.unrouted + letters.waiting + postponed.length;
    return { received: this.#received, present, removed: byReason(this.#removed) };
  }

  losses(): QueueLoss[] {
    return Array.from(this.#losses.values(), ({ counts, vhost, ...loss }) => ({
      ...loss,
      vhostUid: letterVhostUid(vhost),
      removed: byReason(counts),
    }));
  }

  serialise(writer: ByteWriter): void {
    writer.u64(this.firstEntry);
    writer.u64(this.#received);
    writeRemovals(writer, this.#removed);
    writer.u32(this.#losses.size);
    for (const { uid, vhost, name, firstAt, lastAt, counts } of this.#losses.values()) {
      writer.u32(uid);
      writer.text(vhost);
      writer.text(name);
      writer.u64(firstAt);
      writer.u64(lastAt);
      writeRemovals(writer, counts);
    }
  }

  *restore(reader: ByteReader): Steps {
    this.firstEntry = reader.u64();
    this.#received = reader.u64();
    this.#removed = readRemovals(reader) ?? noRemovals();
    for (let left = reader.u32(); left > 0; left--) {
      if (reader.isTired) yield;
      const [uid, vhost, name] = [reader.u32(), reader.text(), reader.text()];
      const [firstAt, lastAt, counts] = [reader.u64(), reader.u64(), readRemovals(reader) ?? noRemovals()];
      this.#losses.set(keyOf(uid, vhost), { uid, vhost, name, firstAt, lastAt, counts });
    }
  }

  #presentIn({ uid, stored }: Queue): number {
    const { letters } = this.#host.messages;
    return stored + letters.unroutedFrom(uid) + letters.waitingIn(uid);
  }

  #touched(uid: number): Queue | undefined {
    const queue = this.#host.queues.get(uid);
    if (queue !== undefined) this.#host.touch(queue);
    return queue;
  }

  #addToTotals(queue: QueueName, reason: Removal, count: number): void {
    this.#removed[reason]! += count;
    const record = (lossMask & (1 << reason)) === 0 ? null : this.#lossRecordOf(queue);
    if (record !== null) record.counts[reason]! += count;
  }

  #lossRecordOf({ uid, vhost, name }: QueueName): LossRecord | null {
    const { now } = this.#host;
    const losses = this.#losses;
    const key = keyOf(uid, vhost);
    let record = losses.get(key);
    if (record?.lastAt === now) return record;
    // Otherwise a fan-out to many full queues would replace a record for every message that it drops.
    if (losses.size === lossesMax && losses.values().next().value!.lastAt === now) return null;
    if (record === undefined || now - record.lastAt >= lossGapMilliseconds)
      record = { uid, vhost, name, firstAt: now, lastAt: now, counts: noRemovals() };
    record.lastAt = now;
    losses.delete(key);
    losses.set(key, record);
    if (losses.size > lossesMax) losses.delete(losses.keys().next().value!);
    return record;
  }
}
