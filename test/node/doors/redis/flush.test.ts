// FLUSHDB deletes what Redis clients have created in the selected database, and nothing else.

import { expect, it } from 'vitest';
import { Locks } from '../../../../cluster/machine/lists/locks.ts';
import { metadataRows } from '../../../../node/doors/http/backup/save-metadata.ts';
import { RedisWorld } from '../../../support/redis-world.ts';

const fill = ['RPUSH list x', 'XADD stream * f v', 'SET lock t NX'];
const count = 'EXISTS list stream lock';

it('deletes the lists, streams and locks of the selected database only', async () => {
  const world = await RedisWorld.start();
  const clients = [1, 2, 3].map((node) => world.connect(node));
  for (const [database, client] of clients.entries()) await client.ask(`SELECT ${database}`, ...fill);
  const counts = async () => [await clients[0]!.ask(count), await clients[1]!.ask(count), await clients[2]!.ask(count)];
  expect(await clients[1]!.all('FLUSHDB', 'DBSIZE')).toEqual(['+OK', 0]);
  expect(await counts()).toEqual([3, 0, 3]);
  expect(await clients[0]!.ask('FLUSHDB ASYNC')).toBe('+OK');
  expect(await counts()).toEqual([0, 0, 3]);
});

it('leaves the queues and streams that other protocols have created, declared or bound', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const [client, other] = [world.connect(), world.other()];
  await client.ask('RPUSH declared x', 'RPUSH bound x', 'XADD boundStream * f v', 'SET taken t NX', 'RPUSH own x');
  for (const name of ['queue', 'declared', 'taken']) await other.declare(name);
  await other.declare('beside', { arguments: { 'x-redis-list': true } });
  await other.declare('log', { arguments: { 'x-queue-type': 'stream' } });
  for (const name of ['bound', 'boundStream']) {
    const binding = {
      source: 'amq.fanout',
      destination: { kind: 'queue', name },
      routingKey: '',
      arguments: {},
    } as const;
    await other.ask((reply) => other.channel.bind(binding, reply));
  }
  other.publish('taken', 'x');
  await client.ask('RPUSH queue x', 'RPUSH beside x', 'XADD log * f v');
  expect(await client.ask('FLUSHDB')).toBe('+OK');
  const lengths = ['queue', 'declared', 'bound', 'beside', 'taken'].map((name) => `LLEN ${name}`);
  expect(await client.all(...lengths, 'XLEN log', 'XLEN boundStream', 'LLEN own')).toEqual([1, 1, 1, 1, 1, 1, 1, 0]);
});

it('leaves the Redis streams that another protocol has created or declared, and all dead-letter targets', async () => {
  const world = await RedisWorld.start({ nodes: 1, limits: { snapshotEveryEntries: 2 } });
  const [client, other] = [world.connect(), world.other()];
  const streams = ['created', 'declared', 'dead', 'own'];
  const table = { 'x-queue-type': 'stream' };
  await other.declare('created', { arguments: { ...table, 'x-redis-stream': true, 'x-redis-owned': true } });
  await client.ask(...streams.map((name) => `XADD ${name} * f v`), 'RPUSH deadList x');
  await other.declare('declared', { arguments: table });
  for (const key of ['dead', 'deadList'])
    await other.declare(`to-${key}`, { arguments: { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': key } });
  world.kill(1);
  await world.restart(1);
  const later = world.connect();
  expect(await later.ask('FLUSHDB')).toBe('+OK');
  expect(await later.all(...streams.map((name) => `XLEN ${name}`), 'LLEN deadList')).toEqual([1, 1, 1, 0, 1]);
  await later.ask('XADD own * f v');
  const saved = [...metadataRows(world.cluster.node(1).cluster.metadata, '/', null)];
  const owned = saved.flatMap((row) => (row.kind === 'queue' && 'x-redis-owned' in row.arguments ? row.name : []));
  expect(owned).toEqual(['dead', 'own']);
});

it('deletes a stream that two Redis clients have created at the same time', async () => {
  const world = await RedisWorld.start();
  const clients = [1, 2].map((node) => world.connect(node));
  await Promise.all(clients.map((client) => client.ask('XADD s * f v')));
  expect(await clients[0]!.all('XLEN s', 'FLUSHDB', 'EXISTS s')).toEqual([2, '+OK', 0]);
});

it('leaves a list with an exclusive consumer, and deletes the other keys', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const [client, other] = [world.connect(), world.other()];
  await client.ask('RPUSH taken a b', ...fill);
  const consumer = { queue: 'taken', tag: 'c', noAck: false, exclusive: true, prefetch: 1, arguments: {} };
  await other.ask((reply) => other.channel.consume(consumer, reply));
  expect(await client.all('FLUSHDB', count)).toEqual(['+OK', 0]);
  expect((await other.state('taken')).messages).toBe(1);
});

it.each([
  ['list', '.*', '^(stream|lock)$'],
  ['lock', '.*', '^(stream|list)$'],
  ['stream', '^(list|lock)$', '.*'],
])('deletes nothing unless the user may also delete the %s', async (_, configure, read) => {
  const world = await RedisWorld.start({ nodes: 1 });
  const owner = world.connect();
  await owner.ask(...fill);
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure, write: '.*', read });
  expect(await world.connect().ask('AUTH u u', 'FLUSHDB')).toMatch(/^-NOPERM FLUSHDB deleted nothing/);
  expect(await owner.ask(count)).toBe(3);
});

it('deletes more locks than one answer lists', async () => {
  const client = (await RedisWorld.start({ nodes: 1 })).connect();
  const names = Array.from({ length: 1_100 }, (_, at) => `${'ü'.repeat(40)}${at}`);
  await client.all(...names.map((name) => ['SET', name, 't', 'NX']));
  expect(await client.all(['EXISTS', ...names], 'FLUSHDB', ['EXISTS', ...names])).toEqual([1_100, '+OK', 0]);
});

it('lists locks in order while others come and go between two pages', () => {
  const locks = new Locks();
  const keyOf = (name: string) => ({ vhost: '/', name });
  const set = (name: string) => locks.set({ ...keyOf(name), token: 't', until: 0 });
  for (const name of 'dbfa') set(name);
  expect(locks.namesAfter(keyOf('')).take(2).toArray()).toEqual(['a', 'b']);
  for (const name of 'ecf') set(name);
  for (const name of 'dx') locks.delete(keyOf(name));
  expect([...locks.namesAfter(keyOf('b'))]).toEqual(['c', 'e', 'f']);
});
