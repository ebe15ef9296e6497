// Moves the ready messages of one queue, in order: a message is deleted from the other broker once this cluster has it on a majority's disks.
//
//   count ──► request a window of messages ──► take a batch ──► store it ──► settle it ──► … until the broker has answered the request ──► count …
//
// Invariant: the mover stops only between two windows, when it holds no message. So only a failure returns messages to their queue.
// Invariant: it requests no window while the queue has a consumer. That consumer would get newer messages before those that were moved.

import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeMoved } from '../message/moved.ts';
import { PropertyScan, withoutExpiration } from '../message/properties.ts';
import type { AmqpSource, Delivery, QueueCount } from './amqp-source.ts';
import { allowsConsumer, needsConsumer, needsRequests, type QueueRow } from './queue-rules.ts';

/** The most messages in flight. */
const windowMax = 1_000;
/** A batch of at most this size mostly fits into one transaction. */
const batchBytes = 384 * 1024;
/** A window that takes longer is halved, so that a stop is quick on a slow link. */
const windowMilliseconds = 4_000;
/** A quorum queue counts a cancelled consumer until its last acknowledgement is stored. The count is repeated for at most `most`. */
const recountMilliseconds = { pause: 2, most: 1_000 };

/** A property of a message that changes how it can be moved. No list of the other broker shows it. */
export type Mark = 'expiration' | 'reply_to';

/** Names the messages of a batch by numbers from `first` on. They keep these names if the batch is split. */
export interface Place {
  readonly series: string;
  readonly first: number;
}

/** Resolves with true when the cluster has stored these messages. False: it wants fewer at a time. `body`: their encoding. */
export type Store = (body: Buffer, messages: readonly Delivery[], place: Place) => Promise<boolean>;

/** Moves as many messages as the queue has now, so that a steady publisher cannot prolong its turn. Ends sooner if it gets a consumer, or `isStopped` returns true. */
export async function moveQueue(
  source: AmqpSource,
  queue: QueueRow,
  store: Store,
  isStopped: () => boolean,
): Promise<void> {
  let count = await source.count(queue.name);
  if (needsRequests(queue)) count = { ...count, ready: Math.max(1, count.ready) };
  // A consumer gets no answer for "empty", so it is used only while the counted messages are sure to come.
  let isCountExact = true;
  for (let window = 1, left = count.ready; count.consumers === 0 && count.ready > 0 && !isStopped();) {
    const wanted = Math.min(window, count.ready);
    const startedAt = performance.now();
    if (needsConsumer(queue) || (allowsConsumer(queue) && isCountExact && wanted > 1))
      await source.consume(queue.name, wanted);
    else source.get(queue.name, wanted);
    const messages = await moveWindow(source, store);
    left -= messages;
    if (messages === 0 || left <= 0) break;
    isCountExact &&= messages === wanted;
    const isSlow = performance.now() - startedAt > windowMilliseconds;
    window = isSlow ? Math.ceil(messages / 2) : Math.min(2 * messages, windowMax);
    count = await recount(source, queue);
  }
  await source.closeChannel();
}

/** Counts the queue after a window, when the mover's own consumer has gone. */
async function recount(source: AmqpSource, queue: QueueRow): Promise<QueueCount> {
  for (const endAt = performance.now() + recountMilliseconds.most; ; await sleep(recountMilliseconds.pause)) {
    const count = await source.count(queue.name);
    if (count.consumers === 0 || count.ready === 0 || performance.now() > endAt) return count;
  }
}

const scan = new PropertyScan();

export function hasMark({ properties }: Delivery, mark: Mark): boolean {
  if (mark === 'expiration') return withoutExpiration(properties).expiration !== null;
  return scan.scan(properties, 0, properties.length) && scan.replyToEnd > scan.replyToStart && scan.replyToStart >= 0;
}

/** Stores and settles the requested messages, and returns their number. */
async function moveWindow(source: AmqpSource, store: Store): Promise<number> {
  for (let messages = 0; ;) {
    const taken = await source.take(windowMax, batchBytes);
    if (taken.length === 0) return messages;
    await moveBatch(source, store, taken, { series: randomUUID(), first: 0 });
    messages += taken.length;
  }
}

async function moveBatch(source: AmqpSource, store: Store, batch: readonly Delivery[], place: Place): Promise<void> {
  if (await store(encodeBatch(batch), batch, place)) return source.settle(batch.at(-1)!.tag);
  const half = Math.ceil(batch.length / 2);
  await moveBatch(source, store, batch.slice(0, half), place);
  await moveBatch(source, store, batch.slice(half), { ...place, first: place.first + half });
}

const encodeBatch = (taken: readonly Delivery[]): Buffer =>
  Buffer.concat(taken.flatMap(({ key, properties, body }) => encodeMoved(key, properties, body)));
