// The subscribers of one virtual host in this process, and the volatile queue that brings their messages (`broadcasts.ts`).
//
// State owned: the queue's consumer; the subscribers and their patterns.
//
// Invariants: a hub never waits for a subscriber. A subscription by `subscribe` begins after the messages that were on their way to the hub. A hub that
// ends, other than with its incarnation, deletes its queue: nobody else would ever empty that.

import {
  broadcastPrefix,
  type ConnectionId,
  ConsumeFlag,
  createMatcher,
  isEventKey,
  type MessageView,
  type NewLease,
  ResultCode,
  routingKeyOf,
  type Timer,
} from '../../../cluster/index.ts';
import type { KeyFilter } from '../../access/principal.ts';
import { BrokerError } from '../../base/errors.ts';
import { isImported } from '../../message/imported.ts';
import { isTransient } from '../../message/properties.ts';
import { detach } from '../../message/stored.ts';
import type { Reply, StoredMessage } from '../api.ts';
import { autoSettle, newConsumer } from '../consume/consumer.ts';
import { Delivering } from '../consume/delivering.ts';
import type { BrokerContext, ChannelContext, Consumer } from '../context.ts';
import { moreKeysOf } from '../hidden-headers.ts';
import { ChannelKind } from '../names.ts';
import { weightOf } from '../rights.ts';
import { Traffic } from '../traffic.ts';
import { metadataUnavailable } from '../unavailable.ts';
import type { SubscriberEvents } from './api.ts';
import { bindingKeyOf, ChannelMatcher, kindOf } from './channel-matcher.ts';

export interface Subscriber {
  readonly events: SubscriberEvents;
  /** The hub has ended: no further message comes. */
  end(error: BrokerError): void;
  /** The protocol allows the loss of transient messages. Other subscribers are disconnected if the hub drops one. */
  readonly mayMissTransient?: boolean;
  /** A client of Redis: its patterns are those of `ChannelMatcher`. */
  readonly usesChannels?: true;
  /** The routing keys that the subscriber may get by Redis's patterns, which can match any; else all. Call `Hub.changed` when it changes. */
  readonly readable?: KeyFilter | null;
  /** `readable` applies to the names of channels too, because it has changed since they were checked. */
  readonly isUnderReview?: boolean;
}

/** `name`: that of the hub's queue. */
export interface HubOwner {
  /** Resolves once all processes have passed the queue what was published there, or after a timeout. */
  whenPassedOn(name: string): Promise<unknown>;
  /** Makes Redis's publishers in all processes wait until the queue is there. */
  announce(name: string): void;
  ended(): void;
}

/** One pattern of one subscriber. */
interface Subscription {
  readonly subscriber: Subscriber;
  readonly routingKey: string;
  readonly arguments: typeof noArguments;
  /** The first lease that the subscription may get. */
  from: number;
}

/** Whether each filter that was checked passes one routing key. */
type Verdicts = Map<KeyFilter, boolean>;

/** A message that waits until the rights of its subscribers are checked. */
interface Held {
  readonly leaseOrdinal: number;
  readonly message: StoredMessage;
  readonly moreKeys: readonly string[];
  readonly verdicts: Verdicts;
}

/** Subscriptions that come during a question gather this long, so that a fleet does not cost all nodes a question for each. */
const gatherMilliseconds = 10;
const noArguments = {};
/** A hub without subscribers stays this long: most clients come back, and each new queue drops the cached routes of all nodes. */
const idleMilliseconds = 10_000;
/** Copies, and kilobytes of copies, in one turn of the event loop: some milliseconds. Each socket gets one write for all of its copies. */
const workPerTurnMax = 65_536;
/** A turn ends earlier after this time, because a door may make several copies for one subscriber. */
const turnMillisecondsMax = 100;
/** Matching a routing key takes as long as this many copies. */
const matchWork = 4;
/** One search for subscribers checks filters of this weight, and as much again as the search takes. Further filters wait for the next search. */
const checkWorkMax = 10_000;
/** A hub is behind while more messages than this wait for it. */
const behindMessages = 4_096;
/** `bindingKeys` replaces more keys than this by `#`. At 255 bytes each, they fit the smallest `question.answer.bytes.max`. */
const bindingKeysMax = 240;

