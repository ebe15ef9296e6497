// The routes of the web UI on the HTTP port: its page and files, signing in and out, and live figures. Its pages use the management API for everything else.
//
//   GET /                    the page
//   GET /ui/HASH/FILE        its files
//   GET|POST|DELETE /ui/session    who is signed in and where; sign in; sign out
//   GET /ui/provider         sign in at the OAuth 2 provider (`provider-login.ts`), and the way back
//   GET /ui/live?path=…      event stream of what these paths of the API answer
//
// State owned: the live streams.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { accessOf } from '../../../access/operations.ts';
import { mayDo, tagRefusal } from '../../../access/roles.ts';
import { callbackPath } from '../../../access/tokens/provider-login.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Principal } from '../../../broker/api.ts';
import type { Health } from '../../../observe/health.ts';
import { receive } from '../../http-kit/body.ts';
import { senderOf } from '../../http-kit/origin.ts';
import type { Management } from '../management.ts';
import type { Session } from '../sessions.ts';
import { type Asset, assets } from './assets.ts';
import { Live, type LiveOptions, pathsMax } from './live.ts';

export interface UiOptions extends LiveOptions {
  /** Longest answer within a stream, in characters. */
  readonly answerLengthMax: number;
  /** A password may be a token of this size. */
  readonly tokenBytesMax: number;
  readonly hasSchemaRegistry: boolean;
}

export interface UiSources {
  /** The management API; null while clients are not served. */
  management(): Management | null;
  health(): Health;
  /** The answer of `GET /cluster`; null: there is no cluster yet. */
  /** The cluster by nodes; null while there is none. */
  view(): Promise<object | null>;
  failed(path: string, error: unknown): void;
}

const signOutMilliseconds = 3_000;
const credentialsBytesMax = 4096;
/** The permission that a user needs for the web UI. */
const watching = accessOf('GET /ui/live', 'http');
/** The paths that streams may watch. */
const livePath =
  /^\/(cluster|api\/parameters\/federation-upstream(\/[^/?]+)?|api\/(overview|findings|nodes|queues|topics|exchanges|bindings|connections|channels|consumers|consumer-groups|transactions|mqtt-sessions|pushes|shovels|federation-links|vhosts)([/?].*)?)$/;

export class Ui {
  readonly #options: UiOptions;
  readonly #sources: UiSources;
  readonly #live: Live;

