// Routes for exchanges, and for publishing to them.

import type { ExchangeRecord } from '../../../../cluster/index.ts';
import { only, visibleVhosts } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import { settleInTurns } from '../../../base/turns.ts';
import { alarmed } from '../../../broker/unavailable.ts';
import { Destinations, Exchange, Routed, RoutedBatch } from '../../../http-answers/index.ts';
import { anyOf } from '../../../http-answers/parts.ts';
import type { OutgoingMessage } from '../../../message/outgoing.ts';
import { parseJson } from '../../http-kit/exact-json.ts';
import * as f from '../../http-kit/fields.ts';
import { list, listing } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { created, done, ok, type Route, route, whenDone, whenSet } from '../../http-kit/routes.ts';
import { badRequest, isNothing, isObject, readArguments, readBase64 } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { exchangeBody, readExchange } from './declarations.ts';
import { exchangeKind } from './objects.ts';
import { checkHeaders, propertiesField, readProperties } from './properties.ts';
import { traceHeaders, tracing } from './trace-context.ts';

/** Maximum of messages in one request. */
const messagesMax = 1_000;

const outgoing = {
  routing_key: f.shortText,
  properties: propertiesField,
  payload: f.text,
  payload_encoding: f.optional(f.oneOf('string', 'base64'), 'string'),
};
const oneMessage = f.object(outgoing);
const unlessSeveral = 'Required unless `messages` is used.';
const publishBody = f.lenient(
  oneOrSeveral,
  f.object({
    ...outgoing,
    routing_key: f.optional(f.about(outgoing.routing_key, unlessSeveral)),
    payload: f.optional(f.about(outgoing.payload, unlessSeveral)),
    messages: f.optional(
      f.about(
        f.list(oneMessage, 0, messagesMax, 'objects'),
        'A list of messages to publish in order, instead of a single message.',
      ),
    ),
  }),
);

/** Keeps either the list `messages`, or the fields of one message. Generated clients send an empty value for the unused one. */
function oneOrSeveral(given: unknown): unknown {
  if (!isObject(given) || given.messages === undefined) return given;
  const { messages, ...one } = given;
  if (isNothing(messages)) return one.payload === undefined ? { messages } : one;
  if (one.payload === undefined || one.payload === null || one.payload === '') return { messages };
  throw badRequest('the request has both payload and messages: move the payload into messages. Nothing was published');
}