export class Hub implements ChannelContext {
  readonly session: ConnectionId;
  /** In no sum: each session counts its broadcasts for its own protocol. */
  readonly traffic = new Traffic();
  readonly room = Number.POSITIVE_INFINITY;
  readonly takesForeign = true;
  readonly channels = new ChannelMatcher<Subscription>();
  readonly #broker: BrokerContext;
  readonly #vhost: string;
  readonly #owner: HubOwner;
  readonly #delivering: Delivering;
  readonly #matcher = createMatcher<Subscription>('topic');
  readonly #subscribers = new Map<Subscriber, Map<string, Subscription>>();
  /** The subscribers without `mayMissTransient`. */
  readonly #strict = new Set<Subscriber>();
  #eventSubscriptions = 0;
  #stage: 'new' | 'opening' | 'open' | 'ended' = 'new';
  /** Calls that wait for the queue, or for the next question. */
  #waiting: (() => void)[] = [];
  /** Calls of `whenDelivered`, each for the leases before `end`. */
  readonly #marks: { readonly end: number; readonly done: () => void }[] = [];
  #isAsking = false;
  #isAnnounced = false;
  #name = '';
  #consumer: Consumer | null = null;
  #idle: Timer | null = null;
  /** The subscribers of the last routing key. Null: subscriptions have changed. */
  #matched: {
    readonly key: string;
    readonly kind: ChannelKind;
    readonly all: readonly (readonly [Subscriber, string[]])[];
  } | null = null;
  /** Null: subscriptions have changed. */
  #bindingKeys: readonly string[] | null = null;
  /** All later messages wait behind this one. */
  #held: Held | null = null;
  /** From this lease on no subscription is too young for a message. */
  #allFrom = 0;
  /** The first lease that has come in this turn, or before the hub was open. */
  #turnFirst = 0;
  #work = 0;
  #turnEnd = 0;
  #isResting = false;

  constructor(broker: BrokerContext, vhost: string, owner: HubOwner) {
    this.session = broker.newConnectionId();
    this.#broker = broker;
    this.#vhost = vhost;
    this.#owner = owner;
    this.#delivering = new Delivering(broker, this, () => this.pump(), workPerTurnMax);
  }

  get isOpen(): boolean {
    return this.#stage === 'open';
  }
  get wantsEvents(): boolean {
    return this.#eventSubscriptions > 0;
  }
  get isBehind(): boolean {
    return (this.#consumer?.lined ?? 0) > behindMessages;
  }

  subscribe(subscriber: Subscriber, pattern: string, reply: Reply<void>): void {
    if (this.has(subscriber, pattern)) return reply({ ok: true, value: undefined });
    const subscription = this.#insert(subscriber, pattern);
    this.#await((outcome) => {
      if (outcome.ok) this.#begin(subscription, this.#consumer!.nextLease);
      reply(outcome);
    });
    if (this.#stage === 'open' && !this.#isAsking) void this.#beginWaiting();
  }

  whenOpen(reply: Reply<void>): void {
    if (this.isOpen) return reply({ ok: true, value: undefined });
    this.#await(reply);
    if (!this.#isAnnounced) this.#owner.announce(this.#name);
    this.#isAnnounced = true;
  }

  #await(reply: Reply<void>): void {
    this.#idle?.cancel();
    this.#waiting.push(() => {
      reply(this.isOpen ? { ok: true, value: undefined } : { ok: false, error: metadataUnavailable() });
      this.#endIfIdle();
    });
    if (this.#stage === 'new') this.#declare();
  }

  /** Begins a new subscription of an open hub at once. It gets the messages of this turn too: their order among the sockets is not that of their causes. */
  add(subscriber: Subscriber, pattern: string): void {
    this.#begin(this.#insert(subscriber, pattern), this.#turnFirst);
  }

  #insert(subscriber: Subscriber, pattern: string): Subscription {
    this.#idle?.cancel();
    let own = this.#subscribers.get(subscriber);
    if (own === undefined) this.#subscribers.set(subscriber, (own = new Map()));
    const subscription = { subscriber, routingKey: pattern, arguments: noArguments, from: Number.POSITIVE_INFINITY };
    own.set(pattern, subscription);
    if (!subscriber.mayMissTransient) this.#strict.add(subscriber);
    this.#matcherOf(subscriber).add(subscription);
    if (isEventKey(pattern)) this.#eventSubscriptions++;
    return subscription;
  }

  #matcherOf({ usesChannels }: Subscriber): Pick<ChannelMatcher<Subscription>, 'add' | 'remove'> {
    return usesChannels ? this.channels : this.#matcher;
  }

  #begin(subscription: Subscription, from: number): void {
    subscription.from = from;
    this.#allFrom = Math.max(this.#allFrom, from);
    this.changed();
  }

  /** Subscriptions have changed, or what their users may read. */
  changed(): void {
    this.#matched = null;
    this.#bindingKeys = null;
  }

  /** A copy that is still on its way would follow the retained message that has replaced it. */
  async #beginWaiting(): Promise<void> {
    const { clock } = this.#broker;
    this.#isAsking = true;
    for (let isBusy = false; this.#waiting.length > 0;) {
      // One question serves all filters of a packet.
      await new Promise<void>((done) => (isBusy ? clock.after(gatherMilliseconds, done) : clock.soon(done)));
      const waiting = this.#waiting.splice(0);
      await this.#owner.whenPassedOn(this.#name);
      isBusy = this.#waiting.length > 0;
      for (const begin of waiting) begin();
    }
    this.#isAsking = false;
  }

  unsubscribe(subscriber: Subscriber, pattern: string): void {
    const own = this.#subscribers.get(subscriber);
    const subscription = own?.get(pattern);
    if (own === undefined || subscription === undefined) return;
    own.delete(pattern);
    this.#matcherOf(subscriber).remove(subscription);
    if (isEventKey(pattern)) this.#eventSubscriptions--;
    this.changed();
    if (own.size > 0) return;
    this.#subscribers.delete(subscriber);
    this.#strict.delete(subscriber);
    this.#endIfIdle();
  }

  unsubscribeAll(subscriber: Subscriber): void {
    for (const pattern of this.patternsOf(subscriber)) this.unsubscribe(subscriber, pattern);
  }

  #endIfIdle(): void {
    if (this.#subscribers.size > 0 || this.#stage === 'ended') return;
    this.#idle?.cancel();
    this.#idle = this.#broker.clock.after(idleMilliseconds, () => this.#end());
  }

  /** Messages were dropped. STOMP and Redis clients expect every message while they are connected. */
  #missed(): void {
    if (this.#strict.size === 0) return;
    const error = new BrokerError(
      'connection-forced',
      'this node fell behind and missed published messages: reconnect and subscribe again',
    );
    for (const subscriber of [...this.#strict]) {
      this.unsubscribeAll(subscriber);
      subscriber.end(error);
    }
  }

  /** Calls `done` once the subscribers have all messages that have come by now. */
  whenDelivered(done: () => void): void {
    if (!this.isOpen || (this.#consumer!.lined === 0 && this.#held === null)) return done();
    this.#marks.push({ end: this.#consumer!.nextLease, done });
  }

  #passMarks(): void {
    const { lined, deliveredTo } = this.#consumer!;
    const next = this.#held?.leaseOrdinal ?? (lined === 0 ? Number.POSITIVE_INFINITY : deliveredTo + 1);
    const open = this.#marks.findIndex(({ end }) => end > next);
    for (const { done } of this.#marks.splice(0, open < 0 ? this.#marks.length : open)) done();
  }

  has(subscriber: Subscriber, pattern: string): boolean {
    return this.#subscribers.get(subscriber)?.has(pattern) === true;
  }

  countOf(subscriber: Subscriber): number {
    return this.#subscribers.get(subscriber)?.size ?? 0;
  }

  /** Counts in steps the copies that a message would give: one for each subscription of Redis, and one for each other subscriber. */
  *audienceOf(
    kind: ChannelKind,
    channel: string,
  ): Generator<{ readonly count: number; readonly work: number; readonly isWhole: boolean }> {
    for (let verdicts: Verdicts | undefined, isWhole = false; !isWhole;) {
      const found = this.#find(kind, channel, [], Number.MAX_SAFE_INTEGER, verdicts);
      ({ verdicts, isWhole } = found);
      let count = 0;
      for (const [{ usesChannels }, { length }] of found.patterns) count += usesChannels ? length : 1;
      yield { count, work: found.work, isWhole };
    }
  }

  /** Binding keys of a topic exchange that match at least what the subscribers have subscribed to. */
  get bindingKeys(): readonly string[] {
    if (this.#bindingKeys !== null) return this.#bindingKeys;
    const keys = new Set<string>();
    for (const [{ usesChannels }, subscriptions] of this.#subscribers)
      for (const pattern of subscriptions.keys()) {
        const key = usesChannels ? bindingKeyOf(pattern) : pattern;
        if (key !== null && keys.add(key).size > bindingKeysMax) return (this.#bindingKeys = ['#']);
      }
    return (this.#bindingKeys = [...keys]);
  }

  patternsOf(subscriber: Subscriber): string[] {
    return [...(this.#subscribers.get(subscriber)?.keys() ?? [])];
  }

  // -- the queue ------------------------------------------------------------------------------------------------------------------

  #declare(): void {
    this.#stage = 'opening';
    const { cluster, random, options } = this.#broker;
    const [vhost, name] = [this.#vhost, broadcastPrefix + random.bytes(16).toString('base64url')];
    this.#name = name;
    const declaration = { durable: false, autoDelete: false, exclusive: this.session, arguments: {}, near: [] };
    const home = { node: this.session.node, incarnation: this.session.incarnation };
    cluster.changeMetadata({ kind: 'declareQueue', vhost, name, home, ...declaration }, (declared) => {
      const queue = cluster.metadata.queue(vhost, name);
      if (this.#stage === 'ended' || declared === null || queue === undefined) return this.#end();
      // The hub must see more than its limit of the backlog to know that it is behind.
      const credit = {
        unsettledMax: 2 * options.broadcastBacklogMax + workPerTurnMax,
        grantedTo: Number.MAX_SAFE_INTEGER,
      };
      const consumer = newConsumer(this.#broker, this, queue, { noAck: true, prefetch: 0, ...credit });
      this.#consumer = consumer;
      const command = { consumer: consumer.number, queue: queue.uid, priority: 0, flags: ConsumeFlag.noAck, tag: '' };
      cluster.pipe(queue.shard).consume(this.session, { ...command, ...credit }, (result) => {
        if (this.#stage === 'ended' || result?.code !== ResultCode.ok) return this.#end();
        consumer.attached = true;
        this.#stage = 'open';
        this.#broker.channelDirty(this);
        for (const begin of this.#waiting.splice(0)) begin();
      });
    });
  }

  #end(): void {
    if (this.#stage === 'ended') return;
    const subscribers = [...this.#subscribers.keys()];
    this.abandon();
    const { cluster, consumers } = this.#broker;
    if (this.#consumer !== null) consumers.delete(this.#consumer.number);
    if (cluster.incarnation === this.session.incarnation)
      cluster.changeMetadata({ kind: 'deleteExclusive', owner: this.session }, () => {});
    for (const begin of this.#waiting.splice(0)) begin();
    const error = new BrokerError(
      'connection-forced',
      `this node has stopped delivering messages to subscribers in vhost '${this.#vhost}': reconnect and subscribe again`,
    );
    for (const subscriber of subscribers) subscriber.end(error);
  }

  /** Ends without a command. */
  abandon(): void {
    this.#stage = 'ended';
    this.#idle?.cancel();
    this.#subscribers.clear();
    this.#strict.clear();
    this.#marks.length = 0;
    this.#delivering.close();
    this.#owner.ended();
  }

  // -- deliveries -----------------------------------------------------------------------------------------------------------------

  leased(consumer: Consumer, lease: NewLease): void {
    this.#delivering.leased(consumer, lease);
    this.#broker.channelDirty(this);
  }
  consumerCancelled(): void {
    this.#end();
  }
  /** A consumer without acknowledgements has no reserve. */
  deliverFirst(): void {}
  reserveReturned(): void {}

  get canDeliver(): boolean {
    return this.#work < workPerTurnMax && this.#stage === 'open';
  }

  pump(): void {
    if (this.#stage !== 'open') return;
    this.#turnFirst = this.#consumer!.nextLease;
    if (this.#isResting) return;
    this.#work = 0;
    this.#turnEnd = this.#broker.clock.now() + turnMillisecondsMax;
    const held = this.#held;
    this.#held = null;
    if (held !== null) this.#broadcast(held.leaseOrdinal, held.message, held.moreKeys, held.verdicts);
    this.#delivering.pump();
    autoSettle(this.#broker, this.#consumer!);
    if (this.#marks.length > 0) this.#passMarks();
    if (this.#work < workPerTurnMax) return;
    this.#isResting = true;
    this.#broker.clock.nextTurn(() => {
      this.#isResting = false;
      this.pump();
    });
  }

  deliver(
    _consumer: number,
    leaseOrdinal: number,
    message: StoredMessage,
    _redelivered: boolean,
    _count: number,
    stored: MessageView,
  ): void {
    const { tallies, options } = this.#broker;
    const { tally, lined } = this.#consumer!;
    // The caller counts one delivery.
    tally.delivered--;
    this.#work++;
    if (lined > options.broadcastBacklogMax && isTransient(message)) {
      tallies.broadcastsDropped++;
      return this.#missed();
    }
    this.#broadcast(leaseOrdinal, message, moreKeysOf(stored));
  }

  /** Gives the message to all its subscribers at once, or holds it for the next turn. */
  #broadcast(leaseOrdinal: number, message: StoredMessage, moreKeys: readonly string[], verdicts?: Verdicts): void {
    const { tallies } = this.#broker;
    const { tally } = this.#consumer!;
    const matched = this.#match(kindOf(message), routingKeyOf(message), moreKeys, leaseOrdinal, verdicts);
    if (matched instanceof Map) {
      this.#held = { leaseOrdinal, message, moreKeys, verdicts: matched };
      this.#work = workPerTurnMax;
      return;
    }
    this.#work += matched.length * (1 + ((message.bodyEnd - message.keyStart) >>> 10));
    // A slow subscriber must not keep the messages of other topics in memory.
    const own = matched.length > 0 ? detach(message) : message;
    // Only MQTT has retained messages, and the subscribers of other protocols would mistake a copy for a new message.
    const isOnlyForMqtt = this.#strict.size > 0 && isImported(message);
    for (let i = 0; i < matched.length; i++) {
      const one = matched[i]!;
      if (isOnlyForMqtt && this.#strict.has(one[0])) continue;
      if (one[0].events.broadcast(own, one[1])) tally.delivered++;
      else tallies.broadcastsDropped++;
    }
    if (matched.length > 0 && this.#broker.clock.now() >= this.#turnEnd) this.#work = workPerTurnMax;
  }

  /** Returns the subscribers, or the verdicts so far if filters are left to check. */
  #match(
    kind: ChannelKind,
    key: string,
    moreKeys: readonly string[],
    leaseOrdinal: number,
    known?: Verdicts,
  ): readonly (readonly [Subscriber, string[]])[] | Verdicts {
    const isCacheable = moreKeys.length === 0;
    if (isCacheable && this.#matched?.key === key && this.#matched.kind === kind) return this.#matched.all;
    const { patterns, work, verdicts, isWhole } = this.#find(kind, key, moreKeys, leaseOrdinal, known);
    this.#work += work;
    if (!isWhole) return verdicts!;
    const all = [...patterns];
    if (isCacheable && leaseOrdinal >= this.#allFrom) this.#matched = { key, kind, all };
    return all;
  }

  /** Unless the result `isWhole`, it lacks subscribers whose filters are not checked yet: call again with its `verdicts`. */
  #find(kind: ChannelKind, key: string, moreKeys: readonly string[], leaseOrdinal: number, earlier?: Verdicts) {
    const found: Subscription[] = [];
    this.#matcher.match(key, () => noArguments, found, moreKeys);
    // A Redis message names the channel that was subscribed to, so only the routing key counts there.
    if (this.channels.size > 0) this.channels.match(kind, key, found);
    const patterns = new Map<Subscriber, string[]>();
    let verdicts = earlier;
    let work = matchWork * (1 + moreKeys.length) + found.length + this.channels.weight;
    const workMax = 2 * work + checkWorkMax;
    const isEvent = isEventKey(key);
    for (const { subscriber, routingKey, from } of found) {
      if (from > leaseOrdinal || (isEvent && !isEventKey(routingKey))) continue;
      const { readable } = subscriber;
      if (readable && (routingKey[0] === ChannelKind.pattern || subscriber.isUnderReview)) {
        if (!(verdicts ??= new Map()).has(readable)) {
          if (work >= workMax) return { patterns, work, verdicts, isWhole: false };
          verdicts.set(readable, readable.matches(key));
          work += weightOf(readable);
        }
        if (!verdicts.get(readable)) continue;
      }
      const known = patterns.get(subscriber);
      if (known === undefined) patterns.set(subscriber, [routingKey]);
      else known.push(routingKey);
    }
    return { patterns, work, verdicts, isWhole: true };
  }
}
