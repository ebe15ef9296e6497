// One session as a subscriber: checks its rights, and passes its calls on. `api.ts` has the rules.
//
// State owned: the session's claim, the hub with its patterns, the names of its queues, its will.

import {
  broadcastExchange,
  type CommandResult,
  crc32,
  createMatcher,
  isInForce,
  type Matcher,
  nodeOfProcess,
  notYetInForce,
  ResultCode,
  type RoutingEntry,
  retainedQueue,
  type SessionCommand,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Outcome, PublishRequest, Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { whenFresh } from '../fresh.ts';
import { receiptExtras } from '../publish/extras.ts';
import { isPassing } from '../topology/list-queues.ts';
import { earlyEventsError, queueFor, sourceRefusal, unavailable } from '../topology/topology.ts';
import { mayBeApplied, metadataUnavailable, sessionLost } from '../unavailable.ts';
import type {
  BrokerEvent,
  BrokerSubscriber,
  LastingSubscription,
  RetainedMark,
  RetainedPage,
  SubscriberEvents,
  Will,
} from './api.ts';
import { type Broadcasts, isBound, routeOf } from './broadcasts.ts';
import type { Claim, Claims } from './claims.ts';
import type { ClientIds } from './client-ids.ts';
import type { Events } from './events.ts';
import type { Hub, Subscriber } from './hub.ts';
import { Retained } from './retained.ts';
import { publishRefusal, readRefusal } from './topic-rights.ts';
import { KeptWill, untilArrived } from './will.ts';

/** What the subscribers of a process share. */
export interface Subscribers {
  readonly broadcasts: Broadcasts;
  readonly events: Events;
  readonly claims: Claims;
  readonly clientIds: ClientIds;
}

export class SessionSubscriber implements BrokerSubscriber, Subscriber {
  readonly events: SubscriberEvents;
  readonly end: (error: BrokerError) => void;
  mayMissTransient = false;
  readonly #session: SessionContext;
  readonly #shared: Subscribers;
  readonly #retained: Retained;
  #claim: Claim | null = null;
  #takeover: BrokerError | null = null;
  #hub: Hub | null = null;
  #queues: readonly string[] = [];
  #will: KeptWill | null = null;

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

  earlyRefusal(what: string): BrokerError | null {
    const { metadata } = this.#session.broker.cluster;
    if (isInForce('sessions', metadata.machineVersion)) return null;
    return new BrokerError('unavailable', notYetInForce('sessions', what, metadata));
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
      const refused = this.readRefusal(pattern) ?? earlyEventsError(session, broadcastExchange, pattern);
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

  allowTransientLoss(): void {
    this.mayMissTransient = true;
  }

  isPassing(name: string): boolean {
    const { broker, vhost, rights } = this.#session;
    const queue = broker.cluster.metadata.queue(vhost, name);
    return queue !== undefined && isPassing(broker.cluster.metadata, queue) && rights.has('configure', 'queue', name);
  }

  hasQueue(queue: string): boolean {
    return this.#session.broker.cluster.metadata.queue(this.#session.vhost, queue) !== undefined;
  }

  expiryOf(name: string): number {
    const { metadata } = this.#session.broker.cluster;
    const queue = metadata.queue(this.#session.vhost, name);
    const expires = queue && metadata.effectiveArguments(queue.uid)?.['x-expires'];
    return typeof expires === 'number' ? expires : Number.POSITIVE_INFINITY;
  }

  setExpiry(name: string, milliseconds: number, lengthens: boolean, reply: Reply<void>): void {
    const session = this.#session;
    const { cluster } = session.broker;
    if (!lengthens && this.expiryOf(name) === milliseconds) return reply({ ok: true, value: undefined });
    const queue = this.deletionRefusal(name) ?? queueFor(session, 'receive messages', name);
    if (queue instanceof BrokerError) return reply({ ok: false, error: queue });
    const { 'x-expires': _, ...others } = queue.arguments;
    const table = Number.isFinite(milliseconds) ? { ...others, 'x-expires': milliseconds } : others;
    const told = (isDone: boolean) =>
      reply(isDone ? { ok: true, value: undefined } : { ok: false, error: metadataUnavailable(mayBeApplied) });
    cluster.changeMetadata({ kind: 'configureQueue', uid: queue.uid, arguments: table, lengthens }, (result) =>
      result === null ? told(false) : cluster.whenVisible(told),
    );
  }

  publishEvent({ describe }: { readonly describe: () => BrokerEvent }): void {
    this.#shared.events.publish(this.#session.vhost, describe);
  }

  get nodeName(): string {
    const { metadata, node } = this.#session.broker.cluster;
    return nodeOfProcess(metadata.member(node)?.name ?? `${node}`);
  }

  isBound(pattern: string): boolean {
    return isBound(this.#session, pattern);
  }

  mayBeHeard(routingKey: string): boolean {
    const route = routeOf(this.#session, routingKey);
    return route.shards.length > 0 || route.broadcasts !== undefined;
  }

  isRepeat(request: PublishRequest, reply: Reply<boolean>): void {
    const { consumer, number, checksum } = receiptExtras(request).receipt!;
    this.#change('look', consumer, [number, checksum], (outcome) =>
      reply(outcome.ok ? { ok: true, value: outcome.value !== null } : outcome),
    );
  }

  release(consumer: number, numbers: readonly number[], reply: Reply<unknown>): void {
    this.#change('release', consumer, numbers, reply);
  }

  whenArrived(consumer: number, numbers: readonly number[], reply: Reply<unknown>): void {
    this.#change('await', consumer, numbers, reply);
  }

  mark(consumer: number, patterns: readonly string[], cutoff: number, reply: Reply<unknown>): void {
    if (this.#hasMarks) this.#change('mark', consumer, [cutoff, ...this.#marksOf(patterns)], reply);
    else reply({ ok: true, value: null });
  }

  unmark(consumer: number, patterns: readonly string[], reply: Reply<unknown>): void {
    this.release(consumer, this.#marksOf(patterns), reply);
  }

  findMark(consumer: number, patterns: readonly string[], reply: Reply<RetainedMark | null>): void {
    if (!this.#hasMarks) return reply({ ok: true, value: null });
    this.#change('findMark', consumer, this.#marksOf(patterns), (outcome) => {
      if (!outcome.ok) return reply(outcome);
      const found = outcome.value;
      reply({ ok: true, value: found && { at: found.extra, cutoff: found.value } });
    });
  }

  get #hasMarks(): boolean {
    return isInForce('sessionMarks', this.#session.broker.cluster.metadata.machineVersion);
  }

  /**
   * A mark names the queue of retained messages, because its cutoff is an index in the log of that queue's shard. The high bit separates marks from the
   * session's packet identifiers, which share their table.
   */
  #marksOf(patterns: readonly string[]): number[] {
    const queue = this.#session.broker.cluster.metadata.queue(this.#session.vhost, retainedQueue);
    return patterns.map((pattern) => (crc32(`${queue?.uid} ${pattern}`) | 0x8000_0000) >>> 0);
  }

  pin(consumer: number, leaseOrdinals: readonly number[], reply: Reply<unknown>): void {
    this.#change('pin', consumer, leaseOrdinals, reply);
  }

  answer(consumer: number, leaseOrdinals: readonly number[], reply: Reply<unknown>): void {
    this.#change('answer', consumer, leaseOrdinals, reply);
  }

  /** Replies with the result if its code is `repeated`, and with null if it is `ok`. */
  #change(
    kind: Extract<SessionCommand, { consumer: number }>['kind'],
    consumer: number,
    numbers: readonly number[],
    reply: Reply<CommandResult | null>,
  ): void {
    const session = this.#session;
    const { consumers, cluster } = session.broker;
    const known = consumers.get(consumer);
    const queue = known && cluster.metadata.queueByUid(known.queue);
    if (queue === undefined) return reply({ ok: false, error: sessionLost() });
    untilArrived(
      session,
      queue.shard,
      { kind, consumer, numbers },
      () => session.isOpen,
      (result) => {
        if (result?.code === ResultCode.ok) reply({ ok: true, value: null });
        else if (result?.code === ResultCode.repeated) reply({ ok: true, value: result });
        else reply({ ok: false, error: result === null ? unavailable(queue) : sessionLost() });
      },
    );
  }

  succeed(name: string, resumes: boolean, will: Will | null, reply: Reply<boolean>): void {
    if (will === null && !this.hasQueue(retainedQueue)) return reply({ ok: true, value: false });
    this.#retained.withQueue(reply, (queue) => {
      // Nothing would end a will that is stored now.
      if (!this.#session.isOpen) return;
      const kept = new KeptWill(this.#session, queue, name);
      if (will !== null) this.#will = kept;
      kept.begin(resumes, will, reply);
    });
  }

  endWill(delayMilliseconds: number | null): void {
    if (this.#will !== null) this.#will.delay = delayMilliseconds;
  }

  forget(queue: string): void {
    this.#queues = this.#queues.filter((other) => other !== queue);
  }

  deletionRefusal(queue: string): BrokerError | null {
    return this.#session.rights.refusal('declare and delete queues', 'queue', queue);
  }

  subscriptionsOf(queue: string): Outcome<readonly LastingSubscription[]> {
    const { broker, vhost, rights } = this.#session;
    const { metadata } = broker.cluster;
    if (!this.#queues.includes(queue)) this.#queues = [...this.#queues, queue];
    const subscriptions: LastingSubscription[] = [];
    let error = rights.refusal('receive messages', 'queue', queue);
    for (const { source, routingKey: pattern, arguments: given } of metadata.bindingsTo(vhost, 'queue', queue)) {
      if (source !== broadcastExchange) continue;
      error ??= sourceRefusal(this.#session, { source, routingKey: pattern, arguments: given });
      subscriptions.push({ pattern, arguments: given });
    }
    return error === null ? { ok: true, value: subscriptions } : { ok: false, error };
  }

  publishRefusal(routingKey: string): BrokerError | null {
    return publishRefusal(this.#session, routingKey);
  }

  retain(request: PublishRequest, isWill: boolean, reply: Reply<void>): void {
    const refused = this.publishRefusal(request.publication.routingKey);
    if (refused === null) this.#retained.store(request, isWill, reply);
    else reply({ ok: false, error: refused });
  }

  importRetained(request: PublishRequest, position: number, reply: Reply<boolean>): void {
    const refused = this.publishRefusal(request.publication.routingKey);
    if (refused === null) this.#retained.import(request, position, reply);
    else reply({ ok: false, error: refused });
  }

  refreshRetained(): void {
    this.#retained.refresh();
  }

  readRetained(pattern: string, from: string, cutoff: number, reply: Reply<RetainedPage>): void {
    const refused = this.readRefusal(pattern);
    if (refused === null) this.#retained.read(pattern, from, cutoff, reply);
    else reply({ ok: false, error: refused });
  }

  readRefusal(pattern: string): BrokerError | null {
    return readRefusal(this.#session, pattern);
  }

  /** Drops a will that the user may not publish any more, and ends the session if it may not read one of its subscriptions. */
  followPermission(): void {
    if (this.#mayNotHaveWill) this.#endWill(() => {});
    this.#will?.storeAuthor();
    let refused: BrokerError | null = null;
    for (const lasting of this.#queues.map((queue) => this.subscriptionsOf(queue)))
      if (!lasting.ok) refused ??= lasting.error;
    for (const pattern of this.#hub?.patternsOf(this) ?? []) refused ??= this.readRefusal(pattern);
    if (refused === null) return;
    this.#hub?.unsubscribeAll(this);
    this.end(refused);
  }

  get #mayNotHaveWill(): boolean {
    return this.#will !== null && this.publishRefusal(this.#will.routingKey) !== null;
  }

  #endWill(done: () => void): void {
    const will = this.#will;
    if (will === null) return done();
    if (will.delay !== null && this.#mayNotHaveWill) will.delay = null;
    this.#will = null;
    will.end(done);
  }

  /** `done`: the will has arrived, waits for its delay, or was dropped. */
  close(done: () => void): void {
    this.#hub?.unsubscribeAll(this);
    this.#endWill(done);
  }

  /** The session has ended, and its settlements are applied: a successor may begin. */
  ended(): void {
    if (this.#claim !== null) this.#shared.claims.release(this.#claim);
  }
}
