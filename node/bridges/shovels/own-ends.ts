// Finds the ends of a shovel whose URIs name this cluster, so that the checks for loops treat them like ends without a host. PURE.

import { parseAddress } from '../../message/addresses.ts';
import { type Address, amqp10Address, readAddress } from '../remote/uris.ts';
import { remoteOf, type ShovelDefinition } from './definition.ts';

/** True if the address is an AMQP port of this cluster, as far as that shows without a DNS lookup. */
export type OwnBrokerTest = (place: Address) => boolean;

/** Returns a definition with the same source and destination, in which no end in this cluster has a host. It is for checks, and cannot run. */
export const withoutOwnHosts = (given: ShovelDefinition, isOwnBroker: OwnBrokerTest): ShovelDefinition =>
  withoutOwnHost(withoutOwnHost(given, 'src', isOwnBroker), 'dest', isOwnBroker);

function withoutOwnHost(given: ShovelDefinition, side: 'src' | 'dest', isOwnBroker: OwnBrokerTest): ShovelDefinition {
  const { uris, isOwn, terminus } = remoteOf(given, side);
  const own = uris
    .flatMap((uri) => {
      const address = readAddress(uri);
      return typeof address === 'string' ? [] : amqp10Address(uri, address);
    })
    .find((address) => isOwn || isOwnBroker(address));
  if (own === undefined) return given;
  const vhost = terminus === undefined ? own.vhost : (/^vhost:(.*)/s.exec(own.hostname)?.[1] ?? '/');
  const local = { ...given, [`${side}-uri`]: `amqp:///${encodeURIComponent(vhost)}` };
  if (terminus === undefined) return local;
  const address = parseAddress(terminus.address);
  if (typeof address === 'string') return given;
  const { kind, exchange, key } = address;
  if (kind !== 'exchange') return key === null ? given : { ...local, [`${side}-queue`]: key };
  return { ...local, [`${side}-exchange`]: exchange, ...(key !== null && { [`${side}-exchange-key`]: key }) };
}
