// The recent history of single queues, for charts. Only a limited number of queues has one; queues that users look at take precedence.
//
// State owned: the last samples of each of these queues. Bound: `queuesMax`. A queue that a user looks at replaces one that no user looked at.

import { queueCounts, type Sums } from '../../broker/tallies.ts';
import type { Depth } from './counts.ts';

export const historySamples = 120;

/**
 * Time, then the counts in the order of `queueCounts`, then ready, unacknowledged and delayed messages. Ready and unacknowledged are -1 if another node
 * leads the queue. Releases without delays leave out the last one.
 */
export type HistoryRow = readonly number[];

interface History {
  readonly rows: HistoryRow[];
  /** Number of the sample in which a user last asked for this history; 0: never. */
  wantedIn: number;
  busyIn: number;
}

export class Histories {
  readonly #queuesMax: number;
  readonly #byQueue = new Map<number, History>();

  constructor(queuesMax: number) {
    this.#queuesMax = queuesMax;
  }

  /** Adds a sample to all histories. `active`: queues that changed in it. */
  sample(
    sample: number,
    time: number,
    active: Iterable<number>,
    sumsOf: (uid: number) => Sums<number> | undefined,
    depthOf: (uid: number) => Depth | undefined,
  ): void {
    for (const uid of active) {
      const history = this.#byQueue.get(uid);
      if (history !== undefined) history.busyIn = sample;
      else if (this.#byQueue.size < this.#queuesMax) this.#add(uid, sample);
    }
    for (const [uid, history] of this.#byQueue) {
      const lastUse = Math.max(history.busyIn, history.wantedIn);
      if (lastUse + historySamples < sample) this.#byQueue.delete(uid);
      else {
        const depth = depthOf(uid);
        const counts = sumsOf(uid)?.counts ?? noCounts;
        history.rows.push([time, ...counts, depth?.ready ?? -1, depth?.unacknowledged ?? -1, depth?.delayed ?? 0]);
        if (history.rows.length > historySamples) history.rows.shift();
      }
    }
  }

  /** Returns a queue's history, and begins one if there is none. */
  get(uid: number, sample: number): readonly HistoryRow[] {
    let history = this.#byQueue.get(uid);
    if (history === undefined) {
      if (this.#byQueue.size >= this.#queuesMax) this.#makeRoom();
      history = this.#add(uid, sample);
    }
    history.wantedIn = sample;
    return history.rows;
  }

  #add(uid: number, sample: number): History {
    const history = { rows: [], wantedIn: 0, busyIn: sample };
    this.#byQueue.set(uid, history);
    return history;
  }

  #makeRoom(): void {
    let oldest = -1;
    let oldestUse = Number.POSITIVE_INFINITY;
    for (const [uid, { wantedIn }] of this.#byQueue) if (wantedIn < oldestUse) [oldest, oldestUse] = [uid, wantedIn];
    this.#byQueue.delete(oldest);
  }
}

const noCounts: readonly number[] = new Array(queueCounts.length).fill(0);
