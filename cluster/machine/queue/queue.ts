// One queue and its consumers: ready messages, leases, and the next consumer to serve. Only state; `store.ts` and its parts have the rules. PURE.
//
// Invariants:
//   - A consumer is in its queue's waiting list exactly while it is active, has credit, is not suspended and has no selector.
//   - Between two commands, no queue has both a ready message and a waiting consumer, except while assignment is held back: see `leaving`, and the
//     work that is left for later entries.
//   - `unsettled` is the sum of its consumers' unsettled leases, of those in `timed` and `leaving`, and of its popped elements; `bytes` covers ready and unsettled messages.
//   - A sealed queue is empty and has no consumers; it waits for its deletion from the metadata.

import type { RemovalCounts } from '../balance.ts';
import type { Sections } from '../images.ts';
import type { PipeSink } from '../machine.ts';
import { Policy } from '../messages/letters.ts';
import { Delays } from './delays.ts';
import type { Elements } from './elements.ts';
import type { Expirations } from './expirations.ts';
import { type ChunkPool, Fifo, type WaitingMessage } from './fifo.ts';
import type { LastValues } from './last-values.ts';
import { Leases } from './leases.ts';
import { Line } from './line.ts';
import type { ListPlaces } from './list-places.ts';
import { MessageGroups, type ReturnedMessage } from './message-groups.ts';
import { foremost, Ranks } from './ranks.ts';
import type { Redrive } from './redrive.ts';
import type { Repeats } from './repeats.ts';
import { type Bounded, isReturnedFirst, mergeReturned, Returned } from './returned.ts';
import type { Selecting } from './selecting.ts';
import type { Stamps } from './stamps.ts';
import { priorityIn, redeliveredBit, standingOf } from './standing.ts';
import { parseArguments, type QueueTerms } from './terms.ts';
import type { TimedLeases } from './timed-leases.ts';
import type { Wills } from './wills.ts';

export const ConsumerMode = {
  /** Gets messages while it has credit. */
  active: 0,
  /** Cancelled: gets no more messages, but may still settle its leases. Removed with its last lease. */
  draining: 1,
  /** Stands for the `get` commands of one channel and queue: gets only what it requests. */
  polled: 2,
} as const;
export type ConsumerMode = (typeof ConsumerMode)[keyof typeof ConsumerMode];

/** The consumers of one pipe, which is an open incarnation of a node. `sink` is set if this node observes the pipe. */
export interface Owner {
  readonly node: number;
  readonly incarnation: number;
  readonly consumers: Map<number, Consumer>;
  sink: PipeSink | null;
  /** The node is suspected, so its consumers get no messages. */
  suspended: boolean;
}

export interface ConsumerOptions {
  readonly number: number;
  readonly mode: ConsumerMode;
  readonly priority: number;
  readonly flags: number;
  readonly tag: string;
  readonly unsettledMax: number;
  readonly grantedTo: number;
  /** How long a receiver's messages are leased (`receivers.ts`). */
  readonly leaseMilliseconds?: number;
  /** The receiver's number. */
  readonly receiver?: number;
  readonly selector?: string | undefined;
}

export class Consumer {
  /** The owner and the number change only if the consumer outlives its client, for a prepared transaction. */
  owner: Owner;
  readonly queue: Queue;
  number: number;
  readonly priority: number;
  readonly flags: number;
  readonly tag: string;
  mode: ConsumerMode;
  unsettledMax: number;
  grantedTo: number;
  leases = new Leases();
  /** How long a receiver's messages are leased; 0: the consumer is no receiver. */
  readonly leaseMilliseconds: number;
  readonly receiver: number;
  /** The consumer gets only what the shard's leader finds by this text (`selecting.ts`); null: it gets any message. */
  readonly selector: string | null;
  /** Only with a selector: the entry that has added the consumer, or the last one in which it has returned a message. */
  changedAt = 0;
  /** The consumer's place in `queue.attached`; -1 once it was removed from its owner and queue. */
  place = -1;
  /**
   * Messages that the consumer may be leased beyond `unsettledMax`, while no consumer may have them at once. Its node delivers them without waiting.
   */
  reserveMax = 0;
  /** How many of the consumer's leases `queue.reserved` counts. */
  reserved = 0;
  /** True while the consumer is in the waiting list. */
  waiting = false;
  /** True while the consumer is in the line of those whose reserve has room. */
  reserving = false;
  /** The previous consumer in the waiting list, or in the line of those whose reserve has room. */
  previous: Consumer | null = null;
  /** The next consumer in the waiting list, or in the line of those whose reserve has room. */
  next: Consumer | null = null;

