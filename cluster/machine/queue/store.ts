// The queues of one shard: creates, empties and deletes them, and bounds the work of each entry. PURE.
//
//   publish → arrivals → assignment → consumer → settlements → the message is gone, or back in its queue
//                   ↘        drops       ↙            (each is a file)
//
// State owned: the queues, their debt, and the messages that these refer to. It knows neither batches nor sequences; `shard/` reads those and calls
// this file and its parts.
//
// Invariants: those of `queue.ts`; a queue refers to a message (`messages.retain`) from its enqueueing until it is settled, purged or dropped. The
// messages dropped by one command are released in bounded steps (`workOff`). Until then they are debt: no longer visible, but still counted as live.

import { Removal } from '../balance.ts';
import { Lists } from '../lists/lists.ts';
import type { AppliedEntry } from '../machine.ts';
import type { Policy } from '../messages/letters.ts';
import { type MessageHost, MessageStore } from '../messages/store.ts';
import type { Ticket } from '../messages/tickets.ts';
import { Arrivals } from './arrivals.ts';
import { Assignment } from './assignment.ts';
import type { StoreBounds } from './bounds.ts';
import { Consumers } from './consumers.ts';
import { Debt } from './debt.ts';
import { Disuse } from './disuse.ts';
import { Drops } from './drops.ts';
import { Expiry, type ExpiryHost } from './expiry.ts';
import { ChunkPool } from './fifo.ts';
import type { QueueHost } from './host.ts';
import { Ledger } from './ledger.ts';
import { PreparedTransactions } from './prepared.ts';
import { purge } from './purge.ts';
import { ConsumerMode, Queue, type QueueIdentity, type QueueImage } from './queue.ts';
import { Receivers, type ReceiversHost } from './receivers.ts';
import type { Redrive } from './redrive.ts';
import { continueRedrive, takeBack } from './redriving.ts';
import { orphanWills, takeRetainedDue } from './retaining.ts';
import { Selections } from './selections.ts';
import { Settlements } from './settlements.ts';
import { Totals } from './totals.ts';

/** A snapshot in progress, as the store uses it. */
export interface QueueCapture {
  /** The queue is about to change, for the first time since the snapshot began. */
  capture(queue: Queue): QueueImage;
  close(): void;
}

export class QueueStore implements MessageHost, QueueHost, ExpiryHost, ReceiversHost {
  readonly queues = new Map<number, Queue>();
  readonly totals = new Totals(this.queues);
  readonly messages = new MessageStore(this);
  readonly ledger: Ledger = new Ledger(this);
  readonly expiry: Expiry;
  readonly disuse: Disuse = new Disuse(this);
  readonly receivers: Receivers;
  readonly selections = new Selections();
  readonly drops = new Drops(this);
  readonly assignment = new Assignment(this, this.drops);
  readonly arrivals = new Arrivals(this, this.drops, this.assignment);
  readonly settlements = new Settlements(this, this.drops);
  readonly consumers = new Consumers(this, this.assignment, this.settlements);
  readonly lists: Lists = new Lists(this);
  readonly prepared: PreparedTransactions = new PreparedTransactions(this);
  readonly debt: Debt;
  /** Queues that were sealed but not deleted by the metadata: the leader must request their deletion. */
  readonly pendingRemovals = new Set<number>();
  /** The last queue that was looked up: most messages are for the same queue as the one before. */
  #lastOpened: Queue | undefined;
  /** Hash of all changes since the last `takeFold`, for the state hash. */
  #fold = 0;
  readonly #pool = new ChunkPool();
  /** Milliseconds between the previous entry and the present one, at least one. */
  #elapsed = 1;
  /** Dropped messages that the present entry has released. */
  #workedOff = 0;
  /** Index of the present entry. */
  entry = 0;
  /** The rules of the state's version. */
  bounds: StoreBounds;
  readonly rescuedAt: number;
  /** False for the group of a node's exclusive and non-durable queues. */
  readonly isDurable: boolean;
  /** Number of the last snapshot that began. */
  epoch = 0;
  /** The snapshot in progress; null: none. */
  #snapshot: QueueCapture | null = null;

