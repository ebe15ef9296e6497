// Measures how long processes waited for a processor, and how much processor time the machine's host took. On a machine with too few
// processors every figure includes this time, which is not the broker's.
//
// State owned: the last reading of each process and of the host, and the readings of the last minute. Linux reports both: for the main thread of a
// process in /proc/PID/schedstat, for the host in /proc/stat. Elsewhere the times are unknown, not zero. The first does not include the second: a
// process whose processor was taken seems to run.

import { readFileSync } from 'node:fs';

/** Returns a process's total wait in milliseconds; null: it has ended, or this system does not report it. */
export type ReadWait = (pid: number) => number | null;

const keptMilliseconds = 60_000;
/** Shorter waits are normal on an idle machine. */
const waitMillisecondsMin = 1;

interface Reading {
  /** When the processors were read. The wait ended after the previous reading. */
  readonly to: number;
  readonly milliseconds: number;
}

interface Wait extends Reading {
  readonly pid: number;
}

export class ProcessorWaits {
  readonly #pids: () => readonly number[];
  readonly #now: () => number;
  readonly #read: ReadWait;
  readonly #readStolen: () => number;
  #last = new Map<number, number>();
  #waits: Wait[] = [];
  #lastStolen = Number.NaN;
  #stolen: Reading[] = [];

  /** `pids`: called at every reading, because processes start and end. `now`: the clock of the later questions. */
  constructor(
    pids: () => readonly number[],
    now: () => number,
    read: ReadWait = readWait,
    readStolen: () => number = stolenMilliseconds,
  ) {
    this.#pids = pids;
    this.#now = now;
    this.#read = read;
    this.#readStolen = readStolen;
  }

  /** Call this every few milliseconds: the interval between calls limits the precision. */
  sample(): void {
    const to = this.#now();
    const last = new Map<number, number>();
    for (const pid of this.#pids()) {
      const sum = this.#read(pid);
      if (sum === null) continue;
      const before = this.#last.get(pid);
      last.set(pid, sum);
      if (before !== undefined && sum - before >= waitMillisecondsMin)
        this.#waits.push({ pid, to, milliseconds: sum - before });
    }
    this.#last = last;
    const stolen = this.#readStolen();
    if (stolen > this.#lastStolen) this.#stolen.push({ to, milliseconds: stolen - this.#lastStolen });
    this.#lastStolen = stolen;
    this.#waits = recent(this.#waits, to);
    this.#stolen = recent(this.#stolen, to);
  }

  /** Returns the processor time that the host took between these times, within the last minute; null: unknown. */
  stolenWithin(from: number, to: number): number | null {
    if (Number.isNaN(this.#lastStolen)) return null;
    return this.#stolen.reduce(
      (sum, { to: seen, milliseconds }) => sum + (seen < from || seen > to ? 0 : milliseconds),
      0,
    );
  }

  /** Returns the longest wait of any process between these times, within the last minute; null: unknown. */
  within(from: number, to: number): number | null {
    if (this.#last.size === 0) return null;
    const sums = new Map<number, number>();
    for (const wait of this.#waits) {
      // A wait is recorded at its end, and may have begun long before.
      if (wait.to < from || wait.to - wait.milliseconds > to) continue;
      sums.set(wait.pid, (sums.get(wait.pid) ?? 0) + wait.milliseconds);
    }
    return Math.min(to - from, Math.max(0, ...sums.values()));
  }
}

function recent<T extends Reading>(readings: T[], now: number): T[] {
  const oldest = readings.findIndex(({ to }) => to > now - keptMilliseconds);
  if (oldest < 0) return [];
  return oldest === 0 ? readings : readings.slice(oldest);
}

function readWait(pid: number): number | null {
  try {
    const [, nanoseconds] = readFileSync(`/proc/${pid}/schedstat`, 'latin1').split(' ');
    const milliseconds = Number(nanoseconds) / 1e6;
    return Number.isFinite(milliseconds) ? milliseconds : null;
  } catch {
    return null;
  }
}

/** Linux counts in hundredths of a second. */
const tickMilliseconds = 10;

/**
 * Total time, since the machine started, for which its host gave processors to others although they had work to do, summed over all processors
 * (`steal` in /proc/stat), in milliseconds. NaN: this system does not report it. Every measured time includes it, and none of it is the broker's.
 */
export function stolenMilliseconds(): number {
  try {
    const [, , , , , , , , ticks] = readFileSync('/proc/stat', 'latin1').split(/\s+/, 9);
    return Number(ticks ?? Number.NaN) * tickMilliseconds;
  } catch {
    return Number.NaN;
  }
}
