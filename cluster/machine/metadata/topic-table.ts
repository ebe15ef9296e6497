// The records of topics and of their partitions, and the view of them. `topics.ts` changes them.
//
// State owned: the records; derived from them, the place of each stream and the topic of each exchange.
//
// Invariants:
// - A topic in partitions has an exchange and at least one partition. A stream is a partition of one topic at most.
// - Any other stream is a plain topic. That has a stored record only if its terms differ from `noTerms`.
//
// PURE.

import { foldHash } from '../bytes.ts';
import { redisOwnedArgument } from '../queue/terms.ts';
import { isInForce } from '../versions.ts';
import { bindingsOf, type ExchangeNode, live, type QueueNode, type Vhost } from './graph.ts';
import type { Parameters } from './parameters.ts';
import type { Policies } from './policies.ts';
import { cluster, RecordTable } from './records.ts';
import type { TableRecords } from './tenants.ts';
import { isSameRetention, noTerms, retentionIn, retentionOf, withRetention } from './topic-limits.ts';
import {
  boundPartitions,
  defaultsOf,
  orderOf,
  reconcile,
  type StreamLimitsFound,
  settingsComponent,
  settingsIn,
} from './topic-parts.ts';
import type { PartitionRecord, Retention, TopicRecord, TopicSettings, TopicState, TopicsView } from './topic-types.ts';
import type { Topology } from './topology.ts';
import type { Arguments } from './topology-types.ts';

export interface TopicContext {
  readonly topology: Topology;
  readonly policies: Policies;
  readonly parameters: Parameters;
  /** True for a group that holds streams. */
  holdsStreams(group: number): boolean;
}

/** Where a stream is a partition. */
export interface Place extends PartitionRecord {
  readonly topic: number;
}

/** Streams of the broker itself are no topics. */
const ownPrefix = 'amq.';

export class TopicTable implements TopicsView {
  hasRecords = false;
  readonly #context: TopicContext;
  readonly #topics = new RecordTable<TopicRecord>(({ id }) => `${id}`);
  /** The owner of a partition is its topic's id. */
  readonly #partitions = new RecordTable<PartitionRecord>(({ number }) => `${number}`);
  /** The order of the tables is part of the snapshot's format. */
  readonly #tables = [this.#topics, this.#partitions] as readonly RecordTable<unknown>[];
  readonly #places = new Map<number, Place>();
  readonly #ofExchanges = new Map<ExchangeNode, number>();
  /** Caches, and no part of the state. `#states`: of topics in partitions, by id. */
  readonly #states = new Map<number, TopicState>();
  readonly #bound = new WeakMap<
    ExchangeNode,
    { readonly version: number; readonly streams: ReadonlyMap<number, QueueNode> }
  >();
  #irregular: { readonly hash: number | null; readonly ids: readonly number[] } = { hash: null, ids: [] };

  constructor(context: TopicContext) {
    this.#context = context;
  }

  // ---- read by other parts ----

  find(vhost: string, name: string): TopicState | undefined {
    const home = this.#context.topology.vhost(vhost);
    const partitioned = this.#partitioned(home?.exchanges.get(name));
    if (partitioned?.partitions[0]?.number === 0) return partitioned;
    return this.#plain(home?.queues.get(name)) ?? partitioned;
  }

  inPartitions(vhost: string, name: string): TopicState | undefined {
    return this.#partitioned(this.#context.topology.vhost(vhost)?.exchanges.get(name));
  }

  withId(id: number): TopicState | undefined {
    if (!this.hasRecords) return undefined;
    if (this.record(id)?.isPartitioned !== true) return this.#plain(this.#context.topology.queueByUid(id));
    const exchange = this.exchangeOf(id);
    return exchange.vhost.isLeaving ? undefined : this.#partitioned(exchange);
  }

