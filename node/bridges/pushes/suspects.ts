// Tells a message that causes outages from one that only meets them. It is the cause once this has happened twice: its request met an outage, and the
// target then took another message that was sent after that. PURE.
//
// State owned: the latest messages that have met a doubtful outage. A forgotten one takes two more outages to be known again.

import type { LeasedMessage } from '../../broker/api.ts';

interface Suspect {
  /** The text of the outage. Another one begins the count anew. */
  readonly text: string;
  /** The number of the last request that had begun when the outage came. */
  readonly at: number;
  /** Earlier outages after which another message has passed. */
  readonly proofs: number;
}

const proofsMin = 2;
const suspectsMax = 2_048;

const keyOf = ({ place }: LeasedMessage): string => `${place.index}-${place.ordinal}`;

export class Suspects {
  readonly #suspects = new Map<string, Suspect>();
  #lastBegun = 0;
  #lastPassed = 0;

  /** Returns the number of a new request. */
  begin(): number {
    return ++this.#lastBegun;
  }

  passed(request: number, message: LeasedMessage): void {
    this.#lastPassed = Math.max(this.#lastPassed, request);
    if (this.#suspects.size > 0) this.#suspects.delete(keyOf(message));
  }

  /** Returns a number that is higher the later the message has met an outage; 0: it has met none. */
  metAt(message: LeasedMessage): number {
    return this.#suspects.size === 0 ? 0 : (this.#suspects.get(keyOf(message))?.at ?? 0);
  }

  /** The message has met a doubtful outage. Returns whether it is the cause. */
  blame(message: LeasedMessage, text: string): boolean {
    const key = keyOf(message);
    const known = this.#suspects.get(key);
    const proofs = known?.text !== text ? 0 : known.proofs + (this.#lastPassed > known.at ? 1 : 0);
    this.#suspects.delete(key);
    this.#suspects.set(key, { text, at: this.#lastBegun, proofs });
    if (this.#suspects.size > suspectsMax) this.#suspects.delete(this.#suspects.keys().next().value!);
    return proofs >= proofsMin;
  }
}
