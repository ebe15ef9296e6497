// A client that declares an auto-delete queue whose deletion is pending must be able to rely on that queue, as on a new one.

import { expect, test } from 'vitest';
import { AmqpWorld, declareQueue } from '../../../support/amqp-world.ts';
import { RedisWorld } from '../../../support/redis-world.ts';
import { consume, publishFrames } from '../../doors/amqp/harness.ts';

test.each([
  ['a declaration keeps', false, true],
  ['a passive declaration does not keep', true, false],
])('%s an auto-delete queue whose consumer was lost with its node', async (_, isPassive, isKept) => {
  const world = await AmqpWorld.start(3, 53);
  const declaration = (passive: boolean) => declareQueue('q', {}, { autoDelete: true, passive });
  const exists = () => world.cluster.node(1).cluster.metadata.queue('/', 'q') !== undefined;
  await world.connect(3).send(declaration(false), consume('q', 'worker'));
  world.cluster.kill(3);
  await world.cluster.clock.run(240_000);
  const client = world.connect(1);
  expect(await client.send(declaration(isPassive))).toMatchObject([{ kind: 'queue.declare-ok' }]);
  await world.cluster.clock.run(180_000);
  expect(exists()).toBe(isKept);
});

test('a declaration keeps an auto-delete queue that stayed only for its dead letters', async () => {
  const world = await AmqpWorld.start(3, 53);
  const kept = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' };
  const declaration = declareQueue('q', { ...kept, 'x-dead-letter-strategy': 'at-least-once' }, { autoDelete: true });
  const [worker, client] = [world.connect(3), world.connect(1)];
  await worker.send(declaration, consume('q', 'worker'));
  await worker.publish('', 'q', 'poison');
  await worker.send({ kind: 'basic.reject', deliveryTag: 1, requeue: false });
  await worker.send({ kind: 'basic.cancel', consumerTag: 'worker', nowait: false });
  await client.send(declaration);
  await client.publish('', 'q', 'new');
  await client.send(declareQueue('dead'));
  await world.cluster.clock.run(60_000);
  const counts = await client.send(...['q', 'dead'].map((name) => declareQueue(name, {}, { passive: true })));
  expect(counts).toMatchObject([{ messageCount: 1 }, { messageCount: 1 }]);
});

test('a declaration restarts the x-expires time of an auto-delete queue that has had no consumer', async () => {
  const world = await AmqpWorld.start(3, 53);
  const client = world.connect(1);
  const uidAfter = async (milliseconds: number) => {
    await client.send(declareQueue('q', { 'x-expires': 10_000 }, { autoDelete: true }));
    await world.cluster.clock.run(milliseconds);
    return world.cluster.node(1).cluster.metadata.queue('/', 'q')?.uid;
  };
  const uid = await uidAfter(7_000);
  expect([uid, await uidAfter(7_000), await uidAfter(12_000)]).toEqual([expect.any(Number), uid, undefined]);
});

test.each([
  ['a mandatory publish to the queue keeps', '', true, true],
  ['an ordinary publish to the queue keeps', '', false, true],
  ['a mandatory publish through a binding does not keep', 'amq.direct', true, false],
])('%s an auto-delete queue whose consumer was lost', async (_, exchange, mandatory, isKept) => {
  const world = await AmqpWorld.start(3, 53);
  const binding = { ticket: 0, queue: 'q', exchange: 'amq.direct', routingKey: 'q', nowait: false, arguments: {} };
  const declaration = declareQueue('q', {}, { autoDelete: true });
  await world.connect(3).send(declaration, { kind: 'queue.bind', ...binding }, consume('q', 'worker'));
  world.cluster.kill(3);
  await world.cluster.clock.run(240_000);
  const client = world.connect(1);
  client.client.bytes(publishFrames(1, exchange, 'q', Buffer.from('late'), { mandatory }));
  await world.run(1_000);
  expect(await client.send(declareQueue('q', {}, { passive: true }))).toMatchObject([{ messageCount: 1 }]);
  await world.cluster.clock.run(180_000);
  expect(world.cluster.node(1).cluster.metadata.queue('/', 'q') !== undefined).toBe(isKept);
});

test('a transaction for several shards keeps an auto-delete queue whose consumer was lost', async () => {
  const world = await AmqpWorld.start(3, 53);
  const others = Array.from({ length: 8 }, (_, i) => `other ${i}`);
  const client = world.connect(1);
  await client.send(...others.map((name) => declareQueue(name)), { kind: 'tx.select' });
  await world.connect(3).send(declareQueue('q', {}, { autoDelete: true }), consume('q', 'worker'));
  world.cluster.kill(3);
  await world.cluster.clock.run(240_000);
  const shardOf = (name: string) => world.cluster.node(1).cluster.metadata.queue('/', name)?.shard;
  for (const name of [others.find((one) => shardOf(one) !== shardOf('q'))!, 'q'])
    await client.publish('', name, 'late');
  expect(await client.send({ kind: 'tx.commit' })).toEqual([{ kind: 'tx.commit-ok' }]);
  await world.cluster.clock.run(180_000);
  expect(await client.send(declareQueue('q', {}, { passive: true }))).toMatchObject([{ messageCount: 1 }]);
});

test('a Redis push keeps an auto-delete queue whose consumer was lost', async () => {
  const world = await RedisWorld.start({ nodes: 3 });
  const worker = world.other(3);
  await worker.declare('q', { autoDelete: true });
  await worker.consume('q');
  world.cluster.kill(3);
  await world.run(240_000);
  const client = await world.connect(1);
  expect(await client.ask('RPUSH q late')).toBe(1);
  await world.run(180_000);
  expect(await client.ask('LPOP q')).toBe('late');
});

test.each(['a publish', 'a declaration'])('%s does not shorten the grace period of x-expires', async (kind) => {
  const world = await AmqpWorld.start(3, 53);
  const declaration = declareQueue('q', { 'x-expires': 10_000 }, { autoDelete: true });
  const exists = () => world.cluster.node(1).cluster.metadata.queue('/', 'q') !== undefined;
  await world.connect(3).send(declaration, consume('q', 'worker'));
  world.cluster.kill(3);
  await world.cluster.clock.run(30_000);
  const client = world.connect(1);
  await (kind === 'a publish' ? client.publish('', 'q', 'late', '0000', true) : client.send(declaration));
  await world.cluster.clock.run(210_000);
  expect(exists()).toBe(true);
  await world.cluster.clock.run(180_000);
  expect(exists()).toBe(false);
});
