// A guard with names and a cluster that the test makes up.

import type { Place } from '../../../../node/base/hosts.ts';
import { Guard } from '../../../../node/bridges/outbound/guard.ts';
import { Resolver } from '../../../../node/bridges/outbound/resolver.ts';

export const ownAddress = '10.0.0.1';

/** The resolver's clock runs so fast that every use of a name looks it up. */
export function guardOf(
  allow: string,
  names: Record<string, string[] | Promise<string[]>> = {},
  cluster: readonly Place[] = [],
  brokers: readonly Place[] = [],
): Guard {
  let now = 0;
  const lookup = async (name: string) => names[name] ?? [];
  const clusterPlaces = () => {
    now += 3_600_000;
    return cluster;
  };
  const entries = allow === '' ? [] : allow.split(',');
  return new Guard(entries, new Resolver(lookup, () => now), {
    clusterPlaces,
    brokerPlaces: () => brokers,
    ownAddresses: () => [ownAddress],
  });
}
