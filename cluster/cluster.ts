// The cluster, as the broker of one node uses it.

import { Background } from './background/background.ts';
import { steadyDisk } from './background/steady-disk.ts';
import type { Backups, Restores } from './backup/api.ts';
import { noteRescuedLogs } from './backup/rescued-logs.ts';
import { crc32 } from './checksums/sums.ts';
import { Conversion } from './encryption/conversion.ts';
import { openEncryption } from './encryption/node-key.ts';
import { Host } from './host/host.ts';
import { owesSomething } from './leading/outbox-driver.ts';
import { whenSelected } from './leading/selection/progress.ts';
import type { Progress } from './leading/selection/selection-driver.ts';
import type { Log } from './log/types.ts';
import { type Balance, type Balances, sumOfBalances } from './machine/balance.ts';
import { ResultCode } from './machine/commands.ts';
import { isVolatileGroup, metadataGroup, nodeOfVolatileGroup } from './machine/groups.ts';
import type { PipeId, QueueStatus } from './machine/machine.ts';
import { blockedLeaves } from './machine/metadata/blocked-leaves.ts';
import { replicasWanted, wouldLeaveOneCopy } from './machine/metadata/copies.ts';
import { leavesWith, nodeNamesOf, nodeOfProcess, nodesOf } from './machine/metadata/processes.ts';
import { MemberRefusal, refusalText } from './machine/metadata/refusals.ts';
import { lossesOf } from './machine/metadata/zones.ts';
import type { MetadataCommand, MetadataView, NodeAddress } from './machine/metadata-types.ts';
import type { WaitingMessage } from './machine/queue/fifo.ts';
import type { LastValuePage, LastValueSearch } from './machine/queue/last-values.ts';
import type { Place } from './machine/queue/queue.ts';
import type { WaitingPage } from './machine/queue/waiting-pages.ts';
import type { Will } from './machine/queue/wills.ts';
import type { ShardMachine } from './machine/shard/shard.ts';
import type { ConsumerGroups } from './machine/streams/consumer-groups.ts';
import type { Stream } from './machine/streams/stream.ts';
import { StreamMachine } from './machine/streams/stream-machine.ts';
import type { Transaction } from './machine/streams/transactions/slot.ts';
import { isInForce, notYetInForce } from './machine/versions.ts';
import { Door, joinRefusalText } from './membership/joining.ts';
import { openNodeLog } from './node-log.ts';
import { type ClusterOptions, checkLimits, type HostEvents, SecondClusterError } from './options.ts';
import type { Pipe } from './origin/pipe.ts';
import type { CommandReply, Source } from './origin/pipe-types.ts';
import { changeWithPolicies } from './policies/policies.ts';
import type { Clock, Ports } from './ports.ts';
import { limitsOfProcess } from './process-share.ts';
import type { AnswerQuestion } from './questions/answerer.ts';
import type { Answers, AskOptions } from './questions/questions.ts';
import type { Feed } from './remote-reads/feed.ts';
import type { LatestStatus } from './remote-reads/feeds.ts';
import type { MessageViews } from './remote-reads/messages.ts';
import { lostGroupsMark } from './replica/lost-groups.ts';
import type { ClusterMeasures, ClusterStatus, OwnQueues } from './status.ts';
import type {
  Isolation,
  ReadManner,
  StreamAnswer,
  StreamStart,
  StreamStatus,
  Streams,
  TimeAnswer,
  TimeQuestion,
} from './streams/api.ts';
import { Segments } from './streams/segments.ts';
import { isStream } from './streams/stream-service.ts';
import { createTransport } from './transport/transport.ts';
import type { TransportEvents } from './transport/types.ts';

/** A node with an empty data folder that asks to join the cluster. */
export interface JoinRequest {
  readonly name: string;
  readonly uuid: string;
  readonly address: NodeAddress;
  /** The node that the new one replaces, and that then leaves; null if none. */
  readonly replaces: number | null;
  /** The first process of the node, if this is a further one. */
  readonly processOf?: number;
}

