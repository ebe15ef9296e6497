// Decides what is due: messages older than their queue (`x-message-ttl`) or their publisher allows, and queues unused for longer than they may be
// (`disuse.ts`, and empty lists). PURE.
//
// State owned: the time, which is the highest stamp of an entry so far; the queues, by the stamp at which they must be checked.
//
// Invariants:
//   - Time does not move within an entry. Once its queue was checked, a message that has expired by then is neither assigned nor counted as ready:
//     `isFresh` is called before every assignment.
//   - A queue's `due` is not later than its next event, unless it has unfinished work, which is due at once. It may be earlier, because its cause may
//     be gone: then one check finds nothing to do.
//   - One entry drops messages and checks queues only up to the store's limits (`duePerEntryMax`, `workPerMillisecond`). The rest stays due. Until
//     then, a queue whose first message has expired assigns none.

import type { LetterReason } from '../messages/letters.ts';
import { hasLists, type StoreBounds } from './bounds.ts';
import { Delays } from './delays.ts';
import type { Disuse } from './disuse.ts';
import { DueQueues } from './due.ts';
import { Expirations } from './expirations.ts';
import { Fifo } from './fifo.ts';
import type { MessageGroups } from './message-groups.ts';
import type { Consumer, Front, Place, Queue, UngroupedFront } from './queue.ts';
import type { Redrive } from './redrive.ts';
import type { Repeats } from './repeats.ts';
import type { ScheduledRow } from './schedule.ts';
import { Stamps } from './stamps.ts';
import { hasOwnLife, ownLifeBit } from './standing.ts';

const never = Number.POSITIVE_INFINITY;
/** Beyond any expiration. Added to a time of arrival among the expirations, so that it follows changes of the queue's time to live. */
export const arrivalMark = 2 ** 52;
/** A will or a last value takes as long as this many messages. */
const retainedWork = 16;

/** When a last value expires next, or a will is due. */
const retainedDue = ({ lastValues, wills }: Queue): number => Math.min(lastValues?.due ?? never, wills?.due ?? never);

/** What expiry needs from the store of queues. */
export interface ExpiryHost {
  readonly bounds: StoreBounds;
  readonly disuse: Disuse;
  /** Index of the present entry. */
  readonly entry: number;
  /** After this entry no queue is removed for being unused. */
  readonly rescuedAt: number;
  /** The part of a limit that the present entry may use. */
  allowed(perEntryMax: number): number;
  /** The queue is about to change. */
  touch(queue: Queue): void;
  /** The queue may have messages to assign. */
  markDirty(queue: Queue): void;
  readonly drops: { dropFirst(queue: Queue, reason: LetterReason, front?: Front): void };
  continueRedrive(queue: Queue, redrive: Redrive): void;
  takeRetainedDue(queue: Queue): void;
  readonly lists: {
    isAwaited(queue: Queue): boolean;
    isTarget(queue: Queue, hasSource: boolean): boolean;
    expireIfDue(queue: Queue): void;
  };
  isVacant(queue: Queue): boolean;
  sealForRemoval(queue: Queue): void;
  fold(value: number): void;
}

export class Expiry {
  /** Milliseconds since 1970. */
  now = 0;
  readonly #store: ExpiryHost;
  readonly #queues = new DueQueues<Queue>();
  /** What the present entry may still drop and check. */
  #budget: number;

  constructor(store: ExpiryHost) {
    this.#store = store;
    this.#budget = this.#budgetMax;
  }

  /** Messages dropped and queues checked with the last entry. */
  get work(): number {
    return this.#budgetMax - this.#budget;
  }

