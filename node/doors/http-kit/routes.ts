// Declares and finds routes. `access/operations.ts` says who may call them. Pure.
//
//   route('GET', 'queues/:vhost/:queue', 'one queue', (request, { vhost, queue }) => …)

import { type Access, accessOf } from '../../access/operations.ts';
import type { ApiRequest } from './requests.ts';

/** `body` omitted: an answer without a body. A `Buffer` is sent as it is; everything else as JSON. */
export interface Answer {
  readonly status: number;
  readonly body?: unknown;
  readonly location?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Why operations of the request have failed, if its body lists their outcomes. */
  readonly errors?: readonly unknown[];
}

export const ok = (body: unknown): Answer => ({ status: 200, body });
export const created: Answer = { status: 201 };
export const done: Answer = { status: 204 };

/** The words of a pattern that begin with a colon. */
type NamesIn<Pattern extends string> = Pattern extends `${infer First}/${infer Rest}`
  ? NamesIn<First> | NamesIn<Rest>
  : Pattern extends `:${infer Name}`
    ? Name
    : never;

export type Method = 'GET' | 'PUT' | 'POST' | 'DELETE';

export interface Route {
  readonly method: Method;
  readonly words: readonly string[];
  /** Description for the manual, in Markdown. */
  readonly about: string;
  /** The route's row in the table of rights. */
  readonly access: Access;
  readonly handle: (request: ApiRequest, names: never) => Answer | Promise<Answer>;
}

export function route<Pattern extends string>(
  method: Method,
  pattern: Pattern,
  about: string,
  handle: (request: ApiRequest, names: Readonly<Record<NamesIn<Pattern>, string>>) => Answer | Promise<Answer>,
): Route {
  return {
    method,
    words: pattern.split('/'),
    about,
    handle,
    access: accessOf(`${method} ${pattern}`, 'api', 'messages'),
  };
}

/** Returns the parts of the path where the route has names; null: the path belongs to another route. */
export function namesOf({ words }: Route, path: readonly string[]): Readonly<Record<string, string>> | null {
  if (words.length !== path.length) return null;
  for (let i = 0; i < words.length; i++) if (words[i] !== path[i] && !words[i]!.startsWith(':')) return null;
  const names: Record<string, string> = Object.create(null);
  for (let i = 0; i < words.length; i++) if (words[i]!.startsWith(':')) names[words[i]!.slice(1)] = path[i]!;
  return names;
}

/** The default exchange has no name, and RabbitMQ's own tools leave it out: `POST /api/exchanges/%2F//publish`. */
const mayBeEmpty = ['exchange', 'source'];

/** Returns the first name that is empty by mistake, as an unset variable of a script leaves it; null: none. */
export const emptyName = (names: Readonly<Record<string, string>>): string | null =>
  Object.keys(names).find((name) => names[name] === '' && !mayBeEmpty.includes(name)) ?? null;

/** Finds the routes of a path by its first word, which is never a name, and its length. */
export class RouteTable {
  readonly #routes = new Map<string, Route[]>();

  constructor(routes: readonly Route[]) {
    for (const route of routes) {
      const key = keyOf(route.words);
      const known = this.#routes.get(key);
      if (known === undefined) this.#routes.set(key, [route]);
      else known.push(route);
    }
  }

  /** Returns all routes of the path, whatever their method, with the path's names. */
  find(path: readonly string[]): { readonly route: Route; readonly names: Readonly<Record<string, string>> }[] {
    const found = [];
    for (const route of this.#routes.get(keyOf(path)) ?? []) {
      const names = namesOf(route, path);
      if (names !== null) found.push({ route, names });
    }
    return found;
  }
}

const keyOf = (words: readonly string[]): string => `${words.length} ${words[0]}`;
