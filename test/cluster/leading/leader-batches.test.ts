// When a leader appends an entry for the work that the last entry left.

import { expect, test } from 'vitest';
import { LeaderBatches } from '../../../cluster/leading/leader-batches.ts';
import type { Replica } from '../../../cluster/replica/replica.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';

const pauseMilliseconds = 5;
const tickMilliseconds = 50;

/** A group led here, whose machine did this much with its last entry and has more to do from `due` on. */
function led(state: { work: number; due: number }) {
  const clock = createMemoryClock();
  /** The times at which ticks were appended. */
  const ticks: number[] = [];
  const group = {
    id: 1,
    leads: true,
    raft: { term: 3, lastIndex: 10 },
    appliedIndex: 10,
    machine: state,
    stamp: () => 1_000 + clock.now(),
    propose() {
      ticks.push(clock.now());
      return true;
    },
  };
  return { clock, ticks, group, batches: new LeaderBatches(clock, pauseMilliseconds, tickMilliseconds) };
}
const asGroup = (group: object) => group as Replica;

test('a lot of remaining work continues after a pause, once', () => {
  const { clock, ticks, group, batches } = led({ work: 8_192, due: 0 });
  batches.applied(asGroup(group));
  batches.applied(asGroup(group));
  clock.advance(pauseMilliseconds - 1);
  expect(ticks).toEqual([]);
  clock.advance(100);
  expect(ticks).toEqual([pauseMilliseconds]);
  batches.applied(asGroup(group));
  clock.advance(100);
  expect(ticks).toHaveLength(2);
});

test('a little remaining work continues at once', () => {
  const { ticks, group, batches } = led({ work: 100, due: 0 });
  batches.applied(asGroup(group));
  expect(ticks).toEqual([0]);
});

test('work that is due at a time waits for the timer', () => {
  const { clock, ticks, group, batches } = led({ work: 8_192, due: 900 });
  batches.applied(asGroup(group));
  clock.advance(100);
  expect(ticks).toEqual([]);
  batches.tick(asGroup(group));
  expect(ticks).toHaveLength(1);
});

test('work that becomes due before the next call is done in time, once', () => {
  const state = { work: 0, due: 1_030 };
  const { clock, ticks, group, batches } = led(state);
  batches.tick(asGroup(group));
  batches.tick(asGroup(group));
  clock.advance(29);
  expect(ticks).toEqual([]);
  clock.advance(2);
  expect(ticks).toEqual([31]);
  state.due = clock.now() + 1_000 + tickMilliseconds;
  batches.tick(asGroup(group));
  clock.advance(2 * tickMilliseconds);
  expect(ticks).toEqual([31]);
});

test('no tick is appended if another entry brings the time, or if another node leads by then', () => {
  const { clock, ticks, group, batches } = led({ work: 8_192, due: 0 });
  batches.applied(asGroup(group));
  group.raft.lastIndex++;
  clock.advance(100);
  batches.applied(asGroup(group));
  group.raft.lastIndex--;
  group.leads = false;
  clock.advance(100);
  expect(ticks).toEqual([]);
});
