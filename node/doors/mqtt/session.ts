// The session of one client: begins or resumes it, and changes its subscriptions.
//
//   clean session     its subscriptions are broadcasts, and end with the connection
//   lasting session   a durable queue with RabbitMQ's name for it; each subscription is a binding, and the connection is its lasting consumer
//
// PURE. State owned: the subscriptions, as this connection knows them.

import { BrokerError } from '../../base/errors.ts';
import type { Binding, Reply, StoredMessage } from '../../broker/api.ts';
import { withSplitDots } from '../../broker/mqtt-imports.ts';
import {
  argumentsOf,
  optionsOf,
  type SubscriptionOptions,
  sessionQueueOf,
  sharePrefix,
} from '../../broker/mqtt-names.ts';
import { subscribersExchange } from '../../broker/names.ts';
import type { LastingSubscription } from '../../broker/subscriptions/api.ts';
import { filterOf, keyOf } from '../../message/mqtt-topics.ts';
import type { ConsumerFacts } from '../listener/protocol.ts';
import { Deliveries } from './deliveries.ts';
import { PacketType } from './packets.ts';
import { MqttError, protocolError, Reason, reasonOf } from './reasons.ts';
import { type Filters, RetainHandling } from './requests.ts';
import { type Client, queueTerms } from './service.ts';
import { Shares } from './shares.ts';
import { Subscriptions } from './subscriptions.ts';
import { checkFilter, filterRefusal, shareOf } from './topics.ts';
import { writeReasons } from './writing.ts';

/** The expiry of a queue whose session ends with its connection. */
const endedMilliseconds = 1;
/** Leases beyond what the client takes at once, so that it does not wait for a commit after each acknowledgement. */
const leasesAhead = 64;

const isSame = (one: SubscriptionOptions, other: SubscriptionOptions): boolean =>
  one.qos === other.qos &&
  one.noLocal === other.noLocal &&
  one.retainAsPublished === other.retainAsPublished &&
  one.skipsRetained === other.skipsRetained &&
  one.subscriptionId === other.subscriptionId;

/** The options that a client has chosen here replace imported ones, and a higher QoS replaces a lower one. */
function precedenceOf(one: LastingSubscription): number {
  const { qos, splitsDots } = optionsOf(one.arguments);
  return splitsDots ? qos - 3 : qos;
}

