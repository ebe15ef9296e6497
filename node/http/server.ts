// The HTTP port of a node. Passes each request on: to Amazon SQS (`sqs/`), the management API below /api/ (`management/`), the web UI at / (`ui/`), or to
// all other routes (`plain-routes.ts`).
//
// State owned: its servers, one for each address.

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { ListenAddress, OsNet } from '../../cluster/index.ts';
import type { DoorPort, OpenDoor } from '../door.ts';
import { matcherOf } from '../hosts.ts';
import { healthOf } from '../process/status.ts';
import { healthOfNode } from '../processes/node-health.ts';
import type { LoginCounts } from '../statistics/counts.ts';
import { noteForwarded } from './client-address.ts';
import { metricsPaths } from './metrics-answers.ts';
import { answerPlain, reply, replyStarting } from './plain-routes.ts';
import type { HttpSources } from './sources.ts';
import { isSqsRequest } from './sqs/protocol.ts';
import { answerStarting } from './sqs/starting.ts';
import { Ui, type UiOptions } from './ui/ui.ts';

export interface HttpOptions {
  /** The most connections for each address that the node listens on. */
  readonly connectionsMax: number;
  /** Longest time that a connection may be idle between requests. */
  readonly idleMilliseconds: number;
  /** Longest time in which a request may arrive, with its body. */
  readonly requestMilliseconds: number;
  readonly ui: UiOptions;
  /** Proxies that tell the addresses of their clients. */
  readonly proxies: readonly string[];
}

/** A client has this long to send the headers of a request. */
const headersMilliseconds = 10_000;

type Handler = (request: IncomingMessage, response: ServerResponse) => void;

export class HttpServer implements OpenDoor {
  readonly protocol = 'http';
  readonly #options: HttpOptions;
  readonly #sources: HttpSources;
  readonly #servers: Server[] = [];
  /** Handlers of requests, by the kind of port. */
  readonly #handlers: Readonly<Record<string, Handler>>;

  constructor(options: HttpOptions, sources: HttpSources) {
    this.#options = options;
    this.#sources = sources;
    const ui = new Ui(options.ui, {
      management: sources.management,
      health: () => healthOfNode(healthOf(sources.phase(), sources.status(), sources.formingWith()), sources.others()),
      view: sources.view,
      failed: sources.failed,
    });
    const all: Handler = (request, response) => answer(request, response, sources, ui);
    this.#handlers = {
      http: all,
      'http/prometheus': (request, response) => {
        const [path = ''] = (request.url ?? '/').split('?');
        if (metricsPaths.includes(path)) all(request, response);
        else reply(response, 404, { error: 'not-found', paths: metricsPaths });
      },
      'http/sqs': (request, response) => answerSqs(request, response, sources),
    };
  }

  get logins(): LoginCounts {
    return this.#sources.access()?.authentication.logins ?? { succeeded: 0, failed: 0 };
  }

  get connectionsMax(): number {
    return this.#options.connectionsMax;
  }

  async listen(address: ListenAddress, net: OsNet, { protocol, hasTls }: DoorPort): Promise<number> {
    const { connectionsMax, idleMilliseconds, requestMilliseconds } = this.#options;
    const limits = { requestTimeout: requestMilliseconds, headersTimeout: headersMilliseconds };
    const handle = this.#behindProxies(this.#handlers[protocol]!);
    const server = hasTls ? createSecureServer(limits, handle) : createServer(limits, handle);
    server.keepAliveTimeout = idleMilliseconds;
    server.maxConnections = connectionsMax;
    const port = await net.serve(address, server);
    this.#servers.push(server);
    return port;
  }

  #behindProxies(handle: Handler): Handler {
    const { proxies } = this.#options;
    if (proxies.length === 0) return handle;
    const isProxy = matcherOf(proxies);
    return (request, response) => {
      noteForwarded(request, isProxy);
      handle(request, response);
    };
  }

  async close(): Promise<void> {
    await Promise.all(this.#servers.splice(0).map(closeServer));
  }
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}

function answer(request: IncomingMessage, response: ServerResponse, sources: HttpSources, ui: Ui): void {
  const url = request.url ?? '/';
  const queryAt = url.indexOf('?');
  const path = queryAt < 0 ? url : url.slice(0, queryAt);
  const query = queryAt < 0 ? '' : url.slice(queryAt + 1);
  if (isSqsRequest(request, query)) return answerSqs(request, response, sources);
  if (path.startsWith('/api/')) return manage(request, response, path, query, sources);
  if (ui.isFor(request, path))
    return void ui.answer(request, response, path, query).catch((error) => fail(response, path, error, sources));
  const hasBody =
    request.headers['transfer-encoding'] !== undefined || Number(request.headers['content-length'] ?? 0) > 0;
  if (hasBody) response.setHeader('connection', 'close');
  answerPlain(request, response, path, query, sources).catch((error) => fail(response, path, error, sources));
}

function answerSqs(request: IncomingMessage, response: ServerResponse, sources: HttpSources): void {
  const sqs = sources.sqs();
  if (sqs === null) return answerStarting(request, response);
  sqs.answer(request, response).catch((error) => fail(response, 'SQS', error, sources));
}

function manage(
  request: IncomingMessage,
  response: ServerResponse,
  path: string,
  query: string,
  sources: HttpSources,
): void {
  const management = sources.management();
  if (management === null) return replyStarting(response);
  const answered = management.answer(request, response, path, new URLSearchParams(query));
  answered.catch((error) => fail(response, path, error, sources));
}

function fail(response: ServerResponse, path: string, error: unknown, sources: HttpSources): void {
  sources.failed(path, error);
  if (!response.headersSent) reply(response, 500, { error: 'internal-error' });
}
