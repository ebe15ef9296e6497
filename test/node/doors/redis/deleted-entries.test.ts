// XDEL and XACKDEL. `test/interop/redis-twin.test.ts` compares XDEL and the reads after it with Redis.

import { expect, it, vi } from 'vitest';
import { streamBounds } from '../../../../cluster/machine/streams/bounds.ts';
import { machineVersions } from '../../../../cluster/machine/versions.ts';
import { type RedisScript, RedisWorld } from '../../../support/redis-world.ts';
import type { Reply } from '../../../support/resp.ts';

const error = (text: string) => expect.stringMatching(`^-${text}`);
const idsOf = (entries: Reply | undefined) => (entries as [string][]).map(([id]) => id);
const readIds = (reply: Reply | undefined) => idsOf((reply as [string, Reply][])[0]![1]);
/** Ranges close after a few entries, so the state machine does not know the times of most. */
const smallRanges = { ...machineVersions, streams: { ...streamBounds, rangeBytesMax: 2_048 } };

async function add(client: RedisScript, count: number): Promise<string[]> {
  return (await client.all(...Array<string>(count).fill('XADD s * job x'))) as string[];
}

async function begin(count: number, terms: Parameters<typeof RedisWorld.start>[0] = { nodes: 1 }) {
  const world = await RedisWorld.start(terms);
  if (terms.versions !== undefined) await world.run(5_000);
  const client = world.connect();
  await client.ask('XGROUP CREATE s g 0 MKSTREAM');
  return { world, client, ids: await add(client, count) };
}

it('acknowledges and deletes an entry in one transaction, which sees the stream before and after', async () => {
  const { client, ids } = await begin(3);
  await client.ask('XREADGROUP GROUP g w STREAMS s >');
  const commands = ['XRANGE s - +', `XACK s g ${ids[1]}`, `XDEL s ${ids[1]} ${ids[1]}`, 'XRANGE s - +', 'XLEN s'];
  const [before, acknowledged, deleted, after, length] = (await client.ask('MULTI', ...commands, 'EXEC')) as Reply[];
  expect([idsOf(before), acknowledged, deleted, idsOf(after), length]).toEqual([ids, 1, 1, [ids[0], ids[2]], 2]);
});

it('deletes only an entry whose whole id matches, also in closed ranges', async () => {
  const { world, client, ids } = await begin(100, { nodes: 1, versions: smallRanges });
  await world.run(1_000);
  await add(client, 100);
  const [time, offset] = ids[5]!.split('-').map(Number) as [number, number];
  expect(await client.ask(`XDEL s ${time + 1}-${offset} ${time - 1}-${offset} ${time}-9999`)).toBe(0);
  expect(await client.all(`XDEL s ${ids[5]}`, 'XLEN s')).toEqual([1, 199]);
});

it('shows deleted pending entries without fields, in their order, until a claim drops them', async () => {
  const { client, ids } = await begin(4);
  await client.ask('XREADGROUP GROUP g w STREAMS s >', `XDEL s ${ids[0]} ${ids[2]}`);
  const entry = (at: number) => [ids[at], at % 2 === 0 ? null : ['job', 'x']];
  expect(await client.ask('XREADGROUP GROUP g w STREAMS s 0')).toEqual([['s', [0, 1, 2, 3].map(entry)]]);
  expect(await client.ask('XAUTOCLAIM s g v 0 0')).toEqual(['0-0', [entry(1), entry(3)], [ids[0], ids[2]]]);
  expect(await client.ask('XPENDING s g')).toEqual([2, ids[1], ids[3], [['v', '2']]]);
});

