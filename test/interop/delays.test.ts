// Delayed messages with amqplib on three nodes, declared as frameworks do it.

import type { ConfirmChannel } from 'amqplib';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { isForeign, uniqueName, until, useBrokers } from './brokers.ts';
import { openThree, useConnections } from './connections.ts';

const urls = useBrokers();
const connections = useConnections(urls);
let publisher: ConfirmChannel;
let consumer: ConfirmChannel;
let name: string;
let got: { readonly text: string; readonly after: number }[];

beforeEach(async () => {
  [publisher, consumer] = await openThree(connections());
  name = uniqueName('delays');
  got = [];
});
afterEach(async () => {
  for (const channel of [publisher, consumer]) await channel.close();
});

async function consume(queue: string): Promise<void> {
  const begin = performance.now();
  await consumer.consume(queue, (message) => {
    got.push({ text: message!.content.toString(), after: performance.now() - begin });
    consumer.ack(message!);
  });
}

/** Each framework declares its exchange and queue, and returns what to publish to. */
const frameworks: Readonly<Record<string, () => Promise<readonly [exchange: string, routingKey: string]>>> = {
  // An exchange for delays in front of the queue's own, which is in front of the queue.
  MassTransit: async () => {
    await publisher.assertExchange(name, 'fanout', { durable: true, autoDelete: false });
    await publisher.assertQueue(name, { durable: true, autoDelete: false });
    await publisher.bindQueue(name, name, '');
    const delay = `${name}_delay`;
    const args = { 'x-delayed-type': 'fanout' };
    await publisher.assertExchange(delay, 'x-delayed-message', { durable: true, autoDelete: false, arguments: args });
    await publisher.bindExchange(name, delay, '');
    return [delay, ''];
  },
  NestJS: async () => {
    await publisher.assertExchange(name, 'x-delayed-message', {
      durable: true,
      arguments: { 'x-delayed-type': 'direct' },
    });
    await publisher.assertQueue(name, {});
    await publisher.bindQueue(name, name, 'remind', {});
    return [name, 'remind'];
  },
  Laravel: async () => {
    await publisher.assertQueue(name, { durable: true, autoDelete: false, exclusive: false });
    const args = { 'x-delayed-type': 'direct' };
    await publisher.assertExchange(`${name}.delayed`, 'x-delayed-message', { durable: true, arguments: args });
    await publisher.bindQueue(name, `${name}.delayed`, name);
    return [`${name}.delayed`, name];
  },
};

// RabbitMQ has these exchanges only with a plugin.
test.skipIf(isForeign).each(Object.keys(frameworks))('%s gets its messages when they are due', async (framework) => {
  const [exchange, routingKey] = await frameworks[framework]!();
  // An application declares its queues again at each start.
  await frameworks[framework]!();
  await consume(name);
  // A delay counts from when its message is stored, so the gaps are longer than a stall between two of them.
  const delays = [4_000, 2_000, 0, 6_000, 2_000];
  for (const [i, delay] of delays.entries())
    publisher.publish(exchange, routingKey, Buffer.from(`${i}`), { persistent: true, headers: { 'x-delay': delay } });
  await publisher.waitForConfirms();
  await until(() => got.length === delays.length);
  expect(got.map(({ text }) => text)).toEqual(['2', '1', '4', '0', '3']);
  for (const { text, after } of got) expect(after).toBeGreaterThanOrEqual(delays[Number(text)]!);
});
