// Events for the connects and disconnects of clients.

import { expect, it, vi } from 'vitest';
import { machineVersions, since } from '../../../../cluster/machine/versions.ts';
import { type Device, MqttWorld } from '../../../support/mqtt-world.ts';

const all = '$SYS/brokers/+/clients/#';
const eventsOf = ({ messages }: Device) =>
  messages.splice(0).map(({ topic, payload }) => ({ topic, ...JSON.parse(`${payload}`) }));

it('reach a clean session on another node in order, with the reason of each disconnect', async () => {
  const world = await MqttWorld.start();
  const watcher = await world.connect(1, { clientId: 'watcher' });
  await watcher.subscribe(all);
  await world.run(500);
  watcher.messages.length = 0;
  (await world.connect5(2, { clientId: 'a/b', keepalive: 30 })).send({ cmd: 'disconnect' });
  await world.run(500);
  const topic = expect.stringMatching(/^\$SYS\/brokers\/[^/]+\/clients\/a%2Fb\/connected$/);
  expect(eventsOf(watcher)).toMatchObject([
    { topic, clientid: 'a/b', username: 'guest', proto_ver: 5, keepalive: 30, connected_at: expect.any(Number) },
    {
      topic: expect.stringMatching(/\/disconnected$/),
      ipaddress: expect.stringMatching(/^[^:]+$/),
      reason: 'normal',
      disconnected_at: expect.any(Number),
    },
  ]);
  const clientId = 'ü'.repeat(116);
  await world.connect(2, { clientId });
  (await world.connect(2, { clientId })).close();
  await world.run(500);
  expect(eventsOf(watcher).map(({ clientid, reason }) => [clientid, reason])).toEqual(
    [undefined, 'takenover', undefined, 'tcp_closed'].map((reason) => [clientId, reason]),
  );
});

it('wait for a persistent session, and reach no filter or binding with a wildcard in their prefix', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  const [session, bystander] = [
    { clientId: 'watcher', clean: false },
    { clientId: 'bystander', clean: false },
  ];
  for (const [client, filter] of [
    [session, '$SYS/brokers/+/clients/device/+'],
    [bystander, '#'],
  ] as const) {
    const device = await world.connect(1, client);
    await device.subscribe(filter);
    device.close();
  }
  const [wide, exact] = [await world.connect(), await world.connect()];
  await wide.subscribe(['#', '$SYS/#']);
  await exact.subscribe('$SYS/brokers/+/clients/device/connected');
  (await world.connect(1, { clientId: 'device' })).close();
  await world.run(500);
  expect([wide.messages.length, exact.messages.length]).toEqual([0, 1]);
  const { cluster } = world.cluster.node(1);
  const route = cluster.metadata.route('/', 'amq.topic', '$SYS.brokers.n1.clients.other.connected', () => ({}), []);
  expect(route?.shards).toEqual([]);
  const watcher = await world.connect(1, session);
  await world.run();
  expect(eventsOf(watcher).map(({ reason }) => reason)).toEqual([undefined, 'tcp_closed']);
});

it('wait during a disk alarm, and keep their order', async () => {
  const mib = 2 ** 20;
  const limits = { disk: { freeBytesMin: 4 * mib, reserveBytes: mib, checkMilliseconds: 100 } };
  const world = await MqttWorld.start({ nodes: 1, limits });
  const watchers = [await world.connect(), await world.connect(1, { clientId: 'watcher', clean: false })];
  for (const watcher of watchers) await watcher.subscribe('$SYS/brokers/+/clients/device/+');
  const { disk, cluster } = world.cluster.node(1);
  disk.put('filler', Buffer.alloc(40 * mib));
  disk.capacity = disk.usedBytes() + 2 * mib;
  await world.until(() => cluster.alarm !== null);
  (await world.connect(1, { clientId: 'device' })).close();
  await world.run(500);
  disk.capacity += 100 * mib;
  await world.until(() => cluster.alarm === null);
  await world.run(500);
  for (const watcher of watchers)
    expect(eventsOf(watcher).map(({ reason }) => reason)).toEqual([undefined, 'tcp_closed']);
});

it('cost no messages while nobody subscribes to them', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  await (await world.connect()).subscribe('#');
  const { cluster } = world.cluster.node(1);
  const hub = cluster.metadata.route('/', 'amq.topic', 'a', () => ({}), [])!.broadcasts![0]!;
  const broadcast = vi.spyOn(cluster.pipe(hub.shard), 'broadcast');
  const device = await world.connect();
  await world.run(500);
  expect(broadcast).not.toHaveBeenCalled();
  await device.retain('a', 'x');
  expect(broadcast).toHaveBeenCalledOnce();
});

it('need the tag monitoring, also after the subscription, and cannot be forged', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  const setTags = (...tags: string[]) => world.change({ kind: 'setUser', name: 'a', password: null, tags });
  await setTags();
  await world.change({ kind: 'setPermission', user: 'a', vhost: '/', configure: '.*', write: '.*', read: '.*' });
  const device = await world.connect5(1, { username: 'a', password: Buffer.from('a') });
  expect(await device.subscribe([all, `$share/g/${all}`, '$SYS/#'])).toEqual([0x87, 0x87, 1]);
  await setTags('monitoring');
  expect(await device.subscribe(all)).toEqual([1]);
  device.publish('$SYS/brokers/n1/clients/x/connected', '{}');
  device.publish('$SYS/broker/connection/bridge/state', '1');
  await world.run();
  expect(device.reasonsOf('puback')).toEqual([0x87, 0]);
  await setTags();
  await world.until(() => device.isClosed);
});

it('cannot be forged through an exchange binding or a dead letter', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  for (const client of [{}, { clientId: 'watcher', clean: false }])
    await (await world.connect(1, client)).subscribe([all, 'plain']);
  const exchange = {
    vhost: '/',
    name: 'mine',
    type: 'fanout' as const,
    durable: true,
    autoDelete: false,
    internal: false,
  };
  await world.change({ kind: 'declareExchange', ...exchange, arguments: {} });
  const destination = { kind: 'exchange', name: 'amq.topic' } as const;
  await world.change({ kind: 'bind', vhost: '/', source: 'mine', destination, routingKey: '', arguments: {} });
  const { metadata } = world.cluster.node(1).cluster;
  const targetsOf = (key: string) =>
    [
      metadata.route('/', 'amq.topic', key, () => ({}))!,
      metadata.route('/', 'mine', key, () => ({}))!,
      metadata.routeLetter('/', 'amq.topic', key, () => ({}))!,
      metadata.routeLetter('/', 'mine', key, () => ({}))!,
    ].map(({ shards, broadcasts = [] }) => shards.length + broadcasts.length);
  expect(targetsOf('plain')).toEqual([2, 2, 2, 2]);
  expect(targetsOf('$SYS.brokers.n1.clients.pump.connected')).toEqual([2, 0, 0, 0]);
});

it('cannot be subscribed to before an upgrade is final', async () => {
  const { shard, metadata } = machineVersions;
  const older = since.events - 1;
  const world = await MqttWorld.start({
    nodes: 1,
    versions: { shard: shard.slice(0, older), metadata: metadata.slice(0, older) },
  });
  for (const client of [{}, { clientId: 'watcher', clean: false, properties: { sessionExpiryInterval: 60 } }]) {
    const device = await world.connect5(1, client);
    expect(await device.subscribe([all, `$share/g/${all}`, '$SYS/#'])).toEqual([0x80, 0x80, 1]);
  }
});
