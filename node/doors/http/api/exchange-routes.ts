// Routes for exchanges, and for publishing to them.

import type { ExchangeRecord } from '../../../../cluster/index.ts';
import { only, visibleVhosts } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import { settleInTurns } from '../../../base/turns.ts';
import { alarmed } from '../../../broker/unavailable.ts';
import type { OutgoingMessage } from '../../../message/outgoing.ts';
import { list } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { type Answer, created, done, ok, type Route, route } from '../../http-kit/routes.ts';
import {
  badRequest,
  checkHeaders,
  isObject,
  readArguments,
  readBase64,
  readMessageProperties,
  shortText,
} from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { readExchange } from './declarations.ts';
import { exchangeKind } from './objects.ts';

/** Maximum of messages in one request. */
const messagesMax = 1_000;

export function exchangeRoutes(context: Context): Route[] {
  const { admin, options, statistics, turns } = context;
  const { metadata } = admin;
  function* exchangesOf(isWanted: (vhost: string) => boolean): Generator<ExchangeRecord> {
    for (const vhost of metadata.vhosts()) if (isWanted(vhost)) yield context.exchange(vhost, '');
    for (const exchange of metadata.exchanges()) if (exchange.name !== '' && isWanted(exchange.vhost)) yield exchange;
  }
  return [
    route('GET', 'exchanges', 'all exchanges', async ({ query, principal }) =>
      ok(
        await list(
          exchangesOf(visibleVhosts(metadata.access, principal)),
          exchangeKind(admin, statistics),
          query,
          options,
          turns,
        ),
      ),
    ),
    route('GET', 'exchanges/:vhost', 'exchanges of a virtual host', async ({ query }, { vhost }) =>
      ok(
        await list(
          exchangesOf(only(context.admin.vhost(vhost))),
          exchangeKind(admin, statistics),
          query,
          options,
          turns,
        ),
      ),
    ),
    route('GET', 'exchanges/:vhost/:exchange', 'one exchange', async (_, { vhost, exchange }) => {
      const [description] = await exchangeKind(admin, statistics).more!.describe([context.exchange(vhost, exchange)]);
      return ok(description);
    }),
    route(
      'PUT',
      'exchanges/:vhost/:exchange',
      'declares an exchange: `type`, `durable`, `auto_delete`, `internal`, `arguments`',
      async (request, { vhost, exchange }) => {
        const wanted = readExchange(context.exchangeName(exchange), await request.body(), 'exchange');
        const isNew = metadata.exchange(vhost, wanted.name) === undefined;
        await context.admin.as(request, vhost, (client) =>
          client.ask((channel, reply) => channel.declareExchange(wanted, reply)),
        );
        return isNew ? created : done;
      },
    ),
    route(
      'DELETE',
      'exchanges/:vhost/:exchange',
      'deletes an exchange; `?if-unused=true`: only without bindings',
      async (request, { vhost, exchange }) => {
        const { name } = context.exchange(vhost, exchange);
        const ifUnused = request.query.get('if-unused') === 'true';
        await context.admin.as(request, vhost, (client) =>
          client.ask((channel, reply) => channel.deleteExchange(name, ifUnused, reply)),
        );
        return done;
      },
    ),
    route(
      'GET',
      'exchanges/:vhost/:exchange/destinations',
      'the queues that a message would reach, by `routing_key` and, for exchanges that look at them, `headers` as JSON; publishes nothing',
      ({ query }, { vhost, exchange }) => {
        const { name } = context.exchange(vhost, exchange);
        const key = shortText(query.get('routing_key') ?? '', 'routing_key');
        const headers = readArguments(parseJson(query.get('headers') ?? '{}'), 'headers');
        const found = metadata.route(vhost, name, key, () => headers)?.shards.flatMap((shard) => shard.queues) ?? [];
        const queues = found.flatMap((uid) => metadata.queueByUid(uid)?.name ?? []);
        return ok({ routed: queues.length > 0, queues: queues.sort() });
      },
    ),
    route(
      'POST',
      'exchanges/:vhost/:exchange/publish',
      'publishes a message: `routing_key`, `properties`, `payload`, `payload_encoding` (`string` or `base64`); or several in order: `messages`',
      (request, { vhost, exchange }) => publish(context, request, vhost, context.exchange(vhost, exchange).name),
    ),
  ];
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw badRequest('headers must be JSON, such as {"type":"invoice"}');
  }
}

/** Answers when the messages are on a majority's disks. */
async function publish(context: Context, request: ApiRequest, vhost: string, exchange: string): Promise<Answer> {
  const body = await request.body();
  const { messages } = body;
  const {
    admin: { alarm },
    options,
    turns,
  } = context;
  if (messages === undefined) {
    const message = readMessage(body, exchange, options.headerValuesMax);
    if (alarm !== null) throw alarmed(alarm);
    return ok({ routed: await context.admin.as(request, vhost, (client) => client.publish(message)) });
  }
  if (!Array.isArray(messages) || messages.length > messagesMax || !messages.every(isObject))
    throw badRequest(`messages must be a list of at most ${messagesMax} objects`);
  const all = messages.map((message, at) =>
    readMessage(message, exchange, options.headerValuesMax, `messages[${at}].`),
  );
  if (alarm !== null) throw alarmed(alarm);
  // Publishes of one client stay in order, and those of one turn share log entries.
  const outcomes = await context.admin.as(request, vhost, (client) =>
    settleInTurns(all, (message) => client.publish(message), turns),
  );
  return ok({ messages: outcomes.map(describeOutcome) });
}

/** Reads a message to publish. `what`: put before names in errors. */
function readMessage(
  given: { readonly [name: string]: unknown },
  exchange: string,
  headerValuesMax: number,
  what = '',
): OutgoingMessage {
  const { routing_key: key, properties, payload, payload_encoding: encoding = 'string' } = given;
  const routingKey = shortText(key, `${what}routing_key`);
  if (typeof payload !== 'string') throw badRequest(`${what}payload must be text`);
  if (encoding !== 'string' && encoding !== 'base64')
    throw badRequest(`${what}payload_encoding must be string or base64`);
  const fields = readMessageProperties(properties);
  checkHeaders(fields, headerValuesMax);
  const body = encoding === 'string' ? Buffer.from(payload) : readBase64(payload, `${what}payload`);
  return { exchange, routingKey, mandatory: true, properties: fields, body };
}

function describeOutcome(outcome: PromiseSettledResult<boolean>) {
  if (outcome.status === 'fulfilled') return { routed: outcome.value };
  if (!(outcome.reason instanceof BrokerError)) throw outcome.reason;
  return { error: outcome.reason.code, reason: outcome.reason.detail };
}
