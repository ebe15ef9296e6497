// Messages that an exchange keeps until their delay is over: those published to exchanges of type `x-delayed-message`. Since machine version 8. PURE.
//
//   publish → here → (due) into `letters.ts` → routed as if it was published now → outbox → its queues
//
// So a queue may be deleted and declared again meanwhile, or be bound only later. A message without a queue when it is due is dropped.
//
// When a virtual host is deleted, the shard's leader drops its messages in steps (`drop`).
//
// State owned: the messages by their due times, and their number in each virtual host. Each counts as a reference to its message.

import type { ByteReader, Steps } from '../bytes.ts';
import { addToCount } from '../counts.ts';
import type { Sections } from '../images.ts';
import { Schedule, type ScheduledRow } from '../queue/schedule.ts';

/** Messages that leave with one entry. */
const perEntryMax = 1_024;
/** Rows that one `drop` looks at. A rule of machine version 36. */
export const droppedRowsMax = 4_096;

export class Postponed {
  /** The value of a row is the bytes of the message's body, its history the uid of the virtual host. */
  readonly #schedule = new Schedule(true);

  /** By the uid of the virtual host. Follows from the schedule. */
  readonly #counts = new Map<number, number>();

  /** The uids of the virtual hosts that have messages here. */
  vhosts(): Iterable<number> {
    return this.#counts.keys();
  }

  get length(): number {
    return this.#schedule.length;
  }

  /** When the next message is due; Infinity if there is none. */
  get due(): number {
    return this.#schedule.time;
  }

  push(due: number, index: number, ordinal: number, bytes: number, vhost: number): void {
    this.#schedule.push(due, index, ordinal, bytes, vhost);
    addToCount(this.#counts, vhost, 1);
  }

  /** Removes the messages of a virtual host among the `droppedRowsMax` rows from position `from` on, and returns them. */
  drop(vhost: number, from: number): ScheduledRow[] {
    const dropped = [...this.#schedule.rows(from, from + droppedRowsMax)].filter(({ history }) => history === vhost);
    // Removing from the end moves the fewest rows.
    for (const { time, index, ordinal } of dropped.reverse()) this.#schedule.remove(time, index, ordinal);
    addToCount(this.#counts, vhost, -dropped.length);
    return dropped;
  }

  /** Removes the messages that are due, at most as many as one entry may move, and calls `route` for each, in order. */
  advance(now: number, route: (message: ScheduledRow) => void): void {
    for (let left = perEntryMax; left > 0 && this.#schedule.time <= now; left--) {
      const { first } = this.#schedule;
      this.#schedule.shift();
      addToCount(this.#counts, first.history, -1);
      route(first);
    }
  }

  /** By their due times. Nothing may change during the iteration. */
  rows(): Iterable<ScheduledRow> {
    return this.#schedule.rows();
  }

  capture(sections: Sections): void {
    this.#schedule.capture(sections);
  }

  /** Writes only the references to messages. */
  captureReferences(sections: Sections): void {
    this.#schedule.captureReferences(sections);
  }

  /** Restores into an empty object, and calls `visit` for each message. */
  restore(reader: ByteReader, visit: (message: ScheduledRow) => void): Steps {
    return this.#schedule.restore(reader, (row) => {
      addToCount(this.#counts, row.history, 1);
      visit(row);
    });
  }
}
