// Spreads long work of clients over turns of the event loop. All tasks share a limit in each turn, and take turns within it.
//
// State owned: the tasks, and the work of this turn.

import type { Clock } from '../../cluster/index.ts';

/** A unit takes up to a microsecond. */
const workPerTurnMax = 10_000;

export class Pacer {
  readonly #clock: Clock;
  /** Each does a step, and returns false after its last one. */
  readonly #tasks = new Set<() => boolean>();
  #work = 0;
  #isRunning = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Each step yields its work. `done` may be called before this returns; with false if the deadline has come after a step. */
  run(steps: Iterator<number>, done: (isWhole: boolean) => void, deadline = Number.POSITIVE_INFINITY): void {
    this.#tasks.add(() => {
      const step = steps.next();
      this.#work += step.value ?? 0;
      if (!step.done && this.#clock.now() < deadline) return true;
      done(step.done === true);
      return false;
    });
    this.#proceed();
  }

  #proceed(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      for (const task of this.#tasks) {
        if (this.#work >= workPerTurnMax) break;
        if (this.#work++ === 0) this.#clock.nextTurn(() => this.#beginTurn());
        this.#tasks.delete(task);
        if (task()) this.#tasks.add(task);
      }
    } finally {
      this.#isRunning = false;
    }
  }

  #beginTurn(): void {
    this.#work = 0;
    this.#proceed();
  }
}
