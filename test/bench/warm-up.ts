// What comes before a measurement. V8 and the JVM compile a broker's code while it runs, so the first messages cost several times as much as later ones.

import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { ProgressLine } from './report.ts';

/** A round that costs at least this share less than all before it shows that the compiler is still at work. */
const gainMin = 0.05;
/** The work is warm after this many rounds in a row without such a gain. One round can be slow by chance. */
const steadyRounds = 2;
const roundsMax = 10;
/** Slow work needs few messages to show its cost. */
const shortSecondsMax = 30;
/** For rounds that take many seconds each, and for Kafka's brokers, which need over a million records. */
export const longSecondsMax = 180;
const calmMilliseconds = 1_000;
export const noWarmUp = 'measured without a warm-up';

/** Repeats some work until its cost is level, and warns if it is not. `work` returns the cost of a message, in any unit. `secondsMax` 0: no warm-up. */
export async function warmUp(
  what: string,
  progress: ProgressLine,
  work: () => Promise<number>,
  secondsMax = shortSecondsMax,
): Promise<void> {
  const started = performance.now();
  const seconds = () => (performance.now() - started) / 1000;
  let least = Number.POSITIVE_INFINITY;
  let [rounds, steady] = [0, 0];
  for (; rounds < roundsMax && steady < steadyRounds && seconds() < secondsMax; rounds++) {
    progress.show(`${what} · warming up, round ${rounds + 1}`);
    const cost = await work();
    steady = cost < least * (1 - gainMin) ? 0 : steady + 1;
    least = Math.min(least, cost);
  }
  if (rounds === 0) progress.warn(noWarmUp);
  else if (steady < steadyRounds)
    progress.warn(
      `${what}: the warm-up ended in round ${rounds}, after ${seconds().toFixed(0)} s, before it was level`,
    );
}

/** Writes out what brokers on this machine have left in the system's cache, so that the next measurement has the disk to itself. */
export async function calmDisk(): Promise<void> {
  await sleep(calmMilliseconds);
  await promisify(execFile)('sync');
}
