// Node.js' sockets as `Net`: TCP, and TLS for listeners.
//
// State owned: sockets. This file decides nothing: no error is retried, hidden or translated.
// Invariant: `onClose` is called exactly once per connection, and no other handler after it.

import { constants } from 'node:crypto';
import { createServer, createConnection as dial, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, TLSSocket, type Server as TlsServer } from 'node:tls';
import type { Address, CertifiedName, Connection, ListenAddress, Net, PeerProof } from '../ports.ts';
import { alternativeNamesOf, namesOf } from './certificate.ts';
import { CertifiedSockets } from './certified-sockets.ts';
import { type ChainLimit, limitChainDepth } from './chain-depth.ts';
import { paceWrites } from './paced-writes.ts';

export interface NetOptions {
  /** A longer connection attempt fails with ETIMEDOUT. The kernel's own timeout is over two minutes. */
  readonly connectMilliseconds: number;
  /** `Connection.write` returns false above this many buffered bytes; a paused connection reads at most this far ahead. */
  readonly highWaterBytes: number;
  /** After `close`, the other side has this long to receive what is still buffered. */
  readonly lingerMilliseconds: number;
  /** Listeners use TLS; null: plain TCP. Outgoing connections are always plain. */
  readonly tls: TlsIdentity | null;
  /** Stands before the servers of `listen`; null: nothing does. */
  readonly front: ServerFront | null;
  /** How a server begins to get connections, and what port it has. Default: it listens by itself. */
  readonly listen: StartListening;
}

/** Gets the connections of a port first, such as to read what a load balancer says about them. */
export interface ServerFront {
  /** Returns the server that listens. It passes connections on as `connection` events of `server`, and closes it at its own end. */
  before(server: Server, options: object): Server;
  /** The address of a connection's client, as HOST:PORT; undefined: that of the socket. */
  addressOf(socket: Socket): string | undefined;
}

/** Makes a server get the connections of an address, as its `connection` events. Resolves with the port. */
export type StartListening = (server: Server, address: ListenAddress) => Promise<number>;

/** The identity of a TLS server and the clients that it trusts, all in PEM. */
export interface TlsIdentity {
  readonly certificate: Buffer;
  readonly key: Buffer;
  /** The authority that must have signed certificates of clients; null: clients are not asked for one. */
  readonly authority: Buffer | null;
  /** Lists of revoked certificates, in PEM, one from each authority of the chain. Absent: none is revoked. */
  readonly revoked?: readonly string[];
  /** Clients without a certificate are refused. This needs an authority. */
  readonly demandsCertificate: boolean;
  /** Absent: OpenSSL's own limit applies to the chains of clients. */
  readonly chainLimit?: ChainLimit;
  /** A longer handshake closes the connection. */
  readonly handshakeMilliseconds: number;
  /** Default: TLSv1.2. */
  readonly versionMin?: 'TLSv1.2' | 'TLSv1.3';
}

export const netDefaults: NetOptions = {
  connectMilliseconds: 3_000,
  highWaterBytes: 256 * 1024,
  lingerMilliseconds: 1_000,
  tls: null,
  front: null,
  listen: startListening,
};

export interface OsNet extends Net {
  /**
   * Lets a server of another protocol listen, such as one for HTTP; resolves with the port. With TLS, the server must be one for TLS, and gets the
   * identity.
   */
  serve(address: ListenAddress, server: Server): Promise<number>;
  /** Replaces the identity for new handshakes of all TLS listeners, and closes the connections of clients whose certificates it revokes. */
  identify(tls: TlsIdentity): void;
}

export function createNet(options: Partial<NetOptions> = {}): OsNet {
  const settings: NetOptions = { ...netDefaults, ...options };
  let { tls } = settings;
  const secureServers = new Set<TlsServer>();
  const certified = new CertifiedSockets();
  const serve = async (address: ListenAddress, server: Server, first = server): Promise<number> => {
    const port = await settings.listen(first, address);
    // No client has been accepted yet: that takes another turn of the event loop.
    if (tls !== null) {
      const secure = server as TlsServer;
      secure.setSecureContext(secureOptions(tls));
      secure.prependListener('secureConnection', (socket) => {
        if (tls?.chainLimit !== undefined) limitChainDepth(socket, tls.chainLimit);
        certified.watch(socket, true);
      });
      secureServers.add(secure);
      secure.once('close', () => secureServers.delete(secure));
    }
    return port;
  };
  return {
    async listen(address, onConnection) {
      const tcp = {
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: 30_000,
        highWaterMark: settings.highWaterBytes,
      };
      const accept = (socket: Socket) => onConnection(new OsConnection(socket, settings));
      const server = tls === null ? createServer(tcp, accept) : createServerForTls(tcp, tls, accept);
      const first = settings.front?.before(server, tcp) ?? server;
      const port = await serve(address, server, first);
      // The port is free at once. The server's own callback would wait until all connections have ended.
      return { port, close: async () => void first.close() };
    },
    connect: (address, done) => connect(address, done, settings),
    serve: (address, server) => serve(address, server),
    identify(identity) {
      tls = identity;
      for (const server of secureServers) server.setSecureContext(secureOptions(identity));
      certified.closeRevoked(identity.revoked);
    },
  };
}

