// Leases for a time. A receiver is a consumer whose messages are leased until a certain time, and not to the consumer itself. So they stay leased
// when the receiver or its node has ended, and any node can settle or extend the lease for a client that names the receive. PURE.
//
//   a receiver waits for `unsettledMax` messages per receive, and is granted whole receives:
//     ordinals  1 2 3 . .   6 . . . .   11 12       (5 per receive: three receives, which got 3, 1 and 2 messages)
//   A receive ends with the entry that gave it its first messages: the rest of its ordinals lapses.
//
// State owned: the queues with such leases, by the next end; the present term, and when it began; the number of the last receiver.
//
// Invariants:
//   - A lease ends with the last work of an entry, so that an extension in the same entry is in time.
//   - A lease whose end was set in an earlier term outlives the start of the present one by `graceMilliseconds`: its client may have found no leader to
//     extend it.
//   - One receive of a message is named by the number of times that the message was received: that never repeats, because each end but `release`
//     counts (up to 4 million).
//   - A push settles or extends every lease in time, and reports a failure by extending. So a lease that runs out untouched means that the push's
//     node has died, and is not a failed delivery. `reservedBit` marks such a lease while it is in `TimedLeases`, and nowhere else.

import type { Removal } from '../balance.ts';
import type { ByteReader, ByteWriter } from '../bytes.ts';
import { ConsumeFlag, ResultCode, SettleOperation } from '../commands.ts';
import { hasLists, type StoreBounds } from './bounds.ts';
import { DueQueues } from './due.ts';
import { Leases } from './leases.ts';
import type { Consumer, Owner, Queue } from './queue.ts';
import { acquiredCountOf, reservedBit } from './standing.ts';
import { type LeasedRow, TimedLeases } from './timed-leases.ts';

/** A rule of machine version 7. */
const graceMilliseconds = 10_000;
const never = Number.POSITIVE_INFINITY;

/** What receivers need from the store of queues. */
export interface ReceiversHost {
  /** The time of the present entry. */
  readonly now: number;
  readonly bounds: StoreBounds;
  readonly queues: ReadonlyMap<number, Queue>;
  /** The queue is about to change. */
  touch(queue: Queue): void;
  markDirty(queue: Queue): void;
  fold(value: number): void;
  readonly settlements: {
    /** Counts messages that are about to return. False if the present entry may not return as many. */
    countReturns(count: number): boolean;
    /** Settles leases that belong to no consumer, which empties `leases`. The queue counts them as unsettled. */
    settleLeases(queue: Queue, leases: Leases, operation: SettleOperation, failed: boolean, accepted?: Removal): void;
  };
}

/** Names a receive of a message. */
export interface ReceiveName {
  readonly index: number;
  readonly ordinal: number;
  /** How often the message was received, this time included. */
  readonly receives: number;
  /** True if an earlier receive of the message is accepted, too. */
  readonly isAny: boolean;
}

export class Receivers {
  /** The term of the last entry, in 32 bits. */
  term = 0;
  /** The stamp of the first entry of `term`. */
  termBegan = 0;
  /** The number of the last receiver. Each has its own, also when nodes use the number of a consumer again. */
  last = 0;
  readonly #host: ReceiversHost;
  readonly #queues = new DueQueues<TimedLeases>();
  /** Receivers that got messages with the present entry. */
  readonly #served = new Set<Consumer>();
  /** Leases that are being removed. Empty between calls. */
  readonly #ended = new Leases();
  /** As `#ended`, for the leases of pushes that have run out. */
  readonly #abandoned = new Leases();

  constructor(host: ReceiversHost) {
    this.#host = host;
  }

  /** The stamp at which the next lease ends; Infinity: never. */
  get due(): number {
    return this.#queues.first?.due ?? never;
  }

  isNewTerm(term: number): boolean {
    return term % 0x1_0000_0000 !== this.term;
  }

  /** An entry begins. */
  begin(term: number): void {
    if (!this.isNewTerm(term)) return;
    this.term = term % 0x1_0000_0000;
    this.termBegan = this.#host.now;
  }

  /** Leases a message for a time. Returns the receiver's ordinal of the lease. */
  lease(queue: Queue, receiver: Consumer, row: LeasedRow): number {
    const taken = receiver.leases.next++;
    this.#served.add(receiver);
    // The next receive gets none of the groups that this one has.
    if (taken % receiver.unsettledMax === 0) queue.groups?.close(receiver);
    const isOfPush = (receiver.flags & ConsumeFlag.pushes) !== 0 && this.#host.bounds.hasPushLeases === true;
    const leased = isOfPush ? { ...row, history: row.history | reservedBit } : row;
    this.#add(queue, leased, receiver.leaseMilliseconds, receiver.receiver, taken);
    return taken;
  }

