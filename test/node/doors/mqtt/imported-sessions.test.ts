// Sessions that were imported from RabbitMQ, whose binding keys do not distinguish the dots of a filter from its slashes.

import { expect, it } from 'vitest';
import { RequestClient } from '../../../../node/broker/client.ts';
import { importedBindingOf, migrationParameter } from '../../../../node/broker/mqtt-imports.ts';
import { importOrigin } from '../../../../node/message/imported.ts';
import { storeMqtt } from '../../../../node/message/mqtt-properties.ts';
import { publicationOf } from '../../../../node/message/outgoing.ts';
import { statusOf } from '../../../support/memory-cluster.ts';
import { MqttWorld } from '../../../support/mqtt-world.ts';
import { redisIn } from '../../../support/redis-world.ts';

const session = { clientId: 'c', clean: false };
const queue = 'mqtt-subscription-cqos1';

/** Starts a cluster in which the client `c` has RabbitMQ's bindings: `[QoS, key, arguments]`. */
async function imported(...bindings: readonly (readonly [number, string, object?])[]): Promise<MqttWorld> {
  const world = await MqttWorld.start({ nodes: 1 });
  (await world.connect(1, session)).close();
  for (const [qos, key, given = {}] of bindings) {
    const exported = {
      source: 'amq.topic',
      destination: `mqtt-subscription-cqos${qos}`,
      routing_key: key,
      arguments: given,
    };
    const { source, destination: name, routing_key: routingKey, arguments: own } = importedBindingOf(exported, false);
    const destination = { kind: 'queue', name } as const;
    await world.change({ kind: 'bind', vhost: '/', source, destination, routingKey, arguments: own as never });
  }
  return world;
}

async function clientOf(world: MqttWorld, user: string): Promise<RequestClient> {
  await world.change({ kind: 'setUser', name: user, password: null, tags: [] });
  await world.change({ kind: 'setPermission', user, vhost: '/', configure: '.*', write: '.*', read: '.*' });
  const principal = { user, uid: world.cluster.node(1).cluster.metadata.access.user(user)!.uid, tags: [] };
  const info = { principal, vhost: '/', protocol: 'HTTP', remoteAddress: '', clientProperties: {} };
  return new RequestClient(world.brokers[1]!, info);
}

const keysOf = (world: MqttWorld) =>
  [...world.cluster.node(1).cluster.metadata.bindingsTo('/', 'queue', queue)].map(({ routingKey }) => routingKey);

it('receives the topics that matched on RabbitMQ, once each and with the QoS of their subscription', async () => {
  const world = await imported([0, 'meter.*'], [1, 'spBv1___0.plant.#'], [1, 'host.10.0.0.1.*'], [1, 'host.#']);
  const [sender, native] = [await world.connect(), await world.connect(1, { clientId: 'native', clean: false })];
  await native.subscribe('host/10/0/0/1/+');
  for (const topic of ['meter/7', 'spBv1.0/plant/NDATA', 'spBv1.0/other/NDATA', 'host/10.0.0.1/up'])
    sender.publish(topic, 'x');
  await world.run();
  const device = await world.connect(1, session);
  expect(device.connack?.isPresent).toBe(true);
  expect(await device.heard()).toEqual(['meter/7 x q0', 'spBv1.0/plant/NDATA x q1', 'host/10.0.0.1/up x q1']);
  expect(await native.heard()).toEqual([]);
});

it('keeps the options of MQTT 5', async () => {
  const options = { id: 7, 'no-local': true, 'retain-as-published': true, qos: 1 };
  const world = await imported([1, 'a.b.*', { 'x-binding-key': 'a.b.*', 'x-mqtt-subscription-opts': options }]);
  const device = await world.connect5(1, { ...session, properties: { sessionExpiryInterval: 60 } });
  device.publish('a.b/c', 'own');
  await (await world.connect()).retain('a.b/c', 'other');
  await world.run();
  expect(device.messages).toMatchObject([{ topic: 'a.b/c', retain: true, properties: { subscriptionIdentifier: 7 } }]);
});

