// The session of one client: begins or resumes it, and changes its subscriptions.
//
//   clean session     its subscriptions are broadcasts, and end with the connection
//   lasting session   a durable queue with RabbitMQ's name for it; each subscription is a binding, and the connection is its lasting consumer
//
// PURE. State owned: the subscriptions, as this connection knows them.

import { BrokerError } from '../../base/errors.ts';
import type { Arguments, Binding, Reply } from '../../broker/api.ts';
import { subscribersExchange } from '../../broker/names.ts';
import type { LastingSubscription } from '../../broker/subscriptions/api.ts';
import type { ConsumerFacts } from '../listener/protocol.ts';
import { Deliveries } from './deliveries.ts';
import { type Filters, PacketType, subscriptionFailure } from './packets.ts';
import type { Client } from './service.ts';
import { Subscriptions } from './subscriptions.ts';
import { checkFilter, keyOf, tooLong } from './topics.ts';
import { writeAck, writeSuback } from './writing.ts';

const queueOf = (clientId: string): string => `mqtt-subscription-${clientId}qos1`;
/** The name of a queue has 255 bytes. */
export const clientIdBytesMax = 255 - queueOf('').length;

/** A binding without this argument has QoS 1, as those that are imported from RabbitMQ. */
const qosArgument = 'x-mqtt-qos';
const qosOf = ({ arguments: given }: LastingSubscription): number => (given[qosArgument] === 0 ? 0 : 1);
const qosMax = 1;

export class Session {
  readonly deliveries: Deliveries;
  readonly isClean: boolean;
  readonly #client: Client;
  readonly #clientId: string;
  readonly #subscriptions = new Subscriptions(() => this.#client.subscriber.newMatcher());

