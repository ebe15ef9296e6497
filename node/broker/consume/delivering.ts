// Delivers the leases of one channel to its socket: holds the waiting leases, and reads their messages.
//
// State owned: the leases in their order of arrival; the entry of the last delivery; at most two reads, pending or with messages that wait for their
// turn. Most messages are in memory here. Others come from the disk or another node, and later messages wait: deliveries keep the order of their
// leases, however long the reads take.
//
// Messages that exceed a channel-wide limit also wait here until earlier ones are settled; `windows.ts` returns them to their queue in time.
//
// Invariants: each lease is delivered or returned, or its message is deleted. A consumer that is being cancelled gets no delivery.

import {
  type MessageView,
  type MessageViews,
  type NewLease,
  PublishFlag,
  SettleOperation,
  viewMessage,
} from '../../../cluster/index.ts';
import type { ChannelEvents } from '../api.ts';
import type { BrokerContext, Consumer } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { Deliveries } from './deliveries.ts';
import { EarlyReads } from './early-reads.ts';

const readsMax = 2;
/** Messages of one entry that are read together: usually all of them, because each read loads and checks the whole entry. */
const messagesPerReadMax = 4_096;

interface Read {
  readonly shard: number;
  readonly entryIndex: number;
  readonly ordinals: readonly number[];
  /** The messages that were read. Null: the read is pending. */
  views: MessageViews | null;
  /** Index of the first message that was not delivered yet. */
  next: number;
}

/** Limit for one turn of the event loop, however often deliveries resume in it: a socket's buffer takes small messages by the ten thousands. */
const deliveriesPerTurnMax = 2_048;
/** A turn ends earlier after this time, because a door may convert each header. The clock is read after so many bytes of properties. */
const turnMillisecondsMax = 20;
const clockedBytes = 16 * 1024;

interface DeliveryEvents extends Pick<ChannelEvents, 'canDeliver' | 'room' | 'takesForeign' | 'readInTurn'> {
  /** As in `ChannelEvents`. `stored` is the message with its hidden headers. */
  deliver(...delivery: [...Parameters<ChannelEvents['deliver']>, stored: MessageView]): void;
}

/** Leases [first, first + count). */
interface Range {
  readonly first: number;
  count: number;
}

export class Delivering {
  readonly #broker: BrokerContext;
  readonly #events: DeliveryEvents;
  readonly #takesForeign: boolean;
  readonly #perTurnMax: number;
  /** Called when `pump` may continue: a read is done, or the next turn has come. */
  readonly #goOn: () => void;
  readonly #deliveries = new Deliveries<Consumer>();
  /** Shard of the entry that the last delivery came from: the next message usually comes from the same entry. */
  #entryShard = 0;
  #entryIndex = -1;
  #entryPayload: Buffer | null = null;
  #reads: Read[] = [];
  readonly #early: EarlyReads;
  #closed = false;
  /** The limit of this turn is reached. */
  #isPaused = false;
  #isAsked = false;
  /** Leases of void grants in `#deliveries`. None of them is the first. */
  #voided = 0;
  /** Waiting leases of consumers with acknowledgements: a channel-wide limit counts these. */
  windowed = 0;
  /** Milliseconds spent on deliveries. */
  worked = 0;

  constructor(broker: BrokerContext, events: DeliveryEvents, goOn: () => void, perTurnMax = deliveriesPerTurnMax) {
    this.#perTurnMax = perTurnMax;
    this.#broker = broker;
    this.#events = events;
    this.#takesForeign = Boolean(events.takesForeign);
    this.#goOn = goOn;
    this.#early = new EarlyReads(broker.cluster, goOn);
  }

  leased(consumer: Consumer, lease: NewLease): void {
    this.#deliveries.push(consumer, lease);
    consumer.lined++;
    if (!consumer.noAck) this.windowed++;
  }

  redeliveriesOf(consumer: Consumer): number[] {
    return this.#deliveries.redeliveriesOf(consumer);
  }

  reserveReturned(): void {
    this.#early.clear();
  }