it('reads around more gaps than one request lists, after a restart from a snapshot', async () => {
  const { world, client, ids } = await begin(8_400, { nodes: 1, limits: { snapshotEveryEntries: 8 } });
  const { kept = [], deleted = [] } = Object.groupBy(ids, (_, at) => (at % 2 === 0 ? 'kept' : 'deleted'));
  expect(await client.ask(['XDEL', 's', ...deleted])).toBe(deleted.length);
  for (let writes = 0; writes < 20; writes++) await client.ask('XLEN s');
  world.kill(1);
  await world.restart(1);
  const later = world.connect();
  expect(idsOf(await later.ask('XRANGE s - +'))).toEqual(kept);
  expect(idsOf(await later.ask('XREVRANGE s + -'))).toEqual(kept.toReversed());
  expect(readIds(await later.ask(`XREAD COUNT 2 STREAMS s ${kept[7]}`))).toEqual(kept.slice(8, 10));
  expect(readIds(await later.ask('XREADGROUP GROUP g w COUNT 3 STREAMS s >'))).toEqual(kept.slice(0, 3));
  const reads = ['XRANGE s - +', 'XREVRANGE s + -', `XRANGE s ${kept[9]} ${kept[11]}`];
  // Together these reads could pass more gaps than a transaction may.
  const tooMany = Array<string>(8).fill('XRANGE s - +');
  expect(await later.ask('MULTI', 'XTRIM s MAXLEN 2', ...tooMany, 'EXEC')).toEqual(error('EXECABORT.*gaps'));
  const replies = (await later.ask('MULTI', ...reads, 'XTRIM s MAXLEN 2', 'EXEC')) as Reply[];
  expect(replies.pop()).toBe(kept.length - 2);
  expect(replies.map(idsOf)).toEqual([kept, kept.toReversed(), kept.slice(9, 12)]);
  expect(idsOf(await later.ask('XRANGE s - +'))).toEqual(kept.slice(-2));
});

it('reads around all gaps in a transaction that has used up the work of its log entry', async () => {
  const { world, client, ids } = await begin(600, { nodes: 1, versions: smallRanges });
  await world.run(1_000);
  const { kept = [], deleted = [] } = Object.groupBy(ids, (_, at) => (at % 2 === 0 ? 'kept' : 'deleted'));
  const deletion = ['XDEL', 's', ...Array<string[]>(14).fill(deleted).flat()];
  const reads = [`XRANGE s ${kept[200]} + COUNT 2`, `XREVRANGE s ${kept[20]} - COUNT 2`, 'XRANGE s - + COUNT 200'];
  const replies = (await client.ask('MULTI', deletion, ...reads, 'XTRIM s MAXLEN 1', 'EXEC')) as Reply[];
  expect(replies.slice(1, -1).map(idsOf)).toEqual([kept.slice(200, 202), [kept[20], kept[19]], kept.slice(0, 200)]);
});

it('reads a record only once for all ids that name its offset', async () => {
  const { world, client, ids } = await begin(3);
  const read = vi.spyOn(world.brokers[1]!.reads, 'read');
  const wrong = Array.from({ length: 100 }, (_, time) => `${time}-${1 - (time % 2)}`);
  expect(await client.ask(['XDEL', 's', ...wrong, ids[1]!, ids[1]!])).toBe(1);
  expect(read).toHaveBeenCalledOnce();
});

it('delivers the entries behind a long run of deleted ones in closed ranges', async () => {
  const { world, client, ids } = await begin(1_500, { nodes: 1, versions: smallRanges });
  await world.run(1_000);
  await client.ask(['XDEL', 's', ...ids.slice(1, 1_400)]);
  await add(client, 100);
  const delivered = readIds(await client.ask('XREADGROUP GROUP g w COUNT 4 STREAMS s >'));
  expect(delivered).toEqual([ids[0], ...ids.slice(1_400, 1_403)]);
});

it('lets a reader wait behind deleted entries', async () => {
  const { world, client, ids } = await begin(2);
  await client.ask(`XDEL s ${ids[1]}`);
  const [reader, worker] = [world.connect(), world.connect()];
  reader.send(`XREAD BLOCK 0 STREAMS s ${ids[0]}`);
  await worker.ask('XREADGROUP GROUP g w STREAMS s >');
  worker.send('XREADGROUP GROUP g w BLOCK 0 STREAMS s >');
  await world.run(500);
  const added = await add(client, 1);
  expect([readIds((await reader.take())[0]), readIds((await worker.take())[0])]).toEqual([added, added]);
});

