// Tells a message that causes outages from one that only meets them. PURE.
//
// A *proof* against a message: it was sent alone and met an outage, and the target then took another one that was sent after that. Three proofs make it
// the cause. If such a message passes later, the target itself comes and goes, and the proofs against the others lapse. If it had proofs
// already, chance can make them, and it takes more from then on.
//
// State owned: the latest messages that have met a doubtful outage. A forgotten one begins without proofs.

import type { LeasedMessage } from '../../broker/api.ts';

interface Suspect {
  /** The text of the outage. Another one begins the count anew. */
  readonly text: string;
  /** The number of the last request that had begun when the outage came. */
  readonly at: number;
  /** The number of messages in its request. */
  readonly among: number;
  readonly proofs: number;
  /** `Suspects.#acquittals` at that time. */
  readonly acquittals: number;
}

const proofsMin = 3;
const proofsMax = 12;
const suspectsMax = 2_048;

const keyOf = ({ place }: LeasedMessage): string => `${place.index}-${place.ordinal}`;

export class Suspects {
  readonly #suspects = new Map<string, Suspect>();
  #lastBegun = 0;
  #lastPassed = 0;
  #acquittals = 0;
  #needed = proofsMin;

  /** Returns the number of a new request. */
  begin(): number {
    return ++this.#lastBegun;
  }

  passed(request: number, message: LeasedMessage): void {
    this.#lastPassed = Math.max(this.#lastPassed, request);
    const known = this.#find(message);
    if (known === undefined) return;
    if (known.among === 1) this.#acquittals++;
    this.#needed = Math.max(this.#needed, Math.min(proofsMax, proofsMin * (known.proofs + 1)));
    this.#suspects.delete(keyOf(message));
  }

  /** Returns a number that is higher the later the message has met an outage; 0: it has met none. */
  metAt(message: LeasedMessage): number {
    return this.#find(message)?.at ?? 0;
  }

  /** Returns how many of the messages may go together. A batch that has met an outage is halved, until its cause is alone. */
  together(messages: readonly LeasedMessage[]): number {
    let count = messages.length;
    for (let at = 0; at < count; at++) {
      const known = this.#find(messages[at]!);
      if (known !== undefined) count = Math.min(count, Math.max(at, Math.ceil(known.among / 2)));
    }
    return count;
  }

  /** The message has met a doubtful outage, in a request with `among` messages. Returns whether it is the cause. */
  blame(message: LeasedMessage, among: number, text: string): boolean {
    const proofs = this.#proofsAgainst(this.#find(message), text);
    const key = keyOf(message);
    this.#suspects.delete(key);
    this.#suspects.set(key, { text, at: this.#lastBegun, among, proofs, acquittals: this.#acquittals });
    if (this.#suspects.size > suspectsMax) this.#suspects.delete(this.#suspects.keys().next().value!);
    return proofs >= this.#needed;
  }

  #proofsAgainst(known: Suspect | undefined, text: string): number {
    if (known?.text !== text || known.among > 1) return 0;
    if (known.proofs >= this.#needed) return known.proofs;
    return known.acquittals < this.#acquittals ? 0 : known.proofs + (this.#lastPassed > known.at ? 1 : 0);
  }

  #find(message: LeasedMessage): Suspect | undefined {
    return this.#suspects.size === 0 ? undefined : this.#suspects.get(keyOf(message));
  }
}
