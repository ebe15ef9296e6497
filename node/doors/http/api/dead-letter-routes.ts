// Dead letters: the queue that they came from and the reason, the queue that holds them now, and how to move them back.
//
//   queues with a dead-letter exchange ──► queues bound to that exchange ──► their first messages, grouped by the header `x-death`
//
// Stateless. Counting takes no message from its queue.

import { type Arguments, lastDeathOf, type QueueRecord, redrivePerSecondMax } from '../../../../cluster/index.ts';
import { visibleVhosts } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Peeked } from '../../../broker/api.ts';
import { DeadLetters, Moved, Redrive } from '../../../http-answers/index.ts';
import { arrayOf } from '../../../http-answers/parts.ts';
import { readStored } from '../../../message/stored.ts';
import type { StoredMessage } from '../../../message/types.ts';
import * as f from '../../http-kit/fields.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { created, done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import { asNumber, asText, badRequest } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { describeRedrive } from './objects.ts';
import { propertiesAsJson } from './properties.ts';

/** Dead letters are read from at most this many queues, the fullest ones. */
const queuesMax = 50;
const messagesMax = 100;
const bytesMax = 4 * 1024 * 1024;
const movedMax = 1000;
/** Default speed of a redrive, in messages per second. */
const usualPace = 10_000;

/** The last death of a message. */
interface Death {
  readonly queue: string;
  readonly reason: string;
  readonly exchange: string;
  readonly key: string;
  /** Seconds since 1970; 0: the header has no time. */
  readonly time: number;
}

/** The counts of a group grow while its messages are read. */
type Group = { -readonly [Name in keyof DeadLetters]: DeadLetters[Name] };

const moveBody = f.object({
  count: f.optional(f.wholeNumber(1, movedMax), 1),
  to: f.unchecked({
    type: 'string',
    description: 'The destination queue. By default, each dead letter is sent back to its source queue.',
  }),
  from_queue: f.unchecked({ type: 'string', description: 'Moves only the dead letters that came from this queue.' }),
  reason: f.unchecked({
    type: 'string',
    description: 'Moves only the messages that were dead-lettered for this reason.',
  }),
});

const redriveBody = f.object({
  to: f.nullish(
    f.about(
      f.nonEmpty('(the destination field) must be the name of a queue'),
      'The destination queue for all messages. By default, each dead letter is sent back to its source queue.',
    ),
  ),
  per_second: f.optional(f.wholeNumber(1, redrivePerSecondMax), usualPace),
});

export function deadLetterRoutes(context: Context): Route[] {
  return [
    route(
      'GET',
      'dead-letters',
      {
        about: `Counts dead letters by source queue and reason. Only the first ${messagesMax} messages in each dead-letter queue are counted.`,
        answers: { 200: arrayOf(DeadLetters) },
      },
      async (request) => ok(await groupsOf(context, request)),
    ),
    route(
      'POST',
      'queues/:vhost/:queue/move',
      {
        about:
          'Moves messages to another queue. Each message ends up in exactly one queue even if nodes fail during the move, [with two exceptions](../guides/dead-letters.md#move-messages-to-another-queue).',
        body: moveBody,
        answers: { 200: Moved },
      },
      async (request, { vhost, queue }) => {
        const { count, to, from_queue: from, reason } = await request.body();
        const { name } = context.queue(vhost, queue);
        if (to !== undefined) context.queue(vhost, asText(to));
        if (to === name) throw badRequest(`the messages are already in queue '${name}': set 'to' to another queue`);
        const targetOf = (message: StoredMessage): string | null => {
          const death = deathOf(message);
          // A dead letter of SQS has no `x-death`.
          const origin = originOf(message);
          if ((from ?? origin) !== origin && from !== death?.queue) return null;
          if ((reason ?? death?.reason) !== death?.reason) return null;
          const target = to === undefined ? origin : asText(to);
          return target === name ? null : target;
        };
        const moved = await context.admin.as(request, vhost, (client) => client.move(name, count, targetOf));
        return ok({ moved });
      },
    ),
    route(
      'POST',
      'queues/:vhost/:queue/redrive',
      {
        about:
          'Starts a redrive, which sends all dead letters in the queue back to their source queues. The redrive runs in the background, and each message arrives exactly once.',
        body: redriveBody,
        answers: { 201: null },
      },
      async (request, { vhost, queue }) => {
        const { to = null, per_second: perSecond } = await request.body();
        const { name } = context.queue(vhost, queue);
        await context.admin.as(request, vhost, (client) =>
          client.ask<void>((channel, reply) => channel.redriveQueue(name, to, perSecond, reply)),
        );
        return created;
      },
    ),
    route(
      'GET',
      'queues/:vhost/:queue/redrive',
      { about: "Returns the progress of a queue's redrive.", answers: { 200: Redrive } },
      async (request, { vhost, queue }) => {
        const record = context.queue(vhost, queue);
        if (!visibleVhosts(context.admin.metadata.access, request.principal)(vhost))
          throw new BrokerError('not-authorised', `you have no permissions in vhost '${vhost}'`);
        const status = await context.admin.queueStatus(record);
        if (status === undefined)
          throw new BrokerError(
            'unavailable',
            `the shard (Raft group) that stores queue '${queue}' is not responding: try again`,
          );
        if (status.redrive === undefined)
          throw new BrokerError('not-found', `no redrive has been started for queue '${queue}'`);
        return ok(describeRedrive(status.redrive));
      },
    ),
    route(
      'DELETE',
      'queues/:vhost/:queue/redrive',
      {
        about: "Cancels a queue's redrive. Messages that have already left the queue still reach their destination.",
        answers: whenDone,
      },
      async (request, { vhost, queue }) => {
        const { name } = context.queue(vhost, queue);
        await context.admin.as(request, vhost, (client) =>
          client.ask<void>((channel, reply) => channel.cancelRedrive(name, reply)),
        );
        return done;
      },
    ),
  ];
}

