// Spreads the writes to a listener's sockets over turns of the event loop. One message can wake ten thousand sockets, and each write is a system call:
// in one turn they would keep the node from its peers. A socket that waits gathers more bytes for its write, until its output is full: then it must not
// wait, or its client would pass for a slow one.
//
// State owned: the flushes of this turn, and those that wait for a later one.

import type { Clock } from '../../../cluster/index.ts';

/** Some ten milliseconds. */
const perTurnMax = 1_024;

export class Flushes {
  readonly #clock: Clock;
  #scheduled = 0;
  readonly #waiting = new Set<() => void>();
  #isContinuing = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(flush: () => void): void {
    if (this.#scheduled === perTurnMax) {
      this.#waiting.add(flush);
      return this.#continueNextTurn();
    }
    this.#scheduled++;
    this.#clock.soon(() => {
      this.#scheduled--;
      flush();
    });
  }

  /** A flush that waits comes at the end of this turn. */
  hurry(flush: () => void): void {
    if (this.#waiting.delete(flush)) this.#clock.soon(flush);
  }

  #continueNextTurn(): void {
    if (this.#isContinuing || this.#waiting.size === 0) return;
    this.#isContinuing = true;
    this.#clock.nextTurn(() => {
      const flushes: (() => void)[] = [];
      for (const flush of this.#waiting) if (this.#waiting.delete(flush) && flushes.push(flush) === perTurnMax) break;
      this.#isContinuing = false;
      this.#continueNextTurn();
      for (const flush of flushes) flush();
    });
  }
}
