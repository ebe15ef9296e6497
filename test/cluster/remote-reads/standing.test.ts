// Whether a leader's answer is the latest state: when it must ask its followers, and when not.

import { expect, test } from 'vitest';
import { Standing, type StandingReplica } from '../../../cluster/remote-reads/standing.ts';

/** Node 1 leads group 4 in term 7. */
class World {
  now = 0;
  wall = 1_000_000;
  term = 7;
  transferee = 0;
  commit = 10;
  appliedIndex = 10;
  voters = [1, 2, 3];
  outgoing: number[] = [];
  /** Contexts of the requested rounds. */
  readonly rounds: number[] = [];
  readonly told: (number | null)[] = [];
  readonly standing: Standing;

  constructor() {
    const world = this;
    const group = {
      id: 4,
      leads: true,
      isReadable: true,
      isDamaged: false,
      isRepairing: false,
      get appliedIndex() {
        return world.appliedIndex;
      },
      raft: {
        lastIndex: 10,
        get term() {
          return world.term;
        },
        get commit() {
          return world.commit;
        },
        readIndex: (context: number) => void world.rounds.push(context),
        configurationAt: () => ({ voters: world.voters, outgoing: world.outgoing, learners: [] }),
        status: () => ({ transferee: world.transferee }),
      },
    };
    this.standing = new Standing({
      node: 1,
      clock: { now: () => this.now, wall: () => this.wall },
      limits: { electionTicks: 12, tickMilliseconds: 50 },
      groups: new Map([[4, group as unknown as StandingReplica]]),
      replicas: () => this.voters,
      dirty: () => {},
    });
  }

  /** Returns the number of rounds, each confirmed at once. */
  ask(asker: number): number {
    const before = this.rounds.length;
    this.standing.ask(4, asker, (term) => this.told.push(term));
    const context = this.rounds[before];
    if (context !== undefined) this.standing.reads(4, [{ context, index: this.commit }]);
    expect(this.told.at(-1)).toBe(this.term);
    return this.rounds.length - before;
  }
}

test('with the asking replica a leader has a majority of three, but not of five, nor of two configurations', () => {
  const world = new World();
  expect([world.ask(2), world.ask(4)]).toEqual([0, 1]);
  world.outgoing = [1, 4, 5];
  expect(world.ask(2)).toBe(1);
  world.outgoing = [];
  world.voters = [1, 2, 3, 4, 5];
  expect(world.ask(2)).toBe(1);
});

test('at its own node a leader is confirmed again after a third of an election timeout, by either clock', () => {
  const world = new World();
  expect([world.ask(1), world.ask(1)]).toEqual([1, 0]);
  world.now += 199;
  expect(world.ask(1)).toBe(0);
  world.now += 1;
  expect([world.ask(1), world.ask(1)]).toEqual([1, 0]);
  world.wall += 200;
  expect([world.ask(1), world.ask(1)]).toEqual([1, 0]);
});

test('a leader is also confirmed again whenever the others may have elected a new one', () => {
  const world = new World();
  world.ask(1);
  world.standing.peerDown();
  expect([world.ask(1), world.ask(1)]).toEqual([1, 0]);
  world.term++;
  expect([world.ask(1), world.ask(1)]).toEqual([1, 0]);
  world.transferee = 2;
  expect([world.ask(1), world.ask(1)]).toEqual([1, 1]);
});

test('no answer is given before all committed entries are applied, nor by a former leader', () => {
  const world = new World();
  const told: (number | null)[] = [];
  world.commit = 11;
  world.standing.ask(4, 2, (term) => told.push(term));
  world.standing.reads(4, [{ context: world.rounds[0]!, index: 11 }]);
  expect(told).toEqual([]);
  world.appliedIndex = 11;
  world.standing.applied(4);
  expect(told).toEqual([7]);
  world.commit = 12;
  world.standing.ask(4, 2, (term) => told.push(term));
  world.standing.reads(4, [{ context: world.rounds[1]!, index: null }]);
  world.standing.ask(4, 2, (term) => told.push(term));
  world.standing.groupChanged(4);
  expect(told).toEqual([7, null, null]);
});
