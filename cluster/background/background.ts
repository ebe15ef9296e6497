// The one pace of a process's background work: copying ranges, compaction, repair, rewriting, encrypting anew.
//
// Work goes in pieces of about a MiB, and rests after each. While the logs are being written, somebody waits for a confirm: then all pieces together take
// only a share of the time. A piece is measured by how long it took, so a slow or busy disk gets longer rests. While the logs are idle nothing rests.
//
// State owned: until when the share is used up, and when the logs were last seen to be written.

import type { Clock, Timer } from '../ports.ts';

/** The logs count as busy for this long after a write. */
const busyMilliseconds = 250;
/** Timers are no finer than this. */
const restMillisecondsMin = 1;

export interface BackgroundLimits {
  /** The share of the time that all background work takes while the logs are being written; in (0, 1]. */
  readonly share: number;
  /** No work yields for longer after a piece, so all of it ends, however busy the node is. */
  readonly restMillisecondsMax: number;
}

/** What a rest depends on, besides the time that its piece took. */
export interface Piece {
  /** The piece and its rest take at least this long: for work with a rate of its own. */
  readonly milliseconds?: number;
  /** The work is behind, and confirms will soon wait for it: it does not yield. Other work yields to it. */
  readonly isUrgent?: boolean;
}

/** One task. Its first piece begins when it is made, and each later one when the rest before it ends. */
export interface Work {
  rest(piece?: Piece): Promise<void>;
  /** Ends a rest at once. */
  wake(): void;
}

export class Background {
  readonly #clock: Clock;
  readonly #limits: BackgroundLimits;
  #isWritten = false;
  #busyUntil = 0;
  #usedUntil = 0;

  constructor(clock: Clock, limits: BackgroundLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** A log has taken entries. */
  written(): void {
    this.#isWritten = true;
  }

  begin(): Work {
    const clock = this.#clock;
    let began = clock.now();
    let wake = ignore;
    const rest = async ({ milliseconds = 0, isUrgent = false }: Piece = {}) => {
      const shared = this.#use(began);
      const wanted = Math.max(began + milliseconds, isUrgent ? 0 : shared) - clock.now();
      let timer: Timer | undefined;
      await new Promise<void>((resolve) => {
        wake = resolve;
        if (wanted < restMillisecondsMin) clock.nextTurn(resolve);
        else timer = clock.after(wanted, resolve);
      });
      timer?.cancel();
      began = clock.now();
    };
    return { rest, wake: () => wake() };
  }

  /** Counts a piece that ends now. Returns when the next one may begin. */
  #use(began: number): number {
    const now = this.#clock.now();
    if (this.#isWritten) this.#busyUntil = now + busyMilliseconds;
    this.#isWritten = false;
    if (now >= this.#busyUntil) return now;
    const { share, restMillisecondsMax } = this.#limits;
    this.#usedUntil = Math.min(Math.max(this.#usedUntil, began) + (now - began) / share, now + restMillisecondsMax);
    return this.#usedUntil;
  }
}

/** The time that these bytes take at a rate. */
export const atRate = (bytes: number, bytesPerSecond: number): number => (1000 * bytes) / bytesPerSecond;

function ignore(): void {}
