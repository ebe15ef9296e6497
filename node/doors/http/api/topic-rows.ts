// Topics as the management API describes them: rows of lists, and one topic with its streams, readers and history. All work happens in turns.

import type { QueueRecord, StreamStatus, TopicState } from '../../../../cluster/index.ts';
import type { GroupQuestions } from '../../../broker/consumer-groups/questions.ts';
import { retentionOfAll, settingsShown } from '../../../broker/topics/settings.ts';
import type { ListedTopic, Queue, Topic, TopicReader } from '../../../http-answers/index.ts';
import type { ClusterStatistics } from '../../../observe/statistics/cluster-statistics.ts';
import { ratesOf, type TopicLine } from '../../../observe/statistics/topic-histories.ts';
import * as f from '../../http-kit/fields.ts';
import { described, type Key, type Kind } from '../../http-kit/lists.ts';
import type { Context } from './context.ts';
import { describeRetention, queueKind } from './objects.ts';
import { readersOf } from './topic-readers.ts';

type Statuses = readonly (StreamStatus | undefined)[];

/** Streams whose state is asked for together: other nodes may have to answer. */
const streamsAtOnce = 100;

export const topicQuery = {
  streams_from: f.optional(
    f.about(f.digits(9), 'The lowest partition number to include in the `streams` list of the response.'),
    0,
  ),
  streams_count: f.optional(f.digits(9)),
  readers: f.about(
    f.queryFlag,
    "If true, includes the topic's consumers and consumer groups from all protocols, with their lag.",
  ),
  history: f.about(
    f.queryFlag,
    'If true, includes recent message rates and the lag of the slowest consumer or consumer group.',
  ),
  reader: f.optional(
    f.about(
      f.text,
      'The consumer or consumer group whose lag history is returned: `kafka:NAME`, `amqp:NAME` or `redis:NAME`. The default is the slowest consumer or group.',
    ),
  ),
};

export function topicKind(context: Context): Kind<TopicState, ListedTopic> {
  const { admin, statistics, turns } = context;
  const { metadata } = admin;
  /** A sorted list may be some seconds old, and its rows must not be. */
  const present = (topic: TopicState): TopicState => {
    const found = metadata.topics.find(topic.vhost, topic.name);
    return found?.isPartitioned === topic.isPartitioned ? found : topic;
  };
  return {
    nameOf: ({ name }) => name,
    isThere: (topic) => present(topic).partitions.some(({ stream }) => metadata.queueByUid(stream.uid) !== undefined),
    describe: (topic) => describeDeclared(present(topic)),
    more: {
      fields: new Set(['retention', ...Object.keys(sampled)]),
      async describe(listed) {
        const topics = listed.map(present);
        await statistics.objects();
        const statuses = await statusesOf(context, topics);
        const rows: ListedTopic[] = [];
        let at = 0;
        for (const topic of topics) {
          if (turns.isOver) await turns.next();
          rows.push(describeTopic(context, topic, statuses.slice(at, (at += topic.partitions.length))));
        }
        return rows;
      },
    },
    async keysOf(column) {
      const field = column.join('.');
      if (field === 'name' || field === 'vhost') return (topic): Key => topic[field];
      if (!Object.hasOwn(sampled, field)) return null;
      await statistics.objects();
      return (topic) => sumOf(statistics, topic, field as keyof typeof sampled);
    },
  };
}

export async function showTopic(
  context: Context,
  groups: GroupQuestions,
  topic: TopicState,
  query: f.Values<typeof topicQuery>,
): Promise<Topic> {
  const { admin, statistics, turns } = context;
  const { settings, partitions } = topic;
  const from = query.streams_from;
  const wanted = partitions.filter(({ number }) => number >= from).slice(0, query.streams_count);
  const replicas = admin.metadata.replicas(partitions[0]!.stream.shard).length;
  const shown = settingsShown(settings, retentionOfAll(admin.metadata, partitions), replicas);
  await statistics.objects();
  const statuses = await statusesOf(context, [topic]);
  const streams: Queue[] = [];
  const records = wanted.map(({ stream }) => stream);
  for await (const rows of described(records, queueKind(admin, statistics), null, turns))
    for (const row of rows) streams.push({ ...row, partition: wanted[streams.length]!.number });
  const found = query.readers ? await readersOf(context, groups, topic, statuses) : null;
  const times = statuses.flatMap((status) => (status && status.next > status.first ? (status.firstTime ?? []) : []));
  const held = statuses.flatMap((status) => (status?.stable === undefined ? [] : status.next - status.stable));
  return {
    ...describeTopic(context, topic, statuses),
    ...(held.length > 0 && { held_records: held.reduce((a, b) => a + b) }),
    first_time: times.length === 0 ? null : times.reduce((a, b) => Math.min(a, b)),
    effective_settings: Object.fromEntries(shown.map(({ name, value }) => [name, value])),
    streams,
    ...(found === null ? {} : { readers: found.readers, readers_complete: found.isComplete }),
    ...(query.history ? { history: await historyOf(context, topic, found?.readers, query.reader) } : {}),
  };
}

