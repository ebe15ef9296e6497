// When a node that has joined is ready.

import { expect, test } from 'vitest';
import { healthOf, readinessOf } from '../../../node/observe/health.ts';
import { awaitedReplicas, NewNode } from '../../../node/server/awaited-replicas.ts';

type Status = Parameters<typeof awaitedReplicas>[0];
const member = (node: number, more = {}) => ({ node, processOf: node, state: 'member', up: true, ...more }) as const;
const shard = (voters: number[], target: number[] | null = null, leader = 1) => ({ group: 1, voters, target, leader });

/** Node 4 replaces node 3. */
const replacing: Status = {
  node: 4,
  nodes: [member(1), member(2), member(3, { state: 'leaving', up: false }), member(4)],
  placements: [shard([1, 2, 4]), shard([1, 2, 3], [1, 2, 4]), shard([1, 2, 3])],
  replicasWanted: 3,
  blockedLeaves: [],
  zones: { low: [] },
};
const unplanned = [shard([1, 2, 3])];

test.each<[string, Partial<Status>, string | null]>([
  ['for moves that have begun, and those that will', {}, '2 of 3 shards'],
  ['until it is a member', { nodes: [member(4, { state: 'joining' })], placements: [] }, 'joining'],
  ['until the lost node has left', { placements: [shard([1, 2, 4])] }, 'finish removing an unreachable node'],
  [
    'while others move',
    { nodes: [1, 2, 3, 4, 5].map(member), placements: [shard([1, 2, 3], [1, 2, 5])] },
    'still moving',
  ],
  [
    'while others move, although a node that keeps its replica has a low disk',
    { nodes: [1, 2, 3, 4, 5].map(member), placements: [shard([1, 2, 3], [1, 2, 5])], zones: { low: [1] } },
    'still moving',
  ],
  [
    'not for a move to a node with a low disk',
    { nodes: [1, 2, 3, 4, 5].map(member), placements: [shard([1, 2, 3], [1, 2, 5])], zones: { low: [5] } },
    null,
  ],
  ['for a third copy', { placements: [shard([1, 2])] }, '1 of 1 shards'],
  ['not for whole shards of other nodes', { nodes: [1, 2, 3, 4].map(member), placements: unplanned }, null],
  ['not for a shard without a majority', { placements: [shard([1, 2, 3], [1, 2, 4], 0)] }, null],
  ['not with a low disk', { placements: unplanned, zones: { low: [4] } }, null],
  [
    'not for what its other process has',
    { nodes: [member(4), member(5, { processOf: 4 })], placements: [shard([5])] },
    null,
  ],
])('a new node waits %s', (_, more, words) => {
  expect(awaitedReplicas({ ...replacing, ...more }, true)).toEqual(
    words === null ? null : expect.stringContaining(words),
  );
});

test('only a new node waits for the replicas of a higher replication', () => {
  const placements = [shard([1, 2, 3]), shard([1, 2, 3], [1, 2, 3, 4, 5]), shard([2, 3, 4])];
  const raised = { ...replacing, nodes: [1, 2, 3, 4, 5].map(member), placements, replicasWanted: 5 };
  expect(awaitedReplicas(raised, false)).toBeNull();
  expect(awaitedReplicas(raised, true)).toContain('2 of 3 shards');
});

test('a node that waits is not ready, and its health says why', () => {
  const status = { ready: true, groups: [], awaits: 'why' };
  expect(readinessOf('running', status)).toEqual({ status: 'unavailable', reasons: ['why'] });
  expect(healthOf('running', status)).toEqual({ status: 'ok', reasons: [], warnings: ['why'] });
});

test('a new node is ready once no move has been planned for a moment, and stays so', () => {
  const calm = { ...replacing, nodes: [1, 2, 3, 4].map(member), placements: unplanned };
  const moving = { ...calm, placements: [shard([1, 2, 3], [1, 2, 4])] };
  const node = new NewNode();
  const looks = [
    [calm, 0],
    [moving, 500],
    [calm, 9_000],
    [calm, 11_000],
    [moving, 12_000],
  ] as const;
  expect(looks.map(([status, now]) => node.awaits(status, now) === null)).toEqual([false, false, false, true, true]);
});

test('an election does not pass for the end of the moves, and a lost majority does not hold the node for ever', () => {
  const electing = { ...replacing, placements: [shard([1, 2, 3], [1, 2, 4], 0)] };
  const node = new NewNode();
  expect([0, 5_000, 15_000].map((now) => node.awaits(electing, now) === null)).toEqual([false, false, true]);
});

test('after an election the plan of the moves gets its time again', () => {
  const calm = { ...replacing, nodes: [1, 2, 3, 4].map(member), placements: unplanned };
  const electing = { ...calm, placements: [shard([1, 2, 3], null, 0)] };
  const node = new NewNode();
  for (const now of [0, 2_900]) node.awaits(electing, now);
  expect([3_000, 5_000].map((now) => node.awaits(calm, now) === null)).toEqual([false, true]);
});

test('a node waits for the moves of others only if it started without replicas', () => {
  const nodes = [1, 2, 3, 4, 5].map(member);
  const moving = shard([1, 2, 3], [1, 2, 5]);
  const empty = { ...replacing, nodes, placements: [shard([1, 2, 3], [1, 2, 4]), moving] };
  const some = { ...replacing, nodes, placements: [shard([1, 2, 4]), moving] };
  const isReadyAfter = (first: Status) => {
    const node = new NewNode();
    node.awaits(first, 0);
    node.awaits(some, 1_000);
    return node.awaits(some, 9_000) === null;
  };
  expect([isReadyAfter(empty), isReadyAfter(some)]).toEqual([false, true]);
});
