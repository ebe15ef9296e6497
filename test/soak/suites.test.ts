// The commands of the suites are valid, take fresh seeds, and leave nothing out. The options of the soak choose among the suites.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parseChaosFlags } from '../../chaos/options.ts';
import { scenarios } from '../../chaos/scenarios/index.ts';
import { profiles } from '../sim/faults.ts';
import { mutants } from '../sim/mutants/all.ts';
import { parseOptions as parseSimulatorOptions } from '../sim/options.ts';
import { createMemoryRandom } from '../support/memory-random.ts';
import { root } from '../support/root.ts';
import { filesWith, seededFiles } from '../support/test-files.ts';
import { parseOptions } from './options.ts';
import { createSuites } from './suites.ts';

const suites = () => createSuites(createMemoryRandom(1).integer);

/** Returns the first trials of a suite, each with the flags of its command. */
function trialsOf(name: string, countMax: number) {
  const { trials } = suites().find((suite) => suite.name === name)!;
  return Array.from({ length: countMax }, () => trials.next().value)
    .filter((trial) => trial !== undefined)
    .map((trial) => ({ ...trial, flags: trial.command.split(' -- ')[1]!.split(' ') }));
}

describe('the suites', () => {
  it('plant every bug once', () => {
    const trials = trialsOf('museum', 1_000);
    const names = trials.flatMap(({ flags }) => parseSimulatorOptions(flags)!.museum!);
    expect(names.sort()).toEqual(mutants.map(({ name }) => name).sort());
    expect(trials.reduce((sum, { count }) => sum + count, 0)).toBe(mutants.length);
  });

  it('simulate every profile, each time with other seeds', () => {
    const trials = trialsOf('sim', 12);
    const options = trials.map(({ flags }) => parseSimulatorOptions(flags)!);
    expect(new Set(options.map(({ profile }) => profile))).toEqual(new Set(profiles));
    expect(new Set(options.map(({ first }) => first)).size).toBe(12);
    expect(options.map(({ seeds }) => seeds)).toEqual(trials.map(({ count }) => count));
  });

  it('run every test file with random input before any runs again, each time with another seed', () => {
    const trials = trialsOf('tests', seededFiles.length);
    expect(trials.flatMap(({ flags }) => flags).sort()).toEqual([...seededFiles].sort());
    expect(new Set(trials.map(({ command }) => /^SEED=(\d+) /.exec(command)![1])).size).toBe(trials.length);
    expect(seededFiles).toContain('test/cluster/raft-ts/random.test.ts');
    expect(seededFiles).toEqual(expect.arrayContaining(filesWith(/^ +(await )?fc\.assert\(/m)));
  });

  it('run each long test file once', () => {
    const commands = trialsOf('long', 1_000).map(({ command }) => command);
    const inLongFolder = readdirSync(join(root, 'test/long')).map((name) => `test/long/${name}`);
    const files = [...new Set([...filesWith(/support\/rounds\.ts/), ...inLongFolder])];
    expect(files).toContain('test/cluster/log/crash.test.ts');
    expect(files).toContain('test/long/kill-thirty.test.ts');
    expect(commands.sort()).toEqual(files.map((file) => `npm run test:long -- ${file}`).sort());
  });

  it('run every scenario of chaos before any runs again, with every protocol', () => {
    const options = trialsOf('chaos', scenarios.length).map(({ flags }) => {
      const parsed = parseChaosFlags(flags);
      if (!parsed.ok || parsed.command.kind !== 'run') throw new Error(JSON.stringify(parsed));
      return parsed.command.options;
    });
    expect(new Set(options.flatMap((run) => run.scenarios))).toEqual(new Set(scenarios));
    expect(new Set(options.map(({ seed }) => seed)).size).toBe(scenarios.length);
    expect(new Set(options.flatMap(({ protocols }) => protocols))).toEqual(
      new Set(['amqp', 'amqp10', 'kafka', 'mqtt']),
    );
  });
});

describe('the command line', () => {
  const namesOf = (...args: string[]) => parseOptions(args, suites())!.suites.map(({ name }) => name);

  it('runs all suites for four hours, unless told otherwise', () => {
    expect(parseOptions([], suites())!.minutes).toBe(240);
    expect(namesOf()).toEqual(['museum', 'sim', 'tests', 'chaos', 'long']);
    expect(namesOf('--only', 'chaos,sim', '--only', 'sim')).toEqual(['sim', 'chaos']);
    expect(parseOptions(['--minutes', '0.5', '--jobs', '3'], suites())).toMatchObject({ minutes: 0.5, jobs: 3 });
    expect(parseOptions(['--help'], suites())).toBeNull();
  });

  it.each([
    [['--minutes', '0'], '--minutes must be a number above 0'],
    [['--minutes', '1h'], 'not "1h"'],
    [['--minutes', '99999'], 'up to 10080'],
    [['--jobs', '1.5'], '--jobs must be a whole number'],
    [['--only', 'sim,fuzz'], '--only must name some of museum, sim, tests, chaos, long, not "fuzz"'],
    [['--hours', '1'], '--hours'],
  ])('refuses %j', (args, text) => {
    expect(() => parseOptions(args, suites())).toThrow(text);
  });
});
