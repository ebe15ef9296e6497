// Policies in a cluster: they reach existing queues, whichever node leads, and queues that are declared while they change.

import { describe, expect, test } from 'vitest';
import type { MetadataCommand } from '../../../cluster/machine/metadata-types.ts';
import { isInForce, machineVersions, since } from '../../../cluster/machine/versions.ts';
import { groupOf } from '../../support/machines.ts';
import { MemoryCluster, type MemoryNode, statusOf } from '../../support/memory-cluster.ts';
import { declareQueue, Publisher } from '../../support/messages.ts';

const hasTenants = ({ cluster }: MemoryNode) => isInForce('tenants', cluster.metadata.machineVersion);

async function begin(seed: number): Promise<MemoryCluster> {
  const cluster = new MemoryCluster(3, seed);
  await cluster.start();
  expect(await cluster.until(() => cluster.nodes.every(hasTenants), 20_000)).toBe(true);
  return cluster;
}

/** The code of the result; null: unknown. */
async function ask(cluster: MemoryCluster, node: number, command: MetadataCommand): Promise<number | null> {
  let code: number | null | undefined;
  cluster.node(node).cluster.changeMetadata(command, (result) => {
    code = result?.code ?? null;
  });
  expect(await cluster.until(() => code !== undefined, 20_000)).toBe(true);
  return code!;
}

const policy = (name: string, pattern: string, lengthMax: number): MetadataCommand => ({
  kind: 'setPolicy',
  vhost: '/',
  name,
  isOperator: false,
  pattern,
  applyTo: 'queues',
  priority: 0,
  definition: { 'max-length': lengthMax },
});

const isSwept = (row: MemoryNode) => [...row.cluster.metadata.policies.unswept()].length === 0;
const lengthsOf = ({ cluster }: MemoryNode) =>
  new Map(
    Array.from(cluster.metadata.queues(), ({ name, uid }) => [
      name,
      cluster.metadata.effectiveArguments(uid)!['x-max-length'],
    ]),
  );

describe('a policy', () => {
  test('reaches all matching queues, even when the leader of the metadata changes meanwhile', async () => {
    const cluster = await begin(411);
    const names = Array.from({ length: 600 }, (_, i) => (i % 3 === 0 ? `other-${i}` : `limited-${i}`));
    const answers = names.map((name, i) => cluster.askForQueue(1 + (i % 3), name));
    expect(await cluster.until(() => answers.every((answer) => answer() === 0), 20_000)).toBe(true);
    expect(await ask(cluster, 1, policy('p', '^limited-', 2))).toBe(0);
    const leader = cluster.leaderOf(0)!;
    const reached = () => [...lengthsOf(leader).values()].filter((value) => value !== undefined).length;
    expect(await cluster.until(() => reached() > 0, 5_000)).toBe(true);
    expect(reached()).toBeLessThan(400);
    cluster.kill(leader.node);
    const others = cluster.nodes.filter((row) => row !== leader);
    expect(await cluster.until(() => others.every(isSwept), 20_000)).toBe(true);
    for (const row of others)
      for (const [name, lengthMax] of lengthsOf(row))
        expect(lengthMax, name).toBe(name.startsWith('limited-') ? 2 : undefined);

    // The shards apply the policy.
    const queue = others[0]!.cluster.metadata.queue('/', 'limited-1')!;
    const publisher = new Publisher();
    for (let i = 0; i < 5; i++) publisher.publish(others[0]!, queue);
    expect(await cluster.until(() => publisher.confirmedTags.size === 5, 10_000)).toBe(true);
    expect(await cluster.until(() => statusOf(others[0]!, queue)?.ready === 2, 5_000)).toBe(true);
    expect(await ask(cluster, others[0]!.node, { kind: 'clearPolicy', vhost: '/', name: 'p', isOperator: false })).toBe(
      0,
    );
    expect(await cluster.until(() => others.every(isSwept), 20_000)).toBe(true);
    expect(new Set(lengthsOf(others[1]!).values())).toEqual(new Set([undefined]));
  });

  test('that changes while queues are declared applies to each of them in its latest form', async () => {
    const cluster = await begin(412);
    const answers: (() => number | null | undefined)[] = [];
    for (let i = 1; i <= 20; i++) {
      const changed = ask(cluster, 1 + (i % 3), policy('p', '^q', i));
      for (let node = 1; node <= 3; node++) answers.push(cluster.askForQueue(node, `q${i}-${node}`));
      expect(await changed).toBe(0);
    }
    expect(await cluster.until(() => answers.every((answer) => answer() === 0), 20_000)).toBe(true);
    expect(await cluster.until(() => cluster.nodes.every(isSwept), 20_000)).toBe(true);
    for (const row of cluster.nodes) {
      expect(lengthsOf(row).size).toBe(60);
      expect(new Set(lengthsOf(row).values())).toEqual(new Set([20]));
    }
  });
});

test('a cluster that is upgraded node by node refuses tenants until all nodes know them, and its replicas stay equal', async () => {
  const cluster = new MemoryCluster(3, 413, { snapshotEveryEntries: 30 });
  const before = since.tenants - 1;
  cluster.machineVersions = {
    shard: machineVersions.shard.slice(0, before),
    metadata: machineVersions.metadata.slice(0, before),
  };
  await cluster.start();
  const wanted: MetadataCommand[] = [
    { kind: 'setVhost', name: 'v' },
    { kind: 'setUser', name: 'u' },
    policy('p', '.*', 3),
  ];
  const askForAll = async (node: number) => {
    const codes: (number | null)[] = [];
    for (const command of wanted) codes.push(await ask(cluster, node, command));
    return codes.map((code) => code === 0);
  };
  for (const node of [1, 2, 3]) {
    expect(await askForAll(node)).toEqual([false, false, false]);
    await declareQueue(cluster, node, `q${node}`);
    cluster.kill(node);
    delete cluster.node(node).machineVersions;
    await cluster.restart(node);
    expect(await cluster.until(() => cluster.node(node).cluster.isReady, 20_000)).toBe(true);
    if (node < 3) expect(cluster.nodes.some(hasTenants)).toBe(false);
  }
  expect(await cluster.until(() => cluster.nodes.every(hasTenants), 20_000)).toBe(true);
  expect(await askForAll(2)).toEqual([true, true, true]);
  expect(await cluster.until(() => cluster.nodes.every(isSwept), 20_000)).toBe(true);
  await cluster.clock.run(1_000);
  for (const row of cluster.nodes) {
    expect([...row.cluster.metadata.vhosts()]).toEqual(['/', 'v']);
    expect([...lengthsOf(row).values()]).toEqual([3, 3, 3]);
    expect([0, 1, 2, 3].map((group) => groupOf(row, group).halted)).toEqual([null, null, null, null]);
  }
});

test('a new cluster has tenants as soon as all its nodes serve', async () => {
  const cluster = new MemoryCluster(3, 414);
  await cluster.start();
  expect(cluster.nodes.map(hasTenants)).toEqual([true, true, true]);
});
