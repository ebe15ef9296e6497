// Time goals on machines that run other programs too. A measured time counts only as far as the broker's processes had the processors and the disk
// that they needed. A missed goal is measured again if the machine held them up; otherwise it fails at once.
//
// Stateless. An attempt must check everything else than time itself: there no excuse counts.

import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { MachineWatch } from '../../chaos/machine-watch.ts';
import { ProcessorWaits } from '../../chaos/processors.ts';

/** A measured duration, and its start and end by `performance.now()`. */
export interface Timed {
  readonly from: number;
  readonly to: number;
}

const attemptsMax = 3;
const lookMilliseconds = 20;
/**
 * After a process waited this long for a processor or the disk, a missed goal is tried once more: an election can have lost more time than the wait, because
 * timeouts continue meanwhile.
 */
const excuseMilliseconds = 100;
/** A slow sync is reported when it is over, which may be a moment after the node's own. */
const reportMilliseconds = 200;

/** The part of a measured time that the machine may have taken, and how that is known. */
export type Excuse = (timed: Timed) => number | Promise<number>;

/**
 * Meets a goal in one of three attempts; a later one runs only if the machine disturbed the one before. `pids`: the processes whose waiting counts.
 */
export async function expectWithin(
  milliseconds: number,
  pids: () => readonly number[],
  measure: (attempt: number) => Promise<Timed>,
): Promise<void> {
  const watch = new Watch(pids);
  try {
    await attempts(milliseconds, measure, watch.excuse);
  } finally {
    await watch.stop();
  }
}

export async function attempts(
  milliseconds: number,
  measure: (attempt: number) => Promise<Timed>,
  excuse: Excuse,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const timed = await measure(attempt);
    const took = timed.to - timed.from;
    if (took <= milliseconds) return;
    const waited = await excuse(timed);
    if (waited >= excuseMilliseconds && attempt < attemptsMax) {
      console.log(
        `${took.toFixed(0)} ms where ${milliseconds} are allowed, but the machine held a process up for ${waited.toFixed(0)} ms: once more`,
      );
      continue;
    }
    expect.fail(
      `attempt ${attempt} took ${took.toFixed(0)} ms where ${milliseconds} are allowed, ${waited.toFixed(0)} ms of it without a processor or the disk`,
    );
  }
}

/** The smallest of this many measurements: the duration without disturbances. */
export async function leastOf(count: number, measure: () => Promise<number>): Promise<number> {
  let least = Number.POSITIVE_INFINITY;
  for (let i = 0; i < count; i++) least = Math.min(least, await measure());
  return least;
}

/** How long nodes had no processor, where the system reports it; how long the disk of their folders took for a sync; how late this process was. */
export class Watch {
  readonly #machine = new MachineWatch(tmpdir(), () => performance.now());
  readonly #waits: ProcessorWaits;
  readonly #timer: NodeJS.Timeout;
  #looked = performance.now();
  readonly #late: Timed[] = [];

  constructor(pids: () => readonly number[]) {
    this.#waits = new ProcessorWaits(
      () => [process.pid, ...pids()],
      () => performance.now(),
    );
    this.#timer = setInterval(() => this.#look(), lookMilliseconds);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#machine.close();
  }

  readonly excuse: Excuse = async ({ from, to }) => {
    await sleep(reportMilliseconds);
    this.#look();
    const late = this.#late.map((time) => Math.min(time.to, to) - Math.max(time.from, from));
    return Math.max(0, this.#waits.within(from, to) ?? 0, this.#machine.syncWithin(from, to) ?? 0, ...late);
  };

  /** For what cannot be repeated: the time since `from` is within the goal, without the longest time for which the machine held a process up. */
  async expectSince(from: number, milliseconds: number): Promise<void> {
    const to = performance.now();
    const waited = to - from > milliseconds ? await this.excuse({ from, to }) : 0;
    if (waited > 0) console.log(`${(to - from).toFixed(0)} ms, of which the machine took ${waited.toFixed(0)}`);
    expect(to - from - waited, `without ${waited.toFixed(0)} ms of the machine`).toBeLessThanOrEqual(milliseconds);
  }

  #look(): void {
    const now = performance.now();
    if (now - this.#looked > 2 * lookMilliseconds) this.#late.push({ from: this.#looked, to: now });
    this.#looked = now;
    this.#waits.sample();
  }
}
