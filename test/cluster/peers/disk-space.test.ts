// Free space on a cluster's disks: publishers pause before it is used up, everything else continues, and a disk that is full anyway loses nothing.

import { describe, expect, test } from 'vitest';
import { defaultLimits } from '../../../cluster/index.ts';
import { roomOf } from '../../../cluster/peers/disk-space.ts';
import { BrokerClient, createBroker } from '../../support/broker-client.ts';
import { MemoryCluster, type MemoryNode, statusOf } from '../../support/memory-cluster.ts';
import { consume, declareQueue, Publisher } from '../../support/messages.ts';

const mib = 1024 * 1024;
const limits = { freeBytesMin: mib, reserveBytes: mib / 4, checkMilliseconds: 200 };
const diskBytes = 20 * mib;

async function started(seed: number) {
  const cluster = new MemoryCluster(3, seed, { shards: 1, disk: limits });
  await cluster.start();
  return cluster;
}

/** Leaves this much free space on the disk of a node. */
function leave({ disk }: MemoryNode, bytes: number) {
  disk.put('filler', null);
  disk.capacity = diskBytes;
  disk.put('filler', Buffer.alloc(diskBytes - disk.usedBytes() - bytes));
}

test('room: both bounds are at most a part of a small disk, and end only when there is clearly more space', () => {
  const room = (free: number, before: 'ok' | 'low' | 'full', total = 1000) =>
    roomOf({ free: free * mib, total: total * mib }, limits, before);
  expect([1, 0.9, 0.25, 0.2].map((free) => room(free, 'ok'))).toEqual(['ok', 'low', 'low', 'full']);
  expect([1.1, 1.125].map((free) => room(free, 'low'))).toEqual(['low', 'ok']);
  expect([0.28, 0.29].map((free) => room(free, 'full'))).toEqual(['full', 'low']);
  expect([0.5, 0.4, 0.1, 0.09].map((free) => room(free, 'ok', 5))).toEqual(['ok', 'low', 'low', 'full']);
});

describe('a disk with little free space', () => {
  test('on any node pauses and notifies the publishers of all nodes; they resume when there is room again', async () => {
    const cluster = await started(980);
    const brokers = cluster.nodes.map((row) => createBroker(row, cluster));
    const clients = brokers.map((broker) => new BrokerClient(broker, cluster));
    await clients[0]!.declare('q');
    leave(cluster.node(2), 10 * mib);
    await cluster.clock.run(500);
    expect(clients[2]!.publish('q', 'a').answer).toBe('routed');
    expect(await cluster.until(() => clients[2]!.confirmed.length === 1, 2_000)).toBe(true);
    expect(clients[2]!.paused).toBe(false);
    leave(cluster.node(2), mib / 2);
    expect(await cluster.until(() => cluster.nodes.every((row) => row.cluster.alarm !== null), 3_000)).toBe(true);
    expect(cluster.node(1).cluster.alarm).toBe('low on disk space: node n2');
    expect(cluster.node(2).cluster.status().disk.room).toBe('low');
    // Clients that do not publish get no notification.
    expect(clients.map(({ paused, blocked }) => [paused, blocked])).toEqual([
      [false, null],
      [false, null],
      [false, null],
    ]);
    for (const client of clients) client.publish('q', 'b');
    for (const { paused, blocked } of clients) expect([paused, blocked]).toEqual([true, 'low on disk space: node n2']);
    // These messages wait, or connections that publish once would fill the disk. All else continues: deliveries, acknowledgements, declarations, logins.
    const reader = new BrokerClient(brokers[2]!, cluster);
    await reader.consume('q');
    expect(await cluster.until(() => reader.delivered.length === 1, 2_000)).toBe(true);
    reader.acceptAll();
    await reader.declare('another');
    expect(
      await cluster.until(
        () => statusOf(cluster.node(1), cluster.node(1).cluster.metadata.queue('/', 'q')!)?.unsettled === 0,
        2_000,
      ),
    ).toBe(true);
    expect([reader.paused, reader.blocked, reader.bodies]).toEqual([false, null, ['a']]);
    leave(cluster.node(2), 10 * mib);
    expect(await cluster.until(() => cluster.nodes.every((row) => row.cluster.alarm === null), 3_000)).toBe(true);
    for (const { paused, blocked } of clients) expect([paused, blocked]).toEqual([false, null]);
    expect(await cluster.until(() => reader.delivered.length === 4, 2_000)).toBe(true);
    expect(clients.map(({ confirmed }) => confirmed)).toEqual([[1], [1], [1, 2]]);
  });

  test('of a dead node does not pause publishers', async () => {
    const cluster = await started(981);
    leave(cluster.node(2), mib / 2);
    expect(await cluster.until(() => cluster.node(1).cluster.alarm !== null, 3_000)).toBe(true);
    cluster.kill(2);
    expect(await cluster.until(() => cluster.node(1).cluster.alarm === null, 10_000)).toBe(true);
  });
});

