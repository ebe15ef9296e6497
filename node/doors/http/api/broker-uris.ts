// Checks the URIs of shovels and upstreams, and hides their passwords. No error repeats a URI. Pure.

import { unescape as decoded } from 'node:querystring';
import { type Address, readAddress, readLocalUri, shownUri, type Uris } from '../../../bridges/remote/uris.ts';
import { badRequest, Unsupported } from '../../http-kit/values.ts';
import { hidden } from './push-secrets.ts';

/** Why a bridge of this virtual host may not connect to a place, or null. */
export type WireRefusal = (place: Address, vhost: string) => string | null;

const urisMax = 16;
const uriLengthMax = 2_048;

const isBounded = (uri: unknown): uri is string => typeof uri === 'string' && uri.length <= uriLengthMax;
export const localUri = (uri: unknown) => (isBounded(uri) ? readLocalUri(uri) : null);

/** A word that a deployment replaces. It has none of the signs that stand around a password. */
const isPlaceholder = (uri: string): boolean => /^[\w$%{}()<>. -]+$/.test(uri);

/** Whether a node may have connected to one of these. */
export const isReal = (uris: Uris): boolean =>
  [uris].flat().some((uri) => localUri(uri) !== null || typeof readAddress(uri) !== 'string');

/** For a valid URI. The names in a query can be percent-encoded too. */
const withQueryPassword = (uri: string, password: string): string =>
  uri.replace(/(?<=\?).*/s, (query) =>
    query
      .split('&')
      .map((pair) => (/^\??password=./is.test(decoded(pair)) ? pair.replace(/=.*/s, `=${password}`) : pair))
      .join('&'),
  );

const hideIn = (uri: string): string =>
  withQueryPassword(uri.replace(/^(\w+:\/\/[^:@/?]*):[^@/?]+@/, `$1:${hidden}@`), hidden);

export const hidePasswords = (uris: Uris): Uris => (typeof uris === 'string' ? hideIn(uris) : uris.map(hideIn));

/** For the audit log. */
export const hostsOf = (uris: Uris): string => [uris].flat().map(shownUri).join(' ');

/** Returns the user that unchecked URIs without a host name. */
export const userInUris = (given: unknown): string | undefined =>
  (Array.isArray(given) ? given.slice(0, urisMax) : [given])
    .map((uri) => localUri(uri)?.user)
    .find((user) => typeof user === 'string');

/**
 * Returns checked URIs. Those without a host lose their passwords, because the bridge acts as `user` there. `kept`: the present URIs of the same field,
 * or why the author cannot use their passwords.
 */
export function readUris(given: unknown, user: unknown, what: string, kept: readonly string[] | string): Uris {
  const uris = [given].flat();
  if (uris.length > urisMax) throw badRequest(`${what} has more than ${urisMax} URIs`);
  const read = uris.some(localUri) ? readLocalUris(uris, user, what) : readRemoteUris(uris, what, kept);
  return Array.isArray(given) ? read : read[0]!;
}

const readLocalUris = (uris: readonly unknown[], user: unknown, what: string): string[] =>
  uris.map((uri) => {
    const local = localUri(uri);
    if (local === null)
      throw badRequest(`${what} mixes URIs with and without a host: all URIs in a list must refer to the same broker`);
    if (local.vhost !== localUri(uris[0])!.vhost)
      throw badRequest(`${what} refers to more than one vhost: use the same vhost in all URIs`);
    if ((local.user ?? user) !== user)
      throw badRequest(
        `${what} contains a different user name than the 'user' field of the shovel or upstream: remove the user name from the URI`,
      );
    return withQueryPassword(uri as string, '').replace(/^(\w+:\/\/[^:@/?]*):[^@]*@/, '$1@');
  });

function readRemoteUris(uris: readonly unknown[], what: string, kept: readonly string[] | string): string[] {
  const vhosts = new Set<string>();
  const read = uris.map((one, at) => {
    if (!isBounded(one))
      throw badRequest(`${what} must be a URI of at most ${uriLengthMax} characters, or a list of them`);
    const uri = decoded(one).includes(hidden) ? restore(one, at, what, kept) : one;
    if (isPlaceholder(uri)) return uri;
    const address = readAddress(uri);
    if (typeof address === 'string') throw badRequest(`${what} ${address}`);
    vhosts.add(address.vhost);
    return uri;
  });
  if (vhosts.size > 1) throw badRequest(`${what} refers to more than one vhost: use the same vhost in all URIs`);
  return read;
}

/** With any other change of the URI, the author could have the password sent to another server, or without TLS. */
function restore(uri: string, at: number, what: string, kept: readonly string[] | string): string {
  const candidates = typeof kept === 'string' ? [] : [...kept.slice(at), ...kept];
  const found = candidates.find((one) => hideIn(one) === uri);
  if (found !== undefined) return found;
  const why = typeof kept === 'string' ? kept : 'the URI has changed';
  throw new Unsupported(
    `${what} has the placeholder '${hidden}' as its password, but ${why}: enter the actual password`,
  );
}

/** Returns why nodes would not connect to one of these checked URIs, beginning with the field's name; or null. `isOwn`: as in `Remote`. */
export function urisRefusal(
  field: string,
  uris: Uris,
  vhost: string,
  refusalOf: WireRefusal,
  isOwn = false,
): string | null {
  for (const uri of [uris].flat()) {
    if (localUri(uri) !== null) continue;
    const address = readAddress(uri);
    const refusal =
      typeof address === 'string'
        ? 'the URI is a placeholder; enter a real URI such as amqp://USER:PASSWORD@HOST:PORT/VHOST'
        : refusalOf({ ...address, own: { ...address.own, isCertain: isOwn } }, vhost);
    if (refusal !== null) return `${field}: ${refusal}`;
  }
  return null;
}