  constructor(owner: Owner, queue: Queue, options: ConsumerOptions) {
    this.owner = owner;
    this.queue = queue;
    this.number = options.number;
    this.mode = options.mode;
    this.priority = options.priority;
    this.flags = options.flags;
    this.tag = options.tag;
    this.unsettledMax = options.unsettledMax;
    this.grantedTo = options.grantedTo;
    this.leaseMilliseconds = options.leaseMilliseconds ?? 0;
    this.receiver = options.receiver ?? 0;
    this.selector = options.selector ?? null;
  }

  get gone(): boolean {
    return this.place < 0;
  }

  /** True if the consumer belongs in the waiting list. */
  get mayWait(): boolean {
    return this.isServed && this.hasCredit && this.selector === null;
  }

  /** True if the consumer gets messages, as far as its credit allows. */
  get isServed(): boolean {
    return this.mode === ConsumerMode.active && !this.owner.suspended;
  }

  get hasCredit(): boolean {
    const { leases, unsettledMax } = this;
    return leases.next <= this.grantedTo && (unsettledMax === 0 || leases.unsettled < unsettledMax);
  }

  /** True if the consumer belongs in the line of those whose reserve has room. */
  get mayReserve(): boolean {
    const { leases, unsettledMax, reserveMax } = this;
    if (reserveMax === 0 || unsettledMax === 0 || !this.isServed) return false;
    const { unsettled, next } = leases;
    return unsettled >= unsettledMax && unsettled < unsettledMax + reserveMax && next <= this.grantedTo;
  }
}

/** Ready messages without a group. Each of these tells about its first message, and can remove it. */
export type UngroupedFront = Fifo | Ranks | Returned | Delays | Elements;
/** A structure with ready messages. The present message of `MessageGroups` need not be its first one. */
export type Front = UngroupedFront | MessageGroups<Consumer>;

/** Waiting consumers of one priority; the head is served first. */
interface Level {
  readonly priority: number;
  readonly line: Line<Consumer>;
}

/** The properties that the metadata gives to a new queue. */
export interface QueueIdentity {
  readonly uid: number;
  readonly vhost: string;
  readonly name: string;
  readonly autoDelete: boolean;
}

/** A captured queue. Its arguments are separate, because how they are written depends on the queues before it. */
export interface QueueImage {
  readonly arguments: string;
  readonly sections: Sections;
}

