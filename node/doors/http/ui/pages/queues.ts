// The page that lists all queues, with filters. Streams are in the list of topics.

import { useEffect } from 'preact/hooks';
import type { Page, Queue } from '../../../../http-answers/index.ts';
import { ask, readTable } from './dialogs.ts';
import { html } from './html.ts';
import { listingOf } from './listing.ts';
import { useLast, useLive } from './live.ts';
import { Pager, useSteadyRows } from './paged-list.ts';
import { queueColumns, rowFields, rowKey, toRow } from './queue-rows.ts';
import { apiPath, put } from './requests.ts';
import { go, linkTo, type Route, setQuery } from './router.ts';
import { Table } from './table.ts';
import { useVhosts, VhostChoice, vhostField } from './vhosts.ts';

/** Filters. `only`: the filter's name in the API. */
const choices: readonly (readonly [only: string | null, title: string])[] = [
  [null, 'All'],
  ['growing', 'Growing'],
  ['no-consumer', 'No consumers'],
  ['not-empty', 'Not empty'],
  ['unavailable', 'Unavailable'],
];

export function QueuesPage({ route: { query } }: { route: Route }) {
  const only = query.get('only');
  const more = { columns: rowFields, only: only === null || only === 'queue' ? 'queue' : `queue,${only}` };
  const longestFirst = { by: 'messages_ready', isReversed: true };
  const { name, vhost, page, sorting, path } = listingOf(query, 'queues', longestFirst, more);
  const answer = useLive<Page<Queue>>(path);
  const vhosts = useVhosts();
  const latest = answer?.status === 200 ? answer.body.items.map((queue) => toRow(queue, answer.at)) : null;
  const { rows, sortAgain } = useSteadyRows(path, latest, rowKey);
  const shown = useLast(answer?.status === 200 ? answer.body : null);

  useEffect(() => {
    // The list has become shorter, so this page no longer exists.
    if (answer?.status === 400 && page > 1) setQuery({ page: null });
  }, [answer?.status]);

  const showAll = () => setQuery({ name: null, vhost: null, only: null, page: null });
  const isAll = name === '' && vhost === null && only === null;
  const empty = html`${isAll ? 'No queues yet.' : 'No queues match the filter. '}
    ${!isAll && html`<button class="btn small" onClick=${showAll}>Show all</button>`}`;
  return html`<section data-page="queues">
    <div class="head"><h1>Queues</h1><button class="btn" onClick=${() => declareQueue(vhost ?? '/', vhosts)}>Create queue…</button></div>
    <div class="tools"><input type="search" placeholder="Filter by queue name (press /)" aria-label="Filter by queue name" value=${name}
        onInput=${(event: InputEvent) => setQuery({ name: (event.target as HTMLInputElement).value, page: null })} />
      <div class="seg" role="group" aria-label="Filter by state">${choices.map(
        ([choice, title]) =>
          html`<button aria-pressed=${choice === only} onClick=${() => setQuery({ only: choice, page: null })}>${title}</button>`,
      )}</div>
      <${VhostChoice} vhosts=${vhosts} chosen=${vhost} />
      ${sortAgain}</div>
    ${answer !== null && answer.status !== 200 && html`<p class="error" role="alert">${(answer.body as unknown as { reason?: string }).reason}</p>`}
    ${
      shown !== null &&
      html`<div class="panel"><${Table} label="Queues" columns=${queueColumns(vhosts.length > 1 && vhost === null)} rows=${rows} keyOf=${rowKey} sorting=${sorting} empty=${empty} />
      <${Pager} list=${shown} /></div>`
    }</section>`;
}

function declareQueue(vhost: string, vhosts: readonly string[]): void {
  ask({
    title: 'Create queue',
    fields: [
      vhostField(vhost, vhosts),
      { name: 'name', label: 'Name' },
      { name: 'type', label: 'Type', type: 'choice', choices: ['quorum', 'classic', 'jms', 'stream'], value: 'quorum' },
      {
        name: 'arguments',
        label: 'Arguments',
        type: 'area',
        optional: true,
        help: 'JSON, such as {"x-max-length": 1000, "x-dead-letter-exchange": "dlx"}',
      },
    ],
    button: 'Create queue',
    run: async (values) => {
      const declared = { 'x-queue-type': values.type, ...readTable(values.arguments ?? '', 'Arguments') };
      await put(apiPath('queues', values.vhost!, values.name!), { durable: true, arguments: declared });
      go(linkTo('queues', values.vhost!, values.name!));
      return `Queue ${values.name} created.`;
    },
  });
}
