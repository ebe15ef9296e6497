// Checks pushes: each confirmed message reaches its target or the dead-letter queue, and only poison becomes a dead letter. Repeats are counted. Pure.
//
// State owned: the ids of the messages that were sent, confirmed, taken by a target, and found as dead letters.

import type { Violation, ViolationKind } from '../test/history/violations.ts';
import { idOf, isBodyOf, sequenceOf } from './bodies.ts';
import type { PushCounts } from './types.ts';

const poisonEvery = 101;
const violationsMax = 100;

/** The targets refuse such a message in every try. */
export const isPoison = (id: string): boolean => sequenceOf(id) % poisonEvery === 0;

export class PushJudge {
  readonly violations: Violation[] = [];
  readonly #sent = new Set<string>();
  readonly #confirmed = new Set<string>();
  readonly #taken = new Set<string>();
  readonly #dead = new Set<string>();
  readonly #isBodyOf: typeof isBodyOf;
  #repeats = 0;

  constructor(isRight = isBodyOf) {
    this.#isBodyOf = isRight;
  }

  get counts(): PushCounts {
    return { confirmed: this.#confirmed.size, taken: this.#taken.size, dead: this.#dead.size, repeats: this.#repeats };
  }

  /** Confirmed messages that have arrived nowhere. */
  get awaited(): string[] {
    return [...this.#confirmed].filter((id) => !this.has(id));
  }

  has(id: string): boolean {
    return this.#taken.has(id) || this.#dead.has(id);
  }

  sent(id: string): void {
    this.#sent.add(id);
  }

  confirmed(id: string): void {
    this.#confirmed.add(id);
  }

  taken(body: Buffer): void {
    this.#arrived(body, this.#taken);
  }

  died(body: Buffer): void {
    const id = idOf(body);
    if (!isPoison(id))
      this.#report('overcounted', id, '(a message) was dead-lettered, although it is not a poison message');
    this.#arrived(body, this.#dead);
  }

  /** Call this when nothing more arrives. */
  finish(): void {
    for (const id of this.awaited)
      this.#report('lost', id, 'was confirmed, but reached neither its endpoint nor the dead-letter queue');
  }

  #arrived(body: Buffer, place: Set<string>): void {
    const id = idOf(body);
    if (!this.#sent.has(id))
      this.#report('phantom', id, 'reached the HTTP endpoint or its dead-letter queue, but no client had published it');
    else if (!this.#isBodyOf(id, body))
      this.#report('corrupt', id, 'reached the HTTP endpoint or its dead-letter queue with a changed body');
    if (place.has(id)) this.#repeats++;
    place.add(id);
  }

  #report(kind: ViolationKind, subject: string, text: string): void {
    if (this.violations.length < violationsMax) this.violations.push({ kind, place: this.#taken.size, subject, text });
  }
}
