// Shares the time of one process among the streams that are being read, by weighted fair queueing (Demers, Keshav and Shenker, 1989). Each stream has a
// line of tasks. The task that would end first if all lines got equal time runs next, so a small read passes the large ones of other streams.
//
// State owned: the lines, and the cost of this turn. Invariant: while the turn has room, only paused lines have tasks.

import type { Clock } from '../../../cluster/index.ts';

/** Costs are microseconds of a core, roughly. */
const costPerTurnMax = 5_000;

export interface Outcome<T> {
  readonly value: T;
  /** Includes the work that the caller does with the value. */
  readonly cost: number;
  /** Measured time of a step that cannot be divided. It adds to the cost. */
  readonly milliseconds?: number;
}

interface Task {
  readonly estimate: number;
  run(): void;
}

interface Line {
  readonly uid: number;
  readonly tasks: Task[];
  /** The virtual time at which its first task begins. */
  start: number;
  isPaused: boolean;
}

export class FairShares {
  readonly #owner: { readonly clock: Clock };
  /** By the stream's uid. A line has tasks, or is paused. */
  readonly #lines = new Map<number, Line>();
  /** What a line would have got that has always had tasks. */
  #virtualTime = 0;
  #spent = 0;
  #pausedLines = 0;

  constructor(owner: { readonly clock: Clock }) {
    this.#owner = owner;
  }

  /** `estimate`: the expected cost, above 0; it only decides the order. `task` must not call this. */
  run<T>(uid: number, estimate: number, task: () => Outcome<T>): Promise<T> {
    const line = this.#lines.get(uid) ?? { uid, tasks: [], start: this.#virtualTime, isPaused: false };
    this.#lines.set(uid, line);
    return new Promise((resolve, reject) => {
      const run = () => {
        try {
          const outcome = task();
          this.#charge(line, estimate, outcome);
          resolve(outcome.value);
        } catch (error) {
          reject(error);
        }
      };
      line.tasks.push({ estimate, run });
      if (!line.isPaused) this.#proceed();
    });
  }

  #proceed(): void {
    while (this.#spent < costPerTurnMax) {
      const line = this.#nextLine();
      if (line === null) return;
      line.tasks.shift()!.run();
      this.#dropIfIdle(line);
    }
  }

  #nextLine(): Line | null {
    let [next, end] = [null as Line | null, Number.POSITIVE_INFINITY];
    for (const line of this.#lines.values()) {
      const own = line.isPaused ? end : line.start + line.tasks[0]!.estimate;
      if (own >= end) continue;
      next = line;
      end = own;
    }
    return next;
  }

  #charge(line: Line, estimate: number, { cost, milliseconds = 0 }: Outcome<unknown>): void {
    const sum = Math.max(1, cost + 1_000 * milliseconds);
    if (this.#spent === 0) this.#owner.clock.nextTurn(() => this.#beginTurn());
    this.#spent += sum;
    // Only its own line pays for a task that exceeds its estimate: later tasks must still pass those that wait.
    line.start = Math.min(line.start, this.#virtualTime) + sum;
    this.#virtualTime += Math.min(sum, estimate) / (this.#lines.size - this.#pausedLines);
    if (1_000 * milliseconds >= costPerTurnMax) this.#pause(line, milliseconds);
  }

  #beginTurn(): void {
    this.#spent = 0;
    this.#proceed();
  }

  /** All other work of the process has waited for this step. The pauses leave it half of the time, however many lines have such steps. */
  #pause(line: Line, milliseconds: number): void {
    line.isPaused = true;
    this.#owner.clock.after(milliseconds * (2 * ++this.#pausedLines - 1), () => {
      this.#pausedLines--;
      line.isPaused = false;
      line.start = this.#virtualTime;
      this.#dropIfIdle(line);
      this.#proceed();
    });
  }

  #dropIfIdle({ uid, tasks, isPaused }: Line): void {
    if (tasks.length === 0 && !isPaused) this.#lines.delete(uid);
  }
}
