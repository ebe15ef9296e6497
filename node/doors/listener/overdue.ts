// Finds deliveries that a consumer keeps longer than its timeout (`x-consumer-timeout`).
//
// PURE. State owned: the consumers with a timeout, and the channel's next delivery tag at each of the last checks. Nothing is stored per message:
// tags grow with time, so an unsettled tag below an old enough mark is overdue. Each check continues where the last one ended, so messages settled in
// time cost nothing.
//
// Counts checks, not milliseconds: no message is overdue because this node was paused, or did not read the acknowledgements.

import type { Timer } from '../../../cluster/index.ts';
import type { DeliveryTags } from './delivery-tags.ts';

/** A message may exceed its timeout by the time between two checks. */
const looksPerTimeout = 8;
/** Tags checked in one turn of the event loop; a later turn continues. */
const tagsPerTurnMax = 16_384;
const pauseMilliseconds = 1;
/** Longest delay of a timer in Node.js, in milliseconds. Longer timeouts count as none. */
const timerMillisecondsMax = 0x7fff_ffff;

export interface OverdueHost {
  /** The socket is being read, so acknowledgements can arrive. */
  readonly isRead: boolean;
  after(milliseconds: number, task: () => void): Timer;
}

/** Leases [first, first + count) of a consumer. */
export interface LeaseRun {
  readonly first: number;
  count: number;
}
/** Reports overdue messages. Their tags are withdrawn already. */
export type Expired = (consumer: number, runs: readonly LeaseRun[], milliseconds: number) => void;

/** The consumers with the same timeout. */
interface Group {
  /** By consumer: the number of checks until its last message is overdue. Infinite while it gets new messages. */
  readonly looksLeft: Map<number, number>;
  /** The next delivery tag at each of the last checks, oldest first. */
  readonly marks: number[];
  /** Unsettled tags below `below` are overdue. */
  below: number;
  /** Overdue tags below `from` have been found already. */
  from: number;
  timer: Timer | null;
}

export class Overdue {
  readonly #host: OverdueHost;
  readonly #tags: DeliveryTags;
  readonly #nextTag: () => number;
  readonly #expired: Expired;
  /** Consumers cancelled because of their timeout. */
  readonly ended = new Set<number>();
  /** Groups of consumers, by their timeout in milliseconds. */
  readonly #groups = new Map<number, Group>();

  constructor(host: OverdueHost, tags: DeliveryTags, nextTag: () => number, expired: Expired) {
    this.#host = host;
    this.#tags = tags;
    this.#nextTag = nextTag;
    this.#expired = expired;
  }

  /** Starts the timeout for a consumer's deliveries. `isLast`: it has just got its last message. */
  watch(consumer: number, milliseconds: number, isLast: boolean): void {
    if (milliseconds > looksPerTimeout * timerMillisecondsMax) return;
    let group = this.#groups.get(milliseconds);
    if (group === undefined) {
      const from = this.#nextTag() - 1;
      group = { looksLeft: new Map(), marks: [], below: from, from, timer: null };
      this.#groups.set(milliseconds, group);
      this.#schedule(group, milliseconds);
    }
    group.looksLeft.set(consumer, isLast ? looksPerTimeout + 1 : Number.POSITIVE_INFINITY);
  }

  /** The consumer gets no more messages. */
  leave(consumer: number): void {
    for (const { looksLeft } of this.#groups.values())
      if (looksLeft.has(consumer)) looksLeft.set(consumer, looksPerTimeout + 1);
  }

  close(): void {
    for (const { timer } of this.#groups.values()) timer?.cancel();
    this.#groups.clear();
  }

  #schedule(group: Group, milliseconds: number): void {
    const isDone = group.from === group.below;
    const pause = isDone ? Math.ceil(milliseconds / looksPerTimeout) : pauseMilliseconds;
    group.timer = this.#host.after(pause, () => {
      if (this.#host.isRead) this.#checkGroup(group, milliseconds);
      // The callback may have ended the channel.
      if (this.#groups.get(milliseconds) === group) this.#schedule(group, milliseconds);
    });
  }

  /** Starts a check, or continues it. */
  #checkGroup(group: Group, milliseconds: number): void {
    const { looksLeft, marks } = group;
    if (group.from === group.below) {
      marks.push(this.#nextTag());
      if (marks.length > looksPerTimeout) group.below = marks.shift()!;
    }
    const late = this.#withdraw(group);
    if (group.from === group.below) {
      for (const [consumer, left] of looksLeft)
        if (left > 1) looksLeft.set(consumer, left - 1);
        else looksLeft.delete(consumer);
      if (looksLeft.size === 0) this.#groups.delete(milliseconds);
    }
    for (const [consumer, runs] of late) this.#expired(consumer, runs, milliseconds);
  }

  /** The overdue messages of a group, by consumer. */
  #withdraw(group: Group): Iterable<[number, LeaseRun[]]> {
    const late = new Map<number, LeaseRun[]>();
    group.from = this.#tags.withdraw(group.from, group.below, tagsPerTurnMax, (consumer, ordinal) => {
      if (!group.looksLeft.has(consumer)) return false;
      const runs = late.get(consumer);
      const last = runs?.[runs.length - 1];
      if (last !== undefined && last.first + last.count === ordinal) last.count++;
      else if (runs !== undefined) runs.push({ first: ordinal, count: 1 });
      else late.set(consumer, [{ first: ordinal, count: 1 }]);
      return true;
    });
    return late;
  }
}
