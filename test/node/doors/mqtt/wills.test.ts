// Wills that the shard publishes: after the death of their node, and after a delay. `connection.test.ts` has the usual ends of a connection.

import { expect, it } from 'vitest';
import { retainedQueue } from '../../../../cluster/index.ts';
import { machineVersions, since } from '../../../../cluster/machine/versions.ts';
import { MqttWorld } from '../../../support/mqtt-world.ts';

const will = (more: object = {}) => ({ topic: 'state', payload: Buffer.from('gone'), qos: 1 as const, ...more });
const delayed = (seconds: number, sessionExpiryInterval = 60) => ({
  ...{ clientId: 'c', clean: false, properties: { sessionExpiryInterval } },
  will: will({ properties: { willDelayInterval: seconds } }),
});

async function start(nodes = 3) {
  const world = await MqttWorld.start({ nodes });
  const listener = await world.connect(nodes);
  await listener.subscribe('state');
  return { world, listener };
}

it.each([1, 2])('come once after the death of node %i, also as retained messages', async (node) => {
  const { world, listener } = await start();
  const lasting = await world.connect(3, { clientId: 'l', clean: false });
  await lasting.subscribe('state');
  await world.connect(node, { will: will({ retain: true }) });
  (await world.connect(node, { will: will({ payload: Buffer.from('polite') }) })).send({ cmd: 'disconnect' });
  await world.run();
  world.kill(node);
  await world.run(20_000);
  await world.restart(node);
  for (const one of [listener, lasting]) expect(await one.heard()).toEqual(['state gone q1']);
  const late = await world.connect(node);
  await late.subscribe('state');
  expect(await late.heard()).toEqual(['state gone q1 retain']);
});

it('of a dead node come before the messages of a successor, and not after them', async () => {
  const { world, listener } = await start();
  const device = { clientId: 'c', will: will({ retain: true }) };
  await world.connect(1, device);
  world.kill(1);
  let second = await world.connect(2, device);
  while (second.isClosed) second = await world.connect(2, device);
  await second.retain('state', 'here');
  await world.run(20_000);
  expect(await listener.heard()).toEqual(['state gone q1', 'state here q1']);
  await listener.subscribe('state');
  expect(await listener.heard()).toEqual(['state here q1 retain']);
});

it.each([
  ['its delay', 3, 60],
  ['the end of its session', 60, 3],
])('wait for %s', async (_name, delay, expiry) => {
  const { world, listener } = await start(1);
  (await world.connect5(1, delayed(delay, expiry))).close();
  await world.run(2_700);
  expect(await listener.heard()).toEqual([]);
  await world.run(500);
  expect(await listener.heard()).toEqual(['state gone q1']);
});

it.each(['closes', 'is taken over', 'loses its node'])(
  'that are delayed are dropped if a client that %s resumes its session',
  async (how) => {
    const { world, listener } = await start();
    const first = await world.connect5(1, delayed(30));
    if (how === 'closes') first.close();
    if (how === 'loses its node') world.kill(1);
    if (how !== 'is taken over') await world.run(15_000);
    expect((await world.connect(2, { clientId: 'c', clean: false })).connack).toEqual({ code: 0, isPresent: true });
    await world.run(40_000);
    expect(await listener.heard()).toEqual([]);
  },
);

it('that are delayed come at once with a clean start, and after a DISCONNECT that asks for them', async () => {
  const { world, listener } = await start(1);
  (await world.connect5(1, delayed(30))).close();
  await world.connect5(1, { clientId: 'c' });
  expect(await listener.heard()).toEqual(['state gone q1']);
  (await world.connect5(1, delayed(30))).send({
    cmd: 'disconnect',
    reasonCode: 4,
    properties: { sessionExpiryInterval: 0 },
  });
  expect(await listener.heard()).toEqual(['state gone q1']);
});

it('outlast a purge of the retained messages, and keep their queue from being deleted', async () => {
  const { world, listener } = await start(1);
  const [device, other] = [await world.connect(1, { will: will() }), world.other()];
  await other.ask((reply) => other.channel.purgeQueue(retainedQueue, reply));
  await expect(other.ask((reply) => other.channel.deleteQueue(retainedQueue, false, false, reply))).rejects.toThrow(
    'in use',
  );
  device.close();
  expect(await listener.heard()).toEqual(['state gone q1']);
});

it('are dropped when their user loses the right to publish them', async () => {
  const { world, listener } = await start();
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  const allow = (write: string) =>
    world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '', write, read: '' });
  await allow('.*');
  await world.connect(1, { username: 'u', password: Buffer.from('u'), will: will() });
  await allow('');
  await world.run();
  world.kill(1);
  await world.run(20_000);
  expect(await listener.heard()).toEqual([]);
});

it.each(['user', 'topic permission', 'nothing'])(
  'that wait for their delay follow the withdrawal of: %s',
  async (what) => {
    const { world, listener } = await start();
    const user = { user: 'u', vhost: '/' };
    const allowTopic = (write: string) =>
      world.change({ kind: 'setTopicPermission', ...user, exchange: 'amq.topic', write, read: '' });
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await world.change({ kind: 'setPermission', ...user, configure: '.*', write: '.*', read: '.*' });
    await world.connect5(2, { ...delayed(50, 600), clientId: 'state', username: 'u', password: Buffer.from('u') });
    world.kill(2);
    await world.run(20_000);
    const { uid } = world.cluster.node(1).cluster.metadata.access.user('u')!;
    if (what === 'user') await world.change({ kind: 'deleteUser', uid });
    else await allowTopic(what === 'nothing' ? '^{client_id}$' : '^other$');
    await world.run(60_000);
    expect(await listener.heard()).toEqual(what === 'nothing' ? ['state gone q1'] : []);
  },
);

it.each([true, false])('of connections from before an upgrade follow their user (deleted: %s)', async (isDeleted) => {
  const [{ shard, metadata }, older] = [machineVersions, since.willAuthors - 1];
  const world = await MqttWorld.start({
    versions: { shard: shard.slice(0, older), metadata: metadata.slice(0, older) },
  });
  const view = () => world.cluster.node(1).cluster.metadata;
  const upgrade = async (node: number) => {
    world.kill(node);
    world.cluster.node(node).machineVersions = machineVersions;
    await world.restart(node);
  };
  await world.until(() => view().machineVersion === older);
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '.*', write: '.*', read: '.*' });
  for (const node of [1, 2]) await upgrade(node);
  await world.connect5(2, { ...delayed(50, 600), username: 'u', password: Buffer.from('u') });
  await upgrade(3);
  await world.until(() => view().machineVersion > older);
  const listener = await world.connect(3);
  await listener.subscribe('state');
  world.kill(2);
  await world.run(20_000);
  if (isDeleted) await world.change({ kind: 'deleteUser', uid: view().access.user('u')!.uid });
  await world.run(60_000);
  expect(await listener.heard()).toEqual(isDeleted ? [] : ['state gone q1']);
});

it('are retained if they were accepted, and are rejected for a new topic at the limit', async () => {
  const world = await MqttWorld.start({ nodes: 1, broker: { retainedMax: 1 } });
  const connect = (more: object) => world.connect5(1, { will: will({ retain: true, ...more }) });
  const [early, listener] = [await connect({}), await world.connect()];
  await listener.retain('known', 'here');
  const late = [await connect({ topic: 'new' }), await connect({ topic: 'known' }), await connect({ retain: false })];
  expect(late.map(({ connack }) => connack?.code)).toEqual([0x97, 0, 0]);
  early.close();
  await world.run();
  await listener.subscribe('state');
  expect(await listener.heard()).toEqual(['state gone q1 retain']);
});
