// The sessions of MQTT's clients: the list of the lasting ones, and the page of one session.

import type { MqttSession, MqttSubscription } from '../../../../http-answers/index.ts';
import { closeConnection } from './connections.ts';
import { ask } from './dialogs.ts';
import { byteSize, count, dash, duration } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { PagedList } from './paged-list.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath, remove } from './requests.ts';
import { go, linkTo, type Route } from './router.ts';
import { type Column, Table } from './table.ts';

const list = 'mqtt-sessions';

function stateOf({ connected, connection }: MqttSession): string {
  if (connection !== undefined) return `Connected to ${connection.node}`;
  if (connected === null) return 'Unknown';
  return connected ? 'Connected' : 'Offline';
}

const expiryOf = ({ expiry_seconds: seconds }: MqttSession): string =>
  seconds === null ? 'never' : `after ${duration(seconds)} offline`;

const columns = (showsVhost: boolean): readonly Column<MqttSession>[] => [
  {
    title: 'Client ID',
    kind: 'name',
    sort: 'name',
    cell: ({ vhost, name }) =>
      html`<a href=${linkTo(list, vhost, name)}>${visibleName(name)}</a>${showsVhost && html`<small>${vhost}</small>`}`,
  },
  { title: 'State', sort: 'connected', cell: stateOf },
  { title: 'Address', kind: 'w3', cell: ({ connection }) => connection?.peer_host ?? dash },
  { title: 'Subscriptions', kind: 'n w2', sort: 'subscription_count', cell: (row) => count(row.subscription_count) },
  { title: 'Messages', kind: 'n', sort: 'messages', cell: ({ messages }) => count(messages) },
  { title: 'Size', kind: 'n w3', sort: 'message_bytes', cell: (row) => byteSize(row.message_bytes) },
  { title: 'Expires', kind: 'w2', cell: expiryOf },
];

export function MqttSessionsPage({ route }: { route: Route }) {
  const name = route.query.get('name') ?? '';
  const address = linkTo(list, route.query.get('vhost') ?? '/', name);
  const lookUp =
    name !== '' && html`<a class="btn" href=${address}>Look up this client ID (also finds clean sessions)</a>`;
  return html`<${PagedList} route=${route} list=${list} title="MQTT sessions" filter="Filter by client ID" columns=${columns}
    keyOf=${({ vhost, name }: MqttSession) => `${vhost}\n${name}`} buttons=${lookUp}
    empty="No persistent sessions. To find a client with a clean session, enter its full client ID." />`;
}

const optionsOf = (row: MqttSubscription): string =>
  [
    row.no_local && 'no local',
    row.retain_as_published && 'retain as published',
    row.subscription_id !== null && `identifier ${row.subscription_id}`,
  ]
    .filter(Boolean)
    .join(', ') || dash;

const subscriptionColumns = (vhost: string): readonly Column<MqttSubscription>[] => [
  {
    title: 'Topic filter',
    kind: 'name',
    cell: ({ filter, shared_queue: queue }) =>
      queue === null ? visibleName(filter) : html`<a href=${linkTo('queues', vhost, queue)}>${visibleName(filter)}</a>`,
  },
  { title: 'QoS', cell: ({ qos }) => qos },
  { title: 'Options', cell: optionsOf },
];

export function MqttSessionPage({ route: { names } }: { route: Route }) {
  const [vhost = '/', name = ''] = names;
  const path = apiPath(list, vhost, name);
  const answer = useLive<MqttSession>(path);
  const session = answer?.status === 200 ? answer.body : null;
  const connection = session?.connection;
  const head = html`<div><a href=${linkTo(list)}>MQTT sessions</a><div class="head"><h1>${visibleName(name)}</h1><div class="tools">
    ${connection !== undefined && html`<button class="btn" onClick=${() => closeConnection(connection)}>Close connection…</button>`}</div></div></div>`;
  if (session === null)
    return html`<section data-page="mqtt-session">${head}
      ${answer !== null && html`<p class="panel pad" role="alert">${(answer.body as { readonly reason?: string }).reason}</p>`}</section>`;
  return html`<section data-page="mqtt-session">${head}<${Facts} session=${session} />
    ${
      session.subscriptions !== undefined &&
      html`<div class="panel"><h2>Subscriptions</h2><${Table} label="Subscriptions" columns=${subscriptionColumns(vhost)} rows=${session.subscriptions}
        keyOf=${JSON.stringify} empty="No subscriptions." /></div>
      <div class="panel pad stack"><b>Danger zone</b><div class="tools"><button class="btn danger" onClick=${() => endSession(path, name)}>Delete session…</button></div></div>`
    }</section>`;
}

function Facts({ session }: { session: MqttSession }) {
  const { vhost, queue, connection: link } = session;
  return html`<div class="panel"><h2>Session</h2><dl class="kv"><dt>State</dt><dd>${stateOf(session)}</dd>
    ${
      link !== undefined &&
      html`<dt>Connection</dt><dd>${link.protocol} from ${link.peer_host}:${link.peer_port} as ${link.user}, connected for ${duration((Date.now() - link.connected_at) / 1000)}</dd>`
    }
    <dt>Virtual host</dt><dd>${vhost}</dd>
    ${
      queue === null
        ? html`<dt>Expires</dt><dd>on disconnect (clean session)</dd>`
        : html`<dt>Messages</dt><dd>${count(session.messages_ready)} ready, ${count(session.messages_unacknowledged)} unacked, ${byteSize(session.message_bytes)}</dd>
          <dt>Expires</dt><dd>${expiryOf(session)}</dd>
          <dt>Queue</dt><dd><a href=${linkTo('queues', vhost, queue)}>${visibleName(queue)}</a></dd>`
    }</dl></div>`;
}

function endSession(path: string, name: string): void {
  ask({
    title: `Delete the session of client ${visibleName(name)}?`,
    text: 'The subscriptions and queued messages of this session will be deleted, and the client will be disconnected. If the client reconnects, it starts a new session.',
    name,
    button: 'Delete session',
    isDanger: true,
    run: async () => {
      await remove(path);
      go(linkTo(list));
      return `Session ${name} deleted.`;
    },
  });
}
