// The content header: the properties of a message. Stored and passed on byte for byte; the broker reads only the properties that it acts on.
//
//   content header payload = u16 class, u16 weight, u64 body bytes, u16 flags, the properties whose flag is set, in this order
//   bit 15 content-type   14 content-encoding   13 headers (table)   12 delivery-mode (u8)   11 priority (u8)   10 correlation-id
//   9 reply-to   8 expiration   7 message-id   6 timestamp (u64)   5 type   4 user-id   3 app-id   2 cluster-id; others short strings
//
// PURE. "Properties" below always means flags and list together, as they are stored. Functions that take `stored` convert those of
// another protocol first (`foreign.ts`).

import type { Arguments } from '../../cluster/index.ts';
import { ByteReader, copyBytes } from './bytes.ts';
import { asAmqp } from './foreign.ts';
import { encodeShortString, readTable, skipTable, skipValue } from './table.ts';
import type { StoredMessage } from './types.ts';

/** The pseudo-queue that a client consumes replies from, and sends as reply-to. */
export const directReplyTo = 'amq.rabbitmq.reply-to';
/** How the real names of queues for direct replies begin. */
export const directReplyToPrefix = `${directReplyTo}.`;

const flag = {
  headers: 13,
  deliveryMode: 12,
  priority: 11,
  replyTo: 9,
  expiration: 8,
  timestamp: 6,
  userId: 4,
  clusterId: 2,
} as const;

/** The properties that matter here: small numbers by value, others by where they lie in the scanned buffer; -1: absent. One object serves again
 * and again. */
export class PropertyScan {
  deliveryMode = -1;
  priority = -1;
  /** Offset of the table's length field. */
  headersStart = -1;
  headersEnd = -1;
  /** Offsets of the texts, without their lengths. */
  replyToStart = -1;
  replyToEnd = -1;
  expirationStart = -1;
  expirationEnd = -1;
  userIdStart = -1;
  userIdEnd = -1;

  /** True if the last scan returned false because tables are nested too deep. */
  isTooDeep = false;

  /** Returns false if bytes[start, end) are not valid properties; the fields are then meaningless. */
  scan(bytes: Buffer, start: number, end: number): boolean {
    this.deliveryMode = this.priority = this.headersStart = -1;
    this.replyToStart = this.expirationStart = this.userIdStart = -1;
    this.isTooDeep = false;
    const reader = new ByteReader(bytes, start, end);
    const flags = reader.u16();
    // Bit 0 marks the format of another protocol, and bit 1 is not assigned: no client may send either.
    if ((flags & 3) !== 0) return false;
    for (let bit = 15; bit >= flag.clusterId; bit--) {
      if ((flags & (1 << bit)) === 0) continue;
      switch (bit) {
        case flag.headers:
          this.headersStart = reader.at;
          skipTable(reader);
          this.isTooDeep = reader.isTooDeep;
          this.headersEnd = reader.at;
          break;
        case flag.deliveryMode:
          this.deliveryMode = reader.u8();
          break;
        case flag.priority:
          this.priority = reader.u8();
          break;
        case flag.timestamp:
          reader.take(8);
          break;
        default: {
          const length = reader.u8();
          const at = reader.take(length);
          if (bit === flag.expiration) {
            this.expirationStart = at;
            this.expirationEnd = at + length;
          } else if (bit === flag.replyTo) {
            this.replyToStart = at;
            this.replyToEnd = at + length;
          } else if (bit === flag.userId) {
            this.userIdStart = at;
            this.userIdEnd = at + length;
          }
        }
      }
    }
    return reader.isDone;
  }
}

const scratch = new PropertyScan();

/** Returns the headers of a message; empty if it has none or they are invalid. */
export function readHeaders(stored: Buffer): Arguments {
  const properties = asAmqp(stored);
  if (!scratch.scan(properties, 0, properties.length) || scratch.headersStart < 0) return {};
  return headersIn(properties, scratch);
}

/** Returns the headers of a message that has some. `scan`: the result for these properties. */
export const headersIn = (properties: Buffer, { headersStart, headersEnd }: PropertyScan): Arguments =>
  readTable(new ByteReader(properties, headersStart, headersEnd));

