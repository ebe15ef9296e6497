// The broker of one node: serves its clients. Knows vhosts, queues and messages, but neither AMQP's frames nor Raft.
//
// State owned: open connections, and this node's consumers by number. A number is unique for an incarnation, so a lease identifies its consumer
// whatever its shard. Everything else is read from the cluster on demand.

import {
  type Clock,
  type Cluster,
  type ConnectionId,
  type Feed,
  isInForce,
  type NewLease,
  notYetInForce,
  type Random,
  SettleOperation,
} from '../../cluster/index.ts';
import { type Logins, refusedLogin, SettingsUser } from '../access/logins.ts';
import { BrokerError } from '../base/errors.ts';
import { isSameHost, type Place, placeOf } from '../base/hosts.ts';
import { SharedTurns } from '../base/shared-turns.ts';
import type {
  AuditEntry,
  BrokerApi,
  BrokerSession,
  LoginGuard,
  Outcome,
  Principal,
  Reply,
  ScramChallenge,
  ScramDigest,
  ScramProof,
  SessionEvents,
  SessionInfo,
} from './api.ts';
import { whenAudited } from './auditing.ts';
import { ConnectionCounts } from './connection-counts.ts';
import { BrowsingLine } from './consume/browsing-line.ts';
import { Receivers } from './consume/receivers.ts';
import { Reserves } from './consume/reserves.ts';
import { ClusterGroupStore } from './consumer-groups/store.ts';
import type { BrokerContext, BrokerOptions, ChannelContext, Consumer, Reading } from './context.ts';
import { StreamCommits } from './entries/commits.ts';
import { Lines } from './entries/lines.ts';
import { Reads } from './entries/reads.ts';
import { Retries } from './entries/retries.ts';
import { KeptPieces } from './kept-pieces.ts';
import { Links } from './lists/links.ts';
import { queueOfDatabase } from './names.ts';
import { Pacer } from './pacer.ts';
import { PublishRates } from './publish/rates.ts';
import { Tickets } from './publish/tickets.ts';
import { Audiences } from './pubsub/audiences.ts';
import { Census } from './pubsub/census.ts';
import { Surveys } from './pubsub/surveys.ts';
import { Rights } from './rights.ts';
import { ClientSession, tokenExpired } from './session.ts';
import type { SubscribedKeys } from './subscriptions/api.ts';
import { Broadcasts } from './subscriptions/broadcasts.ts';
import { Claims } from './subscriptions/claims.ts';
import { ClientIds } from './subscriptions/client-ids.ts';
import { Events } from './subscriptions/events.ts';
import { Hub } from './subscriptions/hub.ts';
import { answerLastValues } from './subscriptions/retained.ts';
import { WillPermissions } from './subscriptions/will-permissions.ts';
import { type ConsumerTally, Tallies } from './tallies.ts';
import { ProducerIds } from './topics/producer-ids.ts';
import { TopicTable } from './topics/table.ts';
import { Removals } from './topology/removals.ts';
import { SelectiveBindings } from './topology/selective-bindings.ts';
import type { Traffic } from './traffic.ts';
import { metadataUnavailable } from './unavailable.ts';

/** The system's functions that the broker uses. */
export interface BrokerPorts {
  readonly clock: Clock;
  readonly random: Random;
}

export type { BrokerOptions } from './context.ts';

/** Longest name that the audit log keeps of a client without a login. */
const userLengthMax = 255;

const rescuedNodeText =
  'this node runs with cluster.rescue and serves no clients: copy its data to a new cluster with warren backup and warren restore, and connect there';

