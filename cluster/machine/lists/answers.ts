// The answers to one client of lists, until its node has settled them. PURE.
//
// The node hears them as the leases of a consumer, so it can read them again after a gap. It settles them in order. Each is a row:
//
//   a note             index 0, its kind as the ordinal, its number as the history
//   a copy             a message that stays readable, whatever happens to its list
//   a popped element   unsettled in its queue. The queue's uid and the end stand in place of the hash: it returns there unless it is accepted

import { blankLease } from '../machine.ts';
import { type Element, Elements } from '../queue/elements.ts';
import type { Owner } from '../queue/queue.ts';
import { answersToldMax, type ListEnd, ListNote } from './command.ts';

/** Belongs to the sink during a call of `PipeSink.lease`. */
const told = blankLease();

export class Answers {
  readonly rows = new Elements();
  /** The lease ordinal of the first row. */
  first = 1;
  readonly #owner: Owner;
  readonly #consumer: number;
  readonly #total: { rows: number };

  /** `total`: counts the rows of all clients. */
  constructor(owner: Owner, consumer: number, total: { rows: number }) {
    this.#owner = owner;
    this.#consumer = consumer;
    this.#total = total;
  }

  note(kind: ListNote, number = 0): void {
    this.#add({ index: 0, ordinal: kind, bytes: 0, history: number, standing: 0, hashLow: 0, hashHigh: 0 });
  }

  /** For a number that may not fit into the 32 bits of one note. */
  wideNumber(number: number): void {
    this.note(ListNote.high, Math.floor(number / 2 ** 32));
    this.note(ListNote.number, number % 2 ** 32);
  }

  /** The caller retains the message. */
  copy({ index, ordinal, bytes }: Element): void {
    this.#add({ index, ordinal, bytes, history: 0, standing: 0, hashLow: 0, hashHigh: 0 });
  }

  popped(element: Element, uid: number, end: ListEnd): void {
    element.hashLow = uid;
    element.hashHigh = end;
    this.#add(element);
  }

  /** Removes and returns the rows before a lease ordinal. */
  takeBefore(end: number): Elements {
    const taken = this.rows.cut(true, Math.max(0, Math.min(end - this.first, this.rows.length)));
    const untold = this.first + answersToldMax;
    this.first += taken.length;
    this.#total.rows -= taken.length;
    this.tellFrom(untold);
    return taken;
  }

  tellFrom(leaseOrdinal: number): void {
    if (this.#owner.sink === null) return;
    let at = Math.max(0, leaseOrdinal - this.first);
    this.rows.each(true, at, answersToldMax - at, (row) => this.#tell(row, at++));
  }

  #add(row: Element): void {
    const at = this.rows.length;
    this.rows.add(row);
    this.#total.rows++;
    if (at < answersToldMax && this.#owner.sink !== null) this.#tell(row, at);
  }

  #tell({ index, ordinal, history }: Element, at: number): void {
    told.consumer = this.#consumer;
    told.leaseOrdinal = this.first + at;
    told.entryIndex = index;
    told.ordinal = ordinal;
    told.deliveryCount = index === 0 ? history : 0;
    this.#owner.sink?.lease(told);
  }
}

/** The uid of the queue from which an answer was popped; 0: it is a note or a copy. */
export const poppedFrom = ({ hashLow }: Element): number => hashLow;
export const poppedAt = ({ hashHigh }: Element): ListEnd => hashHigh as ListEnd;
