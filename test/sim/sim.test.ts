// Runs the simulator over a few dozen seeds and every seed that ever failed, the same ones for every commit and on every machine: no invariant is
// broken, and two runs of a seed are equal. A failure prints the command that repeats it. CI runs those that add a profile, a workload, a kind of fault
// or a shape of a cluster; `npm run soak` runs all, more of them twice, and tries fresh seeds.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { failedSimulatorFlags } from '../soak/failed-seeds.ts';
import { isLong } from '../support/rounds.ts';
import { createFaults, type FaultTarget, profiles } from './faults.ts';
import { parseOptions, replayOf } from './options.ts';
import { describePlan, planOf, type SeedOptions } from './plan.ts';
import { runSeed } from './run.ts';
import { runTask, type SeedTask } from './series.ts';
import { Trace } from './trace.ts';

/** Every third seed runs twice. */
const series = (first: number, count: number, options: Omit<SeedOptions, 'seed' | 'nodes'>): SeedTask[] =>
  Array.from({ length: count }, (_, place) => ({
    seed: first + place,
    nodes: null,
    twice: place % 3 === 0,
    ...options,
  }));

function taskOf(flags: readonly string[]): SeedTask {
  const options = parseOptions(flags)!;
  return { ...options, seed: options.seed! };
}

const allTasks: readonly SeedTask[] = [
  ...profiles.flatMap((profile, place) => series(100 * place + 1, 6, { profile })),
  ...series(1001, 2, { profile: 'all', streams: true, encrypted: true }),
  ...failedSimulatorFlags.map(taskOf),
  // Redis's consumer groups, timeouts and deletions, among crashes and snapshots.
  { seed: 3170, profile: 'all', nodes: null, twice: false },
  // Pushes.
  { seed: 74, profile: 'all', nodes: null, twice: true },
  // Shovels: with two runners, and with more nodes than replicas.
  { seed: 33, profile: 'all', nodes: null, twice: true },
  { seed: 48, profile: 'all', nodes: null, twice: false },
  // Fan-outs.
  { seed: 134, profile: 'all', nodes: null, twice: false },
  // Bridges between brokers.
  { seed: 37, profile: 'all', nodes: 3, twice: true },
  // Credit and drain.
  { seed: 93359, profile: 'all', nodes: null, twice: false },
  // Consumers with selectors.
  { seed: 42, profile: 'all', nodes: null, twice: false },
  // Backups and restores.
  { seed: 265, profile: 'all', nodes: null, twice: true },
  // Queues that must outlast outages.
  { seed: 98, profile: 'all', nodes: null, twice: false },
  // Thirty nodes take as long as ten other seeds.
  { seed: 146, profile: 'all', nodes: null, twice: false },
];

const choicesOf = (task: SeedOptions) => {
  const { workloads, nodes, zones } = planOf(task);
  // The kinds are chosen before the world changes.
  const { kinds } = createFaults({ ...task, target: {} as FaultTarget, report: () => {} });
  return [...workloads.map(({ name }) => name), ...kinds, `${nodes} nodes`, `${zones} zones`];
};

function coverageOf(task: SeedTask): string[] {
  const { kinds } = createFaults({ ...task, target: {} as FaultTarget, report: () => {} });
  const choices = [...choicesOf(task), `profile ${task.profile}`, task.encrypted ? 'encrypted' : 'plain'];
  // A workload proves little without faults, or on one node.
  const isEarnest = kinds.length > 0 && planOf(task).nodes >= 3;
  return isEarnest ? choices.flatMap((choice) => [choice, `${choice} in earnest`]) : choices;
}

/** Drops each task that covers nothing beyond the remaining ones, from the last to the first. */
function withoutRepeats(candidates: readonly SeedTask[]): SeedTask[] {
  const kept = new Map(candidates.map((task) => [task, coverageOf(task)]));
  for (const [task, own] of [...kept].reverse()) {
    const ofOthers = new Set([...kept].flatMap(([other, choices]) => (other === task ? [] : choices)));
    if (own.every((choice) => ofOthers.has(choice))) kept.delete(task);
  }
  return [...kept.keys()];
}

