// The address of a request's client: that of its socket, or what the proxies of `proxies.http` tell in X-Forwarded-For. Each proxy adds the address of its
// own client at the end, so the last one that is no proxy counts; what stands before it could be invented.
//
// State owned: addresses of requests that came through proxies.

import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { isLoopbackHost, toldBy } from '../../base/hosts.ts';

const forwarded = new WeakMap<IncomingMessage, string>();
const unknown = 'unknown';

/** Call this first for each request, if there are proxies. */
export function noteForwarded(request: IncomingMessage, isProxy: (address: string) => boolean): void {
  let proxy = request.socket.remoteAddress ?? '';
  if (!isProxy(proxy)) return;
  const named = [request.headers['x-forwarded-for'] ?? []].flat().join(',').split(',').reverse();
  for (const text of named) {
    const address = withoutPort(text.trim());
    if (isIP(address) === 0) {
      // A proxy on this machine hides the address of its client: that does not make the client local.
      if (address !== '' && isLoopbackHost(proxy)) forwarded.set(request, unknown);
      return;
    }
    proxy = toldBy(proxy, address);
    forwarded.set(request, proxy);
    if (proxy !== address || !isProxy(address)) return;
  }
}

/** Some proxies add the port: `192.0.2.1:4711`, `[2001:db8::1]:4711`. */
const withoutPort = (text: string): string => text.replace(/^\[(.*)\](:\d+)?$/, '$1').replace(/^([\d.]+):\d+$/, '$1');

export const clientAddress = (request: IncomingMessage): string =>
  forwarded.get(request) ?? request.socket.remoteAddress ?? '';
