// One client connection of the broker: its channels, its exclusive queues, and when its publishers pause.
//
// State owned: the channels, the pipes that were too full, operations that wait for the metadata or for room (`gate.ts`). Invariant: a closed session sends
// nothing except its end.

import { type ConnectionId, isInForce, notYetInForce, type Pipe, type Route, type Timer } from '../../cluster/index.ts';
import { refusalOf } from '../access/audit-entry.ts';
import { BrokerError } from '../base/errors.ts';
import type {
  BrokerChannel,
  BrokerSession,
  ChannelEvents,
  LeasedMessage,
  LeaseName,
  LeaseOutcome,
  LeaseSettlement,
  Outcome,
  Principal,
  ReadRecords,
  ReadRequest,
  ReceiveRequest,
  RenewedLease,
  Reply,
  SessionEvents,
  SessionInfo,
} from './api.ts';
import { note } from './auditing.ts';
import { ClientChannel } from './channel.ts';
import { extendLease, receive, renewLease, settleLease } from './consume/timed-leases.ts';
import type { BrokerContext, ChannelContext, SessionContext } from './context.ts';
import type { BrokerEntries } from './entries/api.ts';
import { SessionEntries } from './entries/session-entries.ts';
import { Gate, type Held } from './gate.ts';
import type { BrokerLists, ListEvents } from './lists/api.ts';
import { SessionLists } from './lists/session-lists.ts';
import { ChannelKind } from './names.ts';
import { RateWait } from './publish/rate-wait.ts';
import type { RateShare } from './publish/rates.ts';
import type { BrokerPubSub } from './pubsub/api.ts';
import { type PubSubParts, SessionPubSub } from './pubsub/session-pubsub.ts';
import { type OnRefusal, Rights } from './rights.ts';
import { readRecords } from './streams/reading.ts';
import type { BrokerSubscriber, SubscriberEvents } from './subscriptions/api.ts';
import { SessionSubscriber, type Subscribers } from './subscriptions/subscriber.ts';
import type { BrokerTopics } from './topics/api.ts';
import { SessionTopics } from './topics/topics.ts';
import type { Traffic } from './traffic.ts';
import type { BrokerTransactions } from './transactions/api.ts';
import { SessionTransactions } from './transactions/session-transactions.ts';
import { alarmed } from './unavailable.ts';

/** Timers cannot be longer than some 24 days. */
const expiryMillisecondsMax = 86_400_000;
/** A session beyond its limits looks again after this time, because the limits may have changed. */
const restMillisecondsMax = 1_000;
/** While closed connections have left more than this waiting for a rate limit, further publishes under that limit are rejected. */
const orphanedBytesMax = 16 * 1024 * 1024;
/** More pending calls of `askAudience` pause the session's publishers. */
const questionsMax = 1_024;

/** Requests that a session has begun when its token expires get this long to end: a refusal after their effect would be a wrong answer. */
const tokenGraceMilliseconds = 1_000;

export const tokenExpired = (code: 'access-refused' | 'connection-forced' | 'not-allowed', user: string): BrokerError =>
  new BrokerError(code, `the token of user '${user}' has expired`);

