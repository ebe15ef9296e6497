// Counts what clients do with queues and exchanges through this node: publishes, deliveries, acknowledgements.
//
//   publish ──► route's tally ─────┐
//   deliver, acknowledge ──► consumer's tally ─┴─► collect ──► sums: by queue, by exchange, by protocol ──► sample ──► rates
//
// PURE. State owned: all tallies and sums. The hot path adds to a tally that it already has, and lists the tally at its first change since `collect`.
// All other work happens in `collect` and `sample`, in proportion to the changes. Invariant: sums never go down.

import type { Route } from '../../cluster/index.ts';
import type { LeaseSettlement, Settlement } from './api.ts';
import { Sweep } from './sweep.ts';
import { queueCounts, sumOfTraffic, Traffic } from './traffic.ts';

export { queueCounts };

/** The counts of an exchange: messages published to it, and copies that went to queues. */
export const exchangeCounts = ['publish_in', 'publish_out'] as const;

const publish = 0;
const deliver = 1;
const deliverNoAck = 2;
const get = 3;
const getNoAck = 4;
const getEmpty = 5;
const ack = 6;
const redeliver = 7;

/** Counts of one queue or exchange, and their rates in the last interval. */
export interface Sums<Id = number | ExchangeId> {
  readonly id: Id;
  /** Spreads sums evenly over the parts of a long answer. */
  readonly serial: number;
  readonly counts: number[];
  /** `counts` at the last sample. */
  readonly sampled: number[];
  /** Rates per second, between the last two samples. */
  readonly rates: number[];
}

export interface ExchangeId {
  readonly vhost: string;
  readonly name: string;
}

/** A route, and the messages that took it since the last `collect`. */
export interface RouteTally {
  readonly exchange: Sums<ExchangeId>;
  readonly route: Route;
  readonly traffic: Traffic;
  publishes: number;
}

/** Deliveries to one consumer, and its acknowledgements. */
export interface ConsumerTally {
  readonly queue: Sums<number>;
  readonly traffic: Traffic;
  readonly noAck: boolean;
  isListed: boolean;
  /** Counts since the last `collect`. */
  delivered: number;
  redelivered: number;
  acknowledged: number;
  /** Acknowledgements of the consumer up to the last `collect`. */
  acknowledgedBefore: number;
  /** Acknowledgements of the consumer up to the last sample. */
  acknowledgedSampled: number;
  /** Acknowledgements per second, between the last two samples. */
  ackRate: number;
}

/** Listed routes before they are collected. Publishes with changing routing keys or headers list a new route each. */
const routesMax = 4_096;

const newSums = <Id>(id: Id, serial: number, length: number): Sums<Id> => ({
  id,
  serial,
  counts: new Array(length).fill(0),
  sampled: new Array(length).fill(0),
  rates: new Array(length).fill(0),
});

export class Tallies {
  readonly queues = new Map<number, Sums<number>>();
  readonly #exchanges = new Map<string, Map<string, Sums<ExchangeId>>>();
  /** By `SessionInfo.protocol`. */
  readonly byProtocol = new Map<string, Traffic>();
  #exchangesMade = 0;
  /** The stream that last had no place for a new idempotent producer, and when, in milliseconds since 1970. */
  refusedProducer: { readonly uid: number; readonly at: number } | null = null;
  /** Deliveries that clients have settled; without those that need no acknowledgement. */
  readonly settled = { accept: 0, requeue: 0, reject: 0, discard: 0, release: 0 };
  /** Broadcasts that this process, or one of its subscribers, was too slow for. */
  broadcastsDropped = 0;
  queuesDeclared = 0;
  queuesCreated = 0;
  queuesDeleted = 0;
  /** Exclusive queues by their connection, whose end deletes them. */
  readonly #owned = new Map<object, number>();
  /** Number of the last sample. */
  samples = 0;
  #routes: RouteTally[] = [];
  #consumers: ConsumerTally[] = [];
  #changed = new Set<Sums>();
  #changedBefore = new Set<Sums>();
  #busyConsumers = new Set<ConsumerTally>();
  #busyBefore = new Set<ConsumerTally>();
  readonly #sweep = new Sweep<number>();