  /** The entry has assigned all that it may: ends the receives that got something. */
  endReceives(): void {
    if (this.#served.size === 0) return;
    for (const receiver of this.#served) {
      const { leases, unsettledMax: perReceive, queue } = receiver;
      queue.groups?.close(receiver);
      leases.next = Math.ceil((leases.next - 1) / perReceive) * perReceive + 1;
      if (receiver.waiting && !receiver.hasCredit) queue.park(receiver);
    }
    this.#served.clear();
  }

  /** Settles a received message. */
  settle(queue: Queue, name: ReceiveName, operation: SettleOperation, failed: boolean, accepted?: Removal): ResultCode {
    const row = this.#take(queue, name);
    if (typeof row === 'number') return row;
    this.#end(row);
    this.#host.settlements.settleLeases(queue, this.#ended, operation, failed, accepted);
    return ResultCode.ok;
  }

  /** Makes a lease end this long from now; 0: it ends now, like one that expired. */
  extend(queue: Queue, name: ReceiveName, milliseconds: number): ResultCode {
    if (milliseconds === 0) return this.settle(queue, name, SettleOperation.requeue, true);
    const row = this.#take(queue, name);
    if (typeof row === 'number') return row;
    this.#host.fold(milliseconds);
    // No receiver waits for the message: its client has had it.
    this.#add(queue, row, milliseconds, 0, 0);
    return ResultCode.ok;
  }

  /** Returns the messages whose leases have ended, as many as the present entry may. */
  expire(): void {
    const { now } = this.#host;
    for (let timed = this.#queues.first; timed !== undefined && timed.due <= now; timed = this.#queues.first) {
      const queue = this.#host.queues.get(timed.uid)!;
      this.#host.touch(queue);
      let hasRoom = true;
      while (timed.length > 0 && timed.firstEnd <= now && hasRoom) {
        hasRoom = this.#host.settlements.countReturns(1);
        if (hasRoom) this.#expireFirst(timed);
      }
      this.#updateDue(queue, timed);
      if (this.#ended.unsettled > 0)
        this.#host.settlements.settleLeases(queue, this.#ended, SettleOperation.requeue, true);
      if (this.#abandoned.unsettled > 0)
        this.#host.settlements.settleLeases(queue, this.#abandoned, SettleOperation.requeue, false);
      if (!hasRoom) return;
    }
  }

  #expireFirst(timed: TimedLeases): void {
    timed.findFirst();
    const graceEnd = this.termBegan + graceMilliseconds;
    if (timed.term !== this.term && graceEnd > this.#host.now) return timed.prolong(graceEnd, this.term);
    const row = timed.found;
    this.#end(withoutMark(row), (row.history & reservedBit) === 0 ? this.#ended : this.#abandoned);
    timed.remove();
  }

  /** Tells a session which messages its receivers got: those from `nextLease(consumer)` on, in order. */
  resume(
    { consumers }: Owner,
    nextLease: (consumer: number) => number,
    tell: (receiver: Consumer, taken: number, row: LeasedRow) => void,
  ): void {
    const receivers = [...consumers.values()].filter(({ receiver, queue }) => receiver > 0 && queue.timed !== null);
    for (const receiver of receivers.sort((a, b) => a.number - b.number))
      for (const row of receiver.queue.timed!.takenBy(receiver.receiver, nextLease(receiver.number)))
        tell(receiver, row.taken, row);
  }

  /** The leases of the queue were restored from a snapshot. */
  restored(queue: Queue): void {
    this.#updateDue(queue, queue.timed!);
  }

  serialise(writer: ByteWriter): void {
    writer.u32(this.term);
    writer.u64(this.termBegan);
    writer.u32(this.last);
  }
  restore(reader: ByteReader): void {
    [this.term, this.termBegan, this.last] = [reader.u32(), reader.u64(), reader.u32()];
  }

  /** The queue gives up its leases: stops tracking them. */
  drop(queue: Queue): void {
    if (queue.timed !== null) this.#queues.set(queue.timed, never);
    queue.timed = null;
  }

  #add(queue: Queue, row: LeasedRow, milliseconds: number, receiver: number, taken: number): void {
    queue.timed ??= new TimedLeases(queue.uid);
    queue.timed.add(row, this.#host.now + milliseconds, this.term, receiver, taken);
    this.#updateDue(queue, queue.timed);
  }

  /** Takes a leased message out of the leases, or out of the ready messages if any receive will do. The queue counts it as unsettled. */
  #take(queue: Queue, { index, ordinal, receives, isAny }: ReceiveName): LeasedRow | ResultCode {
    const { timed } = queue;
    this.#host.touch(queue);
    if (timed?.find(index, ordinal)) {
      const row = withoutMark(timed.found);
      if (!isAny && acquiredCountOf(row.history, row.standing) + 1 !== receives) return ResultCode.lost;
      timed.remove();
      this.#updateDue(queue, timed);
      this.#host.fold(index);
      return row;
    }
    const found = queue.findReturned(index, ordinal, isAny);
    if (found === null) {
      // Other consumers may have the message, and so may a returning one. Or the message waits for its retry.
      const others = queue.unsettled - (timed?.length ?? 0) + (queue.delays?.waiting ?? 0);
      return others > 0 ? ResultCode.lost : ResultCode.gone;
    }
    if (!isAny) return ResultCode.lost;
    // The next message may expire sooner.
    if (hasLists(this.#host.bounds)) this.#host.markDirty(queue);
    queue.unsettled++;
    this.#host.fold(index);
    const { bytes, history, standing } = found;
    return { index, ordinal, bytes, history, standing };
  }

  #end({ index, ordinal, bytes, history, standing }: LeasedRow, leases = this.#ended): void {
    leases.push(index, ordinal, bytes, history, standing);
  }

  #updateDue(queue: Queue, timed: TimedLeases): void {
    if (timed.length === 0) this.drop(queue);
    else this.#queues.set(timed, timed.firstEnd);
  }
}

const withoutMark = (row: LeasedRow): LeasedRow =>
  (row.history & reservedBit) === 0 ? row : { ...row, history: row.history & ~reservedBit };
