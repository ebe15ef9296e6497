// Shares the time of one process among lines of tasks, by weighted fair queueing (Demers, Keshav and Shenker, 1989). The task that would end first if all
// lines got equal time runs next, so a small task passes the large ones of other lines.
//
// A step that takes longer than a turn has held up all other work of the process. Lines with such steps then pause for as long; the others go on.
// Caches and garbage collection make the next step of such a slow line unpredictable, so slow lines take turns by the time that they have used.
//
// State owned: the lines, the cost of this turn, measured costs, and the pauses. Invariant: while the turn has room, only paused lines have tasks.

import type { Clock } from '../../../cluster/index.ts';

/** Costs are microseconds of a core, roughly. */
const costPerTurnMax = 5_000;
/** A longer step is mostly a standstill of the process, and counts as this. */
const stepMillisecondsMax = 1_000;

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
  readonly key: number;
  /** Never empty. */
  readonly tasks: Task[];
  /** The virtual time at which its first task begins. */
  start: number;
}

interface Measure {
  readonly cost: number;
  /** The virtual time of the slow lines when the task ran. */
  readonly slowTime: number;
}

const isSlow = (last: Measure | undefined): boolean => last !== undefined && last.cost >= costPerTurnMax;

export class FairShares {
  readonly #owner: { readonly clock: Clock };
  readonly #lines = new Map<number, Line>();
  /** What a line would have got that has always had tasks. */
  #virtualTime = 0;
  #spent = 0;
  /** By the key of a line, also of one that is empty now: the cost of its last task, if that was measured. It replaces the next estimate. */
  readonly #measured = new Map<number, Measure>();
  /** The virtual time among slow lines. It decides which of them gets a turn that any of them has won. */
  #slowTime = 0;
  /** While this is above 0, slow lines wait. */
  #pauses = 0;

  constructor(owner: { readonly clock: Clock }) {
    this.#owner = owner;
  }

  /** `key`: of the line. `estimate`: the expected cost, above 0; it only decides the order. `task` must not call this. */
  run<T>(key: number, estimate: number, task: () => Outcome<T>): Promise<T> {
    const line = this.#lines.get(key) ?? { key, tasks: [], start: this.#virtualTime };
    this.#lines.set(key, line);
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
      if (line.tasks.push({ estimate, run }) === 1) this.#proceed();
    });
  }

  #proceed(): void {
    while (this.#spent < costPerTurnMax) {
      const line = this.#nextLine();
      if (line === null) return;
      line.tasks.shift()!.run();
      if (line.tasks.length === 0) this.#lines.delete(line.key);
    }
  }

  #nextLine(): Line | null {
    let [next, end] = [null as Line | null, Number.POSITIVE_INFINITY];
    for (const line of this.#lines.values()) {
      const measured = this.#measured.get(line.key);
      const own = line.start + (measured?.cost ?? line.tasks[0]!.estimate);
      if (own >= end || (this.#pauses > 0 && isSlow(measured))) continue;
      next = line;
      end = own;
    }
    return next !== null && isSlow(this.#measured.get(next.key)) ? this.#nextSlowLine() : next;
  }

  /** A step counts at most as the mean of the slow lines, so that no line waits for more than about two rounds. */
  #nextSlowLine(): Line {
    const slow = [...this.#lines.values()].filter(({ key }) => isSlow(this.#measured.get(key)));
    const lastOf = ({ key }: Line) => this.#measured.get(key)!;
    const mean = slow.reduce((sum, line) => sum + lastOf(line).cost, 0) / slow.length;
    const costOf = (line: Line) => Math.min(lastOf(line).cost, mean);
    const dueOf = (line: Line) => lastOf(line).slowTime + costOf(line);
    const next = slow.reduce((first, line) => (dueOf(line) < dueOf(first) ? line : first));
    // A jump to the due time would put a cheap line behind all that are due with this one. Without any jump, lines that were just served could pass them.
    this.#slowTime = Math.max(this.#slowTime + costOf(next) / slow.length, dueOf(next) - costOf(next) / 2);
    return next;
  }

  #charge(line: Line, estimate: number, { cost, milliseconds }: Outcome<unknown>): void {
    const { clock } = this.#owner;
    const took = Math.min(milliseconds ?? 0, stepMillisecondsMax);
    const sum = Math.max(1, cost + 1_000 * took);
    if (this.#spent === 0) clock.nextTurn(() => this.#beginTurn());
    this.#spent += sum;
    // Only its own line pays for a task that exceeds its estimate: later tasks must still pass those that wait.
    line.start = Math.min(line.start, this.#virtualTime) + sum;
    this.#virtualTime += Math.min(sum, this.#measured.get(line.key)?.cost ?? estimate) / this.#lines.size;
    if (milliseconds === undefined) this.#measured.delete(line.key);
    else this.#measured.set(line.key, { cost: sum, slowTime: this.#slowTime });
    if (1_000 * took < costPerTurnMax) return;
    this.#pauses++;
    clock.after(took, () => {
      this.#pauses--;
      this.#proceed();
    });
  }

  #beginTurn(): void {
    this.#spent = 0;
    if (this.#lines.size === 0 && this.#pauses === 0) this.#measured.clear();
    this.#proceed();
  }
}
