// This node's statistics of its clients, queues and machine. Takes a sample at each multiple of the interval, and answers the questions of other
// nodes.
//
//   tallies of the broker, counters of doors, queues that this node leads ──► sample ──► answers to `statistics.…` questions
//
// State owned: the timer, and an hour of samples of the whole node. The work for a sample grows with the number of changes. Only `depths.ts` visits
// all queues that this node leads, in short turns.

import type { Balances } from '../../../cluster/index.ts';
import {
  type Clock,
  type Cluster,
  type ClusterStatus,
  type Durations,
  nodeOfProcess,
  type QueueRecord,
  type QueueStatus,
} from '../../../cluster/index.ts';
import type { Bulkhead } from '../../base/bulkhead.ts';
import { Turns } from '../../base/turns.ts';
import type { BridgeStatus } from '../../bridges/status.ts';
import type { GroupLag } from '../../broker/consumer-groups/lags.ts';
import type { StreamLag } from '../../broker/reader-sums.ts';
import type { Sums, Tallies } from '../../broker/tallies.ts';
import type { Traffic } from '../../broker/traffic.ts';
import { ownTransactions } from '../../broker/transactions/unfinished.ts';
import { answerBalance, type BalanceQuestion, balanceQuestion, findingsOfLosses } from './balances.ts';
import { BridgeFindings } from './bridge-findings.ts';
import { Conditions, certificateConditions, conditionsOf, toleranceConditions } from './conditions.ts';
import type { Endpoint, ListenerMeasures } from './connections.ts';
import { GroupWatch } from './consumer-group-watch.ts';
import {
  type ChannelSums,
  type Depth,
  type Finding,
  type HistoryQuestion,
  historyQuestion,
  type LoginCounts,
  type NodeFigures,
  type NodeQuestion,
  nodeQuestion,
  type ObjectsAnswer,
  type ObjectsQuestion,
  objectsQuestion,
  type Resources,
  type Sample,
} from './counts.ts';
import { Depths, samplesKept } from './depths.ts';
import { findingsOfExpiring } from './expiry-findings.ts';
import { Histories } from './histories.ts';
import { errorConditions, fileConditions } from './own-conditions.ts';
import { type OwnProcesses, processConditions } from './process-conditions.ts';
import { isOnlyPushed } from './pushed-queues.ts';
import { ReaderFindings } from './reader-findings.ts';
import { ResourceWatch } from './resources.ts';
import { restoreConditions } from './restore-conditions.ts';
import { Returning } from './returning.ts';
import { findingOfFullStreams, findingOfProducers, findingsOfGaps } from './stream-findings.ts';
import { TopicFindings } from './topic-findings.ts';
import { TopicHistories, type TopicLine, topicHistoryQuestion } from './topic-histories.ts';
import { findingsOfTransactions } from './transaction-findings.ts';
import { upgradeConditions } from './upgrade.ts';

export interface StatisticsOptions {
  readonly intervalMilliseconds: number;
  /** How long messages must return to a queue again and again to be a finding. */
  readonly queueMilliseconds: number;
  /** Consumer groups that are fewer records behind are no finding. */
  readonly queueMessages: number;
  /** How long an internal error is a finding. */
  readonly errorMilliseconds: number;
  /** A large cluster that survives fewer failures of nodes is a finding, if its nodes allow more. */
  readonly failuresWanted: number;
  /** How long a transaction must be open, or ending, to be a finding. */
  readonly transactionMilliseconds: number;
  /** How long a push must be down or blocked to be a finding. */
  readonly pushMilliseconds: number;
  /** Partitions of consumer groups that metrics show. */
  readonly seriesMax: number;
  /** Queues whose samples are kept for charts. */
  readonly historiesMax: number;
  /** Rates of topics and lags of groups whose samples are kept for charts. */
  readonly topicHistoriesMax: number;
  readonly turnMilliseconds: number;
  readonly connectionsMax: number;
  /** The release of Warren that this node runs. */
  readonly release: string;
  /** The version of RabbitMQ that this node reports to clients. */
  readonly rabbitmqVersion: string;
}

