// A restarted node serves no clients before its replicas have caught up, because it answers from them.

import { afterEach, describe, expect, test } from 'vitest';
import { defaultLimits, type QueueRecord } from '../../cluster/index.ts';
import { Store } from '../../cluster/log/store.ts';
import { readinessOf } from '../../node/observe/health.ts';
import { followersOf, groupOf } from '../support/machines.ts';
import { MemoryCluster, type MemoryNode } from '../support/memory-cluster.ts';
import { declareQueue, Publisher } from '../support/messages.ts';

const { read } = Store.prototype;
afterEach(() => {
  Store.prototype.read = read;
});

/** A follower that was killed and restarts with a disk that reads the queue's entries slowly; it lacks the entries up to `missed`. */
async function comesBack(seed: number, readMilliseconds: number, catchUpMilliseconds: number) {
  const cluster = new MemoryCluster(3, seed, { shards: 1, applyBytesPerTurn: 1, catchUpMilliseconds });
  await cluster.start();
  const queue = await declareQueue(cluster, 1, 'q');
  const leader = cluster.leaderOf(queue.shard)!;
  const late = followersOf(cluster, queue.shard)[0]!;
  await publish(cluster, leader, queue, 200);
  cluster.kill(late.node);
  await publish(cluster, leader, queue, 200);
  Store.prototype.read = function (this: Store, group, first, last, bytesMax, done) {
    read.call(this, group, first, last, bytesMax, (error, entries) => {
      if (group !== queue.shard) return done(error, entries);
      cluster.clock.after(readMilliseconds, () => done(error, entries));
    });
  };
  const missed = groupOf(leader, queue.shard).applied;
  const from = cluster.clock.now();
  await cluster.restart(late.node);
  return { cluster, late, missed, from, shard: queue.shard };
}

async function publish(
  cluster: MemoryCluster,
  row: MemoryNode,
  queue: QueueRecord,
  count: number,
  body?: string,
): Promise<void> {
  const publisher = new Publisher();
  for (let i = 0; i < count; i++) publisher.publish(row, queue, body);
  expect(await cluster.until(() => publisher.confirmedTags.size === count, 10_000)).toBe(true);
}

describe('a node that restarts', () => {
  test('is ready when its replicas have applied the entries committed without it', async () => {
    const { cluster, late, missed, from, shard } = await comesBack(61, 800, 60_000);
    expect(await cluster.until(() => late.cluster.isReady, 20_000)).toBe(true);
    expect(groupOf(late, shard).applied).toBeGreaterThanOrEqual(missed);
    expect(cluster.clock.now() - from).toBeGreaterThan(800);
    await publish(cluster, late, late.cluster.metadata.queue('/', 'q')!, 1);
  });

  test('waits for them no longer than its limit', async () => {
    const { cluster, late, missed, from, shard } = await comesBack(62, 5_000, 300);
    expect(await cluster.until(() => late.cluster.isReady, 4_000)).toBe(true);
    expect(groupOf(late, shard).applied).toBeLessThan(missed);
    expect(cluster.clock.now() - from).toBeGreaterThanOrEqual(300);
  });

  test.each([
    ['entries', {}],
    ['a snapshot', { snapshotEveryEntries: 15 }],
  ])('tells load balancers to wait while it serves clients and still gets %s', async (_, limits) => {
    const log = { ...defaultLimits.log, cacheBytesMax: 1_000_000 };
    const cluster = new MemoryCluster(3, 64, { log, shards: 1, catchUpMilliseconds: 0, ...limits });
    await cluster.start();
    const queue = await declareQueue(cluster, 1, 'q');
    const [leader, late] = [cluster.leaderOf(queue.shard)!, followersOf(cluster, queue.shard)[0]!];
    cluster.kill(late.node);
    for (let round = 0; round < 60; round++) await publish(cluster, leader, queue, 1, 'x'.repeat(100_000));
    const { applied, snapshotIndex } = groupOf(leader, queue.shard);
    const missed = snapshotIndex || applied;
    Store.prototype.read = function (this: Store, group, first, last, bytesMax, done) {
      const delay = group === queue.shard ? 300 : 0;
      read.call(this, group, first, last, bytesMax, (...result) => cluster.clock.after(delay, () => done(...result)));
    };
    await cluster.restart(late.node);
    const readiness = () => readinessOf('running', late.cluster.status());
    const isLed = () => late.cluster.isReady && groupOf(late, queue.shard).leader !== 0;
    expect(await cluster.until(isLed, 20_000)).toBe(true);
    expect(readiness().reasons).toEqual(['shard-1 is catching up on this node']);
    expect(await cluster.until(() => readiness().status === 'ok', 120_000)).toBe(true);
    expect(groupOf(late, queue.shard).applied).toBeGreaterThanOrEqual(missed);
  });

  test('gets the leaderships that it should have after it has served for a while', async () => {
    const cluster = new MemoryCluster(3, 63, { shards: 3, leadAfterMilliseconds: 4_000 });
    await cluster.start();
    const late = cluster.node(1);
    expect(cluster.leaderOf(1)).toBe(late);
    cluster.kill(1);
    expect(await cluster.until(() => cluster.leaderOf(1) !== undefined, 5_000)).toBe(true);
    await cluster.restart(1);
    expect(await cluster.until(() => late.cluster.isReady, 5_000)).toBe(true);
    const readyAt = cluster.clock.now();
    expect(await cluster.until(() => cluster.leaderOf(1) === late, 10_000)).toBe(true);
    expect(cluster.clock.now() - readyAt).toBeGreaterThan(4_000);
  });
});