  constructor(client: Client, clientId: string, isClean: boolean) {
    this.#client = client;
    this.#clientId = clientId;
    this.isClean = isClean;
    this.deliveries = new Deliveries(client, this.#subscriptions);
  }

  get #queue(): string {
    return queueOf(this.#clientId);
  }

  get consumers(): ConsumerFacts[] {
    const { consumer: number } = this.deliveries;
    if (number === 0) return [];
    return [{ ...this.#consumeRequest, number, timeoutMilliseconds: 0, ...this.#client.channel.figuresOf(number) }];
  }

  get #consumeRequest() {
    const { prefetch } = this.#client.service.options;
    return { queue: this.#queue, tag: this.#clientId, noAck: false, exclusive: false, prefetch, arguments: {} };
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
    if (this.#clientId === '') return done(false);
    const { subscriber } = this.#client;
    const claim = (next: () => void) => {
      if (claims) return subscriber.claim(this.#clientId, this.#then(next));
      subscriber.hold(this.#clientId);
      next();
    };
    if (!this.isClean)
      return this.#then(() => claim(() => this.#findQueue(done)))(subscriber.subscriptionsOf(this.#queue));
    const refused = subscriber.hasQueue(this.#queue) ? subscriber.deletionRefusal(this.#queue) : null;
    if (refused !== null) return this.#client.fail(refused);
    claim(() => (claims && subscriber.hasQueue(this.#queue) ? this.#deleteQueue(() => done(false)) : done(false)));
  }

  /** If this client has left, a consumer of the queue is a later connection, which could not tell this node of itself. */
  #deleteQueue(done: () => void): void {
    const { channel, isLeaving } = this.#client;
    channel.deleteQueue(this.#queue, isLeaving, false, (outcome) => {
      const isInUse = isLeaving && !outcome.ok && outcome.error.code === 'precondition-failed';
      this.#then<unknown>(done)(isInUse ? { ok: true, value: null } : outcome);
    });
  }

  #findQueue(done: (isPresent: boolean) => void): void {
    const { channel, subscriber, service } = this.#client;
    const declare = () => {
      const { sessionExpirySeconds: seconds } = service.options;
      // Priorities, which quorum queues have by default, would change the order of messages from other protocols.
      const terms: Arguments = { 'x-queue-type': 'classic', ...(seconds > 0 && { 'x-expires': seconds * 1000 }) };
      const queue = { name: this.#queue, durable: true, exclusive: false, autoDelete: false, arguments: terms };
      channel.declareQueue(
        queue,
        this.#then(() => this.#consume(() => done(false))),
      );
    };
    if (!subscriber.hasQueue(this.#queue)) return declare();
    // The queue may be expiring.
    channel.checkQueue(this.#queue, (outcome) => {
      if (!outcome.ok && outcome.error.code === 'not-found' && this.#client.isAlive) declare();
      else this.#then(() => this.#consume(() => done(true)))(outcome);
    });
  }

  #consume(done: () => void): void {
    const { channel, subscriber } = this.#client;
    const follow = this.#then((bound: readonly LastingSubscription[]) => {
      for (const one of bound)
        this.#subscriptions.set(one.pattern, Math.max(qosOf(one), this.#subscriptions.get(one.pattern) ?? 0));
      done();
    });
    if (this.#client.isLeaving) return follow(subscriber.subscriptionsOf(this.#queue));
    channel.consume(
      { ...this.#consumeRequest, isLasting: true },
      this.#then(({ consumer }) => {
        this.deliveries.consumer = consumer;
        follow(subscriber.subscriptionsOf(this.#queue));
      }),
    );
  }

  // ---- SUBSCRIBE and UNSUBSCRIBE

  /** `done` follows the SUBACK. */
  subscribe({ packetId, filters }: Filters, done: () => void): void {
    for (const { filter } of filters) checkFilter(filter);
    const { subscriptionsMax, topicBytesMax } = this.#client.service.options;
    const codes: number[] = filters.map(({ qos }) => Math.min(qos, qosMax));
    const refuse = (error: BrokerError, places: readonly number[]) => {
      this.#client.warn(error, 'a subscription was refused');
      for (const at of places) codes[at] = subscriptionFailure;
    };
    /** The places of each pattern in the packet. The last one has its QoS. */
    const wanted = new Map<string, number[]>();
    let count = this.#subscriptions.size;
    for (const [at, { filter }] of filters.entries()) {
      const pattern = keyOf(filter);
      const isNew = !wanted.has(pattern) && this.#subscriptions.get(pattern) === undefined;
      const refused =
        tooLong(filter, topicBytesMax) ??
        notShared(filter) ??
        (isNew && count >= subscriptionsMax ? tooMany(subscriptionsMax) : null);
      if (refused !== null) refuse(refused, [at]);
      else if (wanted.get(pattern)?.push(at) === undefined) wanted.set(pattern, [at]);
      if (refused === null && isNew) count++;
    }
    const granted = new Set<string>();
    const answer = () => {
      if (!this.#client.isAlive) return;
      writeSuback(this.#client.output, packetId, codes);
      this.deliveries.release();
      done();
    };
    const read = () => this.deliveries.readRetained([...granted], answer);
    const isReplaced = (one: LastingSubscription) =>
      granted.has(one.pattern) && qosOf(one) !== this.#subscriptions.get(one.pattern);
    const repeats = count < this.#subscriptions.size + wanted.size;
    this.deliveries.hold();
    forAll(
      [...wanted],
      ([pattern, places], next) =>
        this.#add(pattern, codes[places.at(-1)!]!, (outcome) => {
          if (outcome.ok) granted.add(pattern);
          else if (outcome.error.code === 'access-refused') refuse(outcome.error, places);
          else return this.#client.fail(outcome.error);
          next();
        }),
      // The new bindings come first, so that no message is missed.
      () => (repeats && !this.isClean ? this.#unbind(isReplaced, read) : read()),
    );
  }

  #add(pattern: string, qos: number, reply: Reply<void>): void {
    const before = this.#subscriptions.get(pattern);
    // A broadcast can come before the reply.
    this.#subscriptions.set(pattern, qos);
    const added: Reply<void> = (outcome) => {
      if (!outcome.ok) this.#subscriptions.set(pattern, before);
      if (this.#client.isAlive) reply(outcome);
    };
    if (this.isClean) this.#client.subscriber.subscribe(pattern, added);
    else this.#client.channel.bind(this.#binding({ pattern, arguments: qos === 0 ? { [qosArgument]: 0 } : {} }), added);
  }

  /** `done` follows the UNSUBACK. */
  unsubscribe({ packetId, filters }: Filters, done: () => void): void {
    for (const { filter } of filters) checkFilter(filter);
    const patterns = new Set(filters.map(({ filter }) => keyOf(filter)));
    const answer = () => {
      writeAck(this.#client.output, PacketType.UNSUBACK, packetId);
      done();
    };
    for (const pattern of patterns) this.#subscriptions.set(pattern, undefined);
    if (!this.isClean) return this.#unbind(({ pattern }) => patterns.has(pattern), answer);
    for (const pattern of patterns) this.#client.subscriber.unsubscribe(pattern);
    answer();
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

/** Begins `work` for all items at once. `done` follows the last `next`. */
function forAll<T>(items: readonly T[], work: (item: T, next: () => void) => void, done: () => void): void {
  let left = items.length + 1;
  const next = () => void (--left === 0 && done());
  for (const item of items) work(item, next);
  next();
}

const tooMany = (most: number): BrokerError =>
  new BrokerError('limit-reached', `the session has ${most} subscriptions (mqtt.subscriptions.max)`);

/** As a usual filter it would match nothing, and the client would wait for ever. */
const notShared = (filter: string): BrokerError | null =>
  filter.startsWith('$share/')
    ? new BrokerError('not-implemented', `filter '${filter}': shared subscriptions are not available`)
    : null;
