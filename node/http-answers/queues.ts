// Answers about queues, streams, exchanges and bindings.

import * as v from 'valibot';
import { Consumer } from './clients.ts';
import { Counts, Details } from './common.ts';
import { about, flag, integer, number, optional, type Shape, table, text, texts, time } from './parts.ts';

const known = v.nullable(integer);

export const Retention = v.object({
  milliseconds: about(v.nullable(number), 'The retention time in milliseconds. Null means no limit.'),
  bytes: about(v.nullable(number), 'The retention size in bytes. Null means no limit.'),
  compacted: flag,
});
export type Retention = Shape<typeof Retention>;

export const Redrive = v.object({
  to: about(
    v.nullable(text),
    'The destination queue. Null means that each dead letter is sent back to its source queue.',
  ),
  per_second: integer,
  state: v.picklist(['running', 'done', 'cancelled', 'failed']),
  total: integer,
  moved: integer,
  on_their_way: about(
    integer,
    'The number of messages in transit: they have left the dead-letter queue, but have not reached their destination queue yet.',
  ),
  started_at: time,
});
export type Redrive = Shape<typeof Redrive>;

export const StreamReader = v.object({
  name: about(text, 'The consumer tag.'),
  next_offset: known,
  behind: about(known, 'The number of records that the stream consumer has not acknowledged.'),
  connection: about(
    v.nullable(text),
    "The consumer's connection. Null if the consumer is disconnected; the stream still stores its offset.",
  ),
  push: v.optional(
    about(
      text,
      'If the consumer is a push (delivery to an HTTP endpoint), the name of the push. A push has no connection.',
    ),
  ),
  ...optional({ channel: integer, client: v.nullable(text), user: text, node: text, ack_rate: v.nullable(number) }),
});
export type StreamReader = Shape<typeof StreamReader>;

export const StreamGroup = v.object({
  name: text,
  pending: v.optional(
    about(integer, 'For a Redis consumer group, the number of entries that were delivered but not acknowledged.'),
  ),
  state: v.nullable(text),
  members: known,
  next_offset: about(known, "The group's committed offset in this stream. Null if the group has not committed one."),
  behind: known,
  behind_max: about(
    known,
    'The lag of the group. If the group has no committed offset, the lag is counted from the first record.',
  ),
});
export type StreamGroup = Shape<typeof StreamGroup>;

export const MessageBalance = v.object({
  received: about(integer, 'The number of messages received. It equals `present` plus the sum of `removed`.'),
  present: integer,
  removed: about(
    v.object({
      acknowledged: integer,
      moved: about(
        integer,
        'The number of messages moved by a shovel, a redrive, a move request, LMOVE or a delayed-message exchange.',
      ),
      dead_lettered: integer,
      expired: integer,
      dropped_at_limit: integer,
      rejected: about(
        integer,
        'The number of messages that a consumer rejected or that reached the delivery limit. It also counts messages that a shovel or a delayed-message exchange could not route to any queue.',
      ),
      purged: integer,
      deleted_with_queue: integer,
      lost_with_non_durable_queue: integer,
      removed_by_retention: integer,
      compacted: integer,
      removed_by_client: about(integer, 'Messages removed by LREM, LTRIM, XTRIM or DeleteRecords.'),
    }),
    'The number of messages removed, by reason.',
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
  messages_dlx: about(
    integer,
    'The number of messages that are in transit to another queue because they were dead-lettered or are being redriven (sent back from a dead-letter queue).',
  ),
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
  state: about(
    v.picklist(['running', 'down']),
    'The state of the queue. `down` means that the Raft group that stores the queue is not responding, so the message counts are omitted.',
  ),
  message_stats: Counts,
  oldest_message_seconds: about(known, 'The age of the oldest ready message, in seconds. Null if no message is ready.'),
  head_message_timestamp: about(known, 'The timestamp of the first message, in seconds since the Unix epoch.'),
  ...optional({
    ...messageCounts,
    ...{ message_bytes: integer, consumers: integer, redrive: Redrive },
    ...{ node: text, leader: v.nullable(text), members: texts, online: texts },
    pushes: about(
      integer,
      'The number of HTTP pushes that read from the queue, if there are any. `consumers` includes them unless they are paused or blocked.',
    ),
    // Only streams have these.
    ...{ topic: text, partition: integer, retention: Retention, first_offset: integer, next_offset: integer },
    ...{ first_time: v.nullable(time), last_time: v.nullable(time) },
    stable_offset: about(
      integer,
      'For a stream with transactions, the offset at which the first open transaction starts. It equals `next_offset` if no transaction is open.',
    ),
    last_offset: about(
      integer,
      'The offset where a consumer starts if it sets `x-stream-offset` to `last`. This is at or shortly before the newest committed record that consumers can read. Present only for streams that have had transactions.',
    ),
    behind: about(known, 'For a stream, the lag of its slowest consumer or Redis consumer group.'),
    message_balance: about(
      MessageBalance,
      'Counts of the messages that the queue has received, still holds and has removed. Omitted when queues are listed.',
    ),
    consumer_details: about(v.array(Consumer), "The queue's consumers. Omitted when queues are listed."),
    readers: about(
      v.array(StreamReader),
      'For a stream, its consumers, slowest first. Omitted when queues are listed.',
    ),
    groups: about(
      v.array(StreamGroup),
      'For a stream, its consumer groups, slowest first. Omitted when queues are listed.',
    ),
  }),
});
export type Queue = Shape<typeof Queue>;

export const Exchange = v.object({
  ...declared,
  internal: flag,
  message_stats: Counts,
  topic: v.optional(about(text, 'The partitioned topic (as in Kafka) that this exchange routes messages to.')),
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
  properties_key: about(text, 'The key that identifies the binding in a URL path.'),
});
export type Binding = Shape<typeof Binding>;

export const DeadLetters = v.object({
  vhost: text,
  queue: about(text, 'The queue that contains the dead letters.'),
  from_queue: text,
  reason: text,
  exchange: text,
  routing_key: text,
  messages: about(
    integer,
    'The number of dead letters with this source queue and reason, among the messages that were examined.',
  ),
  first: about(
    number,
    'The earliest time when a message counted in `messages` was dead-lettered, in milliseconds since the Unix epoch.',
  ),
  last: number,
  looked_at: integer,
  queue_messages: integer,
});
export type DeadLetters = Shape<typeof DeadLetters>;
