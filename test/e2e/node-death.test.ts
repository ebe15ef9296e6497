// What a client finds at the next node when its own is killed: its exclusive names are free.

import { setTimeout as sleep } from 'node:timers/promises';
import amqplib, { type Channel } from 'amqplib';
import { expect, test } from 'vitest';
import { useCluster } from './support.ts';

const cluster = useCluster();

async function channelAt(node: number): Promise<Channel> {
  const connection = await amqplib.connect(cluster().nodes[node - 1]!.url);
  connection.on('error', () => {});
  const channel = await connection.createChannel();
  channel.on('error', () => {});
  return channel;
}

test('kill -9 of a node: its clients declare their exclusive and volatile queues again at the next one, and use them', async () => {
  const kinds = { exclusive: { exclusive: true }, volatile: { durable: false }, 'auto-delete': { autoDelete: true } };
  const before = await channelAt(1);
  for (const [name, options] of Object.entries(kinds)) {
    await before.assertQueue(name, options);
    await before.consume(name, () => {});
  }
  const victim = cluster().nodes[0]!;
  await victim.kill();
  const begun = performance.now();
  const [next, other] = [await channelAt(2), await channelAt(3)];
  const got: string[] = [];
  for (const [name, options] of Object.entries(kinds)) {
    await next.assertQueue(name, options);
    other.sendToQueue(name, Buffer.from(name));
    await next.consume(name, (message) => got.push(message!.content.toString()), { noAck: true });
  }
  console.log(`declared again ${(performance.now() - begun).toFixed(0)} ms after the node died`);
  for (let i = 0; got.length < 3 && i < 100; i++) await sleep(50);
  expect(got.sort()).toEqual(['auto-delete', 'exclusive', 'volatile']);
  victim.start();
  await cluster().waitHealthy();
});
