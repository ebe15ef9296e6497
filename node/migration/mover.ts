// Moves the ready messages of one queue, in order: a batch is deleted from the other broker once this cluster has it on a majority's disks.
//
//   take a batch ──► store it ──► settle it ──► take the next …       (meanwhile the next messages arrive)

import { encodeMoved } from '../message/moved.ts';
import type { AmqpSource, Delivery } from './amqp-source.ts';

/** A batch of at most this size is stored as one transaction. */
const batchMessages = 1_000;
const batchBytes = 384 * 1024;
/** A queue without a message for this time is empty, or others hold its messages. */
const idleMilliseconds = 300;

/** Resolves when the cluster has stored all these messages. `batch`: a name, so that a repeated batch is stored once. */
export type Store = (batch: string, body: Buffer) => Promise<void>;

/** Moves messages until the queue is empty or `isStopped` returns true. Calls `moved` with the size of each stored batch. */
export async function moveQueue(
  source: AmqpSource,
  queue: string,
  store: Store,
  name: string,
  moved: (messages: number, bytes: number) => void,
  isStopped: () => boolean,
): Promise<void> {
  await source.consume(queue);
  try {
    for (let batch = 0; !isStopped(); batch++) {
      const taken = await source.take(batchMessages, batchBytes, idleMilliseconds);
      const last = taken.at(-1);
      if (last === undefined) return;
      const body = encodeBatch(taken);
      await store(`${name} ${batch}`, body);
      source.settle(last.tag);
      moved(taken.length, body.length);
    }
  } finally {
    await source.cancel().catch(() => {});
  }
}

const encodeBatch = (taken: readonly Delivery[]): Buffer =>
  Buffer.concat(taken.flatMap(({ key, properties, body }) => encodeMoved(key, properties, body)));