/** The queue in which a message died last, by AMQP or by SQS; null: it never died. */
export const originOf = (message: StoredMessage): string | null =>
  lastDeathOf(readStored(message).properties.headers ?? {});

function deathOf(message: StoredMessage): Death | null {
  const { headers } = propertiesAsJson(readStored(message).properties) as { readonly headers?: Arguments };
  const [last] = [headers?.['x-death']].flat() as readonly (Readonly<Record<string, unknown>> | undefined)[];
  if (last === undefined || last === null || typeof last.queue !== 'string') return null;
  const { queue, reason, exchange, time, 'routing-keys': keys } = last;
  return {
    queue,
    reason: asText(reason),
    exchange: asText(exchange ?? ''),
    key: asText([keys].flat()[0] ?? ''),
    time: asNumber(time) || 0,
  };
}

async function groupsOf(context: Context, request: ApiRequest): Promise<readonly Group[]> {
  const { admin, statistics } = context;
  await statistics.objects();
  const isVisible = visibleVhosts(admin.metadata.access, request.principal);
  const waiting = [...(await targetsOf(context))]
    .filter(({ vhost }) => isVisible(vhost))
    .map((queue) => ({ queue, ready: statistics.depth(queue)?.ready ?? 0 }))
    .filter(({ ready }) => ready > 0)
    .sort((a, b) => b.ready - a.ready)
    .slice(0, queuesMax);
  const groups: Group[] = [];
  for (const { queue, ready } of waiting)
    groups.push(...grouped(queue, ready, await lookInto(context, request, queue)));
  return groups.sort((a, b) => b.messages - a.messages);
}

/** Omits queues that this user may not read, and queues without an answering replica. */
async function lookInto(context: Context, request: ApiRequest, queue: QueueRecord): Promise<readonly Peeked[]> {
  try {
    return await context.admin.as(request, queue.vhost, (client) =>
      client.ask<readonly Peeked[]>((channel, reply) => channel.peekQueue(queue.name, messagesMax, bytesMax, reply)),
    );
  } catch (error) {
    if (error instanceof BrokerError) return [];
    throw error;
  }
}

function grouped({ vhost, name }: QueueRecord, ready: number, messages: readonly Peeked[]): Group[] {
  const groups = new Map<string, Group>();
  // The depth comes from an earlier sample, and may be too low.
  const all = Math.max(ready, messages.length);
  for (const { message } of messages) {
    const death = deathOf(message);
    if (death === null) continue;
    const id = JSON.stringify([death.queue, death.reason]);
    const at = death.time * 1000;
    const group = groups.get(id) ?? {
      ...{ vhost, queue: name, from_queue: death.queue, reason: death.reason },
      ...{ exchange: death.exchange, routing_key: death.key },
      ...{ messages: 0, first: at, last: at, looked_at: messages.length, queue_messages: all },
    };
    groups.set(id, group);
    group.messages++;
    group.first = Math.min(group.first, at);
    group.last = Math.max(group.last, at);
  }
  return [...groups.values()];
}

/** Returns the queues that dead letters may reach, whatever their routing keys. */
async function targetsOf({ admin: { metadata }, turns }: Context): Promise<ReadonlySet<QueueRecord>> {
  const targets = new Set<QueueRecord>();
  const seen = new Set<string>();
  const add = (vhost: string, name: string): void => {
    const queue = metadata.queue(vhost, name);
    if (queue !== undefined) targets.add(queue);
  };
  for (const queue of metadata.queues()) {
    if (turns.isOver) await turns.next();
    const terms = metadata.effectiveArguments(queue.uid) ?? queue.arguments;
    const exchange = terms['x-dead-letter-exchange'];
    if (typeof exchange !== 'string') continue;
    if (exchange === '') add(queue.vhost, `${terms['x-dead-letter-routing-key'] ?? queue.name}`);
    for (const open = exchange === '' ? [] : [exchange]; open.length > 0;) {
      const next = open.pop()!;
      const id = JSON.stringify([queue.vhost, next]);
      if (seen.has(id)) continue;
      seen.add(id);
      for (const { destination } of metadata.bindingsFrom(queue.vhost, next)) {
        if (turns.isOver) await turns.next();
        if (destination.kind === 'queue') add(queue.vhost, destination.name);
        else open.push(destination.name);
      }
    }
  }
  return targets;
}
