// Storing messages of another broker by HTTP: what arrives, and that nothing of them acts once more.

import { once } from 'node:events';
import { request } from 'node:http';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { machineVersions } from '../../../../../cluster/machine/versions.ts';
import { encodeProperties, type MessageProperties } from '../../../../../node/message/fields.ts';
import { encodeMoved } from '../../../../../node/message/moved.ts';
import { readStored } from '../../../../../node/message/stored.ts';
import { encodeShortString } from '../../../../../node/message/table.ts';
import { BrokerClient } from '../../../../support/broker-client.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
let client: BrokerClient;
beforeAll(async () => {
  world = await HttpWorld.start(3, 31);
  client = new BrokerClient(world.brokers[1]!, world.cluster);
  for (const queue of ['orders', 'copies']) await world.ask('PUT', queue, { durable: true });
});
afterAll(() => world.close());

const key = Buffer.concat([encodeShortString('events'), encodeShortString('order.created')]);
const messageOf = (body: string | Buffer, properties: MessageProperties = {}) =>
  Buffer.concat(encodeMoved(key, encodeProperties(properties), [Buffer.from(body)]));

const next = async (queue: string) => {
  const got = await client.get(queue);
  return got === null ? null : readStored(got.message);
};

describe('messages of another broker', () => {
  it('keep exchange, routing key, properties and order', async () => {
    const batch = [messageOf('1', { userId: 'clerk', priority: 3, messageId: 'm1' }), messageOf('2')];
    expect(await world.ask('POST', 'orders/restore?batch=a', Buffer.concat(batch))).toMatchObject({
      status: 200,
      body: { stored: 2 },
    });
    expect(await next('orders')).toMatchObject({
      exchange: 'events',
      routingKey: 'order.created',
      properties: { userId: 'clerk', priority: 3, messageId: 'm1' },
      body: Buffer.from('1'),
    });
    expect((await next('orders'))?.body.toString()).toBe('2');
  });

  it('are stored once, however often their batch is sent', async () => {
    const batch = Buffer.concat(['3', '4'].map((body) => messageOf(body)));
    for (const node of [1, 2, 2]) await world.ask('POST', 'orders/restore?batch=b', batch, {}, node);
    expect([(await next('orders'))?.body.toString(), (await next('orders'))?.body.toString()]).toEqual(['3', '4']);
    expect(await next('orders')).toBeNull();
  });

  it('are stored once if they come again in other batches of their series', async () => {
    const restore = (batch: string, first: number | string, ...bodies: readonly string[]) =>
      world.ask(
        'POST',
        `orders/restore?batch=${batch}&series=s&first=${first}`,
        Buffer.concat(bodies.map((body) => messageOf(body))),
      );
    const answers = [await restore('s1', 1, 'a', 'b'), await restore('s2', 2, 'b', 'c'), await restore('s3', 'x', 'd')];
    expect(answers.map(({ status }) => status)).toEqual([200, 200, 400]);
    for (const body of ['a', 'b', 'c', undefined]) expect((await next('orders'))?.body.toString()).toBe(body);
  });

  it('do not act by headers that acted there', async () => {
    const headers = {
      CC: ['copies'],
      BCC: ['copies'],
      'x-delay': 60_000,
      'x-deduplication-id': 'same',
      'x-delivery-count': 4,
      shop: 'a',
    };
    const batch = Buffer.concat(['5', '6'].map((body) => messageOf(body, { headers })));
    expect((await world.ask('POST', 'orders/restore?batch=c', batch)).status).toBe(200);
    for (const body of ['5', '6']) {
      const found = await next('orders');
      expect(found?.body.toString()).toBe(body);
      expect(found?.properties.headers).toEqual({
        CC: ['copies'],
        'x-delay': 60_000,
        'x-deduplication-id': 'same',
        shop: 'a',
      });
    }
    expect(await next('copies')).toBeNull();
  });

  it.each([
    ['their number', Buffer.concat(Array(40_000).fill(messageOf('')))],
    ['their headers', messageOf('', { headers: { a: 'x'.repeat(1_100_000) } })],
  ])('are refused if the work for %s is too much for one request', async (_, batch) => {
    const { status, body } = await world.ask('POST', 'orders/restore?batch=e', batch);
    expect([status, body.reason]).toEqual([413, expect.stringContaining('http.restore.properties.bytes.max')]);
  });

  it('may be larger than other requests', async () => {
    const body = Buffer.alloc(6 * 1024 * 1024, 'x');
    expect((await world.ask('POST', 'orders/restore?batch=d', messageOf(body))).status).toBe(200);
    expect((await next('orders'))?.body.equals(body)).toBe(true);
  });

  it('are refused whole if a byte is missing, or the queue', async () => {
    const batch = Buffer.concat([messageOf('7'), messageOf('8').subarray(0, -1)]);
    expect((await world.ask('POST', 'orders/restore?batch=e', batch)).status).toBe(400);
    expect((await world.ask('POST', 'orders/restore', messageOf('7'))).status).toBe(400);
    expect((await world.ask('POST', 'nowhere/restore?batch=f', messageOf('7'))).status).toBe(404);
    expect(await next('orders')).toBeNull();
  });

  it('are refused if their queue is deleted while they arrive', async () => {
    await world.ask('PUT', 'brief', { durable: true });
    const body = messageOf('11');
    const asking = request(`${world.urls[0]}/api/queues/%2F/brief/restore?batch=i`, {
      method: 'POST',
      auth: 'guest:guest',
      headers: { 'content-length': body.length },
    });
    const answered = once(asking, 'response');
    asking.write(body.subarray(0, 1));
    // The node finds the queue for the first request before it answers a later one.
    await world.ask('PUT', 'brief', { durable: true });
    await world.ask('DELETE', 'brief');
    asking.end(body.subarray(1));
    const [response] = await answered;
    expect(response.resume().statusCode).toBe(404);
  });

  it('wait while their queue is full', async () => {
    await world.ask('PUT', 'small', {
      durable: true,
      arguments: { 'x-max-length': 1, 'x-overflow': 'reject-publish' },
    });
    expect((await world.ask('POST', 'small/restore?batch=g', messageOf('9'))).status).toBe(200);
    expect((await world.ask('POST', 'small/restore?batch=h', messageOf('10'))).status).toBe(429);
    expect((await next('small'))?.body.toString()).toBe('9');
    expect((await world.ask('POST', 'small/restore?batch=h', messageOf('10'))).status).toBe(200);
  });
});

it.each([true, false])(
  'a queue with few deduplication ids left takes no part of a batch (durable: %s)',
  async (durable) => {
    const shard = machineVersions.shard.map((bounds) => ({ ...bounds, repeatsMax: 2 }));
    const own = await HttpWorld.start(1, 32, {}, 5, { ...machineVersions, shard });
    onTestFinished(() => own.close());
    await own.ask('PUT', 'jobs', { durable });
    const restore = (batch: string, ...bodies: readonly (string | Buffer)[]) =>
      own.ask('POST', `jobs/restore?whole=true&batch=${batch}`, Buffer.concat(bodies.map((body) => messageOf(body))));
    const large = Buffer.alloc(300_000);
    const answers = [await restore('a', '1'), await restore('b', large, '3'), await restore('c', large)];
    expect(answers.map(({ status }) => status)).toEqual([200, 413, 200]);
    const { status, body } = await restore('d', '3');
    expect([status, body.reason]).toEqual([429, expect.stringContaining('deduplication window')]);
  },
);
