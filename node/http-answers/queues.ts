// Answers about queues, streams, exchanges and bindings.

import * as v from 'valibot';
import { Consumer } from './clients.ts';
import { Counts, Details } from './common.ts';
import { about, flag, integer, number, optional, type Shape, table, text, texts, time } from './parts.ts';

const known = v.nullable(integer);

export const Retention = v.object({
  milliseconds: about(v.nullable(number), 'null: no limit'),
  bytes: about(v.nullable(number), 'null: no limit'),
  compacted: flag,
});
export type Retention = Shape<typeof Retention>;

export const Redrive = v.object({
  to: about(v.nullable(text), 'null: each message goes to the queue that it died in'),
  per_second: integer,
  state: v.picklist(['running', 'done', 'cancelled', 'failed']),
  total: integer,
  moved: integer,
  on_their_way: about(integer, 'moved messages that have not reached their queue yet'),
  started_at: time,
});
export type Redrive = Shape<typeof Redrive>;

export const StreamReader = v.object({
  name: about(text, 'the consumer tag'),
  next_offset: known,
  behind: about(known, 'records that it has not acknowledged'),
  connection: about(v.nullable(text), 'null: it is not connected, and the stream keeps its place'),
  push: v.optional(about(text, 'the reader is this push, which needs no connection')),
  ...optional({ channel: integer, client: v.nullable(text), user: text, node: text, ack_rate: v.nullable(number) }),
});
export type StreamReader = Shape<typeof StreamReader>;

export const StreamGroup = v.object({
  name: text,
  pending: v.optional(about(integer, 'only for a group of Redis: entries that are delivered and not acknowledged')),
  state: v.nullable(text),
  members: known,
  next_offset: about(known, 'null: the group has committed no offset here'),
  behind: known,
  behind_max: about(known, 'the lag if the group begins at the first record where it has no offset'),
});
export type StreamGroup = Shape<typeof StreamGroup>;

export const MessageBalance = v.object({
  received: about(integer, 'equals `present` plus the sum of `removed`'),
  present: integer,
  removed: about(
    v.object({
      acknowledged: integer,
      moved: about(integer, 'by a shovel, a redrive, a move request, LMOVE or a delayed-message exchange'),
      dead_lettered: integer,
      expired: integer,
      dropped_at_limit: integer,
      rejected: about(integer, 'by a consumer or the delivery limit, or unroutable after a shovel or a delay'),
      purged: integer,
      deleted_with_queue: integer,
      lost_with_non_durable_queue: integer,
      removed_by_retention: integer,
      compacted: integer,
      removed_by_client: about(integer, 'by LREM, LTRIM, XTRIM or DeleteRecords'),
    }),
    'messages that have left, by reason',
  ),
});
export type MessageBalance = Shape<typeof MessageBalance>;

const declared = {
  ...{ name: text, vhost: text, type: text, durable: flag, auto_delete: flag, arguments: table },
  ...{ policy: v.nullable(text), operator_policy: v.nullable(text), effective_policy_definition: table },
};

const messageCounts = {
  messages: integer,
  messages_ready: integer,
  messages_unacknowledged: integer,
  messages_delayed: integer,
  messages_dlx: about(integer, 'dead letters and redriven messages on their way'),
  messages_details: Details,
  messages_ready_details: Details,
  messages_unacknowledged_details: Details,
  messages_delayed_details: Details,
};

export const QueueTotals = v.object(optional({ ...messageCounts, messages_dlx_details: Details }));
export type QueueTotals = Shape<typeof QueueTotals>;

export const Queue = v.object({
  ...declared,
  exclusive: flag,
  state: about(v.picklist(['running', 'down']), '`down`: its shard does not answer, and its counts are left out'),
  message_stats: Counts,
  oldest_message_seconds: about(known, 'null: no message is ready'),
  head_message_timestamp: about(known, 'seconds since 1970'),
  ...optional({
    ...messageCounts,
    ...{ message_bytes: integer, consumers: integer, redrive: Redrive },
    ...{ node: text, leader: v.nullable(text), members: texts, online: texts },
    pushes: about(integer, 'its pushes, if it has any; `consumers` counts them unless they are paused or blocked'),
    // Only streams have these.
    ...{ topic: text, partition: integer, retention: Retention, first_offset: integer, next_offset: integer },
    ...{ first_time: v.nullable(time), last_time: v.nullable(time) },
    stable_offset: about(
      integer,
      'of a stream with transactions: where the first open one begins, or else `next_offset`',
    ),
    last_offset: about(integer, 'of a stream with transactions: where a reader of `last` begins'),
    behind: about(known, 'the lag of the slowest reader of a stream'),
    message_balance: about(MessageBalance, 'not in lists'),
    consumer_details: about(v.array(Consumer), 'not in lists'),
    readers: about(v.array(StreamReader), 'of a stream, the slowest one first; not in lists'),
    groups: about(v.array(StreamGroup), 'consumer groups in a stream, the slowest one first; not in lists'),
  }),
});
export type Queue = Shape<typeof Queue>;

export const Exchange = v.object({
  ...declared,
  internal: flag,
  message_stats: Counts,
  topic: v.optional(about(text, 'the topic whose partitions are bound to it')),
});
export type Exchange = Shape<typeof Exchange>;

export const Destinations = v.object({ routed: flag, queues: texts });
export type Destinations = Shape<typeof Destinations>;

export const Binding = v.object({
  vhost: text,
  source: text,
  destination: text,
  destination_type: v.picklist(['queue', 'exchange']),
  routing_key: text,
  arguments: table,
  properties_key: about(text, 'names the binding in a path'),
});
export type Binding = Shape<typeof Binding>;

export const DeadLetters = v.object({
  vhost: text,
  queue: about(text, 'the queue that holds them'),
  from_queue: text,
  reason: text,
  exchange: text,
  routing_key: text,
  messages: about(integer, 'their number among the messages that were looked at'),
  first: about(number, 'when the first of them died, in milliseconds since 1970'),
  last: number,
  looked_at: integer,
  queue_messages: integer,
});
export type DeadLetters = Shape<typeof DeadLetters>;
