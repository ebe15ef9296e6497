// Lists of the management API, for commands that print tables: the node sorts, filters and cuts them.

import type { Page } from '../../http-answers/index.ts';
import type { Api } from '../api.ts';
import type { Given } from '../command.ts';

export interface Wanted {
  /** The name of the column to sort by, as the command calls it. */
  readonly sort: string;
  readonly limit: number;
  /** Selects rows whose name contains this text. */
  readonly name?: string | undefined;
  readonly only?: string | undefined;
}

const rowsUsual = 100;
const rowsMax = 100_000;
const pageRows = 500;

export const wantedBy = (given: Given): Wanted => ({
  sort: given.text('sort') ?? 'name',
  limit: given.whole('limit', rowsUsual, 1, rowsMax),
  name: given.text('name'),
  only: given.text('only'),
});

/** `columns`: the API's columns, by the names that users sort by. Returns in `rest` how many rows were left out. */
export async function readRows<T>(
  api: Api,
  path: string,
  columns: Readonly<Record<string, string>>,
  { sort, limit, name, only }: Wanted,
): Promise<{ readonly rows: readonly T[]; readonly rest: number }> {
  const rows: T[] = [];
  for (let page = 1; ; page++) {
    const { items, filtered_count: count } = await api.read<Page<T>>(path, {
      page,
      page_size: Math.min(limit, pageRows),
      sort: columns[sort],
      sort_reverse: sort === 'name' ? undefined : 'true',
      name,
      only,
    });
    rows.push(...items);
    if (rows.length >= limit || rows.length >= count || items.length === 0)
      return { rows: rows.slice(0, limit), rest: Math.max(0, count - limit) };
  }
}
