// Answers that have messages, or tell what became of them.

import * as v from 'valibot';
import { Problem } from './common.ts';
import { about, flag, integer, number, optional, type Shape, table, text, texts, time } from './parts.ts';

export const Properties = v.object(
  optional({
    ...{ content_type: text, content_encoding: text, headers: table, delivery_mode: integer, priority: integer },
    ...{ correlation_id: text, reply_to: text, expiration: text, message_id: text, timestamp: number },
    ...{ type: text, user_id: text, app_id: text, cluster_id: text },
  }),
);
export type Properties = Shape<typeof Properties>;

const content = {
  payload_bytes: integer,
  redelivered: flag,
  exchange: text,
  routing_key: text,
  properties: Properties,
  payload: text,
  payload_encoding: v.picklist(['string', 'base64']),
  ...optional({ key_base64: about(text, 'The `x-kafka-key` header in base64. Present only if the key is binary.') }),
};

export const RecordSchema = v.object({
  format: v.picklist(['AVRO', 'PROTOBUF', 'JSON']),
  texts: about(texts, 'The schema, followed by all the schemas that it references.'),
});
export type RecordSchema = Shape<typeof RecordSchema>;

export const Message = v.object({
  ...content,
  ...optional({
    message_count: about(integer, 'The number of messages that remain in the queue.'),
    offset: about(integer, 'For a stream record, its offset.'),
    time: about(integer, 'For a stream record, its time in milliseconds since the Unix epoch.'),
  }),
});
export type Message = Shape<typeof Message>;

const id = about(text, 'The message ID. It is unique within the queue and does not change on redelivery.');

export const LeasedMessage = v.object({
  handle: about(text, 'The handle with which to settle the message or extend its lease. It works on any node.'),
  id,
  ...content,
  failures: integer,
  receives: integer,
});
export type LeasedMessage = Shape<typeof LeasedMessage>;

export const Received = v.object({ messages: v.array(LeasedMessage) });
export type Received = Shape<typeof Received>;

export const Published = v.object({
  id: v.nullable(id),
  repeat: about(
    flag,
    'True if an earlier message had the same idempotency key. `id` is then the ID of that earlier message.',
  ),
});
export type Published = Shape<typeof Published>;

const outcome = {
  status: about(integer, 'The HTTP status that a request for this item alone would have returned.'),
  ...optional(Problem.entries),
};
const publishes = v.array(v.object({ ...outcome, ...optional(Published.entries) }));
const leases = v.array(v.object(outcome));

export const PublishedBatch = v.object({ messages: publishes });
export type PublishedBatch = Shape<typeof PublishedBatch>;

export const Settled = v.object({ leases });
export type Settled = Shape<typeof Settled>;

export const BatchProblem = about(
  v.object({ ...Problem.entries, ...optional({ messages: publishes, leases }) }),
  'The error response for a batch request. It describes the first item that failed, and lists the result of every item in request order.',
);
export type BatchProblem = Shape<typeof BatchProblem>;

const routed = about(flag, 'False if the message was not routed to any queue.');

export const Routed = v.object({ routed });
export type Routed = Shape<typeof Routed>;

export const RoutedBatch = v.object({ messages: v.array(v.object(optional({ routed, error: text, reason: text }))) });
export type RoutedBatch = Shape<typeof RoutedBatch>;

export const FoundMessage = v.object({
  ...optional({
    id: about(text, 'For a message in a queue, the ID with which to replay it.'),
    partition: integer,
    offset: integer,
  }),
  time: v.nullable(time),
  ...content,
});
export type FoundMessage = Shape<typeof FoundMessage>;

export const SearchStep = v.object({
  matches: v.array(FoundMessage),
  cursor: about(v.nullable(text), 'The cursor for the next request. Null means that the search is complete.'),
  searched: integer,
  total: integer,
  not_searched: v.object({ leased: integer, delayed: integer, unreadable: integer }),
});
export type SearchStep = Shape<typeof SearchStep>;

export const Replayed = v.object({ moved: texts, not_moved: v.array(v.object({ id: text, reason: text })) });
export type Replayed = Shape<typeof Replayed>;

export const Moved = v.object({ moved: integer });
export type Moved = Shape<typeof Moved>;

export const Restored = v.object({ stored: integer });
export type Restored = Shape<typeof Restored>;
