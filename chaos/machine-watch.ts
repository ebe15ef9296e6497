// Measures how much the machine itself delays the nodes: how long its disk takes for a few bytes, and how long the whole machine pauses. No broker
// confirms sooner than its majority's disks. A machine that its host pauses does not notice: its processes seem to run. So a separate thread syncs a
// few bytes beside the nodes, sleeps, and measures both.
//
// State owned: the thread, which ends with `close` or with this process, and its reports. A time without a report is unknown, not zero.

import { join } from 'node:path';
import process from 'node:process';
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { packageFolder } from './local-cluster.ts';
import type { Delay, Measurable, WatchOptions } from './machine-thread.ts';

/** Limit of the stored reports; the oldest are dropped. */
const delaysMax = 10_000;
let watches = 0;

export class MachineWatch {
  readonly #thread: Worker;
  readonly #now: () => number;
  #measurable: Measurable = [];
  readonly #delays: Delay[] = [];

  /**
   * `folder`: a folder on the measured disk. `now`: the clock of the later questions, in milliseconds. `thread`: options of the thread, for tests.
   */
  constructor(folder: string, now: () => number, thread: WorkerOptions = { execArgv: [] }) {
    this.#now = now;
    const workerData: WatchOptions = { file: join(folder, `warren-watch-${process.pid}-${++watches}`) };
    this.#thread = new Worker(join(packageFolder(), 'dist', 'chaos', 'machine-thread.js'), { ...thread, workerData });
    this.#thread.unref();
    this.#thread.on('message', (message: Measurable | Delay) => {
      if ('kind' in message) this.#note(message);
      else this.#measurable = message;
    });
    this.#thread.on('error', () => {
      this.#measurable = [];
    });
  }

  /** Returns the longest time within this interval that a sync of a few bytes took; null: unknown. Known once the sync is over. */
  syncWithin(from: number, to: number): number | null {
    return this.#longest('sync', from, to);
  }

  /** Returns the longest pause of the whole machine within this interval; null: unknown. Known once the pause is over. */
  pauseWithin(from: number, to: number): number | null {
    return this.#longest('pause', from, to);
  }

  #note({ kind, from, to }: Delay): void {
    const ahead = performance.timeOrigin + performance.now() - this.#now();
    if (this.#delays.push({ kind, from: from - ahead, to: to - ahead }) > delaysMax) this.#delays.shift();
  }

  #longest(kind: Delay['kind'], from: number, to: number): number | null {
    if (!this.#measurable.includes(kind)) return null;
    const times = this.#delays.map((delay) =>
      delay.kind === kind ? Math.min(delay.to, to) - Math.max(delay.from, from) : 0,
    );
    return Math.max(0, ...times);
  }

  async close(): Promise<void> {
    await this.#thread.terminate();
  }
}
