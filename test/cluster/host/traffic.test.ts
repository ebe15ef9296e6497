// Whether a node's replicas are busy: with many small entries, also beside large ones.

import { describe, expect, test } from 'vitest';
import { Traffic } from '../../../cluster/host/traffic.ts';

const small = 2_000;
const large = 256 * 1024;

/** Returns whether the node is busy after each of some ticks with this many small and large entries. */
function run(ticks: readonly (readonly [small: number, large: number])[]): boolean[] {
  const traffic = new Traffic();
  return ticks.map(([smalls, larges]) => {
    for (let i = 0; i < smalls; i++) traffic.applied(small, false);
    for (let i = 0; i < larges; i++) traffic.applied(large, false);
    traffic.tick();
    return traffic.isBusy;
  });
}

describe('the traffic of a node', () => {
  test('without entries to apply is not busy', () => {
    expect(run([[0, 0]])).toEqual([false]);
  });
  test('with large messages alone is not busy, with the entries that each of them needs', () => {
    expect(
      run([
        [6, 2],
        [12, 10],
        [0, 3],
      ]),
    ).toEqual([false, false, false]);
  });
  test('with small ones beside a large one is busy, and for a while afterwards', () => {
    expect(
      run([
        [40, 7],
        [0, 5],
        [0, 5],
        [0, 5],
        [0, 5],
      ]),
    ).toEqual([true, true, true, true, false]);
  });
  test('remembers small messages for 10 s, and for 10 s more with each further one', () => {
    const traffic = new Traffic();
    const hasSmallAfter = (ticks: number): boolean => {
      for (let i = 0; i < ticks; i++) traffic.tick();
      return traffic.hasSmallMessages;
    };
    traffic.applied(large, false);
    expect(hasSmallAfter(0)).toBe(false);
    traffic.applied(small, true);
    expect(hasSmallAfter(199)).toBe(true);
    traffic.applied(small, true);
    expect(hasSmallAfter(199)).toBe(true);
    expect(hasSmallAfter(1)).toBe(false);
  });
});