  constructor(options: UiOptions, sources: UiSources) {
    this.#options = options;
    this.#sources = sources;
    this.#live = new Live(options, {
      read: (principal, path) => this.#read(principal, path),
      audienceOf: (principal, path) =>
        path === '/cluster' ? '' : (sources.management()?.audienceOf(principal, path) ?? `user ${principal.user}`),
      failed: sources.failed,
    });
  }

  /** True if the request is for the UI. */
  isFor({ headers }: IncomingMessage, path: string): boolean {
    return (
      path.startsWith('/ui/') ||
      path === callbackPath ||
      (path === '/' && headers.accept?.includes('text/html') === true)
    );
  }

  async answer(request: IncomingMessage, response: ServerResponse, path: string, query: string): Promise<void> {
    const { method } = request;
    const isRead = method === 'GET' || method === 'HEAD';
    const file = path === '/' ? assets().page : assets().files.get(path.slice('/ui/'.length));
    if (file !== undefined && isRead) return sendAsset(request, response, file);
    try {
      if (path === '/ui/live' && isRead) this.#open(request, response, new URLSearchParams(query));
      else if (path === '/ui/provider' && isRead)
        await this.#beginAtProvider(request, response, new URLSearchParams(query));
      else if (path === callbackPath && isRead)
        await this.#finishAtProvider(request, response, new URLSearchParams(query));
      else if (path !== '/ui/session') throw new BrokerError('not-found', `the web UI has no page or file ${path}`);
      else if (isRead) reply(response, 200, await this.#describe(request, this.#sessionOf(request)));
      else if (method === 'POST') await this.#signIn(request, response);
      else if (method === 'DELETE') await this.#signOut(request, response);
      else reply(response, 405, { error: 'method_not_allowed', reason: 'only GET, POST, DELETE' });
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      if (!request.complete) response.setHeader('connection', 'close');
      // A person reads these.
      if (path === callbackPath || path === '/ui/provider') return replyPage(response, error, path);
      reply(response, error.httpStatus, { error: error.code, reason: error.detail });
    }
  }

  #sessionOf(request: IncomingMessage): Session | null {
    return this.#sources.management()?.authentication.session(request) ?? null;
  }

  /** Returns the data that the login page and the frame around all pages show. */
  async #describe({ socket }: IncomingMessage, session: Session | null): Promise<object> {
    const status = ((await this.#sources.view()) ?? {}) as { readonly clusterName?: string; readonly name?: string };
    const { status: health, reasons } = this.#sources.health();
    return {
      cluster: status.clusterName ?? null,
      node: status.name ?? null,
      ready: health === 'ok' && this.#sources.management() !== null,
      reasons,
      address: `${socket.localAddress}:${socket.localPort}`,
      user: session?.principal.user ?? null,
      tags: session?.principal.tags ?? [],
      provider: this.#sources.management()?.authentication.hasProvider ?? false,
      passwords: this.#sources.management()?.authentication.sessions.takesUsers ?? true,
      schemas: session !== null && this.#options.hasSchemaRegistry,
    };
  }

  #management(): Management {
    const management = this.#sources.management();
    if (management === null) throw new BrokerError('unavailable', 'this node is not ready to serve clients yet');
    return management;
  }

  async #signIn(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (senderOf(request.headers) === 'other page')
      throw new BrokerError('access-refused', 'sign-in requests from other websites are not allowed');
    const { authentication } = this.#management();
    const { user, password } = await readCredentials(request, credentialsBytesMax + this.#options.tokenBytesMax);
    const principal = await authentication.login(user, password, request);
    if (!mayDo(principal, watching)) {
      const error = new BrokerError('access-refused', `user '${user}' needs the management tag to use the web UI`);
      throw authentication.withoutTag(principal, request, error);
    }
    const token = authentication.sessions.open(principal);
    response.setHeader('set-cookie', authentication.cookieFor(request, token));
    reply(response, 200, await this.#describe(request, authentication.sessions.read(token)));
  }

  async #beginAtProvider(request: IncomingMessage, response: ServerResponse, query: URLSearchParams): Promise<void> {
    const { authentication } = this.#management();
    const { login, cookie } = authentication.atProvider();
    const begun = await login.begin(query.get('page') ?? '', request, cookie);
    response
      .writeHead(303, { location: begun.location, 'set-cookie': begun.cookie, 'cache-control': 'no-store' })
      .end();
  }

  async #finishAtProvider(request: IncomingMessage, response: ServerResponse, query: URLSearchParams): Promise<void> {
    const { authentication } = this.#management();
    const { login, cookie } = authentication.atProvider();
    const { token, hash } = await login.finish(query, request, cookie);
    const principal = await authentication.loginByToken(token, request);
    this.#checkTag(principal, request);
    const session = authentication.cookieFor(request, authentication.sessions.open(principal));
    const cookies = [...session, `${cookie}=; Path=/; Max-Age=0; HttpOnly; SameSite=Lax`];
    response.writeHead(303, { location: `../../${hash}`, 'set-cookie': cookies, 'cache-control': 'no-store' }).end();
  }

  #checkTag(principal: Principal, request: IncomingMessage): void {
    const refused = tagRefusal(principal, watching);
    if (refused !== null) throw this.#management().authentication.withoutTag(principal, request, refused);
  }

  async #signOut(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (senderOf(request.headers) === 'other page')
      throw new BrokerError('access-refused', 'sign-out requests from other websites are not allowed');
    const { authentication } = this.#management();
    const session = authentication.session(request);
    // Without a quorum the browser must still lose its cookie soon. Status 202 then says that the other nodes learn of the sign-out later.
    const status =
      session === null
        ? 204
        : await Promise.race([
            authentication.sessions.close(session).then(() => 204),
            sleep(signOutMilliseconds, 202, { ref: false }),
          ]);
    response.setHeader('set-cookie', authentication.cookieFor(request, null));
    response.writeHead(status, { 'cache-control': 'no-store' }).end();
  }

  #open(request: IncomingMessage, response: ServerResponse, query: URLSearchParams): void {
    const { authentication } = this.#management();
    const session = authentication.session(request);
    if (session === null) throw new BrokerError('login-refused', 'you are not signed in');
    authentication.checkPlace(session.principal, request);
    this.#checkTag(session.principal, request);
    const paths = query.getAll('path');
    if (paths.length === 0 || paths.length > pathsMax)
      throw new BrokerError(
        'precondition-failed',
        `a request for live updates must have 1 to ${pathsMax} 'path' parameters, one for each API path to watch, but this request has ${paths.length}`,
      );
    const wrong = paths.find((path) => !livePath.test(path));
    if (wrong !== undefined)
      throw new BrokerError('precondition-failed', `live updates are not available for ${wrong}`);
    const viewerOf = ({ principal }: Session) => ({ principal, version: authentication.sessions.accessVersion });
    const viewer = () => {
      const known = authentication.session(request);
      return known === null || !mayDo(known.principal, watching) ? null : viewerOf(known);
    };
    if (this.#live.open(response, { login: session.id, viewer }, viewerOf(session), paths)) return;
    reply(response, 429, {
      error: 'too-many-streams',
      reason: 'too many live update streams are open; poll every few seconds instead',
    });
  }

  async #read(principal: Session['principal'], path: string) {
    if (path === '/cluster') return { status: 200, json: JSON.stringify(await this.#sources.view()) };
    const url = new URL(path, 'http://localhost');
    return this.#management().read(principal, url.pathname, url.searchParams, this.#options.answerLengthMax);
  }
}

