// Requests to the node that served this page: login and management API. Their addresses are relative, so that the UI also works below a path of a proxy.
//
// State owned: who is signed in.

import { Store } from './store.ts';

export interface Session {
  /** The cluster's name; null: this node does not know its cluster yet. */
  readonly cluster: string | null;
  readonly node: string | null;
  /** True if the node serves clients. */
  readonly ready: boolean;
  readonly reasons: readonly string[];
  readonly address: string;
  /** The name of the user; null: nobody is signed in. */
  readonly user: string | null;
  readonly tags: readonly string[];
  /** True if users may sign in at an OAuth 2 provider. */
  readonly provider: boolean;
  /** True if users may sign in with a name and a password. */
  readonly passwords: boolean;
  /** True if the node has the address of a schema registry. */
  readonly schemas: boolean;
}

/** The session of this page; null: not loaded yet. */
export const session = new Store<Session | null>(null);

export class RequestError extends Error {
  /** The HTTP status; 0: the node did not answer. */
  readonly status: number;

  constructor(status: number, reason: string) {
    super(reason);
    this.status = status;
  }
}

interface Options {
  readonly method?: string;
  /** A file is sent as it is: the node knows encodings that the browser would misread. Anything else is sent as JSON. */
  readonly body?: unknown;
  /** An automatic request, without an action of the user: it does not renew the login. */
  readonly isLive?: boolean;
}

/** Sends a request, and returns its answer; null: without a body. `path`: such as `api/queues`. Rejects with a `RequestError`. */
// biome-ignore lint/suspicious/noExplicitAny: the caller knows what the path answers.
export async function ask(path: string, { method = 'GET', body, isLive = false }: Options = {}): Promise<any> {
  const headers = { accept: 'application/json', 'x-warren-ui': isLive ? 'live' : 'user' };
  const sent = body === undefined ? {} : { body: body instanceof Blob ? body : JSON.stringify(body) };
  const response = await fetch(path.replace(/^\//, ''), { method, headers, ...sent }).catch(() => null);
  if (response === null) throw new RequestError(0, 'The node is not responding.');
  const text = await response.text().catch(() => '');
  const value = parse(text);
  if (response.ok) return value;
  const { error = '', reason = '', detail = reason } = (value ?? {}) as Readonly<Record<string, string | undefined>>;
  if (isSignedOut(response.status, error)) signedOut();
  throw new RequestError(response.status, detail || error || `The request failed with HTTP status ${response.status}.`);
}

/** True if the login has ended. RabbitMQ's API also uses status 401 for missing permissions, so the error decides. */
export const isSignedOut = (status: number, error: string): boolean =>
  status === 401 && error !== 'not_authorised' && error !== 'not-authorised';

export function signedOut(): void {
  if (session.value !== null) session.set({ ...session.value, user: null });
}

export const post = (path: string, body: unknown = {}) => ask(path, { method: 'POST', body });
export const put = (path: string, body: unknown = {}) => ask(path, { method: 'PUT', body });
export const remove = (path: string) => ask(path, { method: 'DELETE' });

/** Rejects if the object exists. A PUT would replace it, which nobody expects of "Add". `what`: such as "The user anna". */
export async function checkAbsent(path: string, what: string): Promise<void> {
  try {
    await ask(path);
  } catch (error) {
    if (error instanceof RequestError && error.status === 404) return;
    throw error;
  }
  throw new Error(`${what} already exists.`);
}

/** Builds a path of the API, and encodes each part of it. */
export const apiPath = (...names: readonly string[]): string => `/api/${names.map(encodeURIComponent).join('/')}`;

export async function loadSession(): Promise<void> {
  session.set(await ask('ui/session'));
}

export async function signIn(user: string, password: string): Promise<void> {
  session.set(await post('ui/session', { user, password }));
}

export async function signOut(): Promise<void> {
  await remove('ui/session');
  signedOut();
}

function parse(text: string): unknown {
  try {
    return text === '' ? null : JSON.parse(text);
  } catch {
    return null;
  }
}

/** True if the user has one of the tags, or is an administrator. Only for the page: the node checks permissions itself. */
export function hasTag(...tags: readonly string[]): boolean {
  const own = session.value?.tags ?? [];
  return own.includes('administrator') || tags.some((tag) => own.includes(tag));
}