export class Session {
  readonly deliveries: Deliveries;
  readonly subscriptions = new Subscriptions(() => this.#client.subscriber.newMatcher());
  /** Known once `begin` has ended the earlier connections. */
  isClean = true;
  /** `begin` has deleted an earlier session. */
  hasReplaced = false;
  readonly #client: Client;
  #shares: Shares | null = null;
  #isNew = false;
  /** A pattern may have two bindings, after an interrupted change of its options. */
  #hasOutdatedBindings = false;

  constructor(client: Client) {
    this.#client = client;
    this.deliveries = new Deliveries(client, this.subscriptions);
  }

  get #queue(): string {
    return sessionQueueOf(this.#client.terms.clientId);
  }

  get consumers(): ConsumerFacts[] {
    const client = this.#client;
    const own = { ...this.#consumeRequest, number: this.deliveries.consumer };
    const all = own.number === 0 ? [] : [own];
    for (const { queue, consumer: number } of this.#shares?.all() ?? [])
      all.push({ ...own, queue, number, prefetch: client.terms.inFlightMax });
    return all.map((one) => ({ ...one, timeoutMilliseconds: 0, ...client.channel.figuresOf(one.number) }));
  }

  get #consumeRequest() {
    const { service, terms } = this.#client;
    const prefetch = Math.min(service.options.prefetch, terms.inFlightMax + leasesAhead);
    return { queue: this.#queue, tag: terms.clientId, noAck: false, exclusive: false, prefetch, arguments: {} };
  }

  /** As `ChannelEvents.deliver`. */
  deliver(consumer: number, ordinal: number, message: StoredMessage, redelivered: boolean, count: number): void {
    if (consumer === this.deliveries.consumer) return this.deliveries.leased(ordinal, message, redelivered, count);
    const { pattern, grant } = this.#shares!.ofConsumer(consumer)!;
    this.deliveries.shared(consumer, ordinal, message, pattern, grant);
  }

  /** Returns a reply that continues with `next`, and ends the connection at an error. */
  #then<T>(next: (value: T) => void): Reply<T> {
    return (outcome) => {
      if (!this.#client.isAlive) return;
      if (outcome.ok) next(outcome.value);
      else this.#client.fail(outcome.error);
    };
  }

  // ---- CONNECT

  /**
   * `claims`: ends the earlier connections with this client id, unless the user may not take their session. False for a client that has left during its
   * login: a later connection may have overtaken it, whose session it must not end.
   */
  begin(claims: boolean, done: (isPresent: boolean) => void): void {
    const { subscriber, terms } = this.#client;
    const { clientId, startsAnew, expiryMilliseconds } = terms;
    if (clientId === '') return done(false);
    const claim = () => {
      if (claims)
        return subscriber.claim(
          clientId,
          this.#then(() => this.#choose(done)),
        );
      subscriber.hold(clientId);
      if (startsAnew || this.#hasEnded) done(false);
      else this.#choose(done);
    };
    if (expiryMilliseconds === 0 && !subscriber.hasQueue(this.#queue)) return claim();
    if (!startsAnew) return this.#then(claim)(subscriber.subscriptionsOf(this.#queue));
    const refused = subscriber.deletionRefusal(this.#queue);
    if (refused === null) claim();
    else this.#client.fail(refused);
  }

  get #hasEnded(): boolean {
    return this.#client.subscriber.expiryOf(this.#queue) === endedMilliseconds;
  }

  #choose(done: (isPresent: boolean) => void): void {
    const { subscriber, terms } = this.#client;
    const beginNew = () => (terms.expiryMilliseconds === 0 ? done(false) : this.#declare(done));
    if (!subscriber.hasQueue(this.#queue)) return beginNew();
    if (terms.startsAnew || this.#hasEnded) return this.#deleteQueue(beginNew, () => done(false));
    // The queue may be expiring.
    this.#client.channel.checkQueue(this.#queue, (outcome) => {
      if (!outcome.ok && outcome.error.code === 'not-found' && this.#client.isAlive) beginNew();
      else this.#then(() => this.#consume(() => done(true)))(outcome);
    });
  }

  /** `overtaken`: this client has left, and the queue has a consumer. That is a later connection, which could not tell this node of itself. */
  #deleteQueue(done: () => void, overtaken: () => void): void {
    const { channel, isLeaving } = this.#client;
    this.hasReplaced = true;
    channel.deleteQueue(this.#queue, isLeaving, false, (outcome) => {
      if (isLeaving && !outcome.ok && outcome.error.code === 'precondition-failed')
        this.#then(overtaken)({ ok: true, value: null });
      else this.#then(done)(outcome);
    });
  }

  #declare(done: (isPresent: boolean) => void): void {
    const { channel, service } = this.#client;
    this.#isNew = true;
    channel.declareQueue(
      queueTerms(this.#queue, service.options),
      this.#then(() => this.#consume(() => done(false))),
    );
  }

  #consume(done: () => void): void {
    const { channel, subscriber, terms } = this.#client;
    this.isClean = false;
    const follow = () =>
      this.#then((bound: readonly LastingSubscription[]) => this.#follow(bound, done))(
        subscriber.subscriptionsOf(this.#queue),
      );
    const setExpiry = () => {
      // Before MQTT 5 a client asks for no time, and an imported session keeps a longer one.
      const isOther = terms.level === 5 || subscriber.expiryOf(this.#queue) < terms.expiryMilliseconds;
      if (isOther && this.#client.isUpgraded) this.setExpiry(terms.expiryMilliseconds, this.#then(follow));
      else follow();
    };
    if (this.#client.isLeaving) return setExpiry();
    channel.consume(
      { ...this.#consumeRequest, isLasting: true },
      this.#then(({ consumer }) => {
        this.deliveries.consumer = consumer;
        setExpiry();
      }),
    );
  }

  #follow(bound: readonly LastingSubscription[], done: () => void): void {
    const shared = new Map<string, SubscriptionOptions>();
    for (const { pattern, arguments: given } of bound.toSorted((a, b) => precedenceOf(a) - precedenceOf(b))) {
      const [options, filter] = [optionsOf(given), filterOf(pattern)];
      if (!filter.startsWith(sharePrefix)) this.#set(pattern, options);
      else if (filterRefusal(filter, Number.POSITIVE_INFINITY) === null)
        shared.set(filter, { ...options, qos: Math.min(1, options.qos) });
    }
    const patterns = [...new Set(bound.map(({ pattern }) => pattern))];
    this.#hasOutdatedBindings = patterns.length < bound.length;
    const resume = () => this.deliveries.resumeRetained(patterns, () => void (this.#client.isAlive && done()));
    forAll([...shared], ([filter, options], next) => this.#memberships.join(filter, options, this.#then(next)), resume);
  }

  get #memberships(): Shares {
    return (this.#shares ??= new Shares(this.#client));
  }

  /** How long the session, and so its shared subscriptions, outlive this connection. */
  setExpiry(milliseconds: number, reply: Reply<void>): void {
    // A client that has left before its CONNACK may have been overtaken, and must not shorten the session of its successor.
    const mayShorten = this.deliveries.consumer > 0 || this.#isNew;
    if (this.isClean || (!mayShorten && this.#client.subscriber.expiryOf(this.#queue) >= milliseconds))
      return reply({ ok: true, value: undefined });
    const set = () =>
      this.#client.subscriber.setExpiry(this.#queue, Math.max(endedMilliseconds, milliseconds), false, reply);
    forAll(
      [...(this.#shares?.all() ?? [])],
      ({ queue }, next) => this.#memberships.lengthen(queue, milliseconds, this.#then(next)),
      set,
    );
  }

  // ---- SUBSCRIBE and UNSUBSCRIBE

  #has(filter: string): boolean {
    const pattern = keyOf(filter);
    return (
      this.subscriptions.get(pattern) !== undefined || this.#isImported(pattern) || this.#shares?.has(filter) === true
    );
  }

  #isImported(pattern: string): boolean {
    return this.subscriptions.get(withSplitDots(pattern))?.splitsDots === true;
  }

  /** A subscription that was imported from RabbitMQ takes the new options, and keeps matching as it did there. */
  #set(pattern: string, options: SubscriptionOptions): void {
    const isImported = this.#isImported(pattern);
    this.subscriptions.set(pattern, options);
    if (isImported) this.subscriptions.set(withSplitDots(pattern), { ...options, splitsDots: true });
  }

  /** Forgets the subscriptions that were imported from RabbitMQ for these patterns. Returns a test for their bindings. */
  #dropImported(patterns: Iterable<string>): (one: LastingSubscription) => boolean {
    const imported = new Set([...patterns].map(withSplitDots));
    for (const pattern of imported)
      if (this.subscriptions.get(pattern)?.splitsDots) this.subscriptions.set(pattern, undefined);
    return (one) => imported.has(one.pattern) && optionsOf(one.arguments).splitsDots === true;
  }

  #granted(filter: string, asked: SubscriptionOptions): SubscriptionOptions {
    const { terms, isUpgraded } = this.#client;
    if (shareOf(filter) === null) {
      const options = isUpgraded ? asked : { ...asked, qos: Math.min(1, asked.qos) };
      return terms.isBridge ? { ...options, noLocal: true, retainAsPublished: true } : options;
    }
    if (asked.noLocal)
      throw protocolError(`the shared subscription '${filter.slice(0, 255)}' cannot use the No Local option`);
    // A message that one member has not acknowledged goes to another one.
    return { ...asked, qos: Math.min(1, asked.qos) };
  }

  #refusalOf(filter: string, count: number): BrokerError | null {
    const { service, subscriber } = this.#client;
    const { subscriptionsMax: most, topicBytesMax } = service.options;
    if (count > most)
      return new BrokerError(
        'limit-reached',
        `the session has reached its limit of ${most} subscriptions (mqtt.subscriptions.max)`,
      );
    const early = shareOf(filter) === null ? null : subscriber.earlyRefusal('a shared subscription');
    return (
      filterRefusal(filter, topicBytesMax) ??
      (early && new MqttError(Reason.sharedSubscriptionsNotSupported, early.code, early.detail))
    );
  }

  /** `done` follows the SUBACK. */
  subscribe({ packetId, filters }: Filters, done: () => void): void {
    for (const { filter } of filters) checkFilter(filter);
    const granted = filters.map(({ filter, options }) => this.#granted(filter, options));
    const reasons = granted.map(({ qos }) => qos);
    let problem: BrokerError | null = null;
    const refuse = (error: BrokerError, places: readonly number[]) => {
      this.#client.warn(error, 'a subscription was rejected');
      problem ??= error;
      for (const at of places) reasons[at] = reasonOf(error);
    };
    /** The places of each filter in the packet. The last one has its options. */
    const wanted = new Map<string, number[]>();
    let count = this.subscriptions.size + (this.#shares?.size ?? 0);
    for (const [at, { filter }] of filters.entries()) {
      const isNew = !wanted.has(filter) && !this.#has(filter);
      const refused = this.#refusalOf(filter, isNew ? count + 1 : 0);
      if (refused !== null) refuse(refused, [at]);
      else if (wanted.get(filter)?.push(at) === undefined) wanted.set(filter, [at]);
      if (refused === null && isNew) count++;
    }
    const [replaced, toRead] = [new Map<string, SubscriptionOptions>(), [] as string[]];
    const answer = () => {
      if (!this.#client.isAlive) return;
      writeReasons(this.#client.output, this.#client.terms, PacketType.SUBACK, packetId, reasons, problem);
      this.deliveries.release();
      done();
    };
    const read = () => this.deliveries.readRetained(toRead, answer);
    const unbindReplaced = () => {
      const isChanged = ({ pattern, arguments: given }: LastingSubscription) =>
        replaced.has(pattern) && !optionsOf(given).splitsDots && !isSame(optionsOf(given), replaced.get(pattern)!);
      this.#unbind(isChanged, read);
    };
    this.deliveries.hold();
    const add = () =>
      forAll(
        [...wanted],
        ([filter, places], next) => {
          const [at, isNew] = [places.at(-1)!, !this.#has(filter)];
          const { retainHandling } = filters[at]!;
          const before = this.subscriptions.get(keyOf(filter));
          const isRepeated = before !== undefined && isSame(before, granted[at]!) && !this.#hasOutdatedBindings;
          const isRead = retainHandling === RetainHandling.always || (retainHandling === RetainHandling.ifNew && isNew);
          this.#add(filter, granted[at]!, (outcome) => {
            if (!outcome.ok && !isRefusal(outcome.error)) return this.#client.fail(outcome.error);
            if (!outcome.ok) refuse(outcome.error, places);
            if (outcome.ok && !isNew && !isRepeated) replaced.set(keyOf(filter), granted[at]!);
            if (outcome.ok && isRead && shareOf(filter) === null) toRead.push(keyOf(filter));
            next();
          });
        },
        // The new bindings come first, so that no message is missed.
        () => (replaced.size > 0 && !this.isClean ? unbindReplaced() : read()),
      );
    this.#pinIf(
      [...wanted].some(([filter, places]) => granted[places.at(-1)!]!.qos < 2 && this.#hasQos2(keyOf(filter))),
      add,
    );
  }

  #hasQos2(pattern: string): boolean {
    return this.subscriptions.get(pattern)?.qos === 2;
  }

  /** Before a subscription loses QoS 2: a successor must repeat its messages with that, or the client would keep their identifiers. */
  #pinIf(isLowered: boolean, next: () => void): void {
    const open = isLowered ? this.deliveries.leasesWithQos2 : [];
    if (open.length === 0) return next();
    this.#client.subscriber.pin(this.deliveries.consumer, open, this.#then(next));
  }

  #add(filter: string, options: SubscriptionOptions, reply: Reply<void>): void {
    const pattern = keyOf(filter);
    const bind = (bound: Reply<void>) =>
      this.#client.channel.bind(this.#binding({ pattern, arguments: argumentsOf(options) }), bound);
    if (shareOf(filter) !== null)
      return this.#memberships.join(filter, options, (joined) => {
        if (!joined.ok || this.isClean) return reply(joined);
        bind(
          (outcome) =>
            void (
              this.#client.isAlive &&
              (outcome.ok ? reply(outcome) : this.#memberships.leave(filter, () => reply(outcome)))
            ),
        );
      });
    const imported = withSplitDots(pattern);
    const [before, importedBefore] = [this.subscriptions.get(pattern), this.subscriptions.get(imported)];
    // A broadcast can come before the reply.
    this.#set(pattern, options);
    const added: Reply<void> = (outcome) => {
      if (!outcome.ok) this.subscriptions.set(pattern, before);
      if (!outcome.ok && importedBefore?.splitsDots) this.subscriptions.set(imported, importedBefore);
      if (this.#client.isAlive) reply(outcome);
    };
    if (this.isClean) this.#client.subscriber.subscribe(pattern, added);
    else bind(added);
  }

  /** `done` follows the UNSUBACK. */
  unsubscribe({ packetId, filters }: Filters, done: () => void): void {
    for (const { filter } of filters) checkFilter(filter);
    const reasons = filters.map(({ filter }) => (this.#has(filter) ? Reason.success : Reason.noSubscriptionExisted));
    const patterns = new Set(filters.map(({ filter }) => keyOf(filter)));
    const answer = () => {
      writeReasons(this.#client.output, this.#client.terms, PacketType.UNSUBACK, packetId, reasons);
      done();
    };
    const shared = [...patterns].map(filterOf).filter((filter) => this.#shares?.has(filter));
    const leave = () => forAll(shared, (filter, next) => this.#memberships.leave(filter, next), answer);
    const isLowered = [...patterns].some((pattern) => this.#hasQos2(pattern));
    for (const pattern of patterns) this.subscriptions.set(pattern, undefined);
    this.deliveries.unsubscribed(patterns);
    if (!this.isClean) {
      const isImported = this.#dropImported(patterns);
      return this.#pinIf(isLowered, () => this.#unbind((one) => patterns.has(one.pattern) || isImported(one), leave));
    }
    for (const pattern of patterns) this.#client.subscriber.unsubscribe(pattern);
    leave();
  }

  /** Reads all bindings of the session: call it once for a packet. */
  #unbind(isMeant: (one: LastingSubscription) => boolean, done: () => void): void {
    const { subscriber, channel } = this.#client;
    const unbind = this.#then((bound: readonly LastingSubscription[]) =>
      forAll(bound.filter(isMeant), (one, next) => channel.unbind(this.#binding(one), this.#then(next)), done),
    );
    unbind(subscriber.subscriptionsOf(this.#queue));
  }

  #binding({ pattern, arguments: given }: LastingSubscription): Binding {
    const destination = { kind: 'queue', name: this.#queue } as const;
    return { source: subscribersExchange, destination, routingKey: pattern, arguments: given };
  }
}

/** True if the subscription is certainly not made. */
const isRefusal = ({ code }: BrokerError): boolean => code === 'access-refused' || code === 'precondition-failed';

/** Begins `work` for all items at once. `done` follows the last `next`. */
function forAll<T>(items: readonly T[], work: (item: T, next: () => void) => void, done: () => void): void {
  let left = items.length + 1;
  const next = () => void (--left === 0 && done());
  for (const item of items) work(item, next);
  next();
}
