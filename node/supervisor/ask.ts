// Asks a node over its HTTP port what needs no login, for the launcher and for health checks. Stateless. Invariant: calls back exactly once, whatever
// the node answers.

import { request } from 'node:http';
import { request as requestSecurely } from 'node:https';
import type { Settings } from '../config/config.ts';

const timeoutMilliseconds = 1_000;
/** A longer answer is ignored. */
const bodyBytesMax = 16 * 1024 * 1024;

export interface NodeAnswer {
  readonly statusCode: number;
  /** The parsed JSON; null: the answer is not JSON. */
  readonly value: unknown;
}

type HttpSettings = Pick<Settings, 'http.host' | 'http.port' | 'http.tls.host' | 'http.tls.port'>;

/** Resolves with null if the node does not answer. `host`: where the node is; default: this machine. */
export function askNode(settings: HttpSettings, path: string, host?: string): Promise<NodeAnswer | null> {
  const isPlain = settings['http.port'] !== 0;
  const hosts = isPlain || settings['http.tls.host'].length === 0 ? settings['http.host'] : settings['http.tls.host'];
  return new Promise((resolve) => {
    const asking = (isPlain ? request : requestSecurely)(
      {
        host: host ?? reachableHost(hosts[0]),
        port: isPlain ? settings['http.port'] : settings['http.tls.port'],
        path,
        agent: false,
        timeout: timeoutMilliseconds,
        // No secret is sent, and the answer is what anybody gets: the certificate may be for names that this machine does not use.
        rejectUnauthorized: false,
      },
      (response) => {
        let body = '';
        response.setEncoding('utf8');
        response.on('data', (chunk: string) => {
          if (body.length + chunk.length > bodyBytesMax) asking.destroy();
          else body += chunk;
        });
        response.on('end', () => resolve({ statusCode: response.statusCode ?? 0, value: parse(body) }));
        response.on('error', () => resolve(null));
      },
    );
    asking.on('timeout', () => asking.destroy());
    asking.on('close', () => resolve(null));
    asking.on('error', () => resolve(null));
    asking.end();
  });
}

/** Returns an address to connect to, for an address that a node listens on. */
export function reachableHost(host = '127.0.0.1'): string {
  if (host === '0.0.0.0') return '127.0.0.1';
  return host === '::' ? '::1' : host;
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
