// Hosts that mean a machine itself, or all of its addresses; lists of addresses.

import { BlockList, isIP, isIPv4 } from 'node:net';

/** True for an address of this machine that other machines cannot reach. */
export const isLoopbackHost = (host: string): boolean => /^(127\.|::1$|::ffff:127\.|localhost$)/i.test(host);

/** The address of a proxy's client. The loopback address of another machine is none of this one: then the proxy's own address counts. */
export const toldBy = (proxy: string, client: string): string =>
  isLoopbackHost(client) && !isLoopbackHost(proxy) ? proxy : client;

/** True for an address on which a node can listen, but to which no client can connect. */
export const isWildcardHost = (host: string): boolean => host === '0.0.0.0' || host === '::';

/** Returns whether an address is among these addresses and networks, such as `10.0.0.0/8`. */
export function matcherOf(networks: readonly string[]): (address: string) => boolean {
  const list = new BlockList();
  for (const network of networks) {
    const [address = '', bits] = network.split('/');
    const family = isIPv4(address) ? 'ipv4' : 'ipv6';
    if (bits === undefined) list.addAddress(address, family);
    else list.addSubnet(address, Number(bits), family);
  }
  // IPv4 clients of a port for both have addresses such as ::ffff:10.0.0.1.
  return (address) => {
    const plain = address.replace(/^::ffff:(?=\d+\.)/i, '');
    return isIP(plain) !== 0 && list.check(plain, isIPv4(plain) ? 'ipv4' : 'ipv6');
  };
}

export interface Place {
  readonly host: string;
  readonly port: number;
}

/** Splits HOST:PORT. An IPv6 address loses its brackets. */
export function placeOf(address: string): Place {
  const colon = address.lastIndexOf(':');
  return { host: address.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(address.slice(colon + 1)) };
}
