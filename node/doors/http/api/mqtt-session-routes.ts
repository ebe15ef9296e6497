// Routes for the sessions of MQTT's clients: their queues, bindings and connections in MQTT's words (`broker/mqtt-names.ts`).
//
// Lists have the lasting sessions. They are cut into pages like lists of queues, and other nodes are asked only about the sessions of the page.

import type { BindingRecord, MetadataView, QueueRecord } from '../../../../cluster/index.ts';
import { identityOf } from '../../../access/logins.ts';
import { only, seesAll, visibleVhosts } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import { flatMapInTurns } from '../../../base/turns.ts';
import { withSplitDots } from '../../../broker/mqtt-imports.ts';
import { clientIdOf, optionsOf, sessionQueueOf, shareQueueOf } from '../../../broker/mqtt-names.ts';
import { subscribersExchange } from '../../../broker/names.ts';
import { type Connection, MqttSession, type MqttSubscription } from '../../../http-answers/index.ts';
import { filterOf } from '../../../message/mqtt-topics.ts';
import * as f from '../../http-kit/fields.ts';
import { type Kind, list, listing, listQuery } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import { mqttConnections, one } from './client-routes.ts';
import type { Context } from './context.ts';
import { queueKind } from './objects.ts';
import { choose } from './queue-choice.ts';

const onlyHelp =
  'Filters MQTT sessions by the state of the queue that stores their messages: `not-empty`, `growing`, or `no-consumer` (has messages but no consumer).';
const sessionQuery = { ...listQuery, only: f.optional(f.about(f.text, onlyHelp)) };
const sessionList = (about: string) => ({ ...listing(about, MqttSession), query: sessionQuery });
const names = { client: 'The MQTT client ID.' };

export function mqttSessionRoutes(context: Context): Route[] {
  const { admin, options, queuePages, turns } = context;
  const { metadata } = admin;
  function* sessionsIn(isWanted: (vhost: string) => boolean): Generator<QueueRecord> {
    for (const queue of metadata.queues()) if (clientIdOf(queue.name) !== null && isWanted(queue.vhost)) yield queue;
  }
  /** Requests with the same `scope` share their sorted lists. */
  const listed = async (
    request: ApiRequest<f.Values<typeof sessionQuery>>,
    isWanted: (vhost: string) => boolean,
    scope: string,
  ) => {
    const { query, principal } = request;
    const sessions = await choose(context, sessionsIn(isWanted), query.only ?? null);
    const viewer = seesAll(principal) ? '' : `${identityOf(principal)} ${metadata.access.version}`;
    const pages = queuePages.of(JSON.stringify(['sessions', scope, viewer, query.only]));
    return ok(await list(sessions, sessionKind(context, request), query, options, turns, pages));
  };
  const queueOf = (vhost: string, client: string) => metadata.queue(admin.vhost(vhost), sessionQueueOf(client));
  return [
    route(
      'GET',
      'mqtt-sessions',
      sessionList(
        'Lists the persistent [MQTT](../protocols/mqtt.md) sessions. Each session is named after its client ID.',
      ),
      (request) => listed(request, visibleVhosts(metadata.access, request.principal), ''),
    ),
    route(
      'GET',
      'mqtt-sessions/:vhost',
      sessionList('Lists the persistent MQTT sessions in a virtual host.'),
      (request, { vhost }) => listed(request, only(admin.vhost(vhost)), vhost),
    ),
    route(
      'GET',
      'mqtt-sessions/:vhost/:client',
      {
        about: 'Returns an MQTT session, either persistent or clean. A persistent session includes its subscriptions.',
        names,
        answers: { 200: MqttSession },
      },
      async (request, { vhost, client }) => {
        const queue = queueOf(vhost, client);
        if (queue === undefined) return ok(await describeClean(context, request, vhost, client));
        const [session] = await sessionKind(context, request).more!.describe([queue]);
        const subscriptions = await flatMapInTurns(bindingsOf(metadata, queue), describeSubscription, turns);
        return ok({ ...session!, subscriptions });
      },
    ),
    route(
      'DELETE',
      'mqtt-sessions/:vhost/:client',
      {
        about: 'Deletes a persistent MQTT session and its messages, and closes its connection.',
        names,
        answers: whenDone,
      },
      async (request, { vhost, client }) => {
        const queue = queueOf(vhost, client);
        const hint = 'If the client uses a clean session, close its connection instead';
        if (queue === undefined)
          throw new BrokerError('not-found', `no persistent MQTT session '${client}' in vhost '${vhost}'. ${hint}`);
        await admin.as(request, vhost, (user) =>
          user.ask((channel, reply) => channel.deleteQueue(queue.name, false, false, reply)),
        );
        return done;
      },
    ),
  ];
}