  /** Takes the first lease of a reserve. */
  leasedEarlier(reserve: Deliveries<Consumer>): void {
    reserve.consumer.lined++;
    this.windowed++;
    reserve.passFirst(this.#deliveries);
  }

  /** A lease that will come by `leasedEarlier`. */
  reserved({ shard }: Consumer, { entryIndex, ordinal }: NewLease): void {
    this.#early.want(shard, entryIndex, ordinal);
  }

  /** Delivers waiting messages as far as the socket takes them, over several turns if there are many. */
  pump(): void {
    this.#early.begin();
    if (this.#isPaused || this.#deliveries.length === 0) return;
    const { clock } = this.#broker;
    const began = clock.now();
    this.#deliverWaiting(began + turnMillisecondsMax);
    this.worked += clock.now() - began;
  }

  #deliverWaiting(deadline: number): void {
    const deliveries = this.#deliveries;
    const events = this.#events;
    for (let left = this.#perTurnMax, bytes = 0; deliveries.length > 0 && events.canDeliver; left--) {
      if (left === 0) return this.#continueNextTurn();
      const consumer = deliveries.consumer;
      if (consumer.cancelling) {
        if (this.#broker.consumers.has(consumer.number)) this.#release(consumer, deliveries.leaseOrdinal, 1);
        this.#removeFirst();
        continue;
      }
      // The client must know the consumer first: events from another node arrive in pieces.
      if (!consumer.attached) return;
      // Deliveries without acknowledgements take no room, but wait for it like the others.
      if (events.room === 0) return;
      const message = this.#message();
      if (message === undefined) return; // being read
      if (message !== null) {
        bytes += message.bodyStart - message.propertiesStart;
        this.#deliver(consumer, message);
      }
      this.#removeFirst();
      if (bytes < clockedBytes) continue;
      if (this.#broker.clock.now() >= deadline) return this.#continueNextTurn();
      bytes = 0;
    }
  }

  resumeSoon(): void {
    if (this.#isAsked) return;
    this.#isAsked = true;
    this.#broker.clock.soon(() => {
      this.#isAsked = false;
      if (!this.#closed) this.#goOn();
    });
  }

  #continueNextTurn(): void {
    this.#isPaused = true;
    this.#broker.clock.nextTurn(() => {
      this.#isPaused = false;
      if (!this.#closed) this.#goOn();
    });
  }

  /** Removes the waiting leases of consumers with acknowledgements. Returns them by consumer, if that still exists. */
  takeWindowed(): Map<Consumer, Range[]> {
    const deliveries = this.#deliveries;
    const taken = new Map<Consumer, Range[]>();
    // One round through the ring keeps the order of the remaining leases.
    for (let left = deliveries.length; left > 0; left--) {
      const { consumer, leaseOrdinal } = deliveries;
      if (consumer.noAck) {
        deliveries.moveFirstToEnd();
        continue;
      }
      this.#removeFirst();
      if (this.#broker.consumers.has(consumer.number)) addTo(taken, consumer, leaseOrdinal);
    }
    return taken;
  }

  /** The leases stay in the ring until they are first, or half of it: a search for each consumer would be quadratic. */
  dropWaiting(consumer: Consumer): void {
    const deliveries = this.#deliveries;
    this.#voided += consumer.lined;
    if (!consumer.noAck) this.windowed -= consumer.lined;
    consumer.lined = 0;
    const rounds = 2 * this.#voided > deliveries.length ? deliveries.length - this.#voided : 0;
    this.#skipVoid();
    for (let left = rounds; left > 0; left--) {
      deliveries.moveFirstToEnd();
      this.#skipVoid();
    }
  }

  #skipVoid(): void {
    const deliveries = this.#deliveries;
    for (; this.#voided > 0 && deliveries.consumer.credit !== null; this.#voided--) {
      if (deliveries.leaseOrdinal > deliveries.consumer.deliveredTo) return;
      deliveries.shift();
    }
  }

  /** Ends all deliveries. Returns, by consumer, the leases that were never written to the socket. */
  close(): Map<Consumer, Range[]> {
    const deliveries = this.#deliveries;
    const unwritten = new Map<Consumer, Range[]>();
    for (; deliveries.length > 0; this.#removeFirst()) addTo(unwritten, deliveries.consumer, deliveries.leaseOrdinal);
    this.#closed = true;
    this.#early.clear();
    this.#reads = [];
    this.#entryPayload = null;
    return unwritten;
  }

  #removeFirst(): void {
    const { consumer } = this.#deliveries;
    consumer.lined--;
    if (!consumer.noAck) this.windowed--;
    this.#deliveries.shift();
    this.#skipVoid();
  }

  /** Returns messages to their places, as if they had never been leased. */
  release(consumer: Consumer, ranges: readonly Range[]): void {
    for (const { first, count } of ranges) this.#release(consumer, first, count);
  }

  #release({ shard, number }: Consumer, first: number, count: number): void {
    this.#broker.cluster.pipe(shard).settle(SettleOperation.release, 0, number, first, count);
  }

