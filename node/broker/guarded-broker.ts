// The broker as one compartment sees it. No exception crosses this boundary unnoticed, in either direction.
//
//   door ──► broker    A call that throws has happened not at all if `BrokerApi.changes` is what it was: the exception goes on to the door.
//                      Otherwise it has happened in part, and the process ends. So does a `close` that throws, which would keep leases for ever.
//   broker ──► door    A reply or event that throws fails its compartment. The broker, which may be serving many clients, goes on.
//
// Proxies cover every method of the interfaces, also future ones. The last function among a call's arguments is its reply.
//
// State owned: the sessions that the compartment has opened.

import { type Bulkhead, Compartment, internalError } from '../base/bulkhead.ts';
import type { BrokerError } from '../base/errors.ts';
import type {
  BrokerApi,
  BrokerChannel,
  BrokerSession,
  ChannelEvents,
  LoginGuard,
  Outcome,
  Place,
  PublishRequest,
  SessionEvents,
  SessionInfo,
  Settlement,
  StoredMessage,
} from './api.ts';
import type { BrokerEntries } from './entries/api.ts';
import type { ListEvents } from './lists/api.ts';
import type { SubscriberEvents } from './subscriptions/api.ts';
import type { BrokerTopics } from './topics/api.ts';
import type { BrokerTransactions } from './transactions/api.ts';

type Method = (...values: unknown[]) => unknown;

export class GuardedBroker {
  readonly api: BrokerApi;
  readonly #broker: BrokerApi;
  readonly #compartment: Compartment;
  #sessions: BrokerSession[] = [];

  /** `loginGuard`: applies to every login of the compartment. */
  constructor(broker: BrokerApi, compartment: Compartment, loginGuard: LoginGuard | null = null) {
    this.#broker = broker;
    this.#compartment = compartment;
    this.api = this.#guard(broker, {
      openSession: (info, events) => this.#openSession(info, events),
      ...(loginGuard !== null && {
        login: (user, password, remoteAddress, reply, isStaleEnough) =>
          broker.login(user, password, remoteAddress, reply, isStaleEnough, loginGuard),
      }),
    });
  }

  /** Closes the sessions, for a door that has failed and may not have. */
  closeSessions(): void {
    for (const session of this.#sessions.splice(0)) session.close();
  }

  #openSession(info: SessionInfo, events: SessionEvents): Outcome<BrokerSession> {
    const compartment = this.#compartment;
    const opened = this.#broker.openSession(info, {
      pause: () => compartment.run(() => events.pause()),
      resume: () => compartment.run(() => events.resume()),
      blocked: (...alarm) => compartment.run(() => events.blocked(...alarm)),
      unblocked: () => compartment.run(() => events.unblocked()),
      shutdown: (error) => compartment.run(() => events.shutdown(error)),
      accessChanged: () => compartment.run(() => events.accessChanged?.()),
      attempt: (work) => compartment.run(() => this.#call(work, null, [], false)),
    });
    if (!opened.ok) return opened;
    const inner = opened.value;
    let topics: BrokerTopics | undefined;
    const guardTopics = () => (topics ??= this.#guard(inner.topics));
    let transactions: BrokerTransactions | undefined;
    const guardTransactions = () => (transactions ??= this.#guard(inner.transactions));
    let entries: BrokerEntries | undefined;
    const guardEntries = () => (entries ??= this.#guard(inner.entries));
    const session = this.#guard(inner, {
      openChannel: (told) => this.#guardChannel(inner.openChannel(new GuardedEvents(told, compartment))),
      openSubscriber: (told) => this.#listen(told, (guarded) => inner.openSubscriber(guarded)),
      openPubSub: (told) => this.#listen(told, (guarded) => inner.openPubSub(guarded)),
      openLists: (told) => this.#guard(inner.openLists(guardListEvents(told, compartment))),
      get topics() {
        return guardTopics();
      },
      get transactions() {
        return guardTransactions();
      },
      get entries() {
        return guardEntries();
      },
    });
    this.#sessions = [...this.#sessions.filter(({ isOpen }) => isOpen), session];
    return { ok: true, value: session };
  }

  #listen<T extends object>(events: SubscriberEvents, open: (guarded: SubscriberEvents) => Outcome<T>): Outcome<T> {
    const compartment = this.#compartment;
    const broadcast: SubscriberEvents['broadcast'] = (message, patterns) => {
      try {
        return !compartment.hasFailed && events.broadcast(message, patterns);
      } catch (error) {
        compartment.fail(error);
        return false;
      }
    };
    const opened = open({ broadcast });
    return opened.ok ? { ok: true, value: this.#guard(opened.value) } : opened;
  }

  #guardChannel(inner: BrokerChannel): BrokerChannel {
    const others = this.#guard(inner);
    return new GuardedChannel(inner, others, this.#broker, this.#compartment) as unknown as BrokerChannel;
  }

  /** `replaced`: members that stand for those of `inner`, because they pass further objects across. */
  #guard<T extends object>(inner: T, replaced: Partial<T> | null = null): T {
    return new Proxy(inner, {
      get: (_, name) => {
        const owner = (replaced !== null && name in replaced ? replaced : inner) as Record<string | symbol, unknown>;
        const member = owner[name];
        if (typeof member !== 'function') return member;
        return (...values: unknown[]) => this.#call(member as Method, owner, values, name === 'close');
      },
    });
  }

  #call(method: Method, owner: object | null, values: unknown[], mustSucceed: boolean): unknown {
    const compartment = this.#compartment;
    for (let at = values.length - 1; at >= 0; at--) {
      if (typeof values[at] !== 'function') continue;
      values[at] = guardReply(values[at] as Method, compartment);
      break;
    }
    const { changes } = this.#broker;
    const { hasFailed } = compartment;
    let result: unknown;
    try {
      result = method.apply(owner, values);
    } catch (error) {
      if (mustSucceed || this.#broker.changes !== changes) compartment.bulkhead.breached(error);
      throw error;
    }
    // A reply has failed during the call: the door must not continue with its next request.
    if (compartment.hasFailed !== hasFailed) throw internalError();
    return result;
  }
}

