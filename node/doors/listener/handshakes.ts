// Spreads the large handshakes of a listener over turns of the event loop. Each can take milliseconds to parse, and a thousand sockets can complete
// theirs at one moment: clients without a login would keep the node from its peers.
//
// The order is that of fair queuing: work waits until each other socket has had as many bytes. So a login passes larger work, and smaller work
// does not starve it.
//
// State owned: the bytes since the last rest, the work that waits, and the virtual time.

import type { Clock } from '../../../cluster/index.ts';

/** Usual handshakes are smaller, and never wait. */
const largeBytesMin = 2 * 1024;
/** Some ten milliseconds at worst. */
const bytesPerTurnMax = 256 * 1024;

export class Handshakes {
  readonly #clock: Clock;
  #bytes = 0;
  /** The bytes that each waiting socket would have had with equal shares. */
  #virtualTime = 0;
  /** The greatest length of `#waiting` since it was empty. */
  #shares = 0;
  /** Sorted by `finish`. */
  readonly #waiting: { readonly finish: number; readonly bytes: number; readonly work: () => void }[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a handshake that has so many bytes by now. Returns false if its work must `wait`. */
  admit(bytes: number): boolean {
    if (bytes < largeBytesMin) return true;
    if (this.#bytes >= bytesPerTurnMax) return false;
    this.#bytes += bytes;
    return true;
  }

  /** `work` must not throw. The work of one socket keeps its order if its `bytes` never fall. */
  wait(bytes: number, work: () => void): void {
    const waiting = this.#waiting;
    const finish = this.#virtualTime + bytes;
    let place = 0;
    for (let end = waiting.length; place < end;) {
      const middle = (place + end) >>> 1;
      if (waiting[middle]!.finish <= finish) place = middle + 1;
      else end = middle;
    }
    waiting.splice(place, 0, { finish, bytes, work });
    this.#shares = waiting.length === 1 ? 1 : Math.max(this.#shares, waiting.length);
    if (waiting.length === 1) this.#clock.nextTurn(() => this.#resume());
  }

  #resume(): void {
    const waiting = this.#waiting;
    let count = 0;
    for (this.#bytes = 0; count < waiting.length && this.#bytes < bytesPerTurnMax; count++)
      this.#bytes += waiting[count]!.bytes;
    const due = waiting.splice(0, count);
    this.#virtualTime += this.#bytes / this.#shares;
    if (waiting.length > 0) this.#clock.nextTurn(() => this.#resume());
    for (const { work } of due) work();
  }
}
