// Lets the pairs of links to `/management` of one connection take turns. A short request can have an answer of megabytes, and a connection can have
// thousands of pairs. PURE.
//
// State owned: the pair whose turn it is, and those that wait. Invariant: a turn begins in a later turn of the event loop than the end of the last one.

import type { OverdueHost } from '../../listener/overdue.ts';

interface Host extends Pick<OverdueHost, 'after'> {
  /** As `AmqpService.inTurn`. */
  inTurn(work: () => void): void;
}

interface Pair {
  /** Serves one request, and calls `leave` once its answer has left. */
  serve(): void;
}

export class RequestLine {
  readonly #host: Host;
  readonly #waiting = new Set<Pair>();
  #present: Pair | 'resting' | null = null;

  constructor(host: Host) {
    this.#host = host;
  }

  enter(pair: Pair): void {
    this.#waiting.add(pair);
    if (this.#present === null) this.#next();
  }

  leave(pair: Pair): void {
    this.#waiting.delete(pair);
    if (this.#present !== pair) return;
    this.#present = 'resting';
    this.#host.after(0, () => this.#next());
  }

  #next(): void {
    this.#present = this.#waiting.size === 0 ? null : 'resting';
    if (this.#present !== null) this.#host.inTurn(() => this.#serveFirst());
  }

  #serveFirst(): void {
    const [pair = null] = this.#waiting;
    this.#present = pair;
    if (pair === null) return;
    this.#waiting.delete(pair);
    pair.serve();
  }
}
