// The subscriptions of this process that end with their connections. They are in no metadata, so they cost other nodes nothing.
//
//   amq.topic ──► a volatile queue for each process and virtual host ──► its one consumer, the hub ──► the hub's patterns ──► subscribers
//
// State owned: a hub for each virtual host with subscribers; their patterns.
//
// Invariants: a hub never waits for a subscriber. A subscription begins after the messages that were on their way to the hub. A hub that ends, other than
// with its incarnation, deletes its queue: nobody else would ever empty that.

import {
  broadcastPrefix,
  type ConnectionId,
  ConsumeFlag,
  createMatcher,
  type NewLease,
  type Pattern,
  ResultCode,
  routingKeyOf,
  type Timer,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { isTransient } from '../../message/properties.ts';
import { detach } from '../../message/stored.ts';
import type { Reply, StoredMessage } from '../api.ts';
import { autoSettle, newConsumer } from '../consume/consumer.ts';
import { Delivering } from '../consume/delivering.ts';
import type { BrokerContext, ChannelContext, Consumer } from '../context.ts';
import { ChannelKind } from '../names.ts';
import { Traffic } from '../traffic.ts';
import { metadataUnavailable } from '../unavailable.ts';
import type { SubscriberEvents } from './api.ts';
import { ChannelMatcher, kindOf } from './channel-matcher.ts';

export interface Subscriber {
  readonly events: SubscriberEvents;
  /** The hub has ended: no further message comes. */
  end(error: BrokerError): void;
  /** A client of Redis: its patterns are those of `ChannelMatcher`. */
  readonly usesChannels?: true;
  /** The routing keys that the subscriber may get by Redis's patterns, which can match any; else all. Call `Hub.changed` when it changes. */
  readonly readable?: Pattern | null;
}

/** One pattern of one subscriber. */
interface Subscription {
  readonly subscriber: Subscriber;
  readonly routingKey: string;
  readonly arguments: typeof noArguments;
  /** The first lease that the subscription may get. */
  from: number;
}

const question = 'broadcasts passed on';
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
/** The check of a permission takes as long as this many copies. */
const checkWork = 32;
/** A hub is behind while more messages than this wait for it. */
const behindMessages = 4_096;

export class Broadcasts {
  /** Rises when subscriptions change here, and when another process is about to begin one. */
  changes = 0;
  readonly #broker: BrokerContext;
  /** By the uid of the virtual host. */
  readonly #hubs = new Map<number, Hub>();

  constructor(broker: BrokerContext) {
    this.#broker = broker;
  }

  /** Answers a hub once this process has passed it all that was published here. */
  answerOthers(): void {
    const { cluster } = this.#broker;
    cluster.answer(question, async (body) => {
      this.changes++;
      const queue = cluster.metadata.queue(...(body as [vhost: string, name: string]));
      const pipe = queue && cluster.pipe(queue.shard);
      if (pipe?.dropsBroadcasts === false) await new Promise((done) => pipe.whenApplied(this, done));
    });
  }

  hubOf(vhost: string, uid: number): Hub {
    let hub = this.#hubs.get(uid);
    const owner = { changed: () => void this.changes++, ended: () => void this.#hubs.delete(uid) };
    if (hub === undefined) this.#hubs.set(uid, (hub = new Hub(this.#broker, vhost, owner)));
    return hub;
  }

  find(uid: number): Hub | undefined {
    return this.#hubs.get(uid);
  }

  /** The node's sessions have ended. */
  clear(): void {
    for (const hub of [...this.#hubs.values()]) hub.abandon();
  }
}

interface HubOwner {
  changed(): void;
  ended(): void;
}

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
  #stage: 'new' | 'opening' | 'open' | 'ended' = 'new';
  /** Calls of `whenCaughtUp` that wait for the queue, or for the next question. */
  #waiting: (() => void)[] = [];
  #isAsking = false;
  #name = '';
  #consumer: Consumer | null = null;
  #idle: Timer | null = null;
  /** The subscribers of the last routing key. Null: subscriptions have changed. */
  #matched: {
    readonly key: string;
    readonly kind: ChannelKind;
    readonly all: readonly (readonly [Subscriber, string[]])[];
  } | null = null;
  /** From this lease on no subscription is too young for a message. */
  #allFrom = 0;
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
  get isBehind(): boolean {
    return (this.#consumer?.lined ?? 0) > behindMessages;
  }

  subscribe(subscriber: Subscriber, pattern: string, reply: Reply<void>): void {
    if (this.#subscribers.get(subscriber)?.has(pattern)) return reply({ ok: true, value: undefined });
    const subscription = this.#insert(subscriber, pattern);
    this.whenCaughtUp((outcome) => {
      if (outcome.ok) this.#begin(subscription);
      reply(outcome);
    });
  }

  /** Replies when the hub is open, and has all that was published before the call. */
  whenCaughtUp(reply: Reply<void>): void {
    this.#idle?.cancel();
    this.#waiting.push(() => {
      reply(this.isOpen ? { ok: true, value: undefined } : { ok: false, error: metadataUnavailable() });
      this.#endIfIdle();
    });
    if (this.#stage === 'new') this.#declare();
    if (this.#stage === 'open' && !this.#isAsking) void this.#beginWaiting();
  }

  /** As `subscribe`, for a new pattern after `whenCaughtUp`. */
  add(subscriber: Subscriber, pattern: string): void {
    this.#begin(this.#insert(subscriber, pattern));
  }

  #insert(subscriber: Subscriber, pattern: string): Subscription {
    this.#idle?.cancel();
    let own = this.#subscribers.get(subscriber);
    if (own === undefined) this.#subscribers.set(subscriber, (own = new Map()));
    const subscription = { subscriber, routingKey: pattern, arguments: noArguments, from: Number.POSITIVE_INFINITY };
    own.set(pattern, subscription);
    this.#matcherOf(subscriber).add(subscription);
    return subscription;
  }

  #matcherOf({ usesChannels }: Subscriber): Pick<ChannelMatcher<Subscription>, 'add' | 'remove'> {
    return usesChannels ? this.channels : this.#matcher;
  }

  #begin(subscription: Subscription): void {
    subscription.from = this.#allFrom = this.#consumer!.nextLease;
    this.changed();
  }

  /** Subscriptions have changed, or what their users may read. */
  changed(): void {
    this.#matched = null;
    this.#owner.changed();
  }

  /** A copy that is still on its way would follow the retained message that has replaced it. */
  async #beginWaiting(): Promise<void> {
    const { cluster, clock, options } = this.#broker;
    this.#isAsking = true;
    for (let isBusy = false; this.#waiting.length > 0; ) {
      // One question serves all filters of a packet.
      await new Promise<void>((done) => (isBusy ? clock.after(gatherMilliseconds, done) : clock.soon(done)));
      const waiting = this.#waiting.splice(0);
      await cluster.ask(question, [this.#vhost, this.#name], { milliseconds: options.broadcastMilliseconds });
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
    this.changed();
    if (own.size === 0) this.#subscribers.delete(subscriber);
    this.#endIfIdle();
  }

  #endIfIdle(): void {
    if (this.#subscribers.size > 0 || this.#stage === 'ended') return;
    this.#idle?.cancel();
    this.#idle = this.#broker.clock.after(idleMilliseconds, () => this.#end());
  }

  countOf(subscriber: Subscriber): number {
    return this.#subscribers.get(subscriber)?.size ?? 0;
  }

  /** The copies that a message would give now: one for each subscription of Redis, and one for each other subscriber. */
  audienceOf(kind: ChannelKind, channel: string): { readonly count: number; readonly work: number } {
    const { patterns, work } = this.#find(kind, channel, Number.MAX_SAFE_INTEGER);
    let count = 0;
    for (const [{ usesChannels }, { length }] of patterns) count += usesChannels ? length : 1;
    return { count, work };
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
    const error = new BrokerError('connection-forced', `the broadcasts of vhost '${this.#vhost}' have ended here`);
    for (const subscriber of subscribers) subscriber.end(error);
  }

  /** Ends without a command. */
  abandon(): void {
    this.#stage = 'ended';
    this.#idle?.cancel();
    this.#subscribers.clear();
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
    if (this.#isResting || this.#stage !== 'open') return;
    this.#work = 0;
    this.#turnEnd = this.#broker.clock.now() + turnMillisecondsMax;
    this.#delivering.pump();
    autoSettle(this.#broker, this.#consumer!);
    if (this.#work < workPerTurnMax) return;
    this.#isResting = true;
    this.#broker.clock.nextTurn(() => {
      this.#isResting = false;
      this.pump();
    });
  }

  deliver(_consumer: number, leaseOrdinal: number, message: StoredMessage): void {
    const { tallies, options } = this.#broker;
    const { tally, lined } = this.#consumer!;
    // The caller counts one delivery.
    tally.delivered--;
    this.#work++;
    if (lined > options.broadcastBacklogMax && isTransient(message)) return void tallies.broadcastsDropped++;
    const matched = this.#match(kindOf(message), routingKeyOf(message), leaseOrdinal);
    this.#work += matched.length * (1 + ((message.bodyEnd - message.keyStart) >>> 10));
    // A slow subscriber must not keep the messages of other topics in memory.
    const own = matched.length > 0 ? detach(message) : message;
    for (let i = 0; i < matched.length; i++) {
      const one = matched[i]!;
      if (one[0].events.broadcast(own, one[1])) tally.delivered++;
      else tallies.broadcastsDropped++;
    }
    if (matched.length > 0 && this.#broker.clock.now() >= this.#turnEnd) this.#work = workPerTurnMax;
  }

  #match(kind: ChannelKind, key: string, leaseOrdinal: number): readonly (readonly [Subscriber, string[]])[] {
    if (this.#matched?.key === key && this.#matched.kind === kind) return this.#matched.all;
    const { patterns, work } = this.#find(kind, key, leaseOrdinal);
    const all = [...patterns];
    this.#work += work;
    if (leaseOrdinal >= this.#allFrom) this.#matched = { key, kind, all };
    return all;
  }

  #find(kind: ChannelKind, key: string, leaseOrdinal: number) {
    const found: Subscription[] = [];
    this.#matcher.match(key, () => noArguments, found);
    if (this.channels.size > 0) this.channels.match(kind, key, found);
    const patterns = new Map<Subscriber, string[]>();
    let checked: Map<Pattern, boolean> | undefined;
    for (const { subscriber, routingKey, from } of found) {
      if (from > leaseOrdinal) continue;
      const { readable } = subscriber;
      if (readable && routingKey[0] === ChannelKind.pattern) {
        if (!(checked ??= new Map()).has(readable)) checked.set(readable, readable.matches(key));
        if (!checked.get(readable)) continue;
      }
      const known = patterns.get(subscriber);
      if (known === undefined) patterns.set(subscriber, [routingKey]);
      else known.push(routingKey);
    }
    return { patterns, work: matchWork + found.length + this.channels.weight + checkWork * (checked?.size ?? 0) };
  }
}