test('that is small and fills between two checks pauses publishers before it is full', async () => {
  const disk = { freeBytesMin: 4 * mib, reserveBytes: mib, checkMilliseconds: 3_000 };
  const cluster = new MemoryCluster(1, 986, { shards: 1, disk });
  await cluster.start();
  cluster.node(1).disk.capacity = 30 * mib;
  const client = new BrokerClient(createBroker(cluster.node(1), cluster), cluster);
  await client.declare('q');
  const total = () => cluster.node(1).cluster.status().disk.total;
  expect(await cluster.until(() => total() === 30 * mib, 5_000)).toBe(true);
  let published = 0;
  for (; !client.paused && published < 400; published++) {
    client.publish('q', 'x'.repeat(100_000));
    await cluster.clock.run(1);
  }
  expect(client.blocked).toBe('low on disk space: node n1');
  expect(published).toBeLessThan(400);
  expect(await cluster.until(() => client.confirmed.length >= published - 1, 10_000)).toBe(true);
  expect(cluster.node(1).fatal).toBeNull();
});

describe('a disk that is full', () => {
  test('takes no messages, but acknowledgements and declarations; then everything that waited is confirmed', async () => {
    const cluster = await started(982);
    const queue = await declareQueue(cluster, 1, 'q');
    const publisher = new Publisher();
    for (let i = 0; i < 10; i++) publisher.publish(cluster.node(1), queue);
    const leases = consume(cluster.node(3), queue, 7);
    expect(await cluster.until(() => leases().length === 10, 3_000)).toBe(true);
    leave(cluster.node(2), mib / 8);
    expect(await cluster.until(() => cluster.nodes.every((row) => row.cluster.alarm !== null), 3_000)).toBe(true);
    publisher.publish(cluster.node(1), queue);
    await cluster.clock.run(2_000);
    expect(publisher.confirmedTags.size).toBe(10);
    cluster.node(3).cluster.pipe(queue.shard).settle(1, 0, 7, 1, 10);
    expect(await cluster.until(() => statusOf(cluster.node(2), queue)?.unsettled === 0, 2_000)).toBe(true);
    await declareQueue(cluster, 3, 'another');
    leave(cluster.node(2), 10 * mib);
    expect(await cluster.until(() => publisher.confirmedTags.size === 11, 5_000)).toBe(true);
    expect(cluster.nodes.every((row) => row.fatal === null)).toBe(true);
  });

  test.each([
    ['a large message', 1, 12 * mib],
    ['a backlog of small messages', 1_200, 10_000],
  ])('lets a consumer on the same node empty its queue while %s is on its way', async (_what, count, bytes) => {
    const cluster = await started(984);
    const [node, full] = cluster.nodes.filter((row) => row !== cluster.leaderOf(1)) as [MemoryNode, MemoryNode];
    const broker = createBroker(node, cluster);
    const [publisher, worker] = [new BrokerClient(broker, cluster), new BrokerClient(broker, cluster)];
    for (const name of ['jobs', 'bulk']) await publisher.declare(name);
    for (let i = 0; i < 20; i++) publisher.publish('jobs', 'job');
    await cluster.clock.run(500);
    // The pipe has the messages before its node knows that the disk is full.
    const [bulk, jobs] = ['bulk', 'jobs'].map((name) => node.cluster.metadata.queue('/', name)!);
    const writer = new Publisher();
    leave(full, mib / 8);
    cluster.pause(node.node);
    for (let i = 0; i < count; i++) writer.publish(node, bulk!, 'x'.repeat(bytes));
    await cluster.clock.run(300);
    cluster.resume(node.node);
    expect(await cluster.until(() => node.cluster.alarm !== null, 3_000)).toBe(true);
    await cluster.clock.run(1_000);
    for (let i = 0; i < 20; i++) expect(await worker.get('jobs', true)).not.toBeNull();
    expect([statusOf(node, jobs!)!.ready, writer.confirmedTags.size < count]).toEqual([0, true]);
    full.disk.capacity = Number.POSITIVE_INFINITY;
    expect(await cluster.until(() => writer.confirmedTags.size === count, 10_000)).toBe(true);
  });

  test('to the last byte makes its node wait, which resumes when there is room, with all confirmed messages', async () => {
    const cluster = new MemoryCluster(3, 983, {
      shards: 1,
      disk: { ...defaultLimits.disk, reserveBytes: 1, freeBytesMin: 1 },
    });
    await cluster.start();
    const queue = await declareQueue(cluster, 1, 'q');
    const publisher = new Publisher();
    const victim = cluster.leaderOf(queue.shard)!;
    const other = cluster.nodes.find((row) => row !== victim)!;
    victim.disk.capacity = victim.disk.usedBytes() + 20_000;
    for (let i = 0; i < 100; i++) {
      publisher.publish(other, queue, 'x'.repeat(2000));
      await cluster.clock.run(10);
    }
    await cluster.clock.run(3_000);
    expect(publisher.confirmedTags.size).toBeLessThan(100);
    expect(victim.cluster.status().disk.room).toBe('full');
    victim.disk.capacity = Number.POSITIVE_INFINITY;
    expect(await cluster.until(() => publisher.confirmedTags.size === 100, 10_000)).toBe(true);
    expect(victim.fatal).toBeNull();
    const well = () => victim.cluster.isReady && victim.cluster.status().groups.every(({ halted }) => halted === null);
    expect(await cluster.until(well, 10_000)).toBe(true);
    cluster.crash(other.node);
    const leases = consume(victim, queue, 9);
    expect(await cluster.until(() => leases().length === 100, 10_000)).toBe(true);
  });
});

