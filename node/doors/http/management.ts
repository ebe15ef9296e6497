// The management API: the routes of RabbitMQ under /api/ that tools and people use most.
//
//   request ──► authentication ──► route ──► handler ──► the broker's administration (`broker/admin/`), or a session (`broker/client.ts`)
//
// Stateless. A `BrokerError` that a handler throws becomes the answer.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { finished } from 'node:stream';
import { identityOf } from '../../access/logins.ts';
import { changeableVhosts, checkTag, seesAll, visibleVhosts } from '../../access/roles.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Principal } from '../../broker/api.ts';
import { readDocument, readObject, receive } from '../http-kit/body.ts';
import { clientAddress } from '../http-kit/client-address.ts';
import { pick, readColumns } from '../http-kit/columns.ts';
import { answerOf } from '../http-kit/error-answers.ts';
import { Rows } from '../http-kit/lists.ts';
import { pathOf, type RawRequest } from '../http-kit/requests.ts';
import { type Answer, emptyName, type Route, RouteTable } from '../http-kit/routes.ts';
import { badRequest, isObject } from '../http-kit/values.ts';
import { textOf, writeAnswer } from '../http-kit/writing.ts';
import { answerChanges } from './api/change-routes.ts';
import type { Context } from './api/context.ts';
import { type Authentication, uiHeader, type Visitor } from './authentication.ts';
import { DefinitionsFile, type DefinitionsFileOptions } from './definitions/file.ts';
import { apiRoutes, type RouteParts } from './routes.ts';

export interface LiveAnswer {
  readonly status: number;
  readonly json: string;
}

export class Management {
  readonly #context: Context;
  readonly #routes: RouteTable;
  /** Identifies the users of requests. */
  readonly authentication: Authentication;

  constructor(context: Context, authentication: Authentication, parts: RouteParts) {
    answerChanges(context);
    this.#context = context;
    this.authentication = authentication;
    this.#routes = new RouteTable(apiRoutes(context, parts));
  }

  get bridges(): Context['bridges'] {
    return this.#context.bridges;
  }

