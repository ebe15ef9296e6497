// Lists that the API filters, sorts and cuts into pages.

import type { Content } from './html.ts';
import { html } from './html.ts';
import { listingOf } from './listing.ts';
import { useLive } from './live.ts';
import { type Route, setQuery } from './router.ts';
import { type Column, Table } from './table.ts';
import type { Page } from './types.ts';
import { useVhosts, VhostChoice } from './vhosts.ts';

interface Props<Row> {
  readonly route: Route;
  /** The list's name in the API, such as `exchanges`. */
  readonly list: string;
  readonly title: string;
  readonly filter: string;
  readonly columns: (showsVhost: boolean) => readonly Column<Row>[];
  readonly keyOf: (row: Row) => string;
  readonly empty: string;
  /** Buttons to the right of the title. */
  readonly buttons?: Content;
}

export function PagedList<Row>({ route: { query }, list, title, filter, columns, keyOf, empty, buttons }: Props<Row>) {
  const { name, vhost, sorting, path } = listingOf(query, list);
  const answer = useLive<Page<Row>>(path);
  const vhosts = useVhosts();
  const shown = answer?.status === 200 ? answer.body : null;
  return html`<section data-page=${list}>
    <div class="head"><h1>${title}</h1><div class="tools">${buttons}</div></div>
    <div class="tools"><input type="search" placeholder=${`${filter}  ( / )`} aria-label=${filter} value=${name}
        onInput=${(event: InputEvent) => setQuery({ name: (event.target as HTMLInputElement).value, page: null })} />
      <${VhostChoice} vhosts=${vhosts} chosen=${vhost} /></div>
    ${answer !== null && shown === null && html`<p class="panel pad" role="alert">${(answer.body as { reason?: string }).reason}</p>`}
    ${
      shown !== null &&
      html`<div class="panel"><${Table} label=${title} columns=${columns(vhosts.length > 1 && vhost === null)} rows=${shown.items} keyOf=${keyOf} sorting=${sorting} empty=${name === '' ? empty : 'Nothing matches the filter.'} />
      <${Pager} list=${shown} /></div>`
    }</section>`;
}

/** Shows which rows of a list are visible, and buttons for other pages. */
export function Pager({ list }: { list: Page<unknown> }) {
  const { page, page_count: pages, page_size: size, items, filtered_count: fitting, total_count: total } = list;
  const turn = (next: number) => setQuery({ page: next === 1 ? null : `${next}` });
  const first = (page - 1) * size + 1;
  const last = first + items.length - 1;
  const range = items.length === 0 ? 'none' : `${first.toLocaleString('en')} to ${last.toLocaleString('en')}`;
  const all = fitting === total ? '' : `, ${total.toLocaleString('en')} in all`;
  return html`<div class="pager"><span>${range} of ${fitting.toLocaleString('en')}${all}</span>
    ${
      pages > 1 &&
      html`<span class="tools">
      <button class="btn small" disabled=${page <= 1} onClick=${() => turn(page - 1)}>Previous</button>
      <button class="btn small" disabled=${page >= pages} onClick=${() => turn(page + 1)}>Next</button></span>`
    }</div>`;
}
