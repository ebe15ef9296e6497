// The page that lists all exchanges.

import type { Exchange } from '../../../../http-answers/index.ts';
import { ask, readTable } from './dialogs.ts';
import { exchangeRate } from './figures.ts';
import { rate } from './format.ts';
import { html } from './html.ts';
import { PagedList } from './paged-list.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath, put } from './requests.ts';
import { go, linkTo, type Route } from './router.ts';
import type { Column } from './table.ts';
import { useVhosts, vhostField } from './vhosts.ts';

const columns = (showsVhost: boolean): readonly Column<Exchange>[] => [
  {
    title: 'Exchange',
    kind: 'name',
    sort: 'name',
    cell: ({ vhost, name }) =>
      html`<a href=${linkTo('exchanges', vhost, name || 'amq.default')}>${name === '' ? '(default exchange)' : visibleName(name)}</a>${showsVhost && html`<small>${vhost}</small>`}`,
  },
  {
    title: 'Type',
    sort: 'type',
    cell: ({ type, vhost, topic }) =>
      topic === undefined ? type : html`${type}, routes to a <a href=${linkTo('topics', vhost, topic)}>topic</a>`,
  },
  { title: 'In/s', kind: 'n', cell: (exchange) => rate(exchangeRate(exchange, 'publish_in')) },
  { title: 'Out/s', kind: 'n', cell: (exchange) => rate(exchangeRate(exchange, 'publish_out')) },
  {
    title: 'Features',
    kind: 'w2 muted',
    cell: ({ durable, auto_delete: isTemporary, internal }) =>
      [!durable && 'non-durable', isTemporary && 'auto-delete', internal && 'internal'].filter(Boolean).join(', '),
  },
];

export function ExchangesPage({ route }: { route: Route }) {
  const vhosts = useVhosts();
  const vhost = route.query.get('vhost') ?? '/';
  const button = html`<button class="btn" onClick=${() => declareExchange(vhost, vhosts)}>Create exchange…</button>`;
  return html`<${PagedList} route=${route} list="exchanges" title="Exchanges" filter="Filter by exchange name" columns=${columns}
    keyOf=${({ vhost, name }: Exchange) => `${vhost}\n${name}`} empty="No exchanges." buttons=${button} />`;
}

function declareExchange(vhost: string, vhosts: readonly string[]): void {
  ask({
    title: 'Create exchange',
    fields: [
      vhostField(vhost, vhosts),
      { name: 'name', label: 'Name' },
      {
        name: 'type',
        label: 'Type',
        type: 'choice',
        choices: ['topic', 'direct', 'fanout', 'headers'],
        value: 'topic',
      },
      {
        name: 'arguments',
        label: 'Arguments',
        type: 'area',
        optional: true,
        help: 'JSON, such as {"alternate-exchange": "unrouted"}',
      },
    ],
    button: 'Create exchange',
    run: async ({ vhost: of = '/', name = '', type, arguments: table = '' }) => {
      await put(apiPath('exchanges', of, name), { type, durable: true, arguments: readTable(table, 'Arguments') });
      go(linkTo('exchanges', of, name));
      return `Exchange ${name} created.`;
    },
  });
}
