// Limits the intermediate authorities in a client's certificate chain. Node.js has no option for OpenSSL's own limit. Stateless.

import { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

export interface ChainLimit {
  /** The trusted authorities that have signed themselves. */
  readonly roots: readonly X509Certificate[];
  /** The maximum number of intermediate authorities. */
  readonly depth: number;
}

/** Withdraws the authorization of a socket whose chain is too long. Call this before `getPeerX509Certificate`, which removes certificates from the chain. */
export function limitChainDepth(socket: TLSSocket, limit: ChainLimit): void {
  if (!socket.authorized || reachesRoot(socket, limit)) return;
  Object.assign(socket, { authorized: false, authorizationError: 'CERT_CHAIN_TOO_LONG' });
}

const isSignedBy = (subject: X509Certificate, issuer: X509Certificate): boolean =>
  subject.issuer === issuer.subject && subject.verify(issuer.publicKey);

/** Node.js links the certificates by their names alone, so a client could add one that shortens the chain. Each signature is checked for that reason. */
function reachesRoot(socket: TLSSocket, { roots, depth }: ChainLimit): boolean {
  let link = socket.getPeerCertificate(true);
  let subject = new X509Certificate(link.raw);
  for (let intermediates = 0; !roots.some((root) => isSignedBy(subject, root)); intermediates++) {
    link = link.issuerCertificate;
    if (intermediates === depth || !link?.raw) return false;
    const issuer = new X509Certificate(link.raw);
    if (!issuer.ca || !isSignedBy(subject, issuer)) return false;
    subject = issuer;
  }
  return true;
}
