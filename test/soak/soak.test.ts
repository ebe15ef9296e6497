// A soak with made-up commands and a made-up clock: how it shares its time, and what it reports.

import { expect, it } from 'vitest';
import type { CommandResult } from './command.ts';
import { runSoak } from './soak.ts';
import type { Suite } from './suites.ts';

/** A suite whose commands are "NAME 1", "NAME 2", …, of two units each. */
function suite(name: string, share = 1, commands = Number.POSITIVE_INFINITY): Suite {
  function* trials() {
    for (let number = 1; number <= commands; number++) yield { command: `${name} ${number}`, count: 2 };
  }
  return { name, unit: 'seeds', share, total: Number.isFinite(commands) ? 2 * commands : null, trials: trials() };
}

const passed: CommandResult = { kind: 'passed', output: '' };
const failed = (output: string): CommandResult => ({
  kind: 'failed',
  output,
  reason: 'exit status 1',
  folder: '/kept',
});

/** Each command takes one second. A stopped command ends the soak, as Ctrl-C does. */
async function soak(suites: Suite[], seconds: number, resultOf = (_command: string): CommandResult => passed) {
  const end = new AbortController();
  const [commands, lines]: [string[], string[]] = [[], []];
  const outcome = await runSoak({
    suites,
    jobs: 1,
    milliseconds: seconds * 1000,
    signal: end.signal,
    async run(command) {
      commands.push(command);
      const result = resultOf(command);
      if (result.kind === 'stopped') end.abort();
      return result;
    },
    now: () => commands.length * 1000,
    print: (line) => lines.push(line),
  });
  return { outcome, commands, lines };
}

it('shares the time among the suites', async () => {
  const { outcome, lines } = await soak([suite('a', 3), suite('b')], 40);
  expect(outcome).toBe('clean');
  expect(lines.slice(-5)).toEqual([
    '',
    'a       seeds passed: 60',
    'b       seeds passed: 20',
    '',
    'clean: nothing failed',
  ]);
});

it('gives the time of a suite that has ended to the others, and ends with the last', async () => {
  expect((await soak([suite('a', 9, 2), suite('b')], 10)).lines).toContain('b       seeds passed: 16');
  expect((await soak([suite('a', 1, 2)], 10)).commands).toEqual(['a 1', 'a 2']);
});

it('is inconclusive when it has not tried all of a suite that has an end', async () => {
  const { outcome, lines } = await soak([suite('a', 1, 5)], 3);
  expect(outcome).toBe('inconclusive');
  expect(lines).toContain('a       seeds passed: 6; not tried: 4 of 10');
});

it('is inconclusive when a suite has not had its turn', async () => {
  const { lines } = await soak([suite('a'), suite('b')], 1);
  expect(lines.at(-1)).toBe('inconclusive: nothing failed, but the time was too short for b');
});

it('is inconclusive when a command was stopped, which may have found a failure', async () => {
  const { outcome, lines } = await soak([suite('a')], 9, (command) =>
    command === 'a 3' ? { kind: 'stopped' } : passed,
  );
  expect(outcome).toBe('inconclusive');
  expect(lines).toContain('a       seeds passed: 4');
  expect(lines.at(-1)).toBe('inconclusive: nothing failed, but the soak was stopped during a');
});

it('waits for the command that runs at the end of the time, and counts its failure', async () => {
  const { outcome, commands } = await soak([suite('a')], 2.5, (command) => (command === 'a 3' ? failed('') : passed));
  expect([outcome, commands.length]).toEqual(['failed', 3]);
});

it('continues after a failure, and lists the commands that repeat the failures', async () => {
  const results: Record<string, CommandResult> = { 'a 1': failed('it broke'), 'a 3': failed('to repeat it: a seed\n') };
  const { outcome, lines } = await soak([suite('a')], 4, (command) => results[command] ?? passed);
  expect(outcome).toBe('failed');
  expect(lines.slice(0, 4)).toEqual([
    'FAILED     1 s  a 1',
    '    it broke',
    '    exit status 1; the whole output and all files are in /kept',
    '    to repeat it: a 1',
  ]);
  expect(lines).toContain('a       seeds passed: 4; commands failed: 2');
  expect(lines.slice(-4)).toEqual(['  a 1', '  a seed', '', 'failed: 2 of the commands']);
});

it('ends a suite that fails again and again, and no other', async () => {
  const { lines } = await soak([suite('a'), suite('b')], 50, (command) => (command[0] === 'a' ? failed('') : passed));
  expect(lines).toContain(
    'a       seeds passed: 0; commands failed: 10; the suite ended early because of these failures',
  );
  expect(lines).toContain('b       seeds passed: 80');
});

it('collects the new seeds of planted bugs', async () => {
  const output = "seeds that mutants/seeds.ts does not have:\n  'a-bug': 12,\n0.1 minutes";
  const { outcome, lines } = await soak([suite('a', 1, 1)], 5, () => ({ kind: 'passed', output }));
  expect(outcome).toBe('clean');
  expect(lines).toContain("  'a-bug': 12,");
});

it('runs as many commands at a time as it has jobs, of different suites', async () => {
  const end = new AbortController();
  const commands: string[] = [];
  const done = runSoak({
    suites: [suite('a'), suite('b')],
    jobs: 3,
    milliseconds: 1000,
    signal: end.signal,
    run(command, signal) {
      commands.push(command);
      return new Promise((resolve) => signal.addEventListener('abort', () => resolve({ kind: 'stopped' })));
    },
    now: () => 0,
    print: () => {},
  });
  end.abort();
  await done;
  expect(commands).toEqual(['a 1', 'b 1', 'a 2']);
});