/** The longest expiration in milliseconds: ten years, as in RabbitMQ. */
export const expirationMillisecondsMax = 315_360_000_000;

const digitZero = 0x30;
const plusSign = 0x2b;
const minusSign = 0x2d;

/** Returns an expiration in milliseconds, or -1 if the text is not a whole number from 0 to `expirationMillisecondsMax`. A sign is allowed. */
export function parseExpiration(bytes: Buffer, start: number, end: number): number {
  const isNegative = bytes[start] === minusSign;
  const first = isNegative || bytes[start] === plusSign ? start + 1 : start;
  if (first >= end) return -1;
  let value = 0;
  for (let i = first; i < end; i++) {
    const digit = bytes[i]! - digitZero;
    if (digit < 0 || digit > 9) return -1;
    value = value * 10 + digit;
    if (value > expirationMillisecondsMax) return -1;
  }
  return isNegative && value > 0 ? -1 : value;
}

/** Returns the problem of a text that `parseExpiration` refused, in RabbitMQ's words. */
export function expirationProblem(text: string): string {
  const [, number, rest] = /^([+-]?\d+)(.*)$/s.exec(text) ?? [];
  if (number === undefined) return 'no_integer';
  if (rest !== '') return `{leftover_string,${JSON.stringify(rest)}}`;
  return `{${number.startsWith('-') ? 'value_negative' : 'value_too_large'},${BigInt(number.replace('+', ''))}}`;
}

const countMax = 0x100_0000;
const countNames = ['x-delivery-count', 'x-acquired-count'] as const;

/** Encodes the number of failures and of all returns of a message as one number, because every waiting delivery holds one. */
export const deliveryCounts = (failures: number, returns: number): number => returns * countMax + failures;
export const failuresIn = (counts: number): number => counts % countMax;
export const returnsIn = (counts: number): number => Math.floor(counts / countMax);

/**
 * Returns the properties with the headers for `counts` (type l), as in RabbitMQ 4.3: `x-delivery-count` for failures, `x-acquired-count` for all
 * returns, each only if above 0. Other headers stay unchanged. `properties`: valid, as stored.
 */
export function withDeliveryCounts(properties: Buffer, counts: number): Buffer {
  const values = [failuresIn(counts), returnsIn(counts)];
  const fields = countNames.flatMap((name, i) => (values[i]! > 0 ? [longField(name, values[i]!)] : []));
  // A publisher may have forwarded the counts of an earlier delivery.
  return withHeaders(properties, countNames, fields);
}

/** Encodes a field of a table: its name, and a signed integer of 64 bits (type l). */
export function longField(name: string, value: number): Buffer {
  const field = Buffer.alloc(9);
  field[0] = 'l'.charCodeAt(0);
  field.writeBigInt64BE(BigInt(value), 1);
  return Buffer.concat([encodeShortString(name), field]);
}

/** Returns the properties without the named headers, and with the given fields after the others, whose bytes stay unchanged. */
export function withHeaders(stored: Buffer, without: readonly string[], added: readonly Buffer[]): Buffer {
  const properties = asAmqp(stored);
  if (!scratch.scan(properties, 0, properties.length)) return properties;
  const { headersStart, headersEnd } = scratch;
  const names = without.map(encodeShortString);
  const kept = headersStart < 0 ? [] : otherFields(properties, headersStart + 4, headersEnd, names);
  const body = Buffer.concat([...kept, ...added]);
  const head = Buffer.alloc(4);
  head.writeUInt32BE(body.length);
  const flags = Buffer.alloc(2);
  flags.writeUInt16BE(properties.readUInt16BE(0) | (1 << flag.headers));
  const start = headersStart < 0 ? headersOffset(properties) : headersStart;
  const end = headersStart < 0 ? start : headersEnd;
  return Buffer.concat([flags, properties.subarray(2, start), head, body, properties.subarray(end)]);
}

