// What the clients of one protocol have published and received through this process. PURE.
//
// A session finds the counts of its protocol once, so a message costs the same as with one set of counts for all. Invariant: only `publishers` goes down.

import { sizeBounds, sizeClass } from '../message/sizes.ts';

/** The counts of a queue, in RabbitMQ's words, in the order of `Sums.counts`. */
export const queueCounts = [
  'publish',
  'deliver',
  'deliver_no_ack',
  'get',
  'get_no_ack',
  'get_empty',
  'ack',
  'redeliver',
] as const;

const deliverNoAck = queueCounts.indexOf('deliver_no_ack');

export class Traffic {
  /** Counts of all queues together, including deleted ones, in the order of `queueCounts`. */
  readonly ofQueues: number[] = new Array(queueCounts.length).fill(0);
  /** Bytes of published bodies. */
  publishedBytes = 0;
  /** Published bodies by `sizeBounds`; the last number counts the larger ones. */
  readonly sizes: number[] = new Array(sizeBounds.length + 1).fill(0);
  /** Publishes whose publishers wait for a confirm. */
  toConfirm = 0;
  /** Confirmed publishes. */
  confirmed = 0;
  /** Publishes that were refused, or whose result is unknown. */
  refused = 0;
  /** Publishes that found no queue in this node's metadata. */
  unroutable = 0;
  /** Messages returned to their publishers. */
  returned = 0;
  /** Messages dropped because they had no queue. */
  dropped = 0;
  publishes = 0;
  /** Channels that have published. */
  publishers = 0;

  /** A client has published this many messages, with this many bytes in all. */
  published(count: number, bytes: number, isToConfirm: boolean): void {
    this.publishedBytes += bytes;
    this.sizes[sizeClass(bytes / count)]! += count;
    if (isToConfirm) this.toConfirm += count;
  }

  /** A subscriber without a queue has got a message. */
  broadcastDelivered(): void {
    this.ofQueues[deliverNoAck]!++;
  }
}

export function sumOfTraffic(parts: Iterable<Traffic>): Traffic {
  const sum = new Traffic();
  for (const { ofQueues, sizes, ...counts } of parts) {
    for (const [at, count] of ofQueues.entries()) sum.ofQueues[at]! += count;
    for (const [at, count] of sizes.entries()) sum.sizes[at]! += count;
    for (const name of Object.keys(counts) as (keyof typeof counts)[]) sum[name] += counts[name];
  }
  return sum;
}