export class Queue {
  readonly uid: number;
  readonly vhost: string;
  readonly name: string;
  readonly autoDelete: boolean;
  /** The queue's resolved arguments as JSON. */
  arguments: string;
  /** What the queue's arguments mean in this version of the machine. */
  terms: QueueTerms;
  /** Where the queue's dead letters go; null: its dead messages are dropped. */
  policy: Policy | null;
  /** When the queue's messages arrived; null if they do not expire. */
  stamps: Stamps | null = null;
  /** Expiration times that publishers gave to the queue's messages; null if there are none. */
  expirations: Expirations | null = null;
  /** Delayed messages, also those that are due by now; null if there are none. */
  delays: Delays | null = null;
  /** The deduplication ids of the queue's latest messages; null if none counts. */
  repeats: Repeats | null = null;
  /** The latest message of each routing key, in none of the queue's counts; null if there are none. */
  lastValues: LastValues | null = null;
  /** Null if there are none. */
  wills: Wills | null = null;
  /** Checksums of what the client of the queue's session has published and not released, by its numbers (`shard/sessions.ts`); null if there are none. */
  receipts: Map<number, number> | null = null;
  /** The redrive of the queue's messages, running or the last one; null if there was none. */
  redrive: Redrive | null = null;
  /** The shard's uptime (`disuse.ts`) at which a consumer or a `get` last used the queue. Updated only if the queue expires. */
  lastUsed = 0;
  /** The uptime until which the queue stays, for a consumer that an outage has ended or for its dead letters; 0: it waits for nothing. */
  graceUntil = 0;
  /** True if the queue has lost its last consumer, and auto-delete will delete it at `graceUntil`. */
  isAbandoned = false;
  /** The stamp at which the queue is deleted if it is empty and unused; 0: never. */
  idleAt = 0;
  /** The stamp at which the queue must be checked; Infinity: never. */
  due = Number.POSITIVE_INFINITY;
  /** The queue's place among the queues with a due time. */
  duePlace = -1;
  readonly fifo: Fifo;
  /** The messages that an operation on lists has pushed or seen (`lists/ends.ts`); null if there are none. */
  list: Elements | null = null;
  /** Where the messages that consumers hold belong in `list`; null if none has a place there. */
  listPlaces: ListPlaces | null = null;
  /** The stamp at which the list is emptied (`lists/timeouts.ts`); 0: never. */
  listExpiresAt = 0;
  /** Which `ListEnd` is the front; 0: that is open, since a publish found the queue empty; 3: still open after a read. */
  frontEnd = 0;
  /** The last front that a push or a pop has decided; 0: none. */
  usualFrontEnd = 0;
  /** True once a Redis client has tried to pop or move an element, even if the queue was empty. */
  isPolled = false;
  /** True if `list` has got messages of other protocols since a push last found the queue empty. */
  isSharedList = false;
  /** True if a client has read the list with its oldest element on the left, and may not know which front was decided afterwards. */
  isReadUndecided = false;
  /** Messages of other priorities than the usual one, which `fifo` and `returned` hold; null if there are none. */
  ranks: Ranks | null = null;
  /** Returned messages of the usual priority. Created when the first one returns. */
  returned: Returned | null = null;
  /** Messages of ordered groups, also unsettled and delayed ones; null if there were none. Other structures hold the rest. */
  groups: MessageGroups<Consumer> | null = null;
  /**
   * Leases of removed consumers that were too many to return at once. They return in steps. Until then the queue assigns no messages, because the
   * returning ones come before the ready ones.
   */
  leaving: Leases[] | null = null;
  /** Messages that are leased for a time, to no consumer; null if there are none. */
  timed: TimedLeases | null = null;
  /** Every consumer of this queue, including cancelled ones with leases. */
  readonly attached: Consumer[] = [];
  /** The active consumers with a selector; null if there are none. */
  selecting: Selecting<Consumer> | null = null;
  /** Number of active consumers. */
  consumers = 0;
  /** Number of active consumers with another priority than 0. */
  prioritised = 0;
  exclusive: Consumer | null = null;
  /** The active consumer of a queue with a single one, set when it gets its first message. */
  single: Consumer | null = null;
  unsettled = 0;
  /** Unsettled messages in the reserves of consumers: no client has them yet, so people see them as ready. */
  reserved = 0;
  /** No reserve is filled until the queue is served at this stamp or later; 0: there is no pause. */
  reservesPausedUntil = 0;
  bytes = 0;
  /** The counters of the message balance. Only `Ledger` changes them. */
  received = 0;
  removed: RemovalCounts | null = null;
  sealed = false;
  /** `Totals` has this queue's numbers. */
  isInTotals = false;
  /** True while the queue is in the list of those to serve after this command. */
  dirty = false;
  /** The message enqueued last, so that a message that names the queue twice is added once. */
  lastIndex = 0;
  lastOrdinal = 0;
  /** The last snapshot (`QueueStore.epoch`) that has captured this queue. */
  epoch: number;
  /** The captured queue, until the snapshot has written it. */
  image: QueueImage | null = null;
  /** Waiting consumers by priority, highest first. Empty levels are removed. */
  readonly #levels: Level[] = [];
  /** Consumers whose reserve has room, in the order of service. */
  readonly #reserving = new Line<Consumer>();
  readonly #pool: ChunkPool;
  readonly #store: Bounded;

