// Makes, grows, configures and deletes topics, each in one entry; follows the commands that change their parts; and converts the topics of older versions.
//
//   a binding with a partition's number   makes a plain stream a partition, as RabbitMQ's clients assemble super streams
//   its end                               makes that stream a plain topic again, with the same limits; a partition that a topic command made stays
//   the end of the exchange               makes all partitions plain topics, with the same limits
//   the end of a stream                   leaves a gap; the topic goes with its last stream
//
// State owned: the table (`topic-table.ts`), and how many items the topic commands of the present entry have touched.
//
// Invariant: whatever changes the limits of a stream adds a row for its group in the same entry.
//
// PURE.

import { ResultCode } from '../commands.ts';
import { type BindCommand, canonicalArguments, exchangeDifference } from './arguments.ts';
import { isName } from './checks.ts';
import { type Binding, bindingsOf, type ExchangeNode, live, type QueueNode, type Vhost } from './graph.ts';
import type { GroupRows } from './group-rows.ts';
import { Refusal } from './refusals.ts';
import type { RestoreCommand } from './restore-commands.ts';
import type { Outcome } from './tenants.ts';
import {
  isSameRetention,
  ownSetting,
  retentionOf,
  settingsBytes,
  settingsOf,
  topicBounds,
  withChanges,
} from './topic-limits.ts';
import {
  boundPartitions,
  defaultsOf,
  isSuperStream,
  ofKafkaArgument,
  orderArgument,
  orderOf,
  reconcile,
  settingsComponent,
  superStreamArgument,
} from './topic-parts.ts';
import { type TopicContext, TopicTable } from './topic-table.ts';
import type { TopicCommand, TopicRecord, TopicState, TopicTerms } from './topic-types.ts';
import type { TopologyWatcher } from './topology.ts';
import type { Arguments } from './topology-types.ts';

type CommandOf<K extends TopicCommand['kind']> = Extract<TopicCommand, { readonly kind: K }>;
type NewPartitions = CommandOf<'createTopic' | 'growTopic'>;

/** Arguments of this many bytes count as an item, because each stream hashes them. */
const bytesPerItem = 1_024;

const done: Outcome = { code: ResultCode.ok, value: 0 };
const notFound: Outcome = { code: ResultCode.notFound, value: 0 };
const refusedFor = (refusal: Refusal): Outcome => ({ code: ResultCode.refused, value: refusal });

export const partitionName = (topic: string, key: string): string => `${topic}-${key}`;

/** The exchange that `createTopic` makes. */
export const topicExchange = (name: string, { defaults }: TopicTerms) =>
  ({
    name,
    type: 'direct',
    durable: true,
    autoDelete: false,
    internal: false,
    arguments: { [superStreamArgument]: true, ...(defaults === null ? {} : { [ofKafkaArgument]: true }) },
  }) as const;

/** The binding of a partition that a topic command makes. */
export const partitionBinding = (topic: string, number: number, key: string) =>
  ({
    source: topic,
    destination: { kind: 'queue', name: partitionName(topic, key) },
    routingKey: key,
    arguments: { [orderArgument]: number },
  }) as const;

export class Topics implements TopologyWatcher {
  readonly table: TopicTable;
  readonly #context: TopicContext;
  #items = 0;

  constructor(context: TopicContext) {
    this.#context = context;
    this.table = new TopicTable(context);
    context.topology.watcher = this;
  }

  beginEntry(): void {
    this.#items = 0;
  }

  execute(command: TopicCommand, rows: GroupRows): Outcome {
    if (command.kind === 'createTopic') return this.#create(command, rows);
    const topic = this.table.withId(command.id);
    if (topic === undefined) return notFound;
    switch (command.kind) {
      case 'growTopic':
        return this.#grow(topic, command, rows);
      case 'configureTopic':
        return this.#configure(topic, command, rows);
      case 'deleteTopic':
        return this.#delete(topic, rows);
      default:
        return command satisfies never;
    }
  }

