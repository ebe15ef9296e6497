// Routes for connections, channels and consumers of all nodes. Each node is asked for its own (`client-answers.ts`), all at once, page by page.
//
// The header `x-missing-nodes` names the nodes that did not answer, so that clients can recognise a partial list.

import { crc32 } from 'node:zlib';
import type { Tag } from '../../../access/operations.ts';
import { hasTag } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import { Channel, Connection, Consumer } from '../../../http-answers/index.ts';
import { columnOf, readColumns } from '../../http-kit/columns.ts';
import type * as f from '../../http-kit/fields.ts';
import { type Kind, type ListQuery, list, listing } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import type { Description } from '../../http-kit/values.ts';
import {
  closeQuestion,
  isMqtt,
  listQuestion,
  type Page,
  type PageRequest,
  type Place,
  type Selection,
} from './client-answers.ts';
import type { ClientList, ClientRows } from './client-rows.ts';
import type { Context } from './context.ts';

const missingHeader = 'x-missing-nodes';
const reasonDefault = 'Closed via management plugin';

/** The fields that lists are searched by: the name of connections and channels, the tag of consumers. */
const names: readonly (readonly [string])[] = [['name'], ['consumer_tag']];
const nameOfRow = ({ name, consumer_tag: tag }: Description) => `${name ?? tag}`;

/** A request for one of the lists. */
type Wanted<List extends ClientList> = PageRequest & { readonly list: List };

const partialList = <Row extends f.Schema>(about: string, row: Row) => ({
  ...listing(about, row),
  answerHeaders: { [missingHeader]: 'The nodes that did not respond. Present only if the list is incomplete.' },
});
const closing = (about: string) => ({
  about,
  headers: { 'x-reason': 'The reason for closing, which is sent to the client.' },
  answers: whenDone,
});

interface Found<Row> {
  readonly rows: readonly Row[];
  /** The nodes that did not answer, such as `n2 (slow), n3 (older)`; empty: all nodes have answered. */
  readonly missing: string;
  /** A node that did not answer may have the wanted rows. */
  readonly isPartial: boolean;
}

export function clientRoutes(context: Context): Route[] {
  const listed = <List extends ClientList>(request: ApiRequest<ListQuery>, wanted: Wanted<List>) =>
    listAll(context, request, mayDoAll('monitoring', request) ? wanted : { ...wanted, user: request.principal.user });
  /** Throws if there is no such connection, or the user may not see it. */
  const connectionNamed = async (request: ApiRequest, connection: string, tag: Tag = 'monitoring') =>
    ownOr(tag, request, one(await find(context, { list: 'connections', connection }), 'connection', connection));
  return [
    route('GET', 'connections', partialList('Lists the client connections on all nodes.', Connection), (request) =>
      listed(request, { list: 'connections' }),
    ),
    route(
      'GET',
      'connections/:connection',
      { about: 'Returns a connection.', answers: { 200: Connection } },
      async (request, { connection }) => ok(await connectionNamed(request, connection)),
    ),
    route('DELETE', 'connections/:connection', closing('Closes a connection.'), async (request, { connection }) => {
      await connectionNamed(request, connection, 'administrator');
      return close(context, { connection }, request);
    }),
    route(
      'GET',
      'connections/username/:user',
      partialList("Lists a user's connections.", Connection),
      (request, { user }) => {
        ownOr('monitoring', request, { user });
        return listed(request, { list: 'connections', user });
      },
    ),
    route(
      'DELETE',
      'connections/username/:user',
      closing("Closes all of a user's connections."),
      (request, { user }) => {
        ownOr('administrator', request, { user });
        return close(context, { user }, request);
      },
    ),
    route(
      'GET',
      'connections/:connection/channels',
      partialList("Lists a connection's channels.", Channel),
      async (request, { connection }) => {
        await connectionNamed(request, connection);
        return listed(request, { list: 'channels', connection });
      },
    ),
    route(
      'GET',
      'vhosts/:vhost/connections',
      partialList('Lists the connections to a virtual host.', Connection),
      (request, { vhost }) => listed(request, { list: 'connections', vhost: context.admin.vhost(vhost) }),
    ),
    route('GET', 'channels', partialList('Lists the channels of all connections.', Channel), (request) =>
      listed(request, { list: 'channels' }),
    ),
    route(
      'GET',
      'channels/:channel',
      { about: 'Returns a channel and its consumers.', answers: { 200: Channel } },
      async (request, { channel }) => {
        const connection = channel.replace(/ \(\d+\)$/, '');
        const found = await find(context, { list: 'channels', connection });
        const rows = found.rows.filter(({ name }) => name === channel);
        const row = ownOr('monitoring', request, one({ ...found, rows }, 'channel', channel));
        const consumers = await find(context, { list: 'consumers', connection });
        const its = consumers.rows.filter((consumer) => consumer.channel_details.name === channel);
        return ok({ ...row, consumer_details: its });
      },
    ),
    route(
      'GET',
      'vhosts/:vhost/channels',
      partialList('Lists the channels in a virtual host.', Channel),
      (request, { vhost }) => listed(request, { list: 'channels', vhost: context.admin.vhost(vhost) }),
    ),
    route('GET', 'consumers', partialList('Lists the consumers of all queues.', Consumer), (request) =>
      listed(request, { list: 'consumers' }),
    ),
    route(
      'GET',
      'consumers/:vhost',
      partialList('Lists the consumers in a virtual host.', Consumer),
      (request, { vhost }) => listed(request, { list: 'consumers', vhost: context.admin.vhost(vhost) }),
    ),
  ];
}