  constructor(
    { uid, vhost, name, autoDelete }: QueueIdentity,
    argumentsJson: string,
    pool: ChunkPool,
    epoch: number,
    store: Bounded,
  ) {
    this.#store = store;
    this.uid = uid;
    this.epoch = epoch;
    this.vhost = vhost;
    this.name = name;
    this.autoDelete = autoDelete;
    const { json, terms } = parseArguments(argumentsJson);
    this.arguments = json;
    this.terms = terms;
    this.policy = this.#policy();
    this.#pool = pool;
    this.fifo = new Fifo(pool);
  }

  /** Replaces the arguments. */
  configure(argumentsJson: string): void {
    const { deadLetterExchange, deadLetterRoutingKey, rankUsual } = this.terms;
    const { json, terms } = parseArguments(argumentsJson);
    this.arguments = json;
    this.terms = terms;
    const isSame =
      this.terms.deadLetterExchange === deadLetterExchange && this.terms.deadLetterRoutingKey === deadLetterRoutingKey;
    if (!isSame) this.policy = this.#policy();
    if (!this.terms.singleActive) this.single = null;
    if (terms.rankUsual !== rankUsual) this.selecting?.noteReordered();
  }

  get hasFallback(): boolean {
    return (
      this.prioritised > 0 && this.attached.some(({ mode, priority }) => mode === ConsumerMode.active && priority < 0)
    );
  }

  get hasOnlyFallbacks(): boolean {
    if (this.consumers === 0 || this.prioritised + (this.selecting?.consumers ?? 0) < this.consumers) return false;
    return this.attached.every((one) => one.mode !== ConsumerMode.active || one.priority < 0 || one.selector !== null);
  }

  /** True if active consumers are left, besides receivers. */
  get hasSubscribers(): boolean {
    return (
      this.consumers > 0 && this.attached.some(({ mode, receiver }) => mode === ConsumerMode.active && receiver === 0)
    );
  }

  /** True if the queue has messages of groups. (Whether `groups` is null depends on the queue's history.) */
  get isGrouped(): boolean {
    return this.groups !== null && this.groups.size > 0;
  }

  /** True if messages without a group keep their priorities beside groups. */
  get ranksUngrouped(): boolean {
    return this.terms.ranksUngrouped || this.#store.bounds.ranksUngrouped === true;
  }

  /** True if ready messages may wait for another message to leave the queue, not only for a consumer. */
  get isBlocked(): boolean {
    return this.isGrouped || this.fillsReserve;
  }

  /** True if a ready message belongs in a consumer's reserve. */
  get fillsReserve(): boolean {
    return this.hasReserves && this.ready > 0 && this.nextReserving() !== null;
  }

  /** True if a consumer's reserve has room. */
  get hasReserves(): boolean {
    return this.#reserving.head !== null;
  }

  /** Unsettled messages that return in steps. */
  get returning(): number {
    return this.leaving === null ? 0 : this.leaving.reduce((sum, leases) => sum + leases.unsettled, 0);
  }

  get ready(): number {
    return this.groups === null ? this.ungrouped : this.ungrouped + this.groups.length;
  }

  /** All messages in the queue: ready, unsettled and delayed ones, and last values. */
  get stored(): number {
    return this.ready + this.unsettled + (this.delays?.waiting ?? 0) + (this.lastValues?.size ?? 0);
  }

