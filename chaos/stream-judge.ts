// Checks what readers of one stream see: every confirmed record, once, at one offset, in the order of its publisher. Pure.
//
// State owned: the record at each offset, as the first reader saw it, and what every publisher has sent.

import type { Violation, ViolationKind } from '../test/history/violations.ts';

/** Reported violations; a broken stream would have millions. */
const violationsMax = 100;

export class StreamJudge {
  readonly #stream: string;
  /** Ids by their offset. */
  readonly #records: string[] = [];
  readonly #sent = new Set<string>();
  readonly #confirmed = new Set<string>();
  readonly #seen = new Set<string>();
  /** The last number of each publisher's connection that was read. */
  readonly #last = new Map<string, number>();
  readonly violations: Violation[] = [];

  constructor(stream: string) {
    this.#stream = stream;
  }

  /** Number of confirmed records that no reader has seen. */
  get awaited(): number {
    return this.#confirmed.size;
  }

  /** Number of records that some reader has seen. */
  get seen(): number {
    return this.#seen.size;
  }

  /** `id`: the name of the publisher's connection, a colon, and a number that ascends. An id is sent once. */
  sent(id: string): void {
    this.#sent.add(id);
  }
  confirmed(id: string): void {
    if (!this.#seen.has(id)) this.#confirmed.add(id);
  }

  /** A reader that expected the record at `next` got this one. Returns the offset that it expects now. */
  read(reader: string, next: number, offset: number, id: string): number {
    if (offset !== next)
      this.#report('order', id, `(a record) reached ${reader} with offset ${offset} instead of offset ${next}`);
    const known = this.#records[offset];
    if (known === undefined) this.#first(offset, id);
    else if (known !== id)
      this.#report(
        'divergent',
        id,
        `(a record) reached ${reader} with offset ${offset}, but other readers got the record "${known}" at that offset`,
      );
    return offset + 1;
  }

  #first(offset: number, id: string): void {
    this.#records[offset] = id;
    if (!this.#sent.has(id))
      return this.#report('phantom', id, `(a record) is at offset ${offset}, but no publisher sent it`);
    if (this.#seen.has(id)) return this.#report('duplicate', id, `is also at offset ${offset}, but was sent only once`);
    this.#seen.add(id);
    this.#confirmed.delete(id);
    const colon = id.lastIndexOf(':');
    const [connection, number] = [id.slice(0, colon), Number(id.slice(colon + 1))];
    const last = this.#last.get(connection) ?? -1;
    if (number < last)
      this.#report('order', id, `(a record) was sent before the record "${connection}:${last}", but stored after it`);
    this.#last.set(connection, Math.max(last, number));
  }

  /** All readers have read the whole stream: a confirmed record that nobody saw is lost. */
  finish(): void {
    for (const id of this.#confirmed) this.#report('lost', id, 'was confirmed, but no reader received it');
  }

  #report(kind: ViolationKind, subject: string, text: string): void {
    if (this.violations.length < violationsMax)
      this.violations.push({ kind, place: this.#records.length, subject: `${this.#stream}: ${subject}`, text });
  }
}