  /** The result's value is the topic's id. An exchange that an earlier topic has left is used again; no stream ever is. */
  #create(command: CommandOf<'createTopic'>, rows: GroupRows): Outcome {
    const { topology, policies } = this.#context;
    const { name, settings, defaults } = command;
    const vhost = topology.vhost(command.vhost);
    if (vhost === undefined) return notFound;
    const [known, wanted] = [vhost.exchanges.get(name), topicExchange(name, command)];
    // Only a declared super stream may hide a plain topic, as in every released version.
    const isHiding = defaults !== null && this.table.find(command.vhost, name) !== undefined;
    if (isHiding || (known !== undefined && this.table.topicOf(known) !== undefined))
      return refusedFor(Refusal.topicExists);
    if (known !== undefined && (!isSuperStream(known) || exchangeDifference(known.record, wanted) !== null))
      return refusedFor(Refusal.nameTaken);
    if (settingsBytes(settings) > topicBounds.settingsBytes) return refusedFor(Refusal.settingsTooLarge);
    if (this.table.count >= topicBounds.topics) return refusedFor(Refusal.tooManyTopics);
    const obstacle = this.#obstacleTo(command, vhost, name);
    if (obstacle !== null) return refusedFor(obstacle);
    if (known === undefined) topology.putExchange(vhost, { vhost: command.vhost, ...wanted, predeclared: false });
    const exchange = vhost.exchanges.get(name)!;
    if (known === undefined && command.policies !== undefined) policies.assign(exchange, command.policies.at(-1)!);
    const id = topology.takeUid();
    this.table.put({ id, name, isPartitioned: true, settings, defaults });
    this.#addPartitions(id, exchange, command, rows);
    return { code: ResultCode.ok, value: id };
  }

  #grow({ id, name, isPartitioned }: TopicState, command: CommandOf<'growTopic'>, rows: GroupRows): Outcome {
    if (!isPartitioned || command.partitions.some(([number]) => this.table.hasPartition(id, number)))
      return refusedFor(Refusal.partitionExists);
    const exchange = this.table.exchangeOf(id);
    const obstacle = this.#obstacleTo(command, exchange.vhost, name);
    if (obstacle !== null) return refusedFor(obstacle);
    this.#addPartitions(id, exchange, command, rows);
    return done;
  }

  /** Returns why the streams cannot be made. Null: they can, and the entry has room for them. */
  #obstacleTo(command: NewPartitions, vhost: Vhost, topic: string): Refusal | null {
    const { topology, policies } = this.#context;
    const names = command.partitions.map(([, key]) => partitionName(topic, key));
    if (names.some((name) => !isName(name) || live(vhost.queues.get(name)) !== undefined)) return Refusal.nameTaken;
    const argumentsBytes = names.length * JSON.stringify(command.arguments).length;
    if (argumentsBytes > topicBounds.argumentsBytes) return Refusal.argumentsTooLarge;
    const queuesMax = vhost.record.limits['max-queues'] ?? -1;
    if (queuesMax >= 0 && topology.queuesIn(vhost) + names.length > queuesMax) return Refusal.queueLimit;
    // The topic's id takes a uid too.
    if (!topology.hasUids(names.length + 1)) return Refusal.tooManyTopics;
    if (!topology.takesStreams) return Refusal.noStreamGroup;
    if ((command.policies ?? [undefined]).some((match) => policies.isStale(vhost, match))) return Refusal.stalePolicies;
    return this.#admit(2 * names.length + 1 + Math.floor(argumentsBytes / bytesPerItem)) ? null : Refusal.busy;
  }

  #admit(items: number): boolean {
    if (this.#items > 0 && this.#items + items > topicBounds.itemsPerEntry) return false;
    this.#items += items;
    return true;
  }

  #addPartitions(id: number, exchange: ExchangeNode, command: NewPartitions, rows: GroupRows): void {
    const { topology, policies } = this.#context;
    const { vhost, name: topic } = exchange.record;
    const names = command.partitions.map(([, key]) => partitionName(topic, key));
    for (const [at, queue] of topology.dealStreams(exchange.vhost, names, command.arguments).entries()) {
      const [number, key] = command.partitions[at]!;
      if (command.policies !== undefined) policies.assign(queue, command.policies[at]!);
      this.table.addPartition(id, exchange, { number, uid: queue.record.uid, isOwn: true });
      topology.bind({ kind: 'bind', vhost, ...partitionBinding(topic, number, key) });
      rows.created(queue);
    }
  }

  #configure(topic: TopicState, command: CommandOf<'configureTopic'>, rows: GroupRows): Outcome {
    const { changes, replacesAll, expects = {}, policiesVersion } = command;
    if (this.#isStale(topic.vhost, policiesVersion)) return refusedFor(Refusal.stalePolicies);
    if (Object.entries(expects).some(([name, value]) => ownSetting(topic.settings, name) !== value))
      return refusedFor(Refusal.settingsChanged);
    const { id, name, isPartitioned, defaults, partitions } = topic;
    const settings = withChanges(replacesAll ? {} : topic.settings, changes);
    if (settingsBytes(settings) > topicBounds.settingsBytes) return refusedFor(Refusal.settingsTooLarge);
    const isNew = this.table.record(id) === undefined && Object.keys(settings).length > 0;
    if (isNew && this.table.count >= topicBounds.topics) return refusedFor(Refusal.tooManyTopics);
    if (!this.#admit(partitions.length)) return refusedFor(Refusal.busy);
    const streams = partitions.map(({ uid }) => this.#context.topology.queueByUid(uid)!);
    this.#changing(streams, rows, () => this.table.put({ id, name, isPartitioned, settings, defaults }));
    return done;
  }

  #delete({ vhost, name, isPartitioned, partitions }: TopicState, rows: GroupRows): Outcome {
    const { topology } = this.#context;
    if (!this.#admit(2 * partitions.length + 1)) return refusedFor(Refusal.busy);
    // The streams go first. An auto-delete exchange may go before the last of them, which is then a plain topic for a moment.
    for (const { uid } of partitions) rows.deleted(topology.deleteQueue(uid)!);
    if (isPartitioned) topology.deleteExchange({ kind: 'deleteExchange', vhost, name, ifUnused: false });
    return done;
  }

  #isStale(vhost: string, policiesVersion: number | undefined): boolean {
    return policiesVersion !== undefined && policiesVersion !== this.#context.policies.versionOf(vhost);
  }

  /** Runs a change of the table, and adds rows for the streams whose limits it changes. */
  #changing(streams: readonly QueueNode[], rows: GroupRows, change: () => void): void {
    const retention = ({ record }: QueueNode) => this.table.retention(record.uid)!;
    const before = streams.map(retention);
    change();
    for (const [at, queue] of streams.entries())
      if (!isSameRetention(before[at]!, retention(queue))) rows.configured(queue);
    this.#context.topology.touch();
  }

  restore(command: Extract<RestoreCommand, { readonly kind: 'restoreTopic' }>, rows: GroupRows): Outcome {
    const { topology } = this.#context;
    const { name, partition, settings, defaults, id: wanted = 0 } = command;
    const queue = topology.vhost(command.vhost)?.queues.get(command.stream);
    if (queue === undefined || !this.table.isTopic(queue)) return notFound;
    if (!this.#isPlain(queue)) return done;
    const { uid } = queue.record;
    const exchange = queue.vhost.exchanges.get(name);
    if (partition === null || exchange === undefined || !isSuperStream(exchange)) {
      const plain = { id: uid, name: command.stream, isPartitioned: false, settings, defaults };
      if (this.table.record(uid) === undefined) this.#changing([queue], rows, () => this.table.put(plain));
      return done;
    }
    const topic = this.table.topicOf(exchange);
    if (this.table.hasPartition(topic?.id ?? 0, partition.number)) return refusedFor(Refusal.partitionExists);
    if (!topology.hasUids(1)) return refusedFor(Refusal.tooManyTopics);
    const isTaken = (this.table.record(wanted) ?? topology.queueEvenIfGone(wanted)) !== undefined;
    const id = topic?.id ?? (wanted > 0 && wanted <= topology.lastUid && !isTaken ? wanted : topology.takeUid());
    this.#changing([queue], rows, () => {
      if (topic === undefined) this.table.put({ id, name, isPartitioned: true, settings, defaults });
      this.table.addPartition(id, exchange, { number: partition.number, uid, isOwn: partition.isOwn });
    });
    return done;
  }

  // ---- commands about the parts ----

  bind(command: BindCommand, rows: GroupRows): Outcome {
    const { topology } = this.#context;
    const joining = this.table.hasRecords ? this.#joining(command) : null;
    if (joining === null) return { code: topology.bind(command), value: 0 };
    if (this.#isStale(command.vhost, command.policiesVersion)) return refusedFor(Refusal.stalePolicies);
    const { source, queue, number } = joining;
    const [topic, own] = [this.table.topicOf(source), this.table.recordOf(queue)];
    if (topic === undefined && (this.table.count >= topicBounds.topics || !topology.hasUids(1)))
      return refusedFor(Refusal.tooManyTopics);
    if (topic !== undefined && this.table.record(own.id) !== undefined && !areSameTerms(own, topic))
      return refusedFor(Refusal.otherSettings);
    const code = topology.bind(command);
    if (code !== ResultCode.ok) return { code, value: 0 };
    this.#changing([queue], rows, () => {
      const id = topic?.id ?? this.#found(source, queue, command.policiesVersion !== undefined);
      this.table.addPartition(id, source, { number, uid: queue.record.uid, isOwn: false });
    });
    return done;
  }

  /** Null: the binding makes no stream a partition. */
  #joining({ vhost, source: name, destination, arguments: table }: BindCommand) {
    const home = this.#context.topology.vhost(vhost);
    const source = home?.exchanges.get(name);
    const queue = destination.kind === 'queue' ? home?.queues.get(destination.name) : undefined;
    if (source === undefined || queue === undefined || !this.#isPlain(queue)) return null;
    const number = orderOf({ source, queue, arguments: table });
    if (number === null || this.table.hasPartition(this.table.topicOf(source)?.id ?? 0, number)) return null;
    return { source, queue, number };
  }

  readonly #isPlain = (queue: QueueNode): boolean =>
    this.table.isTopic(queue) && this.table.placeOf(queue.record.uid) === undefined;

  /** Stores a topic that begins with a bound stream, whose limits it does not shorten. Returns its id. `isMatched`: the stream has the present policies. */
  #found(exchange: ExchangeNode, queue: QueueNode, isMatched: boolean): number {
    const own = this.table.recordOf(queue);
    const { arguments: declared } = queue.record;
    const defaults = own.defaults ?? defaultsOf(exchange);
    let { settings } =
      defaults === own.defaults
        ? own
        : reconcile({ ...own, defaults }, [{ declared, applied: retentionOf(own, declared) }]);
    // A declared age that has become a setting would cap a longer policy.
    const [policy] = this.#context.policies.definitionsOf(queue);
    const before = retentionOf(own, declared, policy);
    if (isMatched && retentionOf({ settings, defaults }, declared, policy).age < before.age)
      settings = { ...settings, 'retention.ms': settingsOf(before)['retention.ms']! };
    const id = this.#context.topology.takeUid();
    this.table.put({ id, name: exchange.record.name, isPartitioned: true, settings, defaults });
    return id;
  }

  queueRemoved(queue: QueueNode): void {
    if (this.table.count > 0) this.table.forget(queue);
  }

  exchangeRemoved(exchange: ExchangeNode): void {
    const topic = this.table.topicOf(exchange);
    if (topic === undefined) return;
    for (const { uid } of this.table.partitions(topic.id)) this.#release(this.#context.topology.queueEvenIfGone(uid)!);
  }

  bindingEnded(binding: Binding): void {
    const { source, queue } = binding;
    const place = queue === undefined ? undefined : this.table.placeOf(queue.record.uid);
    if (place === undefined || place.isOwn || this.table.topicOf(source)?.id !== place.topic) return;
    const holds = (other: Binding) => other.source === source && orderOf(other) === place.number;
    if (holds(binding) && !bindingsOf(queue!.incoming).some(holds)) this.#release(queue!);
  }

  /** Makes a partition a plain topic with the terms that it had. */
  #release(queue: QueueNode): void {
    const { settings, defaults } = this.table.recordOf(queue);
    const { uid, name } = queue.record;
    this.table.forget(queue);
    this.table.put({ id: uid, name, isPartitioned: false, settings, defaults });
  }

  // ---- from older versions ----

  /** Gives every topic its record. Deletes no stream, and shortens no limit. `awaitsSweep`: as in `MetadataRules`. */
  convert(rows: GroupRows, awaitsSweep: boolean): void {
    const { topology, parameters, policies } = this.#context;
    const streams = [...topology.queues()].filter((queue) => live(queue) !== undefined && this.table.isStream(queue));
    const matched = awaitsSweep ? streams.filter((queue) => !policies.isOutdated(queue)) : streams;
    this.#changing(matched, rows, () => {
      for (const vhost of topology.vhosts.values()) this.#convertVhost(vhost);
      for (const { record } of streams) topology.forgetConfigured(record.uid);
      for (const { vhost, component, name } of [...parameters.parameters()])
        if (component === settingsComponent) parameters.clear({ kind: 'clearParameter', vhost, component, name });
      this.table.hasRecords = true;
    });
  }

  #convertVhost(vhost: Vhost): void {
    const { topology } = this.#context;
    // Stream `a-b-0` can be bound to `a-b` and to `a`. The longer name gets it.
    const exchanges = [...vhost.exchanges.values()]
      .filter(isSuperStream)
      .sort((left, right) => right.record.name.length - left.record.name.length);
    for (const exchange of exchanges) {
      const bound = boundPartitions(exchange, this.#isPlain);
      if (bound.size === 0 || !topology.hasUids(1)) continue;
      const [id, { name }, defaults] = [topology.takeUid(), exchange.record, defaultsOf(exchange)];
      this.#putConverted(vhost, { id, name, isPartitioned: true, defaults }, [...bound.values()]);
      for (const [number, { record }] of bound)
        this.table.addPartition(id, exchange, { number, uid: record.uid, isOwn: defaults !== null });
    }
    for (const queue of vhost.queues.values())
      if (this.#isPlain(queue)) this.#putConverted(vhost, this.table.recordOf(queue), [queue]);
  }

  #putConverted(vhost: Vhost, record: Omit<TopicRecord, 'settings'>, streams: readonly QueueNode[]): void {
    const { id, name, isPartitioned, defaults } = record;
    // The parameter of a hidden plain topic belonged to the topic that hides it.
    const hiding = isPartitioned ? undefined : vhost.exchanges.get(name);
    const isHidden = hiding !== undefined && this.table.hasPartition(this.table.topicOf(hiding)?.id ?? 0, 0);
    const found = streams.map((queue) => this.table.limitsFound(queue));
    const shown = isHidden ? {} : this.table.parameterSettings(vhost, name);
    const { settings, adjusted, hasDrifted } = reconcile({ settings: shown, defaults }, found);
    this.table.put({ id, name, isPartitioned, settings, defaults, ...(hasDrifted ? { adjusted } : {}) });
  }
}

const areSameTerms = (left: TopicTerms, right: TopicTerms): boolean => termsText(left) === termsText(right);

const termsText = ({ settings, defaults }: TopicTerms): string =>
  canonicalArguments({ settings: { table: settings }, defaults: defaults && { table: defaults } } satisfies Arguments);
