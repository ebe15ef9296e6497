// What reaches a queue or stream while a restore holds it, on three nodes in memory.

import { expect, test } from 'vitest';
import { metadataVersions, shardVersions } from '../../../../cluster/machine/versions.ts';
import { Restoring } from '../../../../node/broker/admin/restoring.ts';
import { AmqpWorld, declareQueue } from '../../../support/amqp-world.ts';
import { MemoryCluster, statusOf } from '../../../support/memory-cluster.ts';

const stream = { 'x-queue-type': 'stream' };
const [claim, open] = [{ kind: 'claim' }, { kind: 'open', first: 0, next: 0, lastTime: 0, last: null }] as const;

/** `target` has these arguments, and gets the dead letters of `source`. */
async function start(table: Record<string, string>) {
  const world = await AmqpWorld.start(3, 53);
  const [row, client] = [world.cluster.node(1), world.connect(1)];
  const dying = { 'x-message-ttl': 0, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'target' };
  await client.send(declareQueue('target', table), declareQueue('source', dying), declareQueue('other'));
  await world.run(3_000);
  const recordOf = (name: string) => row.cluster.metadata.queue('/', name)!;
  const restoring = new Restoring(row.cluster, () => expect.unreachable());
  const finish = async <T>(work: Promise<T>) => (await Promise.all([work, world.run(1_000)]))[0];
  const hold = (isEnd: boolean) =>
    finish(restoring.change({ kind: 'holdQueue', uid: recordOf('target').uid, series: 1, backup: 'a', isEnd }));
  const status = (name: string) => statusOf(row, recordOf(name))!;
  return { world, cluster: row.cluster, client, recordOf, restoring, finish, hold, status };
}

test('a dead letter that was routed before the hold waits until its stream is open', async () => {
  const { world, cluster, client, recordOf, finish, hold, status } = await start(stream);
  const { shard, uid } = recordOf('target');
  await finish(cluster.restores.step(shard, uid, { ...claim, series: 1 }));
  await client.publish('', 'source', 'early');
  await hold(false);
  await client.publish('', 'source', 'late');
  const { appliedSequence } = cluster.pipe(shard);
  await world.run(2_000);
  expect([status('target').ready, cluster.pipe(shard).appliedSequence]).toEqual([0, appliedSequence]);
  await finish(cluster.restores.step(shard, uid, { ...open, series: 1 }));
  await hold(true);
  expect(status('target').ready).toBe(2);
});

test('deferred dead letters do not count towards the length of their source', async () => {
  const { client, hold, status } = await start({});
  await hold(false);
  await client.publish('', 'source', 'letter');
  await hold(false);
  expect([status('source').departing, status('target').ready]).toEqual([undefined, 0]);
  await hold(true);
  expect(status('target').ready).toBe(1);
});

test('of two restores at once, only the one that holds a stream claims it', async () => {
  const { cluster, recordOf, restoring, finish } = await start(stream);
  const step = (series: number, kind: string) =>
    restoring.step({ vhost: '/', queue: 'target', series }, { kind, backup: `backup-${series}` });
  const rivals = (await finish(Promise.all([step(1, 'claim'), step(2, 'claim')]))).map(({ rival }) => rival);
  expect(rivals).toEqual([null, 'backup-1']);
  expect(await finish(step(2, 'claim'))).toMatchObject({ rival: 'backup-1' });
  expect(await finish(step(1, 'look'))).toMatchObject({ state: 'restoring' });
  expect(cluster.metadata.holdOf(recordOf('target').uid)).toMatchObject({ series: 1 });
});

test.each([
  ['queue', {}],
  ['stream', stream],
])('a transaction that publishes to a held %s is rejected completely', async (_, table) => {
  const { world, client, hold, status } = await start(table);
  await hold(false);
  await client.send({ kind: 'tx.select' });
  for (const name of ['other', 'target']) await client.publish('', name, 'result');
  const replies = await client.send({ kind: 'tx.commit' });
  await world.run(1_000);
  expect([...replies, ...client.methods()]).toMatchObject([
    { kind: 'channel.close', replyText: expect.stringContaining('is being restored') },
  ]);
  await hold(true);
  expect([status('other').ready, status('target').ready]).toEqual([0, 0]);
});

test('a queue that a new cluster creates before it raises its state-machine version has a salted tag', async () => {
  const memory = new MemoryCluster(1, 53);
  memory.machineVersions = { shard: shardVersions.slice(0, 1), metadata: metadataVersions.slice(0, 1) };
  await memory.start();
  const created = memory.askForQueue(1, 'jobs');
  await memory.until(() => created() !== undefined, 5_000);
  memory.kill(1);
  memory.node(1).machineVersions = { shard: shardVersions, metadata: metadataVersions };
  await memory.restart(1);
  await memory.clock.run(5_000);
  const { cluster } = memory.node(1);
  const { uid } = cluster.metadata.queue('/', 'jobs')!;
  expect(cluster.metadata.machineVersion).toBe(shardVersions.length);
  expect(cluster.queueTag(uid)).not.toBe(uid);
});
