// amqplib with three nodes: delivery counts, priorities, single active consumers, and one queue seen from several nodes.

import type { ConfirmChannel, ConsumeMessage, GetMessage } from 'amqplib';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { uniqueName, until, useBrokers } from './brokers.ts';
import { openThree, useConnections } from './connections.ts';

const urls = useBrokers();
const connections = useConnections(urls);
/** Channels for each test, one at each node. */
let first: ConfirmChannel;
let second: ConfirmChannel;
let third: ConfirmChannel;
let queue: string;

beforeEach(async () => {
  [first, second, third] = await openThree(connections());
  queue = uniqueName('queues');
});

afterEach(async () => {
  await third.deleteQueue(queue);
  for (const channel of [first, second, third]) await channel.close();
});

const declare = (further: object = {}) =>
  first.assertQueue(queue, { durable: true, arguments: { 'x-queue-type': 'quorum', ...further } });

async function publish(channel: ConfirmChannel, texts: readonly string[]): Promise<void> {
  for (const text of texts) channel.sendToQueue(queue, Buffer.from(text), { persistent: true });
  await channel.waitForConfirms();
}
const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`);

describe('a queue seen from other nodes', () => {
  test('has messages at every node once they are confirmed at one', async () => {
    await declare();
    for (let count = 10; count <= 200; count += 10) {
      await publish(first, numbers(10));
      expect([(await third.checkQueue(queue)).messageCount, (await second.checkQueue(queue)).messageCount]).toEqual([
        count,
        count,
      ]);
    }
  });

  test.each([2_000, 20_000])("has %i messages again when their consumer's channel has closed", async (count) => {
    // RabbitMQ's quorum queues deliver 2,000 at most, and count them later.
    await declare({ 'x-queue-type': 'classic' });
    await publish(first, numbers(count));
    const holder = await connections()[0]!.createChannel();
    let held = 0;
    await holder.consume(queue, () => void held++);
    await until(() => held === count, 60_000);
    await holder.close();
    expect((await second.checkQueue(queue)).messageCount).toBe(count);
    const message = await third.get(queue, { noAck: true });
    expect(message && [message.content.toString(), message.fields.redelivered]).toEqual(['0', true]);
  });
});

describe('a delivery limit', () => {
  test('makes a message that was rejected too often a dead letter', async () => {
    const dead = `${queue}-dead`;
    await first.assertQueue(dead, { durable: true });
    await declare({
      'x-delivery-limit': 2,
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': dead,
    });
    await publish(second, ['poison']);
    const counts: unknown[] = [];
    await third.consume(queue, (message) => {
      if (message === null) return;
      counts.push(message.properties.headers?.['x-delivery-count'] ?? 0);
      third.reject(message, true);
    });
    let letter: ConsumeMessage | null = null;
    await first.consume(dead, (message) => (letter = message), { noAck: true });
    await until(() => letter !== null);
    expect(counts).toEqual([0, 1, 2]);
    const { headers } = letter!.properties;
    expect(headers?.['x-first-death-reason']).toBe('delivery_limit');
    expect(headers?.['x-death']).toMatchObject([{ count: 1, queue, reason: 'delivery_limit' }]);
    await first.deleteQueue(dead);
  });
});

describe('priorities', () => {
  test('deliver the highest first, each in its own order', async () => {
    await declare({ 'x-queue-type': 'classic', 'x-max-priority': 5 });
    const priorities = [1, 5, null, 9, 5, 0, 1];
    for (const [i, priority] of priorities.entries())
      first.sendToQueue(queue, Buffer.from(`${i}`), priority === null ? {} : { priority });
    await first.waitForConfirms();
    const seen: string[] = [];
    await third.consume(queue, (message) => message && seen.push(message.content.toString()), { noAck: true });
    await until(() => seen.length === priorities.length);
    expect(seen.join(' ')).toBe('1 3 4 0 6 2 5');
  });

  test('work without arguments in a quorum queue, and returned messages keep theirs', async () => {
    await declare({});
    const priorities = [null, 5, 0, 4, 31];
    const send = (body: string, priority: number | null) =>
      first.sendToQueue(queue, Buffer.from(body), priority === null ? {} : { priority });
    for (const [i, priority] of priorities.entries()) send(`${i}`, priority);
    await first.waitForConfirms();
    for (const expected of ['4', '1']) {
      const message = (await third.get(queue)) as GetMessage;
      expect(message.content.toString()).toBe(expected);
      if (expected === '4') third.ack(message);
      else third.nack(message, false, true);
    }
    send('urgent', 6);
    await first.waitForConfirms();
    const seen: unknown[] = [];
    const see = ({ content, properties }: ConsumeMessage) =>
      seen.push(`${content} ${properties.headers?.['x-acquired-count'] ?? 0}`);
    await third.consume(queue, (message) => message && see(message), { noAck: true });
    await until(() => seen.length === priorities.length);
    expect(seen).toEqual(['urgent 0', '1 1', '0 0', '3 0', '2 0']);
  });
});

describe('a single active consumer', () => {
  test('gets all messages in order until it ends, and then the next one does', async () => {
    await declare({ 'x-single-active-consumer': true });
    const seen: string[] = [];
    const consume = (name: string, channel: ConfirmChannel) =>
      channel.consume(queue, (message) => {
        if (message === null) return;
        seen.push(`${name} ${message.content}`);
        channel.ack(message);
      });
    const { consumerTag } = await consume('second', second);
    await consume('third', third);
    await publish(first, numbers(50));
    await until(() => seen.length === 50);
    expect(seen).toEqual(numbers(50).map((text) => `second ${text}`));
    await second.cancel(consumerTag);
    await publish(first, ['more']);
    await until(() => seen.length === 51);
    expect(seen.at(-1)).toBe('third more');
  });
});
