// Writes snapshots of a shard while further entries are applied, and restores them. PURE.
//
// Equal states give equal bytes, whatever their history and whatever happens during the writing: order and form follow only from the state at the
// beginning of the snapshot.
//
//   what the machine gives (`before`) | suspicions | number of queues
//   queues by uid: uid, arguments | flags, name, times, expirations | list | fifo, ranks | returned | leaving | from machine version 7 on: `features.ts`
//     | consumers by (node, number), with leases | waiting order | from machine version 8 on: order of the reserves with room
//     before machine version 5: no standings, ranks are fifos only, and what came back is all in `returned`
//   pending removals, ascending | queues with work left | debt | letters, outbox, inbox, parts | time | held letters (from machine version 5 on)
//     | from machine version 7 on: tickets, the term, the last receiver | from machine version 8 on: postponed messages
//     | from machine version 22 on: awaited messages | from machine version 23 on: the clients of lists | from machine version 24 on: locks
//     | from machine version 28 on: cursors | from machine version 36 on: the ledger, the downtime and prepared transactions
//
// From machine version 36 on, the times of a queue are followed by its counters and the end of its grace period.
//
// A queue is captured (its small values are written, its large structures become images) when its turn comes, or before its first change, whichever
// is earlier. Everything else is captured at the beginning.

import { readRemovals, writeRemovals } from '../balance.ts';
import { type ByteReader, ByteWriter, type Steps } from '../bytes.ts';
import { ConsumeFlag } from '../commands.ts';
import { Sections, writtenAtOnceMax } from '../images.ts';
import type { SnapshotPieces } from '../machine.ts';
import { hasLists, type StoreBounds } from './bounds.ts';
import { Elements } from './elements.ts';
import { Expirations } from './expirations.ts';
import { areFeaturesSmall, captureFeatures, rejoinGroups, restoreFeatures } from './features.ts';
import { Leases, writeOlderReturning, writeReturning } from './leases.ts';
import { ListPlaces } from './list-places.ts';
import { type Consumer, ConsumerMode, type Queue, type QueueImage } from './queue.ts';
import { Returned } from './returned.ts';
import { Stamps } from './stamps.ts';
import type { QueueStore } from './store.ts';

const QueueFlag = {
  autoDelete: 1,
  sealed: 2,
  due: 4,
  stamps: 8,
  expirations: 16,
  ranks: 32,
  paused: 64,
  list: 128,
} as const;
/** In the byte of a list's front: the places of its leases follow the list. */
const listPlacesBit = 128;
/** In the same byte: `Queue.isSharedList`. */
const sharedListBit = 64;
/** In the same byte: `Queue.isReadUndecided`. */
const readUndecidedBit = 32;
/** In the same byte: `Queue.listExpiresAt` follows the usual front. */
const timeoutBit = 16;
/** In the same byte: `Queue.isPolled`. */
const polledBit = 8;
const ConsumerRole = { exclusive: 1, single: 2, selects: 4 } as const;
/** A piece may exceed the requested size, mostly by at most this much: as much as is written in one step. */
const pieceSlackBytes = 16 * 1024;

export class StoreSnapshot implements SnapshotPieces {
  readonly #store: QueueStore;
  readonly #arena = new ByteWriter(8 * 1024);
  readonly #queues: Queue[];
  #written = 0;
  /** The sections being written. */
  #current: Sections | null;
  /** The sections that follow the queues. */
  #last: Sections | null;
  /** Distinct arguments, numbered in the order of writing. */
  readonly #texts = new Map<string, number>();
  #closed = false;
  /** The bounds of the captured state's machine version, even if the machine reaches a later one meanwhile. */
  readonly #bounds: StoreBounds;

