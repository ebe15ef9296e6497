// Describes and finds routes. `access/operations.ts` says who may call them. Pure.
//
//   route('PUT', 'things/:name', { about: 'makes a thing', body: f.object({ size: f.wholeNumber(1) }), answers: { 201: null } }, handler)
//
// The description checks the request, gives the handler its types, and becomes the route's entry in `/api/openapi` and in the manual.

import { type Access, accessOf } from '../../access/operations.ts';
import type { Shape } from '../../http-answers/parts.ts';
import { check, type Fields, type Output, type Schema, type Values } from './fields.ts';
import type { Rows } from './lists.ts';
import type { LongText } from './long-text.ts';
import { checkExact, queryReader } from './query.ts';
import type { ApiRequest, RawRequest } from './requests.ts';

/** `body` omitted: an answer without a body. A `Buffer` is sent as it is; everything else as JSON. */
export interface Answer {
  readonly status: number;
  readonly body?: unknown;
  readonly location?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Why operations of the request have failed, if its body lists their outcomes. */
  readonly errors?: readonly unknown[];
}

export const ok = <const Body>(body: Body) => ({ status: 200, body }) as const;
export const created = { status: 201 } as const;
export const done = { status: 204 } as const;

/** The answers of a route that answers `done`, and of one that answers `created` if the thing is new. */
export const whenDone = { 204: null };
export const whenSet = { 201: null, 204: null };

/** Descriptions by name. All of them are Markdown. */
type Explained = Readonly<Record<string, string>>;

export interface RouteDescription {
  readonly about: string;
  /** Names in the path that do not explain themselves. */
  readonly names?: Explained;
  readonly query?: Fields;
  /** Unknown and repeated parameters are refused. */
  readonly isQueryExact?: boolean;
  readonly headers?: Explained;
  /** The JSON that `request.body()` checks. */
  readonly body?: Schema;
  /** What errors call the body: `queue` gives "queue.durable must be true or false". */
  readonly bodyName?: string;
  /** For a handler that reads the body in another way, and checks it itself: its schemas by content type. Null: any bytes. */
  readonly content?: Readonly<Record<string, Schema | null>>;
  /** The JSON of each status; null: no body. `default`: of errors, if it is more than a `Problem`. */
  readonly answers: { readonly [status: number]: Schema | null; readonly default?: Schema };
  /**
   * Parameters that give the answer another form, and the answer with status 200 without them. `/api/openapi` has only that one, and names them in words:
   * generated clients have one type for an answer.
   */
  readonly otherForms?: { readonly parameters: readonly string[]; readonly plain: Schema };
  /** The content type of an answer with status 200 that is no JSON. */
  readonly otherType?: string;
  readonly answerHeaders?: Explained;
}

/** An answer as its handler makes it: long lists and texts may be made while they are written. */
export type Unwritten<T> = T extends readonly (infer Row)[]
  ? readonly Unwritten<Row>[] | Rows<Unwritten<Row>>
  : T extends object
    ? { readonly [Name in keyof T]: Name extends 'payload' ? T[Name] | LongText : Unwritten<T[Name]> }
    : T;

/** The request that the handler of a route gets. */
type RequestOf<Of extends RouteDescription> = ApiRequest<
  Of extends { readonly query: infer Query extends Fields } ? Values<Query> : unknown,
  Of extends { readonly body: infer Body extends Schema } ? Output<Body> : unknown
>;

/** What the handler of a route may answer. */
type AnswerOf<Of extends RouteDescription> = Omit<Answer, 'status' | 'body'> &
  (
    | { [Status in keyof Of['answers']]: WithStatus<Status, Of['answers'][Status]> }[keyof Of['answers']]
    | (Of extends { readonly otherType: string } ? { readonly status: 200; readonly body: Buffer } : never)
  );
type WithStatus<Status, Body> = { readonly status: Status extends number ? Status : number } & (Body extends Schema
  ? { readonly body: Unwritten<Shape<Body>> }
  : { readonly body?: never });

/** The words of a pattern that begin with a colon. */
type NamesIn<Pattern extends string> = Pattern extends `${infer First}/${infer Rest}`
  ? NamesIn<First> | NamesIn<Rest>
  : Pattern extends `:${infer Name}`
    ? Name
    : never;

export type Method = 'GET' | 'PUT' | 'POST' | 'DELETE';

export interface DescribedRoute {
  readonly method: Method;
  /** The whole path, such as `/api/queues/:vhost`. */
  readonly path: string;
  readonly description: RouteDescription;
  /** The route's row in the table of rights. */
  readonly access: Access;
}

/** A route below /api/. */
export interface Route extends DescribedRoute {
  readonly words: readonly string[];
  readonly handle: (request: RawRequest, names: never) => Answer | Promise<Answer>;
}

export function route<Pattern extends string, Of extends RouteDescription>(
  method: Method,
  pattern: Pattern,
  description: Of,
  handle: NoInfer<
    (request: RequestOf<Of>, names: Readonly<Record<NamesIn<Pattern>, string>>) => AnswerOf<Of> | Promise<AnswerOf<Of>>
  >,
): Route {
  const { query = {}, isQueryExact = false, body, bodyName } = description;
  const readQuery = queryReader(query);
  return {
    method,
    path: `/api/${pattern}`,
    words: pattern.split('/'),
    description,
    access: accessOf(`${method} ${pattern}`, 'api', 'messages'),
    handle(raw, names) {
      if (isQueryExact) checkExact(query, raw.query);
      const readBody = body === undefined ? raw.body : async () => check(body, await raw.body(), bodyName);
      return handle({ ...raw, query: readQuery(raw.query), body: readBody } as RequestOf<Of>, names);
    },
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