it('removes the records of deleted entries once no older entry is left', async () => {
  const streams = { ...streamBounds, trimmedMilliseconds: 500, sweepMilliseconds: 100 };
  const { world, client, ids } = await begin(4, { nodes: 1, versions: { ...machineVersions, streams } });
  const { cluster } = world.cluster.node(1);
  const { shard, uid } = cluster.metadata.queue('/', 's')!;
  const firstRecord = async () => {
    let first: number | undefined;
    await world.run(3_000);
    cluster.streamStatus(shard, uid, (status) => void (first = status!.first));
    await world.until(() => first !== undefined);
    return first;
  };
  await client.ask(`XDEL s ${ids[1]} ${ids[2]}`);
  expect(await firstRecord()).toBe(0);
  await client.ask(`XDEL s ${ids[0]}`);
  expect(await firstRecord()).toBe(3);
});

// redis-server 8.8 gives these replies.
it('XACKDEL deletes pending entries, and treats other groups as its option says', async () => {
  const { client, ids } = await begin(5);
  await client.ask('XGROUP CREATE s h 0', 'XREADGROUP GROUP g w COUNT 4 STREAMS s >');
  await client.ask('XREADGROUP GROUP h w COUNT 3 STREAMS s >');
  const replies = await client.all(
    `XACKDEL missing g IDS 1 ${ids[0]}`,
    `XACKDEL s missing IDS 1 ${ids[0]}`,
    `XACKDEL s g IDS 1 ${ids[4]}`,
    `XACKDEL s g ACKED IDS 2 ${ids[0]} ${ids[3]}`,
    `XACKDEL s h ACKED IDS 2 ${ids[0]} ${ids[0]}`,
    `XACKDEL s g DELREF IDS 1 ${ids[1]}`,
    `XACKDEL s g IDS 1 ${ids[2]} KEEPREF`,
  );
  expect(replies).toEqual([[-1], [-1], [-1], [2, 2], [1, -1], [1], [1]]);
  expect(idsOf(await client.ask('XRANGE s - +'))).toEqual(ids.slice(3));
  expect(idsOf(await client.ask('XPENDING s h - + 9'))).toEqual([ids[2]]);
  expect(await client.ask('MULTI', `XACKDEL s h IDS 1 ${ids[2]}`, 'XPENDING s h - + 9', 'EXEC')).toEqual([[1], []]);
  expect(await client.all('XACKDEL s g IDS 0 1', 'XACKDEL s g IDS 2 1', 'XACKDEL s g ACKED DELREF IDS 1 1')).toEqual([
    '-ERR Number of IDs must be a positive integer',
    '-ERR The `numids` parameter must match the number of arguments',
    '-ERR syntax error',
  ]);
});

it('deletes no entry of a stream of another protocol, and acknowledges none in the same transaction', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const client = world.connect();
  await world.other().declare('s', { arguments: { 'x-queue-type': 'stream' } });
  const [id] = await add(client, 1);
  await client.ask('XGROUP CREATE s g 0', 'XREADGROUP GROUP g w STREAMS s >');
  const rejected = error("ERR cannot delete individual entries from stream 's'");
  expect(await client.all(`XDEL s ${id}`, `XACKDEL s g IDS 1 ${id}`)).toEqual([rejected, rejected]);
  expect(await client.ask('MULTI', `XACK s g ${id}`, `XDEL s ${id}`, 'EXEC')).toEqual(error('EXECABORT'));
  expect(idsOf(await client.ask('XPENDING s g - + 9'))).toEqual([id]);
});

it('needs the permission to trim, and for XACKDEL also to read', async () => {
  const { world, client, ids } = await begin(1);
  await client.ask('XREADGROUP GROUP g w STREAMS s >');
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  const run = async (configure: string, read: string) => {
    await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure, write: '.*', read });
    return (await world.connect().all('AUTH u u', `XACKDEL s g IDS 1 ${ids[0]}`, `XDEL s ${ids[0]}`)).slice(1);
  };
  expect(await run('^$', '.*')).toEqual([error('NOPERM'), error('NOPERM')]);
  expect(await run('.*', '^$')).toEqual([error('NOPERM'), 1]);
});
