// The share of a process's time that making requests may take.

import { expect, it } from 'vitest';
import { Budget } from '../../../node/bridges/budget.ts';
import { bridgeOptions } from '../../../node/settings/bridges.ts';
import { defaultSettings } from '../../../node/settings/index.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { slowWork } from '../../support/slow-work.ts';

it('allows a burst, and then half of the time', () => {
  const budget = new Budget(bridgeOptions(defaultSettings()), createMemoryClock());
  let steps = '';
  for (let now = 0; now < 500; now += 50) {
    const isAllowed = budget.allows(0, now);
    if (isAllowed) budget.spend(now, now + 50);
    steps += isAllowed ? 'x' : '.';
  }
  expect(steps).toBe('xxx.x.x.x.');
});

it('spreads the tries of shovels that are held up by what they cost', () => {
  const budget = new Budget(bridgeOptions(defaultSettings()), createMemoryClock());
  expect([1, 2, 0, 0].map((cost) => budget.retryDelay(cost))).toEqual([0, 20, 60, 60]);
});

it('shares a turn among the shovels of all shards, if their messages take long', async () => {
  const clock = createMemoryClock();
  const budget = new Budget(bridgeOptions(defaultSettings()), clock);
  let routed = 0;
  const shovel = { route: () => routed++ };
  const work = slowWork(clock, shovel, 'route');
  for (let shard = 1; shard <= 12; shard++) budget.forwardsTo(shard).whenRoom(() => shovel.route());
  await clock.run(100);
  expect([routed, work.mostInTurn]).toEqual([12, 3]);
});
