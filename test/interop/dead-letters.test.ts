// amqplib with three nodes: where dead letters go, which headers they have, and that none is lost on its way.

import type { ConfirmChannel, ConsumeMessage, Options } from 'amqplib';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { isForeign, uniqueName, until, useBrokers } from './brokers.ts';
import { openThree, useConnections } from './connections.ts';

const urls = useBrokers();
const connections = useConnections(urls);
let first: ConfirmChannel;
let second: ConfirmChannel;
let third: ConfirmChannel;
let name: string;
const queues: string[] = [];

beforeEach(async () => {
  [first, second, third] = await openThree(connections());
  name = uniqueName('letters');
});

afterEach(async () => {
  for (const queue of queues.splice(0)) await third.deleteQueue(queue);
  await third.deleteExchange(name);
  for (const channel of [first, second, third]) await channel.close();
});

async function declare(part: string, further: object): Promise<string> {
  const queue = `${name}-${part}`;
  await first.assertQueue(queue, { durable: true, arguments: { 'x-queue-type': 'quorum', ...further } });
  queues.push(queue);
  return queue;
}

async function publish(queue: string, text: string, options: Options.Publish = {}): Promise<void> {
  second.sendToQueue(queue, Buffer.from(text), { persistent: true, ...options });
  await second.waitForConfirms();
}

async function take(queue: string, noAck = true): Promise<ConsumeMessage> {
  let message: Awaited<ReturnType<typeof third.get>> = false;
  await until(async () => {
    message = await third.get(queue, { noAck });
    return message !== false;
  }, 20_000);
  return message as unknown as ConsumeMessage;
}

describe('dead letters of strategy at-least-once', () => {
  const keptFor = (dead: string) => ({
    'x-dead-letter-exchange': '',
    'x-dead-letter-routing-key': dead,
    'x-dead-letter-strategy': 'at-least-once',
    'x-overflow': 'reject-publish',
  });

  // RabbitMQ retries after three minutes.
  test.skipIf(isForeign)('keep their auto-delete queue until their target is declared', async () => {
    const source = `${name}-source`;
    await first.assertQueue(source, { autoDelete: true, arguments: keptFor(`${name}-late`) });
    await publish(source, 'rejected');
    third.reject(await take(source, false), false);
    await third.cancel((await third.consume(source, () => {})).consumerTag);
    expect(await second.checkQueue(source)).toMatchObject({ consumerCount: 0 });
    expect((await take(await declare('late', {}))).content.toString()).toBe('rejected');
  });

  test.skipIf(isForeign)('wait until their queue exists and has room', { timeout: 120_000 }, async () => {
    const dead = `${name}-dead`;
    const work = await declare('work', keptFor(dead));
    const count = 12;
    for (let i = 0; i < count; i++) await publish(work, `${i}`);
    await first.consume(work, (message) => message && first.nack(message, false, false));
    await until(async () => (await third.checkQueue(work)).messageCount === 0);
    await declare('dead', { 'x-max-length': 2, 'x-overflow': 'reject-publish' });
    const found: string[] = [];
    while (found.length < count) found.push((await take(dead)).content.toString());
    expect(found.sort((a, b) => Number(a) - Number(b))).toEqual(Array.from({ length: count }, (_, i) => `${i}`));
  });
});

describe('a dead letter', () => {
  test('is routed by all keys of its publish, and does not show those of BCC', async () => {
    await first.assertExchange(name, 'direct', { durable: true });
    const work = await declare('work', { 'x-message-ttl': 50, 'x-dead-letter-exchange': name });
    const found: ConsumeMessage[] = [];
    for (const key of ['audit', 'copy', 'hidden']) {
      const queue = await declare(key, {});
      await first.bindQueue(queue, name, key);
      await first.consume(queue, (message) => message && found.push(message), { noAck: true });
    }
    await publish(work, 'x', { CC: ['copy'], BCC: ['audit', 'hidden'] });
    await until(() => found.length === 3);
    for (const { properties } of found) {
      expect(Object.keys(properties.headers ?? {}).filter((header) => !/^x-(death|first|last)/.test(header))).toEqual([
        'CC',
      ]);
      expect(properties.headers?.['x-death']?.[0]).toMatchObject({ 'routing-keys': [work, 'copy'] });
    }
  });

  test('is routed by its new headers', async () => {
    await first.assertExchange(name, 'headers', { durable: true });
    const work = await declare('work', { 'x-message-ttl': 50, 'x-dead-letter-exchange': name });
    const [expired, rejected] = [await declare('expired', {}), await declare('rejected', {})];
    for (const [queue, reason] of [
      [expired, 'expired'],
      [rejected, 'rejected'],
    ] as const)
      await first.bindQueue(queue, name, '', { 'x-match': 'any-with-x', 'x-first-death-reason': reason });
    await publish(work, 'late');
    expect((await take(expired)).content.toString()).toBe('late');
    expect(await third.get(rejected)).toBe(false);
  });

  // Until version 4 RabbitMQ took a client's old headers for a circle, and dropped the message.
  test.skipIf(isForeign)('is not lost when a client publishes it again with its old headers', async () => {
    const end = await declare('end', {});
    const to = (queue: string) => ({ 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue });
    const second = await declare('second', { 'x-message-ttl': 50, ...to(end) });
    const start = await declare('first', { 'x-message-ttl': 50, ...to(second) });
    await publish(start, 'again');
    for (let round = 1; round <= 3; round++) {
      const { content, properties } = await take(end);
      const deaths = properties.headers?.['x-death'] as readonly { readonly queue: string; readonly count: number }[];
      expect(deaths.map(({ queue, count }) => `${queue} ${count}`)).toEqual([
        `${second} ${round}`,
        `${start} ${round}`,
      ]);
      await publish(start, content.toString(), { headers: properties.headers });
    }
  });

  test('is dropped where it would circulate forever', async () => {
    const [one, two] = [`${name}-one`, `${name}-two`];
    const round = (to: string) => ({
      'x-message-ttl': 30,
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': to,
    });
    await declare('one', round(two));
    await declare('two', round(one));
    await publish(one, 'circle');
    // A message that circulates is sometimes in neither queue, so both must stay empty for many rounds of it.
    let emptyLooks = 0;
    await until(async () => {
      const counts = [await third.checkQueue(one), await third.checkQueue(two)];
      emptyLooks = counts.every(({ messageCount }) => messageCount === 0) ? emptyLooks + 1 : 0;
      return emptyLooks === 50;
    });
  });
});
