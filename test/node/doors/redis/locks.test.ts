// The locks of Redis's clients.

import { expect, it } from 'vitest';
import { RedisWorld } from '../../../support/redis-world.ts';

const script = (sha: string) => (words: string) => `EVALSHA ${sha} 1 ${words}`;
const release = script('c3f8721cbb97f72bc19e972846bd7aaf91901658');
const extend = script('a4e8783852e6b949f9ef3a97212805108459a890');
const renew = script('1cac51482acf5858da00f6d685d68f886cd6b6b2');
const extendSparing = script('f335028e570b0f7f958d558097d9857b8dd9b09b');
const renewSparing = script('86adac77e1e4eac7090cbbe12386ad98a2b4124c');

it('one client holds a lock, through the loss of its node, until its time is over', async () => {
  const world = await RedisWorld.start();
  const clients = [1, 2, 3].map((node) => world.connect(node).send(`SET k token${node} NX PX 20000`));
  const replies = [];
  for (const client of clients) replies.push(...(await client.take()));
  expect(replies.toSorted()).toEqual(['+OK', null, null]);
  const owner = replies.indexOf('+OK') + 1;
  world.kill(owner);
  const other = clients[owner % 3]!;
  expect(await other.all('SET k mine NX', 'GET k', 'TYPE k', release('k mine'))).toEqual([
    null,
    `token${owner}`,
    '+string',
    0,
  ]);
  await world.run(20_000);
  expect(await other.all('GET k', 'EXISTS k', 'SET k mine NX', release('k mine'), 'GET k')).toEqual([
    null,
    0,
    '+OK',
    1,
    null,
  ]);
});

it.each([
  [extend('k t 1000 0'), 1, 3_000],
  [extend('k t 1000 1'), 1, 1_000],
  [extend('k other 9000 1'), 0, 2_000],
  [renew('k t 5000'), 1, 5_000],
  [renew('k t 0'), 1, 0],
  [renewSparing('k t 0'), 1, 2_000],
  [extend('k t -9000 0'), 1, 0],
  [extendSparing('k t -9000 0'), 1, 2_000],
])('%s answers %d, and the lock lasts %d ms', async (command, reply, milliseconds) => {
  const world = await RedisWorld.start();
  const client = world.connect();
  expect(await client.ask('SET k t NX PX 2000', command)).toBe(reply);
  await world.run(Math.max(0, milliseconds - 300));
  expect(await client.ask('EXISTS k')).toBe(milliseconds > 0 ? 1 : 0);
  await world.run(600);
  expect(await client.ask('EXISTS k')).toBe(0);
});

it('a token keeps its bytes, whatever its length', async () => {
  const client = (await RedisWorld.start()).connect();
  for (const length of [0, 1, 3, 4, 5, 255]) {
    const token = Buffer.from(Array.from({ length }, (_, at) => 255 - at));
    expect(await client.all(['SET', 'k', token, 'NX'], 'GET k', 'DEL k')).toEqual(['+OK', token.toString('latin1'), 1]);
  }
  expect(await client.ask(['SET', 'k', 'x'.repeat(256), 'NX'])).toMatch(/^-ERR .*255 bytes/);
});

it('a key is a lock or a list', async () => {
  const client = (await RedisWorld.start()).connect();
  const wrong = expect.stringMatching(/^-WRONGTYPE/);
  await client.all('SET lock t NX', 'LPUSH list x');
  expect(await client.all('LPUSH lock x', 'LLEN lock', 'RPOP lock', 'GET list', 'SET list t NX')).toEqual([
    wrong,
    wrong,
    wrong,
    wrong,
    null,
  ]);
  expect(await client.all('DEL lock list', 'LPUSH lock x', 'SET list t NX')).toEqual([2, 1, '+OK']);
});

it('a key is a lock or a stream', async () => {
  const client = (await RedisWorld.start()).connect();
  const wrong = expect.stringMatching(/^-WRONGTYPE/);
  await client.all('SET lock t NX', 'XADD events * n 1');
  expect(
    await client.all('XADD lock * n 1', 'XGROUP CREATE lock g 0 MKSTREAM', 'GET lock', 'TYPE lock', 'GET events'),
  ).toEqual([wrong, wrong, 't', '+string', wrong]);
  expect(await client.all('DEL lock', 'XADD lock * n 1')).toEqual([1, expect.stringMatching(/-0$/)]);
});

