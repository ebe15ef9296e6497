// The writes to many sockets, over turns of the event loop.

import { expect, test } from 'vitest';
import type { Clock } from '../../../../cluster/index.ts';
import { Flushes } from '../../../../node/doors/listener/flushes.ts';

test('thousands of sockets take several turns, and one that is woken meanwhile does not wait for them', () => {
  const [soon, next]: [(() => void)[], (() => void)[]] = [[], []];
  const flushes = new Flushes({ soon: soon.push.bind(soon), nextTurn: next.push.bind(next) } as unknown as Clock);
  const flushed: unknown[] = [];
  const run = (tasks: (() => void)[]) => {
    for (const task of tasks.splice(0)) task();
    return flushed.length;
  };
  for (let at = 0; at < 3_000; at++) flushes.add(() => flushed.push(at));
  const counts = [run(soon), run(next)];
  flushes.add(() => flushed.push('other'));
  expect([...counts, run(soon), run(next), next.length]).toEqual([1_024, 2_048, 2_049, 3_001, 0]);
  expect(flushed.indexOf('other')).toBe(2_048);
});
