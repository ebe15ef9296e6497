// Makes all processes follow a changed bridge at once, and not only at their next review. A review visits all bridges, so changes share a question.
//
// State owned: the question on its way, and the one after it.

import type { Administration } from '../../../broker/admin/administration.ts';

const question = 'review bridges';

export function answerReviews(admin: Administration, review: () => void): void {
  admin.answer(question, () => {
    review();
    return null;
  });
}

export class BridgeReviews {
  readonly #admin: Pick<Administration, 'ask'>;
  #latest: Promise<unknown> = Promise.resolve();
  #isWaiting = false;

  constructor(admin: Pick<Administration, 'ask'>) {
    this.#admin = admin;
  }

  /** Resolves when each process has reviewed its bridges since this call, or has not answered in time. */
  async ask(): Promise<void> {
    if (!this.#isWaiting) {
      this.#isWaiting = true;
      this.#latest = this.#latest.then(() => {
        this.#isWaiting = false;
        return this.#admin.ask(question, null);
      });
    }
    await this.#latest;
  }
}