/** Users see and close their own connections. For those of other users they need a tag, as in RabbitMQ. */
const mayDoAll = (tag: Tag, { principal }: ApiRequest): boolean => principal.uid === null || hasTag(principal, tag);

/** Throws unless the row belongs to the user, or the user has this tag. */
function ownOr<Row extends { readonly user: string }>(tag: Tag, request: ApiRequest, row: Row): Row {
  const { user } = request.principal;
  if (row.user === user || mayDoAll(tag, request)) return row;
  throw new BrokerError('not-authorised', `user '${user}' needs the tag ${tag} to access other users' connections`);
}

async function listAll<List extends ClientList>(
  context: Context,
  { query }: ApiRequest<ListQuery>,
  wanted: Wanted<List>,
) {
  const { options, turns } = context;
  const columns = readColumns(query.columns ?? null, options.columnsMax);
  const { sort = '' } = query;
  // Requests only the needed fields from other nodes: lists may be long.
  const fields =
    columns === null ? {} : { fields: [...new Set([...columns, columnOf(sort), ...names].map(([first]) => first!))] };
  const { rows, missing } = await find<List>(context, { ...wanted, ...fields });
  const kind: Kind<ClientRows[List], ClientRows[List]> = { nameOf: nameOfRow, describe: (row) => row };
  const body = await list(rows, kind, query, options, turns);
  return missing === '' ? ok(body) : { ...ok(body), headers: { [missingHeader]: missing } };
}

/** Finds the consumers of a queue on all nodes that answer. */
export const consumersOf = async (context: Context, vhost: string, queue: string): Promise<readonly Consumer[]> =>
  (await find(context, { list: 'consumers', vhost, queue })).rows;

/** An older node answers with all its consumers in the virtual host. */
export const consumersOfTopic = async (context: Context, vhost: string, topic: string): Promise<readonly Consumer[]> =>
  (await find(context, { list: 'consumers', vhost, topic })).rows;

/** Finds the MQTT connections with up to 300 client ids, as far as the user may see them. The rows may include other client ids. */
export async function mqttConnections(
  context: Context,
  request: ApiRequest,
  clientIds: readonly string[],
): Promise<Found<Connection>> {
  const own = mayDoAll('monitoring', request) ? {} : { user: request.principal.user };
  const found = await find(context, { list: 'connections', clientIdSums: clientIds.map((id) => crc32(id)), ...own });
  return { ...found, rows: found.rows.filter(isMqtt) };
}

/** Returns the rows of all nodes, by node and then in the order in which clients connected. */
async function find<List extends ClientList>(
  { admin, turns }: Context,
  wanted: Wanted<List>,
): Promise<Found<ClientRows[List]>> {
  const first = await admin.ask(listQuestion, wanted);
  const missing = [...first.missing];
  const lists = await Promise.all(
    first.answers.map(async ({ node, value }) => {
      const rows: ClientRows[List][] = [];
      const take = (page: unknown): Place | undefined => {
        const { rows: some, next } = page as Page;
        for (const row of some) rows.push(row as ClientRows[List]);
        return next;
      };
      for (let after = take(value); after !== undefined;) {
        if (turns.isOver) await turns.next();
        const { answers, missing: gone } = await admin.ask(listQuestion, { ...wanted, after }, { nodes: [node] });
        missing.push(...gone);
        after = answers.length === 0 ? undefined : take(answers[0]!.value);
      }
      return rows;
    }),
  );
  return { rows: lists.flat(), ...describeMissing(admin.status().nodes, missing) };
}

function describeMissing(
  nodes: readonly { readonly node: number; readonly name: string }[],
  missing: readonly { readonly node: number; readonly reason: string }[],
): Pick<Found<never>, 'missing' | 'isPartial'> {
  const nameOf = (number: number) => nodes.find(({ node }) => node === number)?.name ?? `node ${number}`;
  return {
    missing: missing.map(({ node, reason }) => `${nameOf(node)} (${reason})`).join(', '),
    // The connections of an unreachable node have ended or will end soon, so they are not missing.
    isPartial: missing.some(({ reason }) => reason !== 'unreachable'),
  };
}

/** Returns the row that was found. Throws if there is none. */
export function one<Row>({ rows, missing, isPartial }: Found<Row>, what: string, name: string): Row {
  const [found] = rows;
  if (found !== undefined) return found;
  const rest = missing === '' ? '' : `; no response from ${missing}`;
  throw new BrokerError(isPartial ? 'unavailable' : 'not-found', `no ${what} '${name}'${rest}`);
}

/** Clients that disconnected in between count as closed. */
async function close({ admin }: Context, selection: Selection, request: ApiRequest) {
  const reason = request.header('x-reason') ?? reasonDefault;
  const { missing } = await admin.ask(closeQuestion, { ...selection, reason });
  const open = describeMissing(admin.status().nodes, missing);
  if (!open.isPartial) return done;
  throw new BrokerError('unavailable', `connections may still be open on nodes that did not respond: ${open.missing}`);
}