const countFields = ['messages', 'messages_ready', 'messages_unacknowledged', 'message_bytes'] as const;

/** Create one for each request. */
function sessionKind(context: Context, request: ApiRequest): Kind<QueueRecord, MqttSession> {
  const { admin, statistics } = context;
  const queues = queueKind(admin, statistics);
  const nameOf = ({ name }: QueueRecord) => clientIdOf(name)!;
  const describe = (queue: QueueRecord) => {
    const expires = (admin.metadata.effectiveArguments(queue.uid) ?? queue.arguments)['x-expires'];
    return {
      name: nameOf(queue),
      vhost: queue.vhost,
      queue: queue.name,
      expiry_seconds: typeof expires === 'number' ? expires / 1000 : null,
      subscription_count: bindingsOf(admin.metadata, queue).length,
    };
  };
  const describeAll = async (records: readonly QueueRecord[]) => {
    const [states, { rows }] = await Promise.all([
      queues.more!.describe(records),
      mqttConnections(context, request, records.map(nameOf)),
    ]);
    return records.map((queue, at): MqttSession => {
      const [declared, state] = [describe(queue), states[at]!];
      const connection = latestOf(rows, queue.vhost, declared.name);
      const hasConsumer = state.consumers === undefined ? null : state.consumers > 0;
      return {
        ...declared,
        ...Object.fromEntries(countFields.map((field) => [field, state[field]])),
        ...(connection === undefined ? { connected: hasConsumer } : { connected: true, connection }),
      };
    });
  };
  return {
    nameOf,
    isThere: queues.isThere!,
    describe,
    more: { fields: new Set([...countFields, 'connected', 'connection']), describe: describeAll },
    keysOf: async (column) => {
      if (column[0] === 'name') return nameOf;
      return queues.keysOf!(column[0] === 'connected' ? ['consumers'] : column);
    },
  };
}

async function describeClean(context: Context, request: ApiRequest, vhost: string, name: string): Promise<MqttSession> {
  const found = await mqttConnections(context, request, [name]);
  const latest = latestOf(found.rows, vhost, name);
  const connection = one({ ...found, rows: latest === undefined ? [] : [latest] }, 'MQTT session', name);
  return { name, vhost, queue: null, expiry_seconds: 0, connected: true, connection };
}

/** During a takeover a client id has two connections. */
const latestOf = (connections: readonly Connection[], vhost: string, clientId: string): Connection | undefined =>
  connections
    .filter((row) => row.user_provided_name === clientId && row.vhost === vhost)
    .sort((a, b) => b.connected_at - a.connected_at)[0];

/** Leaves out an imported binding if the client has subscribed to its filter again. */
function bindingsOf(metadata: MetadataView, { vhost, name }: QueueRecord): BindingRecord[] {
  const all = [...metadata.bindingsTo(vhost, 'queue', name)].filter(({ source }) => source === subscribersExchange);
  const { imported = [], own = [] } = Object.groupBy(all, (one) =>
    optionsOf(one.arguments).splitsDots ? 'imported' : 'own',
  );
  const repeated = new Set(imported.length === 0 ? [] : own.map(({ routingKey }) => withSplitDots(routingKey)));
  return [...imported.filter(({ routingKey }) => !repeated.has(routingKey)), ...own];
}

function describeSubscription({ routingKey, arguments: given }: BindingRecord): MqttSubscription[] {
  const filter = filterOf(routingKey);
  const { qos, noLocal, retainAsPublished, subscriptionId } = optionsOf(given);
  const options = {
    no_local: noLocal,
    retain_as_published: retainAsPublished,
    subscription_id: subscriptionId || null,
  };
  return [{ filter, qos, ...options, shared_queue: shareQueueOf(filter) }];
}
