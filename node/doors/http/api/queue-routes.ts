// Routes for queues and their messages.

import { isStream, type QueueRecord } from '../../../../cluster/index.ts';
import { identityOf } from '../../../access/logins.ts';
import { seesAll, visibleOf } from '../../../access/roles.ts';
import type { Peeked, Settlement } from '../../../broker/api.ts';
import { Message, Queue } from '../../../http-answers/index.ts';
import { arrayOf } from '../../../http-answers/parts.ts';
import { pushesByReader } from '../../../observe/statistics/pushed-queues.ts';
import * as f from '../../http-kit/fields.ts';
import { list, listing, listQuery, Rows } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { created, done, ok, type Route, route, whenDone, whenSet } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import { consumersOf } from './client-routes.ts';
import type { Context } from './context.ts';
import { queueBody, readQueue } from './declarations.ts';
import { queueHistory, rangeOf, rangeQuery } from './figures.ts';
import { describeMessage, extentFields, readExtent, truncateField } from './message-rows.ts';
import { queueKind } from './objects.ts';
import { choose } from './queue-choice.ts';
import { readStream, streamQuery } from './stream-routes.ts';
import { describeGroups, describeReaders } from './stream-rows.ts';

const settlements = {
  ack_requeue_true: 'requeue',
  reject_requeue_true: 'reject',
  ack_requeue_false: 'accept',
  reject_requeue_false: 'discard',
} as const satisfies Record<string, Settlement>;

const getBody = f.object({
  ...extentFields(1),
  truncate: f.nullish(truncateField),
  ackmode: f.optional(f.oneOf(...(Object.keys(settlements) as (keyof typeof settlements)[])), 'ack_requeue_true'),
});
const lookQuery = { ...extentFields(20), ...streamQuery };

const onlyHelp =
  'Filters the list by state or by type. The states are `growing`, `no-consumer` (has ready messages but no consumer), `not-empty` and `unavailable`. The types are `stream` and `queue` (not a stream). To filter by state and exclude streams, write `queue,STATE`, as in `queue,unavailable`.';
const queueList = (about: string) => ({
  ...listing(about, Queue),
  query: { ...listQuery, only: f.optional(f.about(f.text, onlyHelp)) },
});

function* inVhost(queues: Iterable<QueueRecord>, vhost: string): Generator<QueueRecord> {
  for (const queue of queues) if (queue.vhost === vhost) yield queue;
}

