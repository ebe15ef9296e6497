// Runs every command of `failed-seeds.txt`. Needs a build.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { hangMilliseconds, lastLinesOf, runCommand } from './command.ts';

const commands = readFileSync(new URL('failed-seeds.txt', import.meta.url), 'utf8')
  .split('\n')
  .map((line) => line.trim())
  .filter((line) => line !== '' && !line.startsWith('#'));

it('each command of the list has one fixed seed', () => {
  expect(commands.length).toBeGreaterThan(0);
  expect(commands.filter((command) => !/^SEED=\d+ | --(seed|first) \d+/.test(command))).toEqual([]);
});

it.each(commands)('a seed that failed once passes: %s', { timeout: hangMilliseconds + 60_000 }, async (command) => {
  const result = await runCommand(command);
  if (result.kind === 'failed') expect.fail([result.reason, ...lastLinesOf(result.output)].join('\n'));
  expect(result.kind).toBe('passed');
});