it('the holder keeps its lock when another protocol declares a stream of that name', async () => {
  const world = await RedisWorld.start();
  const client = world.connect();
  await client.ask('SET k t NX');
  await world.other().declare('k', { arguments: { 'x-queue-type': 'stream' } });
  const release = 'EVALSHA c3f8721cbb97f72bc19e972846bd7aaf91901658 1 k t';
  expect(await client.all('GET k', release, 'GET k')).toEqual(['t', 1, expect.stringMatching(/^-WRONGTYPE/)]);
});

it('DEL finds a lock beside queues of any shard', async () => {
  const world = await RedisWorld.start();
  const client = world.connect();
  for (const name of 'abcdef') {
    await world.other().declare(name);
    expect(await client.all('SET k t NX', `EXISTS ${name} k`, `DEL ${name} k`)).toEqual(['+OK', 1, 1]);
  }
});

it('a transaction or a move with a queue of another shard overlooks no lock, and is refused only for one', async () => {
  const world = await RedisWorld.start();
  const client = world.connect();
  for (const name of 'abcdef') await world.other().declare(name);
  await client.all('SET k t NX', 'LPUSH list x');
  const { metadata } = world.cluster.node(1).cluster;
  const queue = [...'abcdef'].find((name) => metadata.queue('/', name)!.shard !== metadata.queue('/', 'list')!.shard);
  const apart = expect.stringMatching(/^-CROSSSLOT .*'k'/);
  expect(await client.ask('MULTI', `RPUSH ${queue} x`, 'DEL nothing', 'EXISTS none', 'EXEC')).toEqual([1, 0, 0]);
  expect(await client.ask('MULTI', `RPUSH ${queue} y`, 'DEL nothing k', 'EXEC')).toEqual(apart);
  expect(await client.ask('MULTI', `RPUSH ${queue} y`, 'GET k', 'EXEC')).toEqual(apart);
  const push = ['MULTI', `RPUSH ${queue} y`, 'EXEC'];
  expect(await client.all(`WATCH k ${queue}`, ...push)).toEqual([apart, '+OK', '+QUEUED', apart]);
  await client.ask(`WATCH ${queue} free`);
  await world.connect(2).ask('SET free t NX');
  expect(await client.ask(...push)).toMatch(/^-CROSSSLOT .*'free'/);
  const moves = [`LMOVE ${queue} k LEFT LEFT`, `LMOVE ${queue} new LEFT LEFT`];
  expect(await client.all(...moves, `LLEN ${queue}`, 'GET k')).toEqual([apart, 'x', 0, 't']);
});

it('WATCH notices a lock that is set, released or over', async () => {
  const world = await RedisWorld.start();
  const [client, other] = [world.connect(1), world.connect(2)];
  for (const change of ['SET k t NX', release('k t'), 'SET k t NX PX 1000', 'PING']) {
    await client.ask('WATCH k');
    await other.ask(change);
    if (change === 'PING') await world.run(1_100);
    expect(await client.ask('MULTI', 'DEL k', 'EXEC'), change).toBeNull();
  }
  expect(await client.ask('SET k t NX', 'WATCH k', 'MULTI', 'DEL k', 'LPUSH done x', 'EXEC')).toEqual([1, 1]);
});

it('only locks that are held count for the limit', async () => {
  const world = await RedisWorld.start({ settings: { 'redis.locks.max': 2 } });
  const client = world.connect();
  expect(await client.ask('SET a t NX', 'SET b t NX PX 500', 'SET c t NX')).toMatch(/^-OOM .*redis.locks.max/);
  await world.run(600);
  expect(await client.all('SET c t NX', 'GET a')).toEqual(['+OK', 't']);
});

it('other strings and scripts are refused', async () => {
  const client = (await RedisWorld.start()).connect();
  const commands = [
    'SET k v',
    'SET k v XX',
    ['EVAL', 'return 1', 0],
    ['SCRIPT', 'LOAD', 'return 1'],
    `EVALSHA ${'0'.repeat(40)} 0`,
  ];
  const words = ['ERR', 'ERR', 'ERR', 'ERR', 'NOSCRIPT'];
  expect(await client.all(...commands)).toEqual(words.map((word) => expect.stringMatching(`^-${word} .*manual`)));
});
