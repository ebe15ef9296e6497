// Processes that die, are stopped, or are paused.

import type { Scenario, Stage } from '../types.ts';
import {
  alternate,
  between,
  type Fault,
  goals,
  inject,
  kill,
  minorityOf,
  type Overrides,
  pause,
  scenarioOf,
  stop,
  toFollower,
} from './faults.ts';

const killOne = scenarioOf(
  'kill-one',
  'kill -9 of a node that leads none of the queues, repeatedly',
  { needs: ['processes'], least: 500, most: 4000, next: (stage) => kill(stage, [stage.follower]) },
  toFollower,
);

const killLeader: Scenario = {
  name: 'kill-leader',
  says: 'kill -9 of the node that leads the most Raft groups, a different node each time',
  needs: ['processes'],
  nodesMin: 3,
  stallMillisecondsMax: goals.leaderKilled,
  run: (stage) => {
    let last = 0;
    return alternate(
      stage,
      () => between(stage, 500, 4000),
      async () => {
        last = await stage.target.leader(last);
        return kill(stage, [last]);
      },
    );
  },
};

const killSeveral = (name: string, says: string, count: (stage: Stage) => number, more: Overrides = {}): Scenario => {
  const next = (stage: Stage) => kill(stage, stage.pick(stage.nodes, count(stage)));
  return scenarioOf(name, says, { needs: ['processes'], least: 500, most: 6000, next }, more);
};

const killMinority = killSeveral('kill-minority', 'kill -9 of a minority of the nodes', minorityOf);
const killMajority = killSeveral(
  'kill-majority',
  'kill -9 of a majority of the nodes: nothing may be confirmed until a quorum is back',
  (stage) => minorityOf(stage) + 1,
);

const killAll = killSeveral('kill-all', 'kill -9 of all nodes at the same time', (stage) => stage.nodes.length, {
  nodesMin: 1,
});

const pauses = { needs: ['pause'], least: 1000, most: 60_000 } as const;
const pauseOne = scenarioOf(
  'pause',
  'a node that leads none of the queues is paused (SIGSTOP) for 1 to 60 s',
  { ...pauses, next: (stage) => pause(stage, [stage.follower]) },
  toFollower,
);
const pauseLeader = scenarioOf(
  'pause-leader',
  'the node that leads the most Raft groups is paused (SIGSTOP) for 1 to 60 s, and must not violate a guarantee when it resumes',
  { ...pauses, next: async (stage) => pause(stage, [await stage.target.leader()]) },
  { stallMillisecondsMax: goals.leaderSilent },
);

const rollingRestart: Scenario = {
  name: 'rolling-restart',
  says: 'the nodes are stopped cleanly and restarted one at a time, as in an upgrade',
  needs: ['processes'],
  nodesMin: 3,
  stallMillisecondsMax: null,
  run: (stage) =>
    alternate(
      stage,
      () => 300,
      (round) => stop(stage, [stage.nodes[round % stage.nodes.length]!]),
    ),
};

/** The leader is paused and another node dies; they recover in either order, while a third node may die. */
const killAndPause: Scenario = {
  name: 'kill-and-pause',
  says: 'one node is paused and another is killed, and they recover in random order',
  needs: ['processes', 'pause'],
  nodesMin: 3,
  stallMillisecondsMax: null,
  async run(stage) {
    while (!stage.isOver) {
      const paused = stage.random(2) === 0 ? await stage.target.leader() : stage.pick(stage.nodes, 1)[0]!;
      const [killed] = stage.pick(
        stage.nodes.filter((node) => node !== paused),
        1,
      );
      const later = (fault: Fault, milliseconds: number) =>
        stage.sleep(milliseconds).then(() => inject(stage, fault, between(stage, 800, 8000)));
      await Promise.all([
        later(pause(stage, [paused]), stage.random(600)),
        later(kill(stage, [killed!]), stage.random(1500)),
      ]);
      await stage.calm();
    }
  },
};

export const processScenarios: readonly Scenario[] = [
  killOne,
  killLeader,
  killMinority,
  killMajority,
  killAll,
  pauseOne,
  pauseLeader,
  rollingRestart,
  killAndPause,
];
