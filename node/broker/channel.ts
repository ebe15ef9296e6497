// The broker's side of one channel: publishes, consumes, settles. Topology is in `topology/topology.ts`.
//
// State owned: this channel's consumers. `delivering.ts` holds the leases that wait for the socket, `windows.ts` decides how many messages each
// consumer is leased.

import type { ConfirmTarget, Pipe } from '../../cluster/index.ts';
import {
  type CommandReply,
  ConsumeFlag,
  isStream,
  type NewLease,
  type QueueRecord,
  ResultCode,
  relayedTo,
  SettleOperation,
  settleFailed,
} from '../../cluster/index.ts';
import type { QueueOperation } from '../access/operations.ts';
import { BrokerError } from '../base/errors.ts';
import { publicationOf } from '../message/outgoing.ts';
import { directReplyTo } from '../message/properties.ts';
import type {
  Arguments,
  Binding,
  BrokerChannel,
  ChannelEvents,
  ConsumeRequest,
  ConsumerFigures,
  Consuming,
  ExchangeDeclaration,
  Got,
  HeldSettlement,
  Move,
  MoveOutcome,
  Peeked,
  Publication,
  PublishRequest,
  QueueDeclaration,
  QueueDescription,
  QueueState,
  Reply,
  Settlement,
  StoredMessage,
  Traits,
} from './api.ts';
import { noted } from './auditing.ts';
import type { ForwardEvent, ForwardRequest } from './consume/api.ts';
import { Browser } from './consume/browser.ts';
import {
  autoSettle,
  changePrefetch,
  dropConsumer,
  finishAutoDelete,
  hasRoomToSpare,
  newConsumer,
  outageFlag,
  returnUndelivered,
  type Terms,
} from './consume/consumer.ts';
import { consumeRefusal, consumerTerms } from './consume/consumer-arguments.ts';
import { creditedTerms, setCredit } from './consume/credits.ts';
import { DeadLetters } from './consume/dead-letters.ts';
import type { Deliveries } from './consume/deliveries.ts';
import { Delivering } from './consume/delivering.ts';
import { forward } from './consume/forwards.ts';
import { Getters } from './consume/getters.ts';
import { move } from './consume/moves.ts';
import { peek } from './consume/peek.ts';
import { cancelRedrive, redriveQueue } from './consume/redrive.ts';
import { settleUndeliverable } from './consume/undeliverable.ts';
import { Windows } from './consume/windows.ts';
import type { BrokerContext, ChannelContext, Consumer, SessionContext } from './context.ts';
import { onceVisible, whenFresh } from './fresh.ts';
import type { FanOutRequest } from './publish/api.ts';
import { Confirms } from './publish/confirms.ts';
import { destinationError } from './publish/destination.ts';
import { fanOut } from './publish/fan-outs.ts';
import { delayRefusal, isPostponed, newMessage, routeTo, type Targets, targetsOf } from './publish/publishing.ts';
import { select } from './publish/selection.ts';
import { TransactionRouter } from './publish/transaction-routes.ts';
import { commit } from './publish/transactions.ts';
import { declareReplyQueue, deleteReplyQueue } from './replies.ts';
import { replyUnless, replyWith } from './reply-helpers.ts';
import type { MessageId, SearchRequest, SearchResult } from './search/api.ts';
import { readChosen } from './search/queues.ts';
import { search } from './search/search.ts';
import { StreamReaders } from './streams/readers.ts';
import { isBound } from './subscriptions/broadcasts.ts';
import type { RouteTally } from './tallies.ts';
import type { TopicChange, TopicChanged } from './topics/api.ts';
import { changeTopic, notedChange } from './topics/changes.ts';
import { groupsPreparation } from './topology/groups.ts';
import { bindingsOf, boundArguments, describeQueue, missingQueue } from './topology/lookups.ts';
import * as topology from './topology/topology.ts';
import { findOwners } from './transaction-owners.ts';
import { notReturned, sessionLost } from './unavailable.ts';

/** About the time of a commit. */
const retryMilliseconds = 5;

/** The route that is cached on a `Publication`. */
interface CachedRoute {
  readonly topologyVersion: number;
  /** The version of the rights by which the user may take the route; 0: the user has no limits. */
  readonly accessVersion: number;
  readonly tally: RouteTally;
}

const noHubs: Targets = [];

export class ClientChannel implements BrokerChannel, ChannelContext {
  readonly broker: BrokerContext;
  readonly session: SessionContext;
  readonly traffic: SessionContext['traffic'];
  readonly #events: ChannelEvents;
  readonly #consumers = new Set<Consumer>();
  /** `ConsumeRequest.subscribesTo` of the consumers that have it. */
  #subscriptions: WeakMap<Consumer, ConsumeRequest['subscribesTo']> | null = null;
  readonly #delivering: Delivering;
  readonly #windows: Windows;
  readonly #confirms: Confirms;
  /** Dead letters in flight after rejections. Created at the first one. */
  deadLetters: DeadLetters | null = null;
  /** Created for the first consumer of a stream. */
  readers: StreamReaders | null = null;
  /** By their numbers. Created for the first one. */
  #browsers: Map<number, Browser> | null = null;
  /** Created for the first `get`. */
  #getters: Getters | null = null;
  #closed = false;
  /** The channel's transactions settle messages before the settlement is committed, so the consumers have no reserves. */
  #transacts = false;
  /** A publish that had waited for the metadata failed. */
  #heldFailed = false;
  #hasPublished = false;
  #sentSinceCommit = false;

