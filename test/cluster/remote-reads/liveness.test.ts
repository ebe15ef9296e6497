// Every read that is still wanted ends: also if the disks of other nodes are overloaded, or its group is dropped meanwhile.

import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { defaultLimits } from '../../../cluster/index.ts';
import { Answers } from '../../../cluster/remote-reads/answers.ts';
import { Asker } from '../../../cluster/streams/asker.ts';
import { BrokerClient, createBroker } from '../../support/broker-client.ts';
import { MemoryCluster, type MemoryNode } from '../../support/memory-cluster.ts';
import { consume, declareQueue } from '../../support/messages.ts';
import { rounds } from '../../support/rounds.ts';

/** No body of the tests fits into the cache. */
const log = { ...defaultLimits.log, cacheBytesMax: 4096, scrubBytesPerSecond: 0 };
const body = 'x'.repeat(5_000);
const isWanted = () => true;
const stream = { arguments: { 'x-queue-type': 'stream' } };

async function start(nodes: number, replication = 3): Promise<MemoryCluster> {
  const streams = { ...defaultLimits.streams, log };
  const cluster = new MemoryCluster(nodes, 91, { shards: 1, shardsPerNode: 0, replication, log, streams });
  await cluster.start();
  return cluster;
}

const readsTake = (milliseconds: number) => (operation: string) => (operation === 'read' ? milliseconds : 0);

/** One message in a queue or a stream, and a node without a replica that reads it. */
async function remote(kind: 'queue' | 'stream', replication: number, nodes = 4, text = body) {
  const cluster = await start(nodes, replication);
  const client = new BrokerClient(createBroker(cluster.node(2), cluster), cluster);
  await client.declare('q', kind === 'stream' ? stream : {});
  client.publish('q', text);
  const { metadata } = cluster.node(1).cluster;
  const record = metadata.queue('/', 'q')!;
  const { shard, uid } = record;
  const leases = kind === 'queue' ? consume(cluster.node(1), record, 1) : () => [];
  await cluster.clock.run(1_000);
  const hasReplica = ({ node }: MemoryNode) => metadata.replicas(shard).includes(node);
  const asker = cluster.nodes.find((row) => !hasReplica(row))!;
  const leader = cluster.leaderOf(shard)!;
  const replicas = [leader, ...cluster.nodes.filter((row) => hasReplica(row) && row !== leader)];
  const read = (done: () => void) => {
    const lease = leases()[0]!;
    if (kind === 'stream') asker.cluster.readStream(shard, uid, 0, 1_000, isWanted, (piece) => piece?.next && done());
    else asker.cluster.readMessages(shard, lease.entryIndex, [lease.ordinal], isWanted, ([view]) => view && done());
  };
  /** Begins so many reads. The result waits for their answers, and returns how many are missing. */
  const readMany = (count: number) => {
    let missing = count;
    for (let left = count; left > 0; left--) read(() => missing--);
    return (milliseconds: number) => cluster.until(() => missing === 0, milliseconds).then(() => missing);
  };
  /** Each reader asks again when it has its answer. Returns their numbers of answers. */
  const readSteadily = (readers: number) => {
    const counts = new Array<number>(readers).fill(0);
    const again = (reader: number) =>
      read(() => {
        counts[reader]!++;
        cluster.clock.after(1, () => again(reader));
      });
    for (const reader of counts.keys()) again(reader);
    return counts;
  };
  return { cluster, record, asker, replicas, readMany, readSteadily };
}

