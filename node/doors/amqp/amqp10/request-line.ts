// Lets the pairs of links to `/management` of one connection take turns. A short request can have an answer of megabytes, and a connection can have
// thousands of pairs. PURE.
//
// State owned: the pair whose turn it is, and those that wait. Invariant: a turn begins in a later turn of the event loop than the end of the last one.

import type { OverdueHost } from '../../listener/overdue.ts';

interface Pair {
  /** Serves one request, and calls `leave` once its answer has left. */
  serve(): void;
}

export class RequestLine {
  readonly #clock: Pick<OverdueHost, 'after'>;
  readonly #waiting = new Set<Pair>();
  #present: Pair | 'resting' | null = null;

  constructor(clock: Pick<OverdueHost, 'after'>) {
    this.#clock = clock;
  }

  enter(pair: Pair): void {
    this.#waiting.add(pair);
    if (this.#present === null) this.#next();
  }

  leave(pair: Pair): void {
    this.#waiting.delete(pair);
    if (this.#present !== pair) return;
    this.#present = 'resting';
    this.#clock.after(0, () => this.#next());
  }

  #next(): void {
    const [pair = null] = this.#waiting;
    this.#present = pair;
    if (pair === null) return;
    this.#waiting.delete(pair);
    pair.serve();
  }
}
