// Disks that are full, slow, failing or hanging; clocks that jump; nodes that join and leave during a partition.

import type { DiskFault, Scenario, Stage } from '../types.ts';
import {
  anyNode,
  between,
  clock,
  disk,
  inject,
  isolate,
  kill,
  type Overrides,
  scenarioOf,
  toFollower,
} from './faults.ts';

/** Affects the leader and a random node in turn, except for scenarios about a follower's disk. */
const diskScenario = (
  name: string,
  says: string,
  fault: (stage: Stage) => DiskFault,
  more: Overrides = {},
): Scenario => {
  const next = async (stage: Stage, round: number) => {
    const node = round % 2 === 0 ? await stage.target.leader() : anyNode(stage);
    return disk(stage, stage.follower === 0 ? node : stage.follower, fault(stage));
  };
  return scenarioOf(name, says, { needs: ['disk'], least: 1500, most: 15_000, next }, more);
};

const disks: readonly Scenario[] = [
  diskScenario(
    'disk-full',
    'a disk is full: publishers are blocked or the node exits, and every confirmed message must survive',
    () => ({
      kind: 'full',
    }),
  ),
  diskScenario(
    'slow-disk',
    'every disk sync takes up to half a second longer on a node that leads none of the queues',
    (stage) => ({ kind: 'slow', milliseconds: 20 + stage.random(480) }),
    toFollower,
  ),
  diskScenario(
    'failing-disk',
    'a disk sync fails: the node must exit without confirming the write, and then restart',
    () => ({
      kind: 'failing',
    }),
  ),
  diskScenario('hanging-disk', 'all disk writes on one node hang: other nodes must take over its Raft groups', () => ({
    kind: 'hanging',
  })),
];

const clockJumps = scenarioOf('clock-jumps', 'the wall clock of a node jumps forward or backward by seconds to hours', {
  needs: ['clock'],
  least: 1000,
  most: 10_000,
  next: (stage) => {
    const most = [5000, 60_000, 3_600_000][stage.random(3)]!;
    const milliseconds = 500 + stage.random(most);
    return clock(stage, anyNode(stage), stage.random(2) === 0 ? milliseconds : -milliseconds);
  },
});

const membership: Scenario = {
  name: 'membership-under-partition',
  says: 'a node joins and leaves the cluster while a network partition isolates another node',
  needs: ['links', 'membership'],
  nodesMin: 3,
  stallMillisecondsMax: null,
  async run(stage) {
    for (let round = 0; round === 0 || !stage.isOver; round++) {
      let joined = 0;
      const join = async () => {
        await stage.sleep(stage.random(1500));
        joined = await stage.join();
      };
      const cutOff = () => inject(stage, isolate(stage, [anyNode(stage)]), between(stage, 2000, 10_000));
      await Promise.all([cutOff(), join()]);
      await stage.calm();
      const leave = async () => {
        await stage.sleep(stage.random(1500));
        await stage.leave(joined);
      };
      await Promise.all([cutOff(), leave()]);
      await stage.calm();
    }
  },
};

/** A new cluster first moves its replicas until each zone may be lost. */
const spreadMillisecondsMax = 60_000;

const zoneLost = scenarioOf(
  'zone-lost',
  'kill -9 of all nodes in one zone, in a cluster of six nodes in three zones',
  {
    needs: ['processes', 'zones'],
    least: 1500,
    most: 8000,
    next: async (stage) => kill(stage, stage.pick(await stage.target.zones(spreadMillisecondsMax), 1)[0]!),
  },
  { nodesMin: 6 },
);

const growAndShrink: Scenario = {
  name: 'grow-and-shrink',
  says: 'nodes join and leave concurrently while another node is killed, so that Raft groups are created, moved and removed',
  needs: ['processes', 'membership'],
  nodesMin: 3,
  stallMillisecondsMax: null,
  async run(stage) {
    for (let round = 0; round === 0 || !stage.isOver; round++) {
      let first = 0;
      const join = async () => {
        first = await stage.join();
      };
      await Promise.all([inject(stage, kill(stage, [anyNode(stage)]), between(stage, 500, 3000)), join()]);
      await stage.calm();
      // The shards for the first one are still being made, or have just begun to move.
      const [second] = await Promise.all([stage.join(), stage.leave(first)]);
      await stage.leave(second);
      await stage.calm();
    }
  },
};

export const machineScenarios: readonly Scenario[] = [...disks, clockJumps, membership, growAndShrink, zoneLost];
