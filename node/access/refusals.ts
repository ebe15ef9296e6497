// Counts refusals by user and network, and returns how long the client must wait after each. The wait doubles, up to a limit.
//
// Never counted by network alone, as all clients behind a load balancer have one address; nor by user alone, or anybody could lock a user out.
//
// State owned: counts by user and network, until they are forgotten. Bounded: the oldest counts are dropped first.

import type { Clock } from '../../cluster/index.ts';

export interface RefusalLimits {
  /** Number of refusals without a wait. */
  readonly free: number;
  /** Wait after the first refusal beyond `free`. */
  readonly firstMilliseconds: number;
  /** Longest wait after a refusal. */
  readonly mostMilliseconds: number;
  /** A count is forgotten after this time without another refusal. */
  readonly forgetMilliseconds: number;
  readonly countsMax: number;
}

export const refusalLimits: RefusalLimits = {
  free: 5,
  firstMilliseconds: 250,
  mostMilliseconds: 4_000,
  forgetMilliseconds: 300_000,
  countsMax: 10_000,
};

interface Count {
  refusals: number;
  lastAt: number;
}

export class Refusals {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #limits: RefusalLimits;
  /** Counts of refusals, sorted by the time of the last one. */
  readonly #counts = new Map<string, Count>();

  constructor(clock: Pick<Clock, 'now'>, limits: RefusalLimits = refusalLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Counts a refusal, and returns the milliseconds to wait. */
  add(user: string, remoteAddress: string): number {
    const { free, firstMilliseconds, mostMilliseconds, forgetMilliseconds, countsMax } = this.#limits;
    const key = clientKey(user, remoteAddress);
    const now = this.#clock.now();
    const known = this.#counts.get(key);
    const refusals = known === undefined || now - known.lastAt >= forgetMilliseconds ? 1 : known.refusals + 1;
    this.#counts.delete(key);
    this.#counts.set(key, { refusals, lastAt: now });
    if (this.#counts.size > countsMax) this.#counts.delete(this.#counts.keys().next().value!);
    return refusals <= free
      ? 0
      : Math.min(mostMilliseconds, firstMilliseconds * 2 ** Math.min(refusals - free - 1, 30));
  }
}

/** Names that are equal up to this length share a count, so that long names take little memory. */
const nameLengthMax = 255;

/** Names a user at a network. */
export const clientKey = (user: string, remoteAddress: string): string =>
  `${networkOf(remoteAddress)} ${user.slice(0, nameLengthMax)}`;

/**
 * Returns the network of an address: an IPv4 address itself, or the first 64 bits of an IPv6 address, because one machine may use all addresses in
 * them. `remoteAddress`: with or without a port.
 */
export function networkOf(remoteAddress: string): string {
  const address = remoteAddress.replace(/^\[(.*)\]:\d+$/, '$1').replace(/^([\d.]+):\d+$/, '$1');
  const [, mapped] = /^::ffff:([\d.]+)$/i.exec(address) ?? [];
  if (mapped !== undefined) return mapped;
  if (!address.includes(':')) return address;
  const [head = '', tail] = address.split('::');
  const groups = head === '' ? [] : head.split(':');
  if (tail !== undefined) {
    const last = tail === '' ? [] : tail.split(':');
    while (groups.length + last.length < 8) groups.push('0');
    groups.push(...last);
  }
  return `${groups.slice(0, 4).join(':')}::/64`;
}
