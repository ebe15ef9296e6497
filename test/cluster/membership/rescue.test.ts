// Most nodes are lost for good: one that is left goes on alone and gives out what it has.

import { expect, test } from 'vitest';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { consume, declareQueue, Publisher, readMessage } from '../../support/messages.ts';

const shards = 3;

test('a node that is left gives out all confirmed messages that it has, and stays apart from nodes that come back', async () => {
  const cluster = new MemoryCluster(3, 41, { shards });
  await cluster.start();
  const queues = [];
  for (let i = 0; i < shards; i++) queues.push(await declareQueue(cluster, 1 + i, `q${i}`));
  const publisher = new Publisher();
  for (let i = 0; i < 10; i++) for (const queue of queues) publisher.publish(cluster.node(2), queue);
  expect(await cluster.until(() => publisher.confirmedTags.size === 10 * shards, 10_000)).toBe(true);
  // A consumer of a lost node holds some of the messages.
  const held = consume(cluster.node(3), queues[0]!, 800);
  expect(await cluster.until(() => held().length > 0, 10_000)).toBe(true);
  await cluster.clock.run(1_000);
  for (const node of [1, 2, 3]) cluster.crash(node);

  const left = cluster.node(1);
  await cluster.restart(1);
  expect(await cluster.until(() => left.cluster.isReady, 20_000), 'no majority').toBe(false);
  cluster.kill(1);
  left.isRescue = true;
  // The node must serve alone after a second start, too.
  for (let start = 0; start < 2; start++) {
    await cluster.restart(1);
    expect(await cluster.until(() => left.cluster.isReady && left.cluster.isFresh, 20_000), 'it is ready').toBe(true);
    if (start === 0) cluster.crash(1);
  }
  const bodies: string[] = [];
  for (const [i, queue] of queues.entries()) {
    const leases = consume(left, queue, 900 + i);
    expect(await cluster.until(() => leases().length >= 10, 20_000), queue.name).toBe(true);
    for (const lease of leases()) bodies.push((await readMessage(cluster, left, lease)).body);
  }
  expect(new Set(bodies)).toEqual(new Set([...publisher.confirmedTags].map(String)));

  // The other nodes were not lost after all: they are a majority, and go on without the rescued one.
  const terms = () => left.cluster.status().groups.map(({ role }) => role);
  for (const node of [2, 3]) await cluster.restart(node);
  expect(await cluster.until(() => cluster.node(2).cluster.isReady, 20_000)).toBe(true);
  await cluster.clock.run(5_000);
  left.cluster.isolate(false);
  await cluster.clock.run(5_000);
  expect(new Set(terms())).toEqual(new Set(['leader']));
  expect(cluster.node(2).cluster.status().nodes[0]!.up).toBe(false);
  for (const row of cluster.nodes) expect(row.fatal).toBeNull();
});