export class Broker implements BrokerApi, BrokerContext, Feed {
  readonly cluster: Cluster;
  readonly options: BrokerOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly consumers = new Map<number, Consumer>();
  readonly streamReaders = new Set<Reading>();
  readonly removals: Removals;
  readonly tickets: Tickets;
  readonly receivers = new Receivers(this);
  readonly broadcasts = new Broadcasts(this);
  readonly events = new Events(this, this.broadcasts);
  /** For checks of permissions. Counts have their own, because publishers wait for them. */
  readonly pacer: Pacer;
  readonly unpacking: Pacer;
  readonly readingTurns: SharedTurns;
  readonly selectingTurns: SharedTurns;
  readonly keptPieces = new KeptPieces();
  readonly census: Census;
  readonly audiences: Audiences;
  readonly outcomeAudiences: Audiences;
  readonly surveys: Surveys;
  readonly links = new Links(this);
  readonly lines = new Lines(this);
  readonly reads = new Reads(this);
  readonly retries = new Retries(this);
  readonly streamCommits: StreamCommits = new StreamCommits(this);
  readonly claims = new Claims(this);
  readonly selectiveBindings = new SelectiveBindings(this);
  readonly clientIds = new ClientIds(this);
  readonly browsingLine = new BrowsingLine();
  readonly reserves: Reserves;
  readonly tallies = new Tallies();
  readonly counts: ConnectionCounts;
  readonly rates: PublishRates;
  readonly topics: TopicTable;
  readonly producerIds: ProducerIds;
  readonly consumerGroups: ClusterGroupStore;
  bytesHeldByAlarms = 0;
  isStopping = false;
  /** The topology version at which a Redis database had no queue, so that not every SELECT searches all queues. */
  readonly #emptyDatabases = new Map<string, number>();
  readonly #sessions = new Set<ClientSession>();
  /** Closed sessions whose publishes still wait for the metadata. */
  readonly #lingering = new Set<ClientSession>();
  /** Channels with deliveries or confirms to send at the end of this turn. */
  readonly #dirty = new Set<ChannelContext>();
  readonly #logins: Logins;
  /** Logins that wait until the metadata is fresh. */
  readonly #waitingLogins: { readonly run: () => void; readonly refuse: () => void }[] = [];
  #accessVersion = -1;
  #machineVersion = 0;
  readonly #willPermissions: WillPermissions;
  /** Sessions beyond a limit of connections, which may replace another one, and those whose client has hung up. */
  readonly #uncounted = new Set<ClientSession>();
  #nextConsumer = 1;
  #nextConnection = 1;
  #sessionsOpened = 0;

  constructor(
    cluster: Cluster,
    { clock, random }: BrokerPorts,
    options: BrokerOptions,
    logins: Logins = new SettingsUser(options),
  ) {
    this.cluster = cluster;
    this.clock = clock;
    this.random = random;
    this.options = options;
    this.#logins = logins;
    this.#willPermissions = new WillPermissions(cluster, clock);
    this.pacer = new Pacer(clock);
    this.unpacking = new Pacer(clock);
    this.readingTurns = new SharedTurns(clock);
    this.selectingTurns = new SharedTurns(clock);
    this.census = new Census(this, this.broadcasts, new Pacer(clock));
    this.audiences = new Audiences(this, this.census);
    this.outcomeAudiences = new Audiences(this, this.census);
    this.surveys = new Surveys(this.census);
    this.reserves = new Reserves(this);
    const { removalMilliseconds, lockedMilliseconds } = options;
    const isConnected = (id: ConnectionId) => this.#isConnected(id);
    this.removals = new Removals({ cluster, clock, removalMilliseconds, lockedMilliseconds, isConnected });
    this.tickets = new Tickets(clock, options.relayMilliseconds);
    this.counts = new ConnectionCounts(cluster, clock);
    this.rates = new PublishRates(cluster, clock);
    this.topics = new TopicTable(cluster);
    this.producerIds = new ProducerIds(cluster);
    this.consumerGroups = new ClusterGroupStore(cluster, () => clock.wall());
    cluster.setFeed(this);
  }

  /** Answers the questions of other nodes from now on. */
  answerOthers(): void {
    this.counts.answerOthers();
    this.rates.answerOthers();
    this.claims.answerOthers();
    this.clientIds.answerOthers();
    this.broadcasts.answerOthers();
    this.events.answerOthers();
    this.census.answerOthers();
    answerLastValues(this.cluster);
  }

  // -- BrokerApi ----------------------------------------------------------------------------------------------------------------

  get changes(): number {
    return this.cluster.pipeUses + this.#nextConsumer + this.#sessionsOpened;
  }

  login(
    user: string,
    password: string | null,
    remoteAddress: string,
    reply: Reply<Principal>,
    isStaleEnough = false,
    guard?: LoginGuard,
  ): () => void {
    // The check may last longer than the client stays: then it must not keep the client's connection in memory.
    const client: { reply: Reply<Principal> | null } = { reply };
    const answer: Reply<Principal> = (checked) => {
      const error = checked.ok ? (guard?.refusal(checked.value, password !== null) ?? null) : null;
      const outcome = error === null ? checked : ({ ok: false, error } as const);
      if (!outcome.ok) this.#noteLogin(user, remoteAddress, outcome.error.detail);
      whenAudited(this.options, () => client.reply?.(outcome));
    };
    const run = () => this.#logins.login(user, password, remoteAddress, answer);
    // A deleted user must not log in with this node's old metadata.
    if (this.cluster.isFresh || isStaleEnough) run();
    else this.#waitingLogins.push({ run, refuse: () => answer({ ok: false, error: metadataUnavailable() }) });
    return () => {
      client.reply = null;
    };
  }

