// What a run needs of its load, whatever protocol that speaks, and several loads as one.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Violation } from '../test/history/violations.ts';
import type { PushCounts, RemoteCounts, SnsCounts } from './types.ts';

export interface DrainReport {
  /** Publishes without an answer although their connection stayed open. */
  readonly unanswered: number;
  /** Messages that nodes still counted as ready after the drain. */
  readonly leftovers: readonly string[];
  /** Why the queues were not drained through every node; null: they were. */
  readonly incomplete: string | null;
  /** What readers of streams saw and should not have seen. */
  readonly violations: readonly Violation[];
  readonly pushes?: PushCounts | undefined;
  readonly sns?: SnsCounts | undefined;
  readonly remote?: RemoteCounts | undefined;
  readonly shovelled?: number | undefined;
}

export interface Load {
  /** Number of connections after the first of each client. */
  readonly reconnects: number;
  /** Breaks all connections at once. */
  dropAll(): void;
  stop(): Promise<void>;
  /** Stops all clients and reads whatever is left. Afterwards the history can be checked. */
  finish(signal?: AbortSignal): Promise<DrainReport>;
  /** Deletes what the load has declared. */
  remove(): Promise<void>;
}

export function joinLoads(loads: readonly Load[]): Load {
  return {
    get reconnects() {
      return loads.reduce((sum, load) => sum + load.reconnects, 0);
    },
    dropAll() {
      for (const load of loads) load.dropAll();
    },
    async stop() {
      await Promise.all(loads.map((load) => load.stop()));
    },
    async finish(signal) {
      const reports = await Promise.all(loads.map((load) => load.finish(signal)));
      return {
        unanswered: reports.reduce((sum, report) => sum + report.unanswered, 0),
        leftovers: reports.flatMap((report) => report.leftovers),
        incomplete: reports.find((report) => report.incomplete !== null)?.incomplete ?? null,
        violations: reports.flatMap((report) => report.violations),
        pushes: reports.find((report) => report.pushes !== undefined)?.pushes,
        sns: reports.find((report) => report.sns !== undefined)?.sns,
        remote: reports.find((report) => report.remote !== undefined)?.remote,
        shovelled: reports.find((report) => report.shovelled !== undefined)?.shovelled,
      };
    },
    async remove() {
      await Promise.all(loads.map((load) => load.remove()));
    },
  };
}

const endMillisecondsMax = 60_000;
const pollMilliseconds = 50;

/** Waits for a step of a drain. False: the time is over, or the run was interrupted. */
export async function until(isIt: () => boolean | Promise<boolean>, signal?: AbortSignal): Promise<boolean> {
  const deadline = performance.now() + endMillisecondsMax;
  while (!(await isIt())) {
    if (signal?.aborted === true || performance.now() > deadline) return false;
    await sleep(pollMilliseconds);
  }
  return true;
}
