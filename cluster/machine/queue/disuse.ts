// Decides when a queue is deleted for lack of use: by `x-expires`, or as an auto-delete queue whose consumer did not return. PURE.
//
// An outage is not a client that left. Since machine version 36, two rules keep a durable queue through an outage:
//
//   - Disuse is measured in *uptime*: the shard's time minus its downtime. While a queue counts down to its deletion, the leader appends heartbeat
//     entries. The gap between two entries is uptime only if the same leader appended the second entry in time for its heartbeat. Otherwise the whole
//     gap is downtime, because the log does not show when the outage began. A leader without a quorum steps down, so its term ends.
//   - A consumer that ends with its node gets a grace period of five minutes of uptime to reconnect.
//
// A queue also stays while messages that left it wait for their target, because they would be destroyed if that target is missing.
//
// State owned: the downtime, `lastUsed`, `graceUntil` and `isAbandoned` of each queue, and which queues are counting down.

import { addToCount } from '../counts.ts';
import type { StoreBounds } from './bounds.ts';
import type { Queue } from './queue.ts';

const never = Number.POSITIVE_INFINITY;
/** These five constants are rules of machine version 36. */
const graceMilliseconds = 5 * 60_000;
/** In milliseconds. A queue needs the longest interval that fits `heartbeatsMin` times into its countdown, or else the last interval. */
const heartbeatIntervals = [60_000, 30_000, 15_000, 8_000, 4_000, 2_000, 1_000, 500];
/** A pause between two heartbeats goes unnoticed, so this limits the share of a countdown that such a pause can use up. */
const heartbeatsMin = 10;
/** A healthy leader can be this late, because its timer is imprecise and it waits for the previous entry to commit. */
const toleranceMilliseconds = 500;
/** How often a queue whose deletion waits for its dead letters is checked again. */
const postponementMilliseconds = 5_000;

/** A queue that will be deleted with its messages unless a client uses it. `dueAt`: milliseconds since 1970. */
export interface ExpiringQueue {
  readonly uid: number;
  readonly messages: number;
  readonly expiresMilliseconds: number;
  readonly dueAt: number;
}

export interface DisuseHost {
  readonly bounds: StoreBounds;
  /** The stamp of the present entry. */
  readonly now: number;
  /** False for the group of a node's exclusive and non-durable queues. */
  readonly isDurable: boolean;
  readonly messages: { readonly letters: { waitingIn(uid: number): number } };
}

export class Disuse {
  /** Milliseconds in which the shard was paused or had no leader with a quorum. */
  downtime = 0;
  readonly #host: DisuseHost;
  /** The heartbeat interval of each queue that is counting down. This field and the next two follow from the rest of the state. */
  readonly #intervals = new Map<Queue, number>();
  /** The number of queues with each interval. */
  readonly #counts = new Map<number, number>();
  #shortestInterval = never;

  constructor(host: DisuseHost) {
    this.#host = host;
  }

  get #survivesOutages(): boolean {
    return this.#host.bounds.survivesOutages === true && this.#host.isDurable;
  }

  get #uptime(): number {
    return this.#host.now - this.downtime;
  }

  /** The stamp at which the shard needs an entry to record that it is up; Infinity: never. */
  get heartbeatDue(): number {
    return this.#survivesOutages ? this.#host.now + this.#shortestInterval : never;
  }

  /** An entry begins. Call this before the time advances. */
  begin(stamp: number, isNewTerm: boolean): void {
    if (this.#shortestInterval === never || !this.#survivesOutages) return;
    const wasDown = isNewTerm || stamp > this.heartbeatDue + toleranceMilliseconds;
    if (wasDown) this.downtime += Math.max(0, stamp - this.#host.now);
  }

  /** Call this after any change that affects `deletionDue`, and when a queue is restored or sealed. */
  track(queue: Queue): void {
    const before = this.#intervals.get(queue) ?? never;
    const interval = this.#intervalOf(queue);
    if (interval === before) return;
    if (interval === never) this.#intervals.delete(queue);
    else this.#intervals.set(queue, interval);
    if (before !== never) addToCount(this.#counts, before, -1);
    if (interval !== never) addToCount(this.#counts, interval, 1);
    this.#shortestInterval = heartbeatIntervals.findLast((one) => this.#counts.has(one)) ?? never;
  }

  /** Infinity: the queue is not counting down. */
  #intervalOf(queue: Queue): number {
    if (queue.sealed || this.deletionDue(queue) === never) return never;
    const { isAbandoned, terms, lastUsed, graceUntil } = queue;
    const countdown = isAbandoned ? graceMilliseconds : Math.max(terms.expires, graceUntil - lastUsed);
    return heartbeatIntervals.find((interval) => interval * heartbeatsMin <= countdown) ?? heartbeatIntervals.at(-1)!;
  }

  /** Throws if `track` has missed a change, after which a replica that restored a snapshot would count other downtime. For tests. */
  validate(queue: Queue): void {
    if ((this.#intervals.get(queue) ?? never) !== this.#intervalOf(queue))
      throw new Error(`queue ${queue.uid} has an outdated heartbeat interval`);
  }

  noteUse(queue: Queue): void {
    queue.lastUsed = this.#uptime;
    this.track(queue);
  }

  /** An outage has ended the last consumer of the queue. Returns false if the queue gets no grace period. */
  beginGrace(queue: Queue): boolean {
    if (!this.#survivesOutages || (!queue.autoDelete && queue.terms.expires < 0)) return false;
    queue.graceUntil = this.#uptime + graceMilliseconds;
    queue.isAbandoned = queue.autoDelete;
    this.track(queue);
    return true;
  }

  /** True if the queue must stay for messages that wait for their target. */
  hasWaiting({ uid }: Queue): boolean {
    return this.#host.bounds.protectsWaiting === true && this.#host.messages.letters.waitingIn(uid) > 0;
  }

  /** The deletion of the queue is due. Returns true if it is postponed. `isAbandoned`: the queue has lost its last consumer. */
  postponeDeletion(queue: Queue, isAbandoned = queue.isAbandoned): boolean {
    if (!this.hasWaiting(queue)) return false;
    queue.graceUntil = this.#uptime + postponementMilliseconds;
    queue.isAbandoned = isAbandoned;
    this.track(queue);
    return true;
  }

  /** A consumer has attached. */
  endGrace(queue: Queue): void {
    if (queue.graceUntil === 0) return;
    queue.graceUntil = 0;
    queue.isAbandoned = false;
    this.track(queue);
  }

  /** The unused queues with `x-expires` that have messages. */
  *expiring(): Generator<ExpiringQueue> {
    for (const queue of this.#intervals.keys()) {
      const { uid, consumers, terms } = queue;
      if (consumers === 0 && terms.expires >= 0 && queue.stored > 0)
        yield { uid, messages: queue.stored, expiresMilliseconds: terms.expires, dueAt: this.deletionDue(queue) };
    }
  }

  /** The stamp at which the queue is deleted, unless it is used or the shard is down meanwhile; Infinity: never. */
  deletionDue({ isAbandoned, terms: { expires }, consumers, lastUsed, graceUntil }: Queue): number {
    if (isAbandoned) return graceUntil + this.downtime;
    return expires < 0 || consumers > 0 ? never : Math.max(lastUsed + expires, graceUntil) + this.downtime;
  }
}
