// Time goals on machines that run other programs too. A measured time counts only as far as the broker's processes had the processors that they
// needed. A missed goal is measured again if a process had to wait for a processor; otherwise it fails at once.
//
// Stateless. An attempt must check everything else than time itself: there no excuse counts.

import { expect } from 'vitest';
import { ProcessorWaits } from '../../chaos/processors.ts';

/** A measured duration, and its start and end by `performance.now()`. */
export interface Timed {
  readonly from: number;
  readonly to: number;
}

const attemptsMax = 3;
const lookMilliseconds = 20;
/**
 * After a process waited this long for a processor, a missed goal is tried once more: an election can have lost more time than the wait, because
 * timeouts continue meanwhile.
 */
const excuseMilliseconds = 100;

/** The part of a measured time that the machine may have taken, and how that is known. */
export type Excuse = (timed: Timed) => number;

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
    watch.stop();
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
    const waited = excuse(timed);
    if (took > milliseconds && waited >= excuseMilliseconds && attempt < attemptsMax) {
      console.log(
        `${took.toFixed(0)} ms where ${milliseconds} are allowed, but a process waited ${waited.toFixed(0)} ms for a processor meanwhile: once more`,
      );
      continue;
    }
    expect(took, `attempt ${attempt}, ${waited.toFixed(0)} ms of it without a processor`).toBeLessThanOrEqual(
      milliseconds,
    );
    return;
  }
}

/** The smallest of this many measurements: the duration without disturbances. */
export async function leastOf(count: number, measure: () => Promise<number>): Promise<number> {
  let least = Number.POSITIVE_INFINITY;
  for (let i = 0; i < count; i++) least = Math.min(least, await measure());
  return least;
}

/** How long nodes had no processor, where the system reports it; and how late this process was, on any system. */
class Watch {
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

  stop(): void {
    clearInterval(this.#timer);
  }

  readonly excuse: Excuse = ({ from, to }) => {
    this.#look();
    const late = this.#late.map((time) => Math.min(time.to, to) - Math.max(time.from, from));
    return Math.max(0, this.#waits.within(from, to) ?? 0, ...late);
  };

  #look(): void {
    const now = performance.now();
    if (now - this.#looked > 2 * lookMilliseconds) this.#late.push({ from: this.#looked, to: now });
    this.#looked = now;
    this.#waits.sample();
  }
}
