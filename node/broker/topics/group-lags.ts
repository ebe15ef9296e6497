// How far the readers of streams are behind, as their own node knows it: consumer groups of Kafka's clients that this node coordinates, and named readers of
// AMQP in the streams that it leads. Stateless.

import type { Cluster, StreamStatus } from '../../../cluster/index.ts';
import type { ClusterGroupStore } from './group-store.ts';
import type { LiveGroup, StoredGroup } from './groups-api.ts';
import type { TopicTable } from './table.ts';

export interface PartitionLag {
  readonly topic: string;
  readonly partition: number;
  readonly stream: string;
  /** Where the group continues. */
  readonly offset: number;
  /** Offset of the next record to come; null: no node of the stream answers. */
  readonly end: number | null;
}

export interface GroupLag {
  readonly vhost: string;
  readonly name: string;
  readonly protocol: 'kafka' | 'amqp';
  /** Null for readers of AMQP: any node may have them. */
  readonly live: LiveGroup | null;
  /** When the group last changed, in milliseconds since 1970; 0: not known. */
  readonly changedAt: number;
  readonly partitions: readonly PartitionLag[];
}

export interface LagSources {
  readonly cluster: Cluster;
  readonly topics: TopicTable;
  readonly consumerGroups: ClusterGroupStore;
}

/** Records that a group has not read: of all its partitions whose end is known. */
export const lagOf = ({ partitions }: Pick<GroupLag, 'partitions'>): number =>
  partitions.reduce((sum, { offset, end }) => sum + behind(offset, end), 0);
/** Retention may have removed what the group has not read, and a new stream of that name may be shorter. */
export const behind = (offset: number, end: number | null): number => Math.max(0, (end ?? 0) - offset);

const steps = 64;
const nobody: LiveGroup = { state: 'Empty', members: [] };

/** Yields in steps, and leaves other work a turn between them. */
export async function* ownGroups(sources: LagSources): AsyncGenerator<GroupLag> {
  const { cluster, consumerGroups: store } = sources;
  const statuses = new Statuses(cluster);
  let count = 0;
  const rest = () => (++count % steps === 0 ? new Promise<void>((resolve) => setImmediate(resolve)) : undefined);
  for (const vhost of [...cluster.metadata.vhosts()]) {
    for (const name of store.live?.names(vhost) ?? []) {
      await rest();
      const group = await ownGroup(sources, vhost, name, statuses);
      if (group !== null) yield group;
    }
  }
  const readers = new Map<string, GroupLag & { readonly partitions: PartitionLag[] }>();
  for (const { areStreams, queues } of cluster.ownQueues()) {
    if (!areStreams) continue;
    for (const { uid } of queues) {
      await rest();
      const status = await statuses.of(uid);
      const queue = cluster.metadata.queueByUid(uid);
      const place = queue === undefined ? null : sources.topics.placeOf(queue.vhost, uid);
      if (status === undefined || queue === undefined || place === null) continue;
      const { vhost, name: stream } = queue;
      for (const [name, offset] of Object.entries(status.places)) {
        const key = `${vhost}\n${name}`;
        const known = readers.get(key) ?? { vhost, name, protocol: 'amqp', live: null, changedAt: 0, partitions: [] };
        known.partitions.push({ ...place, stream, offset, end: status.next });
        readers.set(key, known);
      }
    }
  }
  yield* readers.values();
}

/** Null: this node does not coordinate the group, or there is none. */
export async function ownGroup(
  { consumerGroups: store, topics, cluster }: LagSources,
  vhost: string,
  name: string,
  statuses = new Statuses(cluster),
): Promise<GroupLag | null> {
  const stored = findStored(store, vhost, name);
  // A group in memory may have members that are not stored yet.
  const live = stored?.members === null ? nobody : await describe(store, vhost, name);
  if (live === null || (stored === undefined && live.members.length === 0)) return null;
  const partitions = await Promise.all(
    [...(stored?.offsets ?? [])].map(async ([uid, { offset }]) => {
      const place = topics.placeOf(vhost, uid);
      if (place === null) return [];
      const stream = cluster.metadata.queueByUid(uid)!.name;
      return [{ ...place, stream, offset, end: (await statuses.of(uid))?.next ?? null }];
    }),
  );
  const inOrder = partitions.flat().sort((a, b) => compare(a.topic, b.topic) || a.partition - b.partition);
  return { vhost, name, protocol: 'kafka', live, changedAt: stored?.changedAt ?? 0, partitions: inOrder };
}

const describe = ({ live }: ClusterGroupStore, vhost: string, name: string): Promise<LiveGroup | null> =>
  new Promise((resolve) => (live === null ? resolve(null) : live.describe(vhost, name, resolve)));

const compare = (a: string, b: string): number => (a === b ? 0 : a < b ? -1 : 1);

function findStored(store: ClusterGroupStore, vhost: string, name: string): StoredGroup | undefined {
  for (const slot of store.slots(vhost)) {
    const found = store.termOf(slot) === 0 ? undefined : store.groupsOf(slot)?.get(name);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Asks for each stream once, however many groups read it. */
class Statuses {
  readonly #cluster: Cluster;
  readonly #known = new Map<number, Promise<StreamStatus | undefined>>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  of(uid: number): Promise<StreamStatus | undefined> {
    let known = this.#known.get(uid);
    if (known === undefined) {
      const queue = this.#cluster.metadata.queueByUid(uid);
      known =
        queue === undefined
          ? Promise.resolve(undefined)
          : new Promise((resolve) => this.#cluster.streamStatus(queue.shard, uid, resolve));
      this.#known.set(uid, known);
    }
    return known;
  }
}
