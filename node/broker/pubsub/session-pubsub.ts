// One session's use of Redis's channels: keeps its calls in order, checks its rights, and joins the hub of its virtual host.
//
// State owned: the calls that wait for the metadata, a rate limit, a full pipe or a new hub; what its user may read.

import { broadcastExchange, type Route } from '../../../cluster/index.ts';
import type { KeyFilter } from '../../access/principal.ts';
import { BrokerError } from '../../base/errors.ts';
import { globWeight } from '../../message/glob.ts';
import type { Outcome, Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { whenFresh } from '../fresh.ts';
import { ChannelKind } from '../names.ts';
import type { Pacer } from '../pacer.ts';
import type { SubscriberEvents } from '../subscriptions/api.ts';
import { type Broadcasts, routeOf } from '../subscriptions/broadcasts.ts';
import type { Hub, Subscriber } from '../subscriptions/hub.ts';
import { publishRefusal, readRefusal } from '../subscriptions/topic-rights.ts';
import { metadataUnavailable } from '../unavailable.ts';
import type { BrokerPubSub } from './api.ts';
import type { Audiences } from './audiences.ts';
import { Publisher } from './publisher.ts';
import { type Sorted, sortNames } from './readable-names.ts';
import type { Surveys } from './surveys.ts';

/** What the sessions of a process share. */
export interface PubSubParts {
  readonly broadcasts: Broadcasts;
  readonly audiences: Audiences;
  /** For the outcomes of AMQP 1.0, whose publishers ask far ahead. Redis's clients must not wait behind them. */
  readonly outcomeAudiences: Audiences;
  readonly surveys: Surveys;
  readonly pacer: Pacer;
}

export interface PubSubSession extends SessionContext {
  readonly broker: SessionContext['broker'] & PubSubParts;
  /** A pipe is full of broadcasts, and its process answers. */
  readonly isCongested: boolean;
}

interface Task {
  run(): void;
  readonly isPublish?: true;
  readonly reply: Reply<never>;
}

/** Subscriptions that a session may have, however many the others have. */
const ownSubscriptionsMax = 8;
/** A full pipe, or a hub that opens, is looked at this often. */
const retryMilliseconds = 2;

export class SessionPubSub implements BrokerPubSub, Subscriber {
  readonly events: SubscriberEvents;
  readonly end: (error: BrokerError) => void;
  readonly usesChannels = true;
  readable: KeyFilter | null;
  isUnderReview = false;
  /** Rights or subscriptions have changed since the review began. */
  #isReviewDue = false;
  readonly #session: PubSubSession;
  readonly #publisher: Publisher;
  /** The names of `prepare`, and the filter that has passed all of them. */
  readonly #passed = new WeakMap<readonly string[], KeyFilter | null>();
  #hub: Hub | null = null;
  /** Empty unless tasks are being run, or wait. */
  #tasks: Task[] = [];
  #nextTask = 0;

  /** `end` ends the session. */
  constructor(session: PubSubSession, events: SubscriberEvents, end: (error: BrokerError) => void) {
    this.events = events;
    this.end = end;
    this.#session = session;
    this.#publisher = new Publisher(session, session.broker.audiences, end);
    this.readable = session.rights.readableKeys(broadcastExchange);
  }

  #add(task: Task): void {
    if (this.#tasks.push(task) === 1) this.#proceed();
  }

  #proceed(): void {
    const session = this.#session;
    for (; this.#nextTask < this.#tasks.length && session.isOpen; this.#run(this.#tasks[this.#nextTask++]!)) {
      session.received();
      if (session.gate.isShut)
        return whenFresh<never>(
          session,
          (outcome) => {
            for (const { reply } of this.#takeRest()) reply(outcome);
          },
          () => this.#proceed(),
        );
      if (!this.#tasks[this.#nextTask]!.isPublish) continue;
      const isEarly = session.isCongested || session.broker.broadcasts.isOpening(session.vhost);
      const wait = isEarly ? retryMilliseconds : session.restMilliseconds;
      if (wait > 0) return void session.broker.clock.after(wait, () => session.attempt(() => this.#proceed()));
    }
    this.#takeRest();
  }

  #run({ run, reply }: Task): void {
    const error = this.#session.lateRefusal();
    if (error === null) run();
    else reply({ ok: false, error });
  }

  /** Empties the tasks, and returns those that have not run. */
  #takeRest(): Task[] {
    const rest = this.#tasks.slice(this.#nextTask);
    this.#tasks = [];
    this.#nextTask = 0;
    return rest;
  }

  // -- publishing -------------------------------------------------------------------------------------------------------------------

  publishRefusal(channel: string): BrokerError | null {
    return publishRefusal(this.#session, channel);
  }

  publish(kind: ChannelKind, channel: string, body: Buffer, reply: Reply<number>): void {
    this.#add({ reply, isPublish: true, run: () => this.#publisher.publish(kind, channel, body, reply) });
  }

  // -- subscribing ------------------------------------------------------------------------------------------------------------------

  prepare(kind: ChannelKind, names: readonly string[], reply: Reply<void>): void {
    const { broker, vhost, vhostUid } = this.#session;
    const open = ({ refused }: Sorted) => {
      const error = readRefusal(this.#session, refused[0] ?? null);
      if (error !== null) return reply({ ok: false, error });
      this.#passed.set(names, this.readable);
      this.#hub = broker.broadcasts.hubOf(vhost, vhostUid);
      this.#hub.whenOpen(reply);
    };
    this.#add({ reply, run: () => this.#sort(kind, names, open) });
  }

  #sort(kind: ChannelKind, names: readonly string[], done: (sorted: Sorted) => void): void {
    if (this.readable === null || kind === ChannelKind.pattern) done({ allowed: names, refused: [] });
    else sortNames(this.#session, this.#session.broker.pacer, this, names, done);
  }

  subscribe(kind: ChannelKind, names: readonly string[]): BrokerError | null {
    const hub = this.#hub;
    if (!hub?.isOpen || !this.#session.isOpen) return metadataUnavailable();
    const keys = [...new Set(names)].map((name) => kind + name).filter((key) => !hub.has(this, key));
    const refused = readRefusal(this.#session, null) ?? this.#limitRefusal(hub, keys);
    if (refused !== null) return refused;
    for (const key of keys) hub.add(this, key);
    if (this.#passed.get(names) !== this.readable) this.#review(hub);
    return null;
  }

  whenDelivered(done: () => void): void {
    if (this.#hub?.countOf(this)) this.#hub.whenDelivered(done);
    else done();
  }

  #limitRefusal(hub: Hub, keys: readonly string[]): BrokerError | null {
    const { subscriptionsMax, patternsMax } = this.#session.broker.options.pubSub;
    const beyond = (what: string) =>
      new BrokerError(
        'too-many-requests',
        `subscribing would exceed the limit of ${what}. All clients of this virtual host on this Warren process share the limit`,
      );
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
    return beyond(
      `${patternsMax} patterns (redis.patterns.max). A pattern with '[' or more than one '*' can count as several`,
    );
  }

  unsubscribe(kind: ChannelKind, name: string): void {
    this.#hub?.unsubscribe(this, kind + name);
  }

  /** Ends the session if it may not read one of its subscriptions. */
  followPermission(): void {
    const [hub, before] = [this.#hub, this.readable];
    this.readable = this.#session.rights.readableKeys(broadcastExchange);
    if (hub === null || hub.countOf(this) === 0) return;
    if (!this.#endsFor(null) && this.readable !== before) this.#review(hub);
  }

  /** Checks the names of all subscriptions again. Until that is done, the hub checks each message. */
  #review(hub: Hub): void {
    hub.changed();
    if ((this.#isReviewDue = this.isUnderReview)) return;
    this.isUnderReview = true;
    const names = hub.patternsOf(this).flatMap((key) => (key[0] === ChannelKind.pattern ? [] : key.slice(1)));
    this.#sort(ChannelKind.plain, names, ({ refused }) => {
      const isKept = (name: string) =>
        hub.has(this, ChannelKind.plain + name) || hub.has(this, ChannelKind.shard + name);
      const name = refused.find(isKept);
      if (name !== undefined && this.#endsFor(name)) return;
      this.isUnderReview = false;
      if (this.#isReviewDue) this.#review(hub);
    });
  }

  /** Ends the session unless it may read this channel; null: the exchange. */
  #endsFor(channel: string | null): boolean {
    const refused = readRefusal(this.#session, channel);
    if (refused === null) return false;
    this.#hub?.unsubscribeAll(this);
    this.end(refused);
    return true;
  }

  close(): void {
    this.#hub?.unsubscribeAll(this);
    this.#publisher.close();
  }

  // -- surveys ----------------------------------------------------------------------------------------------------------------------

  count(kind: ChannelKind, names: readonly string[], reply: Reply<readonly number[]>): void {
    const session = this.#session;
    const keys = names.map((name) => kind + name);
    this.#survey(kind, names, reply, (hubs) => session.broker.surveys.count(session, hubs, keys));
  }

  list(kind: ChannelKind, pattern: string | null, reply: Reply<readonly string[]>): void {
    const session = this.#session;
    const show = ({ allowed }: Sorted) => {
      const error = readRefusal(session, null);
      reply(error === null ? { ok: true, value: allowed } : { ok: false, error });
    };
    this.#survey<readonly string[]>(
      kind,
      [],
      (outcome) => (outcome.ok ? this.#sort(kind, outcome.value, show) : reply(outcome)),
      (hubs) => session.broker.surveys.list(session, hubs, kind, pattern),
    );
  }

  /** `names`: those that the user must be allowed to read. */
  #survey<T>(
    kind: ChannelKind,
    names: readonly string[],
    reply: Reply<T>,
    ask: (hubs: Route['shards']) => Promise<Outcome<T>>,
  ): void {
    const session = this.#session;
    const begin = ({ refused }: Sorted) => {
      const error = readRefusal(session, refused[0] ?? null);
      if (error !== null) return reply({ ok: false, error });
      void ask(routeOf(session, '').broadcasts ?? []).then((outcome) => session.attempt(() => reply(outcome)));
    };
    this.#add({ reply, run: () => this.#sort(kind, names, begin) });
  }
}
