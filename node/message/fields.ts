// A message's properties as fields, for doors that do not use their bytes.
//
// PURE. The table has the order of the flags in a content header (`properties.ts`): the first is bit 15.

import type { Arguments } from '../../cluster/index.ts';
import { ByteReader } from './bytes.ts';
import { encodeSeconds, encodeShortString, encodeTable, readTable } from './table.ts';

export interface MessageProperties {
  readonly contentType?: string;
  readonly contentEncoding?: string;
  readonly headers?: Arguments;
  /** The delivery mode; 2: persistent. */
  readonly deliveryMode?: number;
  readonly priority?: number;
  readonly correlationId?: string;
  readonly replyTo?: string;
  /** Milliseconds, as text. */
  readonly expiration?: string;
  readonly messageId?: string;
  /** Seconds since 1970. */
  readonly timestamp?: number;
  readonly type?: string;
  readonly userId?: string;
  readonly appId?: string;
  readonly clusterId?: string;
}

export type PropertyKind = 'text' | 'table' | 'octet' | 'time';

export const propertyKinds = {
  contentType: 'text',
  contentEncoding: 'text',
  headers: 'table',
  deliveryMode: 'octet',
  priority: 'octet',
  correlationId: 'text',
  replyTo: 'text',
  expiration: 'text',
  messageId: 'text',
  timestamp: 'time',
  type: 'text',
  userId: 'text',
  appId: 'text',
  clusterId: 'text',
} as const satisfies Record<keyof MessageProperties, PropertyKind>;

const names = Object.keys(propertyKinds) as (keyof MessageProperties)[];

/** Returns flags and list, as they are stored. Texts longer than 255 bytes are cut. `headers`: an encoded table, in place of the field. */
export function encodeProperties(properties: MessageProperties, headers?: Buffer): Buffer {
  let flags = 0;
  const list: Buffer[] = [];
  for (const [at, name] of names.entries()) {
    const value = name === 'headers' && headers !== undefined ? headers : properties[name];
    if (value === undefined) continue;
    flags |= 1 << (15 - at);
    list.push(Buffer.isBuffer(value) ? value : encodeProperty(value, propertyKinds[name]));
  }
  const head = Buffer.alloc(2);
  head.writeUInt16BE(flags);
  return Buffer.concat([head, ...list]);
}

/** Returns the stored properties with these in place of their own. The others keep their bytes. */
export function withProperties(stored: Buffer, changed: MessageProperties): Buffer {
  const reader = new ByteReader(stored);
  const head = Buffer.alloc(2);
  let flags = reader.u16();
  const list = names.map((name, at) => {
    const [bit, kind, value, start] = [1 << (15 - at), propertyKinds[name], changed[name], reader.at];
    if ((flags & bit) !== 0 && kind === 'table') reader.take(reader.u32());
    else if ((flags & bit) !== 0) readProperty(reader, kind);
    if (value === undefined) return stored.subarray(start, reader.at);
    flags |= bit;
    return encodeProperty(value, kind);
  });
  head.writeUInt16BE(flags);
  return Buffer.concat([head, ...list]);
}

function encodeProperty(value: string | number | Arguments, kind: PropertyKind): Buffer {
  if (kind === 'text') return encodeShortString(value as string);
  if (kind === 'table') return encodeTable(value as Arguments);
  if (kind === 'octet') return Buffer.from([value as number]);
  return encodeSeconds(value as number);
}

/** `bytes`: valid properties, as stored. */
export function readProperties(bytes: Buffer): MessageProperties {
  const reader = new ByteReader(bytes);
  const flags = reader.u16();
  const values: Record<string, unknown> = {};
  for (const [at, name] of names.entries())
    if ((flags & (1 << (15 - at))) !== 0) values[name] = readProperty(reader, propertyKinds[name]);
  return values as MessageProperties;
}

function readProperty(reader: ByteReader, kind: PropertyKind): string | number | Arguments {
  if (kind === 'text') return reader.shortString();
  if (kind === 'table') return readTable(reader);
  return kind === 'octet' ? reader.u8() : reader.u64();
}
