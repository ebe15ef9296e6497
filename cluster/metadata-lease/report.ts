// Reports a lost lease on the metadata for users: once that publishers wait, and once that the trouble is over. On a busy machine a node may lose and regain
// its lease many times a minute.
//
// State owned: the current trouble, a series of losses. Each single loss is also reported, at the level `info`.

import type { ReportEvent } from '../options.ts';
import type { Clock, Timer } from '../ports.ts';

/** Shorter losses are not reported to users. */
const tellMilliseconds = 1_000;
/** The trouble is over once the lease has been held for this time. */
const calmMilliseconds = 5_000;

export class LeaseReport {
  readonly #clock: Clock;
  readonly #report: ReportEvent;
  /** When the first loss of this trouble began; null: there is none. */
  #since: number | null = null;
  #isTold = false;
  /** Reports the loss, or ends the trouble. */
  #timer: Timer | null = null;

  constructor(clock: Clock, report: ReportEvent) {
    this.#clock = clock;
    this.#report = report;
  }

  lost(): void {
    this.#report('info', 'metadata lease lost', {});
    this.#since ??= this.#clock.now();
    if (this.#isTold) this.#timer?.cancel();
    else
      this.#next(tellMilliseconds, () => {
        this.#isTold = true;
        this.#report(
          'warn',
          'metadata lease lost; publishers are blocked until the cluster confirms that this node has the current queues and bindings',
          {},
        );
      });
  }

  gained(): void {
    this.#report('info', 'metadata lease acquired', {});
    // The first lease of a process ends no trouble.
    if (this.#since === null) return;
    const seconds = Math.round((this.#clock.now() - this.#since) / 100) / 10;
    if (!this.#isTold) {
      this.#timer?.cancel();
      this.#since = null;
    } else
      this.#next(calmMilliseconds, () => {
        this.#since = null;
        this.#isTold = false;
        this.#report(
          'warn',
          "metadata lease (this node's permission to route messages) regained; publishers are unblocked ('seconds' is the length of the interruption)",
          { seconds },
        );
      });
  }

  #next(milliseconds: number, task: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.after(milliseconds, task);
  }
}
