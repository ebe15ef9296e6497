// Hosts that mean a machine itself, or all of its addresses; HOST:PORT. PURE.

/** True for an address of this machine that other machines cannot reach. */
export const isLoopbackHost = (host: string): boolean => /^(127\.|::1$|::ffff:127\.|localhost$)/i.test(host);

/** Compares names or addresses as texts. All loopback addresses count as one. */
export function isSameHost(one: string, other: string): boolean {
  const [first, second] = [one, other].map((host) => host.toLowerCase().replace(/^\[|\]$/g, '')) as [string, string];
  return first === second || (isLoopbackHost(first) && isLoopbackHost(second));
}

/** The address of a proxy's client. The loopback address of another machine is none of this one: then the proxy's own address counts. */
export const toldBy = (proxy: string, client: string): string =>
  isLoopbackHost(client) && !isLoopbackHost(proxy) ? proxy : client;

/** True for an address on which a node can listen, but to which no client can connect. */
export const isWildcardHost = (host: string): boolean => host === '0.0.0.0' || host === '::';

export interface Place {
  readonly host: string;
  readonly port: number;
}

/** Splits HOST:PORT. An IPv6 address loses its brackets. */
export function placeOf(address: string): Place {
  const colon = address.lastIndexOf(':');
  return { host: address.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(address.slice(colon + 1)) };
}
