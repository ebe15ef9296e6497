// The consumers of Redis's groups that wait in this process. Each group has a line, of which a new entry wakes one: all would have to ask the log.
//
// State owned: the lines, and one timer for all.
//
// A consumer that is woken asks for entries, and `answered` then wakes further ones or waits again. The timer wakes the first of each line now and then:
// that finds a group that was moved or destroyed, and replaces a consumer that has gone before it asked. A consumer that finds no entry
// returns to its position in the line, so the one that has waited longest is served first.

import { type Clock, type Cluster, countWhile, type QueueRecord } from '../../../cluster/index.ts';

interface Owner {
  readonly cluster: Cluster;
  readonly clock: Clock;
}

export interface WaitingConsumer {
  /** From `Links.nextTurn`, when its command began to wait. */
  readonly turn: number;
  /** Must leave all its lines. */
  readonly wake: () => void;
}

interface Line {
  /** Ascending by `turn`. */
  readonly waiters: WaitingConsumer[];
  /** Ends the wait for the next record; null: a consumer was woken, and has no answer yet. */
  stop: (() => void) | null;
}

const lookMilliseconds = 1_000;

const keyOf = ({ uid }: QueueRecord, group: string): string => `${uid} ${group}`;

export class Lines {
  readonly #owner: Owner;
  readonly #lines = new Map<string, Line>();
  #isLooking = false;

  constructor(owner: Owner) {
    this.#owner = owner;
  }

  /** `next`: where the group has found no entry. Returns a function that leaves the line, and must be called once. */
  join(stream: QueueRecord, group: string, next: number, waiter: WaitingConsumer): () => void {
    const key = keyOf(stream, group);
    const line = this.#lines.get(key) ?? { waiters: [], stop: null };
    this.#lines.set(key, line);
    const { waiters } = line;
    waiters.splice(
      countWhile(waiters.length, (at) => waiters[at]!.turn <= waiter.turn),
      0,
      waiter,
    );
    if (line.stop === null) this.#await(line, stream, next);
    if (!this.#isLooking) this.#lookLater();
    return () => {
      waiters.splice(waiters.indexOf(waiter), 1);
      if (waiters.length > 0) return;
      line.stop?.();
      this.#lines.delete(key);
    };
  }

  /** A consumer has asked for entries. `next`: where the group has found no further one; null: there are more, or it got an error. */
  answered(stream: QueueRecord, group: string, next: number | null): void {
    const line = this.#lines.get(keyOf(stream, group));
    if (line === undefined) return;
    if (next !== null) return this.#await(line, stream, next);
    // So the number of consumers that ask doubles with each write.
    wakeFirst(line);
    wakeFirst(line);
  }

  #await(line: Line, { shard, uid }: QueueRecord, next: number): void {
    line.stop?.();
    line.stop = this.#owner.cluster.awaitStream(shard, uid, next, () => {
      line.stop = null;
      wakeFirst(line);
    });
  }

  #lookLater(): void {
    this.#isLooking = this.#lines.size > 0;
    if (!this.#isLooking) return;
    this.#owner.clock.after(lookMilliseconds, () => {
      for (const line of [...this.#lines.values()]) {
        // An entry that arrives while the first consumer is being answered must not go to the second one.
        line.stop?.();
        line.stop = null;
        wakeFirst(line);
      }
      this.#lookLater();
    });
  }
}

function wakeFirst({ waiters }: Line): void {
  const wake = waiters[0]?.wake;
  wake?.();
}
