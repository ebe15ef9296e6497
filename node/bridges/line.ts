// Lets the forwards or reads of many shovels take turns, so that they delay neither each other nor publishers for long.
//
// State owned: the bytes that are on their way, and the shovels that wait, in order.

import type { Clock } from '../../cluster/index.ts';
import type { SharedTurns } from '../base/shared-turns.ts';

/** Takes bytes of the line, until the returned function or `releaseAll` is called. */
export type Hold = (session: object, bytes: number) => () => void;

/** Each forward costs work, however small it is. */
export const heldBytesMin = 4_096;
const turnMillisecondsMax = 5;

export class Line {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #turns: SharedTurns | null;
  readonly #held = new Set<{ readonly session: object; readonly bytes: number }>();
  readonly #waiting = new Set<(hold: Hold) => void>();
  #bytes = 0;
  #isDue = false;

  /** `turns`: shared with other lines, because one message can take long, as with selectors. */
  constructor(clock: Clock, bytesMax: number, turns: SharedTurns | null = null) {
    this.#turns = turns;
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  /** Calls `go` after this call has returned. The last one that finds room may exceed it. */
  whenRoom(go: (hold: Hold) => void): void {
    this.#waiting.add(go);
    this.#serveSoon();
  }

  releaseAll(session: object): void {
    for (const held of this.#held) if (held.session === session) this.#release(held);
  }

  readonly #hold: Hold = (session, bytes) => {
    const held = { session, bytes: Math.max(heldBytesMin, bytes) };
    this.#held.add(held);
    this.#bytes += held.bytes;
    return () => this.#release(held);
  };

  #release(held: { readonly session: object; readonly bytes: number }): void {
    if (!this.#held.delete(held)) return;
    this.#bytes -= held.bytes;
    this.#serveSoon();
  }

  #serveSoon(): void {
    if (this.#isDue || this.#waiting.size === 0) return;
    this.#isDue = true;
    this.#clock.soon(this.#serveInTurn);
  }

  readonly #serveInTurn = (): void => (this.#turns === null ? this.#serve() : this.#turns.run(() => this.#serve()));

  #serve(): void {
    const deadline = this.#clock.now() + turnMillisecondsMax;
    for (const go of this.#waiting) {
      if (this.#bytes >= this.#bytesMax) break;
      if (this.#clock.now() > deadline) return this.#clock.nextTurn(this.#serveInTurn);
      this.#waiting.delete(go);
      go(this.#hold);
    }
    this.#isDue = false;
  }
}