  // -- the hot path -----------------------------------------------------------------------------------------------------------------

  /** Call this at the first publish by a route since the last `collect`. */
  listRoute(tally: RouteTally): void {
    if (this.#routes.push(tally) >= routesMax) this.#collectRoutes();
  }

  /** Call this at the first delivery to a consumer, or its first acknowledgement, since the last `collect`. */
  listConsumer(tally: ConsumerTally): void {
    tally.isListed = true;
    this.#consumers.push(tally);
  }

  // -- now and then -----------------------------------------------------------------------------------------------------------------

  trafficOf(protocol: string): Traffic {
    let traffic = this.byProtocol.get(protocol);
    if (traffic === undefined) this.byProtocol.set(protocol, (traffic = new Traffic()));
    return traffic;
  }

  /** Returns the present counts of all protocols together. */
  total(): Readonly<Traffic> {
    this.collect();
    return sumOfTraffic(this.byProtocol.values());
  }

  newRoute(traffic: Traffic, vhost: string, exchange: string, route: Route): RouteTally {
    return { exchange: this.exchange(vhost, exchange), route, traffic, publishes: 0 };
  }

  newConsumer(traffic: Traffic, queue: number, noAck: boolean): ConsumerTally {
    return {
      queue: this.#queue(queue),
      traffic,
      noAck,
      isListed: false,
      delivered: 0,
      redelivered: 0,
      acknowledged: 0,
      acknowledgedBefore: 0,
      acknowledgedSampled: 0,
      ackRate: 0,
    };
  }

  /** A `get` was answered, with or without a message. */
  got(
    traffic: Traffic,
    queue: number,
    answer: { readonly noAck: boolean; readonly redelivered: boolean } | null,
  ): void {
    const sums = this.#queue(queue);
    if (answer === null) this.#add(traffic, sums, getEmpty, 1);
    else {
      this.#add(traffic, sums, answer.noAck ? getNoAck : get, 1);
      if (answer.redelivered) this.#add(traffic, sums, redeliver, 1);
    }
  }

  /** Elements have left a list. */
  popped(traffic: Traffic, queue: number, count: number): void {
    this.#add(traffic, this.#queue(queue), getNoAck, count);
  }

  /** A request has got records of a stream. */
  read(traffic: Traffic, queue: number, records: number): void {
    this.#add(traffic, this.#queue(queue), deliverNoAck, records);
  }

  /** Messages given to clients in any way, and those among them that came again. */
  deliveries(): { readonly all: number; readonly again: number } {
    const counts = this.total().ofQueues;
    return {
      all: counts[deliver]! + counts[deliverNoAck]! + counts[get]! + counts[getNoAck]!,
      again: counts[redeliver]!,
    };
  }

  countSettled(settlement: Settlement, count: number): void {
    this.settled[settlement === 'decline' ? 'requeue' : settlement === 'abandon' ? 'reject' : settlement] += count;
  }

  /** Counts a message that was received with a handle, and settled by it. */
  settledByName(traffic: Traffic, queue: number, settlement: LeaseSettlement): void {
    this.settled[settlement === 'dead-lettered' ? 'discard' : settlement]++;
    if (settlement === 'accept') this.#add(traffic, this.#queue(queue), ack, 1);
  }

  /** `owner`: the connection that owns an exclusive queue. */
  queueCreated(owner: object | null): void {
    this.queuesCreated++;
    if (owner !== null) this.#owned.set(owner, (this.#owned.get(owner) ?? 0) + 1);
  }

  queueDeleted(owner: object | null): void {
    this.queuesDeleted++;
    if (owner !== null) this.#owned.set(owner, (this.#owned.get(owner) ?? 1) - 1);
  }

  ownerGone(owner: object): void {
    this.queuesDeleted += this.#owned.get(owner) ?? 0;
    this.#owned.delete(owner);
  }

  exchange(vhost: string, name: string): Sums<ExchangeId> {
    let ofVhost = this.#exchanges.get(vhost);
    if (ofVhost === undefined) this.#exchanges.set(vhost, (ofVhost = new Map()));
    let sums = ofVhost.get(name);
    if (sums === undefined)
      ofVhost.set(name, (sums = newSums({ vhost, name }, this.#exchangesMade++, exchangeCounts.length)));
    return sums;
  }

  *exchanges(): Generator<Sums<ExchangeId>> {
    for (const ofVhost of this.#exchanges.values()) yield* ofVhost.values();
  }

  #queue(uid: number): Sums<number> {
    let sums = this.queues.get(uid);
    if (sums === undefined) this.queues.set(uid, (sums = newSums(uid, uid, queueCounts.length)));
    return sums;
  }

  #add(traffic: Traffic, queue: Sums<number>, field: number, count: number): void {
    if (count === 0) return;
    queue.counts[field]! += count;
    traffic.ofQueues[field]! += count;
    this.#changed.add(queue);
  }

  /** Brings the sums up to date. */
  collect(): void {
    this.#collectRoutes();
    this.#collectConsumers();
  }

  #collectRoutes(): void {
    for (const tally of this.#routes) {
      const { exchange, route, traffic, publishes } = tally;
      tally.publishes = 0;
      let copies = 0;
      for (const { queues } of route.shards) {
        copies += queues.length;
        for (const uid of queues) this.#add(traffic, this.#queue(uid), publish, publishes);
      }
      traffic.publishes += publishes;
      exchange.counts[0]! += publishes;
      exchange.counts[1]! += publishes * copies;
      this.#changed.add(exchange);
    }
    this.#routes = [];
  }

  #collectConsumers(): void {
    for (const tally of this.#consumers) {
      this.#add(tally.traffic, tally.queue, tally.noAck ? deliverNoAck : deliver, tally.delivered);
      this.#add(tally.traffic, tally.queue, redeliver, tally.redelivered);
      this.#add(tally.traffic, tally.queue, ack, tally.acknowledged);
      tally.acknowledgedBefore += tally.acknowledged;
      tally.delivered = tally.redelivered = tally.acknowledged = 0;
      tally.isListed = false;
      this.#busyConsumers.add(tally);
    }
    this.#consumers = [];
  }

  /** Ends an interval of this many seconds. Returns the sums whose counts or rates changed. */
  sample(seconds: number): readonly Sums[] {
    this.collect();
    this.samples++;
    const changed = [...new Set([...this.#changedBefore, ...this.#changed])];
    for (const sums of changed) rate(sums, seconds);
    for (const tally of this.#busyBefore) if (!this.#busyConsumers.has(tally)) tally.ackRate = 0;
    for (const tally of this.#busyConsumers) {
      tally.ackRate = (tally.acknowledgedBefore - tally.acknowledgedSampled) / seconds;
      tally.acknowledgedSampled = tally.acknowledgedBefore;
    }
    [this.#changedBefore, this.#changed] = [this.#changed, new Set()];
    [this.#busyBefore, this.#busyConsumers] = [this.#busyConsumers, new Set()];
    return changed;
  }

  /** Drops the sums of deleted queues and exchanges; checks some queues at a time. */
  forget(hasQueue: (uid: number) => boolean, hasExchange: (exchange: ExchangeId) => boolean): void {
    this.#sweep.step(this.queues, hasQueue);
    for (const [vhost, ofVhost] of this.#exchanges) {
      for (const [name, { id }] of ofVhost) if (!hasExchange(id)) ofVhost.delete(name);
      if (ofVhost.size === 0) this.#exchanges.delete(vhost);
    }
  }
}

function rate({ counts, sampled, rates }: Sums, seconds: number): void {
  for (let field = 0; field < counts.length; field++) {
    rates[field] = (counts[field]! - sampled[field]!) / seconds;
    sampled[field] = counts[field]!;
  }
}
