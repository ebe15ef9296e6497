// The entries of the setting `bridges.allow`. PURE.

import { isIPv6 } from 'node:net';
import { isNetwork } from './proxies.ts';

export interface AllowedPlace {
  /** `scope`: public, private or loopback. `network`: also a single address. */
  readonly kind: 'scope' | 'name' | 'network';
  /** In lower case, without brackets and port. */
  readonly text: string;
  /** Null: all ports. */
  readonly port: number | null;
}

/** A last label of digits is a mistyped address. */
const namePattern = /^(\*\.)?([a-z0-9_][a-z0-9_-]*\.)*(?!\d+$)[a-z0-9_][a-z0-9_-]*$/;

/** Null: the entry is malformed. */
export function parseAllowedPlace(entry: string): AllowedPlace | null {
  const lower = entry.toLowerCase();
  const [, inBrackets, plain, digits] = /^(?:\[(.+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(lower) ?? [];
  const text = inBrackets ?? plain ?? lower;
  const port = digits === undefined ? null : Number(digits);
  if (port !== null && (port < 1 || port > 65_535)) return null;
  if (plain === undefined && !isIPv6(text.split('/')[0]!)) return null;
  if (['public', 'private', 'loopback'].includes(text)) return { kind: 'scope', text, port };
  if (/^[0-9a-f.:]+(\/\d{1,3})?$/.test(text) && isNetwork(text)) return { kind: 'network', text, port };
  return namePattern.test(text) ? { kind: 'name', text, port } : null;
}
