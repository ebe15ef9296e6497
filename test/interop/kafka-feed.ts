// Writes numbered records to partitions while a test works. It uses AMQP, so that it needs only one node.

import { connect } from 'amqplib';

const recordMilliseconds = 33;

/** Writes the numbers from `first` on to each stream until `work` ends. Returns the next number. */
export async function feedDuring(
  url: string,
  streams: readonly string[],
  first: number,
  work: (next: () => number) => Promise<unknown>,
): Promise<number> {
  const connection = await connect(url);
  const channel = await connection.createConfirmChannel();
  let next = first;
  const timer = setInterval(() => {
    for (const stream of streams) channel.sendToQueue(stream, Buffer.from(`${next}`));
    next++;
  }, recordMilliseconds * streams.length);
  try {
    await work(() => next).finally(() => clearInterval(timer));
    await channel.waitForConfirms();
  } finally {
    await connection.close();
  }
  return next;
}
