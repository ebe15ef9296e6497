// Sums over the clients' queues of one shard, which are read without visiting each queue. PURE.
//
//   a queue changes → its numbers leave the sums → the sums are read → the numbers of changed queues return first
//
// State owned: the sums, and a list of the queues that are not in them. No part of the replicated state.
//
// Invariant: `exclude` precedes the first change of a queue since the last read. `QueueStore.touch` keeps it, as it does for snapshots.

import { isOwnQueue } from '../own-queues.ts';
import type { Queue } from './queue.ts';

export interface QueueTotals {
  readonly queues: number;
  readonly ready: number;
  /** Leased messages, also those that are returning. */
  readonly unsettled: number;
  /** Messages that return to their queue in steps. */
  readonly returning: number;
  /** Delayed messages that are not due yet. */
  readonly delayed: number;
  readonly consumers: number;
  readonly bytes: number;
  /** Also those of the broker's own queues, which count in no other sum. */
  readonly lastValues: number;
}

/** Deleted queues leave the list once it has this many more queues than twice the present ones. */
const listSlack = 1_024;

export class Totals {
  readonly #queues: ReadonlyMap<number, Queue>;
  #changed: Queue[] = [];
  #count = 0;
  #lastValues = 0;
  #stored = 0;
  #ready = 0;
  #unsettled = 0;
  #returning = 0;
  #delayed = 0;
  #consumers = 0;
  #bytes = 0;

  constructor(queues: ReadonlyMap<number, Queue>) {
    this.#queues = queues;
  }

  /** A new queue, which is in no sum yet. */
  begin(queue: Queue): void {
    this.#changed.push(queue);
    if (this.#changed.length > 2 * this.#queues.size + listSlack)
      this.#changed = this.#changed.filter((other) => this.#isThere(other));
  }

  exclude(queue: Queue): void {
    queue.isInTotals = false;
    this.#add(queue, -1);
    this.begin(queue);
  }

  read(): QueueTotals {
    for (const queue of this.#changed) {
      if (!this.#isThere(queue)) continue;
      queue.isInTotals = true;
      this.#add(queue, 1);
    }
    this.#changed = [];
    return {
      queues: this.#count,
      ready: this.#ready,
      unsettled: this.#unsettled,
      returning: this.#returning,
      delayed: this.#delayed,
      consumers: this.#consumers,
      bytes: this.#bytes,
      lastValues: this.#lastValues,
    };
  }

  /** The sum of `Queue.stored`, including the broker's own queues. */
  stored(): number {
    this.read();
    return this.#stored;
  }

  /** Throws if a queue changed without `exclude`. Linear in the number of queues; for tests. */
  validate(): void {
    this.read();
    for (const queue of this.#queues.values()) this.exclude(queue);
    const left = [this.#ready, this.#unsettled, this.#returning, this.#delayed, this.#consumers, this.#bytes];
    left.push(this.#count, this.#lastValues, this.#stored);
    if (left.some((sum) => sum !== 0)) throw new Error(`the totals differ from the queues by ${left.join(', ')}`);
    // The next changes are noticed only in queues that are in the sums.
    this.read();
  }

  #isThere(queue: Queue): boolean {
    return this.#queues.get(queue.uid) === queue;
  }

  #add(queue: Queue, sign: 1 | -1): void {
    this.#lastValues += sign * (queue.lastValues?.size ?? 0);
    this.#stored += sign * queue.stored;
    if (isOwnQueue(queue.name)) return;
    this.#count += sign;
    this.#ready += sign * (queue.ready + queue.reserved);
    this.#unsettled += sign * (queue.unsettled - queue.reserved);
    this.#returning += sign * queue.returning;
    this.#delayed += sign * (queue.delays?.waiting ?? 0);
    this.#consumers += sign * queue.consumers;
    this.#bytes += sign * queue.bytes;
  }
}