export function queueRoutes(context: Context): Route[] {
  const { admin, options, queuePages, statistics, turns } = context;
  const { metadata } = admin;
  const { groups } = admin;
  return [
    route('GET', 'queues', queueList('Lists all queues.'), async ({ query, principal }) => {
      const only = query.only ?? null;
      const queues = await choose(context, visibleOf(metadata.queues(), metadata.access, principal), only);
      const viewer = seesAll(principal) ? '' : `user ${identityOf(principal)} ${metadata.access.version}`;
      const pages = queuePages.of(`${only ?? ''} ${viewer}`);
      return ok(await list(queues, queueKind(admin, statistics), query, options, turns, pages));
    }),
    route('GET', 'queues/:vhost', queueList('Lists the queues in a virtual host.'), async ({ query }, { vhost }) => {
      const only = query.only ?? null;
      const queues = await choose(context, inVhost(metadata.queues(), context.admin.vhost(vhost)), only);
      const pages = queuePages.of(`${only ?? ''} vhost ${vhost}`);
      return ok(await list(queues, queueKind(admin, statistics), query, options, turns, pages));
    }),
    route(
      'GET',
      'queues/:vhost/:queue',
      { about: 'Returns a queue.', query: rangeQuery, answers: { 200: Queue } },
      async ({ query }, names) => {
        const queue = context.queue(names.vhost, names.queue);
        const [[described], balance] = await Promise.all([
          queueKind(admin, statistics).more!.describe([queue]),
          statistics.balance(queue),
        ]);
        // A queue without consumers needs no question to other nodes.
        const consumers = described!.consumers === 0 ? [] : await consumersOf(context, queue.vhost, queue.name);
        const status = isStream(metadata, queue.shard) ? await admin.streamStatus(queue) : undefined;
        const readers =
          status === undefined
            ? {}
            : {
                readers: describeReaders(status, consumers, pushesByReader(metadata, queue.uid)),
                groups: describeGroups(await groups.ofStream(queue), status),
              };
        const description: Queue = {
          ...described!,
          consumer_details: consumers,
          ...readers,
          ...(balance !== null && { message_balance: balance }),
        };
        const [lengths, rates] = [rangeOf(query, 'lengths'), rangeOf(query, 'msg_rates')];
        if (lengths === null && rates === null) return ok(description);
        const [samples = []] = await statistics.histories([queue.uid]);
        const history = queueHistory(samples, lengths, rates);
        const stats = { ...description.message_stats, ...history.message_stats };
        return ok({ ...description, ...history.lengths, message_stats: stats });
      },
    ),
    route(
      'PUT',
      'queues/:vhost/:queue',
      { about: 'Declares a queue.', body: queueBody, bodyName: 'queue', answers: whenSet },
      async (request, { vhost, queue }) => {
        const wanted = readQueue(queue, await request.body(), 'queue.');
        const isNew = metadata.queue(vhost, wanted.name) === undefined;
        await context.admin.as(request, vhost, (client) =>
          client.ask((channel, reply) => channel.declareQueue(wanted, reply)),
        );
        return isNew ? created : done;
      },
    ),
    route(
      'DELETE',
      'queues/:vhost/:queue',
      { about: 'Deletes a queue.', query: { 'if-empty': f.queryFlag, 'if-unused': f.queryFlag }, answers: whenDone },
      async (request, { vhost, queue }) => {
        const { name } = context.queue(vhost, queue);
        const { 'if-unused': ifUnused, 'if-empty': ifEmpty } = request.query;
        await context.admin.as(request, vhost, (client) =>
          client.ask((channel, reply) => channel.deleteQueue(name, ifUnused, ifEmpty, reply)),
        );
        return done;
      },
    ),
    route(
      'DELETE',
      'queues/:vhost/:queue/contents',
      {
        about: 'Purges a queue by deleting its ready messages.',
        answers: whenDone,
        answerHeaders: { 'x-purged-messages': 'The number of messages that were deleted.' },
      },
      async (request, { vhost, queue }) => {
        const { name } = context.queue(vhost, queue);
        const { messages } = await context.admin.as(request, vhost, (client) =>
          client.ask<{ readonly messages: number }>((channel, reply) => channel.purgeQueue(name, reply)),
        );
        return { ...done, headers: { 'x-purged-messages': `${messages}` } };
      },
    ),
    route(
      'GET',
      'queues/:vhost/:queue/messages',
      {
        about:
          'Returns the first ready messages in a queue without changing them, or [reads records from a stream](../guides/streams.md#read-over-http).',
        query: lookQuery,
        answers: { 200: arrayOf(Message) },
        answerHeaders: { 'x-next-offset': 'For a stream, the offset at which to continue reading.' },
      },
      (request, { vhost, queue }) => look(context, request, vhost, queue),
    ),
    route(
      'POST',
      'queues/:vhost/:queue/get',
      { about: 'Gets messages from a queue.', body: getBody, answers: { 200: arrayOf(Message) } },
      (request, { vhost, queue }) => get(context, request, vhost, queue),
    ),
  ];
}

async function get(
  context: Context,
  request: ApiRequest<unknown, f.Output<typeof getBody>>,
  vhost: string,
  path: string,
) {
  const given = await request.body();
  const extent = readExtent(given);
  const { name: queue } = context.queue(vhost, path);
  const got = await context.admin.as(request, vhost, (client) =>
    client.get(queue, extent.count, context.options.bodyBytesMax, settlements[given.ackmode]),
  );
  return ok(Rows.of(got, (message) => describeMessage(message, extent)));
}

async function look(context: Context, request: ApiRequest<f.Values<typeof lookQuery>>, vhost: string, path: string) {
  const { bodyBytesMax } = context.options;
  const extent = readExtent(request.query);
  const queue = context.queue(vhost, path);
  if (isStream(context.admin.metadata, queue.shard)) return readStream(context, request, queue, extent);
  const { name } = queue;
  if (request.query.offset !== undefined)
    throw badRequest(`queue '${name}' is not a stream, so its messages have no offsets`);
  const found = await context.admin.as(request, vhost, (client) =>
    client.ask<readonly Peeked[]>((channel, reply) => channel.peekQueue(name, extent.count, bodyBytesMax, reply)),
  );
  return ok(Rows.of(found, (message) => describeMessage(message, extent)));
}