const guardReply =
  (reply: Method, compartment: Compartment): Method =>
  (...values) =>
    compartment.run(() => reply(...values));

const guardListEvents = (events: ListEvents, compartment: Compartment): ListEvents => ({
  answered: (answer, items, list) => compartment.run(() => events.answered(answer, items, list)),
  item: (item) => compartment.run(() => events.item(item)),
  get canTake() {
    return !compartment.hasFailed && events.canTake;
  },
});

/** Returns the broker for a door whose requests share sessions. Each session is a compartment, which ends like a session of a node that stops. */
export function guardSessions(broker: BrokerApi, bulkhead: Bulkhead, part: string): BrokerApi {
  const openSession: BrokerApi['openSession'] = (info, events) => {
    const details = { user: info.principal.user, vhost: info.vhost };
    const compartment = new Compartment(bulkhead, part, details, () => events.shutdown(internalError()));
    return new GuardedBroker(broker, compartment).api.openSession(info, events);
  };
  return new Proxy(broker, {
    get: (_, name: keyof BrokerApi) => {
      const member = name === 'openSession' ? openSession : broker[name];
      return typeof member === 'function' ? member.bind(broker) : member;
    },
  });
}

/** The calls that every message makes, without the 100 ns of a proxy. The other members of a channel are found in `others`. */
class GuardedChannel implements Pick<BrokerChannel, 'publish' | 'settle'> {
  readonly #inner: BrokerChannel;
  readonly #others: BrokerChannel;
  readonly #broker: BrokerApi;
  readonly #compartment: Compartment;

  static {
    const get = (_: object, name: keyof BrokerChannel, channel: GuardedChannel) => channel.#others[name];
    Object.setPrototypeOf(GuardedChannel.prototype, new Proxy({}, { get }));
  }

  constructor(inner: BrokerChannel, others: BrokerChannel, broker: BrokerApi, compartment: Compartment) {
    this.#inner = inner;
    this.#others = others;
    this.#broker = broker;
    this.#compartment = compartment;
  }

  publish(request: PublishRequest, confirmTag: number): ReturnType<BrokerChannel['publish']> {
    const { changes } = this.#broker;
    try {
      return this.#inner.publish(request, confirmTag);
    } catch (error) {
      throw this.#thrown(error, changes);
    }
  }

  settle(settlement: Settlement, consumer: number, first: number, count: number): void {
    const { changes } = this.#broker;
    try {
      this.#inner.settle(settlement, consumer, first, count);
    } catch (error) {
      throw this.#thrown(error, changes);
    }
  }

  #thrown(error: unknown, changes: number): unknown {
    if (this.#broker.changes !== changes) this.#compartment.bulkhead.breached(error);
    return error;
  }
}

/** A class instead of a proxy, because every delivery makes three calls. */
class GuardedEvents implements Required<ChannelEvents> {
  readonly #events: ChannelEvents;
  readonly #compartment: Compartment;

  constructor(events: ChannelEvents, compartment: Compartment) {
    this.#events = events;
    this.#compartment = compartment;
  }

  confirmed(first: number, last: number, ok: boolean): void {
    this.#compartment.run(() => this.#events.confirmed(first, last, ok));
  }
  get readInTurn(): ChannelEvents['readInTurn'] {
    return this.#events.readInTurn;
  }
  full(tag: number): void {
    this.#compartment.run(() => this.#events.full?.(tag));
  }
  returned(message: StoredMessage, tag: number, wasRouted: boolean): void {
    this.#compartment.run(() => this.#events.returned(message, tag, wasRouted));
  }
  placed(tag: number, place: Place): void {
    this.#compartment.run(() => this.#events.placed?.(tag, place));
  }
  publishFailed(error: BrokerError, tag: number): void {
    this.#compartment.run(() => this.#events.publishFailed(error, tag));
  }
  cancelled(consumer: number, reason?: BrokerError): void {
    this.#compartment.run(() => this.#events.cancelled(consumer, reason));
  }

  deliver(consumer: number, ordinal: number, message: StoredMessage, redelivered: boolean, counts: number): void {
    try {
      this.#events.deliver(consumer, ordinal, message, redelivered, counts);
    } catch (error) {
      this.#compartment.fail(error);
    }
  }
  get canDeliver(): boolean {
    return !this.#compartment.hasFailed && this.#events.canDeliver;
  }
  get room(): number {
    return this.#events.room;
  }
  get acceptsEnd(): boolean | undefined {
    return this.#events.acceptsEnd;
  }
  get takesForeign(): ChannelEvents['takesForeign'] {
    return this.#events.takesForeign;
  }
  get propertiesBytesMax(): number | undefined {
    return this.#events.propertiesBytesMax;
  }
}