  /** Number of ready messages without a group. */
  get ungrouped(): number {
    const { fifo, ranks, returned, delays, list } = this;
    const usual = fifo.length + (list === null ? 0 : list.length) + (delays === null ? 0 : delays.length);
    return usual + (returned === null ? 0 : returned.length) + (ranks === null ? 0 : ranks.length);
  }

  /** True if all ready messages are in `fifo`, which is the usual case. */
  get isPlain(): boolean {
    const { returned } = this;
    const isFirst = this.groups === null && this.ranks === null && this.delays === null && this.list === null;
    return isFirst && (returned === null || returned.length === 0);
  }

  /** The structure with the first ready message: the highest priority comes first, and within one priority returned messages (`isReturnedFirst`). */
  get front(): Front {
    const { groups } = this;
    if (groups === null || groups.length === 0) return this.ungroupedFront;
    groups.seekFirst();
    return this.#earlier(groups);
  }

  /** The structure with the first ready message that has no group. It may be empty. */
  get ungroupedFront(): UngroupedFront {
    const { fifo, ranks, returned, list } = this;
    const delays = this.delays === null || this.delays.length === 0 ? null : this.delays;
    const hasReturned = returned !== null && returned.length > 0;
    const hasUsual = hasReturned || fifo.length > 0 || delays !== null || list !== null;
    if (ranks !== null && (!hasUsual || ranks.highest > this.terms.rankUsual)) return ranks;
    if (hasReturned && (list !== null || isReturnedFirst(returned, fifo, this.#store))) return returned;
    if (list !== null) return list;
    return delays !== null && (fifo.length === 0 || delays.entry <= fifo.index) ? delays : fifo;
  }

  /**
   * The structure with the first message that this consumer may have; null if there is none. Without a consumer: what any new one may have.
   * `fillsFromOneGroup`: a receiver first gets the rest of the groups that its receive has.
   */
  frontFor(consumer: Consumer | null, fillsFromOneGroup = false): Front | null {
    const { groups } = this;
    if (fillsFromOneGroup && consumer !== null && consumer.receiver > 0 && groups?.seekOwn(consumer)) return groups;
    if (groups?.seekFor(consumer)) return this.#earlier(groups);
    return this.ungrouped > 0 ? this.ungroupedFront : null;
  }

  /** The structure whose present message comes first: this one, or that of the messages without a group. */
  #earlier(groups: MessageGroups<Consumer>): Front {
    if (this.ungrouped === 0) return groups;
    const front = this.ungroupedFront;
    if (front === this.ranks && this.ranksUngrouped) return front.highest > this.terms.rankUsual ? front : groups;
    // A delayed message has the place of those that arrived when it became due.
    const isFirst = front instanceof Delays ? front.entry <= groups.index : isEarlier(front, groups);
    return isFirst ? front : groups;
  }

  /** The ready messages in the order of delivery; with groups, of arrival. Nothing is removed, and nothing may change during the iteration. */
  *waitingMessages(): Generator<WaitingMessage> {
    const { ranks, terms } = this;
    if (ranks !== null) yield* ranks.places(terms.rankUsual, true);
    const grouped = this.groups?.places();
    let next = grouped?.next().value;
    for (const message of this.#usualMessages()) {
      for (; next !== undefined && isEarlier(next, message); next = grouped!.next().value) yield next;
      yield message;
    }
    for (; next !== undefined; next = grouped!.next().value) yield next;
    if (ranks !== null) yield* ranks.places(terms.rankUsual, false);
  }

  /** The messages of the usual priority that have no group. */
  *#usualMessages(): Generator<WaitingMessage> {
    const { fifo, returned, delays, list } = this;
    const fresh = delays === null ? fifo.places() : delays.merge(fifo.places());
    if (returned !== null && list === null) return yield* mergeReturned(returned, fifo, fresh, this.#store);
    if (returned !== null) yield* returned.places();
    if (list !== null) yield* list.places();
    yield* fresh;
  }

  /** Removes the first ready message, which must be in `front`. */
  shift(front: Front): void {
    front.shift();
    if (front === this.ranks && front.length === 0) this.ranks = null;
    if (front === this.list && front.length === 0) this.list = null;
    if (front === this.delays && front.isEmpty) this.delays = null;
  }

  /** Adds a ready message. `group`: the hash of its group's name, 0 if it has none. */
  push(index: number, ordinal: number, bytes: number, priority: number, group = 0): void {
    if (group > 0) this.#grouping.push(index, ordinal, bytes, group, standingOf(priority));
    else if (priority === this.terms.rankUsual) this.fifo.push(index, ordinal, bytes);
    else (this.ranks ?? this.addRanks()).push(priority, index, ordinal, bytes);
  }

  /** Adds a message of a group that goes to this consumer at once. */
  pushOut(index: number, ordinal: number, bytes: number, group: number, consumer: Consumer): void {
    this.#grouping.pushOut(index, ordinal, bytes, group, consumer);
  }

  get #grouping(): MessageGroups<Consumer> {
    this.groups ??= new MessageGroups(this);
    return this.groups;
  }

  /** As `push`, for a message of a backup that a consumer had. */
  pushReturned(index: number, ordinal: number, bytes: number, priority: number, group: number): void {
    if (group > 0) this.#grouping.push(index, ordinal, bytes, group, standingOf(priority), redeliveredBit);
    else this.giveBack(index, ordinal, bytes, redeliveredBit, standingOf(priority));
  }

  /** Adds a new message that is not ready before its time. `group`: as for `push`. `history`: only of a message of a backup. */
  delay(
    time: number,
    index: number,
    ordinal: number,
    bytes: number,
    priority: number,
    group: number,
    history = 0,
  ): void {
    this.bytes += bytes;
    this.delays ??= new Delays();
    if (group > 0) this.#grouping.pushDelayed(index, ordinal, bytes, group);
    if (priority === this.terms.rankUsual && group + history === 0) this.delays.push(time, index, ordinal, bytes);
    else this.delays.pushOther(time, index, ordinal, bytes, history, standingOf(priority));
  }

  /** Creates the structure for other priorities than the usual one. A message must be added at once. */
  addRanks(): Ranks {
    this.ranks = new Ranks(this.#pool, this.#store);
    return this.ranks;
  }

  /** Bytes of the ready and the delayed messages. */
  get readyBytes(): number {
    const { fifo, ranks, returned, delays, groups } = this;
    const usual =
      fifo.totalBytes +
      (this.list?.totalBytes ?? 0) +
      (delays === null ? 0 : delays.totalBytes) +
      (groups === null ? 0 : groups.totalBytes);
    return usual + (returned === null ? 0 : returned.totalBytes) + (ranks === null ? 0 : ranks.totalBytes);
  }

  /**
   * True if the queue must refuse a message of this size, or as many messages with this size together. Kept dead letters that still wait for their
   * targets count too: a queue that cannot send them fills up.
   */
  refuses(bytes: number, messages = 1): boolean {
    if (!this.terms.isLimited || this.terms.overflow === 'drop-head') return false;
    const { policy, reserved } = this;
    return policy === null
      ? this.#isOver(reserved + messages, bytes)
      : this.#isOver(policy.kept + reserved + messages, policy.keptBytes + bytes);
  }

  /**
   * True if the queue has too many messages, delayed ones included, and drops the first ones. A queue that refuses publishes drops none, even if
   * returned messages exceed its limit.
   */
  get isTooLong(): boolean {
    return this.terms.isLimited && this.terms.overflow === 'drop-head' && this.#isOver(0, 0);
  }

  #isOver(messages: number, bytes: number): boolean {
    const { lengthMax, bytesMax } = this.terms;
    if (bytesMax >= 0 && this.readyBytes + bytes > bytesMax) return true;
    return lengthMax >= 0 && this.ready + (this.delays?.waiting ?? 0) + messages > lengthMax;
  }

  /** A message returns. If it was delivered before machine version 5, its priority is unknown: in a queue with priorities it then comes first. */
  giveBack(index: number, ordinal: number, bytes: number, history: number, standing: number): void {
    if (this.groups?.giveBack(index, ordinal, history, standing)) return this.noteReady(index, ordinal);
    const { rankUsual, priorityMax } = this.terms;
    const known = priorityIn(standing);
    const priority = known >= 0 ? known : priorityMax > 0 ? foremost : rankUsual;
    this.noteReady(index, ordinal, priority);
    if (priority === rankUsual) {
      this.returned ??= new Returned();
      this.returned.push(index, ordinal, bytes, history, standing);
    } else (this.ranks ?? this.addRanks()).giveBack(priority, index, ordinal, bytes, history, standing);
  }

  /** The queue is empty, so the next push or pop decides its front again, and the list's timeout has ended. */
  reopenFront(): void {
    this.frontEnd = 0;
    this.isReadUndecided = false;
    this.listExpiresAt = 0;
  }

  /** Call this when a message becomes ready otherwise than by `push`: selectors may have passed its place. */
  noteReady(index: number, ordinal: number, priority = this.terms.rankUsual): void {
    this.selecting?.noteReady(index, ordinal, priority);
  }

  /** Finds a message that was returned and is ready, and removes it if `isTaken`. Null if there is none. */
  findReturned(index: number, ordinal: number, isTaken: boolean): ReturnedMessage | null {
    return this.groups?.findReturned(index, ordinal, isTaken) ?? this.findUngroupedReturned(index, ordinal, isTaken);
  }

  findUngroupedReturned(index: number, ordinal: number, isTaken: boolean): ReturnedMessage | null {
    const found = this.returned?.find(index, ordinal) ?? null;
    if (found !== null && isTaken) this.returned!.remove(found);
    if (found !== null || this.ranks === null) return found;
    const ranked = this.ranks.findReturned(index, ordinal, isTaken);
    if (this.ranks.length === 0) this.ranks = null;
    return ranked;
  }

  /** Restores the returned messages that a snapshot stores apart from the ranks. Before machine version 5 these are all returned messages. */
  takeReturned(returned: Returned, keepsRanks: boolean): void {
    if (keepsRanks || this.terms.priorityMax === 0) this.returned = returned;
    else (this.ranks ?? this.addRanks()).addForemost(returned);
  }

  attach(consumer: Consumer): void {
    consumer.place = this.attached.length;
    this.attached.push(consumer);
  }

  detach(consumer: Consumer): void {
    const last = this.attached.pop()!;
    if (last !== consumer) {
      this.attached[consumer.place] = last;
      last.place = consumer.place;
    }
    consumer.place = -1;
  }

  /** The next consumer to serve, or null. */
  nextWaiting(): Consumer | null {
    const first = this.#levels.length === 0 ? null : this.#levels[0]!.line.head;
    const { single } = this;
    if (single === null || first === single) return first;
    // A consumer of a higher priority takes over once the active one has no unsettled messages.
    if (first !== null && first.priority > single.priority) return single.leases.unsettled === 0 ? first : null;
    return single.waiting ? single : null;
  }

  /**
   * The consumer whose reserve gets the next message, unless a consumer may have it at once. Reserves stay empty while messages or consumers of
   * several priorities wait, and in queues with ordered groups: what comes first there is decided when a consumer has room.
   */
  nextReserving(): Consumer | null {
    const { head } = this.#reserving;
    if (head === null || this.ranks !== null || this.leaving !== null || this.prioritised > 0 || this.isGrouped)
      return null;
    // Operations on a list would wait for its reserves. Before machine version 24 these also return in the order of the log.
    if (this.reservesPausedUntil > 0 || this.frontEnd !== 0) return null;
    const { single } = this;
    return single === null ? head : single.reserving ? single : null;
  }

  /** The consumer for a message that has just arrived; null if none waits for it, or if other messages come first. `group`: as for `push`. */
  nextForNew(group: number): Consumer | null {
    const consumer = this.nextWaiting();
    if (consumer === null || this.leaving !== null || this.ungrouped > 0) return null;
    const { groups } = this;
    if (groups === null) return consumer;
    if (groups.hasFree || groups.awaiting !== null) return null;
    return group === 0 ? consumer : groups.recipientOf(group, consumer);
  }

  /**
   * The consumer that is served next; null if none waits for a message that it may have. There must be a ready message. All take turns. Only if no
   * message is free for everybody, those come first whose own groups go on.
   */
  nextServed(): Consumer | null {
    const consumer = this.nextWaiting();
    const { groups } = this;
    if (consumer === null || groups === null || this.ungrouped > 0 || groups.hasFree) return consumer;
    return groups.awaiting;
  }

  /** Puts an active consumer with credit behind all others of its priority. */
  wait(consumer: Consumer): void {
    let at = 0;
    while (at < this.#levels.length && this.#levels[at]!.priority > consumer.priority) at++;
    let level = this.#levels[at];
    if (level === undefined || level.priority !== consumer.priority) {
      level = { priority: consumer.priority, line: new Line() };
      this.#levels.splice(at, 0, level);
    }
    consumer.waiting = true;
    level.line.push(consumer);
    this.groups?.noteWaiting(consumer);
  }

  /** Removes a consumer from the waiting list. */
  park(consumer: Consumer): void {
    const at = this.#levels.findIndex((level) => level.priority === consumer.priority);
    const { line } = this.#levels[at]!;
    line.remove(consumer);
    consumer.waiting = false;
    if (line.head === null) this.#levels.splice(at, 1);
    this.groups?.noteWaiting(consumer);
  }

  /** The consumer was served and still has credit: it moves behind the others of its priority, unless it was served before its turn. */
  rotate(consumer: Consumer): void {
    const { line } = this.#levels[0]!;
    if (consumer === line.head) line.rotate();
  }

  /** Counts what is in the consumer's reserve. Call this after its leases or limits have changed. */
  countReserve(consumer: Consumer): void {
    const { leases, unsettledMax, reserveMax, reserved } = consumer;
    const over = unsettledMax === 0 ? 0 : Math.max(0, leases.unsettled - unsettledMax);
    consumer.reserved = Math.min(over, reserveMax);
    this.reserved += consumer.reserved - reserved;
  }

  /** Puts a consumer with room in its reserve behind the others, or removes it. */
  reserve(consumer: Consumer): void {
    consumer.reserving = true;
    this.#reserving.push(consumer);
  }
  endReserving(consumer: Consumer): void {
    consumer.reserving = false;
    this.#reserving.remove(consumer);
  }

  /** Waiting consumers in the order of service, each once. */
  *waitingOrder(): Generator<Consumer> {
    for (const { line } of this.#levels) yield* line;
  }

  /** Consumers whose reserve has room, in the order of service. */
  reservingOrder(): Iterable<Consumer> {
    return this.#reserving;
  }

  #policy(): Policy | null {
    const { uid, vhost, name, terms } = this;
    const { deadLetterExchange: exchange, deadLetterRoutingKey: routingKey } = terms;
    return exchange === null ? null : new Policy({ uid, vhost, queueName: name, exchange, routingKey, kind: 'dead' });
  }

  /** All consumers by (node, number), an order that does not depend on history. */
  attachedSorted(): Consumer[] {
    return [...this.attached].sort((a, b) => a.owner.node - b.owner.node || a.number - b.number);
  }
}

/** A message's place in the log. */
export interface Place {
  readonly index: number;
  readonly ordinal: number;
}

export const isEarlier = (a: Place, b: Place): boolean =>
  a.index === b.index ? a.ordinal < b.ordinal : a.index < b.index;
