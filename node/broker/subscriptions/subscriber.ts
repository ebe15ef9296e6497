// One session as a subscriber: checks its rights, and passes its calls on. `api.ts` has the rules.
//
// State owned: the session's claim, the hub with its patterns, the name of its queue.

import { broadcastExchange, createMatcher, type Matcher, type RoutingEntry } from '../../../cluster/index.ts';
import type { BrokerError } from '../../base/errors.ts';
import type { Outcome, PublishRequest, Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { whenFresh } from '../fresh.ts';
import type { BrokerSubscriber, LastingSubscription, RetainedPage, SubscriberEvents } from './api.ts';
import type { Broadcasts, Hub, Subscriber } from './broadcasts.ts';
import type { Claim, Claims } from './claims.ts';
import { Retained } from './retained.ts';

/** What the subscribers of a process share. */
export interface Subscribers {
  readonly broadcasts: Broadcasts;
  readonly claims: Claims;
}

export class SessionSubscriber implements BrokerSubscriber, Subscriber {
  readonly events: SubscriberEvents;
  readonly end: (error: BrokerError) => void;
  readonly #session: SessionContext;
  readonly #shared: Subscribers;
  readonly #retained: Retained;
  #claim: Claim | null = null;
  #takeover: BrokerError | null = null;
  #hub: Hub | null = null;
  #queue: string | null = null;

  /** `end` ends the session. */
  constructor(
    session: SessionContext,
    shared: Subscribers,
    events: SubscriberEvents,
    end: (error: BrokerError) => void,
  ) {
    this.events = events;
    this.end = end;
    this.#session = session;
    this.#shared = shared;
    this.#retained = new Retained(session);
  }

  claim(name: string, reply: Reply<void>): void {
    const session = this.#session;
    this.hold(name);
    this.#shared.claims.claim(this.#claim!, () => session.broker.admit(session, reply));
  }

  hold(name: string): void {
    this.#claim = this.#shared.claims.hold(this.#session.vhostUid, name, (error) => {
      this.#takeover = error;
      this.end(error);
    });
  }

  isTakeover(error: BrokerError): boolean {
    return error === this.#takeover;
  }

  subscribe(pattern: string, reply: Reply<void>): void {
    const session = this.#session;
    whenFresh(session, reply, () => {
      if (!session.isOpen) return;
      const refused = this.#readRefusal(pattern);
      if (refused !== null) return reply({ ok: false, error: refused });
      this.#hub = this.#shared.broadcasts.hubOf(session.vhost, session.vhostUid);
      this.#hub.subscribe(this, pattern, reply);
    });
  }

  unsubscribe(pattern: string): void {
    this.#hub?.unsubscribe(this, pattern);
  }

  newMatcher<T extends RoutingEntry>(): Matcher<T> {
    return createMatcher('topic');
  }

  hasQueue(queue: string): boolean {
    return this.#session.broker.cluster.metadata.queue(this.#session.vhost, queue) !== undefined;
  }

  deletionRefusal(queue: string): BrokerError | null {
    return this.#session.rights.refusal('declare and delete queues', 'queue', queue);
  }

  subscriptionsOf(queue: string): Outcome<readonly LastingSubscription[]> {
    const { broker, vhost, rights } = this.#session;
    const { metadata } = broker.cluster;
    this.#queue = queue;
    const subscriptions: LastingSubscription[] = [];
    let error = rights.refusal('receive messages', 'queue', queue);
    for (const { source, routingKey: pattern, arguments: given } of metadata.bindingsTo(vhost, 'queue', queue)) {
      if (source !== broadcastExchange) continue;
      error ??= this.#readRefusal(pattern);
      subscriptions.push({ pattern, arguments: given });
    }
    return error === null ? { ok: true, value: subscriptions } : { ok: false, error };
  }

  publishRefusal(routingKey: string): BrokerError | null {
    const { rights } = this.#session;
    return (
      rights.refusal('publish messages', 'exchange', broadcastExchange) ??
      rights.topicRefusal('write', broadcastExchange, routingKey)
    );
  }

  retain(request: PublishRequest, reply: Reply<void>): void {
    const refused = this.publishRefusal(request.publication.routingKey);
    if (refused === null) this.#retained.store(request, reply);
    else reply({ ok: false, error: refused });
  }

  refreshRetained(): void {
    this.#retained.refresh();
  }

  readRetained(pattern: string, from: string, reply: Reply<RetainedPage>): void {
    const refused = this.#readRefusal(pattern);
    if (refused === null) this.#retained.read(pattern, from, reply);
    else reply({ ok: false, error: refused });
  }

  /** A subscription takes the rights of a binding, without those for a queue. */
  #readRefusal(pattern: string): BrokerError | null {
    const { rights } = this.#session;
    return (
      rights.refusal('bind and unbind', 'source', broadcastExchange) ??
      rights.topicRefusal('read', broadcastExchange, pattern)
    );
  }

  /** Ends the session if its user may not read one of its subscriptions any more. */
  followPermission(): void {
    const lasting = this.#queue === null ? null : this.subscriptionsOf(this.#queue);
    let refused = lasting?.ok === false ? lasting.error : null;
    for (const pattern of this.#hub?.patternsOf(this) ?? []) refused ??= this.#readRefusal(pattern);
    if (refused === null) return;
    this.close();
    this.end(refused);
  }

  /** Ends the broadcasts. */
  close(): void {
    for (const pattern of this.#hub?.patternsOf(this) ?? []) this.unsubscribe(pattern);
  }

  /** The session has ended, and its settlements are applied: a successor may begin. */
  release(): void {
    if (this.#claim !== null) this.#shared.claims.release(this.#claim);
  }
}
