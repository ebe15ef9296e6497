// Shares each turn of the event loop among the channels that read streams. A limit for each channel does not bound a turn in which thousands replay or filter.
//
// State owned: the time spent in this turn, and the channels that wait. Those that continue long work wait behind the others, but one of them runs in
// each turn.

import type { Clock } from '../../cluster/index.ts';

/** No further channel begins after this time. */
const turnMillisecondsMax = 25;

export class ReadingTurns {
  readonly #clock: Clock;
  readonly #short = new Set<() => void>();
  readonly #long = new Set<() => void>();
  #spent = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs a channel's work now, or once in a later turn. `isLong`: its last run has left work. */
  run(work: () => void, isLong: boolean): void {
    if (this.#spent < turnMillisecondsMax) this.#measure(work);
    else (isLong ? this.#long : this.#short).add(work);
  }

  #measure(work: () => void): void {
    const clock = this.#clock;
    const began = clock.now();
    work();
    const took = clock.now() - began;
    if (this.#spent === 0 && took > 0) clock.nextTurn(() => this.#beginTurn());
    this.#spent += took;
  }

  #beginTurn(): void {
    this.#spent = 0;
    for (const line of [this.#short, this.#long])
      for (const work of line) {
        line.delete(work);
        this.#measure(work);
        if (this.#spent >= turnMillisecondsMax) break;
      }
  }
}
