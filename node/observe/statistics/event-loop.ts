// Measures how late the event loop of this process is: the longest recent delay, and the part of it that was the process's own work. On a machine
// with too few processors a process waits for one; a virtual machine's host may also pause it unnoticed. For /cluster, and for people.
//
// State owned: a sampling timer, and the longest delay of each of the last seconds. Sampling costs a hundred short wake-ups a second.

import { openSchedule, type Scheduled } from './schedule.ts';

const sampleMilliseconds = 10;
/** The reported delays cover about this many seconds. */
const secondsKept = 10;

/** The longest delay of the event loop in the last ten seconds, in milliseconds. */
export interface LongestDelay {
  readonly milliseconds: number;
  /** The longest part during which the loop was busy and the process ran; null: this system does not report it. */
  readonly ownMilliseconds: number | null;
}

/** Sources of the times, in milliseconds. Replaced in tests. */
export interface LoopTimes {
  now(): number;
  /** Time that the process has run, and waited for a processor; null: unknown. */
  scheduled(): Scheduled | null;
  /** Time that the loop was not idle. */
  busy(): number;
  close(): void;
}

export class EventLoopDelay {
  readonly #times: LoopTimes;
  readonly #timer: NodeJS.Timeout;
  #last: number;
  #lastScheduled: Scheduled | null;
  #lastBusy: number;
  /** The longest delay of each second, the current one last. */
  readonly #seconds: { readonly until: number; delay: number; own: number }[] = [];

  constructor(times: LoopTimes = processTimes()) {
    this.#times = times;
    this.#last = times.now();
    this.#lastScheduled = times.scheduled();
    this.#lastBusy = times.busy();
    this.#timer = setInterval(() => this.sample(), sampleMilliseconds);
    this.#timer.unref();
  }

  get longest(): LongestDelay {
    const milliseconds = Math.max(0, ...this.#seconds.map(({ delay }) => delay));
    const own = Math.max(0, ...this.#seconds.map((second) => second.own));
    return { milliseconds, ownMilliseconds: this.#lastScheduled === null ? null : own };
  }

  /** The delay is the time between two wake-ups, less the interval. */
  sample(): void {
    const now = this.#times.now();
    const scheduled = this.#times.scheduled();
    const busy = this.#times.busy();
    const delay = Math.max(0, now - this.#last - sampleMilliseconds);
    const own = this.#ownOf(delay, scheduled, busy);
    this.#last = now;
    this.#lastScheduled = scheduled;
    this.#lastBusy = busy;
    let second = this.#seconds[this.#seconds.length - 1];
    if (second === undefined || now >= second.until) {
      second = { until: now + 1_000, delay: 0, own: 0 };
      this.#seconds.push(second);
      if (this.#seconds.length > secondsKept) this.#seconds.shift();
    }
    second.delay = Math.max(second.delay, delay);
    second.own = Math.max(second.own, own);
  }

  /**
   * Each time is too long in its own way: by the sampling interval, by time that the host takes from a running process, by time in which the loop is
   * idle. Take the shortest.
   */
  #ownOf(delay: number, scheduled: Scheduled | null, busy: number): number {
    const last = this.#lastScheduled;
    if (scheduled === null || last === null) return 0;
    const unhindered = delay - (scheduled.waited - last.waited);
    return Math.max(0, Math.min(unhindered, scheduled.ran - last.ran, busy - this.#lastBusy));
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#times.close();
  }
}

function processTimes(): LoopTimes {
  const schedule = openSchedule();
  return {
    now: () => performance.now(),
    scheduled: () => schedule.read(),
    busy: () => performance.eventLoopUtilization().active,
    close: () => schedule.close(),
  };
}
