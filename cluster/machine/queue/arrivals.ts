// Takes new messages into their queues: refuses them, gives them to a waiting consumer at once, or stores them as ready or delayed. PURE.

import { Removal } from '../balance.ts';
import type { Extras } from '../extras.ts';
import type { Assignment } from './assignment.ts';
import { dueTime } from './delays.ts';
import type { Drops } from './drops.ts';
import { Elements } from './elements.ts';
import { Expirations } from './expirations.ts';
import type { QueueHost } from './host.ts';
import { keepPlace } from './list-places.ts';
import type { Consumer, Queue } from './queue.ts';
import { recallReserves } from './reserves.ts';
import { redeliveredBit, standingOf } from './standing.ts';

/** A message on its way into its queues. */
export interface Arrival {
  readonly index: number;
  readonly ordinal: number;
  readonly bytes: number;
  /** When the message expires, as `Arrivals.enqueue` gets it. */
  readonly expiration: number;
  readonly priority: number;
  readonly extras: Extras;
}

/** Maximum of messages that one publish drops from a queue that is too long. The rest is dropped when the queue is next served. */
const dropsPerPublishMax = 16;

export class Arrivals {
  /** Queues refuse nothing: the present message belongs to a transaction that they could have refused as a whole, or is forwarded. */
  takesAll = false;
  /** No length limit refuses the present message: its transaction has checked the queue before the commit. It still waits for space for its deduplication id. */
  isCommitted = false;
  /** The present message stays with its source if it is refused, and comes again. So a refusal makes no dead letter. */
  isKept = false;
  /** The present message comes from another group, which has released it. So a refusal destroys the message, and no publisher learns of that. */
  isReleased = false;
  readonly #host: QueueHost;
  readonly #drops: Drops;
  readonly #assignment: Assignment;

  constructor(host: QueueHost, drops: Drops, assignment: Assignment) {
    this.#host = host;
    this.#drops = drops;
    this.#assignment = assignment;
  }