  partitionOf(uid: number): { readonly topic: string; readonly number: number } | undefined {
    const place = this.#places.get(uid);
    if (place !== undefined) return { topic: this.record(place.topic)!.name, number: place.number };
    if (this.hasRecords) return undefined;
    let found: { readonly topic: string; readonly number: number } | undefined;
    for (const binding of bindingsOf(this.#context.topology.queueByUid(uid)?.incoming)) {
      const [number, topic] = [orderOf(binding), binding.source.record.name];
      if (number === null || this.#boundTo(binding.source).get(number) !== binding.queue) continue;
      // As in the conversion, the longer name gets the stream.
      if (topic.length > (found?.topic.length ?? 0)) found = { topic, number };
    }
    return found;
  }

  #boundTo(exchange: ExchangeNode): ReadonlyMap<number, QueueNode> {
    const { version } = this.#context.topology;
    if (this.#bound.get(exchange)?.version !== version)
      this.#bound.set(exchange, { version, streams: boundPartitions(exchange, (queue) => this.isTopic(queue)) });
    return this.#bound.get(exchange)!.streams;
  }

  *all(vhost: string): Generator<TopicState> {
    const home = this.#context.topology.vhost(vhost);
    for (const exchange of home?.exchanges.values() ?? []) {
      const topic = this.#partitioned(exchange);
      if (topic !== undefined) yield topic;
    }
    for (const queue of home?.queues.values() ?? []) {
      const topic = this.#places.has(queue.record.uid) ? undefined : this.#plain(queue);
      if (topic !== undefined) yield topic;
    }
  }

  irregular(count: number): TopicState[] {
    const hash = this.hash();
    if (this.#irregular.hash !== hash) {
      const hasGap = (id: number) => this.partitions(id).some(({ number }, _, { length }) => number >= length);
      const found = [...this.#topics.all()].filter(({ id, adjusted }) => adjusted !== undefined || hasGap(id));
      this.#irregular = { hash, ids: found.map(({ id }) => id) };
    }
    return this.#irregular.ids.slice(0, count).flatMap((id) => this.withId(id) ?? []);
  }

  reconciled(topic: TopicState): TopicState {
    if (this.hasRecords) return topic;
    const streams = topic.partitions.map(({ uid }) => this.limitsFound(this.#context.topology.queueEvenIfGone(uid)!));
    return { ...topic, settings: reconcile(topic, streams).settings };
  }

  hasDrifted(topic: TopicState): boolean {
    if (this.hasRecords) return false;
    const terms = this.reconciled(topic);
    return topic.partitions.some(({ uid }) => {
      const { declared, applied } = this.limitsFound(this.#context.topology.queueEvenIfGone(uid)!);
      return !isSameRetention(applied, retentionOf(terms, declared));
    });
  }

  retention(uid: number): Retention | undefined {
    const { topology, policies } = this.#context;
    const queue = topology.queueByUid(uid);
    if (queue === undefined || !this.isStream(queue)) return undefined;
    return this.hasRecords ? this.#retention(queue) : retentionIn(policies.argumentsOf(queue));
  }

  #partitioned(exchange: ExchangeNode | undefined): TopicState | undefined {
    if (exchange === undefined) return undefined;
    if (!this.hasRecords) return this.#fromParts(exchange);
    const record = this.topicOf(exchange);
    if (record === undefined) return undefined;
    let state = this.#states.get(record.id);
    if (state === undefined) this.#states.set(record.id, (state = this.#stateOf(record, exchange.record.vhost)));
    return state;
  }

  #stateOf(record: TopicRecord, vhost: string): TopicState {
    const { topology } = this.#context;
    const partitions = this.partitions(record.id)
      .sort((left, right) => left.number - right.number)
      .map(({ number, uid, isOwn }) => ({ number, uid, isOwn, stream: topology.queueEvenIfGone(uid)!.record }));
    return { vhost, partitions, ...record };
  }

  #fromParts(exchange: ExchangeNode): TopicState | undefined {
    const bound = boundPartitions(exchange, (queue) => this.isTopic(queue));
    if (bound.size === 0) return undefined;
    const { vhost, name } = exchange.record;
    const defaults = defaultsOf(exchange);
    const isOwn = defaults !== null;
    const partitions = Array.from(bound, ([number, { record }]) => ({
      number,
      uid: record.uid,
      isOwn,
      stream: record,
    }));
    const settings = this.parameterSettings(exchange.vhost, name);
    return { id: 0, vhost, name, isPartitioned: true, settings, defaults, partitions };
  }

  #plain(queue: QueueNode | undefined): TopicState | undefined {
    if (queue === undefined || !this.isTopic(queue) || this.partitionOf(queue.record.uid) !== undefined)
      return undefined;
    const { record: stream } = queue;
    const { uid, vhost, name } = stream;
    const hiding = queue.vhost.exchanges.get(name);
    const isHidden = () => hiding !== undefined && this.#boundTo(hiding).has(0);
    const record = this.hasRecords
      ? this.recordOf(queue)
      : { ...plainRecord(queue), id: 0, settings: isHidden() ? {} : this.parameterSettings(queue.vhost, name) };
    return { ...record, vhost, partitions: [{ number: 0, uid, isOwn: false, stream }] };
  }

  // ---- read by the machine ----

  get count(): number {
    return this.#topics.count(cluster);
  }

  isStream({ record }: QueueNode): boolean {
    return this.#context.holdsStreams(record.shard);
  }

  /** True for a stream, once topics have records. */
  decidesLimits(queue: QueueNode | undefined): boolean {
    return this.hasRecords && queue !== undefined && this.isStream(queue);
  }

  /** A stream accepts `configureQueue` only to lose `redisOwnedArgument`. Its topic decides its limits all the same. */
  forbidsConfiguring(queue: QueueNode | undefined, machineVersion: number): boolean {
    if (!this.decidesLimits(queue)) return false;
    return !isInForce('flushes', machineVersion) || queue!.record.arguments[redisOwnedArgument] === undefined;
  }

  /** True for a stream that is a plain topic or a partition. */
  isTopic(queue: QueueNode): boolean {
    return this.isStream(queue) && live(queue) !== undefined && !queue.record.name.startsWith(ownPrefix);
  }

  /** The stored record. */
  record(id: number): TopicRecord | undefined {
    return this.#topics.get(cluster, `${id}`);
  }

  /** The record of the stream's topic. */
  recordOf(queue: QueueNode): TopicRecord {
    const { uid } = queue.record;
    return this.record(this.#places.get(uid)?.topic ?? uid) ?? plainRecord(queue);
  }

  topicOf(exchange: ExchangeNode): TopicRecord | undefined {
    return this.record(this.#ofExchanges.get(exchange) ?? 0);
  }

  /** `id`: of a topic in partitions. */
  exchangeOf(id: number): ExchangeNode {
    const [first] = this.#partitions.of(id);
    return this.#context.topology.queueEvenIfGone(first!.uid)!.vhost.exchanges.get(this.record(id)!.name)!;
  }

  placeOf(uid: number): Place | undefined {
    return this.#places.get(uid);
  }

  hasPartition(id: number, number: number): boolean {
    return this.#partitions.get(id, `${number}`) !== undefined;
  }

  /** A new list, in the order in which the partitions were added. */
  partitions(id: number): PartitionRecord[] {
    return [...this.#partitions.of(id)];
  }

  /** The settings that a topic had before there were records. */
  parameterSettings({ record }: Vhost, name: string): TopicSettings {
    return settingsIn(this.#context.parameters.parameter(record.name, settingsComponent, name)?.value);
  }

  /** The limits that a stream had before there were records. */
  limitsFound(queue: QueueNode): StreamLimitsFound {
    return { declared: queue.record.arguments, applied: retentionIn(this.#context.topology.baseArguments(queue)) };
  }

  /** `table` with the limits that the stream's group applies. */
  limited(queue: QueueNode, table: Arguments): Arguments {
    return withRetention(table, this.#retention(queue));
  }

  #retention(queue: QueueNode): Retention {
    return retentionOf(this.recordOf(queue), queue.record.arguments, ...this.#context.policies.definitionsOf(queue));
  }

  // ---- changes ----

  put(record: TopicRecord): void {
    const { id, isPartitioned, settings, defaults, adjusted } = record;
    const isUsual = !isPartitioned && Object.keys(settings).length === 0 && defaults === null && adjusted === undefined;
    this.#states.delete(id);
    if (isUsual) this.#topics.delete(cluster, `${id}`);
    else this.#topics.put(cluster, record);
  }

  /** Makes a stream a partition of a stored topic. The stream is no plain topic any more. */
  addPartition(topic: number, exchange: ExchangeNode, partition: PartitionRecord): void {
    this.#topics.delete(cluster, `${partition.uid}`);
    this.#partitions.put(topic, partition);
    this.#states.delete(topic);
    this.#places.set(partition.uid, { ...partition, topic });
    this.#ofExchanges.set(exchange, topic);
  }

  /** Removes what is stored about a stream. A topic goes with its last partition. */
  forget({ record: { uid }, vhost }: QueueNode): void {
    const place = this.#places.get(uid);
    if (place === undefined) return void this.#topics.delete(cluster, `${uid}`);
    this.#places.delete(uid);
    this.#states.delete(place.topic);
    this.#partitions.delete(place.topic, `${place.number}`);
    if (this.#partitions.count(place.topic) > 0) return;
    this.#ofExchanges.delete(vhost.exchanges.get(this.record(place.topic)!.name)!);
    this.#topics.delete(cluster, `${place.topic}`);
  }

  // ---- state ----

  hash(): number {
    return foldHash(this.#topics.sum, this.#partitions.sum);
  }

  /** Copies only references to the records. */
  capture(): TableRecords[] {
    return this.#tables.flatMap((records, table) => records.capture().map((owned) => ({ table, ...owned })));
  }

  /** Exchanges, queues and topics are restored before partitions. */
  restore({ table, owner, records }: TableRecords): void {
    for (const record of records) {
      if (this.#tables[table] === this.#topics) {
        this.#topics.put(owner, record as TopicRecord);
        continue;
      }
      const partition = record as PartitionRecord;
      const vhost = this.#context.topology.queueEvenIfGone(partition.uid)?.vhost;
      const name = this.record(owner)?.name;
      const exchange = name === undefined ? undefined : vhost?.exchanges.get(name);
      if (exchange === undefined) throw new Error(`snapshot holds a partition of nothing: stream ${partition.uid}`);
      this.addPartition(owner, exchange, partition);
    }
  }
}

const plainRecord = ({ record: { uid, name } }: QueueNode): TopicRecord => ({
  id: uid,
  name,
  isPartitioned: false,
  ...noTerms,
});