export class ClientSession implements BrokerSession, SessionContext {
  readonly broker: BrokerContext & Subscribers & PubSubParts;
  readonly id: ConnectionId;
  readonly vhostUid: number;
  info: SessionInfo;
  readonly vhost: string;
  readonly events: SessionEvents;
  readonly rights: Rights;
  readonly traffic: Traffic;
  /** Set by the first exclusive queue. */
  ownsQueues = false;
  readonly gate = new Gate();
  readonly #channels = new Set<ClientChannel>();
  /** Calls of `receive` and `readRecords` without an answer yet. */
  readonly #receives = new Set<{ readonly queue: string; giveUp(): void; refuse(error: BrokerError): void }>();
  /** Pipes that this connection published to and that were too full. */
  readonly #congested = new Set<Pipe>();
  /** Calls of `askAudience` without an answer yet. */
  #questions = 0;
  readonly #lists: SessionLists[] = [];
  #entries: SessionEntries | null = null;
  #subscriber: SessionSubscriber | null = null;
  #pubSub: SessionPubSub | null = null;
  /** The group whose disk alarm keeps the gate shut, and the bytes of the messages that wait there. */
  #stopped: { readonly group: number; readonly bytes: number } | null = null;
  /** Made for the first request of a client of Kafka. */
  #topics: SessionTopics | null = null;
  #paused = false;
  #closed = false;
  /** What the client's publishes are taken from. Empty without limits, so that these cost nothing. */
  #shares: readonly RateShare[];
  #rateWait: RateWait | null = null;
  /** Runs while the client is beyond its limits. */
  #rest: Timer | null = null;
  /** Ends the session with the token of its user. */
  #expiry: Timer | null = null;
  #refusal: BrokerError | null = null;
  #takeTurn: (() => void) | null = null;
  #freeClientId: (() => void) | null = null;

  constructor(
    broker: BrokerContext & Subscribers & PubSubParts,
    id: ConnectionId,
    vhostUid: number,
    info: SessionInfo,
    events: SessionEvents,
  ) {
    this.broker = broker;
    this.id = id;
    this.vhostUid = vhostUid;
    this.info = info;
    this.vhost = info.vhost;
    this.events = events;
    this.traffic = broker.tallies.trafficOf(info.protocol);
    const refused: OnRefusal = (...refusal) => {
      // Requests by HTTP share sessions, which know no address: the request notes its refusal.
      if (info.protocol !== 'HTTP') note(this, refusalOf(...refusal));
    };
    this.rights = new Rights(() => broker.cluster.metadata.access, info.principal, info.vhost, refused, info.topics);
    this.#shares = broker.rates.sharesOf(info.principal.user, info.vhost);
  }

  renew(principal: Principal): BrokerError | null {
    const { user } = this.info.principal;
    if (principal.grant === undefined)
      return new BrokerError(
        'not-allowed',
        'the new secret is not a token: only an OAuth 2 token can be renewed on an open connection',
      );
    if (principal.user !== user)
      return new BrokerError(
        'not-allowed',
        `the new token is for user '${principal.user}', but the connection belongs to user '${user}'`,
      );
    this.info = { ...this.info, principal };
    this.rights.renew(principal);
    const refused = this.rights.vhostRefusal();
    if (refused !== null) return refused;
    this.followExpiry();
    this.followPermission();
    return null;
  }

  /** Ends the session when the token of its user expires. Call this when the session is open. */
  followExpiry(): void {
    this.#expiry?.cancel();
    this.#expiry = null;
    const { user, grant } = this.info.principal;
    if (grant === undefined || this.#closed) return;
    const { clock } = this.broker;
    const rest = grant.expiresAt - clock.wall();
    if (rest <= 0) this.events.shutdown(tokenExpired('connection-forced', user));
    else this.#expiry = clock.after(Math.min(rest, expiryMillisecondsMax), () => this.followExpiry());
  }

  takeClientId(reply: Reply<void>): void {
    this.#freeClientId = this.broker.clientIds.take(this.vhostUid, this.info.clientId ?? '', reply);
  }

  refuseRequests(error: BrokerError): void {
    this.#refusal = error;
  }

  stopCounting(): void {
    this.broker.stopCounting(this);
  }

  lateRefusal(): BrokerError | null {
    return this.#tokenRefusal() ?? this.#refusal;
  }

  #tokenRefusal(): BrokerError | null {
    const { user, grant } = this.info.principal;
    if (grant === undefined || grant.expiresAt + tokenGraceMilliseconds > this.broker.clock.wall()) return null;
    return tokenExpired('access-refused', user);
  }

  get topics(): BrokerTopics {
    this.#topics ??= new SessionTopics(this);
    return this.#topics;
  }

