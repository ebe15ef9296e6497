// Holds the publishes of a connection that finds its rate limit used up by other connections.
//
// A connection pauses only after it has published. Without this wait every new connection, and each of many, would publish once beyond the limit.
// The held publishes are charged at once, so each connection waits behind the earlier ones, and no connection starves.
//
// State owned: the timer, and the size of the held publishes.

import type { Clock, Timer } from '../../../cluster/index.ts';
import type { RateShare } from './rates.ts';

/** The wait checks this often whether the limit was raised or removed. */
const checkMilliseconds = 1_000;
/** The memory that a held publish needs beside its body. */
const overheadBytes = 256;

export class RateWait {
  readonly #clock: Clock;
  readonly #debtMilliseconds: () => number;
  readonly #until: number;
  readonly #whenOver: (() => void)[];
  #timer: Timer;
  #bytes = 0;

  /** `debtMilliseconds`: how long the limits of the connection's user and virtual host block publishes now. */
  constructor(clock: Clock, debtMilliseconds: () => number, over: () => void) {
    this.#clock = clock;
    this.#debtMilliseconds = debtMilliseconds;
    this.#until = clock.now() + debtMilliseconds();
    this.#whenOver = [over];
    this.#timer = this.#schedule();
  }

  count(messages: number, bytes: number): void {
    this.#bytes += bytes + messages * overheadBytes;
  }

  /** The connection has closed. Backpressure no longer bounds its publishes, so they count against `shares` until the wait ends. */
  outliveConnection(shares: readonly RateShare[], done: () => void): void {
    const bytes = this.#bytes;
    for (const share of shares) share.orphanedBytes += bytes;
    this.#whenOver.push(() => {
      for (const share of shares) share.orphanedBytes -= bytes;
      done();
    });
  }

  end(): void {
    this.#timer.cancel();
    for (const run of this.#whenOver.splice(0)) run();
  }

  #schedule(): Timer {
    const left = () => Math.min(this.#until - this.#clock.now(), this.#debtMilliseconds());
    return this.#clock.after(Math.min(left(), checkMilliseconds), () => {
      if (left() > 0) this.#timer = this.#schedule();
      else this.end();
    });
  }
}
