// Federation: its links, its upstreams, and the dialog that adds one.

import type { FederationLink, Parameter } from '../../../../http-answers/index.ts';
import { button, define, deleteButton, keyOf, obstacleOf, passingStates, pauseButton, stateCell } from './bridges.ts';
import { ask, readTable } from './dialogs.ts';
import { count } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { PagedList } from './paged-list.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath, hasTag } from './requests.ts';
import { linkTo, type Route } from './router.ts';
import { type Column, Table } from './table.ts';
import { useVhosts, vhostField } from './vhosts.ts';

const component = 'federation-upstream';

const linkColumns = (showsVhost: boolean): readonly Column<FederationLink>[] => [
  {
    title: 'Destination',
    kind: 'name',
    sort: 'name',
    cell: ({ vhost, type, queue, exchange: name = queue! }) =>
      html`${type} <a href=${linkTo(`${type}s`, vhost, name)}>${visibleName(name)}</a>${showsVhost && html`<small>${vhost}</small>`}`,
  },
  {
    title: 'Upstream',
    kind: 'name w2',
    sort: 'upstream',
    cell: (link) => html`${link.upstream}<small>${link[`upstream_${link.type}`]} at ${link.uri}</small>`,
  },
  {
    title: 'State',
    kind: 'name',
    sort: 'state',
    cell: (link) => stateCell(passingStates[link.state], obstacleOf(link)),
  },
  { title: 'Forwarded', kind: 'n', sort: 'forwarded', cell: ({ forwarded }) => count(forwarded) },
];

const warning =
  'All links to this upstream will be closed. Warren will also delete the queues on the upstream broker that buffer messages for federated exchanges. If a link is currently disconnected, Warren cannot delete its queue, so that queue remains on the upstream broker and keeps growing.';
const upstreamColumns: readonly Column<Parameter>[] = [
  { title: 'Upstream', kind: 'name', cell: ({ vhost, name }) => html`${visibleName(name)}<small>${vhost}</small>` },
  {
    title: 'Definition',
    kind: 'name w2',
    cell: ({ value }) =>
      Object.entries(Object(value))
        .map(([field, one]) => `${field}: ${one}`)
        .join(', '),
  },
  {
    title: '',
    kind: 'n',
    cell: (row) =>
      html`${pauseButton(component, { ...row, paused: Object(row.value).paused === true }, 'small')} ${deleteButton(component, row, warning, 'small')}`,
  },
];

export function FederationPage({ route }: { route: Route }) {
  const vhosts = useVhosts();
  const chosen = route.query.getAll('vhost').slice(0, 1);
  const upstreams = useLive<Parameter[]>(hasTag('policymaker') ? apiPath('parameters', component, ...chosen) : null);
  return html`<${PagedList} route=${route} list="federation-links" title="Federation" filter="Filter by name" columns=${linkColumns} keyOf=${keyOf}
    buttons=${button('Add upstream…', () => add(chosen[0] ?? '/', vhosts))}
    empty="No federation links. To receive messages from another broker, add an upstream and set federation-upstream in the policy of a queue or exchange.">
    ${upstreams?.status === 200 && html`<div class="panel"><h2>Upstreams</h2><${Table} label="Upstreams" columns=${upstreamColumns} rows=${upstreams.body} keyOf=${keyOf} empty="No upstreams." /></div>`}<//>`;
}

function add(chosen: string, vhosts: readonly string[]): void {
  ask({
    title: 'Add upstream',
    text: 'Links to this upstream run with your permissions. An existing upstream with the same name will be replaced.',
    fields: [
      vhostField(chosen, vhosts),
      { name: 'name', label: 'Name' },
      { name: 'uri', label: 'URI', help: 'amqp://USER:PASSWORD@HOST/VHOST, or amqp:///VHOST for this cluster' },
      {
        name: 'more',
        label: 'Additional fields',
        optional: true,
        help: 'JSON, such as {"queue": "old-orders", "prefetch-count": 100}',
      },
    ],
    button: 'Add upstream',
    run: async ({ vhost = chosen, name = '', uri, more = '' }) => {
      await define(component, vhost, name, { uri, ...readTable(more, 'Additional fields') });
      return `Upstream ${name} added.`;
    },
  });
}