/** Begins to listen in this process. Resolves with the port. */
export function startListening(server: Server, { host, port, ipv6Only = false }: ListenAddress): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port, ipv6Only }, () => {
      server.off('error', reject);
      // Accepting failed, because no descriptors are left: the client's connection fails, and open ones continue.
      server.on('error', () => {});
      const bound = server.address();
      if (bound === null || typeof bound === 'string') throw new Error('the TCP server has no port');
      resolve(bound.port);
    });
  });
}

/** Passes a connection on once its handshake is done, and its certificate, if it has one, was accepted. */
function createServerForTls(tcp: object, tls: TlsIdentity, accept: (socket: Socket) => void): TlsServer {
  const server = createTlsServer({
    ...tcp,
    requestCert: tls.authority !== null,
    // Certificates are checked below, because a missing one may be allowed.
    rejectUnauthorized: false,
    handshakeTimeout: tls.handshakeMilliseconds,
  });
  server.on('secureConnection', (socket) => {
    const hasNone =
      tls.authority === null || (!tls.demandsCertificate && socket.getPeerX509Certificate() === undefined);
    if (socket.authorized || hasNone) accept(socket);
    else socket.destroy();
  });
  // The handshake failed or took too long. Node.js would leave the socket open.
  server.on('tlsClientError', (_error, socket) => socket.destroy());
  return server;
}

const secureOptions = ({
  certificate,
  key,
  authority,
  revoked = [],
  chainLimit,
  versionMin = 'TLSv1.2',
}: TlsIdentity) => ({
  cert: certificate,
  key,
  minVersion: versionMin,
  ...(authority === null ? {} : { ca: authority }),
  // A resumed session has no chain to check.
  ...(chainLimit !== undefined && { secureOptions: constants.SSL_OP_NO_TICKET }),
  ...(revoked.length === 0 ? {} : { crl: [...revoked] }),
});

/** Null if the client has shown no certificate, or none that is trusted. */
export function certifiedName(socket: Socket): CertifiedName | null {
  if (!(socket instanceof TLSSocket) || !socket.authorized) return null;
  const { subject, subjectAltName } = socket.getPeerX509Certificate() ?? {};
  if (subjectAltName === undefined) return subject === undefined ? null : namesOf(subject);
  const names = subject === undefined ? { subject: '', commonName: '' } : namesOf(subject);
  return { ...names, alternativeNames: alternativeNamesOf(subjectAltName) };
}

const connect = (
  address: Address,
  done: (error: Error | null, connection: Connection | null) => void,
  settings: NetOptions,
): void =>
  dialSocket(address, settings, (error, socket) =>
    done(error, socket === null ? null : new OsConnection(socket, settings)),
  );

/** `done` gets a connected socket or an error. */
export function dialSocket(
  address: Address,
  settings: NetOptions,
  done: (error: Error | null, socket: Socket | null) => void,
): void {
  const socket = dial({
    host: address.host,
    port: address.port,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: 30_000,
    // Sockets pass the high-water marks on to their streams, although the type of the options lacks them.
    ...{ readableHighWaterMark: settings.highWaterBytes, writableHighWaterMark: settings.highWaterBytes },
  });
  const failed = (error: Error) => {
    clearTimeout(timer);
    done(error, null);
  };
  const timer = setTimeout(() => {
    const target = `${address.host}:${address.port}`;
    socket.destroy(Object.assign(new Error(`connect ETIMEDOUT ${target}`), { code: 'ETIMEDOUT' }));
  }, settings.connectMilliseconds);
  socket.once('error', failed);
  socket.once('connect', () => {
    clearTimeout(timer);
    socket.off('error', failed);
    done(null, socket);
  });
}

/** Private fields of Node.js' sockets, which a version may lack: then only whole writes count. */
interface Handle {
  readonly writeQueueSize?: number;
}

