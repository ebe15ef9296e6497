// One session's use of Redis's channels: checks its rights, publishes its messages in order, and joins the hub of its virtual host.
//
// State owned: the calls that wait for the metadata, a rate limit, a full pipe or a new hub; the publishes without a confirm.

import { broadcastExchange, type Route } from '../../../cluster/index.ts';
import type { KeyFilter } from '../../access/principal.ts';
import { BrokerError } from '../../base/errors.ts';
import { encodeProperties } from '../../message/fields.ts';
import { globWeight } from '../../message/glob.ts';
import { publicationOf } from '../../message/outgoing.ts';
import type { Outcome, Publication, Reply } from '../api.ts';
import { ClientChannel } from '../channel.ts';
import type { SessionContext } from '../context.ts';
import { whenFresh } from '../fresh.ts';
import { ChannelKind } from '../names.ts';
import { weightOf } from '../rights.ts';
import type { SubscriberEvents } from '../subscriptions/api.ts';
import type { Broadcasts } from '../subscriptions/broadcasts.ts';
import { shardProperties } from '../subscriptions/channel-matcher.ts';
import type { Hub, Subscriber } from '../subscriptions/hub.ts';
import { publishRefusal, readRefusal } from '../subscriptions/topic-rights.ts';
import { metadataUnavailable, notStored } from '../unavailable.ts';
import type { BrokerPubSub } from './api.ts';
import type { Audiences } from './audiences.ts';
import { Copies } from './copies.ts';
import type { Pacer } from './pacer.ts';
import type { Surveys } from './surveys.ts';

/** What the sessions of a process share. */
export interface PubSubParts {
  readonly broadcasts: Broadcasts;
  readonly audiences: Audiences;
  readonly surveys: Surveys;
  readonly pacer: Pacer;
}

export interface PubSubSession extends SessionContext {
  readonly broker: SessionContext['broker'] & PubSubParts;
  /** A pipe is full of broadcasts, and its process answers. */
  readonly waitsForCopies: boolean;
}

interface Task {
  run(): void;
  readonly isPublish?: true;
  readonly reply: Reply<never>;
}

/** A publish that waits for its audience, its copies and its confirm. */
interface Pending {
  readonly reply: Reply<number>;
  left: number;
  count: number;
  error: BrokerError | null;
}

const plainProperties = encodeProperties({ deliveryMode: 2 });
/** Subscriptions that a session may have, however many the others have. */
const ownSubscriptionsMax = 8;
/** A full pipe, or a hub that opens, is looked at this often. */
const retryMilliseconds = 2;
/** A rate limit may have changed after this time. */
const restMillisecondsMax = 1_000;
const noHeaders = () => ({});

export class SessionPubSub implements BrokerPubSub, Subscriber {
  readonly events: SubscriberEvents;
  readonly end: (error: BrokerError) => void;
  readonly usesChannels = true;
  readable: KeyFilter | null;
  readonly #session: PubSubSession;
  readonly #copies: Copies;
  /** The names of `prepare`, and the filter that has passed all of them. */
  readonly #passed = new WeakMap<readonly string[], KeyFilter | null>();
  #hub: Hub | null = null;
  /** No client knows of it, so it counts for no limit. */
  #channel: ClientChannel | null = null;
  #publication: Publication | null = null;
  #tasks: Task[] = [];
  #nextTask = 0;
  #isBusy = false;
  readonly #unconfirmed = new Map<number, Pending>();
  #lastTag = 0;

  /** `end` ends the session. */
  constructor(session: PubSubSession, events: SubscriberEvents, end: (error: BrokerError) => void) {
    this.events = events;
    this.end = end;
    this.#session = session;
    this.#copies = new Copies(session);
    this.readable = session.rights.readableKeys(broadcastExchange);
  }

  #add(task: Task): void {
    this.#tasks.push(task);
    if (!this.#isBusy) this.#proceed();
  }