describe.each(['queue', 'stream'] as const)('a node without a replica reads a %s', (kind) => {
  test.each([
    [3, 100, 100],
    [1, kind === 'queue' ? 1_100 : rounds(300, 1_100), 3],
    [3, 2, 3_000],
  ])('from %i slow disks: %i readers keep getting answers, a read takes %i ms', async (replication, readers, lag) => {
    const { cluster, replicas, readSteadily } = await remote(kind, replication);
    for (const { disk } of replicas) disk.lag = readsTake(lag);
    const counts = readSteadily(readers);
    // Twice the time that one disk needs for three rounds.
    await cluster.until(() => counts.every((count) => count >= 3), 6 * readers * lag);
    expect(counts.filter((count) => count < 3)).toHaveLength(0);
  });

  test.each([0, 1, 2])('while replica %i stays slow, from the others as soon as they recover', async (slow) => {
    const { cluster, replicas, readMany } = await remote(kind, 3);
    for (const [at, { disk }] of replicas.entries()) disk.lag = readsTake(at === slow ? 1_000 : 7_000);
    const missingAfter = readMany(200);
    await cluster.clock.run(6_900);
    for (const [at, { disk }] of replicas.entries()) if (at !== slow) disk.lag = null;
    expect(await missingAfter(5_000)).toBe(0);
  });

  test('while one disk hangs and the next node dies, from the third at once', async () => {
    const { cluster, replicas, readMany } = await remote(kind, 3, 5);
    for (const { disk } of replicas.slice(0, 2)) disk.lag = readsTake(1e7);
    cluster.clock.after(2_300, () => cluster.kill(replicas[1]!.node));
    expect(await readMany(1)(3_000)).toBe(0);
  });

  test('through a narrow link, and does not ask again while the answer arrives', async () => {
    const { cluster, asker, replicas, readMany } = await remote(kind, 1, 4, 'x'.repeat(4_000_000));
    cluster.network.setBandwidth(`n${replicas[0]!.node}`, `n${asker.node}`, 1_200);
    const asked = kind === 'queue' ? vi.spyOn(Answers.prototype, 'query') : vi.spyOn(Asker.prototype, 'askNode');
    onTestFinished(() => asked.mockRestore());
    const missingAfter = readMany(1);
    expect([await missingAfter(3_000), await missingAfter(1_000)]).toEqual([1, 0]);
    expect(asked.mock.calls.filter((call) => kind === 'queue' || call[2]?.kind === 'read')).toHaveLength(1);
  });

  test('while one disk hangs, from a node as soon as it is back', async () => {
    const { cluster, replicas, readMany } = await remote(kind, 3, 5);
    replicas[0]!.disk.lag = readsTake(1e7);
    for (const { node } of replicas.slice(1)) cluster.kill(node);
    await cluster.clock.run(1_000);
    const missingAfter = readMany(1);
    await cluster.clock.run(32_000);
    await cluster.restart(replicas[1]!.node);
    expect(await missingAfter(5_000)).toBe(0);
  });
});

test('a question that waits in the line of a slow disk is not repeated there', async () => {
  const { replicas, readMany } = await remote('queue', 1);
  const { disk } = replicas[0]!;
  disk.lag = readsTake(100);
  const before = disk.counts.read;
  expect(await readMany(100)(11_000)).toBe(0);
  await readMany(1)(60_000);
  expect(disk.counts.read - before).toBe(101);
});

describe('the state of a queue on other nodes', () => {
  const latestOf = async ({ cluster, record, asker }: Awaited<ReturnType<typeof remote>>, milliseconds: number) => {
    const answers: unknown[] = [];
    asker.cluster.latestQueueStatus({}, record.shard, record.uid, (status, isKnown) =>
      answers.push({ consumers: status?.consumers, isKnown }),
    );
    await cluster.until(() => answers.length > 0, milliseconds);
    return answers;
  };

  test('does not wait for their disks', async () => {
    const world = await remote('queue', 3);
    for (const { disk } of world.replicas) disk.lag = readsTake(100);
    world.readSteadily(300);
    await world.cluster.clock.run(7_000);
    expect(await latestOf(world, 500)).toEqual([{ consumers: 1, isKnown: true }]);
  });

  test('is unknown if none answers: the queue does not count as deleted', async () => {
    const world = await remote('queue', 3);
    const query = vi.spyOn(Answers.prototype, 'query').mockReturnValue(true);
    onTestFinished(() => query.mockRestore());
    expect(await latestOf(world, 30_000)).toEqual([{ consumers: undefined, isKnown: false }]);
  });
});

