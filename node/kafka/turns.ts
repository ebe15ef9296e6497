// Runs the checks of one connection's batches in their order, and lets other clients in between. A few compressed bytes can take long to unpack.
//
// State owned: the checks that wait for the next turn of the event loop.

import type { Clock } from '../../cluster/index.ts';

/** Other clients get a turn after checks that took this long together. */
const turnMilliseconds = 10;

type TurnClock = Pick<Clock, 'now' | 'nextTurn'>;

export class Turns {
  readonly #clock: TurnClock;
  readonly #waiting: (() => void)[] = [];
  /** Milliseconds since the last pause. */
  #worked = 0;

  constructor(clock: TurnClock) {
    this.#clock = clock;
  }

  /** Runs `work` at once, unless earlier work has used up this turn. It also runs if the connection has ended meanwhile. */
  run<T>(work: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const task = () => {
        try {
          resolve(work());
        } catch (error) {
          reject(error);
        }
      };
      if (this.#waiting.push(task) === 1) this.#proceed();
    });
  }

  #proceed(): void {
    const clock = this.#clock;
    while (this.#waiting.length > 0) {
      if (this.#worked >= turnMilliseconds) {
        this.#worked = 0;
        return clock.nextTurn(() => this.#proceed());
      }
      const began = clock.now();
      this.#waiting[0]!();
      this.#waiting.shift();
      this.#worked += clock.now() - began;
    }
  }
}