  #proceed(): void {
    const session = this.#session;
    this.#isBusy = true;
    for (; this.#nextTask < this.#tasks.length && session.isOpen; this.#tasks[this.#nextTask++]!.run()) {
      session.received();
      if (session.gate.isShut)
        return whenFresh<never>(
          session,
          (outcome) => this.#failAll(outcome),
          () => this.#proceed(),
        );
      if (!this.#tasks[this.#nextTask]!.isPublish) continue;
      const isEarly = session.waitsForCopies || session.broker.broadcasts.isOpening(session.vhost);
      const wait = isEarly ? retryMilliseconds : Math.min(session.waitMilliseconds, restMillisecondsMax);
      if (wait > 0) return void session.broker.clock.after(wait, () => session.attempt(() => this.#proceed()));
    }
    this.#failAll(null);
  }

  #failAll(outcome: Outcome<never> | null): void {
    const left = this.#tasks.slice(this.#nextTask);
    this.#tasks = [];
    this.#nextTask = 0;
    this.#isBusy = false;
    if (outcome !== null) for (const { reply } of left) reply(outcome);
  }

  #routeOf(channel: string): Route {
    const { broker, vhost } = this.#session;
    return broker.cluster.metadata.route(vhost, broadcastExchange, channel, noHeaders, []) ?? { shards: [] };
  }

  // -- publishing -------------------------------------------------------------------------------------------------------------------