export interface Cluster extends Streams {
  readonly clusterId: string;
  readonly node: number;
  readonly incarnation: number;
  readonly metadata: MetadataView;
  /**
   * Returns the 32 bits that name a queue in receipt handles and SQS message ids. They are salted, because a cluster that replaces another one gives
   * out the same uids and log indexes. The tags of queues from earlier releases have no salt, since clients may hold their handles.
   */
  queueTag(uid: number): number;
  /** True if this node may serve sessions: the metadata knows its incarnation. */
  readonly isReady: boolean;
  /** Text for paused publishers if a disk of the cluster is low; otherwise null. */
  readonly alarm: string | null;
  /**
   * True if this node may route by `metadata`, because it has every change that was answered on any node so far. Reads two clocks: read it once per
   * chunk of bytes.
   */
  readonly isFresh: boolean;
  /** True while many small requests are being processed, here or on other nodes. Senders of large data should then pause now and then. */
  readonly isBusy: boolean;
  readonly backups: Backups;
  readonly restores: Restores;
  setFeed(feed: Feed): void;
  pipe(shard: number): Pipe;
  /** Rises whenever a pipe is asked for. Code during which it stays the same has sent no command. */
  readonly pipeUses: number;
  /**
   * Calls `done` once every node that may route has the present state of `metadata`, which is mostly at once. False if that takes longer than the
   * deadline.
   */
  whenVisible(done: (isVisible: boolean) => void): void;
  /** Changes the metadata. Replies once no node routes by the state before the change; null if the fate is unknown. */
  changeMetadata(command: MetadataCommand, reply: CommandReply): void;
  /**
   * The state of a queue, from this node (then `done` is called before this returns) or another one. Undefined if there is no such queue, or no node
   * answers in time.
   */
  queueStatus(shard: number, uid: number, done: (status: QueueStatus | undefined) => void): void;
  /**
   * The state of a queue, up to date: it includes everything that was answered on any node before, and all earlier requests of `source` here.
   * `isKnown`: an unfound queue was deleted; otherwise its shard did not answer in time.
   */
  latestQueueStatus(source: Source, shard: number, uid: number, done: LatestStatus): void;
  /** Calls `done` once the shard's leader has nothing more for a selecting consumer, among the messages that this node has seen applied; with null once `isWanted` returns false. */
  whenSelected(
    shard: number,
    consumer: number,
    isWanted: () => boolean,
    done: (progress: Progress | null) => void,
  ): void;
  /** True if the shard has pending dead letters, by this node's replica. False without a replica. */
  owesLetters(shard: number): boolean;
  /**
   * True if this incarnation may have ended: its node cannot be reached, is about to stop, or has fenced it. Then its volatile queues and consumers
   * may be about to go. Never true for this node.
   */
  isInDoubt(home: PipeId): boolean;
  /** True if `isInDoubt` holds for any open incarnation: its consumers may be about to go. */
  readonly hasDoubts: boolean;
  /** Groups with queues or streams that this node leads now. */
  ledShards(): number[];
  /** The node that leads a group; 0 if unknown. */
  leaderOf(group: number): number;
  /** The term in which this node leads a group, and has all that was ever confirmed there; 0: it does not. */
  ledTerm(group: number): number;
  /** The consumer groups of Kafka's clients that a stream keeps, by this node's replica. Undefined: there are none, or no replica. */
  consumerGroups(group: number, stream: number): ConsumerGroups | undefined;
  /** What a stream keeps of Kafka's producers and transactions, by this node's replica. Undefined: there is no replica, or it lacks the stream. */
  producerTables(group: number, stream: number): Pick<Stream, 'slot' | 'participant' | 'producers'> | undefined;
  /** Calls `done` once this node, as the leader of its slot, has written all markers of a decided transaction. Returns a function that stops the waiting. */
  whenMarked(transaction: Transaction, done: () => void): () => void;
  /** True if this node reaches the other one, and it is not about to stop. */
  isUp(node: number): boolean;
  /** How long this node has not heard from the other one. */
  silentMilliseconds(node: number): number;
  /** Like `alarm`, for one group alone: a disk has no room for more records of its streams. Null for any group of queues. */
  streamsAlarm(group: number): string | null;
  /** Queues that this node reports to the others: those of shards that it leads, and its volatile ones. */
  ownQueues(): OwnQueues[];
  /** Reads the time of an entry, in milliseconds since 1970; null if this node does not have it. `done` may be called before this returns. */
  entryTime(group: number, entryIndex: number, done: (stamp: number | null) => void): void;
  /** The first ready messages of a queue, by this node's replica. They stay in the queue. Null if there is no replica here. */
  waitingMessages(group: number, uid: number, max: number): readonly WaitingMessage[] | null;
  /** The first `count` ready messages after a place in the log, by this node's replica. Null if that does not have the queue. */
  waitingPage(group: number, uid: number, after: Place, count: number): WaitingPage | null;
  /** A page of last values, by this node's replica. Null if there is none, or it has not applied the batch that the search names. */
  lastValues(search: LastValueSearch): LastValuePage | null;
  /** The wills that a queue keeps, by this node's replica. Empty without a readable replica. */
  wills(shard: number, uid: number): readonly Will[];
  /** The payload of an entry, if it is in memory here. */
  payload(shard: number, entryIndex: number): Buffer | null;
  /**
   * Messages of one entry by their ordinals, in the order asked for. A message that was settled meanwhile is null. There may be fewer than asked for,
   * but at least one. They come from memory (then `done` may be called before this returns), from disk, or from another node. The request is repeated
   * until it is answered, or `isWanted` returns false.
   */
  readMessages(
    shard: number,
    entryIndex: number,
    ordinals: readonly number[],
    isWanted: () => boolean,
    done: (views: MessageViews) => void,
  ): void;
  /**
   * Asks nodes for what only they know. Resolves with their answers, and the nodes that did not answer. Needs no majority. Request long lists page by
   * page: a node makes and reads an answer in one go, and its size is limited. Throws a RangeError if the question itself is too large.
   */
  ask(name: string, body: unknown, options: AskOptions): Promise<Answers>;
  /**
   * From now on this node answers questions of this name with `answer`. If `answer` throws, the error is logged, and the asking node learns that the
   * question failed.
   */
  answer(name: string, answer: AnswerQuestion): void;
  status(): ClusterStatus;
  measures(): ClusterMeasures;
  /** On: closes all connections to other nodes, and keeps those of clients. For testing how a cluster reacts. */
  isolate(on: boolean): void;
  /** Connects to the other nodes. Resolves once this node may serve sessions, which requires a majority. */
  start(): Promise<void>;
  /** Rebuilds this node's replica of a group from its peers. Resolves with null once it has begun to catch up, else with the reason why it cannot. */
  rebuild(group: number): Promise<string | null>;
  /** Lets a node join the cluster. Resolves with its number, which is the same if the request is repeated, or with the reason for a refusal. */
  join(request: JoinRequest): Promise<number | string>;
  /**
   * Makes a node leave the cluster with all its processes, or a further process alone: leaderships and replicas move first. Resolves with null once that has begun, else with the reason for a
   * refusal. `isForced`: also if every message then has a single copy.
   */
  leave(node: number, isForced?: boolean): Promise<string | null>;
  /**
   * Changes how many replicas each group should have. Resolves with null once the metadata has the value, else with the reason for a refusal; with
   * undefined if the metadata did not answer in time. `isForced`: also if every message then has a single copy.
   */
  setReplication(replication: number, isForced: boolean): Promise<string | null | undefined>;
  /** Hands all leaderships over, as far as other nodes take them in time. */
  handOver(): Promise<void>;
  /**
   * On, for maintenance: this node hands its leaderships to nodes that have served for a while, and takes none as long as others can lead. Its
   * clients stay. Until it is off again, or the process ends.
   */
  drain(on: boolean): void;
  /** Closes the connections to other nodes, and the log. Nothing else works afterwards. */
  stop(): Promise<void>;
}

