// EXPIRE and its relatives. `test/interop/redis-twin.test.ts` compares their replies with Redis.

import { expect, it } from 'vitest';
import { machineVersions, metadataVersions, shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { balanceIn } from '../../../support/balances.ts';
import { RedisWorld } from '../../../support/redis-world.ts';

const error = (text: string) => expect.stringMatching(`^-${text}`);

async function begin(terms: Parameters<typeof RedisWorld.start>[0] = { nodes: 1 }) {
  const world = await RedisWorld.start(terms);
  return { world, client: world.connect() };
}

it('empties a list at its timeout without a further command, and counts the elements as expired', async () => {
  const { world, client } = await begin();
  expect(await client.ask('MULTI', 'RPUSH k a b', 'EXPIRE k 3', 'TTL k', 'EXEC')).toEqual([2, 1, 3]);
  await world.run(2_500);
  expect(await client.all('RPUSH k c', 'LMOVE k k LEFT RIGHT')).toEqual([3, 'a']);
  await world.run(1_000);
  expect(balanceIn(world.cluster, 'k')).toMatchObject({ received: 3, present: 0, removed: { expired: 3, purged: 0 } });
  expect(await client.all('TTL k', 'RPUSH k d', 'TTL k')).toEqual([-2, 1, -1]);
});

it.each(['LPOP k', 'DEL k', 'LTRIM k 1 0', 'LREM k 0 old', 'LMOVE k other LEFT LEFT', 'PERSIST k'])(
  'ends the timeout with %s',
  async (command) => {
    const { world, client } = await begin();
    await client.ask('RPUSH k old', 'EXPIRE k 1', command, 'RPUSH k new');
    await world.run(2_000);
    expect(await client.all('TTL k', 'LINDEX k -1')).toEqual([-1, 'new']);
  },
);

it('ends the timeout when another protocol has emptied the queue, so later publishes stay', async () => {
  const { world, client } = await begin();
  const other = world.other();
  await other.declare('k');
  other.publish('k', 'old');
  await world.run();
  expect(await client.ask('EXPIRE k 2')).toBe(1);
  await other.consume('k', { prefetch: 1 });
  await world.until(() => other.delivered.length === 1);
  other.publish('k', 'new');
  await world.run(3_000);
  expect(await client.all('TTL k', 'LRANGE k 0 -1')).toEqual([-1, ['new']]);
});

it.each(['DEL k', 'PERSIST k'])('ends the timeout with %s while the last element is on its way', async (command) => {
  const { world, client } = await begin();
  await client.ask('RPUSH k answer', 'EXPIRE k 30');
  const popper = world.connect();
  popper.stopReading();
  popper.send('LPOP k');
  await world.run();
  expect(await client.ask(command)).toBe(0);
  popper.close();
  await world.run(10_000);
  expect(await client.all('LLEN k', 'TTL k')).toEqual([1, -1]);
});

it('keeps the timeout for a popped element that never reached its client', async () => {
  const { world, client } = await begin();
  await client.ask('RPUSH k answer', 'EXPIRE k 30');
  const popper = world.connect();
  popper.stopReading();
  popper.send('LPOP k');
  await world.run();
  expect(await client.ask('TTL k')).toBe(-2);
  popper.close();
  await world.run(10_000);
  expect(await client.all('LLEN k', 'TTL k')).toEqual([1, 20]);
});

it('keeps the timeout through snapshots and a restart of all nodes', async () => {
  const { world, client } = await begin({ limits: { snapshotEveryEntries: 8 } });
  await client.ask('RPUSH short x', 'RPUSH long x', 'EXPIRE short 40', 'PEXPIREAT long 99999999999999');
  for (let writes = 0; writes < 40; writes++) await client.ask('LLEN short');
  await world.run(1_000);
  for (const node of [1, 2, 3]) world.kill(node);
  await world.restart(1, 2, 3);
  const later = world.connect(2);
  expect(await later.all('LLEN short', 'PEXPIRETIME long')).toEqual([1, 99_999_999_999_999]);
  await world.run(40_000);
  expect(await world.status('short')).toMatchObject({ ready: 0 });
  expect(await later.ask('LLEN long')).toBe(1);
});

it('aborts a transaction whose watched list has expired or got a timeout', async () => {
  const { world, client } = await begin();
  await client.ask('RPUSH k x', 'WATCH k');
  await world.connect().ask('EXPIRE k 1');
  expect(await client.ask('MULTI', 'LLEN k', 'EXEC')).toBeNull();
  await client.ask('WATCH k');
  await world.run(1_500);
  expect(await client.ask('MULTI', 'PING', 'EXEC')).toBeNull();
});

it('changes and reads the timeout of a lock', async () => {
  const { world, client } = await begin();
  const commands = ['SET k t NX EX 50', 'TTL k', 'PERSIST k', 'TTL k', 'EXPIRE k 1 NX', 'GET k'];
  expect(await client.all(...commands)).toEqual(['+OK', 50, 1, -1, 1, 't']);
  await world.run(1_500);
  expect(await client.all('GET k', 'TTL k')).toEqual([null, -2]);
});

it('rejects a timeout for a stream, and does not run the rest of its transaction', async () => {
  const { client } = await begin();
  expect(await client.ask('MULTI', 'XADD s * f v', 'EXPIRE s 5', 'EXEC')).toEqual(error('EXECABORT .*cannot expire'));
  expect(await client.all('XLEN s', 'XADD s * f v', 'EXPIRE s 5', 'TTL s', 'PERSIST s')).toEqual([
    ...[0, expect.any(String)],
    ...[error("ERR 's' is a stream"), -1, 0],
  ]);
});

it('needs the permission of DEL to change a timeout', async () => {
  const { world, client } = await begin();
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '.*', write: '.*', read: '^$' });
  await client.ask('AUTH u u', 'RPUSH k x');
  expect(await client.all('EXPIRE k 0', 'PERSIST k', 'TTL k')).toEqual([error('NOPERM'), error('NOPERM'), -1]);
});

it('rejects timeouts until all nodes know them', async () => {
  const [shard, metadata] = [shardVersions, metadataVersions].map((all) => all.slice(0, since.keyTimeouts - 1));
  const { world, client } = await begin({ nodes: 1, versions: { ...machineVersions, shard, metadata } as never });
  await world.run(5_000);
  expect(await client.all('RPUSH k x', 'EXPIRE k 1')).toEqual([1, error('LOADING key expiration is available')]);
});
