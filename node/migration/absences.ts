// Tells a queue that is gone from one that a list left out: while RabbitMQ starts, it lists no queue at all. PURE.
//
// State owned: the last row of each known queue, and since when it is missing.

import { labelOf, type QueueRow } from './queue-rules.ts';

export class Absences {
  /** By the queue's label. */
  readonly #known = new Map<string, { readonly row: QueueRow; missingSince?: number }>();
  readonly #doubtMilliseconds: number;

  /** A queue is gone when the lists of this time have lacked it. */
  constructor(doubtMilliseconds: number) {
    this.#doubtMilliseconds = doubtMilliseconds;
  }

  /** Takes a new list. Returns the last rows of the queues that may still exist, and once of those that are gone. */
  update(rows: readonly QueueRow[], now: number): { doubtful: readonly QueueRow[]; gone: readonly QueueRow[] } {
    for (const entry of this.#known.values()) entry.missingSince ??= now;
    for (const row of rows) this.#known.set(labelOf(row), { row });
    const [doubtful, gone]: [QueueRow[], QueueRow[]] = [[], []];
    for (const { row, missingSince } of this.#known.values())
      if (missingSince !== undefined) (now - missingSince < this.#doubtMilliseconds ? doubtful : gone).push(row);
    for (const row of gone) this.#known.delete(labelOf(row));
    return { doubtful, gone };
  }
}
