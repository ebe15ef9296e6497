// The URIs of brokers, as RabbitMQ reads them. PURE.
//
//   amqp[s]://[user[:password]@][host[:port]][/vhost][?name=value&…]

import type { TlsWishes, WirePlace } from '../ports.ts';

/** The nodes of one broker. */
export type Uris = string | readonly string[];

/** Another broker. */
export interface Remote {
  /** An import can store a placeholder in place of a URI. */
  readonly uris: readonly string[];
  readonly reconnectMillisecondsMax: number;
  /** The virtual host for a URI without a path. Absent: '/'. */
  readonly defaultVhost?: string;
  /** True if the URIs mean this cluster, whatever their hosts are. */
  readonly isOwn?: boolean;
  /** The source or target of an AMQP 1.0 link. Absent: the protocol is AMQP 0-9-1. */
  readonly terminus?: { readonly side: 'src' | 'dest'; readonly address: string };
}

export interface Address extends WirePlace {
  readonly vhost: string;
  readonly user: string;
  readonly password: string;
  readonly mechanism: 'PLAIN' | 'EXTERNAL' | 'ANONYMOUS';
  readonly heartbeatSeconds: number;
  /** The URI without user, password and query. */
  readonly shown: string;
}

export interface Amqp10Address extends Address {
  /** For the frame `open`. RabbitMQ and Warren read `vhost:NAME` from it. */
  readonly hostname: string;
  readonly containerId: string | undefined;
}

const heartbeatSecondsUsual = 10;

/** Reads a URI without a host, which means this cluster. Null: it has a host, or is malformed. */
export function readLocalUri(
  uri: string,
  defaultVhost = '/',
): { readonly vhost: string; readonly user: string | null } | null {
  const parts = /^amqps?:\/\/(?:([^:@/?#]*)(?::[^@/?#]*)?@)?(?:\/([^/?#]*))?(?:\?[^#]*)?$/i.exec(uri);
  if (parts === null) return null;
  try {
    return {
      vhost: decodeURIComponent(parts[2] ?? '') || defaultVhost,
      user: decodeURIComponent(parts[1] ?? '') || null,
    };
  } catch {
    return null;
  }
}

/** Returns the address of a URI without a host, where the bridge logs in as its own `user`. Null: the URI has a host. */
export function localAddress(uri: string, user: string, defaultVhost?: string): Address | null {
  const vhost = readLocalUri(uri, defaultVhost)?.vhost;
  if (vhost === undefined) return null;
  return {
    ...{ host: '', port: 0, tls: null, own: { isCertain: true, provenUser: user, isLocalClient: true } },
    ...{ vhost, user, password: '', mechanism: 'EXTERNAL', heartbeatSeconds: heartbeatSecondsUsual },
    shown: shownUri(uri),
  };
}

/** Reads a URI with a host. A text tells what is wrong with it, and repeats nothing of it. */
export function readAddress(uri: string, defaultVhost = '/'): Address | string {
  const parts =
    /^amqp(s?):\/\/(?:([^:@/?#]*)(?::([^@/?#]*))?@)?([\w.-]+|\[[\da-f:.]+\])(?::(\d*))?(?:\/([^@/?#]*))?(?:\?([^@#]*))?$/i.exec(
      uri,
    );
  if (parts === null)
    return 'must be a URI such as amqp://USER:PASSWORD@HOST:PORT/VHOST, with special characters percent-encoded (%40 for @, %2F for /)';
  const [, secure, user, password = 'guest', host, digits, path, search = ''] = parts;
  const port = Number(digits || (secure ? 5671 : 5672));
  if (port < 1 || port > 65_535) return 'must have a port from 1 to 65535';
  const query = queryOf(search);
  const problem = queryProblem(query);
  if (problem !== null) return problem;
  try {
    const vhost = path ? decodeURIComponent(path) : defaultVhost;
    if (Buffer.byteLength(vhost) > 255) return 'has a vhost name longer than 255 bytes';
    return {
      // Only the parser of HTTP's addresses turns `0x7f.1` into the form that the guard knows.
      host: new URL(`http://${host}`).hostname.replace(/^\[|\]$/g, ''),
      ...{ port, vhost, user: decodeURIComponent(user || 'guest'), password: decodeURIComponent(password) },
      tls: secure ? tlsIn(query) : null,
      own: { isCertain: false, provenUser: null, isLocalClient: false },
      mechanism: query.get('auth_mechanism')?.toLowerCase() === 'external' ? 'EXTERNAL' : 'PLAIN',
      heartbeatSeconds: Number(query.get('heartbeat')) || heartbeatSecondsUsual,
      shown: shownUri(uri),
    };
  } catch {
    return 'has an invalid host or invalid percent-encoding: write a literal % as %25';
  }
}

/** Returns what the URI of a valid `address` means in AMQP 1.0, where a URI without a user logs in anonymously. */
export function amqp10Address(uri: string, address: Address): Amqp10Address {
  const query = queryOf(uri.replace(/^[^?]*/, ''));
  const { host, vhost, heartbeatSeconds, mechanism } = address;
  const usual = mechanism === 'PLAIN' && !uri.includes('@') ? 'ANONYMOUS' : mechanism;
  return {
    ...address,
    mechanism: saslMechanisms.get(query.get('sasl')) ?? usual,
    heartbeatSeconds: Math.ceil(Number(query.get('idle_time_out')) / 1_000) || heartbeatSeconds,
    hostname: query.get('hostname') || (vhost === '/' ? host : `vhost:${vhost}`),
    containerId: query.get('container_id') || undefined,
  };
}

const saslMechanisms = new Map<string | null, Address['mechanism']>([
  ['anon', 'ANONYMOUS'],
  ['external', 'EXTERNAL'],
  ['plain', 'PLAIN'],
]);

const queryOf = (search: string) => new URLSearchParams(search.replaceAll('+', '%2B'));

/** Returns the first URI without user, password and query. */
export const shownUri = (uris: Uris): string => [uris].flat()[0]!.replace(/(?<=\/\/)[^/?]*@|\?.*/gs, '');

const queryRules = {
  heartbeat: [/^\d{1,4}$/, 'a number of seconds up to 9999'],
  idle_time_out: [/^\d{1,7}$/, 'a number of milliseconds up to 9999999'],
  sasl: [/^(anon|plain|external)$/, 'anon, plain or external'],
  verify: [/^verify_(peer|none)$/, 'verify_peer or verify_none'],
  auth_mechanism: [/^(plain|amqplain|external)$/i, 'plain or external'],
  server_name_indication: [/^[\w.-]{1,253}$/, 'a host name'],
} as const;

function queryProblem(query: URLSearchParams): string | null {
  for (const [name, [pattern, allowed]] of Object.entries(queryRules))
    if (query.has(name) && !pattern.test(query.get(name)!)) return `has an invalid ${name}: expected ${allowed}`;
  return null;
}

function tlsIn(query: URLSearchParams): TlsWishes {
  const given = (name: string) => query.get(name) || undefined;
  const serverName = given('server_name_indication');
  return {
    authorityFile: given('cacertfile'),
    certificateFile: given('certfile'),
    keyFile: given('keyfile'),
    keyPassword: given('password'),
    serverName: serverName === 'disable' ? undefined : serverName,
    verifies: given('verify') !== 'verify_none',
  };
}
