// What the claims of a token allow, by the rules of RabbitMQ's plugin rabbitmq_auth_backend_oauth2. Pure.
//
//   rabbitmq.read:shop/orders-*        with the prefix `rabbitmq.`: reads from queues that begin with orders-, in the virtual host shop
//   rabbitmq.write:shop/events/eu.*    publishes to the exchange events; if that is a topic exchange, with routing keys that begin with eu.
//   rabbitmq.tag:administrator         has the tag
//
// A `*` stands for any text, and %2A for the character itself. `{vhost}` stands for the virtual host, `{NAME}` for a claim of the token. At a topic
// exchange only scopes with a third part count.

import { Memo } from '../../../cluster/index.ts';
import type { Grant, KeyFilter } from '../principal.ts';
import type { Claims } from './jwt.ts';

export interface ScopeRules {
  readonly resourceServerId: string;
  readonly scopePrefix: string;
  /** Paths of further claims with scopes, such as `realm_access.roles`. */
  readonly additionalKeys: readonly string[];
  /** The scopes that a name stands for. */
  readonly aliases: ReadonlyMap<string, readonly string[]>;
}

/** Where Keycloak puts the scopes of a requesting party token. */
const requestingPartyKey = 'authorization.permissions.scopes';
const scopesMax = 2_048;
const tagPrefix = 'tag:';

/** Returns the scopes of a token that are for this cluster, without their prefix; null: there are too many. */
export function scopesOf(claims: Claims, rules: ScopeRules): readonly string[] | null {
  const { scopePrefix, additionalKeys, aliases } = rules;
  const named = ['scope', requestingPartyKey, ...additionalKeys].flatMap((path) =>
    scopesAt(claims, path.split('.'), rules.resourceServerId),
  );
  const all = new Set([...named, ...named.flatMap((scope) => aliases.get(scope) ?? [])]);
  const own = [...all].filter((scope) => scope.startsWith(scopePrefix)).map((scope) => scope.slice(scopePrefix.length));
  if (own.length > scopesMax) return null;
  return own.map((scope) => withClaims(scope, claims)).sort();
}

export const tagsOf = (scopes: readonly string[]): readonly string[] =>
  scopes.filter((scope) => scope.startsWith(tagPrefix)).map((scope) => scope.slice(tagPrefix.length));

/** A scope list, a text with spaces between, or an object that has either for each resource server. */
function scopesAt(value: unknown, path: readonly string[], server: string): string[] {
  if (path.length > 0) {
    if (Array.isArray(value)) return value.flatMap((item) => scopesAt(item, path, server));
    if (typeof value !== 'object' || value === null) return [];
    // A dot may also belong to a name, as in `https://example.com/roles`.
    return path.flatMap((_, at) => {
      const name = path.slice(0, at + 1).join('.');
      return Object.hasOwn(value, name) ? scopesAt((value as Claims)[name], path.slice(at + 1), server) : [];
    });
  }
  if (typeof value === 'string') return value.split(' ').filter((scope) => scope !== '');
  if (Array.isArray(value)) return value.filter((scope) => typeof scope === 'string');
  if (typeof value !== 'object' || value === null || !Object.hasOwn(value, server)) return [];
  const own = (value as Claims)[server];
  return typeof own === 'object' && !Array.isArray(own)
    ? []
    : scopesAt(own, [], server).map((scope) => `${server}.${scope}`);
}

/** Replaces `{NAME}` by the claim of this name. A value never adds a wildcard or a part. */
const withClaims = (scope: string, claims: Claims): string =>
  scope.replace(/\{([^{}]*)\}/g, (whole, name: string) => {
    if (name === 'vhost') return whole;
    const value = Object.hasOwn(claims, name) ? claims[name] : undefined;
    return literal(typeof value === 'string' ? value : name);
  });

const literal = (text: string): string =>
  encodeURIComponent(text.replace(/\p{Surrogate}/gu, '\ufffd')).replaceAll('*', '%2A');

interface Pattern {
  readonly right: string;
  readonly vhost: Glob;
  readonly name: Glob;
  readonly routingKey: Glob | null;
}
/** Returns the texts between the wildcards. Null: it matches nothing. */
type Glob = (vhost: string) => readonly string[] | null;

