// Runs the trials of several suites beside each other until the time is over, and reports what they found. A failure does not end the soak.
//
// State owned: the time that each suite has had, and its results. A trial may have found a failure long before it ends, so the last trials
// run to their end, and a soak that had to stop one is never clean.

import { type CommandResult, lastLinesOf } from './command.ts';
import type { Suite, Trial } from './suites.ts';

export interface SoakOptions {
  readonly suites: readonly Suite[];
  /** Trials at a time. */
  readonly jobs: number;
  /** No trial starts after this time. */
  readonly milliseconds: number;
  /** Ends the soak at once, and stops its running trials. */
  readonly signal: AbortSignal;
  readonly run: (command: string, signal: AbortSignal) => Promise<CommandResult>;
  /** Milliseconds since any fixed time. */
  readonly now: () => number;
  readonly print: (line: string) => void;
}

/** `inconclusive`: nothing failed, but a trial was stopped, or a suite did not have its turn, or one that has an end did not reach it. */
export type SoakOutcome = 'clean' | 'failed' | 'inconclusive';

interface Tally {
  readonly suite: Suite;
  hasTrials: boolean;
  /** The start times of the running trials. */
  readonly starts: number[];
  /** Time of the trials that have ended. */
  milliseconds: number;
  /** Units of the trials that passed, and of those that failed. */
  passed: number;
  failed: number;
  wasStopped: boolean;
  /** The commands that repeat the failures. */
  readonly replays: string[];
  /** Lines for `mutants/seeds.ts`. */
  readonly newSeeds: string[];
}

/** A suite that fails this often has no more to tell, and would fill the disk with the folders of its failures. */
const failuresMax = 10;

export async function runSoak(options: SoakOptions): Promise<SoakOutcome> {
  const { suites, jobs, signal, now, print } = options;
  const tallies = suites.map(
    (suite): Tally => ({
      suite,
      hasTrials: true,
      starts: [],
      milliseconds: 0,
      passed: 0,
      failed: 0,
      wasStopped: false,
      replays: [],
      newSeeds: [],
    }),
  );
  const end = now() + options.milliseconds;
  const work = async () => {
    while (!signal.aborted && now() < end) {
      const tally = furthestBehind(tallies, now());
      if (tally === undefined) return;
      const next = tally.suite.trials.next();
      if (next.done) tally.hasTrials = false;
      else await runTrial(next.value, tally, options);
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  const outcome = outcomeOf(tallies);
  for (const line of summaryOf(tallies, outcome)) print(line);
  return outcome;
}

/** Returns the suite that has had the least time for its share; of equal ones that with the fewest running trials. */
function furthestBehind(tallies: readonly Tally[], now: number): Tally | undefined {
  const usedBy = ({ suite, milliseconds, starts }: Tally) =>
    starts.reduce((sum, start) => sum + now - start, milliseconds) / suite.share;
  return tallies
    .filter(({ hasTrials, replays }) => hasTrials && replays.length < failuresMax)
    .sort((left, right) => usedBy(left) - usedBy(right) || left.starts.length - right.starts.length)[0];
}

async function runTrial({ command, count }: Trial, tally: Tally, { run, signal, now, print }: SoakOptions) {
  const start = now();
  tally.starts.push(start);
  const result = await run(command, signal);
  tally.starts.splice(tally.starts.indexOf(start), 1);
  const milliseconds = now() - start;
  tally.milliseconds += milliseconds;
  const label = result.kind === 'failed' ? 'FAILED' : result.kind;
  print(`${label.padEnd(7)} ${(milliseconds / 1000).toFixed(0).padStart(4)} s  ${command}`);
  if (result.kind === 'stopped') {
    tally.wasStopped = true;
    return;
  }
  // The museum prints these lines for the mutants whose seed no longer catches them.
  tally.newSeeds.push(...(result.output.match(/^ {2}'[\w-]+': \d+,$/gm) ?? []));
  if (result.kind === 'passed') {
    tally.passed += count;
    return;
  }
  tally.failed += count;
  // A series of the simulator, and the museum, name the one seed that failed.
  const replay = /^to repeat it: (.+)$/m.exec(result.output)?.[1] ?? command;
  tally.replays.push(replay);
  for (const line of lastLinesOf(result.output)) print(`    ${line}`);
  print(`    ${result.reason}; the whole output and all files are in ${result.folder}`);
  print(`    to repeat it: ${replay}`);
}

function outcomeOf(tallies: readonly Tally[]): SoakOutcome {
  if (tallies.some(({ replays }) => replays.length > 0)) return 'failed';
  return tallies.some(isUnfinished) ? 'inconclusive' : 'clean';
}

const isUnfinished = ({ suite, passed, wasStopped }: Tally): boolean => wasStopped || passed < (suite.total ?? 1);

function summaryOf(tallies: readonly Tally[], outcome: SoakOutcome): string[] {
  const lines = ['', ...tallies.map(rowOf), ''];
  const newSeeds = tallies.flatMap((tally) => tally.newSeeds);
  if (newSeeds.length > 0)
    lines.push('Other seeds catch these planted bugs now. Write them into test/sim/mutants/seeds.ts:', ...newSeeds, '');
  const replays = tallies.flatMap((tally) => tally.replays);
  if (replays.length > 0)
    lines.push(
      'These commands repeat the failures. Add those of seeds to test/soak/failed-seeds.txt, together with the mend:',
      ...replays.map((replay) => `  ${replay}`),
      '',
    );
  const unfinished = tallies.filter(isUnfinished).map(({ suite }) => suite.name);
  const why = tallies.some(({ wasStopped }) => wasStopped)
    ? 'the soak was stopped during'
    : 'the time was too short for';
  const verdicts: Record<SoakOutcome, string> = {
    clean: 'clean: nothing failed',
    failed: `failed: ${replays.length} of the commands`,
    inconclusive: `inconclusive: nothing failed, but ${why} ${unfinished.join(', ')}`,
  };
  return [...lines, verdicts[outcome]];
}

function rowOf({ suite, passed, failed, replays }: Tally): string {
  const parts = [`${suite.unit} passed: ${passed}`];
  if (replays.length > 0) parts.push(`commands failed: ${replays.length}`);
  if (replays.length >= failuresMax) parts.push('the suite ended early because of these failures');
  const untried = suite.total === null ? 0 : suite.total - passed - failed;
  if (untried > 0) parts.push(`not tried: ${untried} of ${suite.total}`);
  return `${suite.name.padEnd(7)} ${parts.join('; ')}`;
}