describe('a group is dropped', () => {
  /** The queue `old` is the last one in group 2, which is sealed; `other` is in group 1. Reads take longer than the drop. */
  async function sealed() {
    const cluster = await start(3);
    const row = cluster.node(1);
    const { metadata } = row.cluster;
    await declareQueue(cluster, 1, 'other');
    const groups = [{ kind: 'queues' as const, voters: [1, 2, 3], leader: 2 }];
    row.cluster.changeMetadata({ kind: 'makeGroups', after: 1, groups }, () => {});
    expect(await cluster.until(() => metadata.placement(2)?.state === 'open', 30_000)).toBe(true);
    const { uid } = await declareQueue(cluster, 1, 'old', {}, { near: [2] });
    expect(await cluster.until(() => metadata.placement(2)?.state === 'sealed', 30_000)).toBe(true);
    const client = new BrokerClient(createBroker(row, cluster), cluster);
    for (const queue of ['old', 'old', 'other']) {
      client.publish(queue, `${queue} ${body}`);
      await cluster.clock.run(500);
    }
    row.disk.lag = readsTake(4_000);
    const drop = async () => {
      await cluster.clock.run(50);
      cluster.node(2).cluster.changeMetadata({ kind: 'deleteQueue', uid }, () => {});
      expect(await cluster.until(() => metadata.isDropped(2), 3_000)).toBe(true);
      await cluster.clock.run(10_000);
    };
    return { cluster, client, drop };
  }

  test('during the reads of a consumer: its channel goes on with another queue', async () => {
    const { cluster, client, drop } = await sealed();
    await client.consume('old');
    await drop();
    await client.consume('other');
    await cluster.clock.run(10_000);
    expect(client.bodies.map((text) => text.split(' ')[0])).toEqual(['other']);
  });

  test('during the read of a get: it is answered', async () => {
    const { client, drop } = await sealed();
    let answers = 0;
    client.channel.get('old', true, () => answers++);
    await drop();
    expect(answers).toBe(1);
  });

  test('before a read of its stream: that is deleted', async () => {
    const cluster = await start(3);
    const { cluster: warren } = cluster.node(1);
    await new BrokerClient(createBroker(cluster.node(1), cluster), cluster).declare('s', stream);
    const { shard: group, uid } = warren.metadata.queue('/', 's')!;
    warren.changeMetadata({ kind: 'deleteQueue', uid }, () => {});
    await cluster.clock.run(500);
    for (const kind of ['sealGroup', 'closeGroup'] as const) warren.changeMetadata({ kind, group }, () => {});
    expect(await cluster.until(() => warren.metadata.isDropped(group), 30_000)).toBe(true);
    await cluster.clock.run(2_000);
    const answers: unknown[] = [];
    warren.readStream(group, uid, 0, 1_000, isWanted, (answer) => answers.push(answer));
    await cluster.clock.run(1_000);
    expect(answers).toEqual([null]);
  });
});

test('the latest status of a queue in the memory of a silent node is answered when that is fenced', async () => {
  const cluster = await start(3);
  await new BrokerClient(createBroker(cluster.node(3), cluster), cluster).declare('q', { durable: false });
  const asker = cluster.node(1).cluster;
  const { shard, uid } = asker.metadata.queue('/', 'q')!;
  cluster.pause(3);
  let open = 0;
  for (let i = 0; i < 600 && asker.metadata.queueByUid(uid) !== undefined; i++) {
    open++;
    asker.latestQueueStatus({}, shard, uid, () => open--);
    await cluster.clock.run(100);
  }
  await cluster.clock.run(60_000);
  expect([asker.metadata.queueByUid(uid), open]).toEqual([undefined, 0]);
});
