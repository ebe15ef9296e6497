// Answers about topics and consumer groups.

import * as v from 'valibot';
import { about, flag, integer, number, optional, type Shape, text, texts, time } from './parts.ts';
import { Queue, Retention } from './queues.ts';

const known = v.nullable(integer);
const protocol = v.picklist(['kafka', 'amqp', 'redis']);
const settings = v.record(text, text);
const lagMax =
  'The upper bound of the total lag across all partitions. Unlike `lag`, it also counts all records of the partitions that have no committed offset.';

export const ListedTopic = v.object({
  name: text,
  vhost: text,
  partitions: integer,
  plain: about(
    flag,
    'True if the topic is just one ordinary stream. False if the topic consists of an exchange and one stream per partition.',
  ),
  settings,
  retention: Retention,
  records: about(known, 'The number of records. Null if a partition is not responding.'),
  bytes: known,
  publish_rate: number,
  read_rate: number,
});
export type ListedTopic = Shape<typeof ListedTopic>;

export const TopicReader = v.object({
  protocol,
  name: about(
    text,
    'For a consumer group, the group name. For an AMQP consumer with a stored offset, the consumer tag. For any other consumer, the connection name.',
  ),
  partitions: known,
  lag: known,
  lag_max: about(known, lagMax),
  furthest: about(
    v.nullable(v.object({ partition: integer, offset: integer })),
    'The partition with the highest lag, and the offset that the consumer or consumer group has reached in that partition.',
  ),
  ...optional({
    // Only a consumer group has these.
    ...{ state: v.nullable(text), members: known },
    pending: about(
      integer,
      'For a Redis consumer group, the number of entries that were delivered but not acknowledged.',
    ),
    push: about(
      text,
      'If the consumer is a push (delivery to an HTTP endpoint), the name of the push. A push has no connection.',
    ),
    // Only a reader by AMQP has these, which are null while it is away.
    ...{ connection: v.nullable(text), client: v.nullable(text) },
  }),
});
export type TopicReader = Shape<typeof TopicReader>;

export const Samples = about(
  v.array(v.tuple([number, number])),
  'A list of [time, value] pairs, oldest first. Times are in milliseconds since the Unix epoch.',
);
export type Samples = Shape<typeof Samples>;

export const Topic = v.object({
  ...ListedTopic.entries,
  first_time: v.nullable(time),
  effective_settings: settings,
  streams: v.array(Queue),
  ...optional({
    held_records: about(
      integer,
      'For a topic with transactions, the number of offsets that `read_committed` consumers cannot read yet because a transaction is open. It is the end offset minus the last stable offset, summed over all partitions.',
    ),
    readers: about(v.array(TopicReader), "The topic's consumers and consumer groups, slowest first."),
    readers_complete: about(flag, 'False if the list in `readers` may be incomplete because a node is not responding.'),
    history: v.object({
      ...{ publish_rate: Samples, read_rate: Samples, lag_max: Samples },
      reader: about(v.nullable(text), 'The consumer or consumer group whose lag is shown in `lag_max`.'),
    }),
  }),
});
export type Topic = Shape<typeof Topic>;

export const TopicPartitions = v.object({
  is_queue: about(flag, 'True if a queue or a standalone stream has the same name as the topic.'),
  partitions: v.array(v.object({ partition: integer, stream: text, routing_key: v.nullable(text) })),
});
export type TopicPartitions = Shape<typeof TopicPartitions>;

const group = {
  ...{ vhost: text, name: text, protocol, lag: integer, lag_max: about(integer, lagMax) },
  state: about(
    v.nullable(text),
    'The state of the Kafka consumer group. Null for an AMQP stream consumer or a Redis consumer group.',
  ),
};
const place = { topic: text, partition: integer };

export const ListedGroup = v.object({
  ...group,
  members: about(
    known,
    'The number of members. If a Redis consumer group reads several streams, its consumers are counted per stream, and this is the highest count.',
  ),
  topics: texts,
  partitions: integer,
});
export type ListedGroup = Shape<typeof ListedGroup>;

export const GroupMember = v.object({ id: text, client: text, host: text, partitions: v.array(v.object(place)) });
export type GroupMember = Shape<typeof GroupMember>;

export const GroupPartition = v.object({
  ...place,
  offset: about(known, 'The committed offset. Null if none has been committed.'),
  end: about(known, "The partition's end offset. Null if the partition is not responding."),
  lag: known,
  member: v.nullable(text),
});
export type GroupPartition = Shape<typeof GroupPartition>;

export const Group = v.object({ ...group, members: v.array(GroupMember), partitions: v.array(GroupPartition) });
export type Group = Shape<typeof Group>;

export const MovedOffset = v.object({ ...place, before: known, offset: integer });
export type MovedOffset = Shape<typeof MovedOffset>;