/** Returns the properties with one more header, given as a field of their table. `properties`: valid, and without this header. */
export function withMoreHeaders(properties: Buffer, field: Buffer): Buffer {
  scratch.scan(properties, 0, properties.length);
  const hasTable = scratch.headersStart >= 0;
  const start = hasTable ? scratch.headersStart : headersOffset(properties);
  const end = hasTable ? scratch.headersEnd : start;
  const fieldAt = hasTable ? end : start + 4;
  const whole = Buffer.allocUnsafe(properties.length - end + fieldAt + field.length);
  copyBytes(whole, 0, properties, 0, end);
  copyBytes(whole, fieldAt, field, 0, field.length);
  copyBytes(whole, fieldAt + field.length, properties, end, properties.length);
  whole.writeUInt16BE(properties.readUInt16BE(0) | (1 << flag.headers));
  whole.writeUInt32BE(fieldAt - start - 4 + field.length, start);
  return whole;
}

/** Returns the bytes of a header, its name included; null: the message does not have it. */
export function encodedHeader(stored: Buffer, name: string): Buffer | null {
  const properties = asAmqp(stored);
  if (!scratch.scan(properties, 0, properties.length) || scratch.headersStart < 0) return null;
  const reader = new ByteReader(properties, scratch.headersStart + 4, scratch.headersEnd);
  const wanted = encodeShortString(name);
  while (reader.at < scratch.headersEnd) {
    const { at } = reader;
    reader.take(1 + properties[at]!);
    skipValue(reader);
    if (wanted.equals(properties.subarray(at, at + wanted.length))) return properties.subarray(at, reader.at);
  }
  return null;
}

/** Returns the properties with another reply-to. `scan`: the result for these properties. */
export function withReplyTo(properties: Buffer, { replyToStart, replyToEnd }: PropertyScan, replyTo: string): Buffer {
  return Buffer.concat([
    properties.subarray(0, replyToStart - 1),
    encodeShortString(replyTo),
    properties.subarray(replyToEnd),
  ]);
}

/** Returns the original expiration, or null, and the properties without it. */
export function withoutExpiration(stored: Buffer): { readonly expiration: string | null; readonly rest: Buffer } {
  const properties = asAmqp(stored);
  if (!scratch.scan(properties, 0, properties.length) || scratch.expirationStart < 0)
    return { expiration: null, rest: properties };
  const { expirationStart: start, expirationEnd: end } = scratch;
  const rest = Buffer.concat([properties.subarray(0, start - 1), properties.subarray(end)]);
  rest.writeUInt16BE(properties.readUInt16BE(0) & ~(1 << flag.expiration), 0);
  return { expiration: properties.toString('utf8', start, end), rest };
}

/** `properties`: those of AMQP 0-9-1. */
export function withoutUserId(properties: Buffer): Buffer {
  const flags = properties.readUInt16BE(0);
  if ((flags & (1 << flag.userId)) === 0 || !scratch.scan(properties, 0, properties.length)) return properties;
  const rest = Buffer.concat([properties.subarray(0, scratch.userIdStart - 1), properties.subarray(scratch.userIdEnd)]);
  rest.writeUInt16BE(flags & ~(1 << flag.userId));
  return rest;
}

/** Returns the offset of the headers table: after content-type and content-encoding. */
export function headersOffset(properties: Buffer, start = 0): number {
  const flags = properties[start]! << 8;
  let at = start + 2;
  if ((flags & 0x8000) !== 0) at += 1 + properties[at]!;
  if ((flags & 0x4000) !== 0) at += 1 + properties[at]!;
  return at;
}

/** True if the publisher has set the delivery mode 1, and so accepts a loss. */
export function isTransient({ payload, propertiesStart }: StoredMessage): boolean {
  const flags = payload[propertiesStart]! << 8;
  if ((flags & (1 << flag.deliveryMode)) === 0) return false;
  const at = headersOffset(payload, propertiesStart);
  return payload[(flags & (1 << flag.headers)) === 0 ? at : at + 4 + payload.readUInt32BE(at)] === 1;
}

/** Returns the fields of a valid table body, except those with these names (as short strings). */
function otherFields(bytes: Buffer, start: number, end: number, without: readonly Buffer[]): Buffer[] {
  const fields: Buffer[] = [];
  const reader = new ByteReader(bytes, start, end);
  while (reader.at < end) {
    const at = reader.at;
    const name = bytes.subarray(at, at + 1 + bytes[at]!);
    reader.take(name.length);
    skipValue(reader);
    if (!without.some((other) => other.equals(name))) fields.push(bytes.subarray(at, reader.at));
  }
  return fields;
}
