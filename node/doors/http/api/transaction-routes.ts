// Routes for Kafka's transactions that are open or ending.

import { visibleVhosts } from '../../../access/roles.ts';
import { listedMax, type TransactionList } from '../../../broker/transactions/questions.ts';
import { Transactions } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from './context.ts';

/** The longest string of Kafka's protocol. */
const idBytesMax = 32_767;

const listing = {
  query: {
    id: f.optional(f.about(f.text, 'Lists only the transaction with this transactional ID.')),
    topic: f.optional(
      f.about(f.text, 'Lists only the transactions that include this stream or a partition of this topic.'),
    ),
    limit: f.optional(f.numeric(f.wholeNumber(1, listedMax)), 100),
  },
  answers: { 200: Transactions },
};

const abortBody = f.exactObject({
  id: f.about(f.text, 'The transactional ID.'),
  number: f.about(
    f.wholeNumber(1),
    "The transaction's `number` from the transaction list. The number ensures that the request does not abort a newer transaction with the same transactional ID.",
  ),
});

export function transactionRoutes({ admin }: Context): Route[] {
  return [
    route(
      'GET',
      'transactions',
      { about: 'Lists the Kafka transactions that are open, committing or aborting, oldest first.', ...listing },
      async ({ query: { id, topic, limit }, principal }) =>
        ok(
          describeList(
            await admin.transactions.list({ id, topic, limit }, visibleVhosts(admin.metadata.access, principal)),
          ),
        ),
    ),
    route(
      'GET',
      'transactions/:vhost',
      { about: 'Lists the Kafka transactions in a virtual host that are open, committing or aborting.', ...listing },
      async ({ query: { id, topic, limit } }, { vhost }) =>
        ok(describeList(await admin.transactions.list({ id, topic, limit, vhost: admin.vhost(vhost) }))),
    ),
    route(
      'POST',
      'transactions/:vhost/abort',
      {
        about:
          'Aborts an open Kafka transaction as if it had timed out. Identify the transaction by the `id` and `number` that `GET /api/transactions` shows for it. Returns 400 if the transaction is already committing or aborting, or if the current transaction of that ID has a different `number`. Returns 404 if the transactional ID has no transaction.',
        body: abortBody,
        answers: whenDone,
      },
      async (request, { vhost }) => {
        const { id, number } = await request.body();
        if (Buffer.byteLength(id) > idBytesMax) throw badRequest(`id has more than ${idBytesMax} bytes`);
        const error = await admin.transactions.abort(admin.vhost(vhost), id, number);
        const result = error?.detail ?? 'ok';
        admin.changes.note(request, { event: 'abortTransaction', vhost, object: id, result, details: { number } });
        if (error !== null) throw error;
        return done;
      },
    ),
  ];
}

const describeList = ({ items, count, isComplete }: TransactionList): Transactions => ({
  items: items.map(({ vhost, id, number, state, deadline, topics, partitions, ...row }) => ({
    ...{ vhost, id, number, state, began_at: row.beganAt, deadline },
    age_seconds: Math.max(0, Math.floor((Date.now() - row.beganAt) / 1000)),
    ...{ producer_id: row.producerId, producer_epoch: row.epoch },
    ...{ topics, partitions, has_offsets: row.hasOffsets },
  })),
  total_count: count,
  complete: isComplete,
});
