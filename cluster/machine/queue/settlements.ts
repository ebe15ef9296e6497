// Ends leases: their messages leave the queue, or return to it, at once or in steps. PURE.
//
// State owned: the queues whose leases return in steps, and how many messages the present entry may still return.

import { Removal } from '../balance.ts';
import { SettleOperation } from '../commands.ts';
import { Delays, dueTime } from './delays.ts';
import type { Drops } from './drops.ts';
import { Elements } from './elements.ts';
import type { QueueHost } from './host.ts';
import { Leases } from './leases.ts';
import { takePlace } from './list-places.ts';
import type { Consumer, Queue } from './queue.ts';
import { retryDelay } from './retries.ts';
import { deliveryCountMax, reservedBit, returnedHistory, returnedStanding, sessionBits } from './standing.ts';
import { defaultDeadLetterPolicy, deferredRetry } from './undeliverable.ts';

export class Settlements {
  readonly #host: QueueHost;
  readonly #drops: Drops;
  /** Queues with leases that return in steps, in the order in which that began. */
  readonly #leaving: Queue[] = [];
  /** How many messages the present entry may still return. */
  #left = 0;

  constructor(host: QueueHost, drops: Drops) {
    this.#host = host;
    this.#drops = drops;
  }

  /** An entry begins. */
  begin(): void {
    this.#left = this.#max;
  }

  /** Messages that the present entry has returned. */
  get work(): number {
    return this.#max - this.#left;
  }

