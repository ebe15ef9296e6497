// The address of the browser determines the view: the page, its object, and how lists are filtered and sorted.

import { type Route, readRoute, splitAt } from './address.ts';
import { Store } from './store.ts';

export { linkTo, type Route } from './address.ts';

export const route = new Store<Route>(readRoute(location.hash));
addEventListener('hashchange', () => route.set(readRoute(location.hash)));

/** Changes fields in the address; null removes a field. Adds no entry to the browser's history. */
export function setQuery(changes: Readonly<Record<string, string | null>>): void {
  const { query } = readRoute(location.hash);
  for (const [name, value] of Object.entries(changes)) {
    if (value === null || value === '') query.delete(name);
    else query.set(name, value);
  }
  const [path] = splitAt(location.hash || '#/', '?');
  history.replaceState(null, '', query.size === 0 ? path : `${path}?${query}`);
  route.set(readRoute(location.hash));
}

export const go = (hash: string): void => {
  location.hash = hash;
};