async function readCredentials(
  request: IncomingMessage,
  bytesMax: number,
): Promise<{ readonly user: string; readonly password: string }> {
  const body = await receive(request, bytesMax).catch((error: BrokerError) => {
    throw error.code === 'content-too-large'
      ? new BrokerError(error.code, 'the username or password is too long')
      : error;
  });
  let given: unknown;
  try {
    given = JSON.parse(body.toString('utf8'));
  } catch {
    given = null;
  }
  const { user, password } = (given ?? {}) as { readonly user?: unknown; readonly password?: unknown };
  if (typeof user !== 'string' || typeof password !== 'string')
    throw new BrokerError(
      'precondition-failed',
      'the request body must be JSON with the strings "user" and "password"',
    );
  return { user, password };
}

function sendAsset({ headers, method }: IncomingMessage, response: ServerResponse, asset: Asset): void {
  const isGzip = /\bgzip\b/.test(`${headers['accept-encoding'] ?? ''}`);
  const bytes = isGzip ? asset.gzipped : asset.bytes;
  response.writeHead(200, {
    ...asset.headers,
    'content-length': bytes.length,
    ...(isGzip ? { 'content-encoding': 'gzip' } : {}),
  });
  response.end(method === 'HEAD' ? undefined : bytes);
}

const escapes: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' };

/** A page with the reason why a sign-in at the provider failed. */
function replyPage(response: ServerResponse, { detail, httpStatus }: BrokerError, path: string): void {
  const text = detail.replace(/[&<>"]/g, (character) => escapes[character]!);
  const back = path === callbackPath ? '../../' : '../';
  const bytes = Buffer.from(
    `<!doctype html><meta charset="utf-8"><title>Sign in</title><p>Sign-in failed: ${text}.</p><p><a href="${back}">Back</a></p>`,
  );
  response.writeHead(httpStatus, {
    'content-type': 'text/html; charset=utf-8',
    'content-length': bytes.length,
    'content-security-policy': "default-src 'none'",
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
  });
  response.end(bytes);
}

function reply(response: ServerResponse, status: number, value: object): void {
  const bytes = Buffer.from(JSON.stringify(value));
  response.writeHead(status, {
    'content-type': 'application/json',
    'content-length': bytes.length,
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
  });
  response.end(bytes);
}