/**
 * Opens the node's log and recovers its groups. Nothing is sent or served before `start`. Throws if the folder is damaged or belongs to another node.
 */
export async function openCluster(given: ClusterOptions, ports: Ports, events: HostEvents): Promise<Cluster> {
  const options = { ...given, limits: limitsOfProcess(given.limits, given.processes ?? 1) };
  checkLimits(options.limits);
  const incarnation = await options.nextIncarnation();
  const { clusterId, nodeUuid, limits } = options;
  const firstGroups = Array.from({ length: limits.shards + 1 }, (_, group) => group);
  const mayHold = { replica: options.node, groups: [...firstGroups, lostGroupsMark] };
  const encryption = await openEncryption(ports.disk, ports.random, options.encryption ?? { key: null, oldKey: null });
  const background = new Background(ports.clock, limits.background);
  const common = { clusterId, nodeUuid, encryption, background, diskParts: options.processes ?? 1 };
  const mayHoldStreams = { replica: options.node, groups: [lostGroupsMark] };
  const { log, groups, streamGroups } = await openNodeLog(ports.disk, ports.clock, {
    node: options.node,
    main: { ...common, mayHold, ...limits.log },
    streams: { ...common, mayHold: mayHoldStreams, ...limits.streams.log },
  });
  const segments = new Segments({
    disk: steadyDisk(ports.disk),
    encryption,
    clock: ports.clock,
    readsMax: limits.streams.readsMax,
    damaged: ({ group, range }, error) =>
      events.log('error', 'stream records on this node are damaged or unreadable; copying them from another node', {
        group,
        range,
        error: error.message,
      }),
  });
  await segments.start();
  const transportOptions = {
    clusterId,
    node: options.node,
    nodeName: options.nodeName,
    nodeUuid,
    incarnation,
    listen: options.peerListen,
    peers: [...options.nodes, ...(options.contacts ?? [])].filter(({ node }) => node !== options.node),
    secret: options.secret,
    otherSecrets: options.otherSecrets ?? [],
    ...limits.transport,
  };
  let cluster: NodeCluster | null = null;
  const joining: TransportEvents['joining'] = (connection, guest) => cluster?.door.accept(connection, guest);
  const expectedByOtherCluster: TransportEvents['expectedByOtherCluster'] = ({ name }) => {
    // A cluster with other nodes was set up on purpose, so the caller is a leftover of an earlier one.
    if ([...host.metadata.members()].every((member) => nodeOfProcess(member.name) === options.nodeName))
      events.fatal(
        new SecondClusterError(
          `this node (${options.nodeName}) formed a new cluster when it started with an empty data directory, but node ${name} still lists it as a member of the original cluster`,
        ),
      );
  };
  const host: Host = new Host({
    options,
    ports,
    log,
    segments,
    background,
    recovered: groups,
    recoveredStreams: streamGroups,
    rescuedLogs: options.isRescue === true ? await noteRescuedLogs(ports.disk, [...groups, ...streamGroups]) : null,
    incarnation,
    events,
    createTransport: (transportEvents) =>
      createTransport(ports, transportOptions, { ...transportEvents, joining, expectedByOtherCluster }),
  });
  events.opened?.(host.groups, log);
  const filesLeft = () => {
    const segmentsLeft = segments.outdatedFiles;
    return segmentsLeft === null ? null : log.status().outdatedFiles + segmentsLeft;
  };
  const { disk, clock } = ports;
  const report: HostEvents['log'] = (level, event, details) => events.log(level, event, details);
  const conversion = encryption === undefined ? null : new Conversion({ disk, clock, encryption, filesLeft, report });
  cluster = new NodeCluster(options, host, log, conversion, (its) => openDoor(options, host, its, ports.clock, events));
  return cluster;
}

