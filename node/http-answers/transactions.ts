// Answers about Kafka's transactions.

import * as v from 'valibot';
import { about, flag, integer, type Shape, text, time } from './parts.ts';

export const Transaction = v.object({
  vhost: text,
  id: about(text, "the producer's `transactional.id`"),
  number: about(integer, 'tells the transactions of one id apart'),
  state: v.picklist(['open', 'committing', 'aborting']),
  began_at: time,
  age_seconds: integer,
  deadline: about(integer, 'when it is aborted if it is still open, in milliseconds since 1970'),
  producer_id: about(text, 'a number of 63 bits'),
  producer_epoch: integer,
  topics: about(v.array(v.object({ name: text, partitions: v.array(integer) })), 'its first 100 partitions'),
  partitions: integer,
  has_offsets: about(flag, 'a consumer group takes part with its offsets'),
});
export type Transaction = Shape<typeof Transaction>;

export const Transactions = v.object({
  items: about(v.array(Transaction), 'the oldest one first'),
  total_count: about(integer, 'with those that are not listed'),
  complete: about(flag, 'false: a coordinator is missing or does not answer, and may have more'),
});
export type Transactions = Shape<typeof Transactions>;