  /**
   * False if the queue is full and refuses the message. `expiration`: the publisher's time to live in milliseconds, -1 if none. `priority`: -1 if the
   * publisher gave none. `delay`: in milliseconds. `group`: the hash of its group's name, 0 if it has none.
   */
  enqueue(
    queue: Queue,
    index: number,
    ordinal: number,
    bytes: number,
    expiration: number,
    priority: number,
    delay = 0,
    group = 0,
  ): boolean {
    if (queue.lastIndex === index && queue.lastOrdinal === ordinal) return true;
    const { keepsLimits } = this.#host.bounds;
    if (
      keepsLimits &&
      !this.takesAll &&
      !this.isCommitted &&
      queue.refuses(bytes) &&
      !this.#takesOversized(queue, bytes) &&
      !(this.isReleased && queue.terms.isHeld)
    ) {
      this.#refuse(queue, index, ordinal, bytes);
      return false;
    }
    queue.lastIndex = index;
    queue.lastOrdinal = ordinal;
    this.#host.touch(queue);
    this.#host.messages.retain(index, ordinal);
    this.#host.mix(queue.uid, 0x85ebca6b, bytes);
    this.#host.ledger.receive(queue);
    if (queue.stamps !== null) this.#host.expiry.noteArrival(queue, index);
    const rank = this.#rankOf(queue, priority, group);
    if (rank > queue.terms.rankUsual) recallReserves(this.#host, queue, delay);
    const expires = keepsLimits && expiration >= 0;
    if (delay > 0) {
      const due = dueTime(this.#host.now, delay);
      queue.delay(due, index, ordinal, bytes, rank, group);
      if (expires) this.#expire(queue, index, ordinal, due - this.#host.now + expiration);
      if (queue.isTooLong) this.#drops.trim(queue, dropsPerPublishMax);
      this.#host.expiry.updateDue(queue);
      return true;
    }
    if (queue.frontEnd !== 0 && queue.ready + queue.reserved === 0) queue.reopenFront();
    const isGoneAtOnce = queue.terms.messageTtl === 0 || (expires && expiration === 0);
    const consumer = queue.nextForNew(group) ?? (isGoneAtOnce ? null : this.#reserveFor(queue, rank, group));
    if (consumer !== null) {
      queue.bytes += bytes;
      const standing = this.#host.bounds.keepsRanks ? standingOf(rank) : 0;
      // The expiration is noted because the consumer may return the message.
      if (expires) this.#expire(queue, index, ordinal, expiration);
      if (group > 0) queue.pushOut(index, ordinal, bytes, group, consumer);
      else if (queue.listPlaces !== null && consumer.receiver === 0 && rank === queue.terms.rankUsual)
        keepPlace(queue, index, ordinal);
      this.#assignment.lease(queue, consumer, index, ordinal, bytes, 0, standing);
    } else if (isGoneAtOnce) {
      this.#drops.dropMessage(queue, index, ordinal, 'expired', bytes);
    } else {
      queue.bytes += bytes;
      if (expires) this.#expire(queue, index, ordinal, expiration);
      queue.push(index, ordinal, bytes, rank, group);
      if (this.#host.lists.isAwaited(queue)) this.#host.markDirty(queue);
      else if (keepsLimits && queue.isTooLong) this.#drops.trim(queue, dropsPerPublishMax);
      if (queue.stamps !== null || queue.expirations !== null) this.#host.expiry.updateDue(queue);
    }
    return true;
  }

  /**
   * Adds a message of a backup behind the others. No limit refuses it, and no consumer gets it before the queue is served. `isListed`: the message
   * keeps its place in a list, whatever its priority.
   */
  restore(queue: Queue, arrival: Arrival, wasOut: boolean, isListed: boolean): void {
    const { index, ordinal, bytes, expiration, priority, extras } = arrival;
    const host = this.#host;
    const group = queue.terms.hasGroups ? extras.group : 0;
    const rank = this.#rankOf(queue, priority, group);
    const history = wasOut ? redeliveredBit : 0;
    host.touch(queue);
    host.messages.retain(index, ordinal);
    host.mix(queue.uid, 0x3c6ef373, bytes);
    host.ledger.receive(queue);
    if (queue.stamps !== null) host.expiry.noteArrival(queue, index);
    if (expiration >= 0) this.#expire(queue, index, ordinal, extras.delay + expiration);
    if (extras.delay > 0) queue.delay(dueTime(host.now, extras.delay), index, ordinal, bytes, rank, group, history);
    else {
      queue.bytes += bytes;
      if (isListed && group === 0) {
        const standing = standingOf(queue.terms.rankUsual);
        queue.noteReady(index, ordinal);
        (queue.list ??= new Elements()).add({ index, ordinal, bytes, history, standing, hashLow: 0, hashHigh: 0 });
      } else if (wasOut) queue.pushReturned(index, ordinal, bytes, rank, group);
      else queue.push(index, ordinal, bytes, rank, group);
    }
    host.markDirty(queue);
    host.expiry.noteUse(queue);
    host.expiry.noteChange(queue);
    host.expiry.updateDue(queue);
  }

  /** A kept message that can never fit counts as one that fills the queue. A limit of 0 closes a queue. */
  #takesOversized(queue: Queue, bytes: number): boolean {
    const { bytesMax } = queue.terms;
    if (!this.isKept || !this.#host.bounds.takesOversized) return false;
    return bytesMax > 0 && bytes > bytesMax && !queue.refuses(bytesMax);
  }

  /** The consumer whose reserve gets a new message that nobody may have at once. */
  #reserveFor(queue: Queue, rank: number, group: number): Consumer | null {
    if (!queue.hasReserves || queue.ready > 0 || group > 0 || rank !== queue.terms.rankUsual) return null;
    return this.#host.lists.isAwaited(queue) ? null : queue.nextReserving();
  }

  /** The message's priority in this queue. */
  #rankOf(queue: Queue, priority: number, group: number): number {
    const { terms } = queue;
    if (priority < 0) return terms.rankUsual;
    const { keepsRanks, heedsDeliveryTerms, hasWorkFeatures } = this.#host.bounds;
    if (terms.hasGroups && hasWorkFeatures && (group > 0 || !queue.ranksUngrouped)) return terms.rankUsual;
    const max = keepsRanks ? terms.rankMax : heedsDeliveryTerms ? terms.priorityMax : 0;
    return max === 0 ? terms.rankUsual : Math.min(priority, max);
  }

  #expire(queue: Queue, index: number, ordinal: number, expiration: number): void {
    queue.expirations ??= new Expirations();
    // A stamp of 0 would mean that the message has left.
    queue.expirations.add(index, ordinal, Math.max(1, this.#host.expiry.now + expiration));
  }

  /** The queue is full: refuses a message. */
  #refuse(queue: Queue, index: number, ordinal: number, bytes: number): void {
    this.#host.fold(queue.uid);
    const makesLetter = queue.terms.overflow === 'reject-publish-dlx' && !this.isKept;
    if (!makesLetter && !this.isReleased) return;
    this.#host.touch(queue);
    this.#host.ledger.receive(queue);
    if (!makesLetter) return this.#host.ledger.remove(queue, Removal.dropped_at_limit);
    this.#host.messages.retain(index, ordinal);
    this.#drops.dropMessage(queue, index, ordinal, 'maxlen', bytes);
  }
}
