// The numbered databases of Redis clients: their keys are separate, and so are those of different virtual hosts.

import { expect, it } from 'vitest';
import { RedisWorld } from '../../../support/redis-world.ts';

const error = (text: string) => expect.stringMatching(`^-${text}`);
const everything = { configure: '.*', write: '.*', read: '.*' };

it('keeps the lists, streams and locks of each database apart, and replies with the keys that the client used', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const client = world.connect();
  for (const database of [0, 1, 15])
    expect(
      await client.all(
        `SELECT ${database}`,
        `LPUSH jobs a${database} b${database}`,
        `XADD events * n ${database}`,
        `SET lock t${database} NX`,
      ),
    ).toEqual(['+OK', 2, expect.stringMatching(/-0$/), '+OK']);
  expect(await client.all('SELECT 2', 'RPOP jobs', 'XLEN events', 'GET lock', 'DBSIZE')).toEqual([
    '+OK',
    null,
    0,
    null,
    0,
  ]);
  expect(
    await client.all('SELECT 1', 'BRPOP jobs 0', 'XREAD STREAMS events 0', 'GET lock', 'KEYS *bs', 'XPENDING events g'),
  ).toEqual([
    '+OK',
    ['jobs', 'a1'],
    [['events', [[expect.any(String), ['n', '1']]]]],
    't1',
    ['jobs'],
    error("NOGROUP No such key 'events' "),
  ]);
  expect(await client.all('RPOPLPUSH jobs working', 'DEL events lock', 'KEYS *')).toEqual(['b1', 2, ['working']]);
  expect(await client.all('RESET', 'DBSIZE', 'RPOP jobs')).toEqual(['+RESET', 2, 'a0']);
  expect(await world.status('jobs@redis-db15')).toMatchObject({ ready: 2 });
});

it('rejects a number above 15, a key of another database, and a key that is too long for its suffix', async () => {
  const client = (await RedisWorld.start({ nodes: 1 })).connect();
  expect(
    await client.all('SELECT 16', 'SELECT -1', 'RPOP jobs@redis-db1', 'SELECT 1', `LPUSH ${'k'.repeat(246)} x`),
  ).toEqual([
    '-ERR DB index is out of range',
    '-ERR DB index is out of range',
    error('ERR .*is reserved'),
    '+OK',
    error('ERR invalid key .* 1 to 245 bytes'),
  ]);
  expect(await client.ask(`LPUSH ${'k'.repeat(245)} x`)).toBe(1);
});

it('keeps a WATCH across a SELECT', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const client = world.connect();
  expect(await client.ask('WATCH k', 'SELECT 1', 'MULTI', 'LPUSH k x', 'EXEC')).toEqual([1]);
  await client.ask('WATCH k', 'SELECT 0');
  await world.connect().ask('SELECT 1', 'RPOP k');
  expect(await client.ask('MULTI', 'LPUSH k x', 'EXEC')).toBeNull();
});

it('gives each virtual host its own databases, unless the user may enter a virtual host with that number', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  for (const name of ['a', 'b', '20']) await world.change({ kind: 'setVhost', name });
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  for (const vhost of ['a', 'b', '20']) await world.change({ kind: 'setPermission', user: 'u', vhost, ...everything });
  const client = world.connect();
  expect(await client.ask('AUTH a:u u', 'SELECT 1', 'LPUSH jobs x')).toBe(1);
  expect(await client.ask('AUTH b:u u', 'LLEN jobs')).toBe(0);
  await world.change({ kind: 'setVhost', name: '1' });
  expect(await client.ask('AUTH a:u u', 'LLEN jobs')).toBe(1);
  expect(await client.all('SELECT 20', 'LPUSH jobs x y', 'SELECT 1', 'LLEN jobs')).toEqual(['+OK', 2, '+OK', 1]);
  expect(await world.connect().ask('AUTH 20:u u', 'LLEN jobs')).toBe(2);
});

it('does not hide the keys of a database behind a new virtual host with its number', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const [producer, worker] = [world.connect(), world.connect()];
  await producer.ask('SELECT 1', 'LPUSH jobs x');
  await worker.ask('SELECT 2');
  for (const name of ['1', '2']) await world.change({ kind: 'setVhost', name });
  await world.run();
  // A worker that stayed in the old database would never see what new connections push.
  expect([producer.isClosed, worker.isClosed]).toEqual([true, true]);
  expect(await world.connect().ask('SELECT 2')).toBe('+OK');
  expect(await world.connect().ask('SELECT 1')).toMatch(
    /^-.*cannot open database 1: .*'jobs@redis-db1'.*vhost named '1'/,
  );
  await world.change({ kind: 'deleteVhost', uid: world.cluster.node(1).cluster.metadata.vhost('1')!.uid });
  expect(await world.connect().ask('SELECT 1', 'RPOP jobs')).toBe('x');
});
