// Finds topics in the metadata: streams in partitions, and single streams.
//
// State owned: the streams of topics that were asked for, until the topology changes.

import { type Cluster, isStream, nodeOfProcess, parseMaxAge, type QueueRecord } from '../../../cluster/index.ts';
import { ofKafka, type Topic, type TopicNode, type TopicPartition } from './api.ts';

const partitionOrder = 'x-stream-partition-order';
/** Streams of the broker itself are no topics. */
const ownPrefix = 'amq.';

interface Streams {
  readonly isPartitioned: boolean;
  readonly queues: readonly QueueRecord[];
}
const none: Streams = { isPartitioned: false, queues: [] };

export class TopicTable {
  readonly #cluster: Pick<Cluster, 'node' | 'metadata' | 'isUp' | 'leaderOf'>;
  #version = -1;
  /** By virtual host, then by the name of the topic. */
  readonly #streams = new Map<string, Map<string, Streams>>();
  readonly #names = new Map<string, readonly string[]>();

  constructor(cluster: Pick<Cluster, 'node' | 'metadata' | 'isUp' | 'leaderOf'>) {
    this.#cluster = cluster;
  }

  /** Undefined: no stream has this name. The partitions of a topic are no topics themselves. */
  find(vhost: string, name: string): Topic | undefined {
    const { isPartitioned, queues } = this.#streamsOf(vhost, name);
    if (queues.length === 0) return undefined;
    const exchange = isPartitioned ? this.#cluster.metadata.exchange(vhost, name) : undefined;
    return {
      name,
      isPartitioned,
      partitions: queues.map((queue, number) => this.#partition(queue, number)),
      isOfKafka: exchange?.arguments[ofKafka] === true,
      declared: queues[0]!.arguments,
      declaredMilliseconds: parseMaxAge(queues[0]!.arguments['x-max-age']),
    };
  }

  /** The topic and partition of a stream; null: it is of another virtual host, or was deleted. */
  placeOf(vhost: string, uid: number): { readonly topic: string; readonly partition: number } | null {
    const queue = this.#cluster.metadata.queueByUid(uid);
    if (queue?.vhost !== vhost) return null;
    const topic = this.#ownerOf(queue) ?? queue.name;
    const partition = this.#streamsOf(vhost, topic).queues.findIndex((one) => one.uid === uid);
    return partition < 0 ? null : { topic, partition };
  }

  /** All names of topics, in the order of the alphabet. */
  names(vhost: string): readonly string[] {
    this.#follow();
    let names = this.#names.get(vhost);
    if (names === undefined) this.#names.set(vhost, (names = this.#findNames(vhost)));
    return names;
  }

  /** The nodes that clients can reach now, by number. */
  nodes(): TopicNode[] {
    const { metadata, isUp } = this.#cluster;
    const nodes: TopicNode[] = [];
    for (const { node, described } of metadata.members())
      if (described !== undefined && isUp.call(this.#cluster, node))
        nodes.push({ node, zone: described.zone, doors: described.doors });
    return nodes;
  }

  /** The number of nodes in the cluster, up or not. */
  countNodes(): number {
    const members = [...this.#cluster.metadata.members()].filter(({ state }) => state !== 'gone');
    return new Set(members.map(({ name }) => nodeOfProcess(name))).size;
  }

  #follow(): void {
    const { topologyVersion } = this.#cluster.metadata;
    if (topologyVersion === this.#version) return;
    this.#version = topologyVersion;
    this.#streams.clear();
    this.#names.clear();
  }

  #streamsOf(vhost: string, name: string): Streams {
    this.#follow();
    let known = this.#streams.get(vhost);
    if (known === undefined) this.#streams.set(vhost, (known = new Map()));
    let streams = known.get(name);
    if (streams !== undefined) return streams;
    streams = this.#findStreams(vhost, name);
    // Names that do not exist are not kept: clients could ask for any number of them.
    if (streams !== none) known.set(name, streams);
    return streams;
  }

  #findStreams(vhost: string, name: string): Streams {
    const { metadata } = this.#cluster;
    const partitions = this.#findPartitions(vhost, name);
    if (partitions.length > 0) return { isPartitioned: true, queues: partitions };
    const queue = name.startsWith(ownPrefix) ? undefined : metadata.queue(vhost, name);
    if (queue === undefined || !isStream(metadata, queue.shard) || this.#ownerOf(queue) !== null) return none;
    return { isPartitioned: false, queues: [queue] };
  }

  /**
   * The streams of a stream in partitions, in their order. Only streams that are named after it count: a user who may read a topic must not get at others
   * by binding them.
   */
  #findPartitions(vhost: string, name: string): QueueRecord[] {
    const { metadata } = this.#cluster;
    if (metadata.exchange(vhost, name)?.arguments['x-super-stream'] !== true) return [];
    const found: { readonly order: number; readonly queue: QueueRecord }[] = [];
    for (const { destination, arguments: args } of metadata.bindingsFrom(vhost, name)) {
      const order = args[partitionOrder];
      if (destination.kind !== 'queue' || typeof order !== 'number' || !destination.name.startsWith(`${name}-`))
        continue;
      const queue = metadata.queue(vhost, destination.name);
      if (queue !== undefined && isStream(metadata, queue.shard)) found.push({ order, queue });
    }
    found.sort((a, b) => a.order - b.order);
    // A deleted partition ends the topic there, because the others must keep their numbers.
    const end = found.findIndex(({ order }, number) => order !== number);
    return found.slice(0, end < 0 ? found.length : end).map(({ queue }) => queue);
  }

  /** The topic that has this stream as a partition; null: the stream is a topic itself. */
  #ownerOf({ vhost, name }: QueueRecord): string | null {
    const { metadata } = this.#cluster;
    for (const { source, arguments: args } of metadata.bindingsTo(vhost, 'queue', name))
      if (
        args[partitionOrder] !== undefined &&
        name.startsWith(`${source}-`) &&
        metadata.exchange(vhost, source)?.arguments['x-super-stream'] === true
      )
        return source;
    return null;
  }

  #findNames(vhost: string): string[] {
    const { metadata } = this.#cluster;
    const names = new Set<string>();
    for (const queue of metadata.queues())
      if (queue.vhost === vhost && isStream(metadata, queue.shard) && !queue.name.startsWith(ownPrefix))
        names.add(this.#ownerOf(queue) ?? queue.name);
    return [...names].sort();
  }

  #partition({ name: stream, uid, shard }: QueueRecord, number: number): TopicPartition {
    const cluster = this.#cluster;
    const replicas = cluster.metadata.replicas(shard);
    const inSync = replicas.filter((node) => cluster.isUp(node));
    const known = cluster.leaderOf(shard);
    const leader = inSync.includes(known) ? known : (inSync[0] ?? cluster.node);
    return { number, stream, uid, group: shard, leader, replicas, inSync };
  }
}
