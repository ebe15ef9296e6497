// Closes open TLS connections whose peer certificate is revoked or expires. OpenSSL checks a certificate only during the handshake, and Node.js cannot
// check one against a revocation list afterwards, so this file compares issuers and serial numbers (RFC 5280, sections 4.1 and 5.1).
//
// State owned: the watched sockets, their expiry timers, and the latest revocations.

import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';

/** `setTimeout` overflows after 24 days. */
const timerMillisecondsMax = 86_400_000;
const Tag = { integer: 0x02, sequence: 0x30 } as const;

export class CertifiedSockets {
  /** The `idOf` each certificate in a socket's chain. */
  readonly #chains = new Map<TLSSocket, readonly string[]>();
  #revoked: ReadonlySet<string> = new Set();

  /** Call this before `getPeerX509Certificate`, which removes certificates from the socket's chain. */
  watch(socket: TLSSocket, endsAtExpiry: boolean): void {
    if (!socket.authorized) return;
    const chain = new Set<DetailedPeerCertificate>();
    for (let next = socket.getPeerCertificate(true); next?.raw && !chain.has(next); next = next.issuerCertificate)
      chain.add(next);
    const ids = [...chain].flatMap(({ raw }) => idOfCertificate(raw) ?? []);
    this.#chains.set(socket, ids);
    // A handshake that began before the lists changed has used the earlier ones.
    if (ids.some((id) => this.#revoked.has(id))) queueMicrotask(() => socket.destroy());
    const [own] = chain;
    const expiresAt = own === undefined || !endsAtExpiry ? null : Date.parse(own.valid_to);
    let timer: NodeJS.Timeout | undefined;
    const followExpiry = (at: number) => {
      const check = () => (Date.now() < at ? followExpiry(at) : socket.destroy());
      timer = setTimeout(check, Math.max(0, Math.min(at - Date.now(), timerMillisecondsMax))).unref();
    };
    if (expiresAt !== null) followExpiry(expiresAt);
    socket.once('close', () => {
      clearTimeout(timer);
      this.#chains.delete(socket);
    });
  }

  /** `lists`: revocation lists in PEM that OpenSSL has accepted. */
  closeRevoked(lists: readonly string[] = []): void {
    this.#revoked = new Set(lists.flatMap(revokedIn));
    for (const [socket, ids] of this.#chains) if (ids.some((id) => this.#revoked.has(id))) socket.destroy();
  }
}

/** Null: the certificate is not strict DER. OpenSSL accepts some of these, and they are checked only in the handshake. */
function idOfCertificate(der: Buffer): string | null {
  try {
    const fields = signedFields(der);
    return idOf(issuerIn(fields), fields.find(({ tag }) => tag === Tag.integer)!);
  } catch {
    return null;
  }
}

function revokedIn(list: string): string[] {
  const fields = signedFields(Buffer.from(list.replace(/-----[^-]+-----/g, ''), 'base64'));
  // An empty list has no third sequence.
  const entries = fields.filter(({ tag }) => tag === Tag.sequence)[2];
  if (entries === undefined) return [];
  const issuer = issuerIn(fields);
  return readElements(entries.content).map(({ content }) => idOf(issuer, readElements(content)[0]!));
}

interface Element {
  readonly tag: number;
  readonly content: Buffer;
}

const idOf = (issuer: Element, serial: Element): string =>
  `${issuer.content.toString('base64')} ${serial.content.toString('base64')}`;

/** In certificates and revocation lists alike, the issuer is the sequence that follows the signature algorithm. */
const issuerIn = (fields: readonly Element[]): Element => fields.filter(({ tag }) => tag === Tag.sequence)[1]!;

const signedFields = (der: Buffer): Element[] => readElements(readElements(readElements(der)[0]!.content)[0]!.content);

/** Splits DER into its top-level elements. */
function readElements(der: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < der.length;) {
    const first = der[at + 1]!;
    const lengthBytes = first < 0x80 ? 0 : first & 0x7f;
    const start = at + 2 + lengthBytes;
    const end = start + (lengthBytes === 0 ? first : der.readUIntBE(at + 2, lengthBytes));
    elements.push({ tag: der[at]!, content: der.subarray(start, end) });
    at = end;
  }
  return elements;
}
