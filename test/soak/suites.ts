// What a soak runs: for each suite a sequence of commands with fresh seeds. Variants take turns in a random order, so that short soaks differ and a
// long one misses none.

import { protocols } from '../../chaos/options.ts';
import { scenarios } from '../../chaos/scenarios/index.ts';
import { features } from '../../chaos/workload.ts';
import type { Draw } from '../cluster/raft-ts/random.ts';
import { profiles } from '../sim/faults.ts';
import { mutants } from '../sim/mutants/all.ts';
import { longFiles, seededFiles } from '../support/test-files.ts';

/** One command, which takes seconds or a few minutes. */
export interface Trial {
  readonly command: string;
  /** How many of the suite's units the command tries. */
  readonly count: number;
}

export interface Suite {
  readonly name: string;
  /** What is counted, in the plural. */
  readonly unit: string;
  /** The suite's part of the time, relative to the other suites. */
  readonly share: number;
  /** The number of units of all trials; null: the trials never end. */
  readonly total: number | null;
  readonly trials: Iterator<Trial, void>;
}

/** Leaves room for the seeds that follow a drawn one, below the limit of 32 bits. */
const seedBound = 2 ** 31;
/** A command takes several, because a process needs seconds to start and to compile its code. */
const seedsPerTrial = 10;
const mutantsPerTrial = 5;

export function createSuites(draw: Draw): Suite[] {
  return [
    // The suites that have an end get the largest shares, so that they reach it.
    { name: 'museum', unit: 'planted bugs', share: 6, total: mutants.length, trials: museumTrials(draw) },
    { name: 'sim', unit: 'seeds', share: 2, total: null, trials: simulatorTrials(draw) },
    { name: 'tests', unit: 'test files', share: 1, total: null, trials: testTrials(draw) },
    { name: 'chaos', unit: 'scenarios', share: 1, total: null, trials: chaosTrials(draw) },
    { name: 'long', unit: 'test files', share: 6, total: longFiles.length, trials: longTrials(draw) },
  ];
}

function* museumTrials(draw: Draw): Generator<Trial, void> {
  const batches: string[][] = [];
  for (let at = 0; at < mutants.length; at += mutantsPerTrial)
    batches.push(mutants.slice(at, at + mutantsPerTrial).map(({ name }) => name));
  for (const names of shuffled(batches, draw))
    yield { command: `npm run sim -- --museum ${names.join(' ')}`, count: names.length };
}

function* simulatorTrials(draw: Draw): Generator<Trial, void> {
  const variants = [...profiles.map((profile) => `--profile ${profile}`), '--streams --encrypted', '--twice'];
  for (const flags of inTurns(variants, draw))
    yield {
      command: `npm run sim -- --first ${draw(seedBound)} --seeds ${seedsPerTrial} ${flags}`,
      count: seedsPerTrial,
    };
}

function* testTrials(draw: Draw): Generator<Trial, void> {
  for (const file of inTurns(seededFiles, draw))
    yield { command: `SEED=${draw(seedBound)} npm run test:random -- ${file}`, count: 1 };
}

/** What CI leaves out, with the fixed seeds. */
function* longTrials(draw: Draw): Generator<Trial, void> {
  for (const file of shuffled(longFiles, draw)) yield { command: `npm run test:long -- ${file}`, count: 1 };
}

function* chaosTrials(draw: Draw): Generator<Trial, void> {
  const loads = inTurns(
    [
      ...protocols.map((name) => `--protocol ${name}`),
      '--protocol mqtt --qos 2',
      '--protocol kafka --features transactions',
      ...features.map((name) => `--features ${name}`),
    ],
    draw,
  );
  // A light load, because other trials keep the processors busy.
  const common = '--duration 30 --rate 200 --toxiproxy embedded';
  for (const { name } of inTurns(scenarios, draw))
    yield {
      command: `npm run chaos -- --scenario ${name} --seed ${draw(seedBound)} ${loads.next().value} ${common}`,
      count: 1,
    };
}

/** Never ends: all items, then all of them in another order. */
function* inTurns<T>(items: readonly T[], draw: Draw): Generator<T, never> {
  for (;;) yield* shuffled(items, draw);
}

function* shuffled<T>(items: readonly T[], draw: Draw): Generator<T, void> {
  const left = [...items];
  while (left.length > 0) yield left.splice(draw(left.length), 1)[0]!;
}
