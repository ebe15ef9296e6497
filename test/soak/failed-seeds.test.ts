// Runs the commands of `failed-seeds.txt`, in the soak. Those of the simulator are left to `sim/sim.test.ts`, whose process has its code compiled already.

import { expect, it } from 'vitest';
import { isLong } from '../support/rounds.ts';
import { hangMilliseconds, lastLinesOf, runCommand } from './command.ts';
import { failedCommands, otherFailedCommands } from './failed-seeds.ts';

it('each command of the list has one fixed seed', () => {
  expect(failedCommands.length).toBeGreaterThan(0);
  expect(failedCommands.filter((command) => !/^SEED=\d+ | --(seed|first) \d+/.test(command))).toEqual([]);
});

it.runIf(isLong).each(otherFailedCommands)(
  'a seed that failed once passes: %s',
  { timeout: hangMilliseconds + 60_000 },
  async (command) => {
    const result = await runCommand(command);
    if (result.kind === 'failed') expect.fail([result.reason, ...lastLinesOf(result.output)].join('\n'));
    expect(result.kind).toBe('passed');
  },
);