/** Answers nodes that ask to join from now on. */
function openDoor(options: ClusterOptions, host: Host, cluster: Cluster, clock: Clock, events: HostEvents): Door {
  const { clusterName, clusterId, nodes, limits } = options;
  return new Door({
    clusterName,
    clusterId,
    original: nodes.map(({ node, name, uuid = '' }) => ({ node, name, uuid })),
    shards: limits.shards,
    replication: limits.replication,
    protections: options.protections ?? [],
    metadata: host.metadata,
    clock,
    report: (level, event, details) => events.log(level, event, details),
    isReady: () => cluster.isReady,
    change: (command, reply) => cluster.changeMetadata(command, reply),
    isUp: (node) => host.isUp(node),
    leave: (node) => cluster.leave(node),
    addressOf: (node) => {
      const text = host.addressOf(node);
      const colon = text.lastIndexOf(':');
      return colon < 0 ? undefined : { host: text.slice(0, colon), port: Number(text.slice(colon + 1)) };
    },
  });
}

class NodeCluster implements Cluster {
  readonly clusterId: string;
  readonly node: number;
  readonly door: Door;
  readonly #options: ClusterOptions;
  readonly #host: Host;
  readonly #log: Log;
  /** Null: nothing here is encrypted. */
  readonly #conversion: Conversion | null;
  readonly #salt: number;
  #ready = false;

  constructor(
    options: ClusterOptions,
    host: Host,
    log: Log,
    conversion: Conversion | null,
    open: (cluster: Cluster) => Door,
  ) {
    this.clusterId = options.clusterId;
    this.#salt = crc32(Buffer.from(options.clusterId));
    this.node = options.node;
    this.#options = options;
    this.#host = host;
    this.#log = log;
    this.#conversion = conversion;
    this.door = open(this);
  }

  get incarnation(): number {
    return this.#host.origin.incarnation;
  }
  get metadata(): MetadataView {
    return this.#host.metadata;
  }
  get isReady(): boolean {
    const host = this.#host;
    return this.#ready && !host.origin.isRejoining && host.groups.get(metadataGroup)!.isReadable;
  }
  get alarm(): string | null {
    const { low } = this.#host.room;
    return low.length === 0 ? null : `low on disk space: node ${nodeNamesOf(this.metadata, low)}`;
  }
  get isFresh(): boolean {
    return this.#host.lease.isFresh;
  }
  get isBusy(): boolean {
    return this.#host.traffic.isBusy;
  }
  get backups(): Backups {
    return this.#host.backups;
  }
  get restores(): Restores {
    return this.#host.restores;
  }
  whenVisible(done: (isVisible: boolean) => void): void {
    this.#host.lease.whenVisible(done);
  }

