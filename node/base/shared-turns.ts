// Shares each turn of the event loop among the work of many clients. A limit for each client does not bound a turn in which thousands have work. PURE.
//
// State owned: the time spent in this turn, and the work that waits. Long work waits behind the other, but some of it runs in each turn.

import type { Clock } from '../../cluster/index.ts';

/** No further work begins after this time. */
const turnMillisecondsMax = 25;

export class SharedTurns {
  readonly #clock: Clock;
  readonly #short = new Set<() => void>();
  readonly #long = new Set<() => void>();
  #spent = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isSpent(): boolean {
    return this.#spent >= turnMillisecondsMax;
  }

  /** Runs the work now, or once in a later turn. It must not throw. `isLong`: it continues work that an earlier turn has left. */
  run(work: () => void, isLong = false): void {
    if (this.isSpent) (isLong ? this.#long : this.#short).add(work);
    else this.measure(work);
  }

  /** Runs the work now, and counts its time. */
  measure<T>(work: () => T): T {
    const clock = this.#clock;
    const began = clock.now();
    const result = work();
    const took = clock.now() - began;
    if (this.#spent === 0 && took > 0) clock.nextTurn(() => this.#beginTurn());
    this.#spent += took;
    return result;
  }

  #beginTurn(): void {
    this.#spent = 0;
    for (const line of [this.#short, this.#long])
      for (const work of line) {
        line.delete(work);
        this.measure(work);
        if (this.isSpent) break;
      }
  }
}