  get #max(): number {
    return this.#host.allowed(this.#host.bounds.returnsPerEntryMax);
  }

  /** True if later entries must return leases. */
  get hasWork(): boolean {
    return this.#leaving.length > 0;
  }

  /** The queues with leases that return in steps, in the order of this work. */
  leavingUids(): number[] {
    return this.#leaving.filter((queue) => !queue.sealed).map((queue) => queue.uid);
  }

  /** The queue has leases that return in steps, which a snapshot restored. */
  restoreLeaving(queue: Queue): void {
    this.#leaving.push(queue);
  }

  /** Counts messages that are about to return. False if the present entry may not return as many. */
  countReturns(count: number): boolean {
    if (count > this.#left) return false;
    this.#left -= count;
    return true;
  }

  /** Settles the unsettled leases in [first, first + count). Returns their number. `accepted`: how accepted messages count. */
  settle(
    queue: Queue,
    leases: Leases,
    operation: SettleOperation,
    failed: boolean,
    first: number,
    count: number,
    accepted: Removal = Removal.acknowledged,
  ): number {
    const returns = isReturn(operation);
    const before = leases.unsettled;
    const diverted = operation === SettleOperation.divert ? defaultDeadLetterPolicy(queue) : null;
    let bytes = 0;
    for (let more = leases.seek(first, first + count); more; more = leases.advance()) {
      if (returns) bytes += this.#return(queue, leases, operation, failed);
      else {
        const { index, ordinal } = leases;
        if (operation === SettleOperation.discard)
          this.#drops.dropMessage(queue, index, ordinal, 'rejected', leases.bytes);
        else if (diverted !== null)
          this.#host.messages.letters.keep(diverted, index, ordinal, 'rejected', leases.bytes);
        else this.#host.messages.release(index, ordinal);
        this.#drops.forget(queue, index, ordinal);
        bytes += leases.bytes;
      }
      leases.settle();
    }
    const settled = before - leases.unsettled;
    if (settled === 0) return 0;
    if (!returns && operation !== SettleOperation.discard && diverted === null)
      this.#host.ledger.remove(queue, accepted, settled);
    queue.unsettled -= settled;
    queue.bytes -= bytes;
    this.#drops.tidyExpirations(queue);
    this.#host.mix(settled, 0x9e3779b1, first);
    return settled;
  }

  /** Settles leases that belong to no consumer, which empties `leases`. The queue counts them as unsettled. */
  settleLeases(queue: Queue, leases: Leases, operation: SettleOperation, failed: boolean, accepted?: Removal): void {
    this.#host.touch(queue);
    this.settle(queue, leases, operation, failed, 0, leases.next, accepted);
    leases.next = 1;
    if (isReturn(operation) || queue.isBlocked) this.#host.markDirty(queue);
  }

  /** The consumer's leases return in steps from now on. */
  returnInSteps(consumer: Consumer): void {
    const { queue, leases } = consumer;
    consumer.leases = new Leases();
    if (queue.leaving === null) {
      queue.leaving = [];
      this.#leaving.push(queue);
    }
    queue.leaving.push(leases);
  }

  /** Returns some leases, first those of the queue that has waited longest. */
  returnLeaving(): void {
    const leaving = this.#leaving;
    while (leaving.length > 0 && this.#left > 0) {
      const queue = leaving[0]!;
      // If the queue was sealed meanwhile, its leases are debt.
      if (queue.leaving !== null) {
        this.#host.touch(queue);
        const before = this.#left;
        while (queue.leaving.length > 0 && this.#left > 0) {
          this.#returnSome(queue, queue.leaving[0]!);
          if (queue.leaving[0]!.unsettled === 0) queue.leaving.shift();
        }
        const returned = before - this.#left;
        queue.unsettled -= returned;
        this.#drops.tidyExpirations(queue);
        // Returned messages are folded once per queue, because a snapshot combines its lists into one.
        this.#host.mix(queue.uid, 0x9e3779b1, returned);
        if (queue.leaving.length > 0) return;
        queue.leaving = null;
        this.#host.markDirty(queue);
      }
      leaving.shift();
    }
  }

  /** Returns the message of the present lease to the queue, unless it has failed too often. Returns the bytes that left the queue. */
  #return(queue: Queue, leases: Leases, operation: SettleOperation, failed: boolean): number {
    if ((leases.history & reservedBit) !== 0) {
      // The consumer's node may have delivered the message in its last moments.
      this.#giveBack(queue, leases, returnedHistory(leases.history, false), leases.standing);
      return 0;
    }
    const isRelease = operation === SettleOperation.release;
    const next = isRelease ? leases.history & ~sessionBits : returnedHistory(leases.history, failed);
    const standing = isRelease ? leases.standing : this.#standingAfter(leases);
    if (failed && this.#exceedsDeliveryLimit(queue, next)) return this.#dropFailed(queue, leases);
    if (isRelease) this.#giveBack(queue, leases, next, standing);
    else this.#retry(queue, leases, next, standing, failed, operation === SettleOperation.defer);
    return 0;
  }

  #returnSome(queue: Queue, leases: Leases): void {
    for (let more = leases.seek(0); more && this.#left > 0; more = leases.advance()) {
      const dropped = this.#return(queue, leases, SettleOperation.requeue, true);
      queue.bytes -= dropped;
      leases.settle();
      this.#left--;
    }
  }

  /** The message of the present lease is ready again: in its list if it has a place there. */
  #giveBack(queue: Queue, { index, ordinal, bytes }: Leases, history: number, standing: number): void {
    const place = queue.listPlaces === null ? 0 : takePlace(queue, index, ordinal);
    if (place === 0 || queue.isGrouped) return queue.giveBack(index, ordinal, bytes, history, standing);
    // A watch notices by itself only what is added outside of the list.
    this.#host.lists.clients.disturb(queue);
    queue.noteReady(index, ordinal);
    (queue.list ??= new Elements()).insert({ index, ordinal, bytes, history, standing, hashLow: 0, hashHigh: place });
  }

  /** A returned message is ready again, at once or after the delay that its queue demands. */
  #retry(queue: Queue, leases: Leases, history: number, standing: number, failed: boolean, isDeferred: boolean): void {
    const retry = isDeferred ? deferredRetry : queue.terms.retry;
    const delay =
      retry === null || !this.#host.bounds.hasWorkFeatures ? 0 : retryDelay(retry, failed, history, standing);
    if (delay === 0) return this.#giveBack(queue, leases, history, standing);
    const { index, ordinal, bytes } = leases;
    takePlace(queue, index, ordinal);
    queue.delays ??= new Delays();
    queue.delays.pushOther(dueTime(this.#host.now, delay), index, ordinal, bytes, history, standing);
    queue.groups?.delay(index, ordinal);
    // The queue may be served only after the delay, because other leases return in steps.
    this.#host.expiry.updateDue(queue);
  }

  /** The standing of a leased message after its consumer returns it. */
  #standingAfter({ history, standing }: Leases): number {
    return this.#host.bounds.keepsRanks ? returnedStanding(history, standing) : standing;
  }

  /** True if a message with this history has failed too often. */
  #exceedsDeliveryLimit({ terms: { failuresMax } }: Queue, history: number): boolean {
    return this.#host.bounds.heedsDeliveryTerms && failuresMax >= 0 && (history & deliveryCountMax) > failuresMax;
  }

  /** The message exceeds its delivery limit and leaves the queue. Returns its bytes. */
  #dropFailed(queue: Queue, { index, ordinal, bytes }: Leases): number {
    this.#drops.dropMessage(queue, index, ordinal, 'delivery_limit', bytes);
    this.#drops.forget(queue, index, ordinal);
    return bytes;
  }
}

export const isReturn = (operation: SettleOperation): boolean =>
  operation === SettleOperation.requeue || operation === SettleOperation.release || operation === SettleOperation.defer;