  /** Returns the importer for a file with definitions (`definitions/file.ts`). */
  definitionsFile(options: DefinitionsFileOptions): DefinitionsFile {
    return new DefinitionsFile(this.#context, options);
  }

  /** Answers a request to /api/. Rejects only with errors of Warren itself. `path`: without its query. */
  async answer(
    request: IncomingMessage,
    response: ServerResponse,
    path: string,
    query: URLSearchParams,
  ): Promise<void> {
    let answer: Answer;
    try {
      const names = pathOf(path.slice('/api'.length));
      if (path.endsWith('/')) this.#checkLastName(request.method, names, path);
      answer = await this.#dispatch(request, response, names, query);
      // A route may ignore the body. Closing the connection before its end resets it, and the client would not hear of its success.
      if (!request.complete) await new Promise((resolve) => finished(request.resume(), resolve));
    } catch (error) {
      answer = answerOf(error, request.method);
      if (answer.status === 401 && request.headers[uiHeader] === undefined)
        response.setHeader('www-authenticate', 'Basic realm="RabbitMQ Management"');
    }
    // Close the connection, because the unread rest of the body would be read as the next request.
    if (!request.complete) response.setHeader('connection', 'close');
    await writeAnswer(response, answer, this.#context.turns);
  }

  /** Users with the same audience get the same answer to a GET request. `path`: with /api/ and its query. */
  audienceOf(principal: Principal, path: string): string {
    const { tags } = principal;
    if (seesAll(principal) && this.#isForAll(path)) return `tags ${[...tags].sort().join(' ')}`;
    return `user ${identityOf(principal)} ${this.#context.admin.metadata.access.version}`;
  }

  /** False if the path requires a permission on a single queue. Users who may see all lists may lack that permission. */
  #isForAll(path: string): boolean {
    const [plain = ''] = path.slice('/api'.length).split('?', 1);
    try {
      const found = this.#routes.find(pathOf(plain)).find(({ route }) => route.method === 'GET');
      return found !== undefined && Object.keys(found.route.access.on).length === 0;
    } catch {
      return false;
    }
  }

  /** Returns the answer to a GET request of this user, as JSON. `path`: with /api/. Rejects only with errors of Warren itself. */
  async read(principal: Principal, path: string, query: URLSearchParams, bytesMax: number): Promise<LiveAnswer> {
    const { turns } = this.#context;
    const nothing = () =>
      Promise.reject(
        new BrokerError(
          'precondition-failed',
          'internal error: a live update for the web UI cannot have a request body',
        ),
      );
    const header = () => undefined;
    const request = {
      query,
      principal,
      remoteAddress: '',
      header,
      bytes: nothing,
      body: nothing,
      document: nothing,
      onLost: () => {},
    };
    try {
      const answer = await this.#handle('GET', pathOf(path.slice('/api'.length)), request);
      const json = await textOf(answer, turns, bytesMax);
      if (json !== null) return { status: answer.status, json };
      throw new BrokerError(
        'content-too-large',
        `the response for ${path} is too large to send as a live update: request one page at a time`,
      );
    } catch (error) {
      const { status, body } = answerOf(error);
      return { status, json: JSON.stringify(body) };
    }
  }

  async #dispatch(
    request: IncomingMessage,
    response: ServerResponse,
    path: readonly string[],
    query: URLSearchParams,
  ): Promise<Answer> {
    const method = request.method === 'HEAD' ? 'GET' : request.method;
    const found = this.#routes.find(path).find(({ route }) => route.method === method);
    const visitor = await this.authentication.identify(request, found?.route.access ?? null);
    this.#renew(visitor, request, response);
    const { options, turns } = this.#context;
    return this.#handle(method, path, {
      query,
      principal: visitor.principal,
      remoteAddress: clientAddress(request),
      onLost: (run) =>
        response.once('close', () => {
          if (!response.writableFinished) run();
        }),
      bytes: (memory, bytesMax = options.bodyBytesMax) => receive(request, bytesMax, memory),
      header(name) {
        const value = request.headers[name];
        return Array.isArray(value) ? value[0] : value;
      },
      body: () => readObject(request, options, turns),
      document: () => readDocument(request, options, turns),
    });
  }

  /** Refuses a change whose path lacks its last name: `POST /api/definitions/` would import into all virtual hosts instead of one. */
  #checkLastName(method: string | undefined, names: readonly string[], path: string): void {
    const longer = this.#routes.find([...names, '']).some(({ route }) => route.method === method);
    if (method !== 'GET' && longer) throw badRequest(`the last segment of path '${path}' is empty`);
  }

  #renew({ session }: Visitor, request: IncomingMessage, response: ServerResponse): void {
    if (session === null || request.headers[uiHeader] === 'live') return;
    const token = this.authentication.sessions.renew(session);
    if (token !== null) response.setHeader('set-cookie', this.authentication.cookieFor(request, token));
  }

  async #handle(method: string | undefined, path: readonly string[], request: RawRequest): Promise<Answer> {
    const { query } = request;
    const fitting = this.#routes.find(path);
    const found = fitting.find(({ route }) => route.method === method);
    if (found === undefined) {
      const methods = fitting.map(({ route }) => route.method).join(', ');
      if (methods === '') throw new BrokerError('not-found', `the management API has no /api/${path.join('/')} route`);
      return { status: 405, body: { error: 'method_not_allowed', reason: `this path supports only ${methods}` } };
    }
    const empty = emptyName(found.names);
    if (empty !== null)
      throw badRequest(`the ${empty} in path '/api/${path.map(encodeURIComponent).join('/')}' is empty`);
    const { options } = this.#context;
    const answer = await this.#run(found.route, found.names, request);
    // The rows of a list have their columns already.
    const isPicked = method !== 'GET' || query.has('page') || answer.body instanceof Rows || !isObject(answer.body);
    return isPicked
      ? answer
      : { ...answer, body: pick(answer.body, readColumns(query.get('columns'), options.columnsMax)) };
  }

  async #run(
    { method, path, access, handle }: Route,
    names: Record<string, string>,
    request: RawRequest,
  ): Promise<Answer> {
    const { vhost, ...others } = names;
    const failed = (error: unknown) => {
      const target = { vhost, object: Object.values(others)[0] };
      this.#context.admin.changes.refused(request, `${method} ${path}`, error, target);
    };
    try {
      checkTag(request.principal, access);
      this.#checkVhost(request.principal, method, vhost);
      const answer = await handle(request, names as never);
      answer.errors?.forEach(failed);
      return answer;
    } catch (error) {
      failed(error);
      throw error;
    }
  }

  /**
   * The broker checks permissions on single queues and exchanges. This check is for all other things in a virtual host, and hides the virtual host
   * from users who may neither use it nor see all.
   */
  #checkVhost(principal: Principal, method: string | undefined, vhost: string | undefined): void {
    if (vhost === undefined) return;
    const { access } = this.#context.admin.metadata;
    const mayEnter = method === 'GET' ? visibleVhosts(access, principal) : changeableVhosts(access, principal);
    if (!mayEnter(vhost))
      throw new BrokerError('not-authorised', `user '${principal.user}' has no permissions in vhost '${vhost}'`);
  }
}