it('keeps matching when its client repeats the filter, takes the new options, and ends when the client unsubscribes', async () => {
  const world = await imported([0, 'a.b.c'], [1, 'plain.key'], [1, 'x.y.z']);
  let device = await world.connect(1, session);
  await device.subscribe(['a.b/c', 'plain/key', 'x/y.z']);
  await device.unsubscribe('x/y.z');
  expect(keysOf(world).sort()).toEqual(['a.b.c', 'a/b.c', 'plain.key', 'plain.key']);
  for (let round = 0; round < 2; round++) {
    for (const topic of ['a.b/c', 'a/b/c', 'plain.key', 'x/y.z']) device.publish(topic, 'x');
    expect(await device.heard()).toEqual(['a.b/c x q1', 'a/b/c x q1', 'plain.key x q1']);
    device.close();
    device = await world.connect(1, session);
  }
});

it('delivers topics that begin with $ to an imported wildcard, as RabbitMQ does', async () => {
  const world = await imported([1, '#']);
  const sender = await world.connect();
  sender.publish('$aws/things/a', 'waiting');
  await world.run();
  const device = await world.connect(1, session);
  await device.subscribe('#', 2);
  sender.publish('$aws/things/a', 'later');
  expect(await device.heard()).toEqual(['$aws/things/a waiting q1', '$aws/things/a later q1']);
});

it.each([
  ['users.john.doe.#', 0],
  ['users.john.#', 5],
])("checks the imported key %s with RabbitMQ's spelling of the user name", async (key, returnCode) => {
  const world = await imported([1, key]);
  const user = { user: 'john.doe', vhost: '/' };
  await world.change({ kind: 'setUser', name: user.user, password: null, tags: [] });
  await world.change({ kind: 'setPermission', ...user, configure: '.*', write: '.*', read: '.*' });
  const read = '^users\\.{username}\\.';
  await world.change({ kind: 'setTopicPermission', ...user, exchange: 'amq.topic', write: '', read });
  const device = await world.connect(1, { ...session, username: user.user, password: Buffer.from(user.user) });
  expect(device.connack?.code).toBe(returnCode);
  if (returnCode !== 0) return;
  expect(await device.subscribe(['users/john.doe/#', 'users/john/doe/x'])).toEqual([1, 0x80]);
  await device.unsubscribe('users/john.doe/#');
  expect([device.isClosed, keysOf(world)]).toEqual([false, []]);
});

/** Returns the call with which the route for `warren migrate` imports retained messages. */
async function importerOf(world: MqttWorld) {
  const client = await clientOf(world, 'admin');
  const subscriber = client.openSubscriber();
  const run = async <T>(call: Parameters<typeof client.ask<T>>[0]) =>
    (await Promise.all([client.ask(call), world.run()]))[0];
  const stored = { qos: 1, isRetained: true, expirySeconds: 0, publishedAt: 0, passedOn: Buffer.alloc(0) };
  const requestOf = (key: string) => ({
    publication: publicationOf('amq.topic', key, false),
    properties: storeMqtt({ ...stored, origin: importOrigin }),
    ...{ body: [Buffer.from('on')], bodyBytes: 2, traits: null },
  });
  return {
    run,
    copy: (key: string) => run<boolean>((_, reply) => subscriber.importRetained(requestOf(key), 1, reply)),
  };
}

const trackDeletions = (world: MqttWorld, milliseconds: number) =>
  world.change({
    kind: 'setParameter',
    vhost: null,
    component: '',
    name: migrationParameter,
    value: world.cluster.clock.wall() + milliseconds,
  });

it('a copy does not restore a message that a client has deleted during the migration', async () => {
  const world = await imported();
  const [device, { copy }] = [await world.connect(), await importerOf(world)];
  await device.retain('before', '');
  await trackDeletions(world, 2_000);
  await device.retain('a.b/c', '');
  await world.run(2_000);
  await device.retain('after', '');
  await device.subscribe(['#', '+/+', '$SYS/#']);
  expect(await device.heard()).toEqual([]);
  expect([await copy('before'), await copy('a/b.c'), await copy('after')]).toEqual([true, false, true]);
});

