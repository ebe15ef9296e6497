// The HTTP port of a node. Passes each request on: to Amazon SQS (`sqs/`), the management API below /api/ (`management/`), the web UI at / (`ui/`), or to
// all other routes (`plain-routes.ts`).
//
// State owned: its servers, one for each address.

import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  maxHeaderSize as usualHeaderSize,
} from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { ListenAddress, OsNet } from '../../../cluster/index.ts';
import { internalError } from '../../base/bulkhead.ts';
import { matcherOf } from '../../base/hosts.ts';
import { healthOf } from '../../observe/health.ts';
import { healthOfNode } from '../../observe/node-health.ts';
import type { LoginCounts } from '../../observe/statistics/counts.ts';
import type { DoorPort, OpenDoor } from '../door.ts';
import { noteForwarded } from '../http-kit/client-address.ts';
import type { PatternLimits } from '../http-kit/values.ts';
import { SqsError } from '../sqs/errors.ts';
import { isSqsRequest } from '../sqs/protocol.ts';
import { answerError, answerStarting } from '../sqs/unserved.ts';
import { metricsPaths } from './metrics-answers.ts';
import { answerPlain, reply, replyStarting } from './plain-routes.ts';
import type { HttpSources } from './sources.ts';
import { Ui, type UiOptions } from './ui/ui.ts';

export interface HttpOptions extends PatternLimits {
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

/** Throws and rejects only with errors of Warren itself. */
type Handler = (request: IncomingMessage, response: ServerResponse) => Promise<void> | void;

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
    const all: Handler = (request, response) => answer(request, response, sources, ui, options);
    this.#handlers = {
      http: all,
      'http/prometheus': (request, response) => {
        const [path = ''] = (request.url ?? '/').split('?');
        if (metricsPaths.includes(path)) return all(request, response);
        reply(response, 404, { error: 'not-found', paths: metricsPaths });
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
    const { connectionsMax, idleMilliseconds, requestMilliseconds, ui } = this.#options;
    // Basic authentication has a token in base64.
    const maxHeaderSize = usualHeaderSize + Math.ceil((ui.tokenBytesMax * 4) / 3);
    const limits = { requestTimeout: requestMilliseconds, headersTimeout: headersMilliseconds, maxHeaderSize };
    const handler = this.#behindProxies(this.#handlers[protocol]!);
    const handle = async (request: IncomingMessage, response: ServerResponse) => {
      try {
        await handler(request, response);
      } catch (error) {
        this.#fail(request, response, protocol, error);
      }
    };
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
      return handle(request, response);
    };
  }

  /** Ends a request whose handler has thrown. The connection ends too, because a part of the body may be unread. */
  #fail(request: IncomingMessage, response: ServerResponse, protocol: string, error: unknown): void {
    const [path, query] = splitUrl(request);
    this.#sources.failed(path, error);
    // An answer that ends in the usual way would pass for a whole one.
    if (response.headersSent) return void response.destroy();
    const { detail } = internalError();
    if (protocol === 'http/sqs' || isSqsRequest(request, query))
      return answerError(request, response, new SqsError('InternalFailure', detail));
    response.setHeader('connection', 'close');
    reply(response, 500, { error: 'internal-error', reason: detail });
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

function splitUrl({ url = '/' }: IncomingMessage): [path: string, query: string] {
  const queryAt = url.indexOf('?');
  return queryAt < 0 ? [url, ''] : [url.slice(0, queryAt), url.slice(queryAt + 1)];
}

function answer(
  request: IncomingMessage,
  response: ServerResponse,
  sources: HttpSources,
  ui: Ui,
  limits: PatternLimits,
): Promise<void> | void {
  const [path, query] = splitUrl(request);
  if (isSqsRequest(request, query)) return answerSqs(request, response, sources);
  if (path.startsWith('/api/')) {
    const management = sources.management();
    return management === null
      ? replyStarting(response)
      : management.answer(request, response, path, new URLSearchParams(query));
  }
  if (ui.isFor(request, path)) return ui.answer(request, response, path, query);
  const hasBody =
    request.headers['transfer-encoding'] !== undefined || Number(request.headers['content-length'] ?? 0) > 0;
  if (hasBody) response.setHeader('connection', 'close');
  return answerPlain(request, response, path, query, sources, limits);
}

function answerSqs(request: IncomingMessage, response: ServerResponse, sources: HttpSources): Promise<void> | void {
  const sqs = sources.sqs();
  return sqs === null ? answerStarting(request, response) : sqs.answer(request, response);
}
