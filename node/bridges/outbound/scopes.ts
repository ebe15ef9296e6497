// What kind of address an IP address is. PURE.

import { isIPv4 } from 'node:net';
import { matcherOf } from '../../base/networks.ts';

const among = (networks: string) => matcherOf(networks.split(' '));

const carriesIPv4 = among('::ffff:0:0/96 64:ff9b::/96');
const isLoopback = among('127.0.0.0/8 ::1');
const isGlobalIPv6 = among('2000::/3');
const isPrivate = among('10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 100.64.0.0/10');
/** The internet does not route these networks, so only a local network can have them. */
const isReserved = among(
  '192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 240.0.0.0/4 2001::/23 2001:db8::/32 3fff::/20',
);
const barred = Object.entries({
  'an unspecified address': among('0.0.0.0/8 ::'),
  'a link-local address': among('169.254.0.0/16 fe80::/10'),
  'a multicast or broadcast address': among('224.0.0.0/4 255.255.255.255 ff00::/8'),
  // Most clouds have a link-local one.
  'a cloud metadata address': among(
    '100.100.100.200 168.63.129.16 192.0.0.192 fd00:ec2::/64 fd20:ce::254 fd00:c1::a9fe:a9fe fd00:a9fe:a9fe::1 fd00:42::42',
  ),
  // IPv4-compatible, IPv4-translated, local NAT64, Teredo and 6to4.
  'an IPv6 address that embeds an IPv4 address': among('::/96 ::ffff:0:0:0/96 64:ff9b:1::/48 2001::/32 2002::/16'),
});

/** Returns one spelling for each address. The IPv4-mapped and NAT64 forms become the IPv4 address that they reach. */
export function canonical(address: string): string {
  if (isIPv4(address)) return address;
  const short = new URL(`http://[${address.replace(/%.*/, '')}]`).hostname.slice(1, -1);
  if (!carriesIPv4(short)) return short;
  const groups = short.split(':').map((group) => Number.parseInt(group || '0', 16));
  return groups
    .slice(-2)
    .flatMap((group) => [group >> 8, group & 0xff])
    .join('.');
}

/** Describes a canonical address that no setting can allow. Null: a setting can. */
export const barredAs = (address: string): string | null =>
  isLoopback(address) ? null : (barred.find(([, has]) => has(address))?.[0] ?? null);

/** `address`: canonical. */
export function scopeOf(address: string): 'public' | 'private' | 'loopback' {
  if (isLoopback(address)) return 'loopback';
  if (isPrivate(address) || isReserved(address)) return 'private';
  return isIPv4(address) || isGlobalIPv6(address) ? 'public' : 'private';
}
