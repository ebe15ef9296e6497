// The readers of a topic, by any protocol: consumer groups, named readers and other consumers, each with its lag over all partitions.

import type { StreamStatus, TopicState } from '../../../../cluster/index.ts';
import { endsOf, type PartitionLag, type TopicLag, topicLagOf } from '../../../broker/consumer-groups/lags.ts';
import type { GroupQuestions } from '../../../broker/consumer-groups/questions.ts';
import type { Consumer, TopicReader } from '../../../http-answers/index.ts';
import { pushesByReader } from '../../../observe/statistics/pushed-queues.ts';
import { consumersOfTopic } from './client-routes.ts';
import type { Context } from './context.ts';

/** Returns the readers, the slowest one first. `statuses`: one for each partition. `isComplete` false: a node that may know more groups is silent. */
export async function readersOf(
  context: Context,
  questions: GroupQuestions,
  topic: TopicState,
  statuses: readonly (StreamStatus | undefined)[],
): Promise<{ readonly readers: TopicReader[]; readonly isComplete: boolean }> {
  const { groups, isComplete } = await questions.ofTopic(topic, context.options.snapshotMilliseconds);
  const readers = [
    ...groups.map(({ name, state, members, lag }): TopicReader => {
      return { protocol: 'kafka', name, state, members, ...describeLag(lag) };
    }),
    ...(await amqpReaders(context, topic, statuses)),
    ...redisGroups(topic, statuses),
  ];
  readers.sort((a, b) => (b.lag_max ?? -1) - (a.lag_max ?? -1) || (a.name < b.name ? -1 : 1));
  return { readers, isComplete };
}

const describeLag = (known: TopicLag | null) => ({
  partitions: known?.partitions ?? null,
  lag: known?.lag ?? null,
  lag_max: known?.lagMax ?? null,
  furthest: known?.furthest ?? null,
});

function redisGroups(
  { name: topic, partitions }: TopicState,
  statuses: readonly (StreamStatus | undefined)[],
): TopicReader[] {
  const groups = new Map<string, { members: number; pending: number; readonly places: PartitionLag[] }>();
  for (const [at, { number: partition, stream }] of partitions.entries()) {
    const { first = 0, next: end = null, redisGroups = [] } = statuses[at] ?? {};
    for (const { name, next: offset, consumers, pending } of redisGroups) {
      const group = groups.get(name) ?? groups.set(name, { members: 0, pending: 0, places: [] }).get(name)!;
      group.members = Math.max(group.members, consumers);
      group.pending += pending;
      group.places.push({ topic, partition, stream: stream.name, offset, first, end });
    }
  }
  return Array.from(groups, ([name, { members, pending, places }]) => {
    return { protocol: 'redis', name, state: null, members, pending, ...describeLag(topicLagOf(places)) };
  });
}

interface AmqpReader {
  /** The channel of one of its consumers; null: it is not connected. */
  channel: Consumer['channel_details'] | null;
  readonly push: string | undefined;
  readonly places: PartitionLag[];
}

async function amqpReaders(
  context: Context,
  topic: TopicState,
  statuses: readonly (StreamStatus | undefined)[],
): Promise<TopicReader[]> {
  const { admin, turns } = context;
  const sums = await admin.readerSums(topic.partitions.map(({ stream }) => stream.uid));
  const consumers = sums.size === 0 ? [] : await consumersOfTopic(context, topic.vhost, topic.name);
  const byStream = new Map<string, Consumer[]>(topic.partitions.map(({ stream }) => [stream.name, []]));
  for (const consumer of consumers) byStream.get(consumer.queue.name)?.push(consumer);
  const readers = new Map<string, AmqpReader>();
  for (const [at, { number: partition, stream }] of topic.partitions.entries()) {
    if (turns.isOver) await turns.next();
    const status = statuses[at];
    const ends = endsOf(status);
    const pushes = pushesByReader(admin.metadata, stream.uid);
    const add = (name: string, offset: number | null, channel: AmqpReader['channel']) => {
      const reader = readers.get(name) ?? { channel, places: [], push: pushes.get(name) };
      reader.channel ??= channel;
      reader.places.push({ topic: topic.name, partition, stream: stream.name, offset, ...ends });
      readers.set(name, reader);
    };
    const names = new Set(sums.get(stream.uid)?.names);
    for (const { consumer_tag: tag, channel_details: channel, next_offset: offset } of byStream.get(stream.name)!)
      add(names.has(tag) ? tag : channel.connection_name, offset ?? null, channel);
    for (const [name, offset] of Object.entries(status?.places ?? {}))
      if (!names.has(name) || pushes.has(name)) add(name, offset, null);
  }
  const rows: TopicReader[] = [];
  for (const [name, { channel, places, push }] of readers) {
    if (turns.isOver) await turns.next();
    const { connection_name: connection = null, user_provided_name: client = null } = channel ?? {};
    rows.push({
      protocol: 'amqp',
      name,
      connection,
      client,
      ...(push !== undefined && { push }),
      ...describeLag(topicLagOf(places)),
    });
  }
  return rows;
}
