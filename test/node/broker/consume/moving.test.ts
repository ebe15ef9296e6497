// Moves of chosen messages between queues: each message is in one queue, whatever happens meanwhile, and in no other.

import { beforeEach, describe, expect, test } from 'vitest';
import { RequestClient } from '../../../../node/broker/client.ts';
import { readStored } from '../../../../node/message/stored.ts';
import { BrokerClient, createBroker, textOf } from '../../../support/broker-client.ts';
import { MemoryCluster } from '../../../support/memory-cluster.ts';

const info = {
  principal: { user: 'guest', uid: null, tags: [] },
  vhost: '/',
  protocol: 'test',
  remoteAddress: '127.0.0.1',
  clientProperties: {},
};

let cluster: MemoryCluster;
let client: RequestClient;
let other: BrokerClient;
beforeEach(async () => {
  cluster = new MemoryCluster(3, 37);
  await cluster.start();
  client = new RequestClient(createBroker(cluster.node(1), cluster), info);
  other = new BrokerClient(createBroker(cluster.node(2), cluster), cluster);
});

/** Lets the cluster work until the promise is settled. Throws its error. */
async function settled<T>(promise: Promise<T>): Promise<T> {
  let isDone = false;
  const done = () => {
    isDone = true;
  };
  promise.then(done, done);
  expect(await cluster.until(() => isDone, 20_000)).toBe(true);
  return promise;
}

const shardOf = (name: string) => cluster.node(2).cluster.metadata.queue('/', name)!.shard;
const publish = (routingKey: string, body: string | Buffer, headers = {}, exchange = '') =>
  settled(client.publish({ exchange, routingKey, mandatory: true, properties: { headers }, body: Buffer.from(body) }));
const move = (from: string, to: string, count = 100) => settled(client.move(from, count, () => to));

/** Declares the queues `from`, `near` in its shard, and `far` in another one. */
async function declareQueues(more: object = {}): Promise<void> {
  await other.declare('from', more);
  const names = { near: '', far: '' };
  for (let i = 0; names.near === '' || names.far === ''; i++) {
    await other.declare(`to ${i}`, more);
    names[shardOf(`to ${i}`) === shardOf('from') ? 'near' : 'far'] ||= `to ${i}`;
  }
  ({ near, far } = names);
}
let near = '';
let far = '';

async function bodiesIn(queue: string): Promise<string[]> {
  const bodies: string[] = [];
  for (let got = await other.get(queue); got !== null; got = await other.get(queue)) bodies.push(textOf(got.message));
  return bodies;
}

