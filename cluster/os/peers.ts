// Connections between nodes with mutual TLS, as `Net`. A listener takes both kinds on its port: the first byte tells them apart. The certificate's names
// are compared with the name of the node in its handshake (`transport/negotiate.ts`).
//
// State owned: sockets that have sent nothing yet, at most `silentMax`, each for a limited time.

import { createServer, type Socket } from 'node:net';
import {
  connect as connectSecurely,
  createSecureContext,
  createServer as createTlsServer,
  type TLSSocket,
} from 'node:tls';
import type { Address, Connection, Net, PeerProof } from '../ports.ts';
import { CertifiedSockets } from './certified-sockets.ts';
import { dialSocket, type NetOptions, netDefaults, OsConnection, startListening } from './net.ts';

/** A node's identity for other nodes, in PEM. */
export interface PeerTls {
  readonly certificate: Buffer;
  readonly key: Buffer;
  /** The authorities that sign certificates of nodes; several while they change. */
  readonly authorities: Buffer;
  /** Lists of revoked certificates, in PEM, one from each authority of the chain. Absent: none is revoked. */
  readonly revoked?: readonly string[];
  /** Also takes connections without TLS, and makes them to nodes that have no TLS. */
  readonly takesPlain: boolean;
  readonly handshakeMilliseconds: number;
}

export interface PeerNet extends Net {
  /** Replaces the identity for new connections, and closes the connections to nodes whose certificates it revokes. */
  identify(tls: PeerTls): void;
}

/** The first byte of a client that begins with TLS. Nodes without it begin with a letter. */
const handshakeByte = 0x16;
const silentMax = 256;
const plainRefused: PeerProof = {
  problem: 'the peer connected without TLS, but peer.tls.mode is "required" on this node',
};

export function createPeerNet(identity: PeerTls, options: Partial<NetOptions> = {}): PeerNet {
  let tls = identity;
  const settings = { ...netDefaults, ...options };
  const tcp = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 30_000, highWaterMark: settings.highWaterBytes };
  const secureOptions = () =>
    ({
      cert: tls.certificate,
      key: tls.key,
      ca: tls.authorities,
      ...(tls.revoked === undefined || tls.revoked.length === 0 ? {} : { crl: [...tls.revoked] }),
      minVersion: 'TLSv1.3',
      requestCert: true,
      // Refused in the handshake of nodes, so that both sides are told the reason.
      rejectUnauthorized: false,
    }) as const;
  const certified = new CertifiedSockets();
  const connectionOf = (socket: TLSSocket): Connection => {
    // An overlooked renewal must not stop a running cluster, so connections between nodes outlast their certificates.
    certified.watch(socket, false);
    return new OsConnection(socket, settings, proofOf(socket));
  };
  return {
    async listen(address, onConnection) {
      const secure = createTlsServer({ ...secureOptions(), handshakeTimeout: tls.handshakeMilliseconds });
      secure.on('secureConnection', (socket) => onConnection(connectionOf(socket)));
      secure.on('tlsClientError', (_, socket) => socket.destroy());
      const silent = new Set<Socket>();
      const server = createServer(tcp, (socket) => {
        silent.add(socket);
        if (silent.size > silentMax) silent.values().next().value!.destroy();
        const timer = setTimeout(() => socket.destroy(), tls.handshakeMilliseconds);
        const end = () => {
          clearTimeout(timer);
          silent.delete(socket);
        };
        socket.on('error', () => {});
        socket.once('close', end);
        socket.once('data', (chunk) => {
          end();
          socket.off('close', end);
          socket.pause();
          socket.unshift(chunk);
          if (chunk[0] === handshakeByte) {
            secure.setSecureContext(secureOptions());
            secure.emit('connection', socket);
          } else {
            onConnection(new OsConnection(socket, settings, tls.takesPlain ? null : plainRefused));
            socket.resume();
          }
        });
      });
      const port = await startListening(server, address);
      const close = async () => {
        server.close();
        for (const socket of silent) socket.destroy();
      };
      return { port, close };
    },
    connect(address, done) {
      const context = createSecureContext(secureOptions());
      dialSocket(address, settings, (error, socket) => {
        if (socket === null) return done(error, null);
        secureSocket(socket, context, tls.handshakeMilliseconds, connectionOf, (problem, connection) => {
          if (tls.takesPlain && isFromPlainNode(problem, socket)) connectPlainly(address, settings, done);
          else done(problem, connection);
        });
      });
    },
    identify(next) {
      tls = next;
      certified.closeRevoked(next.revoked);
    },
  };
}

type Done = (error: Error | null, connection: Connection | null) => void;

/** A node without TLS closes the connection at the first byte, and answers nothing. All other failures are those of a node with TLS. */
const isFromPlainNode = (problem: Error | null, { bytesRead }: Socket): boolean =>
  (problem as NodeJS.ErrnoException | null)?.code === 'ECONNRESET' && bytesRead === 0;

const connectPlainly = (address: Address, settings: NetOptions, done: Done) =>
  dialSocket(address, settings, (error, socket) =>
    done(error, socket === null ? null : new OsConnection(socket, settings)),
  );

function secureSocket(
  socket: Socket,
  secureContext: ReturnType<typeof createSecureContext>,
  milliseconds: number,
  connectionOf: (socket: TLSSocket) => Connection,
  done: Done,
): void {
  const secure = connectSecurely({
    socket,
    secureContext,
    rejectUnauthorized: false,
    // Nodes are known by their names, and not by those of their machines.
    checkServerIdentity: () => undefined,
  });
  const timer = setTimeout(() => secure.destroy(new Error('the TLS handshake timed out')), milliseconds);
  const failed = (error: Error) => {
    clearTimeout(timer);
    secure.on('error', () => {});
    secure.destroy();
    done(error, null);
  };
  secure.once('error', failed);
  secure.once('secureConnect', () => {
    clearTimeout(timer);
    secure.off('error', failed);
    done(null, connectionOf(secure));
  });
}

/** What is wrong with a certificate, by OpenSSL's codes. */
const problems: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'has expired',
  CERT_NOT_YET_VALID: 'is not valid yet',
  CERT_REVOKED: 'was revoked',
  UNABLE_TO_GET_CRL: 'cannot be checked: peer.tls.crl.file has no revocation list from its CA',
  CRL_HAS_EXPIRED: 'cannot be checked: a revocation list in peer.tls.crl.file has expired',
  INVALID_PURPOSE: 'is not valid for both server and client authentication',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'is not signed by a trusted CA',
  SELF_SIGNED_CERT_IN_CHAIN: 'is not signed by a trusted CA',
  UNABLE_TO_GET_ISSUER_CERT: 'is not signed by a trusted CA',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'is not signed by a trusted CA',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'is not signed by a trusted CA',
};

function proofOf(socket: TLSSocket): PeerProof {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return { problem: 'the peer presented no certificate' };
  const subject = certificate.subject.replaceAll('\n', ', ');
  if (socket.authorized)
    return {
      subject,
      isFor: (name) => certificate.checkHost(name, { subject: 'always', wildcards: false }) !== undefined,
    };
  const error: unknown = socket.authorizationError;
  const code = String((error as NodeJS.ErrnoException | null)?.code ?? error);
  return { problem: `the certificate of ${subject} ${problems[code] ?? `was rejected (${code})`}` };
}
