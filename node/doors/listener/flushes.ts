// Spreads the writes to a listener's sockets over turns of the event loop. One message can wake ten thousand sockets, and each write is a system call:
// in one turn they would keep the node from its peers. A socket that waits gathers more bytes for its write.
//
// State owned: the flushes of this turn, and those that wait for a later one.

import type { Clock } from '../../../cluster/index.ts';

/** Some ten milliseconds. */
const perTurnMax = 1_024;

export class Flushes {
  readonly #clock: Clock;
  #scheduled = 0;
  readonly #waiting: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(flush: () => void): void {
    if (this.#scheduled === perTurnMax) {
      if (this.#waiting.push(flush) === 1) this.#continueNextTurn();
      return;
    }
    this.#scheduled++;
    this.#clock.soon(() => {
      this.#scheduled--;
      flush();
    });
  }

  #continueNextTurn(): void {
    this.#clock.nextTurn(() => {
      const flushes = this.#waiting.splice(0, perTurnMax);
      if (this.#waiting.length > 0) this.#continueNextTurn();
      for (const flush of flushes) flush();
    });
  }
}
