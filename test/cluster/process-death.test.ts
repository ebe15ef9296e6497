// How soon a node is fenced after its process died, and that no other state looks like that: only a refused connection is a sign, and two nodes must
// see it.

import { describe, expect, test } from 'vitest';
import { Peers } from '../../cluster/peers/peers.ts';
import type { NodeStatus } from '../../cluster/peers/wire.ts';
import { MemoryCluster, type MemoryNode } from '../support/memory-cluster.ts';

const started = async (seed: number, limits = {}, nodes = 3) => {
  const cluster = new MemoryCluster(nodes, seed, { shards: 3, ...limits });
  await cluster.start();
  await cluster.clock.run(1_500);
  return cluster;
};
const isFenced = (row: MemoryNode, node: number) =>
  [...row.cluster.metadata.nodes()].some((record) => record.node === node && record.fencedTo >= record.incarnation);
const all = (cluster: MemoryCluster) => cluster.nodes.filter(({ alive }) => alive);

describe('a node whose process was killed', () => {
  test('is fenced within half a second, whether or not it led the metadata', async () => {
    for (let seed = 300; seed < 306; seed++) {
      const cluster = await started(seed);
      const leader = cluster.leaderOf(0)!.node;
      const killed = seed % 2 === 0 ? leader : (leader % 3) + 1;
      cluster.kill(killed);
      expect(await cluster.until(() => all(cluster).every((row) => isFenced(row, killed)), 500)).toBe(true);
    }
  });

  test('is fenced as soon in a cluster of five', async () => {
    const cluster = await started(310, {}, 5);
    cluster.kill(2);
    expect(await cluster.until(() => all(cluster).every((row) => isFenced(row, 2)), 500)).toBe(true);
  });

  test('restarts under a later incarnation, which stays', async () => {
    const cluster = await started(311);
    cluster.kill(2);
    await cluster.clock.run(100);
    await cluster.restart(2);
    expect(await cluster.until(() => cluster.node(2).cluster.isReady, 5_000)).toBe(true);
    await cluster.clock.run(3_000);
    expect(all(cluster).map((row) => isFenced(row, 2))).toEqual([false, false, false]);
    expect(cluster.node(2).feed.fencedCount).toBe(0);
  });
});

describe('a living node is not fenced before its timeout', () => {
  const cutOff = (how: 'drop' | 'reset') => (cluster: MemoryCluster) => {
    for (const node of [1, 3]) cluster.network.partition('n2', `n${node}`, how);
  };
  /** Puts node 2 behind a proxy that refuses connections. The node's own frames are stopped too, or others would hear it. */
  const behindProxy = ({ network }: MemoryCluster) => {
    network.refuse('n2', true);
    for (const node of [1, 3]) {
      network.cut('n2', `n${node}`, 'reset');
      network.heal('n2', `n${node}`);
    }
    network.refuse('n1', true);
    network.refuse('n3', true);
  };
  const troubles: readonly (readonly [string, (cluster: MemoryCluster) => void])[] = [
    ['paused', (cluster) => cluster.pause(2)],
    ['cut off in silence', cutOff('drop')],
    ['cut off with resets', cutOff('reset')],
    ['behind a proxy that resets connections', behindProxy],
  ];
  test.each(troubles)('when it is %s', async (_name, begin) => {
    const cluster = await started(320);
    begin(cluster);
    await cluster.clock.run(4_000);
    expect(all(cluster).map((row) => isFenced(row, 2))).toEqual([false, false, false]);
    expect(await cluster.until(() => isFenced(cluster.node(1), 2), 3_000)).toBe(true);
  });

  test('when a firewall refuses it to one node, and did so to another one some seconds before', async () => {
    const cluster = await started(322, { nodeDeadMilliseconds: 60_000 });
    const { network } = cluster;
    const leader = cluster.leaderOf(0)!.node;
    const [living = 0, earlier = 0] = [1, 2, 3].filter((node) => node !== leader);
    const [livingPlace, earlierPlace] = [`n${living}`, `n${earlier}`];
    network.partition(earlierPlace, livingPlace, 'refuse');
    network.cut(livingPlace, `n${leader}`, 'drop');
    await cluster.clock.run(2_000);
    network.partition(earlierPlace, livingPlace, 'drop');
    await cluster.clock.run(7_000);
    network.cut(`n${leader}`, livingPlace, 'refuse');
    await cluster.clock.run(7_000);
    expect(isFenced(cluster.node(leader), living)).toBe(false);
  });

  test('when its machine has no power', async () => {
    const cluster = await started(321);
    cluster.crash(2);
    await cluster.clock.run(4_000);
    expect(isFenced(cluster.node(1), 2)).toBe(false);
  });
});

describe('the exclusive queues of a killed process', () => {
  test('can be declared elsewhere under the same name', async () => {
    const cluster = await started(330);
    const home = { node: 2, incarnation: cluster.node(2).cluster.incarnation };
    const exclusive = { ...home, connection: 1 };
    const queue = { vhost: '/', name: 'mine', durable: false, autoDelete: false, arguments: {}, exclusive, home };
    let isDeclared = false;
    cluster.node(2).cluster.changeMetadata({ kind: 'declareQueue', ...queue }, (result) => {
      isDeclared = result !== null;
    });
    expect(await cluster.until(() => isDeclared, 1_000)).toBe(true);
    cluster.kill(2);
    const { metadata } = cluster.node(1).cluster;
    expect(metadata.queue('/', 'mine')).toBeDefined();
    expect(await cluster.until(() => metadata.queue('/', 'mine') === undefined, 500)).toBe(true);
  });
});

describe('the sign of a dead process', () => {
  const told = { sequence: 1, refusals: new Map([[2, 5]]) } as unknown as NodeStatus;

  test('is a second refusal in a row, and of the same incarnation', () => {
    const peers = new Peers([2], 50);
    expect(peers.dialRefused(2, 5)).toBe(false);
    expect(peers.get(2)!.refused).toBe(0);
    // A later process opened meanwhile: the connection attempt may have begun before.
    expect(peers.dialRefused(2, 6)).toBe(false);
    expect(peers.dialRefused(2, 6)).toBe(true);
    expect(peers.get(2)!.refused).toBe(6);
    expect(peers.dialRefused(2, 6)).toBe(false);
    peers.heard(2, 5, false);
    expect(peers.get(2)!.refused).toBe(0);
    expect(peers.dialRefused(2, 6)).toBe(false);
  });

  test('is ignored if no incarnation is open', () => {
    const peers = new Peers([2], 50);
    for (let i = 0; i < 3; i++) expect(peers.dialRefused(2, 0)).toBe(false);
  });

  test('counts for those that see it, and that are heard', () => {
    const peers = new Peers([2, 3, 4], 50);
    for (const node of [3, 4]) peers.heard(node, 1, true);
    const witnesses = () => peers.witnessesOf(2, 5, 200, 1);
    peers.dialRefused(2, 5);
    peers.dialRefused(2, 5);
    expect(witnesses()).toEqual([1]);
    peers.received(3, told);
    expect(witnesses()).toEqual([1, 3]);
    expect(peers.witnessesOf(2, 6, 200, 1)).toEqual([]);
    for (let tick = 0; tick < 5; tick++) peers.tick();
    expect(witnesses()).toEqual([1]);
    peers.heard(3, 1, true);
    expect(witnesses()).toEqual([1, 3]);
    peers.heard(2, 4, true);
    expect(witnesses()).toEqual([3]);
    peers.received(4, told);
    peers.heard(4, 1, true);
    expect(witnesses()).toEqual([3, 4]);
  });
});
