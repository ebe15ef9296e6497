// Stands between a port and its server, and reads the PROXY protocol of the load balancers of `proxies.tcp`, before TLS and every other protocol.
//
//   socket ──► from a proxy? ──no──► server
//                 yes ──► header ──► server, which asks `addressOf` who the client is
//
// A connection from a proxy must begin with the header: without this rule its clients could write one themselves.
//
// State owned: connections without a whole header, at most `waitingMax`, and the addresses of open connections' clients.

import { createServer, type Server, type Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import type { ServerFront } from '../../cluster/index.ts';
import { toldBy } from '../base/hosts.ts';
import { matcherOf } from '../base/networks.ts';
import type { ListenerLog } from '../doors/listener/protocol.ts';
import { readProxyHeader } from './proxy-header.ts';

const waitingMax = 1_024;

export class ProxyFront implements ServerFront {
  readonly #isProxy: (address: string) => boolean;
  readonly #milliseconds: number;
  readonly #log: Pick<ListenerLog, 'warn'>;
  /** By the connection of the proxy: a socket with TLS is another object, and has the same addresses. */
  readonly #clients = new Map<string, string>();
  #waiting = 0;

  /** `proxies`: addresses and networks. `milliseconds`: timeout for the header. */
  constructor(proxies: readonly string[], milliseconds: number, log: Pick<ListenerLog, 'warn'>) {
    this.#isProxy = matcherOf(proxies);
    this.#milliseconds = milliseconds;
    this.#log = log;
  }

  before(server: Server, options: object): Server {
    const front = createServer(options, (socket) => {
      if (this.#isProxy(socket.remoteAddress ?? '')) this.#readHeader(socket, server);
      else server.emit('connection', socket);
    });
    front.once('close', () => server.close());
    return front;
  }

  addressOf(socket: Socket): string | undefined {
    return this.#clients.size === 0 ? undefined : this.#clients.get(nameOf(socket));
  }

  #readHeader(socket: Socket, server: Server): void {
    const proxy = socket.remoteAddress;
    const refuse = (problem: string) => {
      this.#log.warn({ proxy, problem }, 'closed a connection from a proxy (proxies.tcp)');
      socket.destroy();
    };
    if (this.#waiting >= waitingMax) return refuse('too many connections are waiting for their PROXY header');
    this.#waiting++;
    let bytes: Buffer = Buffer.alloc(0);
    const timer = setTimeout(() => refuse('timed out waiting for the PROXY header'), this.#milliseconds);
    const end = () => {
      this.#waiting--;
      clearTimeout(timer);
      socket.off('data', take);
      socket.off('close', end);
    };
    const take = (chunk: Buffer) => {
      bytes = Buffer.concat([bytes, chunk]);
      const header = readProxyHeader(bytes);
      if (header === 'more') return;
      end();
      if (header === 'invalid') return refuse('the connection did not start with a valid PROXY header');
      socket.pause();
      if (header.client !== null) this.#remember(socket, header.client);
      if (bytes.length > header.bytes) socket.unshift(bytes.subarray(header.bytes));
      server.emit('connection', socket);
      // A server with TLS reads the connection itself.
      if (!(server instanceof TlsServer)) socket.resume();
    };
    // The server has its own handlers; until then a reset must not end the process.
    socket.on('error', () => {});
    socket.once('close', end);
    socket.on('data', take);
  }

  #remember(socket: Socket, { host, port }: { readonly host: string; readonly port: number }): void {
    // See `toldBy`.
    if (toldBy(socket.remoteAddress ?? '', host) !== host) return;
    const name = nameOf(socket);
    this.#clients.set(name, host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`);
    socket.once('close', () => this.#clients.delete(name));
  }
}

const nameOf = ({ remoteAddress, remotePort, localAddress, localPort }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
