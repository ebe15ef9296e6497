// Lets the operations that an entry had no room for (`again`) go again, in the order in which they were first put off. Otherwise newer ones could pass
// them for ever.
//
// State owned: the operations that wait for the end of this turn.

import type { Clock } from '../../../cluster/index.ts';

export class Retries {
  readonly #owner: { readonly clock: Clock };
  #lastTicket = 0;
  #waiting: { readonly ticket: number; readonly resolve: (ticket: number) => void }[] = [];

  constructor(owner: { readonly clock: Clock }) {
    this.#owner = owner;
  }

  /** Resolves with the ticket for the next time. */
  wait(ticket = ++this.#lastTicket): Promise<number> {
    if (this.#waiting.length === 0) this.#owner.clock.soon(() => this.#release());
    return new Promise((resolve) => this.#waiting.push({ ticket, resolve }));
  }

  #release(): void {
    for (const { ticket, resolve } of this.#waiting.splice(0).sort((a, b) => a.ticket - b.ticket)) resolve(ticket);
  }
}