/** Topic exchanges whose filters a grant keeps. */
const filtersMax = 1_024;
/** By their globs. Connections with equal scopes share a filter, which then checks a message once for all. */
const sharedFilters = new Memo<string, KeyFilter>(256);
const scopePattern = /^(configure|write|read):([^/]*)\/([^/]*)(?:\/([^/]*))?$/;

/** `scopes`: as `scopesOf` returns them. `expiresAt`: in milliseconds since 1970. */
export function createGrant(scopes: readonly string[], expiresAt: number): Grant {
  const patterns = scopes.flatMap((scope): Pattern[] => {
    const [, right, vhost = '', name = '', routingKey] = scopePattern.exec(scope) ?? [];
    if (right === undefined) return [];
    const last = routingKey === undefined ? null : globOf(routingKey);
    return [{ right, vhost: globOf(vhost), name: globOf(name), routingKey: last }];
  });
  const applies = (one: Pattern, right: string, vhost: string, name: string) =>
    one.right === right && fits(one.vhost(vhost), vhost) && fits(one.name(vhost), name);
  const filters = new Memo<string, KeyFilter>(filtersMax);
  const topicKeys: Grant['topicKeys'] = (right, vhost, exchange) =>
    filters.get(`${right}\0${vhost}\0${exchange}`, () => {
      const globs = patterns
        .filter((one) => applies(one, right, vhost, exchange))
        .map((one) => one.routingKey?.(vhost));
      return sharedFilters.get(JSON.stringify(globs), () => filterOf(globs));
    });
  return {
    id: `${expiresAt} ${scopes.join(' ')}`,
    scopes,
    expiresAt,
    entersVhost: (vhost) => patterns.some((one) => fits(one.vhost(vhost), vhost)),
    allows: (right, vhost, name) => patterns.some((one) => applies(one, right, vhost, name)),
    allowsTopic: (right, vhost, exchange, routingKey) => topicKeys(right, vhost, exchange).matches(routingKey),
    topicKeys,
  };
}

/** A token can have a scope for each of a thousand topics. They are found by their beginnings. */
function filterOf(globs: readonly (readonly string[] | null | undefined)[]): KeyFilter {
  const byFirst = new Map<string, (readonly string[])[]>();
  for (const parts of globs)
    if (parts && byFirst.get(parts[0]!)?.push(parts) === undefined) byFirst.set(parts[0]!, [parts]);
  const longest = new Map<number, number>();
  for (const [{ length }, same] of byFirst) longest.set(length, Math.max(longest.get(length) ?? 0, same.length));
  const lengths = [...longest.keys()];
  return {
    matches: (key) =>
      lengths.some(
        (length) => length <= key.length && byFirst.get(key.slice(0, length))?.some((parts) => fits(parts, key)),
      ),
    weight: [...longest.values()].reduce((sum, count) => sum + count, 0),
  };
}

function globOf(pattern: string): Glob {
  const raw = pattern.split('*').map(decoded);
  if (raw.some((part) => part === null)) return () => null;
  return (vhost) => raw.map((part) => part!.map((piece) => piece ?? vhost).join(''));
}

function fits(parts: readonly string[] | null, text: string): boolean {
  if (parts === null) return false;
  const first = parts[0]!;
  if (parts.length === 1) return text === first;
  const last = parts[parts.length - 1]!;
  if (text.length < first.length + last.length || !text.startsWith(first) || !text.endsWith(last)) return false;
  // Each part at its first place after the one before leaves the most room for the others.
  const end = text.length - last.length;
  for (let next = 1, at = first.length; next < parts.length - 1; next++) {
    const found = text.indexOf(parts[next]!, at);
    at = found + parts[next]!.length;
    if (found < 0 || at > end) return false;
  }
  return true;
}

/** Returns the texts of a part; a null among them stands for the virtual host. Null: its encoding is damaged, so it matches nothing. */
function decoded(part: string): (string | null)[] | null {
  try {
    const texts = part.split('{vhost}').map((text) => decodeURIComponent(text.replaceAll('+', ' ')));
    return texts.flatMap((text, at) => (at === 0 ? [text] : [null, text]));
  } catch {
    return null;
  }
}
