// Where a request comes from: the pages of this node, a page of elsewhere, or a program. Pure.
//
// A browser says which page sends a request, and a page cannot change that. Programs say nothing.

import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { hostname } from 'node:os';

type Headers = IncomingMessage['headers'];

export type Sender = 'program' | 'own page' | 'other page';

export function senderOf(headers: Headers): Sender {
  const { origin } = headers;
  const site = headers['sec-fetch-site'];
  if (origin === undefined) {
    if (site === undefined) return 'program';
    return site === 'same-origin' || site === 'none' ? 'own page' : 'other page';
  }
  if (site !== undefined) return site === 'same-origin' ? 'own page' : 'other page';
  // Browsers leave out `sec-fetch-site` for plain HTTP. A proxy may tell the host that the browser knows; pages of elsewhere cannot add headers.
  const hosts = [headers.host, headers['x-forwarded-host']];
  return hosts.some((host) => host !== undefined && host === hostOf(origin)) ? 'own page' : 'other page';
}

const hostOf = (origin: string): string | null => (URL.canParse(origin) ? new URL(origin).host : null);

/**
 * The client came by an address, as localhost, or by the machine's name: not by a name that DNS gives. The owner of a domain can point it at 127.0.0.1,
 * and his pages would then pass as this node's own, on the machine of a visitor.
 */
export function isLocalName(headers: Headers): boolean {
  const name = hostNameOf(headers);
  return isIP(name) !== 0 || name === 'localhost' || name.endsWith('.localhost') || name === hostname().toLowerCase();
}

/** As `isLocalName`, and also true for names that nobody can register in the public DNS, such as those of containers. */
export const isPrivateName = (headers: Headers): boolean =>
  isLocalName(headers) || /^[^.]*$|\.(internal|local)$/.test(hostNameOf(headers));

const hostNameOf = ({ host = '' }: Headers): string =>
  host
    .toLowerCase()
    .replace(/:\d+$/, '')
    .replace(/^\[(.*)\]$/, '$1');