test('an error of fdatasync ends the process, and nothing is retried', async () => {
  const cluster = await started(984);
  const queue = await declareQueue(cluster, 1, 'q');
  const victim = cluster.node(2);
  victim.disk.failNext('sync', 'EIO');
  const publisher = new Publisher();
  publisher.publish(cluster.node(1), queue);
  expect(await cluster.until(() => victim.fatal !== null, 3_000)).toBe(true);
  const { write, sync } = victim.disk.counts;
  await cluster.clock.run(1_000);
  expect(victim.disk.counts).toMatchObject({ write, sync });
  cluster.kill(2);
  expect(await cluster.until(() => publisher.confirmedTags.size === 1, 5_000)).toBe(true);
});

test("a hanging disk ends its node's leaderships in less than three seconds", async () => {
  const cluster = await started(985);
  const queue = await declareQueue(cluster, 1, 'q');
  const victim = cluster.leaderOf(queue.shard)!;
  const other = cluster.nodes.find((row) => row !== victim)!;
  victim.disk.stalled = true;
  const publisher = new Publisher();
  publisher.publish(other, queue);
  const began = cluster.clock.now();
  const another = () =>
    cluster.nodes.some(
      (row) =>
        row !== victim &&
        row.cluster.status().groups.some(({ group, role }) => group === queue.shard && role === 'leader'),
    );
  expect(await cluster.until(another, 5_000)).toBe(true);
  expect(cluster.clock.now() - began).toBeLessThan(3_000);
});
