// Spreads the large handshakes of a listener over turns of the event loop. Each can take milliseconds to parse, and a thousand sockets can complete
// theirs at one moment: clients without a login would keep the node from its peers.
//
// State owned: the bytes since the last rest, and the work that waits. The fewest bytes go first, so a login with a token passes a flood.

import type { Clock } from '../../../cluster/index.ts';

/** Usual handshakes are smaller, and never wait. */
const largeBytesMin = 2 * 1024;
/** Some ten milliseconds at worst. */
const bytesPerTurnMax = 256 * 1024;

export class Handshakes {
  readonly #clock: Clock;
  #bytes = 0;
  readonly #waiting: { readonly bytes: number; readonly work: () => void }[] = [];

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
    waiting.splice(waiting.findLastIndex((other) => other.bytes <= bytes) + 1, 0, { bytes, work });
    if (waiting.length === 1) this.#clock.nextTurn(() => this.#resume());
  }

  #resume(): void {
    const waiting = this.#waiting;
    let count = 0;
    for (this.#bytes = 0; count < waiting.length && this.#bytes < bytesPerTurnMax; count++)
      this.#bytes += waiting[count]!.bytes;
    const due = waiting.splice(0, count);
    if (waiting.length > 0) this.#clock.nextTurn(() => this.#resume());
    for (const { work } of due) work();
  }
}
