// Limits the intermediate authorities in a client's certificate chain. Node.js has no option for OpenSSL's own limit. Stateless.

import { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

/**
 * Withdraws the authorization of a socket whose chain has more than `depth` intermediate authorities. `authorities`: the trusted ones, in PEM.
 * Call this before `getPeerX509Certificate`, which removes certificates from the socket's chain.
 */
export function limitChainDepth(socket: TLSSocket, authorities: Buffer, depth: number): void {
  if (!socket.authorized || reachesRoot(socket, authorities, depth)) return;
  Object.assign(socket, { authorized: false, authorizationError: 'CERT_CHAIN_TOO_LONG' });
}

/** Node.js links the certificates by their names alone, so a client could add one that shortens the chain. Each signature is checked for that reason. */
function reachesRoot(socket: TLSSocket, authorities: Buffer, depth: number): boolean {
  let subject = socket.getPeerCertificate(true);
  for (let intermediates = 0; intermediates <= depth && subject.issuerCertificate?.raw; intermediates++) {
    const issuer = new X509Certificate(subject.issuerCertificate.raw);
    if (!new X509Certificate(subject.raw).verify(issuer.publicKey)) return false;
    subject = subject.issuerCertificate;
    if (subject.issuerCertificate === subject) return authorities.includes(issuer.toString());
    if (!issuer.ca) return false;
  }
  return false;
}
