// Filter, order and page of a list: the address holds them, with the API's names, so a link shows others the same list.

import { apiPath } from './requests.ts';
import { setQuery } from './router.ts';
import type { Sorting } from './table.ts';

const pageSize = 50;

export interface Listing {
  readonly name: string;
  /** The chosen virtual host; null: all. */
  readonly vhost: string | null;
  readonly page: number;
  readonly sorting: Sorting;
  /** The API's path for this page of the list. */
  readonly path: string;
}

/** `order`: the order until the user chooses another one. `more`: further fields of the request. */
export function listingOf(
  query: URLSearchParams,
  list: string,
  order = { by: 'name', isReversed: false },
  more: Readonly<Record<string, string>> = {},
): Listing {
  const name = query.get('name') ?? '';
  const vhost = query.get('vhost');
  const by = query.get('sort') ?? order.by;
  const isReversed = (order.isReversed && !query.has('sort')) || query.get('sort_reverse') === 'true';
  const page = Math.max(1, Number(query.get('page')) || 1);
  const fields = { page: `${page}`, page_size: `${pageSize}`, name, sort: by, sort_reverse: `${isReversed}`, ...more };
  const path = `${vhost === null ? `/api/${list}` : apiPath(list, vhost)}?${new URLSearchParams(fields)}`;
  const change = (sort: string, reversed: boolean) =>
    setQuery({ sort, sort_reverse: reversed ? 'true' : null, page: null });
  return { name, vhost, page, sorting: { by, isReversed, change }, path };
}
