// Which requests without a valid access key come from a program on the node's own machine. PURE.
//
// Web pages and proxies reach the node from this machine too, but for others: pages of any site can send forms to localhost, the owner of a domain can point
// it at 127.0.0.1, and a proxy forwards what it gets.

import type { IncomingMessage } from 'node:http';
import { isLoopback } from '../../access/logins.ts';
import { isLocalName, senderOf } from '../http-kit/origin.ts';

export type Visit = Pick<IncomingMessage, 'headers' | 'httpVersion'> & {
  readonly socket: Pick<IncomingMessage['socket'], 'remoteAddress'>;
};

/** Proxies add these headers, and those that begin with `x-forwarded-`. */
const proxyHeaders = ['forwarded', 'via', 'x-real-ip', 'x-client-ip'];

/** `isSignedInQuery`: the request has a signature in its query, which a page could write as well. */
export function isLocalProgram({ headers, httpVersion, socket }: Visit, isSignedInQuery: boolean): boolean {
  if (!isLoopback(socket.remoteAddress ?? '') || !isLocalName(headers) || senderOf(headers) !== 'program') return false;
  const isForwarded = Object.keys(headers).some(
    (name) => proxyHeaders.includes(name) || name.startsWith('x-forwarded-'),
  );
  // Some proxies add no header, but speak the old version of HTTP.
  if (isForwarded || httpVersion === '1.0') return false;
  // A browser lets no page of another site set these two headers.
  if (headers['x-amz-target'] !== undefined || headers.authorization?.startsWith('AWS4-') === true) return true;
  // Old browsers do not say which page sends a request, but all of them call themselves Mozilla.
  return isSignedInQuery && headers['user-agent']?.startsWith('Mozilla/') !== true;
}
