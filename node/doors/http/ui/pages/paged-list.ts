// Lists that the API filters, sorts and cuts into pages.

import { useRef, useState } from 'preact/hooks';
import type { Page } from '../../../../http-answers/index.ts';
import { type Content, html } from './html.ts';
import { listingOf } from './listing.ts';
import { useLast, useLive } from './live.ts';
import { type Route, setQuery } from './router.ts';
import { type Column, Table } from './table.ts';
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
  /** Below the list. */
  readonly children?: Content;
}

export function PagedList<Row>({
  route: { query },
  list,
  title,
  filter,
  columns,
  keyOf,
  empty,
  buttons,
  children,
}: Props<Row>) {
  const { name, vhost, sorting, path } = listingOf(query, list);
  const live = useLive<Page<Row>>(path);
  const answer = useLast(live);
  const steady = useSteadyRows(path, live?.status === 200 ? live.body.items : null, keyOf);
  // Figures do not change the order of names.
  const isByName = sorting.by === 'name';
  const vhosts = useVhosts();
  const shown = answer?.status === 200 ? answer.body : null;
  return html`<section data-page=${list}>
    <div class="head"><h1>${title}</h1><div class="tools">${buttons}</div></div>
    <div class="tools"><input type="search" placeholder=${`${filter} (press /)`} aria-label=${filter} value=${name}
        onInput=${(event: InputEvent) => setQuery({ name: (event.target as HTMLInputElement).value, page: null })} />
      <${VhostChoice} vhosts=${vhosts} chosen=${vhost} />${!isByName && steady.sortAgain}</div>
    ${answer !== null && shown === null && html`<p class="panel pad" role="alert">${(answer.body as { reason?: string }).reason}</p>`}
    ${
      shown !== null &&
      html`<div class="panel"><${Table} label=${title} columns=${columns(vhosts.length > 1 && vhost === null)} rows=${isByName ? shown.items : steady.rows} keyOf=${keyOf} sorting=${sorting} empty=${name === '' ? empty : 'Nothing matches the filter.'} />
      <${Pager} list=${shown} /></div>`
    }${children}</section>`;
}

/**
 * Returns rows that keep their places while their figures change, and a button if their order is out of date. A row that no longer belongs to this page
 * keeps its last figures until the list is sorted again. A new `path` starts a new list. `latest` null: not loaded yet.
 */
export function useSteadyRows<Row>(path: string, latest: readonly Row[] | null, keyOf: (row: Row) => string) {
  const kept = useRef<{ path: string; rows: readonly Row[] }>({ path: '', rows: [] });
  const [, draw] = useState(0);
  if (latest === null) return { rows: kept.current.rows, sortAgain: null };
  const byKey = new Map(latest.map((row) => [keyOf(row), row]));
  const before = kept.current;
  const isNew = before.path !== path || before.rows.length !== latest.length;
  const rows = isNew ? latest : before.rows.map((row) => byKey.get(keyOf(row)) ?? row);
  kept.current = { path, rows };
  const isOutOfOrder = rows.some((row, index) => keyOf(row) !== keyOf(latest[index]!));
  const order = () => {
    kept.current = { path: '', rows: [] };
    draw((times) => times + 1);
  };
  const button = html`<button class="btn small" onClick=${order}>Refresh sort order</button>`;
  return { rows, sortAgain: isOutOfOrder ? button : null };
}

/** Shows which rows of a list are visible, and buttons for other pages. */
export function Pager({ list }: { list: Page<unknown> }) {
  const { page, page_count: pages, page_size: size, items, filtered_count: fitting, total_count: total } = list;
  const turn = (next: number) => setQuery({ page: next === 1 ? null : `${next}` });
  const first = (page - 1) * size + 1;
  const last = first + items.length - 1;
  const range = items.length === 0 ? '0' : `${first.toLocaleString('en')} to ${last.toLocaleString('en')}`;
  const shown = fitting === 0 ? 'No results' : `${range} of ${fitting.toLocaleString('en')}`;
  const all = fitting === total ? '' : ` (filtered from ${total.toLocaleString('en')})`;
  return html`<div class="pager"><span>${shown}${all}</span>
    ${
      pages > 1 &&
      html`<span class="tools">
      <button class="btn small" disabled=${page <= 1} onClick=${() => turn(page - 1)}>Previous</button>
      <button class="btn small" disabled=${page >= pages} onClick=${() => turn(page + 1)}>Next</button></span>`
    }</div>`;
}
