// The queue of a shovel whose source is an exchange.

import { expect, it } from 'vitest';
import { startShovels } from '../../../support/shovel-world.ts';

const fields = { 'src-exchange': 'amq.direct', 'src-exchange-key': 'one' };

async function start() {
  const world = await startShovels({}, {}, { nodes: 3 });
  await world.shovel(fields);
  await world.until(() => world.status()?.state === 'running');
  return { world, own: world.stored()!['own-queue']! };
}

it('collects during a pause, and gives way to another one for a new key', async () => {
  const { world, own } = await start();
  await world.shovel({ ...fields, paused: true });
  await world.run(15_000);
  await world.send('amq.direct', 'one', 'waited');
  await world.shovel(fields);
  await world.run(500);
  await world.shovel({ ...fields, 'src-exchange-key': 'two' });
  await world.run(500);
  for (const key of ['one', 'two']) await world.send('amq.direct', key, key);
  expect(await world.bodies('far')).toEqual(['waited', 'two']);
  expect(world.queue(own)).toBeUndefined();
});

it('outlives the shovel, unbound, until it is empty', async () => {
  const { world, own } = await start();
  await world.shovel({ ...fields, paused: true });
  await world.run(300);
  await world.send('amq.direct', 'one', 'waited');
  await world.remove();
  await world.run(300);
  await world.send('amq.direct', 'one', 'late');
  expect(await world.bodies(own)).toEqual(['waited']);
  await world.run(3_000);
  expect(world.queue(own)).toBeUndefined();
});

it('is bound again when its binding has gone', async () => {
  const { world, own } = await start();
  const [binding] = world.cluster.metadata.bindingsTo('/', 'queue', own);
  await world.change({ kind: 'unbind', ...binding! });
  await world.run(300);
  await world.send('amq.direct', 'one', 'a');
  expect(await world.bodies('far')).toEqual(['a']);
});

it('is not read once the user may not read the exchange', async () => {
  const { world } = await start();
  await world.permit({ read: '' });
  await world.run(300);
  await world.send('amq.direct', 'one', 'a');
  expect(await world.bodies('far')).toEqual([]);
  expect(world.status()!.reason).toBe("user 'ann' does not have permission to read from 'amq.direct'");
});

it('is open to no client but an administrator', async () => {
  const { world, own } = await start();
  const ann = () => world.client('/', { user: 'ann', uid: world.cluster.metadata.access.user('ann')!.uid, tags: [] });
  const [client, refusal] = [ann(), { code: 'access-refused' }];
  const binding = {
    source: 'amq.fanout',
    destination: { kind: 'queue', name: own },
    routingKey: '',
    arguments: {},
  } as const;
  await expect(client.consume(own)).rejects.toMatchObject(refusal);
  await expect(client.ask((reply) => client.channel.bind(binding, reply))).rejects.toMatchObject(refusal);
  await world.change({ kind: 'setUser', name: 'ann', tags: ['administrator'] });
  expect(await ann().get(own)).toBeNull();
});

it.each(['amq.topic', 'amq.direct'])('is not read once the user may not read the topic at %s', async (exchange) => {
  const { world } = await start();
  await world.shovel({ ...fields, 'src-exchange': exchange });
  await world.run(300);
  await world.change({
    kind: 'setTopicPermission',
    user: 'ann',
    vhost: '/',
    exchange,
    read: '^open',
    write: '',
  });
  await world.run(300);
  await world.send(exchange, 'one', 'a');
  expect(await world.bodies('far')).toEqual([]);
  expect(world.status()!.reason).toBe("user 'ann' does not have permission to read the topic 'one'");
});

it.each([
  [{ user: 'bob', 'dest-queue': 'near' }, true],
  [{ 'src-exchange': 'amq.topic' }, false],
  [{ 'src-exchange-key': 'two' }, false],
  [{ 'src-queue-args': { 'x-max-length': 1 } }, true],
])('stays after the change %o: %s', async (change, stays) => {
  const { world, own } = await start();
  await world.shovel({ ...fields, ...change });
  expect(world.stored()!['own-queue'] === own).toBe(stays);
});

it('is bound for a paused shovel too, and never together with the former one', async () => {
  const { world } = await start();
  let most = 0;
  const bindings = () =>
    [...world.cluster.metadata.bindingsFrom('/', 'amq.direct')].map(({ routingKey }) => routingKey);
  for (const key of ['two', 'three', '']) {
    await world.shovel({ ...fields, 'src-exchange-key': key, paused: true });
    await world.until(() => {
      most = Math.max(most, bindings().length);
      return bindings().includes(key) && world.status()?.state === 'paused';
    }, 3_000);
  }
  await world.send('amq.direct', '', 'a');
  expect([most, await world.bodies('far')]).toEqual([1, []]);
  await world.shovel({ ...fields, 'src-exchange-key': undefined });
  expect(await world.bodies('far')).toEqual(['a']);
});

it('is bound as soon as its exchange is declared', async () => {
  const world = await startShovels();
  await world.shovel({ 'src-exchange': 'later' });
  await world.run(7_000);
  const exchange = { name: 'later', type: 'fanout', durable: true, autoDelete: false, internal: false } as const;
  for (let round = 0; round < 6; round++) {
    expect(world.status()!.reason).toBe("no exchange 'later' in vhost '/'");
    await world.change({ kind: 'declareExchange', vhost: '/', ...exchange, arguments: {} });
    await world.run(300);
    await world.send('later', '', 'a');
    const client = world.client();
    await client.ask((reply) => client.channel.deleteExchange('later', false, reply));
    await world.run(200);
  }
  expect(await world.bodies('far')).toHaveLength(6);
});

it('is no stream, though that is the default type', async () => {
  const world = await startShovels();
  await world.change({ kind: 'setVhost', name: '/', defaultQueueType: 'stream' });
  await world.shovel({ ...fields, paused: true });
  await world.until(() => world.status()?.state === 'paused');
  await world.send('amq.direct', 'one', 'a');
  await world.shovel(fields);
  expect(await world.bodies('far')).toEqual(['a']);
});
