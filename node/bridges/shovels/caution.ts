// How many messages a shovel risks at another broker. Each one that it holds when a connection ends has a failed delivery there, and enough of those drop it.
//
// If the source counts them, then after a lost connection the prefetch begins at one, and doubles as messages are settled, so a message is at risk only shortly before its turn. If connections
// end before their first message, or within their largest one, the time between tries grows without a practical bound. Other sources mostly keep their
// prefetch, because a change takes a new consumer, which deletes a queue with `auto-delete`. PURE.
//
// State owned: the prefetch, and the connections in a row that ended in this way.

import { encodedHeader } from '../../message/properties.ts';

const freeTries = 3;
const restMilliseconds = { min: 1_000, factor: 3, max: 2 ** 30 };

export class Caution {
  /** The next message may find no memory. */
  isProbing = false;
  #prefetch: number;
  readonly #prefetchMax: number;
  #settled = 0;
  #vainTries = 0;
  #isCounted = false;

  constructor(prefetchMax: number) {
    this.#prefetch = this.#prefetchMax = prefetchMax;
  }

  get prefetch(): number {
    return this.isProbing ? 1 : this.#prefetch;
  }

  redelivered(properties: Buffer): void {
    this.#isCounted ||= encodedHeader(properties, 'x-delivery-count') !== null;
  }

  settled(count: number): void {
    this.#settled += count;
    while (this.#settled >= this.#prefetch && this.#prefetch < this.#prefetchMax)
      this.#prefetch = this.#isCounted ? Math.min(2 * this.#prefetch, this.#prefetchMax) : this.#prefetchMax;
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
    this.#prefetch = this.#isCounted || largest?.isRedelivered ? 1 : this.#prefetchMax;
    return this.#vainTries <= freeTries ? 0 : Math.min(max, min * factor ** (this.#vainTries - freeTries - 1));
  }
}