it('markers of deletions have their own limit, beyond which copies fail', async () => {
  const world = await MqttWorld.start({ nodes: 1, broker: { retainedMax: 2 } });
  const [device, { copy }] = [await world.connect5(), await importerOf(world)];
  await trackDeletions(world, 600_000);
  for (const topic of 'aab') await device.retain(topic, '');
  expect(await copy('x')).toBe(true);
  await device.retain('c', '');
  await expect(copy('c')).rejects.toThrow('cleared more topics');
  for (const topic of 'yz') await device.retain(topic, 'kept');
  await device.subscribe('#');
  expect(await device.heard()).toEqual(['x on q1 retain', 'y kept q1 retain']);
});

it('a copied retained message reaches only the MQTT subscriptions that were made here, with the RETAIN flag', async () => {
  const world = await imported([1, 'lamp.#']);
  const moved = await world.connect(1, session);
  await moved.subscribe(['lamp/#', 'fan/#']);
  const [clean, persistent] = [await world.connect(), await world.connect(1, { clientId: 'new', clean: false })];
  for (const device of [clean, persistent]) await device.subscribe('lamp/#');
  const redis = await redisIn(world, 1);
  await redis.ask('SUBSCRIBE lamp.1');
  const { run, copy } = await importerOf(world);
  const declaration = { name: 'amqp', durable: true, autoDelete: false, exclusive: false, arguments: {} };
  const destination = { kind: 'queue', name: 'amqp' } as const;
  await run((channel, reply) => channel.declareQueue(declaration, reply));
  await run((channel, reply) =>
    channel.bind({ source: 'amq.topic', destination, routingKey: '#', arguments: {} }, reply),
  );
  const node = world.cluster.node(1);
  const queued = async () => (await statusOf(node, node.cluster.metadata.queue('/', 'amqp')!))!.ready;

  expect([await copy('lamp.1'), await copy('fan.1')]).toEqual([true, true]);
  for (const device of [clean, persistent]) expect(await device.heard()).toEqual(['lamp/1 on q1 retain']);
  expect([await moved.heard(), redis.replies, await queued()]).toEqual([['fan/1 on q1 retain'], [], 0]);
  clean.publish('lamp/1', 'off');
  expect([await moved.heard(), redis.replies.length, await queued()]).toEqual([['lamp/1 off q1'], 1, 1]);
});

it('a copy that a newer retained message has superseded reaches nobody', async () => {
  const world = await imported();
  const [device, { copy }] = [await world.connect(), await importerOf(world)];
  await device.subscribe('lamp');
  await device.retain('lamp', 'off');
  expect([await copy('lamp'), await device.heard()]).toEqual([false, ['lamp off q1']]);
});

it.each([0, 60])('a subscription with Retain Handling 2 and a session expiry of %i gets no copies', async (expiry) => {
  const world = await imported();
  const options = { clientId: 'new', clean: false, properties: { sessionExpiryInterval: expiry } };
  const subscriptions = [
    { topic: 'command', qos: 1, rh: 2 },
    { topic: 'state', qos: 1 },
  ] as const;
  let device = (await world.connect5(1, options)).send({
    cmd: 'subscribe',
    messageId: 1,
    subscriptions: [...subscriptions],
  });
  await world.run();
  if (expiry > 0) device = await world.connect5(1, options);
  const { copy } = await importerOf(world);
  for (const key of ['command', 'state']) await copy(key);
  expect(await device.heard()).toEqual(['state on q1 retain']);
});

it('lets no user with topic permissions widen a binding in that way', async () => {
  const world = await imported();
  const client = await clientOf(world, 'a');
  await world.change({
    kind: 'setTopicPermission',
    user: 'a',
    vhost: '/',
    exchange: 'amq.topic',
    write: '',
    read: '^a\\.',
  });
  const destination = { kind: 'queue', name: queue } as const;
  const binding = { source: 'amq.topic', destination, routingKey: 'a.#', arguments: { 'x-mqtt-split-dots': true } };
  const rejected = expect(client.ask((channel, reply) => channel.bind(binding, reply))).rejects.toThrow(
    /topic permissions/,
  );
  await world.run();
  await rejected;
});
