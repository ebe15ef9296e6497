// Answers about topics and consumer groups.

import * as v from 'valibot';
import { about, flag, integer, number, optional, type Shape, text, texts, time } from './parts.ts';
import { Queue, Retention } from './queues.ts';

const known = v.nullable(integer);
const protocol = v.picklist(['kafka', 'amqp', 'redis']);
const settings = v.record(text, text);
const lagMax = 'the lag if it begins at the first record where it has no offset';

export const ListedTopic = v.object({
  name: text,
  vhost: text,
  partitions: integer,
  plain: about(flag, 'a single stream, without an exchange'),
  settings,
  retention: Retention,
  records: about(known, 'null: a partition does not answer'),
  bytes: known,
  publish_rate: number,
  read_rate: number,
});
export type ListedTopic = Shape<typeof ListedTopic>;

export const TopicReader = v.object({
  protocol,
  name: about(text, 'of a group or a named reader; other consumers have the name of their connection'),
  partitions: known,
  lag: known,
  lag_max: about(known, lagMax),
  furthest: about(v.nullable(v.object({ partition: integer, offset: integer })), 'its place where its lag is greatest'),
  ...optional({
    // Only a consumer group has these.
    ...{ state: v.nullable(text), members: known },
    pending: about(integer, "entries that a group of Redis's clients has given out, and that are not acknowledged"),
    push: about(text, 'the reader is this push, which needs no connection'),
    // Only a reader by AMQP has these, which are null while it is away.
    ...{ connection: v.nullable(text), client: v.nullable(text) },
  }),
});
export type TopicReader = Shape<typeof TopicReader>;

export const Samples = about(
  v.array(v.tuple([number, number])),
  'Pairs of a time in milliseconds since 1970 and a value, oldest first.',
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
      'of a topic with transactions: the offsets from the first open one on, in all partitions',
    ),
    readers: about(v.array(TopicReader), 'the slowest one first'),
    readers_complete: about(flag, 'false: a node that may know more groups does not answer'),
    history: v.object({
      ...{ publish_rate: Samples, read_rate: Samples, lag_max: Samples },
      reader: about(v.nullable(text), 'whose lag it is'),
    }),
  }),
});
export type Topic = Shape<typeof Topic>;

export const TopicPartitions = v.object({
  is_queue: about(flag, 'a queue or plain stream has the name too'),
  partitions: v.array(v.object({ partition: integer, stream: text, routing_key: v.nullable(text) })),
});
export type TopicPartitions = Shape<typeof TopicPartitions>;

const group = {
  ...{ vhost: text, name: text, protocol, lag: integer, lag_max: about(integer, lagMax) },
  state: about(v.nullable(text), 'null for a named reader of AMQP, and a group of Redis'),
};
const place = { topic: text, partition: integer };

export const ListedGroup = v.object({
  ...group,
  members: about(known, "for a group of Redis's clients: the most consumers in one of its streams"),
  topics: texts,
  partitions: integer,
});
export type ListedGroup = Shape<typeof ListedGroup>;

export const GroupMember = v.object({ id: text, client: text, host: text, partitions: v.array(v.object(place)) });
export type GroupMember = Shape<typeof GroupMember>;

export const GroupPartition = v.object({
  ...place,
  offset: about(known, 'null: none is committed'),
  end: about(known, 'null: the partition does not answer'),
  lag: known,
  member: v.nullable(text),
});
export type GroupPartition = Shape<typeof GroupPartition>;

export const Group = v.object({ ...group, members: v.array(GroupMember), partitions: v.array(GroupPartition) });
export type Group = Shape<typeof Group>;

export const MovedOffset = v.object({ ...place, before: known, offset: integer });
export type MovedOffset = Shape<typeof MovedOffset>;
