// How many messages a shovel risks at another broker. Each one that it holds when a connection ends has a failed delivery there, and enough of those drop it.
//
// After a lost connection the prefetch begins at one, and doubles as messages are settled, so a message is at risk only shortly before its turn. If connections
// end before their first message, the time between tries grows without a practical bound. PURE.
//
// State owned: the prefetch, and the connections in a row that ended in this way.

const freeTries = 3;
const restMilliseconds = { min: 1_000, factor: 3, max: 2 ** 30 };

export class Caution {
  prefetch: number;
  readonly #prefetchMax: number;
  #settled = 0;
  #vainTries = 0;

  constructor(prefetchMax: number) {
    this.prefetch = this.#prefetchMax = prefetchMax;
  }

  settled(count: number): void {
    this.#settled += count;
    while (this.#settled >= this.prefetch && this.prefetch < this.#prefetchMax)
      this.prefetch = Math.min(2 * this.prefetch, this.#prefetchMax);
  }

  /** A connection with a consumer has ended. Returns the milliseconds until the next consumer. */
  lost(wasInVain: boolean): number {
    const { min, factor, max } = restMilliseconds;
    this.prefetch = 1;
    this.#settled = 0;
    this.#vainTries = wasInVain ? this.#vainTries + 1 : 0;
    return this.#vainTries <= freeTries ? 0 : Math.min(max, min * factor ** (this.#vainTries - freeTries - 1));
  }
}
