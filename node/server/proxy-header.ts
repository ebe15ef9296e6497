// Reads the header of the PROXY protocol, by which a load balancer tells the address of its client. Versions 1 and 2 of
// https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt. PURE.
//
//   1:  PROXY TCP4 192.0.2.1 192.0.2.9 56324 5672\r\n
//   2:  12 bytes of signature | version and command | family | length of the rest (2) | source address | other address | ports (2 each) | extensions

import { isIP, SocketAddress } from 'node:net';
import type { Place } from '../base/hosts.ts';

const signature = Buffer.from('0d0a0d0a000d0a515549540a', 'hex');
const headBytes = 16;
const textBytesMax = 107;
/** Bytes of an address, by the family of version 2. Clients of other families, such as local sockets, have none. */
const addressBytes: Readonly<Record<number, 4 | 16>> = { 17: 4, 33: 16 };

/** `client` null: the load balancer speaks for itself, as in health checks. `bytes`: length of the header. */
export interface ProxyHeader {
  readonly client: Place | null;
  readonly bytes: number;
}

/** `more`: the header is not complete yet. `invalid`: the connection does not begin with one. */
export function readProxyHeader(bytes: Buffer): ProxyHeader | 'more' | 'invalid' {
  const known = Math.min(bytes.length, signature.length);
  if (known > 0 && bytes.subarray(0, known).equals(signature.subarray(0, known))) return readBinary(bytes);
  return readText(bytes);
}

function readText(bytes: Buffer): ProxyHeader | 'more' | 'invalid' {
  const text = bytes.toString('latin1', 0, textBytesMax);
  const start = 'PROXY ';
  if (!start.startsWith(text.slice(0, start.length))) return 'invalid';
  const end = text.indexOf('\r\n');
  if (end < 0) return bytes.length >= textBytesMax ? 'invalid' : 'more';
  const [, family, host = '', , port = ''] = text.slice(0, end).split(' ');
  if (family === 'UNKNOWN') return { client: null, bytes: end + 2 };
  const isValid = isIP(host) === (family === 'TCP4' ? 4 : family === 'TCP6' ? 6 : -1) && /^\d{1,5}$/.test(port);
  return isValid ? { client: { host, port: Number(port) }, bytes: end + 2 } : 'invalid';
}

function readBinary(bytes: Buffer): ProxyHeader | 'more' | 'invalid' {
  if (bytes.length < headBytes) return 'more';
  const command = bytes[12]!;
  if (command !== 0x20 && command !== 0x21) return 'invalid';
  const end = headBytes + bytes.readUInt16BE(14);
  if (bytes.length < end) return 'more';
  const size = addressBytes[bytes[13]!];
  if (command === 0x20 || size === undefined) return { client: null, bytes: end };
  if (end < headBytes + 2 * size + 4) return 'invalid';
  const source = bytes.subarray(headBytes, headBytes + size);
  const port = bytes.readUInt16BE(headBytes + 2 * size);
  return { client: { host: size === 4 ? source.join('.') : textOf(source), port }, bytes: end };
}

/** An IPv6 address in its short form. */
function textOf(source: Buffer): string {
  const groups = Array.from({ length: 8 }, (_, at) => source.readUInt16BE(2 * at).toString(16));
  return new SocketAddress({ address: groups.join(':'), family: 'ipv6' }).address;
}
