// The limit on a leader's commit index, which backups use.

import { expect, test } from 'vitest';
import { Simulation } from './simulation.ts';

test('a leader replicates beyond its commit limit, and commits when the limit is raised', () => {
  const world = new Simulation(() => 0, {}).startVoters(3).elect(1);
  const leader = world.get(1);
  leader.run((raft) => raft.limitCommit(2));
  for (const value of ['x', 'y']) world.propose(1, value);
  world.settle();
  expect([leader.raft!.commit, world.get(2).raft!.lastIndex]).toEqual([2, 3]);
  leader.run((raft) => raft.limitCommit(Number.POSITIVE_INFINITY));
  expect(leader.raft!.commit).toBe(3);
});