  get #budgetMax(): number {
    return this.#store.allowed(this.#store.bounds.duePerEntryMax);
  }

  /** The stamp at which something is due next; Infinity: never. */
  get due(): number {
    return this.#queues.first?.due ?? never;
  }

  /** An entry with this stamp begins: does the work that is due, as far as one entry may. Some queues may then need to be assigned. */
  advance(stamp: number): void {
    if (stamp > this.now) this.now = stamp;
    this.#budget = this.#budgetMax;
    for (let queue = this.#queues.first; queue !== undefined; queue = this.#queues.first) {
      if (queue.due > this.now || this.#budget === 0) return;
      this.#budget--;
      this.#look(queue);
    }
  }

  /** Drops expired messages at the queue's front. False if there are more than this entry may drop. */
  isFresh(queue: Queue): boolean {
    if (queue.stamps === null && queue.expirations === null) return true;
    while (queue.ready > 0 && this.firstDue(queue) <= this.now) {
      if (this.#budget === 0) return false;
      this.#budget--;
      this.#store.drops.dropFirst(queue, 'expired', this.#firstExpired(queue));
    }
    if (queue.stamps !== null && queue.ungrouped > 0) this.#renewLostLife(queue, queue.ungroupedFront);
    return true;
  }

  /** Moves between lists can bring two copies of a message together. They share one expiration, which goes with the first of them. */
  #hasLostLife(front: UngroupedFront, expiration: number): boolean {
    if (front instanceof Fifo || front instanceof Delays) return false;
    return expiration === never && hasOwnLife(front.standing) && hasLists(this.#store.bounds);
  }

  /** The time to live of such a copy begins anew at the front. */
  #renewLostLife(queue: Queue, front: UngroupedFront): void {
    if (front instanceof Fifo || !this.#hasLostLife(front, queue.expirations?.due(front.index, front.ordinal) ?? never))
      return;
    this.#store.touch(queue);
    this.noteLateArrival(queue, front.index, front.ordinal, 0);
  }

  /** When the first ready message expires, or with groups: the first one of any of them; Infinity: never. There must be one. */
  firstDue(queue: Queue): number {
    if (queue.terms.isHeld) return never;
    const { groups } = queue;
    if (groups === null) return this.#dueOf(queue, queue.ungroupedFront);
    const due = Math.min(groups.expires, this.#dueByAge(queue, groups));
    return queue.ungrouped === 0 ? due : Math.min(due, this.#dueOf(queue, queue.ungroupedFront));
  }

  /** When the oldest grouped message expires by the queue's time to live. Moves the cursor of `groups` to that message. */
  #dueByAge({ stamps, terms }: Queue, groups: MessageGroups<Consumer>): number {
    return stamps !== null && groups.seekAging() ? stamps.due(groups.index, terms.messageTtl) : never;
  }

  /** The structure whose present message has expired. There must be one. */
  #firstExpired(queue: Queue): Front {
    const { groups, ungroupedFront } = queue;
    if (groups === null || (queue.ungrouped > 0 && this.#dueOf(queue, ungroupedFront) <= this.now))
      return ungroupedFront;
    if (this.#dueByAge(queue, groups) > this.now) groups.seekExpiring();
    return groups;
  }

  /** When the first message of `front` expires. */
  #dueOf({ stamps, expirations, terms }: Queue, front: UngroupedFront): number {
    let byPublisher = expirations === null ? never : expirations.due(front.index, front.ordinal);
    if (byPublisher >= arrivalMark && byPublisher < never) {
      const isOwn = !(front instanceof Fifo || front instanceof Delays) && hasOwnLife(front.standing);
      if (isOwn || !this.#store.bounds.keepsArrivalsApart)
        return stamps === null ? never : byPublisher - arrivalMark + Math.max(1, terms.messageTtl);
      // The row belongs to another copy of the message, and can leave with that copy at any time.
      byPublisher = never;
    }
    if (front instanceof Delays)
      return Math.max(
        front.readySince + 1,
        Math.min(byPublisher, stamps === null ? never : front.time + terms.messageTtl),
      );
    if (stamps !== null && this.#hasLostLife(front, byPublisher)) return this.now + Math.max(1, terms.messageTtl);
    if (stamps === null || (!(front instanceof Fifo) && hasOwnLife(front.standing))) return byPublisher;
    return Math.min(byPublisher, stamps.due(front.index, terms.messageTtl));
  }

  /** True if a message from the middle of the queue has expired. `dueAt`: as in `Taken`. */
  hasExpired(
    { stamps, expirations, terms }: Queue,
    { index, ordinal }: Place,
    standing: number,
    dueAt: number,
  ): boolean {
    const noted = expirations === null ? never : expirations.due(index, ordinal);
    if (noted <= this.now) return true;
    if (stamps === null) return false;
    if (hasOwnLife(standing)) return noted >= arrivalMark && noted - arrivalMark + terms.messageTtl <= this.now;
    return (dueAt > 0 ? dueAt + terms.messageTtl : stamps.due(index, terms.messageTtl)) <= this.now;
  }

  /**
   * A delayed message, which was due at `time`, leaves its place there. From now on its time to live is among the expirations, because its arrival says
   * nothing about it. Returns the message's standing.
   */
  noteDue(queue: Queue, index: number, ordinal: number, time: number, standing: number): number {
    const { stamps, expirations, terms } = queue;
    const byPublisher = expirations === null ? never : expirations.due(index, ordinal);
    // Even a short life allows a delivery with this entry.
    const due =
      stamps !== null && byPublisher === never && this.#store.bounds.followsTtlChanges
        ? arrivalMark + Math.max(time, this.now + 1 - Math.max(1, terms.messageTtl))
        : Math.max(this.now + 1, Math.min(byPublisher, stamps === null ? never : time + terms.messageTtl));
    if (due !== byPublisher) {
      queue.expirations ??= new Expirations();
      queue.expirations.set(index, ordinal, due);
    }
    return due === never ? standing : standing | ownLifeBit;
  }

  /** A message arrived with the present entry, whether it was assigned at once or not. */
  noteArrival(queue: Queue, index: number): void {
    queue.stamps!.add(index, this.now, queue.terms.messageTtl);
  }

  /** A message of an earlier entry has entered a queue with a time to live. Returns its standing. */
  noteLateArrival(queue: Queue, index: number, ordinal: number, standing: number): number {
    (queue.expirations ??= new Expirations()).set(index, ordinal, arrivalMark + this.now);
    return standing | ownLifeBit;
  }

  /** Updates the queue's due time after a change that may make it earlier. */
  updateDue(queue: Queue): void {
    const due = this.#next(queue);
    if (due < queue.due) this.#queues.set(queue, due);
  }

  /** The queue was used, or begins to be unused. */
  noteUse(queue: Queue): void {
    if (queue.terms.expires < 0) return;
    this.#store.disuse.noteUse(queue);
    if (queue.consumers === 0) this.updateDue(queue);
  }

  /** The time for which the queue may be empty begins anew. It ends with a whole second, so that many queues share an entry. */
  noteChange(queue: Queue): void {
    const { idle } = queue.terms;
    queue.idleAt = idle < 0 || !hasLists(this.#store.bounds) ? 0 : Math.ceil((this.now + idle) / 1000) * 1000;
  }

  /** The queue is new, or its arguments have changed. Messages whose arrival is not known count from now on. */
  begin(queue: Queue): void {
    const { messageTtl } = queue.terms;
    if (messageTtl < 0) queue.stamps = null;
    else if (queue.stamps === null) {
      queue.stamps = new Stamps();
      queue.stamps.add(0, this.now, messageTtl);
    }
    this.noteChange(queue);
    this.#store.disuse.noteUse(queue);
    this.#queues.set(queue, this.#next(queue));
  }

  /** Stops tracking a deleted queue. */
  end(queue: Queue): void {
    queue.stamps = null;
    queue.expirations = null;
    queue.repeats = null;
    this.#store.disuse.track(queue);
    this.#queues.set(queue, never);
  }

  /** Restores the due time from a snapshot. */
  restore(queue: Queue, due: number): void {
    this.#queues.set(queue, due);
  }

  /** Throws if the queue would be checked too late. For tests. */
  validate(queue: Queue): void {
    if ((queue.terms.messageTtl >= 0 && !queue.sealed) !== (queue.stamps !== null))
      throw new Error(`queue ${queue.uid} has stamps that it does not need, or lacks them`);
    const isHeld = queue.dirty || queue.leaving !== null;
    // A queue that is due already cannot be checked sooner, though `isFresh` may have uncovered a message that expired even earlier.
    if (!isHeld && queue.due > Math.max(this.now, this.#next(queue)))
      throw new Error(`queue ${queue.uid} would be checked too late`);
  }

  #look(queue: Queue): void {
    const store = this.#store;
    store.touch(queue);
    store.lists.expireIfDue(queue);
    const isAwaited = store.lists.isAwaited(queue);
    const isTarget = store.lists.isTarget(queue, false);
    if (isAwaited || isTarget) store.disuse.noteUse(queue);
    const isOver = queue.idleAt > 0 && queue.idleAt <= this.now;
    if (isOver) this.noteChange(queue);
    const isUnused = this.#unusedAt(queue) <= this.now && !store.disuse.postponeDeletion(queue);
    if ((isOver && store.isVacant(queue) && !isTarget) || isUnused) {
      store.fold(queue.uid);
      store.sealForRemoval(queue);
      return;
    }
    const hasMore = queue.delays !== null && !this.#makeReady(queue, queue.delays);
    this.isFresh(queue);
    queue.stamps?.forget(this.now, queue.terms.messageTtl);
    if (queue.repeats !== null) this.#forgetRepeats(queue, queue.repeats);
    if (queue.redrive !== null && !this.#isRescued) store.continueRedrive(queue, queue.redrive);
    for (; this.#budget > 0 && retainedDue(queue) <= this.now; this.#budget -= Math.min(this.#budget, retainedWork))
      store.takeRetainedDue(queue);
    this.#queues.set(queue, hasMore ? 0 : this.#next(queue));
    // Expired messages may have prevented the assignment of those after them.
    if (queue.ready > 0 && (isAwaited || (queue.nextWaiting() ?? queue.nextReserving()) !== null))
      store.markDirty(queue);
  }

  /** Delayed messages whose time has come are ready from now on. False if there are more than this entry may return to the queue. */
  #makeReady(queue: Queue, delays: Delays): boolean {
    if (queue.ready + queue.reserved === 0) queue.reopenFront();
    const due = delays.advance(this.#store.entry, this.now);
    if (queue.selecting?.expects(due))
      for (const { index, ordinal } of delays.lastDue(due)) queue.noteReady(index, ordinal);
    let row: ScheduledRow | null = null;
    while (this.#budget > 0 && (row = delays.takeOther(this.now)) !== null) {
      this.#budget--;
      const { time, index, ordinal, value, history } = row;
      // A retry keeps the time to live that it had.
      const standing = history > 0 ? row.standing : this.noteDue(queue, index, ordinal, time, row.standing);
      queue.giveBack(index, ordinal, value, history, standing);
    }
    if (delays.isEmpty) queue.delays = null;
    return delays.next > this.now;
  }

  /** Frees the memory of deduplication ids once none counts. */
  #forgetRepeats(queue: Queue, repeats: Repeats): void {
    repeats.forget(this.now, queue.terms.repeatWindow);
    if (repeats.length === 0) queue.repeats = null;
  }

  #next(queue: Queue): number {
    if (queue.sealed) return never;
    const { repeatWindow } = queue.terms;
    let work = queue.ready > 0 ? this.firstDue(queue) : never;
    if (queue.listExpiresAt > 0 && !queue.terms.isHeld) work = Math.min(work, queue.listExpiresAt);
    if (queue.idleAt > 0) work = Math.min(work, queue.idleAt);
    if (queue.repeats !== null) work = Math.min(work, queue.repeats.lastUntil(repeatWindow));
    if (queue.delays !== null) work = Math.min(work, queue.delays.next);
    if (queue.lastValues !== null || queue.wills !== null) work = Math.min(work, retainedDue(queue));
    if (queue.redrive !== null && !this.#isRescued) work = Math.min(work, queue.redrive.next(this.now));
    return Math.min(work, this.#unusedAt(queue));
  }

  get #isRescued(): boolean {
    return this.#store.entry > this.#store.rescuedAt;
  }

  /** When the queue is deleted for lack of use. */
  #unusedAt(queue: Queue): number {
    return this.#isRescued ? never : this.#store.disuse.deletionDue(queue);
  }
}
