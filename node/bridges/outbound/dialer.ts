// Opens the connections of bridges, for any protocol. It connects only to addresses that the guard has just passed, and never to a name.

import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import { connect as connectTls, createSecureContext, getCACertificates, type SecureContext } from 'node:tls';
import type { Place } from '../../base/hosts.ts';
import { codeOf, DialFailure, placeText } from './failure.ts';
import type { Guard } from './guard.ts';

export interface Destination extends Place {
  readonly hasTls: boolean;
  /** Replace the node's authorities, the host as the certificate's name, and the check of the certificate. */
  readonly context?: SecureContext | undefined;
  readonly serverName?: string | undefined;
  readonly verifies?: boolean;
}

/** Returns a socket that is connecting to an IP address. */
export type Connect = (place: Place) => Socket;

/** A silent address gets this time if another address is left. */
const attemptMilliseconds = 2_000;
const attemptsMax = 8;

export class Dialer {
  readonly #guard: Guard;
  readonly #connect: Connect;
  readonly #authorities: readonly string[];
  #context: SecureContext | null = null;

  /** `authorities`: certificates in PEM that are trusted beside the usual ones. */
  constructor(guard: Guard, connect: Connect, authorities: readonly string[]) {
    this.#guard = guard;
    this.#connect = connect;
    this.#authorities = authorities;
  }

  /** Rejects with a `DialFailure`, unless it was aborted. The caller keeps the deadline. `onAdmitted` is called when the lookups are over. */
  async dial(destination: Destination, signal: AbortSignal, onAdmitted?: () => void): Promise<Socket> {
    const addresses = inOrderOfAttempts(await this.#guard.admit(destination));
    onAdmitted?.();
    const codes: string[] = [];
    for (const [at, host] of addresses.entries()) {
      signal.throwIfAborted();
      const socket = this.#connect({ host, port: destination.port });
      const giveUp = () => socket.destroy(Object.assign(new Error('no connection'), { code: 'ETIMEDOUT' }));
      const timer = at < addresses.length - 1 ? setTimeout(giveUp, attemptMilliseconds) : undefined;
      const code = await failureBefore('connect', socket, signal);
      clearTimeout(timer);
      if (code === null) return destination.hasTls ? this.#secure(socket, destination, signal) : socket;
      codes.push(code);
    }
    throw new DialFailure('unreached', connectReason(codes, placeText(destination)));
  }

  async #secure(plain: Socket, destination: Destination, signal: AbortSignal): Promise<Socket> {
    const own = this.#authorities;
    this.#context ??= createSecureContext(own.length === 0 ? {} : { ca: [...getCACertificates(), ...own] });
    const host = (destination.serverName ?? destination.host).replace(/\.$/, '');
    const socket = connectTls({
      socket: plain,
      host,
      // RFC 6066, section 3: an address is no server name.
      ...(isIP(host) === 0 && { servername: host }),
      secureContext: destination.context ?? this.#context,
      rejectUnauthorized: destination.verifies !== false,
    });
    const code = await failureBefore('secureConnect', socket, signal);
    if (code !== null) throw new DialFailure('unreached', tlsReason(code, placeText(destination)));
    return socket;
  }
}

/** Returns the code of the error, and destroys the socket. Null: the event has come. */
async function failureBefore(event: string, socket: Socket, signal: AbortSignal): Promise<string | null> {
  // An error must not end the process before the caller listens for errors.
  socket.on('error', () => {});
  try {
    await once(socket, event, { signal });
    return null;
  } catch (error) {
    socket.destroy();
    return codeOf(error);
  }
}

/** The second attempt takes the other family, because many networks route only one. */
function inOrderOfAttempts(addresses: readonly string[]): string[] {
  const first = addresses[0]!;
  const other = addresses.find((address) => isIP(address) !== isIP(first)) ?? first;
  return [...new Set([first, other, ...addresses])].slice(0, attemptsMax);
}

function connectReason(codes: readonly string[], place: string): string {
  if (codes.includes('ECONNREFUSED')) return `connection refused by ${place}`;
  if (codes.includes('ETIMEDOUT')) return `the connection to ${place} timed out`;
  return codes[0]!.endsWith('UNREACH') ? `no route to ${place}` : `cannot connect to ${place} (${codes[0]})`;
}

function tlsReason(code: string, place: string): string {
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return `the certificate of ${place} does not match the host name`;
  if (code === 'CERT_HAS_EXPIRED') return `the certificate of ${place} has expired`;
  if (/SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY)/.test(code))
    return `the certificate of ${place} was issued by an unknown certificate authority (add the authority to bridges.ca.file)`;
  if (/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/.test(code)) return `${place} does not speak TLS`;
  return `the TLS handshake with ${place} failed (${code})`;
}
