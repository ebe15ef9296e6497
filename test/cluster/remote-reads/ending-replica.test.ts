// A replica ends while messages are read from its disk: another node has them, so none counts as deleted.

import { expect, test } from 'vitest';
import { defaultLimits } from '../../../cluster/index.ts';
import { BrokerClient, createBroker } from '../../support/broker-client.ts';
import { followersOf } from '../../support/machines.ts';
import { type Lease, MemoryCluster, type MemoryNode } from '../../support/memory-cluster.ts';
import { consume, declareQueue, Publisher } from '../../support/messages.ts';

async function start(shards: number, cacheBytesMax = 0): Promise<MemoryCluster> {
  const log = { ...defaultLimits.log, cacheBytesMax, scrubBytesPerSecond: 0 };
  const cluster = new MemoryCluster(3, 91, { shards, log });
  await cluster.start();
  return cluster;
}

/** One message in this shard, on every disk and in no cache. */
async function leaseIn(cluster: MemoryCluster, shard: number, body: string): Promise<Lease> {
  const queue = await declareQueue(cluster, 1, `q${shard}`, {}, { near: [shard] });
  new Publisher().publish(cluster.node(1), queue, body);
  const leases = consume(cluster.node(1), queue, shard);
  expect(await cluster.until(() => leases().length === 1, 10_000)).toBe(true);
  await cluster.clock.run(1_000);
  return leases()[0]!;
}

function ask({ cluster }: MemoryNode, { shard, entryIndex, ordinal }: Lease, done: (answer: string) => void): void {
  const isWanted = () => true;
  cluster.readMessages(shard, entryIndex, [ordinal], isWanted, ([view]) => done(view ? 'there' : 'deleted'));
}

const ends = {
  'is rebuilt': (row: MemoryNode) => void row.cluster.rebuild(1),
  'cannot read': (row: MemoryNode) => row.disk.failNext('read', 'EIO'),
};

test.each([
  ['is rebuilt', 5, 1],
  ['cannot read', 5, 1],
  ['is rebuilt', 3_000_000, 1],
  ['is rebuilt', 3_000_000, 3],
  ['cannot read', 3_000_000, 1],
  ['cannot read', 3_000_000, 3],
] as const)('a replica %s: a message of %i bytes, at read %i', async (end, bytes, at) => {
  const cluster = await start(1);
  const lease = await leaseIn(cluster, 1, 'x'.repeat(bytes));
  const row = followersOf(cluster, 1)[0]!;
  let reads = 0;
  row.disk.watch = (operation, _path, phase) => {
    if (operation === 'read' && phase === 'before' && ++reads === at) ends[end](row);
  };
  row.disk.lag = (operation) => (operation === 'read' ? 5 : 0);
  const answers: string[] = [];
  ask(row, lease, (answer) => answers.push(answer));
  await cluster.clock.run(5_000);
  expect(row.logs.map(({ event }) => event)).toContain('rebuilding a replica');
  expect(answers).toEqual(['there']);
});

test.each(['bytes', 'an error'])('a read outlasts a whole rebuild, and ends with %s', async (end) => {
  const cluster = await start(1);
  const lease = await leaseIn(cluster, 1, 'hello');
  const row = followersOf(cluster, 1)[0]!;
  let reads = 0;
  row.disk.lag = (operation) => (operation === 'read' && ++reads === 1 ? 3_000 : 0);
  if (end === 'an error') ends['cannot read'](row);
  const answers: string[] = [];
  ask(row, lease, (answer) => answers.push(answer));
  ends['is rebuilt'](row);
  await cluster.clock.run(10_000);
  expect(answers).toEqual(['there']);
  const rebuilds = row.logs.map(({ event }) => event).filter((event) => event.includes('rebuil'));
  expect(rebuilds).toEqual(['rebuilding a replica', 'a replica was rebuilt']);
});

test('a replica moves to a new node', async () => {
  const cluster = await start(4);
  const leases = [];
  for (const shard of [1, 2, 3, 4]) leases.push(await leaseIn(cluster, shard, 'hello'));
  const answers = new Set<string>();
  for (const row of cluster.nodes) {
    row.disk.lag = (operation) => (operation === 'read' ? 5 : 0);
    for (const lease of leases) {
      const again = () =>
        ask(row, lease, (answer) => {
          answers.add(answer);
          cluster.clock.after(0.1, again);
        });
      again();
    }
  }
  await cluster.join(1);
  const hasMoved = () =>
    cluster.nodes.some(({ logs }) => logs.some(({ event }) => event.includes('has moved to another node')));
  expect(await cluster.until(hasMoved, 60_000)).toBe(true);
  await cluster.clock.run(500);
  expect([...answers]).toEqual(['there']);
});

test('a consumer without acknowledgements gets the message between two others that it settles together', async () => {
  const cluster = await start(1, 4096);
  const row = followersOf(cluster, 1)[0]!;
  const client = new BrokerClient(createBroker(row, cluster), cluster);
  await client.declare('q');
  // Only the last one stays in memory.
  for (const body of ['a'.repeat(5_000), 'b'.repeat(5_000), 'c']) {
    client.publish('q', body);
    await cluster.clock.run(500);
  }
  let reads = 0;
  row.disk.lag = (operation) => {
    if (operation !== 'read' || ++reads !== 2) return 0;
    // The socket is full until all three can be delivered in one turn.
    client.canDeliver = false;
    cluster.clock.after(2, () => void row.cluster.rebuild(1));
    return 5;
  };
  await client.consume('q', { noAck: true });
  await cluster.clock.run(3_000);
  client.canDeliver = true;
  client.channel.deliveriesResumed();
  await cluster.clock.run(2_000);
  expect(client.bodies.map((body) => body[0])).toEqual(['a', 'b', 'c']);
});