export interface StatisticsSources {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly bulkhead: Bulkhead;
  readonly tallies: Tallies;
  readonly connections: () => ListenerMeasures;
  readonly clients: () => Iterable<{ facts(): { channels(): Iterable<ChannelSums> } | null }>;
  /** `of`: only those of this protocol. */
  readonly consumers: (of?: Traffic) => number;
  readonly streamLags: () => AsyncIterable<StreamLag>;
  readonly groupLags: () => AsyncIterable<GroupLag>;
  readonly listeners: () => readonly Endpoint[];
  /** When the node's TLS certificate ends, in milliseconds since 1970; null: it has none. */
  readonly certificateEnds: () => number | null;
  /** When the certificate for other nodes ends, in milliseconds since 1970; null: it has none. */
  readonly peerCertificateEnds: () => number | null;
  /** Logins by protocol. */
  readonly logins: () => Readonly<Record<string, LoginCounts>>;
  /** The processes of this node. Null: this one is the whole node. */
  readonly processes: () => OwnProcesses | null;
  /** The settings whose files have changed and were refused. */
  readonly refusedFiles: () => readonly string[];
  /** The pushes and shovels that this process runs. */
  readonly bridges: () => readonly BridgeStatus[];
}

/** Number of queues between two looks at the clock. */
const queuesPerLook = 64;
const samplesMax = 720;
const rowsPerPart = 2_000;

export class NodeStatistics {
  readonly depths: Depths;
  readonly #conditions = new Conditions();
  readonly #ofStreams = new Conditions();
  readonly #ofTopics = new TopicFindings();
  readonly #ofReaders = new ReaderFindings();
  readonly #ofBridges: BridgeFindings;
  readonly #returning: Returning;
  readonly groups: GroupWatch;
  readonly #sources: StatisticsSources;
  readonly #options: StatisticsOptions;
  readonly #resources = new ResourceWatch();
  readonly #histories: Histories;
  readonly #topicHistories: TopicHistories;
  readonly #samples: Sample[] = [];
  /** The changes in each of the last samples, oldest first. */
  readonly #changes: { readonly sample: number; readonly sums: readonly Sums[] }[] = [];
  #timer: { cancel(): void } | null = null;
  #sampledAt: number;
  #isStopped = false;
  #confirmed = { count: 0, totalMilliseconds: 0, seconds: 0 };
  readonly #turns: Turns;

