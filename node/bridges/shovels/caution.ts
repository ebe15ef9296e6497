// How many messages a shovel risks at another broker. Each one that it holds when a connection ends has a failed delivery there, and enough of those drop it.
//
// If the source counts them, then after a lost connection the prefetch begins at one, and doubles as messages are settled, so a message is at risk only shortly before its turn. If connections
// end before their first message, or within their largest one, the time between tries grows without a practical bound. Other sources get their whole
// prefetch back with their first message. PURE.
//
// State owned: the prefetch, its ceiling, and the connections in a row that ended in this way.

import { encodedHeader } from '../../message/properties.ts';

const freeTries = 3;
const restMilliseconds = { min: 1_000, factor: 3, max: 2 ** 30 };

export class Caution {
  prefetch: number;
  isCounted = false;
  readonly #prefetchMax: number;
  #ceiling: number;
  /** Messages until the ceiling is the greatest prefetch again. */
  #lowFor = 0;
  #settled = 0;
  #vainTries = 0;

  constructor(prefetchMax: number) {
    this.prefetch = this.#ceiling = this.#prefetchMax = prefetchMax;
  }

  redelivered(properties: Buffer): void {
    this.isCounted ||= encodedHeader(properties, 'x-delivery-count') !== null;
  }

  settled(count: number): void {
    this.#settled += count;
    this.#lowFor -= count;
    if (this.#lowFor <= 0) this.#ceiling = this.#prefetchMax;
    while (this.#settled >= this.prefetch && this.prefetch < this.#ceiling)
      this.prefetch = this.isCounted ? Math.min(2 * this.prefetch, this.#ceiling) : this.#ceiling;
  }

  /** So many messages have filled the memory. The prefetch stays below that until all that may be skipped now have gone. */
  filledBy(count: number): void {
    this.#ceiling = Math.max(1, Math.floor(Math.min(count, this.#ceiling) / 2));
    this.#lowFor = count + 2 * this.#prefetchMax;
    this.prefetch = Math.min(this.prefetch, this.#ceiling);
  }

  foundEmpty(): void {
    this.#vainTries = 0;
  }

  /** A connection with a consumer has ended, perhaps within its `largest` message. Returns the milliseconds until the next consumer. */
  lost(wasSilent: boolean, largest: { readonly isRedelivered: boolean } | null): number {
    const { min, factor, max } = restMilliseconds;
    this.#settled = 0;
    this.#vainTries = wasSilent || largest !== null ? this.#vainTries + 1 : 0;
    // If no message arrives whole, none tells whether deliveries are counted.
    this.prefetch = this.isCounted || largest?.isRedelivered ? 1 : this.#ceiling;
    return this.#vainTries <= freeTries ? 0 : Math.min(max, min * factor ** (this.#vainTries - freeTries - 1));
  }
}
