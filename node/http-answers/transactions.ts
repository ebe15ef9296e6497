// Answers about Kafka's transactions.

import * as v from 'valibot';
import { about, flag, integer, type Shape, text, time } from './parts.ts';

export const Transaction = v.object({
  vhost: text,
  id: about(text, "The producer's `transactional.id`."),
  number: about(
    integer,
    'A producer uses the same transactional ID for many transactions. This number identifies one of them.',
  ),
  state: v.picklist(['open', 'committing', 'aborting']),
  began_at: time,
  age_seconds: integer,
  deadline: about(
    integer,
    'The time at which the transaction times out, in milliseconds since the Unix epoch. A transaction that is still open at this time is aborted.',
  ),
  producer_id: about(text, 'The producer ID, a 63-bit integer written as a string.'),
  producer_epoch: integer,
  topics: about(
    v.array(v.object({ name: text, partitions: v.array(integer) })),
    "The transaction's first 100 partitions, grouped by topic.",
  ),
  partitions: integer,
  has_offsets: about(flag, 'True if the transaction includes consumer group offsets.'),
});
export type Transaction = Shape<typeof Transaction>;

export const Transactions = v.object({
  items: about(v.array(Transaction), 'The transactions, oldest first.'),
  total_count: about(integer, 'The total number of transactions, including those that are not listed.'),
  complete: about(
    flag,
    'False if the list may be incomplete because a transaction coordinator is missing or not responding.',
  ),
});
export type Transactions = Shape<typeof Transactions>;
