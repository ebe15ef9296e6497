// Nodes with several processes, each a member with a log of its own: they join, die together, are cut off together, and leave.

import { describe, expect, test } from 'vitest';
import { areApart, nodeNamesOf, nodesOf } from '../../cluster/machine/metadata/processes.ts';
import type { ClusterLimits } from '../../cluster/options.ts';
import { MemoryCluster, type MemoryNode } from '../support/memory-cluster.ts';

/** Nodes with as many processes as given. The members of node 1 and so on, first processes first. */
async function started(seed: number, processes: readonly number[], limits: Partial<ClusterLimits> = {}) {
  const cluster = new MemoryCluster(processes.length, seed, { shards: 6, ...limits });
  await cluster.start();
  const { metadata } = cluster.node(1).cluster;
  expect(await cluster.until(() => metadata.machineVersion >= 11, 5_000)).toBe(true);
  const members = processes.map((_, i) => [i + 1]);
  for (const [i, count] of processes.entries())
    for (let position = 2; position <= count; position++)
      members[i]!.push((await cluster.addProcess(i + 1, position)) as number);
  expect(await cluster.until(() => isSettled(cluster), 60_000)).toBe(true);
  await cluster.clock.run(1_000);
  return { cluster, members };
}

const all = (cluster: MemoryCluster) => cluster.nodes.filter(({ alive }) => alive);

function isSettled(cluster: MemoryCluster): boolean {
  const { metadata } = all(cluster)[0]!.cluster;
  const areMembers = [...metadata.members()].every(({ state }) => state === 'member' || state === 'gone');
  const loads = new Map<number, number>();
  for (const [, { voters, target }] of metadata.placements()) {
    if (target !== null) return false;
    for (const node of voters) loads.set(node, (loads.get(node) ?? 0) + 1);
  }
  const members = [...metadata.members()].filter(({ state }) => state === 'member');
  return areMembers && all(cluster).every((row) => row.cluster.isReady) && loads.size === members.length;
}

const recordOf = (row: MemoryNode, node: number) =>
  [...row.cluster.metadata.nodes()].find((record) => record.node === node)!;
const isFenced = (row: MemoryNode, node: number) => recordOf(row, node).fencedTo >= recordOf(row, node).incarnation;

describe('the processes of a node', () => {
  test('share its replicas and leaderships, and no group is twice on a node', async () => {
    const { cluster, members } = await started(700, [2, 2, 2]);
    const { metadata } = cluster.node(1).cluster;
    expect(members).toEqual([
      [1, 4],
      [2, 5],
      [3, 6],
    ]);
    for (const [, { voters }] of metadata.placements()) {
      expect(voters).toHaveLength(3);
      expect(areApart(nodesOf(metadata), voters)).toBe(true);
    }
    expect([...metadata.replicas(0)].sort()).toEqual([1, 2, 3]);
    const leads = (row: MemoryNode) => row.cluster.ledShards().length > 0 || cluster.leaderOf(0) === row;
    expect(await cluster.until(() => all(cluster).every(leads), 10_000)).toBe(true);
  });

  test('are fenced soon when all of them die, and hold up declarations no longer than one would', async () => {
    for (let seed = 710; seed < 714; seed++) {
      const { cluster, members } = await started(seed, [1, 3, 1]);
      const dead = members[1]!;
      for (const node of dead) cluster.kill(node);
      const isOver = () => all(cluster).every((row) => dead.every((node) => isFenced(row, node)));
      const begun = cluster.clock.now();
      expect(await cluster.until(isOver, 600), `seed ${seed}`).toBe(true);
      const answer = cluster.askForQueue(1, 'q');
      expect(await cluster.until(() => answer() !== undefined, 1_000)).toBe(true);
      expect(cluster.clock.now() - begun).toBeLessThan(1_000);
    }
  });

  test('are fenced by one entry when their node falls silent', async () => {
    const { cluster, members } = await started(720, [1, 3, 1], { nodeDeadMilliseconds: 2_000 });
    const dead = members[1]!;
    for (const node of dead) cluster.crash(node);
    const row = cluster.node(1);
    expect(await cluster.until(() => isFenced(row, dead[0]!), 4_000)).toBe(true);
    expect(dead.map((node) => isFenced(row, node))).toEqual([true, true, true]);
  });

  test('are one witness: behind a firewall that refuses they fence no living process', async () => {
    for (let seed = 730; seed < 734; seed++) {
      const { cluster, members } = await started(seed, [3, 3]);
      const [near, far] = members as [number[], number[]];
      const leader = cluster.leaderOf(0)!.node;
      const [inside, outside] = near.includes(leader) ? [near, far] : [far, near];
      // The last process of the other node is alone behind the firewall, so that the metadata keeps its majority.
      const victim = outside.at(-1)!;
      for (const node of inside) cluster.network.partition(`n${node}`, `n${victim}`, 'refuse');
      for (const node of outside) if (node !== victim) cluster.network.partition(`n${node}`, `n${victim}`, 'drop');
      await cluster.clock.run(3_000);
      expect(isFenced(cluster.node(leader), victim), `seed ${seed}`).toBe(false);
    }
  });

  test.each([[[3]], [[2, 2, 2]]])('find each other after all peer ports have changed (%j)', async (processes) => {
    const { cluster } = await started(735, processes);
    for (const { node } of cluster.nodes) cluster.kill(node);
    cluster.peerPort = 26_672;
    for (const { node } of cluster.nodes) await cluster.restart(node);
    const isConnected = ({ cluster: own }: MemoryNode) => own.isReady && own.status().nodes.every(({ up }) => up);
    expect(await cluster.until(() => cluster.nodes.every(isConnected), 20_000)).toBe(true);
  });

  test('leave one by one, or with their node', async () => {
    const { cluster, members } = await started(740, [2, 2, 2, 1]);
    const surplus = members[0]![1]!;
    expect(await cluster.leave(2, surplus)).toBeNull();
    const stateOf = (node: number) => cluster.node(3).cluster.metadata.member(node)!.state;
    expect(await cluster.until(() => stateOf(surplus) === 'gone', 60_000)).toBe(true);
    expect(stateOf(1)).toBe('member');
    expect(await cluster.leave(3, 2)).toBeNull();
    const isGone = () => members[1]!.every((node) => stateOf(node) === 'gone');
    expect(await cluster.until(isGone, 60_000)).toBe(true);
    for (const node of [surplus, ...members[1]!])
      expect(cluster.node(node).fatal?.message).toContain('has permanently left the cluster');
  });
});

test('an alarm names each node once, whichever of its processes are low on disk space', () => {
  const members = () => ['a', 'a/2', 'b', 'b/2', 'c', 'd', 'e'].map((name, at) => ({ node: at + 1, name }));
  const view = { members } as never;
  expect(nodeNamesOf(view, [3, 4])).toBe('b');
  expect(nodeNamesOf(view, [2, 3, 4, 5, 6, 7])).toBe('a, b, c and 2 more');
});
