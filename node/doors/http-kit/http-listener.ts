// Listens for a protocol on HTTP: limits, timeouts, the addresses that proxies tell, and the end of a request whose handler has thrown.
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
import type { Socket } from 'node:net';
import type { ListenAddress, OsNet } from '../../../cluster/index.ts';
import { internalError } from '../../base/bulkhead.ts';
import { matcherOf } from '../../base/networks.ts';
import type { Settings } from '../../settings/index.ts';
import { tokenBytesMax } from '../../settings/oauth.ts';
import { noteForwarded } from './client-address.ts';
import { type HttpUpgrades, stopCounting } from './upgrades.ts';

export interface HttpService {
  /** Throws and rejects only with errors of Warren itself. `protocol`: what the request's port serves. */
  answer(request: IncomingMessage, response: ServerResponse, protocol: string): Promise<void> | void;
  /** Answers a request after `answer` has thrown, and closes its connection, because a part of the body may be unread. */
  answerFailure(request: IncomingMessage, response: ServerResponse, detail: string): void;
  /** Absent: `answer` gets every request. */
  readonly upgrades?: HttpUpgrades | undefined;
}

/** A protocol that also takes requests at the ports of the HTTP door. */
export interface HttpGuest extends HttpService {
  claims(request: IncomingMessage, query: string): boolean;
}

interface HttpPort {
  readonly protocol: string;
  readonly hasTls: boolean;
  readonly asksCertificates?: boolean;
}

/** A client has this long to send the headers of a request. */
const headersMilliseconds = 10_000;

export class HttpListener {
  /** The most connections for each address that the node listens on. */
  readonly connectionsMax: number;
  readonly #settings: Settings;
  readonly #service: HttpService;
  readonly #failed: (path: string, error: unknown) => void;
  readonly #servers: Server[] = [];

  /** `failed`: reports a request that failed because of a bug. */
  constructor(settings: Settings, service: HttpService, failed: (path: string, error: unknown) => void) {
    this.connectionsMax = settings['http.connections.max'];
    this.#settings = settings;
    this.#service = service;
    this.#failed = failed;
  }

  async listen(
    address: ListenAddress,
    net: OsNet,
    { protocol, hasTls, asksCertificates = false }: HttpPort,
  ): Promise<number> {
    const settings = this.#settings;
    const upgrades = protocol === 'http/prometheus' ? undefined : this.#service.upgrades;
    const limits = {
      // Java's HttpClient sends `Upgrade: h2c` with ordinary requests.
      shouldUpgradeCallback: (request: IncomingMessage) => upgrades?.claims(request) === true,
      requestTimeout: settings['http.request.seconds'] * 1000,
      headersTimeout: Math.min(headersMilliseconds, settings['http.request.seconds'] * 1000),
      // Basic authentication has a token in base64.
      maxHeaderSize: usualHeaderSize + Math.ceil((tokenBytesMax(settings) * 4) / 3),
    };
    const isProxy = settings['proxies.http'].length === 0 ? null : matcherOf(settings['proxies.http']);
    const handle = async (request: IncomingMessage, response: ServerResponse) => {
      try {
        if (isProxy !== null) noteForwarded(request, isProxy);
        await this.#service.answer(request, response, protocol);
      } catch (error) {
        this.#fail(request, response, error);
      }
    };
    const certificates = { requestCert: asksCertificates && settings['tls.ca.file'] !== '', rejectUnauthorized: false };
    const server = hasTls ? createSecureServer({ ...limits, ...certificates }, handle) : createServer(limits, handle);
    if (upgrades !== undefined)
      server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
        // The server has removed its handlers, and a reset must not end the process.
        socket.on('error', () => {});
        try {
          if (isProxy !== null) noteForwarded(request, isProxy);
          upgrades.take(request, head, protocol, () => stopCounting(server, socket));
        } catch (error) {
          this.#failed(splitUrl(request)[0], error);
          socket.destroy();
        }
      });
    server.keepAliveTimeout = settings['http.idle.seconds'] * 1000;
    server.maxConnections = this.connectionsMax;
    const port = await net.serve(address, server);
    this.#servers.push(server);
    return port;
  }

  #fail(request: IncomingMessage, response: ServerResponse, error: unknown): void {
    this.#failed(splitUrl(request)[0], error);
    // An answer that ends in the usual way would pass for a whole one.
    if (response.headersSent) response.destroy();
    else this.#service.answerFailure(request, response, internalError().detail);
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

export function splitUrl({ url = '/' }: IncomingMessage): [path: string, query: string] {
  const queryAt = url.indexOf('?');
  return queryAt < 0 ? [url, ''] : [url.slice(0, queryAt), url.slice(queryAt + 1)];
}