const describeDeclared = ({ name, vhost, partitions, isPartitioned, settings }: TopicState) => ({
  name,
  vhost,
  partitions: partitions.length,
  plain: !isPartitioned,
  settings,
});

/** `records` and `bytes` are null while the state of a stream is unknown. */
function describeTopic({ admin, statistics }: Context, topic: TopicState, statuses: Statuses): ListedTopic {
  const sum = (measure: (status: StreamStatus) => number) =>
    statuses.includes(undefined) ? null : statuses.reduce((total, status) => total + measure(status!), 0);
  const rate = (field: keyof typeof sampled) => Math.round(sumOf(statistics, topic, field) * 100) / 100;
  return {
    ...describeDeclared(topic),
    retention: describeRetention(retentionOfAll(admin.metadata, topic.partitions)),
    records: sum(({ first, next }) => next - first),
    bytes: sum(({ bytes }) => bytes),
    publish_rate: rate('publish_rate'),
    read_rate: rate('read_rate'),
  };
}

/** Figures of a stream from the last sample. They sort lists of any length without a question for each stream. */
const sampled = {
  records: (statistics, stream) => statistics.depth(stream)?.ready ?? 0,
  bytes: (statistics, stream) => statistics.depth(stream)?.bytes ?? 0,
  publish_rate: (statistics, { uid }) => ratesOf(statistics.queue(uid).rates).publish,
  read_rate: (statistics, { uid }) => ratesOf(statistics.queue(uid).rates).read,
} satisfies Record<string, (statistics: ClusterStatistics, stream: QueueRecord) => number>;

const sumOf = (statistics: ClusterStatistics, { partitions }: TopicState, field: keyof typeof sampled): number =>
  partitions.reduce((sum, { stream }) => sum + sampled[field](statistics, stream), 0);

/** Returns the states of all partitions in order. A shard that does not answer is not asked again, so its timeout counts once. */
async function statusesOf({ admin, turns }: Context, topics: readonly TopicState[]): Promise<Statuses> {
  const partitions = ([] as TopicState['partitions']).concat(...topics.map((topic) => topic.partitions));
  const statuses: (StreamStatus | undefined)[] = [];
  const silent = new Set<number>();
  const statusOf = async ({ stream }: (typeof partitions)[number]) => {
    const status = silent.has(stream.shard) ? undefined : await admin.streamStatus(stream);
    if (status === undefined && !admin.hasLeader(stream)) silent.add(stream.shard);
    return status;
  };
  for (let at = 0; at < partitions.length; at += streamsAtOnce) {
    if (turns.isOver) await turns.next();
    statuses.push(...(await Promise.all(partitions.slice(at, at + streamsAtOnce).map(statusOf))));
  }
  return statuses;
}

/** The lag is that of the reader that the query names, or else of the slowest one. */
async function historyOf(
  { statistics }: Context,
  { vhost, name: topic }: TopicState,
  readers: readonly TopicReader[] = [],
  wanted: string | undefined,
): Promise<NonNullable<Topic['history']>> {
  const isNamed = ({ protocol, name }: TopicReader) => `${protocol}:${name}` === wanted;
  const reader = readers.find(isNamed) ?? readers[0];
  const lines: TopicLine[] = [
    { kind: 'publish', vhost, topic },
    { kind: 'read', vhost, topic },
  ];
  if (reader !== undefined) lines.push({ kind: 'lag', vhost, topic, protocol: reader.protocol, name: reader.name });
  const [published = [], read = [], lag = []] = await statistics.topicHistories(lines);
  const named = reader === undefined ? null : `${reader.protocol}:${reader.name}`;
  return { publish_rate: published, read_rate: read, reader: named, lag_max: lag };
}
