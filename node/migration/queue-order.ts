// Decides in which order queues are moved. A round may end before all have had their turn, so those that have waited longest come first. PURE.
//
// State owned: the number of rounds, and the last turn of each queue.
// Invariant: no queue waits for ever, also not behind urgent ones.

import { labelOf, type QueueRow } from './queue-rules.ts';

/** An urgent queue counts as having waited this many rounds longer. */
const headStartRounds = 10;

export class Turns {
  /** By the queue's label. */
  readonly #lasts = new Map<string, { readonly round: number; readonly at: number }>();
  #round = 0;

  /** Begins a round, and returns its order. Queues that have waited equally long keep theirs. */
  begin(queues: readonly QueueRow[], isUrgent: (queue: QueueRow) => boolean): readonly QueueRow[] {
    this.#round++;
    const rankOf = (queue: QueueRow) =>
      (this.#lasts.get(labelOf(queue))?.round ?? 0) - (isUrgent(queue) ? headStartRounds : 0);
    const ranks = new Map(queues.map((queue) => [queue, rankOf(queue)]));
    return queues.toSorted((a, b) => ranks.get(a)! - ranks.get(b)!);
  }

  /** Records that the queue has its turn in this round, at this time. */
  take(queue: QueueRow, at: number): void {
    this.#lasts.set(labelOf(queue), { round: this.#round, at });
  }

  /** Returns the time of the queue's last turn. */
  lastOf(queue: QueueRow): number {
    return this.#lasts.get(labelOf(queue))?.at ?? Number.NEGATIVE_INFINITY;
  }
}
