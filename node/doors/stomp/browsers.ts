// The browsers of a process whose messages are being read or written. Each holds its messages in memory, so only a few run at a time. PURE.
//
// State owned: when the turn of each is over at the latest, since a connection can end without a word.

import type { StompOptions } from './options.ts';

export class Browsers {
  readonly #options: StompOptions;
  readonly #now: () => number;
  readonly #running = new Map<object, number>();

  constructor(options: StompOptions, now: () => number) {
    this.#options = options;
    this.#now = now;
  }

  /** Returns false if the browser must try again later. */
  begin(browser: object): boolean {
    const now = this.#now();
    for (const [other, until] of this.#running) if (until <= now) this.#running.delete(other);
    if (this.#running.size >= this.#options.browsersMax) return false;
    this.#running.set(browser, now + this.#options.lingerMilliseconds);
    return true;
  }

  end(browser: object): void {
    this.#running.delete(browser);
  }
}
