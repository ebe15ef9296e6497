// A request of the management API, as its handlers see it. Pure.

import type { Principal } from '../../broker/api.ts';
import type { BodyMemory, Document } from './body.ts';
import { badRequest, type Description } from './values.ts';

/** `Query`, `Body`: what the route's description makes of them. */
export interface ApiRequest<Query = unknown, Body = unknown> {
  readonly query: Query;
  readonly principal: Principal;
  readonly remoteAddress: string;
  /** Calls `run` once if the client closes its connection before it has its answer. */
  onLost(run: () => void): void;
  /** Returns a header of the request. `name`: in lower case. */
  header(name: string): string | undefined;
  /** Returns the body as it was sent. Rejects if it is too large, or has no place in `memory`. `bytesMax`: default: as for all bodies. */
  bytes(memory: BodyMemory, bytesMax?: number): Promise<Buffer>;
  /** A request without a body has an empty object. Rejects if the body is too large, not JSON, or not as the route describes it. */
  body(): Promise<Body>;
  /** Returns definitions. Rejects like `body`, and if there are none. */
  document(): Promise<Document>;
}

/** A request before it reaches its route. */
export type RawRequest = ApiRequest<URLSearchParams, Description>;

/**
 * Splits the path of a request into its names; an empty one stays where it is. Slashes before and after all parts have no meaning. Throws for invalid
 * percent-encoding.
 */
export function pathOf(path: string): string[] {
  const parts = path.split('/');
  const start = parts.findIndex((part) => part !== '');
  try {
    return start < 0 ? [] : parts.slice(start, parts.findLastIndex((part) => part !== '') + 1).map(decodeURIComponent);
  } catch {
    throw badRequest(`invalid percent-encoding in path '${path}': write a percent sign as %25`);
  }
}
