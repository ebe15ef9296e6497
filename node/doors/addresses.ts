// Where clients find the ports of a node, as nodes tell each other and their clients. PURE.

import { isLoopbackHost, isWildcardHost, placeOf } from '../base/hosts.ts';
import type { DoorPort } from './door.ts';

/** HOST:PORT. `nodeHost`: the address that other nodes use, which stands for "all addresses". */
export function addressOf({ address = '', hosts, port }: DoorPort, nodeHost: string): string {
  if (address !== '') return address;
  const [first = nodeHost] = hosts;
  const host = isWildcardHost(first) ? nodeHost : first;
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/** What a port serves, with an `s` at the end for TLS. */
export const schemeOf = ({ protocol, hasTls }: DoorPort): string => (hasTls ? `${protocol}s` : protocol);

/** The clients of a port, for messages. */
export const clientsOf = ({ purpose, protocol }: DoorPort): string => purpose ?? `${protocol} clients`;

/** The addresses of all open ports, by their scheme. */
export const doorAddresses = (ports: readonly DoorPort[], nodeHost: string): Record<string, string> =>
  Object.fromEntries(ports.filter(({ port }) => port !== 0).map((port) => [schemeOf(port), addressOf(port, nodeHost)]));

/** The addresses that this node's own clients are told. A host that only this machine knows is left out, as `:PORT`: clients have reached the node by a better one. */
export const ownAddresses = (ports: readonly DoorPort[], nodeHost: string): Record<string, string> =>
  doorAddresses(
    ports.map((port) => {
      const { host } = placeOf(addressOf(port, nodeHost));
      const isVague = (port.address ?? '') === '' && (isLoopbackHost(host) || isWildcardHost(host));
      return isVague ? { ...port, address: `:${port.port}` } : port;
    }),
    nodeHost,
  );