  constructor(broker: BrokerContext, session: SessionContext, events: ChannelEvents) {
    this.broker = broker;
    this.session = session;
    this.traffic = session.traffic;
    this.#events = events;
    this.#confirms = new Confirms(events, this.traffic);
    this.#delivering = new Delivering(broker, events, () => this.pump());
    this.#windows = new Windows(broker, events, this.#delivering, () => this.pump());
  }

  get mayImpersonate(): boolean {
    return this.session.rights.mayImpersonate;
  }

  // -- topology -------------------------------------------------------------------------------------------------------------------

  declareExchange(declaration: ExchangeDeclaration, reply: Reply<void>): void {
    this.#whenKnown(noted(this.session, 'declareExchange', declaration.name, reply), (answer) =>
      topology.declareExchange(this.session, declaration, answer),
    );
  }
  checkExchange(name: string, reply: Reply<void>): void {
    this.#whenKnown(reply, (answer) => topology.checkExchange(this.session, name, answer));
  }
  deleteExchange(name: string, ifUnused: boolean, reply: Reply<void>): void {
    this.#whenKnown(noted(this.session, 'deleteExchange', name, reply), (answer) =>
      topology.deleteExchange(this.session, name, ifUnused, answer),
    );
  }
  declareQueue(declaration: QueueDeclaration, reply: Reply<QueueState>): void {
    this.#whenKnown(noted(this.session, 'declareQueue', declaration.name, reply), (answer) => {
      this.broker.tallies.queuesDeclared++;
      topology.declareQueue(this.session, declaration, answer);
    });
  }
  checkQueue(name: string, reply: Reply<QueueState>): void {
    if (this.deadLetters?.mayBeInFlight) return this.deadLetters.whenDelivered(() => this.checkQueue(name, reply));
    this.#whenKnown(reply, (answer) => topology.checkQueue(this.session, name, answer));
  }
  describeQueue(name: string): QueueDescription | null {
    return describeQueue(this.session, name);
  }
  hasQueue(name: string): boolean {
    return this.broker.cluster.metadata.queue(this.session.vhost, name) !== undefined;
  }
  groupsPreparation(name: string): ((reply: Reply<void>) => void) | null {
    return groupsPreparation(this.session, name);
  }
  isBound(key: string): boolean {
    return isBound(this.session, key);
  }
  bindingsOf(name: string, purpose: QueueOperation, reply: Reply<readonly Binding[]>): void {
    this.#whenFresh(reply, () => reply(bindingsOf(this.session, name, purpose)));
  }
  deleteQueue(name: string, ifUnused: boolean, ifEmpty: boolean, reply: Reply<{ readonly messages: number }>): void {
    const answer = noted(this.session, 'deleteQueue', name, reply);
    this.#whenKnown(answer, (known) => topology.deleteQueue(this.session, name, ifUnused, ifEmpty, known));
  }
  purgeQueue(name: string, reply: Reply<{ readonly messages: number }>, takesReceived = false): void {
    const answer = noted(this.session, 'purgeQueue', name, reply);
    this.#whenReturned(answer, (retry) => topology.purgeQueue(this.session, name, answer, takesReceived, retry));
  }
  redriveQueue(name: string, to: string | null, perSecond: number, reply: Reply<void>): void {
    const answer = noted(this.session, 'moveMessages', name, reply);
    this.#whenFresh(answer, () => redriveQueue(this.session, name, to, perSecond, answer));
  }
  cancelRedrive(name: string, reply: Reply<void>): void {
    this.#whenFresh(reply, () => cancelRedrive(this.session, name, reply));
  }
  peekQueue(name: string, count: number, bytesMax: number, done: Reply<readonly Peeked[]>): void {
    const reply = noted(this.session, 'readMessages', name, done);
    this.#whenFresh(reply, () =>
      replyWith(peek(this.session, name, count, bytesMax, Boolean(this.#events.takesForeign)), reply),
    );
  }
  search(request: SearchRequest, reply: Reply<SearchResult>): void {
    this.#whenFresh(reply, () => replyWith(search(this.session, request), reply));
  }
  prepareMove(
    name: string,
    ids: readonly MessageId[],
    see: (id: MessageId, message: StoredMessage) => void,
    done: Reply<void>,
  ): void {
    const reply = noted(this.session, 'moveMessages', name, done, { messages: ids.length });
    this.#whenFresh(reply, () => replyWith(readChosen(this.session, name, ids, see), reply));
  }
  bind(binding: Binding, reply: Reply<void>): void {
    this.#whenKnown(this.#notedBinding('bind', binding, reply), (answer) =>
      topology.bind(this.session, binding, answer),
    );
  }
  unbind(binding: Binding, reply: Reply<void>): void {
    this.#whenKnown(this.#notedBinding('unbind', binding, reply), (answer) =>
      topology.unbind(this.session, binding, answer),
    );
  }
  checkBinding(binding: Binding, reply: Reply<void>): void {
    this.#whenFresh(reply, () => replyUnless(topology.futureBindingRefusal(this.session, binding), reply));
  }
  boundArguments(binding: Binding, reply: Reply<readonly Arguments[]>): void {
    this.#whenFresh(reply, () => reply(boundArguments(this.session, binding)));
  }
  changeTopic(change: TopicChange, reply: Reply<TopicChanged>): void {
    this.#whenKnown(notedChange(this.session, change, reply), (answer) => changeTopic(this.session, change, answer));
  }

  #notedBinding(event: string, { source, destination, routingKey }: Binding, reply: Reply<void>): Reply<void> {
    return noted(this.session, event, source, reply, { [destination.kind]: destination.name, routingKey });
  }

  #whenKnown<T>(reply: Reply<T>, operation: (answer: Reply<T>) => void): void {
    this.#whenFresh(reply, () => operation(onceVisible(this.session, reply)));
  }

  /** Runs an operation on the metadata once this node's copy is fresh. */
  #whenFresh<T>(
    reply: Reply<T>,
    run: () => void,
    passesAlarm = this.session.info.hasLinks,
    ifClosed?: () => void,
  ): void {
    const runIfOpen = () => (this.#closed ? ifClosed?.() : run());
    if (passesAlarm && this.session.isStoppedByAlarm && this.broker.cluster.isFresh) runIfOpen();
    else whenFresh(this.session, reply, runIfOpen);
  }

  /** As `#whenFresh`, for a request that the shard answers with `returning` while messages may come back to its queue. It then calls `retry`. */
  #whenReturned<T>(reply: Reply<T>, run: (retry: (queue: QueueRecord) => void) => void): void {
    const { clock, options } = this.broker;
    const deadline = clock.now() + options.reserveWaitMilliseconds;
    const attempt = () => this.#whenFresh(reply, () => run(retry));
    const retry = (queue: QueueRecord) => {
      if (clock.now() < deadline) clock.after(retryMilliseconds, attempt);
      else reply({ ok: false, error: notReturned(queue) });
    };
    attempt();
  }

  // -- publishing -----------------------------------------------------------------------------------------------------------------

  publish(request: PublishRequest, confirmTag: number): 'routed' | 'unroutable' | BrokerError {
    const refused = this.session.spend(1, request.bodyBytes, true);
    if (refused !== null) return refused;
    this.traffic.published(1, request.bodyBytes, confirmTag > 0);
    this.#sentSinceCommit = true;
    return this.#publish(request, confirmTag);
  }

  #publish(request: PublishRequest, confirmTag: number): 'routed' | 'unroutable' | BrokerError {
    if (this.session.gate.isShut) return this.#hold(request, confirmTag);
    const { cluster, tallies, selectingTurns } = this.broker;
    const { publication, traits } = request;
    // Yield before routing: a message that spent the turn's time on its own route would otherwise wait again in every turn.
    const mustYield = selectingTurns.isSpent && cluster.metadata.usesHeaders(this.session.vhost, publication.exchange);
    if (mustYield && this.session.waitsForTurn()) return this.#hold(request, confirmTag);
    const whole = this.wholeRoute(publication, request.properties, traits);
    if (whole instanceof BrokerError) return whole;
    if (whole.route.selective !== undefined && this.session.waitsForTurn()) return this.#hold(request, confirmTag);
    const tally = select(this.session, whole, request.properties);
    if (tally instanceof BrokerError) return tally;
    const { route } = tally;
    const { broadcasts } = route;
    const groups = broadcasts === undefined || route.shards.length > 0 ? route.shards : broadcasts;
    const stop = this.session.stopByAlarm(groups, request.bodyBytes);
    if (stop !== null) return stop === 'held' ? this.#hold(request, confirmTag) : stop;
    if (tally.publishes++ === 0) tallies.listRoute(tally);
    const shards =
      traits?.receipt === undefined
        ? targetsOf(cluster.metadata, this.session.vhost, publication, traits, route)
        : this.#sessionOf(traits.receipt.consumer);
    if (shards === null) return sessionLost();
    const hubs = broadcasts === undefined || isPostponed(shards) ? noHubs : broadcasts;
    if (shards.length + hubs.length === 0) {
      // No pipe confirms the publish.
      if (confirmTag > 0) this.traffic.confirmed++;
      this.countUnroutable(publication);
      return 'unroutable';
    }
    // Subscribers are no queue, so a mandatory message returns although they get it. Only AMQP 1.0 asks whether there are any.
    const lacksQueue = shards.length === 0 && publication.mandatory;
    const asksAudience = lacksQueue && confirmTag > 0 && this.session.info.hasLinks === true;
    const [ofShards, ofHubs] = this.#confirms.expect(confirmTag, shards.length, hubs.length + Number(asksAudience));
    const message = newMessage(
      request,
      cluster.metadata.machineVersion,
      isPostponed(shards) ? this.session.vhostUid : 0,
    );
    for (let i = 0; i < hubs.length; i++) {
      const { shard, queues } = hubs[i]!;
      const pipe = this.#pipeFor(shard, ofHubs, confirmTag);
      pipe?.broadcast(this.session, queues, message, confirmTag > 0 ? ofHubs : null, confirmTag);
      if (pipe !== null) this.session.published(pipe);
    }
    // Without confirms only the publisher of a mandatory message is told.
    const told = confirmTag > 0 || publication.mandatory ? ofShards : null;
    for (let i = 0; i < shards.length; i++) {
      const { shard, queues } = shards[i]!;
      const pipe = this.#pipeFor(shard, ofShards, confirmTag);
      pipe?.publish(this.session, queues, message, told, confirmTag);
      if (pipe !== null) this.session.published(pipe);
    }
    if (asksAudience) this.#returnWithoutAudience(hubs, publication, ofHubs, confirmTag);
    else if (lacksQueue) {
      this.countUnroutable(publication);
      this.returnUnroutable(publication, request.properties, request.body, confirmTag);
    }
    return 'routed';
  }

  /** Null if the group has had no majority for a long time: the publish is then refused, instead of keeping its publisher waiting. */
  #pipeFor(shard: number, target: ConfirmTarget, confirmTag: number): Pipe | null {
    const pipe = this.broker.cluster.pipe(shard);
    if (!pipe.isStalled || confirmTag === 0) return pipe;
    this.#confirms.refuse(target, confirmTag);
    this.broker.channelDirty(this);
    return null;
  }

  /** Only the hubs know whether a subscriber gets a broadcast. */
  #returnWithoutAudience(hubs: Targets, publication: Publication, target: ConfirmTarget, tag: number): void {
    this.session.askAudience(hubs, publication.routingKey, (mayBeHeard) => {
      if (this.#closed) return;
      if (!mayBeHeard) {
        this.countUnroutable(publication);
        this.returnUnroutable(publication, Buffer.alloc(0), [], tag);
      }
      target.confirmed(tag, tag, true);
    });
  }

  #sessionOf(consumer: number): Targets | null {
    const shard = this.shardOf(consumer);
    return shard === undefined ? null : [{ shard, queues: relayedTo }];
  }

  countUnroutable({ mandatory }: Publication): void {
    this.traffic.unroutable++;
    if (mandatory) this.traffic.returned++;
    else this.traffic.dropped++;
  }

  /** This node may not route now: publish later, with copies of what belongs to the caller. */
  #hold({ publication, properties, body, bodyBytes, traits }: PublishRequest, confirmTag: number): 'routed' {
    const kept = { publication, properties: Buffer.from(properties), body: [Buffer.concat(body)], bodyBytes, traits };
    this.session.hold({
      run: () => this.#publishHeld(kept, confirmTag),
      refuse: () => {
        this.#confirms.one.confirmed(confirmTag, confirmTag, false);
        return confirmTag > 0;
      },
    });
    return 'routed';
  }

  /** Events report what `publish` would have returned. */
  #publishHeld(request: PublishRequest, confirmTag: number): void {
    // The failure of an earlier publish has ended the channel.
    if (this.#heldFailed) return;
    const outcome = this.#publish(request, confirmTag);
    if (outcome === 'routed') return;
    if (outcome !== 'unroutable') {
      this.#heldFailed = this.session.info.hasLinks !== true;
      this.#events.publishFailed(outcome, confirmTag);
      return;
    }
    const { publication, properties, body } = request;
    if (publication.mandatory) this.returnUnroutable(publication, properties, body, confirmTag);
    if (confirmTag > 0) this.#events.confirmed(confirmTag, confirmTag, true);
  }

  /** Returns a mandatory message without a queue to its publisher. */
  returnUnroutable({ key }: Publication, properties: Buffer, body: readonly Buffer[], tag = 0): void {
    const propertiesStart = key.length;
    const bodyStart = propertiesStart + properties.length;
    const payload = Buffer.concat([key, properties, ...body]);
    const message = { payload, keyStart: 0, propertiesStart, bodyStart, bodyEnd: payload.length, before: [] };
    this.#events.returned(message, tag, false);
  }

  route(publication: Publication, properties: Buffer, traits: Traits | null): RouteTally | BrokerError {
    const whole = this.wholeRoute(publication, properties, traits);
    return whole instanceof BrokerError ? whole : select(this.session, whole, properties);
  }

  /** Finds a message's route in this node's metadata, and the tally that counts it. */
  wholeRoute(publication: Publication, properties: Buffer, traits: Traits | null): RouteTally | BrokerError {
    const { metadata } = this.broker.cluster;
    const { topologyVersion } = metadata;
    const { vhost, rights } = this.session;
    const delayProblem = traits === null ? null : delayRefusal(metadata, vhost, publication, traits);
    if (delayProblem !== null) return delayProblem;
    const accessVersion = rights.areUnlimited ? 0 : rights.version;
    const cached = publication.route as CachedRoute | null;
    const hasMoreKeys = traits !== null && traits.moreKeys.length > 0;
    if (cached?.topologyVersion === topologyVersion && cached.accessVersion === accessVersion && !hasMoreKeys)
      return cached.tally;
    const error = this.checkPublication(publication, hasMoreKeys ? traits.moreKeys : []);
    if (error !== null) return error;
    if (!this.#hasPublished) {
      this.#hasPublished = true;
      if (!this.#closed) this.traffic.publishers++;
    }
    const moreKeys = hasMoreKeys ? traits.moreKeys : [];
    // Routes by headers are never cached, and one message can match very many bindings: their time counts towards the limit of a turn.
    const route = metadata.usesHeaders(vhost, publication.exchange)
      ? this.broker.selectingTurns.measure(() => routeTo(metadata, vhost, publication, properties, moreKeys))
      : routeTo(metadata, vhost, publication, properties, moreKeys);
    const tally = this.broker.tallies.newRoute(this.traffic, vhost, publication.exchange, route);
    if (hasMoreKeys) return tally;
    publication.route = route.dependsOnHeaders ? null : { topologyVersion, accessVersion, tally };
    return tally;
  }

  checkTarget(exchange: string, routingKey: string | null, reply: Reply<void>): void {
    this.#whenFresh(reply, () => {
      const error =
        destinationError(this.session, exchange, routingKey === null ? [] : [routingKey]) ??
        (exchange === '' && routingKey !== null ? missingQueue(this.session, routingKey) : null);
      replyUnless(error, reply);
    });
  }

  checkPublication({ exchange, routingKey }: Publication, moreKeys: readonly string[] = []): BrokerError | null {
    return destinationError(this.session, exchange, [routingKey, ...moreKeys]);
  }

  newTransactionRoutes(): TransactionRouter {
    return new TransactionRouter(this);
  }

  commit(
    publishes: readonly PublishRequest[],
    settlements: readonly HeldSettlement[],
    reply: Reply<void>,
    routes = this.newTransactionRoutes(),
  ): void {
    this.#transacts = true;
    this.#endReserves();
    const bytes = publishes.reduce((sum, { bodyBytes }) => sum + bodyBytes, 0);
    const refused = publishes.length === 0 ? null : this.session.spend(publishes.length, bytes, true);
    if (refused !== null) return reply({ ok: false, error: refused });
    const { tallies } = this.broker;
    for (const { bodyBytes } of publishes) this.traffic.published(1, bodyBytes, false);
    for (const { settlement, count } of settlements) tallies.countSettled(settlement, count);
    const { others, leased, settleRecords } = findOwners(this, settlements);
    const committed: Reply<void> = (outcome) => {
      if (outcome.ok) settleRecords();
      reply(outcome);
    };
    const passesAlarm = this.session.info.hasLinks === true && publishes.length === 0;
    const transaction = { publishes, settlements: leased, followsPublishes: this.#sentSinceCommit, routes, others };
    this.#sentSinceCommit = false;
    const run = () => commit(this, this.#events, transaction, committed, attempt);
    // The other channels must learn of the failure, or they would keep their messages.
    const attempt = () => this.#whenFresh(reply, run, passesAlarm, others.length > 0 ? run : undefined);
    attempt();
  }

  move(moves: readonly Move[], reply: Reply<MoveOutcome>): void {
    this.#whenFresh(reply, () => move(this, this.#events, moves, reply));
  }

  forward(request: ForwardRequest, tell: (event: ForwardEvent) => void): number {
    return forward(this, request, tell);
  }

  fanOut(request: FanOutRequest, reply: Reply<void>): void {
    this.#whenFresh(reply, () => {
      const error = this.checkPublication(publicationOf(request.exchange, '', false));
      if (error === null) fanOut(this, request, reply);
      else reply({ ok: false, error });
    });
  }

  // -- consuming ------------------------------------------------------------------------------------------------------------------

  consume(request: ConsumeRequest, reply: Reply<Consuming>): void {
    this.#whenFresh(reply, () => {
      if (request.queue === directReplyTo) this.#consumeReplies(request, reply);
      else this.#consume(request, reply);
    });
  }

  /** Consumes from the channel's own reply queue, whose name replaces `directReplyTo`. The queue is deleted with its consumer. */
  #consumeReplies(request: ConsumeRequest, reply: Reply<Consuming>): void {
    declareReplyQueue(this.session, (declared) => {
      if (!declared.ok) return reply(declared);
      const replyTo = declared.value;
      if (this.#closed) return deleteReplyQueue(this.session, replyTo);
      this.#consume({ ...request, queue: replyTo }, (outcome) => {
        if (!outcome.ok) deleteReplyQueue(this.session, replyTo);
        reply(outcome.ok ? { ok: true, value: { ...outcome.value, replyTo } } : outcome);
      });
    });
  }

  #consume(request: ConsumeRequest, reply: Reply<Consuming>): void {
    const queue = topology.queueFor(this.session, 'receive messages', request.queue);
    if (queue instanceof BrokerError) return reply({ ok: false, error: queue });
    if (isStream(this.broker.cluster.metadata, queue.shard)) {
      if (request.isLasting)
        return reply({ ok: false, error: consumeRefusal(this.broker, queue, request, ResultCode.refused) });
      this.readers ??= new StreamReaders(this.session, this.#events);
      return this.readers.consume(queue, request, this.#windows.limit, reply);
    }
    const terms = consumerTerms(this.broker, queue, request);
    if (terms instanceof BrokerError) return reply({ ok: false, error: terms });
    if (request.isBrowser) return this.#browse(queue, request, noted(this.session, 'readMessages', queue.name, reply));
    const { priority, timeoutMilliseconds } = terms;
    const { noAck, prefetch, exclusive, isLasting = false, isCredited, selector } = request;
    const consumer = this.#newConsumer(queue, {
      ...(isCredited
        ? creditedTerms(noAck, prefetch, this.#delivering)
        : { noAck, prefetch: noAck ? 0 : prefetch, isLasting }),
      hasSelector: selector !== undefined,
    });
    consumer.forwards = request.forwards === true;
    if (request.subscribesTo !== undefined) (this.#subscriptions ??= new WeakMap()).set(consumer, request.subscribesTo);
    const flags =
      (noAck ? ConsumeFlag.noAck : 0) |
      (exclusive ? ConsumeFlag.exclusive : 0) |
      (isLasting ? ConsumeFlag.lasting : 0) |
      (request.forwards ? ConsumeFlag.forwards : 0);
    const { number, unsettledMax, grantedTo } = consumer;
    const command = { consumer: number, queue: queue.uid, unsettledMax, grantedTo, priority, flags, tag: request.tag };
    const attached: CommandReply = (result) => {
      // The user may have lost the right since.
      const refused = this.#readRefusal(consumer, queue);
      if (result?.code === ResultCode.ok && refused === null) {
        consumer.attached = true;
        this.broker.channelDirty(this);
        return reply({ ok: true, value: { consumer: number, timeoutMilliseconds } });
      }
      this.#forget(consumer);
      consumer.cancelling = true;
      this.broker.channelDirty(this);
      // If the result is unknown, the machine may attach the consumer after all: its messages must return.
      if (result === null || result.code === ResultCode.ok) dropConsumer(this.broker, consumer);
      reply({ ok: false, error: refused ?? consumeRefusal(this.broker, queue, request, result?.code ?? null) });
    };
    const pipe = this.broker.cluster.pipe(queue.shard);
    const { selectingMax: consumersMax, selectingBytesMax: bytesMax } = this.broker.options;
    if (selector === undefined) pipe.consume(this.session, command, attached);
    else pipe.select(this.session, { ...command, selector, consumersMax, bytesMax }, attached);
  }

  #browse(queue: QueueRecord, request: ConsumeRequest, reply: Reply<Consuming>): void {
    const browser = new Browser(this.session, this.#events, queue, request.selects);
    (this.#browsers ??= new Map()).set(browser.number, browser);
    reply({ ok: true, value: { consumer: browser.number, timeoutMilliseconds: 0 } });
  }

  #readRefusal(consumer: Consumer, { name }: QueueRecord): BrokerError | null {
    let refused = this.session.rights.refusal('receive messages', 'queue', name);
    for (const source of this.#subscriptions?.get(consumer) ?? [])
      refused ??= topology.sourceRefusal(this.session, source);
    return refused;
  }

  /** Cancels the consumers whose user may no longer read their queue, or the topics of their subscription. */
  followPermission(): void {
    this.readers?.followPermission();
    const { metadata } = this.broker.cluster;
    for (const consumer of [...this.#consumers]) {
      const { number, queue: uid, attached, cancelling } = consumer;
      const queue = attached && !cancelling ? metadata.queueByUid(uid) : undefined;
      const refused = queue && this.#readRefusal(consumer, queue);
      if (refused == null) continue;
      this.cancel(number, () => {});
      this.#events.cancelled(number, refused);
    }
  }

  cancel(number: number, reply: Reply<void>): void {
    const consumer = this.broker.consumers.get(number);
    if (consumer === undefined || consumer.channel !== this) {
      this.readers?.cancel(number);
      this.#browsers?.get(number)?.close();
      this.#browsers?.delete(number);
      return reply({ ok: true, value: undefined });
    }
    consumer.cancelling = true;
    if (consumer.isLasting) {
      this.#consumers.delete(consumer);
      return dropConsumer(this.broker, consumer, () => reply({ ok: true, value: undefined }));
    }
    returnUndelivered(this.broker, consumer);
    this.broker.cluster.pipe(consumer.shard).cancel(this.session, number, 0, () => {
      consumer.cancelled = true;
      this.#dropWhenSettled(consumer);
      const answer = () => reply({ ok: true, value: undefined });
      if (consumer.autoDelete) finishAutoDelete(this.broker, this.session, consumer, answer);
      else answer();
    });
    this.broker.channelDirty(this); // messages that wait for the socket return to the queue
  }

  get(name: string, noAck: boolean, done: Reply<Got | null>, chosen?: MessageId): void {
    // People read by the management API, programs by their protocols.
    const reply =
      this.session.info.protocol === 'HTTP' && chosen === undefined
        ? noted(this.session, 'readMessages', name, done)
        : done;
    const getters = (this.#getters ??= new Getters(this));
    this.#whenReturned(reply, (retry) => getters.get(name, noAck, reply, retry, chosen));
  }

  newGetter(queue: QueueRecord): Consumer {
    return this.#newConsumer(queue, { noAck: false, prefetch: 0, getter: true });
  }

  credit(number: number, count: number, drained?: () => void): void {
    const consumer = this.broker.consumers.get(number);
    if (consumer !== undefined) setCredit(this.broker, consumer, count, drained);
    else if (this.#browsers?.has(number)) this.#browsers.get(number)!.credit(count, drained);
    else this.readers?.credit(number, count, drained);
  }

  settle(settlement: Settlement, number: number, first: number, count: number): void {
    if (!this.session.isStoppedByAlarm || this.session.info.acknowledgesEarly)
      return this.settleNow(settlement, number, first, count);
    const run = () => void (this.#closed || this.settle(settlement, number, first, count));
    this.session.hold({ run, refuse: () => false });
  }

  settleNow(settlement: Settlement, number: number, first: number, count: number): void {
    this.broker.tallies.countSettled(settlement, count);
    const consumer = this.broker.consumers.get(number);
    // The consumer reads a stream, or its queue was deleted.
    if (consumer === undefined) return this.readers?.settle(number, first, count);
    const returns = settlement !== 'accept' && settlement !== 'discard';
    // The message comes back before those that its worker has not seen.
    if (returns && !consumer.isLasting) this.broker.reserves.release(consumer);
    this.settleHeld(settlement, number, first, count);
    if (!returns && this.#mayReserve && !consumer.isLasting) this.broker.reserves.settled(consumer, count);
    this.endSettled(number);
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  get #mayReserve(): boolean {
    return this.#windows.limit === 0 && !this.#transacts;
  }

  #endReserves(): void {
    for (const consumer of this.#consumers) this.broker.reserves.release(consumer);
  }

  endSettled(number: number): void {
    const consumer = this.broker.consumers.get(number);
    // A transaction of AMQP 1.0 also settles the deliveries of other channels.
    if (consumer?.cancelled) (consumer.channel as ClientChannel).#dropWhenSettled(consumer);
  }

  settleHeld(settlement: Settlement, number: number, first: number, count: number): void {
    const consumer = this.broker.consumers.get(number);
    if (consumer === undefined) return; // its queue was deleted
    const pipe = this.broker.cluster.pipe(consumer.shard);
    consumer.outstanding -= count;
    switch (settlement) {
      case 'accept': {
        const { tally } = consumer;
        tally.acknowledged += count;
        if (!tally.isListed) this.broker.tallies.listConsumer(tally);
        const hasRoom = hasRoomToSpare(consumer, count, pipe.openNumber);
        const canWait = hasRoom && !consumer.cancelling && this.#windows.limit === 0;
        pipe.settle(SettleOperation.accept, 0, number, first, count, canWait);
        break;
      }
      case 'requeue':
        pipe.settle(SettleOperation.requeue, 0, number, first, count);
        break;
      case 'reject':
        pipe.settle(SettleOperation.requeue, settleFailed, number, first, count);
        break;
      case 'discard':
      case 'decline':
      case 'abandon':
        if (settlement === 'discard') pipe.settle(SettleOperation.discard, settleFailed, number, first, count);
        else settleUndeliverable(this.session, consumer, settlement === 'abandon', first, count);
        this.deadLetters ??= new DeadLetters(this.session);
        this.deadLetters.rejected(consumer);
        break;
      default:
        settlement satisfies never;
    }
    if (this.#windows.limit === 0) return;
    // The consumer that settled gets the free room with the settlement; the others get theirs at the end of the turn.
    this.#windows.grant(consumer);
    this.broker.channelDirty(this);
  }

  figuresOf(number: number): ConsumerFigures | null {
    const consumer = this.broker.consumers.get(number);
    if (consumer === undefined) return this.readers?.figuresOf(number) ?? null;
    return { held: consumer.outstanding, waiting: consumer.lined, ackRate: consumer.tally.ackRate };
  }

  redeliveriesOf(number: number): readonly number[] {
    const consumer = this.broker.consumers.get(number);
    return consumer === undefined ? [] : this.#delivering.redeliveriesOf(consumer);
  }

  setPrefetch(number: number, prefetch: number): void {
    const consumer = this.broker.consumers.get(number);
    if (consumer !== undefined) changePrefetch(this.broker, consumer, prefetch);
  }

  limit(unsettledMax: number): void {
    this.#windows.limit = unsettledMax;
    if (unsettledMax > 0) this.#endReserves();
    this.pump();
  }

  deliveriesResumed(): void {
    this.pump();
  }

  close(done: () => void = () => {}): void {
    if (this.#closed) return done();
    this.#closed = true;
    if (this.#hasPublished) this.traffic.publishers--;
    this.#closeParts();
    const unwritten = this.#delivering.close();
    this.session.channelClosed(this);
    let pending = 1;
    const oneIsDone = () => {
      if (--pending === 0) done();
    };
    for (const consumer of this.#consumers) {
      if (!this.broker.consumers.has(consumer.number)) continue;
      pending++;
      this.#end(consumer, unwritten.get(consumer) ?? [], oneIsDone);
    }
    this.#consumers.clear();
    oneIsDone();
  }

  /**
   * Removes a consumer. Messages that were never written to the socket return first, as if they had not been leased. By then the machine must
   * have stopped leasing to the consumer, or it would get the same messages again.
   */
  #end(
    consumer: Consumer,
    unwritten: readonly { readonly first: number; readonly count: number }[],
    done: () => void,
  ): void {
    const { broker } = this;
    const { shard, number, getter, unseen, prefetch, outstanding } = consumer;
    consumer.cancelling = true;
    if (consumer.isLasting || returnUndelivered(broker, consumer)) return dropConsumer(broker, consumer, done);
    const drop = () => {
      if (!broker.consumers.has(number)) return done();
      this.#delivering.release(consumer, unwritten);
      if (unseen > 0) this.#delivering.release(consumer, [{ first: unseen, count: 1 }]);
      dropConsumer(broker, consumer, done);
    };
    const mayBeLeasedMore = getter ? consumer.polling : prefetch === 0 || outstanding < prefetch;
    if (consumer.cancelled || !mayBeLeasedMore) drop();
    else broker.cluster.pipe(shard).cancel(this.session, number, outageFlag(broker, shard), drop);
  }

  /** This incarnation has ended, and its consumers with it. */
  abandon(): void {
    if (this.#hasPublished && !this.#closed) this.traffic.publishers--;
    this.#closed = true;
    this.#closeParts();
    this.#delivering.close();
    this.#consumers.clear();
  }

  #closeParts(): void {
    this.#windows.close();
    this.readers?.close();
    for (const browser of this.#browsers?.values() ?? []) browser.close();
    this.deadLetters?.close();
  }

  // -- what the broker brings -----------------------------------------------------------------------------------------------------

  leased(consumer: Consumer, lease: NewLease): void {
    if (consumer.getter) return this.#getters!.leased(lease);
    const { limit } = this.#windows;
    const isReserved =
      consumer.prefetch > 0 && limit === 0 && !consumer.isLasting && this.broker.reserves.keep(consumer, lease);
    if (isReserved) this.#delivering.reserved(consumer, lease);
    else this.#delivering.leased(consumer, lease);
    this.broker.channelDirty(this);
  }

  reserveReturned(): void {
    this.#delivering.reserveReturned();
  }

  deliverFirst(reserve: Deliveries<Consumer>): void {
    this.#delivering.leasedEarlier(reserve);
    this.broker.channelDirty(this);
  }

  consumerCancelled(consumer: Consumer): void {
    consumer.cancelling = true;
    this.#consumers.delete(consumer);
    if (consumer.getter) this.#getters!.queueDeleted(consumer.queue);
    else this.#events.cancelled(consumer.number);
  }

  /** Delivers waiting messages, as far as the socket takes them. */
  pump(): void {
    this.#confirms.flush();
    if (this.#closed) return;
    this.#delivering.pump();
    this.readers?.pump();
    if (this.#browsers !== null) for (const browser of this.#browsers.values()) browser.pump();
    for (const consumer of this.#consumers) {
      autoSettle(this.broker, consumer);
      this.#windows.grant(consumer);
    }
    this.#windows.watch();
  }

  /** The shard of a consumer of this channel; undefined: its queue was deleted. */
  shardOf(number: number): number | undefined {
    const consumer = this.broker.consumers.get(number);
    // A getter or a cancelled consumer is not notified of the deletion.
    return consumer && this.broker.cluster.metadata.queueByUid(consumer.queue)?.shard;
  }

  #newConsumer(queue: QueueRecord, terms: Partial<Terms> & Pick<Terms, 'noAck' | 'prefetch'>): Consumer {
    const consumer = newConsumer(this.broker, this, queue, {
      ...this.#windows.first(terms.noAck, terms.prefetch),
      ...terms,
    });
    this.#consumers.add(consumer);
    return consumer;
  }

  /** A cancelled consumer stays in the machine until its last message is settled. */
  #dropWhenSettled(consumer: Consumer): void {
    if (consumer.outstanding > 0 || this.#closed || !this.broker.consumers.has(consumer.number)) return;
    this.#consumers.delete(consumer);
    // No client has seen the messages that wait for the socket.
    const { deliveredTo, nextLease } = consumer;
    if (!returnUndelivered(this.broker, consumer) && nextLease > deliveredTo + 1)
      this.#delivering.release(consumer, [{ first: deliveredTo + 1, count: nextLease - deliveredTo - 1 }]);
    dropConsumer(this.broker, consumer);
  }

  #forget(consumer: Consumer): void {
    this.#consumers.delete(consumer);
    this.broker.consumers.delete(consumer.number);
  }
}
