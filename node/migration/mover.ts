// Moves the ready messages of one queue, in order: a message is deleted from the other broker once this cluster has it on a majority's disks.
//
//   count ──► request a window of messages ──► take a batch ──► store it ──► settle it ──► … until the broker has answered the request ──► count …
//
// Invariant: the mover stops only between two windows, when it holds no message. So only a failure returns messages to their queue.

import { encodeMoved } from '../message/moved.ts';
import { PropertyScan, withoutExpiration } from '../message/properties.ts';
import type { AmqpSource, Delivery } from './amqp-source.ts';
import { allowsConsumer, type Mark, needsConsumer, obstacleOf, type QueueRow } from './queue-rules.ts';

/** The most messages in flight. */
const windowMax = 1_000;
/** A batch of at most this size is stored as one transaction. */
const batchBytes = 384 * 1024;
/** A window that takes longer is halved, so that a stop is quick on a slow link. */
const windowMilliseconds = 4_000;

/** Resolves when the cluster has stored these messages. `body`: their encoding. */
export type Store = (body: Buffer, messages: readonly Delivery[]) => Promise<void>;

/** Moves messages until the queue has none to give, or `isStopped` returns true. `marks`: those of the stored messages; `store` adds to them. */
export async function moveQueue(
  source: AmqpSource,
  queue: QueueRow,
  store: Store,
  isStopped: () => boolean,
  marks: ReadonlySet<Mark>,
): Promise<void> {
  // Only the first count tells of other consumers, because a quorum queue counts a cancelled consumer for a moment longer.
  let count = await source.count(queue.name);
  const firstCount = count;
  const isFree = () => obstacleOf(queue, firstCount, marks) === null;
  // A consumer gets no answer for "empty", so it is used only while the counted messages are sure to come.
  let isCountExact = count.consumers === 0;
  for (let window = 1; isFree() && count.ready > 0 && !isStopped(); count = await source.count(queue.name)) {
    const wanted = Math.min(window, count.ready);
    const startedAt = performance.now();
    if (needsConsumer(queue) || (allowsConsumer(queue) && isCountExact && wanted > 1))
      await source.consume(queue.name, wanted);
    else source.get(queue.name, wanted);
    const messages = await moveWindow(source, store);
    if (messages === 0) break;
    isCountExact &&= messages === wanted;
    const isSlow = performance.now() - startedAt > windowMilliseconds;
    window = isSlow ? Math.ceil(messages / 2) : Math.min(2 * messages, windowMax);
  }
  await source.closeChannel();
}

const scan = new PropertyScan();

export function hasMark({ properties }: Delivery, mark: Mark): boolean {
  if (mark === 'expiration') return withoutExpiration(properties).expiration !== null;
  return scan.scan(properties, 0, properties.length) && scan.replyToEnd > scan.replyToStart && scan.replyToStart >= 0;
}

/** Stores and settles the requested messages, and returns their number. */
async function moveWindow(source: AmqpSource, store: Store): Promise<number> {
  for (let messages = 0; ; ) {
    const taken = await source.take(windowMax, batchBytes);
    const last = taken.at(-1);
    if (last === undefined) return messages;
    await store(encodeBatch(taken), taken);
    source.settle(last.tag);
    messages += taken.length;
  }
}

const encodeBatch = (taken: readonly Delivery[]): Buffer =>
  Buffer.concat(taken.flatMap(({ key, properties, body }) => encodeMoved(key, properties, body)));
