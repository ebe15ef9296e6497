// Bounds the sockets and the memory that the requests of all bridges take in one process.
//
// State owned: the number and the bytes of the requests in flight; the time of the last deep look.

import type { BridgeOptions } from './ports.ts';

const deepLookMilliseconds = 100;

export class Budget {
  readonly #options: BridgeOptions;
  #requests = 0;
  #bytes = 0;
  #lookedAt = Number.NEGATIVE_INFINITY;

  constructor(options: BridgeOptions) {
    this.#options = options;
  }

  /** A bridge's only request may use what is kept from all others, so that slow targets do not stop it. */
  allows(inFlight: number): boolean {
    const { requestsMax, bytesMax } = this.#options;
    const share = inFlight === 0 ? 1 : 0.5;
    return this.#requests < requestsMax * share && this.#bytes < bytesMax * share;
  }

  /** Whether a probe may lease many messages now. One outage can make all pushes want that. */
  takeDeepLook(now: number): boolean {
    if (now < this.#lookedAt + deepLookMilliseconds) return false;
    this.#lookedAt = now;
    return true;
  }

  count(requests: 1 | -1, bytes: number): void {
    this.#requests += requests;
    this.#bytes += requests * bytes;
  }
}
