// A thread that syncs a few bytes, sleeps, and repeats; it reports each sync or sleep that took long. `MachineWatch` starts it. It waits only for the
// disk and the clock, and its reports exclude time in which the measuring thread itself did not run.

import { fdatasyncSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { parentPort, workerData } from 'node:worker_threads';

export interface WatchOptions {
  /** A file that is created and deleted at once. */
  readonly file: string;
}

/** Times in milliseconds since 1970, with fractions, because each thread has an origin of its own. */
export interface Delay {
  /** `pause`: the sleep was over, but this thread neither ran nor waited for a processor. */
  readonly kind: 'sync' | 'pause';
  readonly from: number;
  readonly to: number;
}

/** The first message: the kinds that this system can report. */
export type Measurable = readonly Delay['kind'][];

const bytes = 512;
/** Pause between two syncs, so that they do not slow the nodes' disk down. */
const sleepMilliseconds = 20;
/** An idle disk and clock are much faster. */
const longMillisecondsMin = 10;

const { file } = workerData as WatchOptions;
const content = Buffer.alloc(bytes, 1);
const sleeper = new Int32Array(new SharedArrayBuffer(4));
const now = () => performance.timeOrigin + performance.now();
const descriptor = openSync(file, 'w');
rmSync(file);

function report(kind: Delay['kind'], from: number, to: number): void {
  if (to - from < longMillisecondsMin) return;
  const delay: Delay = { kind, from, to };
  parentPort!.postMessage(delay);
}

/** Time that this thread has waited for a processor since its start; NaN: this system does not report it. */
function processorWait(): number {
  try {
    const [, nanoseconds] = readFileSync('/proc/thread-self/schedstat', 'latin1').split(' ');
    return Number(nanoseconds) / 1e6;
  } catch {
    return Number.NaN;
  }
}

function sync(): void {
  writeSync(descriptor, content, 0, bytes, 0);
  fdatasyncSync(descriptor);
}

sync();
const measurable: Measurable = Number.isNaN(processorWait()) ? ['sync'] : ['sync', 'pause'];
parentPort!.postMessage(measurable);
for (;;) {
  const before = processorWait();
  const asleep = now();
  Atomics.wait(sleeper, 0, 0, sleepMilliseconds);
  const awake = now();
  if (measurable.includes('pause')) report('pause', asleep + sleepMilliseconds, awake - (processorWait() - before));
  sync();
  report('sync', awake, now());
}
