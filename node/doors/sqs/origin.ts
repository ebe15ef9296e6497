// The address at which a client has reached this node, perhaps by a proxy: queue URLs begin with it. Stateless.

import type { IncomingMessage } from 'node:http';
import { clientAddress } from '../http-kit/client-address.ts';

type Request = Pick<IncomingMessage, 'headers'> & { readonly socket: object };

const hostPattern = /^[\w.:[\]-]+$/;

/** Returns `scheme://host`. A client that forges these headers gets wrong URLs only in its own answers, and in its own messages to SNS. */
export function originOf({ headers, socket }: Request): string {
  // The first proxy has written its part first.
  const [forwarded = ''] = `${headers.forwarded ?? ''}`.split(',');
  const part = (name: string) => new RegExp(`(?:^|;)\\s*${name}="?([^";]*)`, 'i').exec(forwarded)?.[1];
  const first = (name: string) => /^[^,\s]+/.exec(`${headers[name] ?? ''}`)?.[0];
  const scheme = (part('proto') ?? first('x-forwarded-proto') ?? '').toLowerCase();
  const host = part('host') ?? first('x-forwarded-host') ?? '';
  const isSecure = scheme === 'https' || (scheme !== 'http' && 'encrypted' in socket);
  return `${isSecure ? 'https' : 'http'}://${hostPattern.test(host) ? host : (headers.host ?? 'localhost')}`;
}

/** True if the client used TLS. A proxy's header counts only if `proxies.http` lists the proxy, because any client can send that header. */
export const isSecure = (request: IncomingMessage): boolean =>
  ('encrypted' in request.socket || clientAddress(request) !== request.socket.remoteAddress) &&
  originOf(request).startsWith('https:');
