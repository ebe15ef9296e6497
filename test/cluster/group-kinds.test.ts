// A second kind of group, through its whole life: it is made, used, moved, rebuilt, restarted, and dropped. The code of the cluster knows only `Machine`.

import { afterEach, expect, test } from 'vitest';
import type { MetadataCommand } from '../../cluster/machine/metadata-types.ts';
import { MemoryCluster, type MemoryNode } from '../support/memory-cluster.ts';
import { clearNotes, notesKinds, notesVersions } from '../support/notes-machine.ts';

let cluster: MemoryCluster;

afterEach(() => {
  for (const row of cluster.nodes) {
    expect(row.fatal).toBeNull();
    for (const { group, halted } of row.cluster.status().groups) expect(halted, `group ${group}`).toBeNull();
  }
});

async function started(seed: number): Promise<void> {
  cluster = new MemoryCluster(3, seed, { shards: 1, shardsPerNode: 0, snapshotEveryEntries: 5 });
  cluster.machineVersions = notesVersions;
  cluster.groupKinds = notesKinds;
  await cluster.start();
}

const change = (command: MetadataCommand) =>
  new Promise<number>((resolve) =>
    cluster.node(1).cluster.changeMetadata(command, (result) => resolve(result?.code ?? -1)),
  );
const record = (group: number) => cluster.node(1).cluster.metadata.placement(group);
const isAtRest = (group: number) => record(group)?.state === 'open' && record(group)!.target === null;
const holds = (row: MemoryNode, group: number) => row.cluster.status().groups.some((one) => one.group === group);

async function within(condition: () => boolean, what: string): Promise<void> {
  expect(await cluster.until(condition, 30_000), what).toBe(true);
}

/** Sends a text through a node. Returns the number of texts that the group then has. */
async function note(through: number, group: number, text: string): Promise<number> {
  let count: number | undefined;
  cluster
    .node(through)
    .cluster.pipe(group)
    .metadata(text, (result) => {
      count = result?.value ?? -1;
    });
  await within(() => count !== undefined, `the answer to ${text}`);
  return count!;
}

test('a group of another kind is made, used, moved, rebuilt, restarted and dropped', async () => {
  await started(1);
  const group = 2;
  void change({ kind: 'makeGroups', after: 1, groups: [{ kind: 'notes', voters: [1, 2, 3], leader: 2 }] });
  await within(() => isAtRest(group), 'the group forms');
  expect(record(group)).toMatchObject({ kind: 'notes', voters: [1, 2, 3] });
  for (let i = 1; i <= 12; i++) expect(await note(1 + (i % 3), group, `text ${i}`)).toBe(i);
  expect(cluster.node(1).cluster.metadata.queuesIn(group)).toBe(0);

  // The group moves to a new node, and the old one keeps nothing.
  expect(await cluster.join(1)).toBe(4);
  await within(() => cluster.node(1).cluster.metadata.member(4)?.state === 'member', 'the node joins');
  await within(() => isAtRest(group) && isAtRest(1), 'moves end');
  if (!record(group)!.voters.includes(4)) void change({ kind: 'place', group, target: [1, 2, 4] });
  await within(() => isAtRest(group) && record(group)!.voters.includes(4), 'the group moves');
  const left = [1, 2, 3].find((node) => !record(group)!.voters.includes(node))!;
  await within(() => !holds(cluster.node(left), group), 'the old replica is erased');
  expect(await note(left, group, 'from a node without a replica')).toBe(13);

  // A replica is rebuilt, and all nodes restart: the log alone does not tell the kind.
  const follower = cluster.nodes.find((row) => holds(row, group) && row !== cluster.leaderOf(group))!;
  let answer: string | null | undefined;
  void follower.cluster.rebuild(group).then((result) => {
    answer = result;
  });
  await within(() => answer !== undefined, 'the rebuild begins');
  expect(answer).toBeNull();
  for (const { node } of cluster.nodes) cluster.crash(node);
  for (const { node } of cluster.nodes) await cluster.restart(node);
  await within(() => cluster.nodes.every((row) => row.cluster.isReady), 'the cluster is back');
  expect(await note(4, group, 'after a restart')).toBe(14);

  // A sealed group stays until it is empty. Then every node erases the group, also a node that was down.
  void change({ kind: 'sealGroup', group });
  await cluster.clock.run(5_000);
  expect(record(group)?.state).toBe('leaving');
  expect(cluster.nodes.some((row) => holds(row, group))).toBe(true);
}, 60_000);

test('an empty group of another kind is dropped everywhere, also on a node that was down', async () => {
  await started(2);
  const group = 2;
  void change({ kind: 'makeGroups', after: 1, groups: [{ kind: 'notes', voters: [1, 2, 3], leader: 2 }] });
  await within(() => isAtRest(group), 'the group forms');
  for (let i = 1; i <= 8; i++) await note(1, group, `text ${i}`);
  expect(await note(1, group, clearNotes)).toBe(0);
  cluster.kill(3);
  void change({ kind: 'sealGroup', group });
  await within(() => cluster.node(1).cluster.metadata.isDropped(group), 'the group is dropped');
  await within(() => !holds(cluster.node(1), group) && !holds(cluster.node(2), group), 'its replicas are erased');
  for (let start = 0; start < 2; start++) {
    await cluster.restart(3);
    await within(() => cluster.node(3).cluster.isReady, 'the node is back');
    await cluster.clock.run(2_000);
    expect(holds(cluster.node(3), group)).toBe(false);
    const leads = cluster.node(3).logs.filter(({ event, details }) => event === 'role' && details.group === group);
    expect(leads.some(({ details }) => details.role === 'leader')).toBe(false);
    if (start === 1) expect(leads, 'the second start finds nothing').toEqual([]);
    if (start === 0) cluster.node(3).logs.length = 0;
    if (start === 0) cluster.kill(3);
  }
}, 60_000);
