// Makes a producer of kafkajs 2.2 take one node for another: the connection to its first node ends while another node answers Metadata. From then on
// it sends requests without records for that node's partitions.

import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import kafkajs from 'kafkajs';

/** Time for the client to write a request, or to see the end of a connection. */
const stepMilliseconds = 30;

/**
 * Returns what a `send` to each partition ends with afterwards: `stored`, `unsent` for a success without an offset, or the error. The client picks
 * nodes at random, so not every call confuses it. `server` must lead partition 0 of `topic`, and `other` is any further topic.
 */
export async function sendAfterMixup(
  server: string,
  topic: string,
  partitions: number,
  other: string,
): Promise<string[]> {
  const sockets: Socket[] = [];
  const producer = new kafkajs.Kafka({
    brokers: [server],
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { retries: 2, initialRetryTime: 10 },
    socketFactory: ({ host, port, onConnect }) => {
      sockets.push(connect({ host, port }, onConnect));
      return sockets.at(-1)!;
    },
  }).producer();
  const send = (name: string, partition: number) =>
    producer.send({ topic: name, messages: [{ partition, value: 'x' }] }).then(
      (answers) => (answers.length > 0 ? 'stored' : 'unsent'),
      (error: Error) => error.message,
    );
  const sendToAll = () => Promise.all(Array.from({ length: partitions }, (_, partition) => send(topic, partition)));
  await producer.connect();
  await sendToAll();

  for (const socket of sockets) socket.pause();
  const waiting = [send(topic, 0)];
  await sleep(stepMilliseconds);
  waiting.push(send(other, 0));
  await sleep(stepMilliseconds);
  sockets[0]!.destroy().emit('end');
  await sleep(stepMilliseconds);
  for (const socket of sockets) socket.resume();
  await Promise.all(waiting);

  return sendToAll().finally(() => producer.disconnect());
}
