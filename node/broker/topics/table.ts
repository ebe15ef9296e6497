// Topics as Kafka's clients see them: up to their first missing partition, with the nodes that serve each.
//
// State owned: the topics that were asked for, until the topology changes.

import { type Cluster, nodeOfProcess, type QueueRecord, type TopicState } from '../../../cluster/index.ts';
import type { Topic, TopicNode, TopicOutline, TopicPartition } from './api.ts';

/** How long a node that is down stays listed: Kafka's `broker.session.timeout.ms`. Some clients look for a new coordinator only after a failed connection. */
const downMilliseconds = 9_000;

export class TopicTable {
  readonly #cluster: Pick<Cluster, 'node' | 'metadata' | 'isUp' | 'silentMilliseconds' | 'leaderOf'>;
  #version = -1;
  /** By virtual host, then by the name of the topic. */
  readonly #topics = new Map<string, Map<string, TopicState>>();
  readonly #names = new Map<string, readonly string[]>();
  readonly #namesById = new Map<number, string>();

  constructor(cluster: Pick<Cluster, 'node' | 'metadata' | 'isUp' | 'silentMilliseconds' | 'leaderOf'>) {
    this.#cluster = cluster;
  }

  /** Undefined: no stream has this name. The partitions of a topic are no topics themselves. */
  find(vhost: string, name: string): Topic | undefined {
    const topic = this.#visible(vhost, name);
    if (topic === undefined) return undefined;
    const { id, isPartitioned, settings } = topic;
    const partitions = topic.partitions.map(({ stream, number }) => this.#partition(stream, number));
    return { id, name, isPartitioned, partitions, settings };
  }

  outline(vhost: string, name: string): TopicOutline | null {
    const topic = this.#visible(vhost, name);
    return topic === undefined ? null : { id: topic.id, partitions: topic.partitions.length };
  }

  /** Null: the id is of another virtual host, or of a topic that is deleted or hidden. */
  nameOf(vhost: string, id: number): string | null {
    this.#follow();
    // Finding a topic by its id takes a step for each partition.
    const name = this.#namesById.get(id) ?? this.#cluster.metadata.topics.withId(id)?.name;
    if (name === undefined) return null;
    this.#namesById.set(id, name);
    return this.#visible(vhost, name)?.id === id ? name : null;
  }

  /** The topic and partition of a stream; null: it is of another virtual host, or was deleted. */
  placeOf(vhost: string, uid: number): { readonly topic: string; readonly partition: number } | null {
    const { metadata } = this.#cluster;
    const queue = metadata.queueByUid(uid);
    if (queue?.vhost !== vhost) return null;
    const { topic, number } = metadata.topics.partitionOf(uid) ?? { topic: queue.name, number: 0 };
    return this.#visible(vhost, topic)?.partitions[number]?.uid === uid ? { topic, partition: number } : null;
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
    const cluster = this.#cluster;
    const nodes: TopicNode[] = [];
    for (const { node, described, state } of cluster.metadata.members()) {
      const isUp = cluster.isUp(node);
      if (
        described !== undefined &&
        (isUp || (state !== 'gone' && cluster.silentMilliseconds(node) < downMilliseconds))
      )
        nodes.push({ node, isUp, zone: described.zone, doors: described.doors });
    }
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
    this.#topics.clear();
    this.#names.clear();
    this.#namesById.clear();
  }

  #visible(vhost: string, name: string): TopicState | undefined {
    this.#follow();
    let known = this.#topics.get(vhost);
    if (known === undefined) this.#topics.set(vhost, (known = new Map()));
    const cached = known.get(name);
    if (cached !== undefined) return cached;
    const topic = this.#cluster.metadata.topics.find(vhost, name);
    // A deleted partition ends the topic there, because the others must keep their numbers.
    const partitions = partitionsBeforeGap(topic);
    // Names that do not exist are not kept: clients could ask for any number of them.
    if (partitions.length > 0) known.set(name, { ...topic!, partitions });
    return known.get(name);
  }

  #findNames(vhost: string): string[] {
    return [...new Set(Array.from(this.#cluster.metadata.topics.all(vhost), ({ name }) => name))].sort();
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

/** Clients see a topic's partitions up to the first missing one. */
export const partitionsBeforeGap = (topic: TopicState | undefined): TopicState['partitions'] =>
  topic?.partitions.filter(({ number }, at) => number === at) ?? [];
