// Routes for queues and their messages.

import { isStream, type QueueRecord } from '../../../../cluster/index.ts';
import { identityOf } from '../../../access/logins.ts';
import { seesAll, visibleOf } from '../../../access/roles.ts';
import type { Peeked, Settlement } from '../../../broker/api.ts';
import { list, Rows } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { type Answer, created, done, ok, type Route, route } from '../../http-kit/routes.ts';
import { badRequest, type Description } from '../../http-kit/values.ts';
import { consumersOf } from './client-routes.ts';
import type { Context } from './context.ts';
import { readQueue } from './declarations.ts';
import { queueHistory, rangeOf } from './figures.ts';
import { describeMessage, readExtent } from './message-rows.ts';
import { queueKind } from './objects.ts';
import { choose } from './queue-choice.ts';
import { readStream } from './stream-routes.ts';
import { describeGroups, describeReaders } from './stream-rows.ts';

const settlements: ReadonlyMap<unknown, Settlement> = new Map<unknown, Settlement>([
  ['ack_requeue_true', 'requeue'],
  ['reject_requeue_true', 'reject'],
  ['ack_requeue_false', 'accept'],
  ['reject_requeue_false', 'discard'],
]);

const onlyHelp =
  '`only` takes those that are `growing`, `no-consumer`, `not-empty`, `unavailable`, a `stream`, or a `queue` and no stream; `queue,unavailable` takes those that are both';

function* inVhost(queues: Iterable<QueueRecord>, vhost: string): Generator<QueueRecord> {
  for (const queue of queues) if (queue.vhost === vhost) yield queue;
}

export function queueRoutes(context: Context): Route[] {
  const { admin, options, queuePages, statistics, turns } = context;
  const { metadata } = admin;
  const { groups } = admin;
  return [
    route('GET', 'queues', `all queues; ${onlyHelp}`, async ({ query, principal }) => {
      const only = query.get('only');
      const queues = await choose(context, visibleOf(metadata.queues(), metadata.access, principal), only);
      const viewer = seesAll(principal) ? '' : `user ${identityOf(principal)} ${metadata.access.version}`;
      const pages = queuePages.of(`${only ?? ''} ${viewer}`);
      return ok(await list(queues, queueKind(admin, statistics), query, options, turns, pages));
    }),
    route('GET', 'queues/:vhost', 'queues of a virtual host, likewise', async ({ query }, { vhost }) => {
      const only = query.get('only');
      const queues = await choose(context, inVhost(metadata.queues(), context.admin.vhost(vhost)), only);
      const pages = queuePages.of(`${only ?? ''} vhost ${vhost}`);
      return ok(await list(queues, queueKind(admin, statistics), query, options, turns, pages));
    }),
    route(
      'GET',
      'queues/:vhost/:queue',
      'one queue; takes `lengths_age` and so on, like the overview',
      async ({ query }, names) => {
        const queue = context.queue(names.vhost, names.queue);
        const [described] = await queueKind(admin, statistics).more!.describe([queue]);
        // A queue without consumers needs no question to other nodes.
        const consumers = described!.consumers === 0 ? [] : await consumersOf(context, queue.vhost, queue.name);
        const status = isStream(metadata, queue.shard) ? await admin.streamStatus(queue) : undefined;
        const readers =
          status === undefined
            ? {}
            : { readers: describeReaders(status, consumers), groups: describeGroups(await groups.ofStream(queue)) };
        const description = { ...described, consumer_details: consumers, ...readers } as Description;
        const [lengths, rates] = [rangeOf(query, 'lengths'), rangeOf(query, 'msg_rates')];
        if (lengths === null && rates === null) return ok(description);
        const [samples = []] = await statistics.histories([queue.uid]);
        const history = queueHistory(samples, lengths, rates);
        const stats = { ...(description.message_stats as Description), ...history.message_stats };
        return ok({ ...description, ...history.lengths, message_stats: stats });
      },
    ),
    route(
      'PUT',
      'queues/:vhost/:queue',
      'declares a queue: `durable`, `auto_delete`, `arguments`',
      async (request, { vhost, queue }) => {
        const wanted = readQueue(queue, await request.body(), 'queue');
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
      'deletes a queue; `?if-empty=true`, `?if-unused=true`',
      async (request, { vhost, queue }) => {
        const { name } = context.queue(vhost, queue);
        const isAsked = (condition: string) => request.query.get(condition) === 'true';
        await context.admin.as(request, vhost, (client) =>
          client.ask((channel, reply) => channel.deleteQueue(name, isAsked('if-unused'), isAsked('if-empty'), reply)),
        );
        return done;
      },
    ),
    route(
      'DELETE',
      'queues/:vhost/:queue/contents',
      'deletes the ready messages of a queue; the header `x-purged-messages` tells how many',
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
      'the first ready messages, which stay as they are: `count`, `truncate`, `encoding`. Of a stream the records from `offset` on, for which it waits `wait_seconds`: [more](streams.md#http)',
      (request, { vhost, queue }) => look(context, request, vhost, queue),
    ),
    route(
      'POST',
      'queues/:vhost/:queue/get',
      'takes messages: `count`, `ackmode`, `encoding`, `truncate`',
      (request, { vhost, queue }) => get(context, request, vhost, queue),
    ),
  ];
}

async function get(context: Context, request: ApiRequest, vhost: string, path: string): Promise<Answer> {
  const { bodyBytesMax } = context.options;
  const { count = 1, ackmode = 'ack_requeue_true', encoding = 'auto', truncate } = await request.body();
  const settlement = settlements.get(ackmode);
  if (settlement === undefined) throw badRequest(`ackmode must be one of ${[...settlements.keys()].join(', ')}`);
  const wanted = readExtent(count, encoding, truncate);
  const { name: queue } = context.queue(vhost, path);
  const got = await context.admin.as(request, vhost, (client) =>
    client.get(queue, wanted.count, bodyBytesMax, settlement),
  );
  return ok(
    new Rows(async function* () {
      for (const message of got) yield [describeMessage(message, encoding === 'auto', wanted.shownBytes)];
    }),
  );
}

async function look(context: Context, request: ApiRequest, vhost: string, path: string): Promise<Answer> {
  const { query } = request;
  const { bodyBytesMax } = context.options;
  const encoding = query.get('encoding') ?? 'auto';
  const wanted = readExtent(query.get('count') ?? 20, encoding, query.get('truncate'));
  const queue = context.queue(vhost, path);
  if (isStream(context.admin.metadata, queue.shard))
    return readStream(context, request, queue, wanted, encoding === 'auto');
  const { name } = queue;
  if (query.has('offset')) throw badRequest(`queue '${name}' is no stream, so its messages have no offsets`);
  const found = await context.admin.as(request, vhost, (client) =>
    client.ask<readonly Peeked[]>((channel, reply) => channel.peekQueue(name, wanted.count, bodyBytesMax, reply)),
  );
  return ok(
    new Rows(async function* () {
      for (const message of found) yield [describeMessage(message, encoding === 'auto', wanted.shownBytes)];
    }),
  );
}
