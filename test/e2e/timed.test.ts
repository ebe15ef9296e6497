// A missed time goal is measured again only when the machine caused it.

import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { MachineWatch } from '../../chaos/machine-watch.ts';
import { attempts, expectWithin, leastOf, type Timed, Watch } from '../support/timed.ts';

/** Figures of the attempts, and the time that the machine took from each. */
function measuring(figures: readonly (readonly [took: number, waited: number])[]) {
  const made: number[] = [];
  const measure = async (attempt: number): Promise<Timed> => {
    made.push(attempt);
    return { from: 1000 * attempt, to: 1000 * attempt + figures[attempt - 1]![0] };
  };
  return { made, result: attempts(300, measure, ({ from }) => figures[from / 1000 - 1]![1]) };
}

describe('a goal in time', () => {
  test('is met at once, whatever the machine did', async () => {
    const { made, result } = measuring([[300, 250]]);
    await result;
    expect(made).toEqual([1]);
  });

  test('is missed at once when no process waited for a processor', async () => {
    const { made, result } = measuring([[301, 99], [1, 0]]); // biome-ignore format: one line
    await expect(result).rejects.toThrow(/attempt 1 took 301 ms .* 99 ms of it without a processor/);
    expect(made).toEqual([1]);
  });

  test('is measured again when a process waited, at most twice', async () => {
    const met = measuring([[900, 500], [700, 100], [200, 0]]); // biome-ignore format: one line
    await met.result;
    expect(met.made).toEqual([1, 2, 3]);
    const missed = measuring([[900, 500], [900, 500], [900, 500], [1, 0]]); // biome-ignore format: one line
    await expect(missed.result).rejects.toThrow(/attempt 3/);
    expect(missed.made).toEqual([1, 2, 3]);
  });

  test('is not met by an attempt that fails for another reason', async () => {
    const lost = () => Promise.reject(new Error('lost'));
    await expect(attempts(300, lost, () => 1000)).rejects.toThrow('lost');
  });

  test('counts a blocked process', async () => {
    let made = 0;
    await expectWithin(
      200,
      () => [],
      async (attempt) => {
        made = attempt;
        const from = performance.now();
        // The event loop's own delay: a blocked process is late, whatever blocks it.
        if (attempt === 1) while (performance.now() < from + 250);
        return { from, to: attempt === 1 ? performance.now() : from + 1 };
      },
    );
    expect(made).toBe(2);
  });

  test('that cannot be repeated is met without the time of a slow sync, and missed beyond it', async () => {
    const slow = vi.spyOn(MachineWatch.prototype, 'syncWithin').mockReturnValue(100_000);
    const watch = new Watch(() => []);
    onTestFinished(async () => {
      slow.mockRestore();
      await watch.stop();
    });
    await watch.expectSince(performance.now() - 110_000, 20_000);
    await expect(watch.expectSince(performance.now() - 130_000, 20_000)).rejects.toThrow('without 100000 ms');
  });

  test('the smallest of several figures is the one with the least disturbance', async () => {
    const figures = [40, 7, 90];
    expect(await leastOf(3, async () => figures.pop()!)).toBe(7);
  });
});
