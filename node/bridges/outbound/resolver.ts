// Looks up names, one at a time: the system's resolver shares four threads with the log's writes, and a lookup cannot be cancelled.
//
// State owned: the pending lookups, and recent results.

import { codeOf, DialFailure } from './failure.ts';

export type Lookup = (name: string) => Promise<readonly string[]>;

export interface Resolved {
  /** Empty: the lookup has failed, and `code` says how. */
  readonly addresses: readonly string[];
  readonly code: string;
  readonly freshUntil: number;
}

const pendingMax = 256;
const resultsMax = 4_096;
const foundMilliseconds = 5_000;
const failedMilliseconds = 1_000;
const staleMilliseconds = 300_000;
/** A result is kept this many times as long as its lookup took, so a slow name leaves most of the time to other names. */
const slowFactor = 4;

export class Resolver {
  readonly #lookup: Lookup;
  readonly #now: () => number;
  readonly #pending = new Map<string, Promise<Resolved>>();
  /** The oldest is first. */
  readonly #results = new Map<string, Resolved>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(lookup: Lookup, now: () => number) {
    this.#lookup = lookup;
    this.#now = now;
  }

  /** Rejects with a `DialFailure` if too many names are pending. */
  async resolve(name: string): Promise<Resolved> {
    const [known, now] = [this.#results.get(name), this.#now()];
    if (known !== undefined && now < known.freshUntil) return known;
    const [running = name] = this.#pending.keys();
    const pending = this.#pending.get(name) ?? this.#enqueue(name);
    // A name that was found lately does not wait behind other names.
    if (running !== name && known?.addresses.length && now < known.freshUntil + staleMilliseconds) return known;
    if (pending === null)
      throw new DialFailure(
        'unreached',
        `cannot resolve the host name: ${pendingMax} other DNS lookups are already waiting`,
      );
    return pending;
  }

  #enqueue(name: string): Promise<Resolved> | null {
    if (this.#pending.size >= pendingMax) return null;
    const pending = this.#last.then(() => this.#lookUp(name));
    this.#pending.set(name, pending);
    this.#last = pending;
    return pending;
  }

  async #lookUp(name: string): Promise<Resolved> {
    const began = this.#now();
    let addresses: readonly string[] = [];
    let code = 'ENOTFOUND';
    try {
      addresses = await this.#lookup(name);
    } catch (error) {
      code = codeOf(error);
    }
    const now = this.#now();
    const kept = Math.max(addresses.length > 0 ? foundMilliseconds : failedMilliseconds, slowFactor * (now - began));
    const result = { addresses, code, freshUntil: now + kept };
    this.#pending.delete(name);
    this.#results.delete(name);
    this.#results.set(name, result);
    if (this.#results.size > resultsMax) this.#results.delete(this.#results.keys().next().value!);
    return result;
  }
}
