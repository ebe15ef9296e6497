// Compares passwords so that the time of a refusal reveals nothing. It is the same for a wrong password, an unknown user, a user without a password, and a
// user whose hash is fast to compute. Without a hash to compute, the refusal waits as long as recent hashes took, and uses no processor time.
//
// State owned: the times of the latest hashes.

import type { Clock, Password } from '../../cluster/index.ts';
import { isPassword, isSlow } from './passwords.ts';

const timesMax = 16;
/** The first refusal computes this hash, which no password has, to learn how long that takes here. */
const nobody: Password = {
  algorithm: 'scrypt',
  hash: `16384$8$1$${'A'.repeat(22)}==$${'A'.repeat(43)}=`,
  scram: null,
};

export class Comparer {
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  readonly #times: number[] = [];
  #next = 0;
  #learning: Promise<unknown> | null = null;

  constructor(clock: Pick<Clock, 'now' | 'after'>) {
    this.#clock = clock;
  }

  /** Whether `compare` takes noticeable processor time. `stored` null: there is no such user, or the user has no password. */
  isSlow(stored: Password | null): boolean {
    return stored !== null && isSlow(stored);
  }

  async compare(given: string, stored: Password | null): Promise<boolean> {
    if (stored === null) return this.refuse();
    return isSlow(stored) ? this.#measure(given, stored) : (await isPassword(given, stored)) || this.refuse();
  }

  async #measure(given: string, stored: Password): Promise<boolean> {
    const begunAt = this.#clock.now();
    const isRight = await isPassword(given, stored);
    this.#times.push(this.#clock.now() - begunAt);
    if (this.#times.length > timesMax) this.#times.shift();
    return isRight;
  }

  /** Waits as long as a comparison takes, without using a processor. */
  async refuse(): Promise<false> {
    if (this.#times.length === 0) {
      this.#learning ??= this.#measure('', nobody);
      await this.#learning;
      return false;
    }
    const milliseconds = this.#times[this.#next++ % this.#times.length]!;
    await new Promise<void>((resolve) => this.#clock.after(milliseconds, resolve));
    return false;
  }
}