  #noteLogin(user: string, remoteAddress: string, result: string, more: Partial<AuditEntry> = {}): void {
    this.options.note?.({ event: 'login', user: user.slice(0, userLengthMax), remoteAddress, result, ...more });
  }

  #noteSession({ principal, remoteAddress, vhost, protocol }: SessionInfo, refused: BrokerError | null): void {
    // Requests by HTTP share sessions, and say nothing about logins.
    if (protocol !== 'HTTP')
      this.#noteLogin(principal.user, remoteAddress, refused?.detail ?? 'ok', { vhost, details: { protocol } });
  }

  get nodeName(): string {
    return this.cluster.metadata.member(this.cluster.node)?.name ?? '';
  }

  get clusterId(): string {
    return this.cluster.clusterId;
  }

  subscribedKeys(vhost: string, reply: (subscribed: SubscribedKeys) => void): void {
    void this.broadcasts.subscribedKeys(vhost).then(reply);
  }

  get hasTopicIds(): boolean {
    return this.cluster.metadata.topics.hasRecords;
  }

  get hasTransactions(): boolean {
    return isInForce('transactions', this.cluster.metadata.machineVersion);
  }

  otherNodes(scheme: string, called: string | null): Place[] {
    const { metadata, node: self } = this.cluster;
    const own = metadata.member(self)?.described?.doors[scheme];
    if (own === undefined || (called !== null && !isSameHost(called, placeOf(own).host))) return [];
    const members = [...metadata.members()].filter(({ state }) => state !== 'gone');
    // The processes of a node share its ports.
    const addresses = new Set(members.flatMap(({ described }) => described?.doors[scheme] ?? []));
    return [...addresses].filter((address) => address !== own).map(placeOf);
  }

  hasUser(name: string): boolean {
    return this.cluster.metadata.access.user(name) !== undefined;
  }
  hasVhost(name: string, user: Principal | null): boolean {
    const { metadata } = this.cluster;
    if (metadata.vhost(name) === undefined) return false;
    return user === null || new Rights(() => metadata.access, user, name).vhostRefusal() === null;
  }
  queueOfDatabase(vhost: string, database: number): string | null {
    const { metadata } = this.cluster;
    const key = `${database} ${vhost}`;
    if (this.#emptyDatabases.get(key) === metadata.topologyVersion) return null;
    const queue = queueOfDatabase(metadata.queues(), vhost, database);
    if (queue === null) this.#emptyDatabases.set(key, metadata.topologyVersion);
    return queue;
  }
  scramChallenge(user: string, digest: ScramDigest): ScramChallenge {
    return this.#logins.scramChallenge?.(user, digest) ?? { salt: '', rounds: 1 };
  }
  loginByProof(
    proof: ScramProof,
    remoteAddress: string,
    reply: Reply<{ readonly principal: Principal; readonly signature: Buffer }>,
  ): void {
    // A deleted user must not log in with this node's old metadata.
    if (!this.cluster.isFresh) return reply({ ok: false, error: metadataUnavailable() });
    if (this.#logins.loginByProof === undefined) reply(refusedLogin('no user has SCRAM credentials'));
    else
      this.#logins.loginByProof(proof, remoteAddress, (outcome) => {
        if (!outcome.ok) this.#noteLogin(proof.user, remoteAddress, outcome.error.detail);
        whenAudited(this.options, () => reply(outcome));
      });
  }

  openSession(info: SessionInfo, events: SessionEvents): Outcome<BrokerSession> {
    // The backup of a rescued node could lack what a client changes. Bridges are paused there, and only keep their queues bound.
    if (this.cluster.backups.rescuedLogs !== null && info.isOfBridge !== true)
      return { ok: false, error: new BrokerError('connection-forced', rescuedNodeText) };
    if (!this.cluster.isReady)
      return { ok: false, error: new BrokerError('connection-forced', 'this node is not ready to serve clients') };
    const { metadata } = this.cluster;
    if (info.hasLinks === true && !isInForce('amqp10', metadata.machineVersion))
      return { ok: false, error: new BrokerError('unavailable', notYetInForce('amqp10', info.protocol, metadata)) };
    const vhost = metadata.vhost(info.vhost);
    if (vhost === undefined) {
      const error = new BrokerError('not-allowed', `vhost ${info.vhost} not found`);
      this.#noteSession(info, error);
      return { ok: false, error };
    }
    const session = new ClientSession(this, this.newConnectionId(), vhost.uid, info, events);
    const { user, grant, isImporting } = info.principal;
    const beyond = isImporting ? null : this.counts.refusal(user, info.vhost, info.connection);
    const isOnTrial = beyond !== null && info.claimsName === true && this.counts.mayReplace(user, info.vhost);
    const refused = session.rights.vhostRefusal() ?? (isOnTrial ? null : beyond);
    if (refused !== null || !isOnTrial) this.#noteSession(info, refused);
    if (refused !== null) return { ok: false, error: refused };
    if (grant !== undefined && grant.expiresAt <= this.clock.wall())
      return { ok: false, error: tokenExpired('not-allowed', user) };
    this.#sessionsOpened++;
    this.#sessions.add(session);
    if (isOnTrial) this.#uncounted.add(session);
    else this.#countSession(session, 1);
    session.followExpiry();
    // The first requests may have come with the bytes that opened the session.
    session.received();
    return { ok: true, value: session };
  }

  admit(session: ClientSession, reply: Reply<void>): void {
    if (!this.#uncounted.has(session)) return reply({ ok: true, value: undefined });
    const { principal, vhost } = session.info;
    const decide = () => {
      const error = this.counts.refusal(principal.user, vhost);
      if (!session.isOpen) return;
      this.#noteSession(session.info, error);
      if (error !== null) return reply({ ok: false, error });
      this.#uncounted.delete(session);
      this.#countSession(session, 1);
      reply({ ok: true, value: undefined });
    };
    if (this.counts.refusal(principal.user, vhost) === null) decide();
    else this.counts.whenAskedAgain(decide);
  }

  // -- Feed -----------------------------------------------------------------------------------------------------------------------

  lease(shard: number, lease: NewLease): void {
    const { consumer: number, leaseOrdinal } = lease;
    const consumer = this.consumers.get(number);
    // A number that belongs to no list's client and no receiver either is that of a cancelled consumer: the cancel, later in the same pipe, returns the lease.
    if (consumer === undefined) return this.links.leased(lease) ? undefined : this.receivers.leased(lease);
    // The lease has returned to its queue meanwhile (`returnRest`).
    if (leaseOrdinal < consumer.nextLease) return;
    consumer.nextLease = leaseOrdinal + 1;
    if (consumer.cancelling) this.cluster.pipe(shard).settle(SettleOperation.release, 0, number, leaseOrdinal, 1);
    else consumer.channel.leased(consumer, lease);
  }

  consumerCancelled(_shard: number, number: number): void {
    const consumer = this.consumers.get(number);
    if (consumer === undefined) {
      if (!this.receivers.cancelled(number)) this.tickets.ended(number);
      return;
    }
    this.consumers.delete(number);
    consumer.channel.consumerCancelled(consumer);
  }

  reserveRecalled(_shard: number, number: number): void {
    const consumer = this.consumers.get(number);
    if (consumer?.reserve?.waiting.length) this.reserves.release(consumer);
  }

  nextLease(_shard: number, number: number): number {
    // The consumer is unknown, so it is being cancelled: it needs no missed leases.
    return (
      this.consumers.get(number)?.nextLease ??
      this.links.nextLease(number) ??
      this.receivers.nextLease(number) ??
      Number.MAX_SAFE_INTEGER
    );
  }

  *consumersOf(shard: number): Generator<{ readonly consumer: number; readonly nextLease: number }> {
    for (const { number, shard: of, nextLease } of this.consumers.values())
      if (of === shard) yield { consumer: number, nextLease };
    yield* this.receivers.of(shard);
    yield* this.links.of(shard);
  }

  reconciled(shard: number, hasConsumer: (consumer: number) => boolean): void {
    for (const consumer of [...this.consumers.values()])
      if (consumer.shard === shard && consumer.attached && !consumer.cancelling && !hasConsumer(consumer.number))
        this.consumerCancelled(shard, consumer.number);
    this.receivers.reconciled(shard, hasConsumer);
    this.tickets.reconciled(shard, hasConsumer);
  }

  turnEnded(): void {
    const { access, machineVersion } = this.cluster.metadata;
    if (access.version !== this.#accessVersion) this.#endWithoutAccess();
    if (machineVersion !== this.#machineVersion) {
      this.#machineVersion = machineVersion;
      // The new version may store the users of these sessions' wills.
      for (const session of [...this.#sessions]) session.followPermission();
    }
    this.#willPermissions.follow();
    this.receivers.turnEnded();
    this.links.turnEnded();
    if (this.#dirty.size === 0) return;
    const channels = [...this.#dirty];
    this.#dirty.clear();
    for (const channel of channels) channel.pump();
  }

  #countSession({ info }: ClientSession, change: 1 | -1): void {
    if (info.principal.isImporting) return;
    this.counts.countSession('users', info.principal.user, change, info.connection);
    this.counts.countSession('vhosts', info.vhost, change, info.connection);
  }

  /** Ends the sessions of deleted users and virtual hosts, and what users receive without the permission. */
  #endWithoutAccess(): void {
    const { metadata } = this.cluster;
    this.#accessVersion = metadata.access.version;
    this.counts.followLimits();
    this.rates.followLimits();
    for (const session of [...this.#sessions]) {
      session.followLimits();
      const { principal, vhost } = session.info;
      const isUserGone = session.rights.followUser();
      const what = isUserGone ? `user '${principal.user}'` : `vhost '${vhost}'`;
      if (isUserGone || metadata.vhost(vhost)?.uid !== session.vhostUid)
        session.events.shutdown(new BrokerError('connection-forced', `${what} was deleted`));
      else if (session.rights.followPermission()) session.followPermission();
      if (session.isOpen) session.events.accessChanged?.();
    }
  }

  congestionChanged(): void {
    for (const session of this.#sessions) session.congestionChanged();
  }

  metadataFresh(): void {
    for (const { run } of this.#waitingLogins.splice(0)) run();
    for (const session of [...this.#sessions, ...this.#lingering]) session.freshAgain();
    this.#lingering.clear();
  }

  metadataOverdue(): void {
    for (const { refuse } of this.#waitingLogins.splice(0)) refuse();
    for (const session of [...this.#sessions, ...this.#lingering]) session.overdue();
    this.#lingering.clear();
  }

  fenced(): void {
    this.#lingering.clear();
    const error = new BrokerError(
      'connection-forced',
      'this node was out of contact with the cluster for too long, so its client connections were closed',
    );
    this.consumers.clear();
    this.broadcasts.clear();
    this.receivers.clear();
    this.links.clear();
    this.reserves.clear();
    this.tickets.clear();
    for (const session of [...this.#sessions]) {
      session.abandon();
      session.events.shutdown(error);
    }
  }

  get consumerCount(): number {
    return this.countConsumers();
  }

  /** Counts the consumers that clients know of, without those made for `get`. `of`: only those of this protocol. */
  countConsumers(of?: Traffic): number {
    const isMeant = ({ traffic }: ConsumerTally) => of === undefined || traffic === of;
    let count = 0;
    for (const { tally } of this.streamReaders) if (isMeant(tally)) count++;
    for (const { getter, cancelling, channel, tally } of this.consumers.values())
      if (!getter && !cancelling && !(channel instanceof Hub) && isMeant(tally)) count++;
    return count;
  }

  #isConnected({ incarnation, connection }: ConnectionId): boolean {
    for (const { id } of this.#sessions)
      if (id.connection === connection && id.incarnation === incarnation) return true;
    return false;
  }

  // -- for channels ---------------------------------------------------------------------------------------------------------------

  newConsumerNumber(): number {
    return this.#nextConsumer++;
  }
  newConnectionId(): ConnectionId {
    return { node: this.cluster.node, incarnation: this.cluster.incarnation, connection: this.#nextConnection++ };
  }
  channelDirty(channel: ChannelContext): void {
    this.#dirty.add(channel);
  }
  stopCounting(session: ClientSession): void {
    if (!this.#sessions.has(session) || this.#uncounted.has(session)) return;
    this.#uncounted.add(session);
    this.#countSession(session, -1);
  }
  sessionClosed(session: ClientSession, lingers: boolean): void {
    this.tallies.ownerGone(session);
    if (this.#sessions.delete(session) && !this.#uncounted.delete(session)) this.#countSession(session, -1);
    if (lingers) this.#lingering.add(session);
    else this.#lingering.delete(session);
  }
}
