// Every read that is still wanted ends: also if the disks of other nodes are overloaded, or its group is dropped meanwhile.

import { describe, expect, test } from 'vitest';
import { defaultLimits } from '../../../cluster/index.ts';
import { BrokerClient, createBroker } from '../../support/broker-client.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { consume, declareQueue, Publisher } from '../../support/messages.ts';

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

describe('a node without a replica gets all its answers from slow disks', () => {
  const loads = [
    [3, 300, 100],
    [1, 1_200, 10],
    [3, 2, 3_000],
  ];
  /** Returns the node without a replica. */
  function slowDown(cluster: MemoryCluster, group: number, milliseconds: number) {
    for (const { disk } of cluster.nodes) disk.lag = (operation) => (operation === 'read' ? milliseconds : 0);
    return cluster.nodes.find(({ node, cluster: { metadata } }) => !metadata.replicas(group).includes(node))!.cluster;
  }

  test.each(loads)('%i replicas, %i reads of messages, %i ms each', async (replication, count, milliseconds) => {
    const cluster = await start(4, replication);
    const queue = await declareQueue(cluster, 1, 'q');
    new Publisher().publish(cluster.node(1), queue, body);
    const leases = consume(cluster.node(1), queue, 1);
    await cluster.clock.run(1_000);
    const { shard, entryIndex, ordinal } = leases()[0]!;
    const asker = slowDown(cluster, shard, milliseconds);
    let answers = 0;
    for (let left = count; left > 0; left--)
      asker.readMessages(shard, entryIndex, [ordinal], isWanted, ([view]) => view && answers++);
    await cluster.until(() => answers === count, 90_000);
    expect(answers).toBe(count);
  });

  test.each(loads)('%i replicas, %i reads of a stream, %i ms each', async (replication, count, milliseconds) => {
    const cluster = await start(4, replication);
    const client = new BrokerClient(createBroker(cluster.node(1), cluster), cluster);
    await client.declare('s', stream);
    client.publish('s', body);
    await cluster.clock.run(1_000);
    const { shard, uid } = cluster.node(1).cluster.metadata.queue('/', 's')!;
    const asker = slowDown(cluster, shard, milliseconds);
    let answers = 0;
    for (let left = count; left > 0; left--)
      asker.readStream(shard, uid, 0, 1_000, isWanted, (piece) => piece?.next === 1 && answers++);
    await cluster.until(() => answers === count, 90_000);
    expect(answers).toBe(count);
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
    row.disk.lag = (operation) => (operation === 'read' ? 4_000 : 0);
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