  #deliver(consumer: Consumer, message: MessageView): void {
    const { leaseOrdinal, redelivered, deliveryCount } = this.#deliveries;
    const shown = shownMessage(message, this.#takesForeign);
    this.#events.deliver(consumer.number, leaseOrdinal, shown, redelivered, deliveryCount, message);
    const { tally } = consumer;
    tally.delivered++;
    if (redelivered) tally.redelivered++;
    if (!tally.isListed) this.#broker.tallies.listConsumer(tally);
    consumer.deliveredTo = leaseOrdinal;
    if (consumer.credit !== null) consumer.credit.count--;
    if (!consumer.noAck) {
      if (consumer.outstanding++ === 0 && consumer.reserve !== null)
        consumer.reserve.movedAt = this.#broker.clock.now();
    } else if (consumer.autoSettleCount === 0) {
      consumer.autoSettleFirst = leaseOrdinal;
      consumer.autoSettleCount = 1;
    } else consumer.autoSettleCount = leaseOrdinal - consumer.autoSettleFirst + 1;
  }

  /** The first lease's message; null if it was deleted, undefined while it is being read. */
  #message(): MessageView | null | undefined {
    const { consumer, entryIndex, ordinal } = this.#deliveries;
    const { shard } = consumer;
    if (this.#entryPayload === null || shard !== this.#entryShard || entryIndex !== this.#entryIndex) {
      const payload = this.#broker.cluster.payload(shard, entryIndex);
      if (payload === null)
        return this.#early.has(shard, entryIndex, ordinal)
          ? this.#early.take(shard, entryIndex, ordinal)
          : this.#read(shard, entryIndex, ordinal);
      this.#entryShard = shard;
      this.#entryIndex = entryIndex;
      this.#entryPayload = payload;
    }
    const view = viewMessage(this.#entryPayload, ordinal);
    return (view.flags & PublishFlag.parts) === 0 ? view : this.#read(shard, entryIndex, ordinal);
  }

  /** Returns the message from a finished read, or makes sure that it will be read. */
  #read(shard: number, entryIndex: number, ordinal: number): MessageView | null | undefined {
    const isOf = (read: Read) => read.shard === shard && read.entryIndex === entryIndex;
    for (;;) {
      const at = this.#reads.findIndex(isOf);
      // Drops messages that were read for leases which no longer exist. A pending read must end first.
      if (at !== 0) this.#reads = this.#reads.filter((read, i) => i >= at && (at >= 0 || read.views === null));
      const read = at < 0 ? undefined : this.#reads[0]!;
      if (read === undefined) {
        if (this.#reads.length === readsMax) return undefined;
        this.#readAhead();
        continue;
      }
      if (read.views === null) return undefined;
      const found = read.ordinals.indexOf(ordinal, read.next);
      if (found >= 0 && found < read.views.length) {
        read.next = found + 1;
        // An idle consumer must not keep its last message in memory.
        if (read.next === read.views.length) this.#reads.shift();
        return read.views[found]!;
      }
      this.#reads.shift();
    }
  }

  /** Starts reads for the first lease, and for the next entry that is not in memory. */
  #readAhead(): void {
    const deliveries = this.#deliveries;
    let next = this.#begin(0);
    while (next < deliveries.length && this.#reads.length < readsMax) {
      const consumer = deliveries.consumerAt(next);
      if (this.#broker.cluster.payload(consumer.shard, deliveries.entryIndexAt(next)) !== null) return;
      next = this.#begin(next);
    }
  }

  /** Starts a read of all messages that the leases from `position` on need of one entry. Returns the position after them. */
  #begin(position: number): number {
    const deliveries = this.#deliveries;
    const { shard } = deliveries.consumerAt(position);
    const entryIndex = deliveries.entryIndexAt(position);
    const ordinals: number[] = [];
    let at = position;
    while (
      at < deliveries.length &&
      ordinals.length < messagesPerReadMax &&
      deliveries.consumerAt(at).shard === shard &&
      deliveries.entryIndexAt(at) === entryIndex
    )
      ordinals.push(deliveries.ordinalAt(at++));
    const read: Read = { shard, entryIndex, ordinals, views: null, next: 0 };
    this.#reads.push(read);
    let isInCall = true;
    const isWanted = () => !this.#closed;
    const begin = (done?: () => void) =>
      this.#broker.cluster.readMessages(shard, entryIndex, ordinals, isWanted, (views) => {
        done?.();
        read.views = views;
        if (!isInCall && !this.#closed) this.#goOn();
      });
    if (this.#events.readInTurn === undefined) begin();
    else this.#events.readInTurn(begin);
    isInCall = false;
    return at;
  }
}

function addTo(ranges: Map<Consumer, Range[]>, consumer: Consumer, leaseOrdinal: number): void {
  const known = ranges.get(consumer);
  const last = known?.[known.length - 1];
  if (last !== undefined && last.first + last.count === leaseOrdinal) last.count++;
  else if (known !== undefined) known.push({ first: leaseOrdinal, count: 1 });
  else ranges.set(consumer, [{ first: leaseOrdinal, count: 1 }]);
}