  get transactions(): BrokerTransactions {
    return new SessionTransactions(this);
  }

  get entries(): BrokerEntries {
    return (this.#entries ??= new SessionEntries(this));
  }

  openChannel(events: ChannelEvents): BrokerChannel {
    const channel = new ClientChannel(this.broker, this, events);
    const { counts } = this.broker;
    const { user } = this.info.principal;
    const refused = counts.channelRefusal(user);
    this.#channels.add(channel);
    counts.count('channels', user, 1);
    // Comes last: the door may close the session at once, which must close and uncount this channel too.
    if (refused !== null) this.events.shutdown(refused);
    return channel;
  }

  openSubscriber(events: SubscriberEvents): Outcome<BrokerSubscriber> {
    return this.#listen(events, (...given) => (this.#subscriber = new SessionSubscriber(this, this.broker, ...given)));
  }

  openPubSub(events: SubscriberEvents): Outcome<BrokerPubSub> {
    return this.#listen(events, (...given) => (this.#pubSub = new SessionPubSub(this, ...given)));
  }

  #listen<T>(
    events: SubscriberEvents,
    open: (counted: SubscriberEvents, end: SessionEvents['shutdown']) => T,
  ): Outcome<T> {
    const { metadata } = this.broker.cluster;
    if (!isInForce('subscriptions', metadata.machineVersion))
      return {
        ok: false,
        error: new BrokerError('unavailable', notYetInForce('subscriptions', this.info.protocol, metadata)),
      };
    const counted: SubscriberEvents = {
      broadcast: (...given) => {
        const hasExpired = this.#tokenRefusal() !== null;
        // A renewal must not keep a subscriber that has missed this message.
        if (hasExpired)
          this.broker.clock.soon(
            () => this.isOpen && this.events.shutdown(tokenExpired('connection-forced', this.info.principal.user)),
          );
        const isTaken = !hasExpired && events.broadcast(...given);
        if (isTaken) this.traffic.broadcastDelivered();
        return isTaken;
      },
    };
    return { ok: true, value: open(counted, (error) => this.events.shutdown(error)) };
  }

  openLists(events: ListEvents): BrokerLists {
    this.#lists.push(new SessionLists(this, events));
    return this.#lists.at(-1)!;
  }

  get isOpen(): boolean {
    return !this.#closed;
  }

  receive(request: ReceiveRequest, reply: Reply<readonly LeasedMessage[]>): () => void {
    return this.#open(request.queue, reply, (answer) => receive(this, request, answer));
  }
  readRecords(request: ReadRequest, reply: Reply<ReadRecords>): () => void {
    return this.#open(request.queue, reply, (answer) => readRecords(this, request, answer));
  }