  constructor(sources: StatisticsSources, options: StatisticsOptions) {
    const { cluster, clock } = sources;
    this.#sources = sources;
    this.#options = options;
    this.#sampledAt = clock.now();
    this.#returning = new Returning(options.queueMilliseconds);
    this.#ofBridges = new BridgeFindings(options);
    this.groups = new GroupWatch(options);
    this.#histories = new Histories(options.historiesMax);
    this.#topicHistories = new TopicHistories(options.topicHistoriesMax);
    this.#turns = new Turns(options.turnMilliseconds);
    this.depths = new Depths(cluster, this.#turns);
    cluster.answer(nodeQuestion, (body) => this.figures((body as NodeQuestion).after));
    cluster.answer(objectsQuestion, (body) => this.#objects(body as ObjectsQuestion));
    cluster.answer(balanceQuestion, (body) => answerBalance(cluster, body as BalanceQuestion));
    cluster.answer(historyQuestion, (body) => this.#historiesOf(body as HistoryQuestion));
    cluster.answer(topicHistoryQuestion, (body) => (body as TopicLine[]).map((line) => this.#topicHistories.get(line)));
  }

  start(): void {
    this.#resources.refresh().catch(this.#failed);
    this.#samples.push(this.#sampleAt(this.#slot()));
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  get resources(): Resources {
    return this.#resourcesWith(this.#sources.cluster.status());
  }

  #resourcesWith({ disk }: ClusterStatus): Resources {
    return {
      uptime: Math.round(process.uptime() * 1000),
      processors: this.#resources.processors,
      mem_limit: this.#resources.memoryLimit,
      ...this.#resources.look,
      sockets_used: this.#sources.connections().connections + this.listeners.length,
      sockets_total: this.#options.connectionsMax,
      ...(disk.free === null ? {} : { disk_free: disk.free }),
      ...(disk.lowBytes === null ? {} : { disk_free_limit: Math.round(disk.lowBytes) }),
      disk_free_alarm: disk.room !== 'ok',
    };
  }

  /** Every address where clients can connect to this node. */
  get listeners(): readonly Endpoint[] {
    return this.#sources.listeners();
  }

  get certificateEnds(): number | null {
    return this.#sources.certificateEnds();
  }

  /** The present problems that this node finds, without those of queues. */
  findings(status = this.#sources.cluster.status()): readonly Finding[] {
    const { cluster, clock, bulkhead } = this.#sources;
    const now = clock.wall();
    const certificate = certificateConditions(nodeOfProcess(status.name), this.certificateEnds, now);
    const ofPeers = certificateConditions(nodeOfProcess(status.name), this.#sources.peerCertificateEnds(), now, true);
    const processes = this.#sources.processes();
    const ofProcesses = processes === null ? [] : processConditions(processes);
    const errors = errorConditions(status.name, bulkhead.errors, now - this.#options.errorMilliseconds);
    const files = fileConditions(nodeOfProcess(status.name), this.#sources.refusedFiles());
    const ofCluster = [
      ...conditionsOf(status, cluster.isFresh),
      ...toleranceConditions(status, this.#options.failuresWanted),
      ...upgradeConditions(status.clusterName, cluster.metadata),
      ...restoreConditions(status.clusterName, cluster.metadata),
    ];
    this.#conditions.update([...ofCluster, ...certificate, ...ofPeers, ...ofProcesses, ...errors, ...files], now);
    return this.#conditions.all;
  }

  /**
   * Returns the queues whose messages this node's clients return again and again, the stream that fills this node's disk, streams that lack records,
   * groups that fall behind, long transactions, bridges, and queues that destroy messages or will soon.
   */
  #queueFindings(status: ClusterStatus): readonly Finding[] {
    const { cluster, clock } = this.#sources;
    const now = clock.wall();
    const queueOf = (uid: number) => cluster.metadata.queueByUid(uid);
    const { largest } = status.streams;
    const full = findingOfFullStreams(status, largest === null ? undefined : queueOf(largest.uid));
    const refused = this.#sources.tallies.refusedProducer;
    const isRefusing = refused !== null && refused.at > now - this.#options.queueMilliseconds;
    const crowded = isRefusing ? findingOfProducers(queueOf(refused.uid)) : null;
    const ofStreams = [...[full, crowded].filter((one) => one !== null), ...findingsOfGaps(status, queueOf)];
    this.#ofStreams.update(
      [...ofStreams, ...this.#ofReaders.conditions, ...this.#ofTopics.look(cluster.metadata)],
      now,
    );
    const long = findingsOfTransactions(ownTransactions(cluster), now, this.#options.transactionMilliseconds);
    // The retries of a push are no fault of consumers.
    const returning = this.#returning.findings(now, (uid) =>
      isOnlyPushed(cluster.metadata, uid, this.depths.get(uid)?.consumers) ? undefined : queueOf(uid),
    );
    const ofBridges = this.#ofBridges.findings(this.bridges(), now);
    const own = cluster.ownQueues();
    const expiring = findingsOfExpiring(
      own.map((group) => group.expiring()),
      now,
      queueOf,
    );
    const losses = own.flatMap((group) => group.losses());
    const destroying = findingsOfLosses(losses, now - this.#options.errorMilliseconds, cluster.metadata);
    return [
      ...returning,
      ...destroying,
      ...expiring,
      ...this.#ofStreams.all,
      ...this.groups.findings(now),
      ...long,
      ...ofBridges,
    ];
  }

  /** `after`: includes only samples later than this, in milliseconds since 1970. */
  figures(after: number): NodeFigures {
    const { cluster, consumers } = this.#sources;
    const { connections, channels } = this.#sources.connections();
    // The status is read once, because it visits all groups.
    const status = cluster.status();
    return {
      name: status.name,
      release: this.#options.release,
      sums: this.sums(),
      connections,
      channels,
      consumers: consumers(),
      groups: this.depths.count(),
      listeners: this.listeners,
      resources: this.#resourcesWith(status),
      memory: this.#resources.memory,
      findings: [...this.findings(status), ...this.#queueFindings(status)],
      logins: this.logins,
      samples: this.#samples.filter(({ time }) => time > after),
    };
  }

  // -- samples --------------------------------------------------------------------------------------------------------------------

  /** Samples of all nodes are taken at the same times, so that they can be added. */
  #schedule(): void {
    if (this.#isStopped) return;
    const { clock } = this.#sources;
    const { intervalMilliseconds } = this.#options;
    const wait = intervalMilliseconds - (clock.wall() % intervalMilliseconds);
    this.#timer = clock.after(Math.max(wait, intervalMilliseconds / 10), () => {
      this.#take()
        .catch(this.#failed)
        .finally(() => this.#schedule());
    });
  }

  readonly #failed = (error: unknown): void => this.#sources.bulkhead.caught('statistics', error);

  #slot(): number {
    const { intervalMilliseconds } = this.#options;
    return Math.round(this.#sources.clock.wall() / intervalMilliseconds) * intervalMilliseconds;
  }

  async #take(): Promise<void> {
    const { cluster, clock, tallies } = this.#sources;
    const time = this.#slot();
    const now = clock.now();
    const seconds = Math.max(0.001, (now - this.#sampledAt) / 1000);
    this.#sampledAt = now;
    const changed = tallies.sample(seconds);
    this.#returning.sample(changed, clock.wall(), seconds);
    this.#changes.push({ sample: tallies.samples, sums: changed });
    if (this.#changes.length > samplesKept) this.#changes.shift();
    this.#resources.refresh().catch(this.#failed);
    this.#topicHistories.sampleRates(time, changed, cluster.metadata);
    this.groups
      .sample(this.#topicHistories.sampleLags(time, this.#sources.groupLags()), clock.wall())
      .catch(this.#failed);
    this.#ofReaders.sample(cluster, this.#turns).catch(this.#failed);
    this.findings();
    await this.depths.walk(tallies.samples, seconds);
    if (this.#samples.at(-1)?.time !== time) this.#samples.push(this.#sampleAt(time));
    if (this.#samples.length > samplesMax) this.#samples.shift();
    const active = changed.flatMap(({ id }) => (typeof id === 'number' ? [id] : []));
    const sumsOf = (uid: number) => tallies.queues.get(uid);
    this.#histories.sample(tallies.samples, time, active, sumsOf, (uid) => this.depths.get(uid));
    const { metadata } = cluster;
    tallies.forget(
      (uid) => metadata.queueByUid(uid) !== undefined,
      ({ vhost, name }) => metadata.exchange(vhost, name) !== undefined || (name === '' && metadata.vhostExists(vhost)),
    );
  }

  #sampleAt(time: number): Sample {
    let [ready, unacknowledged, delayed, departing, shards] = [0, 0, 0, 0, 0];
    for (const group of this.depths.groups) {
      ready += group.ready;
      unacknowledged += group.unacknowledged;
      delayed += group.delayed ?? 0;
      departing += group.departing ?? 0;
      if (group.group <= this.#sources.cluster.metadata.firstShards) shards++;
    }
    return { time, sums: this.sums(), ready, unacknowledged, delayed, departing, shards };
  }

  get tallies(): Tallies {
    return this.#sources.tallies;
  }
  get rabbitmqVersion(): string {
    return this.#options.rabbitmqVersion;
  }
  get metadata(): Cluster['metadata'] {
    return this.#sources.cluster.metadata;
  }
  get logins(): Readonly<Record<string, LoginCounts>> {
    return this.#sources.logins();
  }

  /** Visits all channels, in turns of the event loop. */
  async sumChannels(): Promise<ChannelSums> {
    const sums = {
      unsettled: 0,
      unconfirmed: 0,
      heldPublishes: 0,
      heldSettlements: 0,
      prefetch: 0,
      channelPrefetch: 0,
    };
    const names = Object.keys(sums) as (keyof ChannelSums)[];
    for (const client of this.#sources.clients()) {
      if (this.#turns.isOver) await this.#turns.next();
      for (const channel of client.facts()?.channels() ?? []) for (const name of names) sums[name] += channel[name];
    }
    return sums;
  }

  get consumers(): number {
    return this.#sources.consumers();
  }

  consumersOf(traffic: Traffic): number {
    return this.#sources.consumers(traffic);
  }

  /** Recent mean time until a batch was confirmed, in seconds; 0: there was none yet. */
  confirmSeconds({ counts, totalMilliseconds }: Durations): number {
    const count = Array.from(counts).reduce((sum, one) => sum + one, 0);
    const before = this.#confirmed;
    if (count === before.count) return before.seconds;
    const seconds = (totalMilliseconds - before.totalMilliseconds) / (count - before.count) / 1000;
    this.#confirmed = { count, totalMilliseconds, seconds };
    return seconds;
  }

  /** Queues of shards that this node leads, and its volatile ones, in turns of the event loop. */
  async *ownQueues(): AsyncGenerator<{
    readonly queue: QueueRecord;
    readonly isStream: boolean;
    readonly status: QueueStatus;
    readonly depth: Depth | undefined;
    readonly balances: Balances;
  }> {
    const { metadata } = this.#sources.cluster;
    let steps = 0;
    for (const { queues, areStreams: isStream, balances } of this.#sources.cluster.ownQueues())
      for (const status of queues) {
        if (++steps % queuesPerLook === 0 && this.#turns.isOver) await this.#turns.next();
        const queue = metadata.queueByUid(status.uid);
        if (queue !== undefined) yield { queue, isStream, status, depth: this.depths.get(status.uid), balances };
      }
  }

  /** The unfinished transactions that this node coordinates. */
  transactions(): { readonly open: number; readonly ending: number; readonly oldestSeconds: number } {
    const now = this.#sources.clock.wall();
    const all = ownTransactions(this.#sources.cluster);
    const open = all.filter(({ state }) => state === 'open').length;
    const oldestSeconds = Math.max(0, now - (all[0]?.transaction.beganAt ?? now)) / 1000;
    return { open, ending: all.length - open, oldestSeconds };
  }

  bridges(): readonly BridgeStatus[] {
    return this.#sources.bridges();
  }

  /** Streams with readers at this node. */
  streamLags(): AsyncIterable<StreamLag> {
    return this.#sources.streamLags();
  }

  /** Returns the present sums in the order of `sumNames`. */
  sums(): number[] {
    const { connections, tallies } = this.#sources;
    const total = tallies.total();
    const [, deliver, deliverNoAck, get, getNoAck, getEmpty, ack, redeliver] = total.ofQueues;
    const { channels, counters } = connections();
    return [
      total.publishes,
      total.confirmed,
      total.returned,
      total.dropped,
      deliver!,
      deliverNoAck!,
      get!,
      getNoAck!,
      getEmpty!,
      ack!,
      redeliver!,
      counters.connectionsOpened,
      counters.connectionsClosed,
      counters.channelsOpened,
      counters.channelsOpened - channels,
      tallies.queuesDeclared,
      tallies.queuesCreated,
      tallies.queuesDeleted,
    ];
  }

  // -- answers --------------------------------------------------------------------------------------------------------------------

  #objects({ process: known, after, part, parts }: ObjectsQuestion): ObjectsAnswer {
    const { cluster, tallies } = this.#sources;
    const sample = tallies.samples;
    const oldest = this.#changes[0]?.sample ?? 0;
    const isWhole = known !== cluster.incarnation || after === 0 || after + 1 < oldest || after > sample;
    const changed = isWhole ? [...tallies.queues.values(), ...tallies.exchanges()] : this.#changedAfter(after);
    const depths = [...this.depths.rows()].filter(({ changedIn }) => isWhole || changedIn > after);
    // The first question has `parts` 0 or 1. Its answer decides how many parts there are.
    const needed = parts > 1 ? parts : Math.ceil(Math.max(changed.length, depths.length, 1) / rowsPerPart);
    const isAsked = (serial: number) => serial % needed === part;
    const queues: (readonly number[])[] = [];
    const exchanges: [string, string, ...number[]][] = [];
    for (const { id, serial, counts, rates } of changed) {
      if (!isAsked(serial)) continue;
      if (typeof id === 'number') queues.push([id, ...counts, ...rates]);
      else exchanges.push([id.vhost, id.name, ...counts, ...rates]);
    }
    const told = depths
      .filter(({ uid }) => isAsked(uid))
      .map(
        ({ uid, isStream = false, ready, unacknowledged, delayed = 0, departing = 0, consumers, bytes, ...rest }) => {
          const {
            readyRate,
            unacknowledgedRate,
            delayedRate = 0,
            oldest: since,
            waitsSince,
            growsSince,
            stuckSince = 0,
            growth = 0,
          } = rest;
          const kind = isStream ? { isStream } : rest.hasOnlySelecting ? { hasOnlySelecting: true } : {};
          const counts = { uid, ...kind, ready, unacknowledged, delayed, departing, consumers, bytes };
          const rates = { readyRate, unacknowledgedRate, delayedRate };
          return { ...counts, ...rates, oldest: since, waitsSince, growsSince, stuckSince, growth };
        },
      );
    return { process: cluster.incarnation, sample, parts: needed, isWhole, queues, exchanges, depths: told };
  }

  #changedAfter(after: number): Sums[] {
    const found = new Set<Sums>();
    for (const { sample, sums } of this.#changes) if (sample > after) for (const one of sums) found.add(one);
    return [...found];
  }

  #historiesOf({ queues }: HistoryQuestion) {
    return queues.map((uid) => this.#histories.get(uid, this.#sources.tallies.samples));
  }
}