/** `Connection.progress` of a socket. */
export function progressOf(socket: Socket): number {
  // The stream counts only whole writes, and one may have 128 MiB. Only its handle knows the bytes sent so far (`Socket.setTimeout` uses it too).
  const { _handle: handle } = socket as unknown as { readonly _handle?: Handle & { readonly _parent?: Handle } };
  // Under TLS, the handle below has the waiting bytes.
  const { writeQueueSize = 0 } = handle?._parent ?? handle ?? {};
  return (socket.bytesWritten ?? 0) - socket.writableLength - writeQueueSize;
}

export class OsConnection implements Connection {
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly certificate: CertifiedName | null;
  readonly proof: PeerProof | null;
  onData: (chunk: Buffer) => void = () => {};
  onDrain: () => void = () => {};
  onEnd: () => boolean = () => false;
  onClose: (error: Error | null) => void = () => {};
  readonly #socket: Socket;
  readonly #highWaterBytes: number;
  readonly #lingerMilliseconds: number;
  /** `write` has returned false. */
  #wantsDrain = false;
  /** `close` was called, or the other side has ended: nothing more is read or written. */
  #closing = false;
  #told = false;
  #error: Error | null = null;
  #linger: NodeJS.Timeout | null = null;

  constructor(socket: Socket, settings: NetOptions, proof: PeerProof | null = null) {
    this.proof = proof;
    this.#socket = socket;
    this.#highWaterBytes = settings.highWaterBytes;
    this.#lingerMilliseconds = settings.lingerMilliseconds;
    this.remoteAddress = settings.front?.addressOf(socket) ?? formatAddress(socket.remoteAddress, socket.remotePort);
    this.localAddress = formatAddress(socket.localAddress, socket.localPort);
    this.certificate = certifiedName(socket);
    socket.on('data', (chunk: Buffer) => {
      if (!this.#closing) this.onData(chunk);
    });
    socket.on('drain', () => {
      if (this.#closing || !this.#wantsDrain) return;
      this.#wantsDrain = false;
      this.onDrain();
    });
    socket.on('error', (error) => {
      this.#error ??= error;
    });
    socket.allowHalfOpen = true;
    // The other side will send no more. Usually this is reported as the close, though buffered data may still be sent.
    socket.on('end', () => {
      if (!this.#closing && this.onEnd()) return;
      // The owner of a closed connection counts its buffered bytes until they are gone.
      if (this.#closing && socket.writableLength > 0) return;
      this.#endWriting(this.#lingerMilliseconds);
      this.#tellClosed();
    });
    socket.on('close', () => {
      this.#closing = true;
      if (this.#linger !== null) clearTimeout(this.#linger);
      this.#tellClosed();
    });
  }

  get bufferedBytes(): number {
    return this.#socket.writableLength;
  }

  get progress(): number {
    return progressOf(this.#socket);
  }

  write(buffers: readonly Uint8Array[], sent?: () => void): boolean {
    if (this.#closing) return false;
    const socket = this.#socket;
    // Writes end in their order. A destroyed socket also ends those that it has not sent.
    const ended = sent && ((error?: Error | null) => void (error || socket.destroyed || sent()));
    const last = buffers.length - 1;
    if (last === 0) socket.write(buffers[0]!, ended);
    else {
      socket.cork();
      for (let i = 0; i <= last; i++) socket.write(buffers[i]!, i === last ? ended : undefined);
      socket.uncork();
    }
    // The return value of `socket.write` does not serve here: it also counts bytes that the kernel has taken by now.
    if (socket.writableLength <= this.#highWaterBytes) return true;
    this.#wantsDrain = true;
    return false;
  }

  paceWrites(): void {
    paceWrites(this.#socket);
  }

  pause(): void {
    if (!this.#closing) this.#socket.pause();
  }

  resume(): void {
    if (!this.#closing) this.#socket.resume();
  }

  close(lingerMilliseconds = 0): void {
    this.#endWriting(Math.max(lingerMilliseconds, this.#lingerMilliseconds));
  }

  discard(): void {
    this.#socket.destroy();
  }

  /** Sends buffered data and a FIN, and discards further input: closing with unread bytes would reset the connection. */
  #endWriting(lingerMilliseconds: number): void {
    if (this.#closing) return;
    this.#closing = true;
    this.#linger = setTimeout(() => this.#socket.destroy(), lingerMilliseconds);
    this.#socket.end();
    this.#socket.resume();
  }

  #tellClosed(): void {
    if (this.#told) return;
    this.#told = true;
    this.onClose(this.#error);
  }
}

/** `127.0.0.1:5672` or `[::1]:5672`; an IPv4 address mapped into IPv6 is shown as IPv4. */
export function formatAddress(host: string | undefined, port: number | undefined): string {
  if (host === undefined || port === undefined) return 'unknown:0';
  if (host.startsWith('::ffff:') && host.includes('.')) return `${host.slice(7)}:${port}`;
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
