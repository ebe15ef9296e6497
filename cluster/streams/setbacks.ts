// Pauses of background work that has failed, by the name of the work. Other work goes on meanwhile.
//
// State owned: the pauses, until their work succeeds.

import type { Clock } from '../ports.ts';

const pauseMillisecondsMin = 1_000;
const pauseMillisecondsMax = 10 * 60_000;

export class Setbacks {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #pauses = new Map<string, { readonly until: number; readonly milliseconds: number }>();

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  isPaused(name: string): boolean {
    const pause = this.#pauses.get(name);
    return pause !== undefined && this.#clock.now() < pause.until;
  }

  /** True until the work succeeds, also after its pause. */
  hasFailed(name: string): boolean {
    return this.#pauses.has(name);
  }

  /** The work may succeed soon, as when the disk has room again. */
  postponed(name: string): void {
    this.#pause(name, pauseMillisecondsMin);
  }

  /** The work may fail for ever, so each pause is twice as long as the last one. */
  failed(name: string): void {
    const last = this.#pauses.get(name)?.milliseconds;
    this.#pause(name, last === undefined ? pauseMillisecondsMin : Math.min(2 * last, pauseMillisecondsMax));
  }

  succeeded(name: string): void {
    this.#pauses.delete(name);
  }

  #pause(name: string, milliseconds: number): void {
    this.#pauses.set(name, { until: this.#clock.now() + milliseconds, milliseconds });
  }
}
