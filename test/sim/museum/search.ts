// A child process of the museum: simulates seed after seed with one bug in the code, until a violation is found. Prints one line of JSON per seed, so
// that its parent sees the progress.
//
//   node search.js <search as JSON>

import { register } from 'node:module';
import type { FaultTarget, Profile } from '../faults.ts';
import type { SeedOptions } from '../plan.ts';
import type { Mutant, Simulation } from './mutant.ts';

/** The seeds to run, with a mutant or without. */
export interface Search {
  /** Null: the original code. */
  readonly mutant: Mutant | null;
  /** The compiled files of the mutant's edits. */
  readonly paths: readonly string[];
  readonly simulation: Simulation;
  readonly profile: Profile;
  /** Null: the seed decides. */
  readonly nodes: number | null;
  readonly besides: readonly string[];
  readonly streams: boolean;
  readonly first: number;
  readonly seeds: number;
}

/** The result of one seed. */
export interface SeedResult {
  readonly seed: number;
  /** Null: nothing was found. */
  readonly invariant: string | null;
  readonly text: string;
}

const raftSteps = 3000;

type Simulate = (seed: number) => Promise<{ readonly invariant: string; readonly text: string } | null>;

async function simulatorOf(search: Search): Promise<Simulate> {
  const { simulation } = search;
  if (simulation === 'raft') {
    const { runSwarm } = await import('../../cluster/raft-ts/swarm.ts');
    return throwing((seed) => runSwarm(seed, raftSteps));
  }
  if (simulation === 'log') {
    const { runLogSeed } = await import('../../cluster/log/seed.ts');
    return throwing((seed) => runLogSeed(seed));
  }
  const { runSeed } = await import('../run.ts');
  const { planOf } = await import('../plan.ts');
  const { Trace } = await import('../trace.ts');
  return async (seed) => (await runSeed(planOf(seedOptions(search, seed)), new Trace())).violation;
}

const seedOptions = ({ profile, nodes, besides, streams }: Search, seed: number): SeedOptions => ({
  seed,
  profile,
  nodes,
  besides,
  streams,
});

/** The error of a simulation that throws. */
function throwing(run: (seed: number) => unknown): Simulate {
  return async (seed) => {
    try {
      await run(seed);
      return null;
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error);
      return { invariant: ruleOf(text), text };
    }
  };
}

/** The beginning of a failure in the simulation of cores, or of the log. */
function ruleOf(text: string): string {
  if (text.startsWith('raft-ts:') || text.startsWith('log invariant broken')) return 'assertion';
  if (text.startsWith('what was recovered is no state')) return 'recovery';
  if (text.startsWith('live entry')) return 'live entry missing';
  if (text.endsWith('came back')) return 'entry came back';
  if (text.startsWith('entry')) return 'entry differs';
  if (text.startsWith('the group does not come to agree')) return 'liveness';
  const [rule] = text.split(/[:,]/);
  return rule!.length < 24 ? rule! : 'contradiction';
}

/** Decides which seeds are run at all. */
async function filterOf(search: Search): Promise<(seed: number) => boolean> {
  const { mutant, simulation, profile, besides } = search;
  if (simulation !== 'cluster' || mutant === null) return () => true;
  const { faults, workloads } = mutant;
  const { createFaults } = await import('../faults.ts');
  const { planOf } = await import('../plan.ts');
  // The kinds are chosen before the world changes.
  const target = {} as FaultTarget;
  const kindsOf = (seed: number) => createFaults({ seed, profile, besides, target, report: () => {} }).kinds;
  const namesOf = (seed: number) => planOf(seedOptions(search, seed)).workloads.map(({ name }) => name);
  return (seed) =>
    (faults === undefined || kindsOf(seed).some((kind) => faults.includes(kind))) &&
    (workloads === undefined || namesOf(seed).some((name) => workloads.includes(name)));
}

async function run(search: Search): Promise<void> {
  if (search.mutant !== null)
    register('./loader.js', import.meta.url, { data: { mutant: search.mutant, paths: search.paths } });
  const simulate = await simulatorOf(search);
  const mayShow = await filterOf(search);
  for (let seed = search.first; seed < search.first + search.seeds; seed++) {
    const found = mayShow(seed) ? await simulate(seed) : null;
    const result: SeedResult = { seed, invariant: found?.invariant ?? null, text: found?.text ?? '' };
    process.stdout.write(`${JSON.stringify(result)}\n`);
    if (found !== null) break;
  }
}

await run(JSON.parse(process.argv[2]!) as Search);
process.exit(0);
