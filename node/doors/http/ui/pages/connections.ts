// The page of connections: lists the clients of all nodes with their traffic, and closes connections.

import { useEffect, useState } from 'preact/hooks';
import type { Connection } from '../../../../http-answers/index.ts';
import { ask } from './dialogs.ts';
import { remember, slopeOf } from './figures.ts';
import { byteSize, count, dash, duration, type Known } from './format.ts';
import { html } from './html.ts';
import { PagedList } from './paged-list.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath, remove } from './requests.ts';
import type { Route } from './router.ts';
import type { Column } from './table.ts';

/** Returns the name that a client gives itself, or else the name of the connection. */
function titleOf({ user_provided_name: own, client_properties: properties, name }: Connection): string {
  if (typeof own === 'string' && own !== '') return own;
  return typeof properties?.connection_name === 'string' ? properties.connection_name : name;
}

const addressOf = ({ peer_host: host, peer_port: port }: Connection): string => (host ? `${host}:${port ?? ''}` : dash);

/** Returns the recent traffic in bytes per second, from the values that this page has seen. Undefined: it has seen too few yet. */
const speedOf = ({ name, node }: Connection, way: string, bytes: Known<number>): number | undefined =>
  slopeOf(remember(`${way} ${node} ${name}`, Date.now(), bytes));

const speed = (value: number | undefined): string => (value === undefined ? dash : `${byteSize(Math.max(0, value))}/s`);

const isBlocked = ({ state }: Connection): boolean => state === 'blocked';

const columns = (showsVhost: boolean): readonly Column<Connection>[] => [
  {
    title: 'Client',
    kind: 'name',
    sort: 'user_provided_name',
    cell: (
      row,
    ) => html`<button class="link" title="Close…" onClick=${() => closeConnection(row)}>${visibleName(titleOf(row))}</button>${isBlocked(row) && html`<span class="tag warn">Blocked</span>`}
      <small class="sub">${addressOf(row)}</small>`,
  },
  { title: 'Address', kind: 'w3', sort: 'peer_host', cell: addressOf },
  { title: 'User', kind: 'w2', sort: 'user', cell: ({ user }) => user ?? dash },
  showsVhost
    ? { title: 'Virtual host', kind: 'w3', sort: 'vhost', cell: ({ vhost }) => vhost ?? dash }
    : { title: 'State', kind: 'w3', sort: 'state', cell: ({ state }) => state ?? dash },
  { title: 'Node', kind: 'w2', sort: 'node', cell: ({ node }) => node ?? dash },
  { title: 'In', kind: 'n', cell: (row) => speed(speedOf(row, 'in', row.recv_oct)) },
  {
    title: 'Out',
    kind: 'n w2',
    cell: (row) => speed(speedOf(row, 'out', row.send_oct)),
  },
  { title: 'Channels', kind: 'n w2', sort: 'channels', cell: ({ channels }) => count(channels) },
  {
    title: 'Connected for',
    kind: 'n w3',
    sort: 'connected_at',
    cell: ({ connected_at: at }) => (typeof at === 'number' ? duration((Date.now() - at) / 1000) : dash),
  },
  {
    title: '',
    kind: 'n w2',
    cell: (row) => html`<button class="btn small" onClick=${() => closeConnection(row)}>Close…</button>`,
  },
];

const drawMilliseconds = 2000;

export function ConnectionsPage({ route }: { route: Route }) {
  const [, draw] = useState(0);
  // An idle connection causes no update, but its speed must still fall to 0.
  useEffect(() => {
    const timer = setInterval(() => draw((times) => times + 1), drawMilliseconds);
    return () => clearInterval(timer);
  }, []);
  return html`<${PagedList} route=${route} list="connections" title="Connections" filter="Filter by connection name" columns=${columns}
    keyOf=${({ name, node }: Connection) => `${node} ${name}`} empty="No clients are connected." />`;
}

export function closeConnection(connection: Connection): void {
  const title = titleOf(connection);
  const { user } = connection;
  ask({
    title: `Close connection ${title}?`,
    text: `Unacked messages will be requeued. Most clients reconnect immediately${user ? `. To prevent a reconnect, first remove the permissions of user ${user}` : ''}.`,
    button: 'Close connection',
    isDanger: true,
    run: async () => {
      await remove(apiPath('connections', connection.name));
      return `Connection ${title} closed.`;
    },
  });
}