export function exchangeRoutes(context: Context): Route[] {
  const { admin, options, statistics, turns } = context;
  const { metadata } = admin;
  function* exchangesOf(isWanted: (vhost: string) => boolean): Generator<ExchangeRecord> {
    for (const vhost of metadata.vhosts()) if (isWanted(vhost)) yield context.exchange(vhost, '');
    for (const exchange of metadata.exchanges()) if (exchange.name !== '' && isWanted(exchange.vhost)) yield exchange;
  }
  return [
    route('GET', 'exchanges', listing('Lists all exchanges.', Exchange), async ({ query, principal }) =>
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
    route(
      'GET',
      'exchanges/:vhost',
      listing('Lists the exchanges in a virtual host.', Exchange),
      async ({ query }, { vhost }) =>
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
    route(
      'GET',
      'exchanges/:vhost/:exchange',
      { about: 'Returns an exchange.', answers: { 200: Exchange } },
      async (_, { vhost, exchange }) => {
        const [description] = await exchangeKind(admin, statistics).more!.describe([context.exchange(vhost, exchange)]);
        return ok(description!);
      },
    ),
    route(
      'PUT',
      'exchanges/:vhost/:exchange',
      { about: 'Declares an exchange.', body: exchangeBody, bodyName: 'exchange', answers: whenSet },
      async (request, { vhost, exchange }) => {
        const wanted = readExchange(context.exchangeName(exchange), await request.body(), 'exchange.');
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
      {
        about: 'Deletes an exchange.',
        query: { 'if-unused': f.about(f.queryFlag, 'If true, deletes the exchange only if it has no bindings.') },
        answers: whenDone,
      },
      async (request, { vhost, exchange }) => {
        const { name } = context.exchange(vhost, exchange);
        const ifUnused = request.query['if-unused'];
        await context.admin.as(request, vhost, (client) =>
          client.ask((channel, reply) => channel.deleteExchange(name, ifUnused, reply)),
        );
        return done;
      },
    ),
    route(
      'GET',
      'exchanges/:vhost/:exchange/destinations',
      {
        about:
          'Lists the queues that a message would be routed to, without applying JMS selectors (message filters). Nothing is published.',
        query: {
          routing_key: f.optional(f.shortText, ''),
          headers: f.optional(
            f.about(f.text, 'The message headers as JSON, for exchanges that route by headers.'),
            '{}',
          ),
        },
        answers: { 200: Destinations },
      },
      ({ query }, { vhost, exchange }) => {
        const { name } = context.exchange(vhost, exchange);
        const key = query.routing_key;
        const headers = readArguments(parseHeaders(query.headers), 'headers');
        const found = metadata.route(vhost, name, key, () => headers)?.shards.flatMap((shard) => shard.queues) ?? [];
        const queues = found.flatMap((uid) => metadata.queueByUid(uid)?.name ?? []);
        return ok({ routed: queues.length > 0, queues: queues.sort() });
      },
    ),
    route(
      'POST',
      'exchanges/:vhost/:exchange/publish',
      {
        about: 'Publishes a message to an exchange.',
        headers: traceHeaders,
        body: publishBody,
        answers: { 200: anyOf(Routed, RoutedBatch) },
      },
      (request, { vhost, exchange }) => publish(context, request, vhost, context.exchange(vhost, exchange).name),
    ),
  ];
}

function parseHeaders(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    throw badRequest('headers must be JSON, such as {"type":"invoice"}');
  }
}

/** Answers when the messages are on a majority's disks. */
async function publish(
  context: Context,
  request: ApiRequest<unknown, f.Output<typeof publishBody>>,
  vhost: string,
  exchange: string,
) {
  const body = await request.body();
  const { messages } = body;
  const {
    admin: { alarm },
    options,
    turns,
  } = context;
  const traced = tracing(request);
  const read = (given: f.Output<typeof oneMessage>, what = ''): OutgoingMessage => {
    const message = readMessage(given, options.headerValuesMax, what);
    return { ...message, exchange, mandatory: true, properties: traced(message.properties) };
  };
  if (messages === undefined) {
    const message = read(f.check(oneMessage, body));
    if (alarm !== null) throw alarmed(alarm);
    return ok({ routed: await context.admin.as(request, vhost, (client) => client.publish(message)) });
  }
  const all = messages.map((message, at) => read(message, `messages[${at}].`));
  if (alarm !== null) throw alarmed(alarm);
  // Publishes of one client stay in order, and those of one turn share log entries.
  const outcomes = await context.admin.as(request, vhost, (client) =>
    settleInTurns(all, (message) => client.publish(message), turns),
  );
  return ok({ messages: outcomes.map(describeOutcome) });
}

/** Reads a message to publish. `what`: put before names in errors. */
function readMessage(given: f.Output<typeof oneMessage>, headerValuesMax: number, what: string) {
  const { routing_key: routingKey, properties, payload, payload_encoding: encoding } = given;
  const fields = readProperties(properties, `${what}properties`);
  checkHeaders(fields, headerValuesMax);
  const body = encoding === 'string' ? Buffer.from(payload) : readBase64(payload, `${what}payload`);
  return { routingKey, properties: fields, body };
}

function describeOutcome(outcome: PromiseSettledResult<boolean>) {
  if (outcome.status === 'fulfilled') return { routed: outcome.value };
  if (!(outcome.reason instanceof BrokerError)) throw outcome.reason;
  return { error: outcome.reason.code, reason: outcome.reason.detail };
}