  setFeed(feed: Feed): void {
    this.#host.origin.setFeed(feed);
  }
  pipe(shard: number): Pipe {
    return this.#host.origin.pipe(shard);
  }
  get pipeUses(): number {
    return this.#host.origin.pipeUses;
  }
  changeMetadata(command: MetadataCommand, reply: CommandReply): void {
    const change = (one: MetadataCommand, answer: CommandReply) =>
      this.#host.origin.change(one, answer, one.kind === command.kind ? reply.late : undefined);
    this.#host.whenPlaceable(command, () => changeWithPolicies(this.#host.metadata, command, change, reply));
  }
  queueStatus(shard: number, uid: number, done: (status: QueueStatus | undefined) => void): void {
    if (this.#isLost(shard)) done(undefined);
    else this.#host.feeds.status(shard, uid, done);
  }

  latestQueueStatus(source: Source, shard: number, uid: number, done: LatestStatus): void {
    if (this.#isLost(shard)) done(undefined, false);
    else this.#host.feeds.latestStatus(source, shard, uid, done);
  }

  /** True for a group of which a rescued node has no replica. No answer will come, so questions must not wait for one. */
  #isLost(group: number): boolean {
    return this.backups.rescuedLogs?.has(group) === false && !this.#host.groups.has(group);
  }

  whenSelected(
    shard: number,
    consumer: number,
    isWanted: () => boolean,
    done: (progress: Progress | null) => void,
  ): void {
    const { questions, origin, clock } = this.#host;
    const leader = () => (isVolatileGroup(shard) ? nodeOfVolatileGroup(shard) : this.leaderOf(shard));
    const { appliedSequence: sequence } = this.pipe(shard);
    const question = { group: shard, node: this.node, incarnation: origin.incarnation, consumer, sequence };
    whenSelected({ questions, clock, leader }, question, isWanted, done);
  }

  queueTag(uid: number): number {
    return uid > (this.metadata.lastUnsaltedUid ?? uid) ? (uid ^ this.#salt) >>> 0 : uid;
  }

  owesLetters(shard: number): boolean {
    const machine = this.#host.shards.get(shard);
    return machine !== undefined && owesSomething(machine);
  }

  isInDoubt({ node, incarnation }: PipeId): boolean {
    return node !== this.node && (!this.#host.metadata.isOpen(node, incarnation) || this.#host.isInDoubt(node));
  }

  get hasDoubts(): boolean {
    for (const { node, incarnation, fencedTo } of this.#host.metadata.nodes())
      if (incarnation > fencedTo && node !== this.node && this.#host.isInDoubt(node)) return true;
    return false;
  }

  ledShards(): number[] {
    return [...this.#host.holders.keys()].filter((id) => !isVolatileGroup(id) && this.#host.groups.get(id)!.leads);
  }

  leaderOf(group: number): number {
    return this.#host.leaderOf(group);
  }
  ledTerm(group: number): number {
    const replica = this.#host.groups.get(group);
    return replica?.leads === true ? replica.raft.status().term : 0;
  }
  consumerGroups(group: number, stream: number): ConsumerGroups | undefined {
    return this.producerTables(group, stream)?.groups ?? undefined;
  }
  producerTables(group: number, stream: number): Stream | undefined {
    const machine = this.#host.groups.get(group)?.machine;
    return machine instanceof StreamMachine ? machine.stream(stream) : undefined;
  }
  whenMarked(transaction: Transaction, done: () => void): () => void {
    return this.#host.streams.transactions.whenMarked(transaction, done);
  }
  isUp(node: number): boolean {
    return node === this.node || !this.#host.isInDoubt(node);
  }
  silentMilliseconds(node: number): number {
    return this.#host.silentMilliseconds(node);
  }
  streamsAlarm(group: number): string | null {
    const nodes = this.#host.room.stoppingStreams(group);
    return nodes.length === 0 ? null : `low on disk space for streams: node ${nodeNamesOf(this.metadata, nodes)}`;
  }

  ownQueues(): OwnQueues[] {
    const own: OwnQueues[] = [];
    for (const [id, shard] of this.#host.holders) {
      const group = this.#host.groups.get(id)!;
      if (!isVolatileGroup(id) && !group.leads) continue;
      const [applied, now] = [group.appliedIndex, group.stamp()];
      own.push({
        group: id,
        areStreams: isStream(this.#host.metadata, id),
        applied,
        now,
        queues: shard.queues(),
        totals: () => shard.totals(),
        headOf: (uid) => shard.headOf(uid),
        balances: shard,
        losses: () => this.#host.shards.get(id)?.losses() ?? [],
        expiring: () => this.#host.shards.get(id)?.expiring() ?? [],
      });
    }
    return own;
  }

  entryTime(group: number, entryIndex: number, done: (stamp: number | null) => void): void {
    if (!this.#log.has(group, entryIndex)) return done(null);
    this.#log.readLive(group, entryIndex, (_error, entry) => done(entry?.kind === 'data' ? entry.data.stamp : null));
  }

  waitingMessages(group: number, uid: number, max: number): readonly WaitingMessage[] | null {
    return this.#host.shards.get(group)?.waitingMessages(uid, max) ?? null;
  }

  waitingPage(group: number, uid: number, after: Place, count: number): WaitingPage | null {
    return this.#host.shards.get(group)?.waitingPage(uid, after, count) ?? null;
  }

  lastValues({ group, uid, pattern, from, bytesMax, after }: LastValueSearch): LastValuePage | null {
    const machine = this.#host.groups.get(group)?.isReadable ? this.#host.shards.get(group) : undefined;
    if (machine === undefined || machine.lastSequence(after) < after.sequence) return null;
    return machine.lastValues(uid, pattern, from, bytesMax);
  }

  wills(shard: number, uid: number): readonly Will[] {
    return (this.#host.groups.get(shard)?.isReadable ? this.#host.shards.get(shard)?.wills(uid) : undefined) ?? [];
  }

  payload(shard: number, entryIndex: number): Buffer | null {
    return this.#host.feeds.cached(shard, entryIndex);
  }

  readMessages(
    shard: number,
    entryIndex: number,
    ordinals: readonly number[],
    isWanted: () => boolean,
    done: (views: MessageViews) => void,
  ): void {
    this.#host.feeds.read(shard, entryIndex, ordinals, isWanted, done);
  }

  streamStatus(
    group: number,
    uid: number,
    done: (status: StreamStatus | undefined) => void,
    seesRestoring = false,
  ): void {
    if (this.#isLost(group)) done(undefined);
    else this.#host.streams.streamStatus(group, uid, done, seesRestoring);
  }
  readStream(
    group: number,
    uid: number,
    from: StreamStart,
    bytesMax: number,
    isWanted: () => boolean,
    done: (answer: StreamAnswer) => void,
    manner?: ReadManner,
  ): void {
    this.#host.streams.readStream(group, uid, from, bytesMax, isWanted, done, manner);
  }
  searchStream(owner: object, question: TimeQuestion, isWanted: () => boolean): Promise<TimeAnswer> {
    return this.#host.streams.searchStream(owner, question, isWanted);
  }
  awaitStream(group: number, uid: number, from: number, readable: () => void, isolation?: Isolation): () => void {
    return this.#host.streams.awaitStream(group, uid, from, readable, isolation);
  }
  storeStreamPlace(group: number, uid: number, name: string, next: number, flags?: number): void {
    this.#host.streams.storeStreamPlace(group, uid, name, next, flags);
  }
  sendStreamPlaces(): void {
    this.#host.streams.sendStreamPlaces();
  }

  ask(name: string, body: unknown, options: AskOptions): Promise<Answers> {
    return this.#host.questions.ask(name, body, options);
  }
  answer(name: string, answer: AnswerQuestion): void {
    this.#host.questions.answer(name, answer);
  }

  async start(): Promise<void> {
    await this.#host.start();
    await new Promise<void>((resolve) => this.#host.origin.open(resolve));
    await new Promise<void>((resolve) => this.#host.lease.whenFresh(resolve));
    // Clients get answers from this node's own replicas, which would be late until the replicas have caught up.
    await this.#host.caughtUp();
    this.#host.serves();
    this.#ready = true;
  }

  isolate(on: boolean): void {
    this.#host.isolate(on);
  }

  rebuild(group: number): Promise<string | null> {
    return this.#host.rebuild(group);
  }

  async join(request: JoinRequest): Promise<number | string> {
    if (this.#options.secret === '') return 'nodes can only join a cluster that has a secret (cluster.secret)';
    const result = await this.#change({ kind: 'joinNode', ...request });
    if (result === null) return unknownFate;
    return result.code === ResultCode.ok ? result.value : joinRefusalText(result.value, this.#host.metadata);
  }

  async leave(node: number, isForced = false): Promise<string | null> {
    const { metadata } = this.#host;
    // A node that has just died still counts as up, until the metadata fences it. The request to shrink the cluster can be repeated.
    const nodes = nodesOf(metadata);
    const stays = (other: number) => !leavesWith(nodes, other, node);
    const members = [...metadata.members()].filter((other) => other.state === 'member' && stays(other.node));
    const voting = members.filter((other) => metadata.replicas(metadataGroup).includes(other.node));
    const staying = voting.length > 0 ? voting : members;
    const reached = staying.filter((other) => other.node === this.node || this.#host.reaches(other.node)).length;
    if (metadata.member(node)?.state === 'member' && staying.length > 0 && 2 * reached <= staying.length)
      return refusalText(MemberRefusal.tooFewUp);
    if (!isForced && wouldLeaveOneCopy(metadata, node)) return oneCopyLeft(metadata.member(node)!.name);
    const result = await this.#change({ kind: 'leaveNode', node });
    if (result === null) return unknownFate;
    return result.code === ResultCode.ok ? null : refusalText(result.value);
  }

  async setReplication(replication: number, isForced: boolean): Promise<string | null | undefined> {
    const { metadata } = this.#host;
    if (this.#options.isRescue === true)
      return 'replication cannot be changed while this node is in rescue mode (cluster.rescue)';
    if (!isInForce('replication', metadata.machineVersion))
      return notYetInForce('replication', 'changing the replication factor', metadata);
    if (replication === 1 && metadata.replication > 1 && !isForced) return oneReplica;
    const result = await this.#change({ kind: 'setReplication', replication });
    if (result === null) return undefined;
    return result.code === ResultCode.ok ? null : refusalText(result.value);
  }

  #change(command: MetadataCommand): Promise<Parameters<CommandReply>[0]> {
    return new Promise((resolve) => this.changeMetadata(command, resolve));
  }

  handOver(): Promise<void> {
    return this.#host.handOver();
  }

  drain(on: boolean): void {
    this.#host.drain(on);
  }

  async stop(): Promise<void> {
    this.#ready = false;
    this.door.close();
    this.#conversion?.stop();
    await this.#host.stop();
  }

  measures(): ClusterMeasures {
    const { deadLetters, elections, origin, holders, metadata } = this.#host;
    const volatile: Totalled[] = [];
    const queues: ClusterMeasures['queues'][number][] = [];
    const streams: ClusterMeasures['streams'][number][] = [];
    for (const [id, machine] of holders) {
      if (isVolatileGroup(id)) volatile.push(machine);
      else if (isStream(metadata, id)) streams.push(countRecords(nameOf(id, metadata), machine));
      else queues.push(countQueues(nameOf(id, metadata), [machine]));
    }
    queues.push(countQueues('volatile', volatile));
    const balances = isInForce('balances', metadata.machineVersion) ? balancesOf(holders, metadata) : [];
    const { writeTimes } = this.#log.status();
    const { confirmTimes, unapplied } = origin;
    return {
      elections,
      writeTimes,
      confirmTimes,
      unapplied,
      deadLetters,
      queues,
      streams,
      balances,
    };
  }

  #zoneWaitsFor(): string | null {
    const { metadata } = this.#host;
    const { zone = '' } = this.#options;
    const isKnown = zone === '' || isInForce('groups', metadata.machineVersion);
    return isKnown ? null : notYetInForce('groups', 'assigning a node to a zone (node.zone)', metadata);
  }

  #blockedLeaves(): ClusterStatus['blockedLeaves'] {
    const { metadata, room } = this.#host;
    const isUp = (member: number) => member === this.node || this.#host.isUp(member);
    const alive = new Set(Array.from(metadata.members(), ({ node }) => node).filter(isUp));
    const namesOf = (members: readonly number[]) => members.map((member) => metadata.member(member)!.name);
    return blockedLeaves(metadata, { alive, low: new Set(room.low) }).map(({ member, groups, down, low }) => ({
      name: metadata.member(member)!.name,
      shards: groups.length,
      down: namesOf(down),
      low: namesOf(low),
    }));
  }

  status(): ClusterStatus {
    const { clusterName, clusterId, node, nodeName } = this.#options;
    const host = this.#host;
    const present = [...host.metadata.members()].filter(({ state }) => state !== 'gone');
    const processOf = nodesOf(host.metadata);
    const known = new Map([...host.metadata.nodes()].map((record) => [record.node, record]));
    const logStatus = this.#log.status();
    // A new group holds nothing until it has formed, so nobody misses its leader.
    const placed = [...host.metadata.placements()].filter(([, { state }]) => state !== 'new');
    return {
      clusterName,
      clusterId,
      node,
      name: nodeName,
      incarnation: host.origin.incarnation,
      ready: this.isReady,
      drained: host.isDrained,
      isRescue: this.#options.isRescue === true,
      nodes: present.map(({ node: number, name, state }) => ({
        node: number,
        name,
        state,
        up: number === node || host.isUp(number),
        peer: host.addressOf(number),
        incarnation: known.get(number)?.incarnation ?? 0,
        uuid: known.get(number)?.uuid ?? '',
        pid: known.get(number)?.contact.pid ?? 0,
        amqp: known.get(number)?.contact.amqp ?? '',
        http: known.get(number)?.contact.http ?? '',
        zone: host.metadata.member(number)?.described?.zone ?? '',
        doors: host.metadata.member(number)?.described?.doors ?? {},
        processOf: processOf.get(number)!,
        ...certificateProblemOf(host.certificateProblem(number)),
      })),
      blockedLeaves: this.#blockedLeaves(),
      zones: {
        losses: lossesOf(host.metadata),
        waitsFor: this.#zoneWaitsFor(),
        low: host.room.low,
      },
      placements: placed.map(([group, { voters, target }]) => ({
        group,
        voters,
        target,
        leader: host.leaderOf(group),
      })),
      replication: host.metadata.replication,
      replicasWanted: replicasWanted(host.metadata),
      metadataVotersMax: this.#options.limits.metadataVotersMax,
      // Without volatile groups, which concern only this process.
      groups: Array.from(
        [...host.groups.values()].filter(({ id }) => id === metadataGroup || placed.some(([group]) => group === id)),
        (group) => {
          const status = group.raft.status();
          return {
            group: group.id,
            name: nameOf(group.id, host.metadata),
            role: status.role,
            leader: status.leader,
            term: status.term,
            commit: status.commit,
            applied: group.appliedIndex,
            lastIndex: status.lastIndex,
            snapshotIndex: group.snapshotIndex,
            lag: status.progress.map(({ id, match, learner }) => ({
              node: id,
              match,
              behind: status.lastIndex - match,
              learns: learner,
            })),
            halted: group.halted?.message ?? null,
            repairing: status.repairing || !host.streams.isWhole(group),
            catchingUp: host.catchingUp.has(group),
            damaged: group.isDamaged || group.isRepairing,
            waitsFor: host.waitsFor(group.id),
            damagedOn: host.damagedOn(group.id),
          };
        },
      ),
      log: {
        files: logStatus.files,
        bytes: logStatus.bytes,
        cachedBytes: logStatus.cachedBytes,
        liveBytes: logStatus.liveBytes,
        boundBytes: logStatus.boundBytes,
        appendedBytes: logStatus.appendedBytes,
        rewrittenBytes: logStatus.rewrittenBytes,
        syncs: logStatus.syncs,
        scrubPasses: logStatus.scrubPasses,
        scrubbedBytes: logStatus.scrubbedBytes,
        setAside: logStatus.setAside,
      },
      encryption: this.#conversion?.status ?? { isOn: false, filesLeft: 0 },
      disk: {
        room: host.room.own,
        free: host.room.space?.free ?? null,
        total: host.room.space?.total ?? null,
        lowBytes: host.room.lowBytes,
      },
      alarm: this.alarm,
      streams: {
        refusedBy: host.room.withoutStreams(present.map(({ node: number }) => number)),
        largest: host.streams.largest(),
        gaps: host.streams.gaps(),
      },
    };
  }
}

const certificateProblemOf = (problem: string | null) => (problem === null ? {} : { certificateProblem: problem });

function nameOf(group: number, metadata: MetadataView): string {
  if (group === metadataGroup) return 'meta';
  return isStream(metadata, group) ? `stream-${group}` : `shard-${group}`;
}

function balancesOf(machines: ReadonlyMap<number, Balances>, metadata: MetadataView): ClusterMeasures['balances'] {
  const byName = new Map<string, Balance[]>();
  for (const [id, machine] of machines) {
    const name = isVolatileGroup(id) ? 'volatile' : nameOf(id, metadata);
    byName.set(name, [...(byName.get(name) ?? []), machine.balance()]);
  }
  return Array.from(byName, ([group, balances]) => ({ group, ...sumOfBalances(balances) }));
}

type Totalled = Pick<ShardMachine, 'totals'>;

function countQueues(group: string, shards: readonly Totalled[]): ClusterMeasures['queues'][number] {
  let [queues, ready, unsettled, delayed, departing, consumers, bytes, lastValues] = [0, 0, 0, 0, 0, 0, 0, 0];
  for (const shard of shards) {
    const totals = shard.totals();
    queues += totals.queues;
    ready += totals.ready;
    unsettled += totals.unsettled;
    delayed += totals.delayed;
    departing += totals.departing;
    consumers += totals.consumers;
    bytes += totals.bytes;
    lastValues += totals.lastValues;
  }
  return { group, queues, ready, unsettled, delayed, departing, consumers, bytes, lastValues };
}

function countRecords(group: string, machine: Totalled): ClusterMeasures['streams'][number] {
  const { queues: streams, ready: records, bytes } = machine.totals();
  return { group, streams, records, bytes };
}

const oneCopyLeft = (name: string): string =>
  `without ${name}, every message would have a single copy, so a single disk failure would lose messages. First add another node (warren cluster join) or replace ${name} (warren cluster replace ${name}). To remove the node anyway, run: warren cluster leave ${name} --force`;

const oneReplica =
  'with a replication factor of 1, every message would have a single copy. A single disk failure would lose messages, and every restart would make queues unavailable. To proceed anyway, run: warren cluster replication 1 --force';

/** The result of `leave` if no quorum confirmed the change in time. */
export const unknownFate =
  'outcome unknown: the cluster did not confirm the change in time, but the change may still take effect. Check the cluster status before you retry';