  constructor(bounds: StoreBounds, rescuedAt = Number.POSITIVE_INFINITY, isDurable = true) {
    this.bounds = bounds;
    this.rescuedAt = rescuedAt;
    this.isDurable = isDurable;
    this.debt = new Debt(this.#pool);
    this.expiry = new Expiry(this);
    this.receivers = new Receivers(this);
    this.#beginParts();
  }

  get now(): number {
    return this.expiry.now;
  }
  hasQueue(uid: number): boolean {
    return this.queues.has(uid);
  }

  fold(value: number): void {
    this.mix(value, 0x27d4eb2f, 1);
  }
  mix(value: number, factor: number, addend: number): void {
    this.#fold = (Math.imul(this.#fold ^ value, factor) + addend) | 0;
  }

  markDirty(queue: Queue): void {
    this.assignment.markDirty(queue);
  }

  takeFold(): number {
    const fold = this.#fold;
    this.#fold = 0;
    return fold;
  }

  ticketDone({ node, incarnation, number }: Ticket): void {
    const owner = this.consumers.owners.get(node);
    if (owner?.incarnation === incarnation) owner.sink?.consumerCancelled(number);
  }

  create(identity: QueueIdentity, argumentsJson: string): Queue {
    const queue = new Queue(identity, argumentsJson, this.#pool, this.epoch, this);
    this.queues.set(queue.uid, queue);
    this.totals.begin(queue);
    this.lists.names.add(queue);
    return queue;
  }

  /** The queue, if it exists and is not being deleted. */
  openQueue(uid: number): Queue | undefined {
    const last = this.#lastOpened;
    if (last !== undefined && last.uid === uid && !last.sealed) return last;
    const queue = this.queues.get(uid);
    if (queue === undefined || queue.sealed) return undefined;
    this.#lastOpened = queue;
    return queue;
  }

  /** Replaces the queue's arguments. */
  configure(queue: Queue, argumentsJson: string): void {
    this.touch(queue);
    const { policy, terms: before } = queue;
    queue.configure(argumentsJson);
    // Before version 36, SQS gave each message the retention period as its own expiration, which would end before the raised period.
    const isRaised = queue.terms.isOfSqs && before.messageTtl >= 0 && queue.terms.messageTtl > before.messageTtl;
    if (isRaised && this.bounds.followsTtlChanges) {
      queue.expirations?.removeBefore(this.ledger.firstEntry);
      if (queue.expirations?.length === 0) queue.expirations = null;
    }
    if (policy !== null && queue.policy !== policy) this.messages.letters.retire(policy);
    this.expiry.begin(queue);
    if (this.bounds.keepsLimits) this.markDirty(queue);
  }

  /** The metadata has deleted the queue. */
  delete(queue: Queue): void {
    this.touch(queue);
    if (!queue.sealed) this.seal(queue);
    this.queues.delete(queue.uid);
    this.lists.names.delete(queue);
    this.pendingRemovals.delete(queue.uid);
  }

  /** Empties the queue and removes its consumers. The queue takes no more messages, and all that it had becomes debt. */
  seal(queue: Queue): void {
    this.touch(queue);
    queue.sealed = true;
    for (const consumer of queue.attachedSorted()) {
      const { leases, owner } = consumer;
      this.debt.addLeases(leases);
      if (consumer.waiting) queue.park(consumer);
      if (consumer.reserving) queue.endReserving(consumer);
      if (consumer.mode === ConsumerMode.active) {
        this.selections.delete(consumer);
        owner.sink?.consumerCancelled(consumer.number);
      }
      this.consumers.forget(consumer);
    }
    for (const leases of queue.leaving ?? []) this.debt.addLeases(leases);
    queue.leaving = null;
    if (queue.timed !== null) this.debt.addSchedule(queue.timed.takeRows());
    this.receivers.drop(queue);
    this.ledger.remove(queue, this.ledger.deletion, queue.unsettled + purge(queue, this.debt, this.bounds));
    for (const { index, ordinal, bytes } of queue.wills?.rows() ?? []) queue.fifo.push(index, ordinal, bytes);
    this.debt.addFifo(queue.fifo);
    queue.wills = queue.receipts = queue.listPlaces = null;
    this.expiry.end(queue);
    if (queue.policy !== null) this.messages.letters.retire(queue.policy);
    queue.policy = null;
    this.messages.letters.endForwards(queue.uid);
    if (queue.redrive?.state === 'running') this.messages.letters.retire(queue.redrive.policy);
    queue.redrive = null;
    queue.consumers = 0;
    queue.prioritised = 0;
    queue.reserved = 0;
    queue.exclusive = null;
    queue.single = null;
    queue.unsettled = 0;
    queue.bytes = 0;
  }

  /** Seals the queue, and marks it for deletion from the metadata. */
  sealForRemoval(queue: Queue): void {
    this.seal(queue);
    this.pendingRemovals.add(queue.uid);
  }

  /** Drops all ready messages, including returned ones, and the delayed ones. Returns their number. The timeout of a list ends too. */
  purge(queue: Queue, reason: Removal = Removal.purged): number {
    this.touch(queue);
    queue.listExpiresAt = 0;
    const count = purge(queue, this.debt, this.bounds);
    this.ledger.remove(queue, reason, count);
    return count;
  }

  /** The queue counts as used, and stays until its next consumer leaves. A grace period still holds for `x-expires`. */
  cancelAutoDelete(queue: Queue): void {
    this.touch(queue);
    queue.isAbandoned = false;
    this.disuse.track(queue);
    this.expiry.noteUse(queue);
  }

  /** Drops the dead letters that wait for their targets. Returns their number. */
  purgeDeadLetters(queue: Queue): number {
    const { policy } = queue;
    if (policy === null || policy.kept === 0) return 0;
    this.touch(queue);
    this.ledger.remove(queue, Removal.purged, policy.kept);
    queue.policy = this.messages.letters.purge(policy);
    return policy.kept;
  }

  /** Drops the messages that are leased for a time. Returns their number. */
  dropReceived(queue: Queue): number {
    const { timed, groups } = queue;
    if (timed === null) return 0;
    this.touch(queue);
    const { length } = timed;
    if (groups !== null) for (const { index, ordinal } of timed.messages()) groups.settle(index, ordinal);
    this.ledger.remove(queue, Removal.purged, length);
    queue.unsettled -= length;
    queue.bytes -= timed.bytes;
    this.debt.addSchedule(timed.takeRows());
    this.receivers.drop(queue);
    return length;
  }

  /** True if later entries must continue unfinished work. */
  get hasWork(): boolean {
    const { debt, messages, settlements, assignment, prepared } = this;
    return debt.length > 0 || messages.outbox.debt > 0 || settlements.hasWork || assignment.hasWork || prepared.hasWork;
  }

  /** Messages that the last entry returned, assigned and dropped in steps. */
  get work(): number {
    const { settlements, assignment, drops, expiry, lists, prepared } = this;
    return settlements.work + assignment.work + drops.work + this.#workedOff + expiry.work + lists.work + prepared.work;
  }

  /** An entry begins: resets the limits per entry, and does the work that is due by its stamp. */
  begin({ index, term, stamp }: Pick<AppliedEntry, 'index' | 'term' | 'stamp'>): void {
    this.entry = index;
    this.#elapsed = Math.max(1, stamp - this.expiry.now);
    this.#beginParts();
    this.disuse.begin(stamp, this.receivers.isNewTerm(term));
    this.expiry.advance(stamp);
    if (this.bounds.hasWorkFeatures) this.receivers.begin(term);
    this.messages.begin();
  }

  #beginParts(): void {
    this.settlements.begin();
    this.assignment.begin();
    this.drops.begin();
    this.lists.begin();
  }

  /** The part of a limit that this entry may use: less if it follows the previous one closely. */
  allowed(perEntryMax: number): number {
    return Math.min(perEntryMax, this.bounds.workPerMillisecond * this.#elapsed);
  }

  /** Continues unfinished work, as far as one entry may. */
  workOff(): void {
    this.settlements.returnLeaving();
    this.receivers.expire();
    const dropsMax = this.allowed(this.bounds.debtPerEntryMax);
    this.#workedOff = this.debt.workOff(dropsMax, this.messages) + this.messages.workOff(dropsMax);
    this.assignment.assign();
    this.receivers.endReceives();
  }

  takeBack(policy: Policy, index: number, ordinal: number, bytes: number): boolean {
    return takeBack(this, policy, index, ordinal, bytes);
  }

  continueRedrive(queue: Queue, redrive: Redrive): void {
    continueRedrive(this, queue, redrive);
  }

  /** True if no message is in the queue or can come back to it, and nobody waits for one. */
  isVacant(queue: Queue): boolean {
    const { uid, ready, unsettled, consumers, delays, repeats, policy } = queue;
    const underway = this.messages.letters.departingFrom(uid) + (policy?.kept ?? 0);
    return (
      ready + unsettled + consumers + underway === 0 &&
      delays === null &&
      repeats === null &&
      !this.lists.isAwaited(queue)
    );
  }

  takeRetainedDue(queue: Queue): void {
    takeRetainedDue(this, queue);
  }

  /** A pipe of the node has ended. */
  endPipe(node: number, incarnation: number): void {
    const keepers = [...this.queues.values()].filter(({ wills }) => wills !== null);
    for (const queue of keepers.sort((a, b) => a.uid - b.uid)) orphanWills(this, queue, node);
    this.messages.parts.drop(node);
    this.messages.tickets.end(node);
    this.prepared.endPipe(node);
    for (const client of this.lists.clients.of(node)) this.lists.end(client);
    this.consumers.endOwner(node);
    this.endIncarnations(node, incarnation);
  }

  /** Removes everything that depends on a node's incarnations up to `incarnation`, which have ended. */
  endIncarnations(node: number, incarnation: number): void {
    this.consumers.suspicions.end(node, incarnation);
    this.messages.endIncarnations(node, incarnation);
  }

  /** Call this before a queue, its consumers or their leases change: snapshots in progress and the totals need the earlier state. */
  touch(queue: Queue): void {
    if (queue.isInTotals) this.totals.exclude(queue);
    if (queue.selecting !== null) this.selections.changed.add(queue);
    if (queue.epoch !== this.epoch) this.#capture(queue);
  }

  /** True while queues must be captured before they change. */
  get isCaptured(): boolean {
    return this.#snapshot !== null;
  }

  /** From now on queues are captured for this snapshot before they change. An earlier snapshot is closed. */
  beginSnapshot(snapshot: QueueCapture): void {
    this.#snapshot?.close();
    this.#snapshot = snapshot;
    this.#pool.imaged = true;
    this.epoch++;
  }

  endSnapshot(snapshot: QueueCapture): void {
    if (this.#snapshot !== snapshot) return;
    this.#snapshot = null;
    this.#pool.imaged = false;
  }

  restoreWork(leaving: readonly number[], unserved: readonly number[]): void {
    for (const uid of leaving) this.settlements.restoreLeaving(this.queues.get(uid)!);
    for (const uid of unserved) this.markDirty(this.queues.get(uid)!);
  }

  #capture(queue: Queue): void {
    queue.epoch = this.epoch;
    if (this.#snapshot !== null) queue.image = this.#snapshot.capture(queue);
  }
}
