// Runs the work of one connection's requests, or of a node's groups, in its order, and lets other clients in between. A few bytes can name many topics, or take long to unpack.
//
// State owned: the tasks that wait for the next turn of the event loop.

import type { Clock } from '../../../cluster/index.ts';

/** Other clients get a turn after tasks that took this long together. */
const turnMilliseconds = 10;

type TurnClock = Pick<Clock, 'now' | 'nextTurn'>;

export class Turns {
  readonly #clock: TurnClock;
  #waiting: (() => boolean)[] = [];
  /** Index of the next task. */
  #at = 0;
  /** Milliseconds since the last pause. */
  #worked = 0;

  constructor(clock: TurnClock) {
    this.#clock = clock;
  }

  /** Runs `work` at once, unless earlier work has used up this turn. It also runs if the connection has ended meanwhile. */
  run<T>(work: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) =>
      this.#add(() => {
        resolve(work());
        return true;
      }, reject),
    );
  }

  /** Runs `work` for each item, in their order, and before any work that is added later. */
  map<Item, T>(items: readonly Item[], work: (item: Item) => T | Promise<T>): Promise<T[]> {
    return new Promise((resolve, reject) => {
      const results = new Array<T>(items.length);
      let [next, left] = [0, items.length];
      const finish = (at: number, result: T) => {
        results[at] = result;
        if (--left === 0) resolve(results);
      };
      if (left === 0) return resolve(results);
      this.#add(() => {
        const at = next++;
        const result = work(items[at]!);
        if (result instanceof Promise) result.then((value) => finish(at, value), reject);
        else finish(at, result);
        return next === items.length;
      }, reject);
    });
  }

  /** Takes steps for a tenth of a turn at a time, and lets the other tasks go first in between. Null: `isWanted` has become false. */
  async share<T>(steps: Iterator<void, T>, isWanted: () => boolean): Promise<T | null> {
    const takeSome = () => {
      if (!isWanted()) return null;
      const end = this.#clock.now() + turnMilliseconds / 10;
      let step = steps.next();
      while (!step.done && this.#clock.now() < end) step = steps.next();
      return step;
    };
    while (isWanted()) {
      const step = await this.run(takeSome);
      if (step?.done) return step.value;
    }
    return null;
  }

  /** Takes all further steps. */
  finish(steps: Iterator<void>): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#add(() => {
        const isDone = steps.next().done === true;
        if (isDone) resolve();
        return isDone;
      }, reject),
    );
  }

  /** `step` is called until it returns true, or throws. */
  #add(step: () => boolean, fail: (error: unknown) => void): void {
    const task = () => {
      try {
        return step();
      } catch (error) {
        fail(error);
        return true;
      }
    };
    if (this.#waiting.push(task) === 1) this.#proceed();
  }

  #proceed(): void {
    const clock = this.#clock;
    while (this.#at < this.#waiting.length) {
      if (this.#worked >= turnMilliseconds) {
        this.#worked = 0;
        return clock.nextTurn(() => this.#proceed());
      }
      const began = clock.now();
      if (this.#waiting[this.#at]!()) this.#at++;
      this.#worked += clock.now() - began;
      // `shift` would move all tasks of a long list each time.
      if (2 * this.#at < this.#waiting.length) continue;
      this.#waiting = this.#waiting.slice(this.#at);
      this.#at = 0;
    }
  }
}