const tasks = isLong
  ? allTasks
  : withoutRepeats(allTasks).map((task) => ({
      ...task,
      twice: task.twice && task.profile === 'all' && !task.encrypted,
    }));

describe('the whole cluster', () => {
  it.each(tasks.map((task) => [replayOf(planOf(task), task.twice), task] as const))(
    'keeps every promise: %s',
    async (_, task) => {
      const { violation, lines } = await runTask(task);
      if (violation === null) return;
      const { step, invariant, text } = violation;
      expect.fail([`step ${step}: ${invariant}: ${text}`, describePlan(planOf(task)), ...lines.slice(-20)].join('\n'));
    },
  );

  it('meets every workload, kind of fault and shape of a cluster in these seeds; else add a seed', () => {
    const met = new Set(tasks.flatMap(choicesOf));
    const possible = new Set(series(1, 2_000, { profile: 'all' }).flatMap(choicesOf));
    expect([...possible].filter((choice) => !met.has(choice))).toEqual([]);
  });
});

describe('a run', () => {
  it('differs with another seed', async () => {
    const hashes = [];
    for (const seed of [1, 2]) {
      const plan = { ...planOf({ seed, profile: 'network', nodes: 1 }), busyMilliseconds: 1_000 };
      hashes.push((await runSeed(plan, new Trace())).hash);
    }
    expect(hashes[0]).not.toBe(hashes[1]);
  });

  it('has a hash that does not depend on how much of its trace is kept', async () => {
    const plan = { ...planOf({ seed: 3, profile: 'network', nodes: 1 }), busyMilliseconds: 1_000 };
    const [some, all] = [new Trace(), new Trace({ keepAll: true, frames: true })];
    await runSeed(plan, some);
    await runSeed(plan, all);
    expect(all.hash).toBe(some.hash);
    expect(all.lines().length).toBeGreaterThan(some.lines(10).length);
  });
});

describe('a series', () => {
  it.runIf(isLong)('gives the same result in several processes', async () => {
    const run = promisify(execFile);
    const main = fileURLToPath(new URL('../../dist/test/sim/main.js', import.meta.url));
    const args = [main, '--seeds', '3', '--first', '11', '--profile', 'network', '--nodes', '1'];
    const totals = [];
    for (const jobs of ['1', '2']) {
      const { stdout } = await run(process.execPath, [...args, '--jobs', jobs]);
      totals.push(/3 seeds clean: .* operations/.exec(stdout)?.[0]);
    }
    expect(totals[0]).toBeDefined();
    expect(totals[1]).toBe(totals[0]);
  });
});

describe('the command line', () => {
  it.each([
    [['--seeds', 'many'], '--seeds must be a whole number'],
    [['--seed=-1'], '--seed must be a whole number'],
    [['--nodes', '2'], '--nodes must be 1, 3, 5 or 30'],
    [['--profile', 'weather'], '--profile must be one of'],
    [['--minutes', '0'], '--minutes must be a number above 0'],
    [['seed'], 'unknown argument "seed"'],
    [['--sed', '1'], '--sed'],
  ])('refuses %j', (args, text) => {
    expect(() => parseOptions(args)).toThrow(text);
  });

  it('reads the command that repeats a run as the same plan', () => {
    const flags = '--seed 7 --profile disk --nodes 5 --streams --encrypted --with pause --without damage --twice';
    const options = parseOptions(flags.split(' '))!;
    expect(replayOf(planOf({ ...options, seed: 7 }), options.twice)).toBe(`npm run sim -- ${flags}`);
  });

  it('runs a hundred seeds, or as many as fit into the minutes', () => {
    expect(parseOptions([])).toMatchObject({ seeds: 100, minutes: null, profile: 'all', museum: null });
    expect(parseOptions(['--minutes', '0.5'])).toMatchObject({ seeds: null, minutes: 0.5 });
    expect(parseOptions(['--museum', 'vote'])).toMatchObject({ museum: ['vote'] });
    expect(parseOptions(['--help'])).toBeNull();
  });
});