  publishRefusal(channel: string): BrokerError | null {
    return publishRefusal(this.#session, channel);
  }

  publish(kind: ChannelKind, channel: string, body: Buffer, reply: Reply<number>): void {
    this.#add({ reply, isPublish: true, run: () => this.#publish(kind, channel, body, reply) });
  }

  #publish(kind: ChannelKind, channel: string, body: Buffer, reply: Reply<number>): void {
    const { broker, vhostUid } = this.#session;
    const sender = (this.#channel ??= this.#openChannel());
    if (this.#publication?.routingKey !== channel) this.#publication = publicationOf(broadcastExchange, channel, false);
    const properties = kind === ChannelKind.shard ? shardProperties : plainProperties;
    const request = { publication: this.#publication, properties, body: [body], bodyBytes: body.length, traits: null };
    const routed = sender.publish(request, ++this.#lastTag);
    if (routed instanceof BrokerError) return reply({ ok: false, error: routed });
    const { shards, broadcasts } = this.#routeOf(channel);
    const count = shards.reduce((sum, { queues }) => sum + queues.length, 0);
    const pending: Pending = { reply, left: routed === 'routed' ? 2 : 1, count, error: null };
    if (routed === 'routed') this.#unconfirmed.set(this.#lastTag, pending);
    if (broadcasts === undefined) return advance(pending, 0);
    pending.left++;
    this.#copies.whenArrived(broadcasts, (isCutOff) => {
      if (isCutOff) pending.error ??= metadataUnavailable();
      advance(pending, 0);
    });
    broker.audiences.count(vhostUid, broadcasts, kind + channel, (audience) => advance(pending, audience));
  }

  #openChannel(): ClientChannel {
    const fail = (tag: number, error: BrokerError) => {
      const pending = this.#unconfirmed.get(tag);
      if (pending !== undefined) pending.error ??= error;
    };
    const confirmed = (first: number, last: number, ok: boolean) => {
      for (let tag = first; tag <= last; tag++) {
        if (!ok) fail(tag, notStored());
        const pending = this.#unconfirmed.get(tag);
        if (this.#unconfirmed.delete(tag)) advance(pending!, 0);
      }
    };
    const never = () => {};
    return new ClientChannel(this.#session.broker, this.#session, {
      ...{ confirmed, acceptsEnd: true, full: (tag) => fail(tag, queueFull()) },
      ...{ publishFailed: this.end, returned: never, deliver: never, cancelled: never, canDeliver: false, room: 0 },
    });
  }

  // -- subscribing ------------------------------------------------------------------------------------------------------------------

  prepare(kind: ChannelKind, names: readonly string[], reply: Reply<void>): void {
    const { broker, vhost, vhostUid } = this.#session;
    const open = (filter: KeyFilter | null, refused: string | null) => {
      const error = readRefusal(this.#session, refused);
      if (error !== null) return reply({ ok: false, error });
      if (refused === null) this.#passed.set(names, filter);
      this.#hub = broker.broadcasts.hubOf(vhost, vhostUid);
      this.#hub.whenOpen(reply);
    };
    const run = () => {
      const filter = this.readable;
      this.#filter(kind, names, (allowed) => open(filter, names.find((name, at) => name !== allowed[at]) ?? null));
    };
    this.#add({ reply, run });
  }

  /** Finds the names that the user may read. A command can have so many that this takes a second. */
  #filter(kind: ChannelKind, names: readonly string[], done: (allowed: readonly string[]) => void): void {
    const [session, filter] = [this.#session, this.readable];
    if (filter === null || kind === ChannelKind.pattern) return done(names);
    const allowed: string[] = [];
    function* steps(by: KeyFilter): Generator<number> {
      for (let at = 0; at < names.length && session.isOpen; at++) {
        if (by.matches(names[at]!)) allowed.push(names[at]!);
        yield weightOf(by);
      }
    }
    session.broker.pacer.run(steps(filter), () => session.isOpen && session.attempt(() => done(allowed)));
  }

  subscribe(kind: ChannelKind, names: readonly string[]): BrokerError | null {
    const hub = this.#hub;
    if (!hub?.isOpen || !this.#session.isOpen) return metadataUnavailable();
    const keys = [...new Set(names)].map((name) => kind + name).filter((key) => !hub.has(this, key));
    let refused = readRefusal(this.#session, null) ?? this.#limitRefusal(hub, keys);
    if (this.#passed.get(names) !== this.readable) for (const key of keys) refused ??= this.#readRefusal(key);
    if (refused === null) for (const key of keys) hub.add(this, key);
    return refused;
  }

  whenDelivered(done: () => void): void {
    if (this.#hub?.countOf(this)) this.#hub.whenDelivered(done);
    else done();
  }

  #limitRefusal(hub: Hub, keys: readonly string[]): BrokerError | null {
    const { subscriptionsMax, patternsMax } = this.#session.broker.options.pubSub;
    const beyond = (what: string) =>
      new BrokerError('too-many-requests', `the clients of this process and virtual host may have ${what}`);
    const { channels } = hub;
    if (
      keys.length > 0 &&
      channels.size + keys.length > subscriptionsMax &&
      hub.countOf(this) + keys.length > ownSubscriptionsMax
    )
      return beyond(`${subscriptionsMax} subscriptions (redis.subscriptions.max)`);
    let { weight } = channels;
    for (const key of keys)
      if (key[0] === ChannelKind.pattern && channels.countOf(key) === 0) weight += globWeight(key);
    if (weight <= patternsMax) return null;
    return beyond(`${patternsMax} patterns, and fewer with [ or several * (redis.patterns.max)`);
  }

  /** A pattern may match any channel, so `readable` decides about each message. */
  #readRefusal(key: string): BrokerError | null {
    return readRefusal(this.#session, key[0] === ChannelKind.pattern ? null : key.slice(1));
  }

  unsubscribe(kind: ChannelKind, name: string): void {
    this.#hub?.unsubscribe(this, kind + name);
  }

  /** Ends the session if it may not read one of its subscriptions. */
  followPermission(): void {
    let refused: BrokerError | null = null;
    for (const key of this.#hub?.patternsOf(this) ?? []) refused ??= this.#readRefusal(key);
    this.readable = this.#session.rights.readableKeys(broadcastExchange);
    this.#hub?.changed();
    if (refused === null) return;
    this.#hub?.unsubscribeAll(this);
    this.end(refused);
  }

  close(): void {
    this.#hub?.unsubscribeAll(this);
    this.#channel?.close();
  }

  // -- surveys ----------------------------------------------------------------------------------------------------------------------

  count(kind: ChannelKind, names: readonly string[], reply: Reply<readonly number[]>): void {
    const session = this.#session;
    const keys = names.map((name) => kind + name);
    this.#survey(keys, reply, (hubs) => session.broker.surveys.count(session, hubs, keys));
  }

  list(kind: ChannelKind, pattern: string | null, reply: Reply<readonly string[]>): void {
    const session = this.#session;
    this.#survey<readonly string[]>(
      [],
      (outcome) =>
        outcome.ok ? this.#filter(kind, outcome.value, (value) => reply({ ok: true, value })) : reply(outcome),
      (hubs) => session.broker.surveys.list(session, hubs, kind, pattern),
    );
  }

  #survey<T>(keys: readonly string[], reply: Reply<T>, ask: (hubs: Route['shards']) => Promise<Outcome<T>>): void {
    const session = this.#session;
    const run = () => {
      let error = readRefusal(session, null);
      for (const key of keys) error ??= this.#readRefusal(key);
      if (error !== null) return reply({ ok: false, error });
      void ask(this.#routeOf('').broadcasts ?? []).then((outcome) => session.attempt(() => reply(outcome)));
    };
    this.#add({ reply, run });
  }
}

function advance(pending: Pending, count: number): void {
  pending.count += count;
  if (--pending.left > 0) return;
  const { reply, error } = pending;
  reply(error === null ? { ok: true, value: pending.count } : { ok: false, error });
}

const queueFull = () =>
  new BrokerError(
    'limit-reached',
    'a queue that is bound to the channel is full; subscribers and other queues have the message',
  );