  /** Begins a snapshot, and ends another one in progress. */
  constructor(store: QueueStore, before: Buffer) {
    this.#store = store;
    this.#bounds = store.bounds;
    this.#queues = [...store.queues.values()].sort((a, b) => a.uid - b.uid);
    store.beginSnapshot(this);
    const first = new Sections(this.#arena);
    first.bytes.bytes(before);
    store.consumers.suspicions.serialise(first.bytes);
    first.bytes.u32(this.#queues.length);
    first.close();
    this.#current = first;
    this.#last = this.#captureLast();
  }

  next(bytesMax: number): Buffer | null {
    if (this.#closed) throw new Error('the snapshot was closed');
    const writer = new ByteWriter(bytesMax + pieceSlackBytes);
    while (writer.length < bytesMax) {
      const current = this.#current ?? this.#nextSections(writer);
      if (current === null) break;
      this.#current = current.write(writer, bytesMax) ? null : current;
    }
    const pieces = writer.pieces();
    return pieces.length === 0 ? null : pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
  }

  close(): void {
    this.#closed = true;
    this.#store.endSnapshot(this);
  }

  /** Captures the queue. Called once per queue, before it changes. */
  capture(queue: Queue): QueueImage {
    const sections = new Sections(this.#arena);
    captureQueue(sections, queue, this.#bounds);
    sections.close();
    return { arguments: queue.arguments, sections };
  }

  /** The next sections to write: a queue, or those after the queues; null at the end. */
  #nextSections(writer: ByteWriter): Sections | null {
    const at = this.#written;
    if (at === this.#queues.length) {
      const last = this.#last;
      this.#last = null;
      return last;
    }
    const queue = this.#queues[at]!;
    this.#written = at + 1;
    writer.u32(queue.uid);
    if (queue.epoch !== this.#store.epoch && isSmall(queue)) {
      // The queue has not changed and has no large structure, so it is written without an image.
      queue.epoch = this.#store.epoch;
      this.#writeArguments(writer, queue.arguments);
      captureQueue(new Sections(writer), queue, this.#bounds);
      return nothing;
    }
    this.#store.touch(queue);
    const image = queue.image!;
    queue.image = null;
    this.#writeArguments(writer, image.arguments);
    return image.sections;
  }

  /** Writes the number of the arguments, and their text when they first occur. */
  #writeArguments(writer: ByteWriter, text: string): void {
    const texts = this.#texts;
    const number = texts.get(text) ?? texts.size;
    writer.u32(number);
    if (number < texts.size) return;
    texts.set(text, number);
    writer.text(text);
  }

  #captureLast(): Sections {
    const sections = new Sections(this.#arena);
    const store = this.#store;
    const pending = [...store.pendingRemovals].sort((a, b) => a - b);
    for (const queues of [pending, store.settlements.leavingUids(), store.assignment.unservedUids()]) {
      sections.bytes.u32(queues.length);
      for (const uid of queues) sections.bytes.u32(uid);
    }
    store.debt.capture(sections);
    const { keepsLetters, hasWorkFeatures, postpones } = store.bounds;
    store.messages.capture(sections, keepsLetters);
    sections.bytes.u64(store.expiry.now);
    if (keepsLetters) store.messages.kept.held.capture(sections);
    if (hasWorkFeatures) {
      store.messages.tickets.serialise(sections.bytes);
      store.receivers.serialise(sections.bytes);
    }
    if (postpones) store.messages.postponed.capture(sections);
    if (store.bounds.hasSessions) store.messages.awaited.capture(sections);
    if (hasLists(store.bounds)) store.lists.clients.capture(sections);
    if (store.bounds.hasLocks) store.lists.locks.capture(sections);
    if (store.bounds.hasForwards) store.messages.cursors.capture(sections);
    if (store.bounds.countsMessages) store.ledger.serialise(sections.bytes);
    if (store.bounds.survivesOutages) sections.bytes.u64(store.disuse.downtime);
    if (store.bounds.hasTwoPhaseCommits) store.prepared.capture(sections);
    if (store.bounds.defersRows) store.messages.deferred.capture(sections);
    sections.close();
    return sections;
  }
}

/** Restores into an empty store. Its owners have no sinks yet. */
export function* restoreStore(reader: ByteReader, store: QueueStore): Steps {
  store.consumers.suspicions.restore(reader);
  const texts: string[] = [];
  for (let count = reader.u32(); count > 0; count--) {
    if (reader.isTired) yield;
    store.disuse.track(yield* restoreQueue(reader, store, texts));
  }
  for (const uid of yield* restoreNumbers(reader)) store.pendingRemovals.add(uid);
  store.restoreWork(yield* restoreNumbers(reader), yield* restoreNumbers(reader));
  const { debt, messages, expiry, receivers, bounds } = store;
  yield* debt.restore(reader, messages.live);
  yield* messages.restore(reader, bounds.keepsLetters, (policy) => {
    const queue = store.queues.get(policy.terms.uid);
    if (queue === undefined) throw new Error(`dead letters of queue ${policy.terms.uid}, which does not exist`);
    if (policy.terms.kind === 'redriven') {
      queue.redrive!.policy = policy;
      return;
    }
    queue.policy = policy;
  });
  expiry.now = reader.u64();
  if (bounds.keepsLetters) yield* messages.restoreHeld(reader);
  if (!bounds.hasWorkFeatures) return;
  yield* messages.tickets.restore(reader, ({ node, incarnation }) => store.consumers.owner(node, incarnation, null));
  receivers.restore(reader);
  if (bounds.postpones) yield* messages.restorePostponed(reader);
  if (bounds.hasSessions) yield* messages.awaited.restore(reader);
  if (hasLists(bounds)) yield* store.lists.clients.restore(reader, store);
  if (bounds.hasLocks) yield* store.lists.locks.restore(reader);
  if (bounds.hasForwards) yield* messages.cursors.restore(reader);
  if (bounds.countsMessages) yield* store.ledger.restore(reader);
  if (bounds.survivesOutages) store.disuse.downtime = reader.u64();
  if (bounds.hasTwoPhaseCommits) yield* store.prepared.restore(reader);
  if (bounds.defersRows) yield* messages.restoreDeferred(reader);
}

function* restoreNumbers(reader: ByteReader): Steps<number[]> {
  return Array.from({ length: yield* reader.count(4) }, () => reader.u32());
}

/** True if the queue is small enough to be written at once. */
function isSmall(queue: Queue): boolean {
  const { ready, leaving, unsettled, attached, expirations } = queue;
  if (expirations !== null && expirations.length > writtenAtOnceMax) return false;
  return (
    areFeaturesSmall(queue) &&
    leaving === null &&
    ready + unsettled <= writtenAtOnceMax &&
    attached.length <= writtenAtOnceMax
  );
}

const nothing = new Sections(new ByteWriter(0));

function captureQueue(sections: Sections, queue: Queue, bounds: StoreBounds): void {
  const { keepsRanks, hasWorkFeatures } = bounds;
  const { bytes } = sections;
  const isDue = queue.due < Number.POSITIVE_INFINITY;
  const isList =
    queue.list !== null ||
    queue.isSharedList ||
    queue.isPolled ||
    queue.listPlaces !== null ||
    queue.idleAt > 0 ||
    queue.frontEnd + queue.usualFrontEnd > 0;
  bytes.u8(
    (queue.autoDelete ? QueueFlag.autoDelete : 0) |
      (queue.sealed ? QueueFlag.sealed : 0) |
      (isList ? QueueFlag.list : 0) |
      (isDue ? QueueFlag.due : 0) |
      (queue.stamps !== null ? QueueFlag.stamps : 0) |
      (queue.expirations !== null ? QueueFlag.expirations : 0) |
      (hasRanks(queue, keepsRanks) ? QueueFlag.ranks : 0) |
      (queue.reservesPausedUntil > 0 ? QueueFlag.paused : 0),
  );
  bytes.text(queue.vhost);
  bytes.text(queue.name);
  if (isDue) bytes.u64(queue.due);
  bytes.u64(queue.lastUsed);
  if (queue.reservesPausedUntil > 0) bytes.u64(queue.reservesPausedUntil);
  if (bounds.countsMessages) {
    bytes.u64(queue.received);
    writeRemovals(bytes, queue.removed);
  }
  if (bounds.survivesOutages) {
    bytes.u64(queue.graceUntil);
    bytes.u8(Number(queue.isAbandoned));
  }
  queue.stamps?.serialise(bytes);
  queue.expirations?.capture(sections);
  if (isList) captureList(sections, queue);
  captureReady(sections, queue, keepsRanks);
  captureLeaving(sections, queue.leaving ?? [], keepsRanks);
  if (hasWorkFeatures) captureFeatures(sections, queue, bounds);
  bytes.u32(queue.attached.length);
  if (queue.attached.length === 0) return;
  if (queue.attached.length === 1) {
    // Most queues that have consumers have only one.
    const consumer = queue.attached[0]!;
    captureConsumer(sections, consumer, bounds);
    for (const isIn of bounds.fillsReserves ? [consumer.waiting, consumer.reserving] : [consumer.waiting]) {
      bytes.u32(isIn ? 1 : 0);
      if (isIn) bytes.u32(0);
    }
    return;
  }
  const consumers = queue.attachedSorted();
  const places = new Map<Consumer, number>();
  for (const consumer of consumers) {
    places.set(consumer, places.size);
    captureConsumer(sections, consumer, bounds);
  }
  for (const order of bounds.fillsReserves ? [queue.waitingOrder(), queue.reservingOrder()] : [queue.waitingOrder()]) {
    const line = [...order];
    bytes.u32(line.length);
    for (const consumer of line) bytes.u32(places.get(consumer)!);
  }
}

function captureList(
  sections: Sections,
  { idleAt, listExpiresAt, frontEnd, usualFrontEnd, isSharedList, isReadUndecided, isPolled, list, listPlaces }: Queue,
): void {
  sections.bytes.u64(idleAt);
  sections.bytes.u8(
    frontEnd |
      (listPlaces === null ? 0 : listPlacesBit) |
      (listExpiresAt > 0 ? timeoutBit : 0) |
      (isSharedList ? sharedListBit : 0) |
      (isPolled ? polledBit : 0) |
      (isReadUndecided ? readUndecidedBit : 0),
  );
  sections.bytes.u8(usualFrontEnd);
  if (listExpiresAt > 0) sections.bytes.u64(listExpiresAt);
  (list ?? new Elements()).capture(sections);
  listPlaces?.capture(sections);
}

const hasRanks = ({ ranks }: Queue, keepsRanks: boolean): boolean => ranks !== null && (keepsRanks || ranks.hasFifos);

function captureReady(sections: Sections, queue: Queue, keepsRanks: boolean): void {
  const { fifo, ranks } = queue;
  fifo.capture(sections);
  if (keepsRanks) ranks?.capture(sections);
  else if (hasRanks(queue, keepsRanks)) ranks!.captureFifos(sections);
  const returned = keepsRanks ? queue.returned : (ranks?.foremost ?? queue.returned);
  if (returned === null) sections.bytes.u32(0);
  else returned.capture(sections, keepsRanks);
}

/** The leases are written as one list: their consumers no longer matter. */
function captureLeaving(sections: Sections, leaving: readonly Leases[], keepsRanks: boolean): void {
  sections.bytes.u32(leaving.reduce((sum, leases) => sum + leases.unsettled, 0));
  for (const leases of leaving) leases.captureRows(sections, keepsRanks ? writeReturning : writeOlderReturning);
}

function captureConsumer(sections: Sections, consumer: Consumer, bounds: StoreBounds): void {
  const { keepsRanks, hasWorkFeatures, fillsReserves } = bounds;
  const { bytes } = sections;
  bytes.u32(consumer.owner.node);
  bytes.u64(consumer.owner.incarnation);
  bytes.u32(consumer.number);
  bytes.u8(consumer.mode);
  bytes.u8(consumer.flags);
  const { exclusive, single } = consumer.queue;
  bytes.u8(
    (exclusive === consumer ? ConsumerRole.exclusive : 0) |
      (single === consumer ? ConsumerRole.single : 0) |
      (consumer.selector === null ? 0 : ConsumerRole.selects),
  );
  bytes.i32(consumer.priority);
  bytes.u32(consumer.unsettledMax);
  bytes.u64(consumer.grantedTo);
  bytes.text(consumer.tag);
  if (consumer.selector !== null) {
    bytes.u64(consumer.changedAt);
    bytes.text(consumer.selector);
  }
  if (hasWorkFeatures && (consumer.flags & ConsumeFlag.receives) !== 0) {
    bytes.u32(consumer.leaseMilliseconds);
    bytes.u32(consumer.receiver);
  }
  if (fillsReserves) bytes.u32(consumer.reserveMax);
  consumer.leases.capture(sections, keepsRanks);
}

function* restoreQueue(reader: ByteReader, store: QueueStore, texts: string[]): Steps<Queue> {
  const uid = reader.u32();
  const text = reader.u32();
  if (text === texts.length) texts.push(yield* reader.longText());
  const flags = reader.u8();
  const autoDelete = (flags & QueueFlag.autoDelete) !== 0;
  const queue = store.create({ uid, vhost: reader.text(), name: reader.text(), autoDelete }, texts[text]!);
  queue.sealed = (flags & QueueFlag.sealed) !== 0;
  if (queue.sealed) queue.policy = null;
  if ((flags & QueueFlag.due) !== 0) store.expiry.restore(queue, reader.u64());
  queue.lastUsed = reader.u64();
  if ((flags & QueueFlag.paused) !== 0) queue.reservesPausedUntil = reader.u64();
  if (store.bounds.countsMessages) [queue.received, queue.removed] = [reader.u64(), readRemovals(reader)];
  if (store.bounds.survivesOutages) [queue.graceUntil, queue.isAbandoned] = [reader.u64(), reader.u8() === 1];
  if ((flags & QueueFlag.stamps) !== 0) {
    queue.stamps = new Stamps();
    queue.stamps.restore(reader);
  }
  if ((flags & QueueFlag.expirations) !== 0) {
    queue.expirations = new Expirations();
    yield* queue.expirations.restore(reader);
  }
  if ((flags & QueueFlag.list) !== 0) yield* restoreList(reader, store, queue);
  yield* restoreReady(reader, store, queue, (flags & QueueFlag.ranks) !== 0);
  queue.bytes = queue.readyBytes;
  yield* restoreLeaving(reader, store, queue);
  if (store.bounds.hasWorkFeatures) yield* restoreFeatures(reader, store, queue);
  const attached = reader.u32();
  if (attached === 0) return queue;
  const consumers: Consumer[] = [];
  for (let i = 0; i < attached; i++) {
    if (reader.isTired) yield;
    consumers.push(yield* restoreConsumer(reader, store, queue));
  }
  for (let count = yield* reader.count(4); count > 0; count--) queue.wait(consumers[reader.u32()]!);
  if (!store.bounds.fillsReserves) return queue;
  for (let count = yield* reader.count(4); count > 0; count--) queue.reserve(consumers[reader.u32()]!);
  return queue;
}

function* restoreList(reader: ByteReader, store: QueueStore, queue: Queue): Steps {
  const list = new Elements();
  queue.idleAt = reader.u64();
  const front = reader.u8();
  queue.frontEnd = front & ~(listPlacesBit | sharedListBit | readUndecidedBit | timeoutBit | polledBit);
  queue.isPolled = (front & polledBit) !== 0;
  queue.isReadUndecided = (front & readUndecidedBit) !== 0;
  queue.isSharedList = (front & sharedListBit) !== 0;
  queue.usualFrontEnd = reader.u8();
  if ((front & timeoutBit) !== 0) queue.listExpiresAt = reader.u64();
  yield* list.restore(reader, store.messages.live);
  if (list.length > 0) queue.list = list;
  if ((front & listPlacesBit) === 0) return;
  queue.listPlaces = new ListPlaces();
  yield* queue.listPlaces.restore(reader);
}

function* restoreReady(reader: ByteReader, store: QueueStore, queue: Queue, isRanked: boolean): Steps {
  const { live } = store.messages;
  const { keepsRanks } = store.bounds;
  yield* queue.fifo.restore(reader, live);
  if (isRanked) {
    const ranks = queue.addRanks();
    yield* keepsRanks ? ranks.restore(reader, live) : ranks.restoreFifos(reader, live);
  }
  const returned = new Returned();
  yield* returned.restore(reader, live, keepsRanks);
  if (returned.length > 0) queue.takeReturned(returned, keepsRanks);
}

function* restoreLeaving(reader: ByteReader, store: QueueStore, queue: Queue): Steps {
  const count = reader.u32();
  if (count === 0) return;
  const leases = new Leases();
  for (let left = count; left > 0; left--) {
    if (reader.isTired) yield;
    reader.reference();
    const history = reader.u32();
    leases.push(reader.index, reader.ordinal, reader.bytes, history, store.bounds.keepsRanks ? reader.u32() : 0);
    store.messages.live.add(reader.index);
    queue.bytes += reader.bytes;
  }
  queue.leaving = [leases];
  queue.unsettled += count;
}

function* restoreConsumer(reader: ByteReader, store: QueueStore, queue: Queue): Steps<Consumer> {
  const node = reader.u32();
  const incarnation = reader.u64();
  const number = reader.u32();
  const mode = reader.u8() as ConsumerMode;
  const flags = reader.u8();
  const role = reader.u8();
  const priority = reader.i32();
  const unsettledMax = reader.u32();
  const grantedTo = reader.u64();
  const tag = reader.text();
  const selects = (role & ConsumerRole.selects) !== 0;
  const changedAt = selects ? reader.u64() : 0;
  const selector = selects ? yield* reader.longText() : undefined;
  const isReceiver = store.bounds.hasWorkFeatures && (flags & ConsumeFlag.receives) !== 0;
  const [leaseMilliseconds, receiver] = isReceiver ? [reader.u32(), reader.u32()] : [0, 0];
  const owner = store.consumers.owner(node, incarnation, null);
  const options = {
    number,
    mode,
    priority,
    flags,
    tag,
    unsettledMax,
    grantedTo,
    leaseMilliseconds,
    receiver,
    selector,
  };
  const consumer = store.consumers.place(owner, queue, options);
  consumer.changedAt = changedAt;
  if ((role & ConsumerRole.exclusive) !== 0) queue.exclusive = consumer;
  if ((role & ConsumerRole.single) !== 0) queue.single = consumer;
  if (mode === ConsumerMode.active) {
    queue.consumers++;
    if (priority !== 0) queue.prioritised++;
  }
  if (store.bounds.fillsReserves) consumer.reserveMax = reader.u32();
  const leased = yield* consumer.leases.restore(reader, store.messages.live, store.bounds.keepsRanks);
  queue.bytes += leased;
  queue.unsettled += consumer.leases.unsettled;
  queue.countReserve(consumer);
  yield* rejoinGroups(consumer);
  return consumer;
}