describe('a move', () => {
  test('keeps the bytes of the properties, also of a timestamp with all 64 bits', async () => {
    for (const name of ['from', 'to']) await other.declare(name);
    // A header `n` with the type of one byte, and the timestamp.
    const properties = Buffer.from('2040' + '00000004016e4207' + 'ffffffffffffffff', 'hex');
    await settled(
      client.publish({ exchange: '', routingKey: 'from', mandatory: true, properties, body: Buffer.alloc(0) }),
    );
    expect(await move('from', 'to')).toBe(1);
    const { payload, propertiesStart, bodyStart } = (await other.get('to'))!.message;
    expect(payload.subarray(propertiesStart, bodyStart)).toEqual(properties);
  });

  test.each(['near', 'far'])('keeps the order, and what was not chosen stays: to a %s queue', async (place) => {
    await declareQueues();
    const to = place === 'near' ? near : far;
    const numbers = Array.from({ length: 80 }, (_, i) => `${i}`);
    for (const body of numbers) await publish('from', body);
    const isOdd = (body: string) => Number(body) % 2 === 1;
    const moved = client.move('from', 35, (message) => (isOdd(textOf(message)) ? to : null));
    expect(await settled(moved)).toBe(35);
    expect(await bodiesIn(to)).toEqual(numbers.filter(isOdd).slice(0, 35));
    expect(await bodiesIn('from')).toEqual(numbers.filter((body) => !isOdd(body) || Number(body) > 70));
  });

  test.each([
    ['near', 1],
    ['far', 1],
    ['far', 300_000],
  ])('leaves a message in one queue whenever its node dies: to a %s queue, %i bytes', async (place, bytes) => {
    await declareQueues();
    const to = place === 'near' ? near : far;
    for (let cut = 0; cut < (bytes > 1 ? 20 : 12); cut++) {
      const broker = createBroker(cluster.node(1), cluster);
      const mover = new RequestClient(broker, info);
      other.publish('from', `${cut}`.padEnd(bytes));
      await cluster.clock.run(100);
      mover.move('from', 1, () => to).catch(() => {});
      await cluster.clock.run(cut);
      cluster.kill(1);
      await cluster.clock.run(3_000);
      expect([...(await bodiesIn('from')), ...(await bodiesIn(to))].map(Number), `after ${cut} ms`).toEqual([cut]);
      await cluster.restart(1);
      await cluster.clock.run(500);
    }
  });

  test.each([
    ['a large message', true, 300_000],
    ['a message of a queue that is not durable', false, 1],
  ])('leaves %s in one queue whenever its target is deleted', async (_, durable, bytes) => {
    await declareQueues();
    await other.declare('source', { durable });
    for (let cut = 0; cut < 20; cut++) {
      await other.declare(far);
      await publish('source', `${cut}`.padEnd(bytes));
      const moved = client.move('source', 1, () => far).catch(() => {});
      await cluster.clock.run(cut);
      let isDeleted = false;
      other.channel.deleteQueue(far, false, true, ({ ok }) => void (isDeleted = ok));
      await settled(moved);
      await cluster.clock.run(3_000);
      const bodies = [...(await bodiesIn('source')), ...(isDeleted ? [] : await bodiesIn(far))];
      expect(bodies.map(Number), `after ${cut} ms`).toEqual([cut]);
    }
  });

  test('goes to the named queue alone, whatever routing keys the message had', async () => {
    await declareQueues();
    await other.declare('copies');
    await publish('from', 'x', { CC: ['copies'] });
    expect(await bodiesIn('copies')).toEqual(['x']);
    for (const to of [near, far]) {
      expect([await move('from', to), await bodiesIn('copies')]).toEqual([1, []]);
      expect(await move(to, 'from')).toBe(1);
    }
    expect([await bodiesIn('copies'), await bodiesIn('from')]).toEqual([[], ['x']]);
  });

  test('takes no message for a repeat', async () => {
    await declareQueues();
    await other.declare('twin');
    for (const queue of ['from', 'twin']) await publish(queue, queue, { 'x-deduplication-id': 'a' });
    for (const queue of ['from', 'twin']) expect(await move(queue, far)).toBe(1);
    expect(await bodiesIn(far)).toEqual(['from', 'twin']);
  });

  test('keeps the message and its headers as they are', async () => {
    await declareQueues();
    await publish('from', 'x', { a: [1, { table: { b: true } }], 'x-delay': -5 });
    expect(await move('from', far)).toBe(1);
    const got = await other.get(far);
    expect(readStored(got!.message)).toMatchObject({
      ...{ exchange: '', routingKey: far, body: Buffer.from('x') },
      properties: { headers: { a: [1, { table: { b: true } }], 'x-delay': -5 } },
    });
  });

  test('leaves messages whose queue does not exist, and those behind them', async () => {
    await declareQueues();
    for (const body of ['1', '2', '3']) await publish('from', body);
    const targets: Readonly<Record<string, string>> = { 1: far, 2: 'nowhere', 3: near };
    const moved = client.move('from', 9, (message) => targets[textOf(message)]!);
    await expect(settled(moved)).rejects.toThrow("no queue 'nowhere': choose another queue; messages moved so far: 1");
    await cluster.clock.run(50);
    expect([await bodiesIn('from'), await bodiesIn(far), await bodiesIn(near)]).toEqual([['2', '3'], ['1'], []]);
  });

  test('leaves messages that a full queue refuses', async () => {
    await declareQueues({ arguments: { 'x-max-length': 2, 'x-overflow': 'reject-publish' } });
    for (const body of ['1', '2']) await publish('from', body);
    await publish(near, '0');
    await expect(move('from', near)).rejects.toThrow(`queue '${near}' is full; messages moved so far: 1`);
    await cluster.clock.run(50);
    expect([await bodiesIn('from'), await bodiesIn(near)]).toEqual([['2'], ['0', '1']]);
  });

  test.each([
    ['near', { 'x-max-length': 3 }],
    ['far', { 'x-max-length': 3 }],
    ['far', { 'x-max-length-bytes': 3 }],
  ])('stops at the limit of a %s queue that would drop its oldest messages: %j', async (place, limit) => {
    await declareQueues({ arguments: limit });
    const to = place === 'near' ? near : far;
    for (const body of ['1', '2', '3']) await publish('from', body);
    await publish(to, '0');
    const redrive = () => settled(client.ask((channel, reply) => channel.redriveQueue('from', to, 100, reply)));
    await expect(redrive()).rejects.toThrow(`the messages do not fit into queue '${to}'`);
    await expect(move('from', to)).rejects.toThrow(`queue '${to}' is full; messages moved so far: 2`);
    await cluster.clock.run(50);
    expect(await bodiesIn(to)).toEqual(['0', '1', '2']);
    await redrive();
    await cluster.clock.run(500);
    expect([await bodiesIn('from'), await bodiesIn(to)]).toEqual([[], ['3']]);
  });

  test('takes messages too large for one commit, in order', async () => {
    await declareQueues();
    const bodies = ['small', 'l'.repeat(700_000), 'last'];
    for (const body of bodies) await publish('from', body);
    expect(await move('from', far)).toBe(3);
    expect([await bodiesIn('from'), await bodiesIn(far)]).toEqual([[], bodies]);
  });

  test('takes messages of a queue that is not durable', async () => {
    await other.declare('volatile', { durable: false });
    await other.declare('to');
    for (const body of ['1', '2']) await publish('volatile', body);
    expect(await move('volatile', 'to')).toBe(2);
    expect(await move('to', 'volatile', 1)).toBe(1);
    expect([await bodiesIn('volatile'), await bodiesIn('to')]).toEqual([['1'], ['2']]);
  });
});