  /** `begin` returns a function that gives up. */
  #open<T>(queue: string, reply: Reply<T>, begin: (answer: Reply<T>) => () => void): () => void {
    const open = { queue, giveUp: () => {}, refuse: (error: BrokerError) => reply({ ok: false, error }) };
    this.#receives.add(open);
    open.giveUp = begin((outcome) => {
      this.#receives.delete(open);
      reply(outcome);
    });
    return () => {
      this.#receives.delete(open);
      open.giveUp();
    };
  }
  settleLease(lease: LeaseName, settlement: LeaseSettlement, reply: Reply<LeaseOutcome>): void {
    settleLease(this, lease, settlement, reply);
  }
  extendLease(lease: LeaseName, milliseconds: number, reply: Reply<LeaseOutcome>): void {
    extendLease(this, lease, milliseconds, reply);
  }
  renewLease(lease: LeaseName, milliseconds: number, reply: Reply<RenewedLease | Exclude<LeaseOutcome, 'done'>>): void {
    renewLease(this, lease, milliseconds, reply);
  }

  /** The user's permissions have changed: ends consumers and requests that may no longer get messages. */
  followPermission(): void {
    this.#subscriber?.followPermission();
    this.#pubSub?.followPermission();
    for (const lists of this.#lists) lists.review();
    this.#entries?.waiting.review();
    for (const channel of this.#channels) channel.followPermission();
    for (const open of [...this.#receives]) {
      const refused = this.rights.refusal('receive messages', 'queue', open.queue);
      if (refused === null) continue;
      this.#receives.delete(open);
      open.giveUp();
      open.refuse(refused);
    }
  }

  get channels(): ReadonlySet<ChannelContext> {
    return this.#channels;
  }

  channelClosed(channel: ChannelContext): void {
    if (this.#channels.delete(channel as ClientChannel))
      this.broker.counts.count('channels', this.info.principal.user, -1);
  }

  /**
   * The connection has published to `pipe`. Only publishing connections pause, because acknowledgements of the others relieve the broker. A publisher
   * pauses only for the shards that it publishes to: a slow shard, or one without a majority, does not affect other publishers.
   */
  published(pipe: Pipe): void {
    const isCongested = pipe.isCongestedFor(this);
    if (isCongested) this.#congested.add(pipe);
    if (!this.#paused && (isCongested || this.broker.cluster.alarm !== null)) this.#pause();
  }

  askAudience(hubs: Route['shards'], routingKey: string, done: (mayBeHeard: boolean) => void): void {
    if (++this.#questions > questionsMax && !this.#paused) this.#pause();
    this.broker.outcomeAudiences.count(this.vhostUid, hubs, ChannelKind.plain + routingKey, (count, isWhole) => {
      const hasRoom = --this.#questions === questionsMax;
      this.attempt(() => {
        // A process that does not answer may still deliver the message.
        done(count > 0 || !isWhole);
        if (hasRoom && !this.#closed) this.resume();
      });
    });
  }

  stopByAlarm(groups: readonly { readonly shard: number }[], bytes: number): BrokerError | 'held' | null {
    if (this.gate.isOpening) return null;
    const { broker } = this;
    for (const { shard } of groups) {
      // Doors of requests check the general alarm themselves, and let moves pass.
      const alarm = this.#isOfRequests ? broker.cluster.streamsAlarm(shard) : this.#alarmOf(shard);
      if (alarm === null) continue;
      if (this.#isOfRequests || this.#pubSub !== null || !this.#countHeld(shard, bytes)) return alarmed(alarm);
      this.gate.isShut = true;
      this.#tellAlarm();
      return 'held';
    }
    return null;
  }

  waitsForTurn(): boolean {
    const { selectingTurns, cluster } = this.broker;
    if (!selectingTurns.isSpent) return false;
    this.gate.isShut = true;
    this.#takeTurn ??= () => {
      // Otherwise the next lease opens the gate.
      if (cluster.isFresh) this.freshAgain();
      if (this.#closed && this.gate.isEmpty) this.broker.sessionClosed(this, false);
    };
    selectingTurns.run(this.#takeTurn);
    return true;
  }

  /** False if the process has no memory for so many further bytes that wait for room. */
  #countHeld(group: number, bytes: number): boolean {
    const { bytesHeldByAlarms: held, options } = this.broker;
    if (held > 0 && held + bytes > options.alarmBytesMax) return false;
    this.#setStopped({ group, bytes: (this.#stopped?.bytes ?? 0) + bytes });
    return true;
  }

  get isStoppedByAlarm(): boolean {
    return this.#stopped !== null;
  }

  #setStopped(stopped: { readonly group: number; readonly bytes: number } | null): void {
    this.broker.bytesHeldByAlarms += (stopped?.bytes ?? 0) - (this.#stopped?.bytes ?? 0);
    this.#stopped = stopped;
  }

  /** Without a group only the general alarm counts. */
  #alarmOf(group = this.#stopped?.group): string | null {
    const { cluster } = this.broker;
    return cluster.alarm ?? (group === undefined ? null : cluster.streamsAlarm(group));
  }

  /** Requests share this session, so a pause would hold up other clients. */
  get #isOfRequests(): boolean {
    return this.info.protocol === 'HTTP';
  }

  /** The limits of users or virtual hosts have changed. */
  followLimits(): void {
    this.#shares = this.broker.rates.sharesOf(this.info.principal.user, this.vhost);
  }

  get waitMilliseconds(): number {
    const now = this.broker.clock.now();
    return this.#shares.reduce((longest, share) => Math.max(longest, share.waitAt(now)), 0);
  }

  get waitsForRate(): boolean {
    return this.#rateWait !== null;
  }

  get restMilliseconds(): number {
    return Math.min(this.waitMilliseconds, restMillisecondsMax);
  }

  spend(messages: number, bytes: number, passesGate = false): BrokerError | null {
    if (this.#stopped !== null && !this.#countHeld(this.#stopped.group, bytes))
      return alarmed(this.#alarmOf() ?? 'low on disk space');
    return this.#shares.length === 0 ? null : this.#spend(messages, bytes, passesGate);
  }

  #spend(messages: number, bytes: number, passesGate: boolean): BrokerError | null {
    const now = this.broker.clock.now();
    const isRequest = this.#isOfRequests;
    const reached = this.#shares.find(
      (share) => (isRequest || (passesGate && share.orphanedBytes > orphanedBytesMax)) && share.waitAt(now) > 0,
    );
    if (reached !== undefined) {
      const seconds = Math.ceil(reached.waitAt(now) / 1_000);
      const text = `${reached.owner} is limited to publishing ${reached.limit} ${reached.unit} per second: try again in ${seconds} s`;
      return new BrokerError('too-many-requests', text);
    }
    if (passesGate && !isRequest) this.#waitBehindOthers();
    this.#rateWait?.count(messages, bytes);
    for (const share of this.#shares) share.spend(share.unit === 'messages' ? messages : bytes, now);
    if (!isRequest && this.#rest === null && !this.#closed) this.#restIfNeeded();
    return null;
  }

  /** Shuts the gate if other connections have used up the limit. A connection that is resting has had its turn, and only finishes its chunk. */
  #waitBehindOthers(): void {
    if (this.#rest !== null || this.#rateWait !== null || this.gate.isOpening || this.waitMilliseconds === 0) return;
    const { cluster, clock } = this.broker;
    const over = () => {
      this.#rateWait = null;
      if (cluster.incarnation !== this.id.incarnation) this.gate.clear();
      // Otherwise the next lease opens the gate.
      else if (cluster.isFresh) this.freshAgain();
      if (this.#closed) this.broker.sessionClosed(this, !this.gate.isEmpty);
    };
    this.gate.isShut = true;
    this.#rateWait = new RateWait(clock, () => this.waitMilliseconds, over);
  }

  creditByRates(bytesEach: number): number {
    if (this.#closed || this.#rest !== null || this.#restIfNeeded()) return 0;
    return Math.min(...this.#shares.map((share) => share.messagesPerSecond(bytesEach)));
  }

  /** Returns whether the publishers rest. */
  #restIfNeeded(): boolean {
    const wait = this.restMilliseconds;
    if (wait === 0) return false;
    this.#rest = this.broker.clock.after(wait, () => {
      this.#rest = null;
      if (!this.#restIfNeeded()) this.resume();
    });
    if (!this.#paused) this.#pause();
    return true;
  }

  #pause(): void {
    this.#paused = true;
    this.events.pause();
    this.#tellAlarm();
  }

  /** Tells a publisher that a disk alarm has paused it, if its protocol can. */
  #tellAlarm(): void {
    const alarm = this.#paused ? this.#alarmOf() : null;
    if (alarm !== null) this.events.blocked(alarm, this.broker.cluster.alarm === null);
  }

  /** A pipe has drained, or an alarm has begun or ended. */
  congestionChanged(): void {
    if (this.isStoppedByAlarm && this.broker.cluster.isFresh) this.freshAgain();
    this.#tellAlarm();
    this.resume();
  }

  /** Resumes the publishers, unless another reason still pauses them. */
  resume(): void {
    if (!this.#paused || this.#rest !== null || !this.gate.isEmpty) return;
    if (this.isStoppedByAlarm || this.broker.cluster.alarm !== null) return;
    if (this.isCongested || this.#questions > questionsMax) return;
    this.#congested.clear();
    this.#paused = false;
    this.events.unblocked();
    this.events.resume();
  }

  get isCongested(): boolean {
    for (const pipe of this.#congested) if (pipe.isCongestedFor(this)) return true;
    return false;
  }

  get isBusy(): boolean {
    return this.broker.cluster.isBusy;
  }

  received(): void {
    if (!this.broker.cluster.isFresh) this.gate.isShut = true;
    else if (this.gate.isShut) this.freshAgain();
  }

  /** Holds an operation that needs the metadata, while the gate is shut. */
  hold(operation: Held): void {
    this.gate.hold({ ...operation, run: () => this.attempt(operation.run) });
    if (!this.#paused && !this.#closed) this.#pause();
  }

  attempt(work: () => void): void {
    if (this.events.attempt === undefined) work();
    else this.events.attempt(work);
  }

  freshAgain(): void {
    if (this.#rateWait !== null) return;
    if (this.isStoppedByAlarm && this.#alarmOf() !== null) return;
    this.#setStopped(null);
    this.gate.open();
    this.resume();
  }

  /** Operations with a reply fail; publishes without confirms keep waiting while their connection lasts. */
  overdue(): void {
    this.gate.refuse();
    if (this.#closed) this.gate.clear();
    else this.resume();
  }

  /** This incarnation has ended: none of its operations may be sent any more. */
  abandon(): void {
    this.#closed = true;
    this.#freeClientId?.();
    this.#expiry?.cancel();
    this.#rest?.cancel();
    this.gate.clear();
    this.#rateWait?.end();
    this.#setStopped(null);
    for (const channel of this.#channels) {
      channel.abandon();
      this.channelClosed(channel);
    }
    for (const lists of this.#lists) lists.close(() => {});
    this.#pubSub?.close();
    this.#entries?.waiting.close();
    this.broker.sessionClosed(this, false);
    this.#subscriber?.ended();
  }

  close(done: () => void = () => {}): void {
    if (this.#closed) return done();
    this.#closed = true;
    this.#freeClientId?.();
    this.#expiry?.cancel();
    this.#rest?.cancel();
    for (const open of this.#receives) open.giveUp();
    this.#receives.clear();
    let pending = 1;
    const oneIsDone = () => {
      if (--pending > 0) return;
      done();
      this.#subscriber?.ended();
    };
    this.#pubSub?.close();
    this.#entries?.waiting.close();
    if (this.#subscriber !== null) pending++;
    this.#subscriber?.close(oneIsDone);
    pending += this.#lists.length;
    for (const lists of this.#lists) lists.close(oneIsDone);
    for (const channel of [...this.#channels]) {
      pending++;
      channel.close(oneIsDone);
    }
    if (this.#rateWait !== null) pending++;
    this.#rateWait?.outliveConnection(this.#shares, oneIsDone);
    // An alarm may last for days, in which any number of connections would leave their publishes here.
    if (this.isStoppedByAlarm) this.gate.clear();
    this.#setStopped(null);
    this.broker.sessionClosed(this, !this.gate.isEmpty);
    // The command is sent once, and stays in its pipe until it is applied. If this incarnation ends before that, its queues end with it.
    const { cluster } = this.broker;
    if (this.ownsQueues && cluster.incarnation === this.id.incarnation) {
      pending++;
      cluster.changeMetadata({ kind: 'deleteExclusive', owner: this.id }, oneIsDone);
    }
    oneIsDone();
  }
}
