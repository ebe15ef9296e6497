// Decides when a queue is deleted for lack of use: by `x-expires`, or as an auto-delete queue whose consumer did not return. PURE.
//
// An outage is not a client that left. Since machine version 36, two rules keep a durable queue through an outage:
//
//   - Disuse is measured in *uptime*: the shard's time minus its downtime. The gap between the last entry of one term and the first entry of the next
//     term is downtime. A shard with such queues appends an entry every minute, so at most a minute of idle time is mistaken for downtime.
//   - A consumer that ends with its node gets a grace period of five minutes of uptime to reconnect.
//
// State owned: the downtime, `lastUsed` and `graceUntil` of each queue, and which queues can be deleted for lack of use.

import type { StoreBounds } from './bounds.ts';
import type { Queue } from './queue.ts';

const never = Number.POSITIVE_INFINITY;
/** Both are rules of machine version 36. */
const graceMilliseconds = 5 * 60_000;
const heartbeatMilliseconds = 60_000;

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
}

export class Disuse {
  /** Milliseconds in which the shard had no leader with a quorum. */
  downtime = 0;
  readonly #host: DisuseHost;
  /** The queues with `x-expires` or a grace period. Follows from the rest of the state. */
  readonly #timed = new Set<Queue>();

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
    return this.#timed.size > 0 && this.#survivesOutages ? this.#host.now + heartbeatMilliseconds : never;
  }

  /** The first entry of a new term has this stamp. Call this before the time advances. */
  beginTerm(stamp: number): void {
    const { now } = this.#host;
    if (this.#survivesOutages && now > 0) this.downtime += Math.max(0, stamp - now);
  }

  /** Call this when a queue is created, restored, configured or sealed. */
  track(queue: Queue): void {
    if (!queue.sealed && (queue.terms.expires >= 0 || queue.graceUntil > 0)) this.#timed.add(queue);
    else this.#timed.delete(queue);
  }

  noteUse(queue: Queue): void {
    queue.lastUsed = this.#uptime;
  }

  /** An outage has ended the last consumer of the queue. Returns false if the queue gets no grace period. */
  beginGrace(queue: Queue): boolean {
    if (!this.#survivesOutages || (!queue.autoDelete && queue.terms.expires < 0)) return false;
    queue.graceUntil = this.#uptime + graceMilliseconds;
    this.track(queue);
    return true;
  }

  /** A consumer has attached. */
  endGrace(queue: Queue): void {
    if (queue.graceUntil === 0) return;
    queue.graceUntil = 0;
    this.track(queue);
  }

  /** The unused queues with `x-expires` that have messages. */
  *expiring(): Generator<ExpiringQueue> {
    for (const queue of this.#timed) {
      const { uid, consumers, terms } = queue;
      if (consumers === 0 && terms.expires >= 0 && queue.stored > 0)
        yield { uid, messages: queue.stored, expiresMilliseconds: terms.expires, dueAt: this.deletionDue(queue) };
    }
  }

  /** The stamp at which the queue is deleted, unless it is used or the shard is down meanwhile; Infinity: never. */
  deletionDue({ autoDelete, terms: { expires }, consumers, lastUsed, graceUntil }: Queue): number {
    if (autoDelete && graceUntil > 0) return graceUntil + this.downtime;
    return expires < 0 || consumers > 0 ? never : Math.max(lastUsed + expires, graceUntil) + this.downtime;
  }
}
