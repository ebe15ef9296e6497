// Field tables: the arguments and headers of AMQP.
//
//   table = u32 bytes, *(name value)      name = short string
//   array = u32 bytes, *value             value = one type octet and what it says:
//   t boolean   b i8   B u8   s i16   u u16   I i32   i u32   l, L i64   f f32   d f64   D u8 scale, i32
//   S u32 bytes, text   x u32 bytes, octets   T u64 seconds   A array   F table   V nothing
//
// PURE. Tables come from clients: depth is bounded, every length is checked against the enclosing value, and reading takes linear time. 64-bit
// integers keep their precision ({ int64 } beyond 2^53). Decoded tables have no prototype, so that no name in them has a special meaning.

import type { Arguments, ArgumentValue } from '../../cluster/index.ts';
import { BrokerError } from '../base/errors.ts';
import { type ByteReader, sameBytes } from './bytes.ts';

/** Largest depth of nested tables and arrays. */
export const tableDepthMax = 32;

export const isList = (value: ArgumentValue | undefined): value is readonly ArgumentValue[] => Array.isArray(value);

/** Returns the error for a deeper table. */
export const tooDeep = (what: string): BrokerError =>
  new BrokerError('frame-error', `tables or lists in ${what} are nested deeper than ${tableDepthMax} levels`);

/** Reads a table with its length. Sets `reader.failed` if it is invalid. */
export function readTable(reader: ByteReader): Arguments {
  return readNestedTable(reader, 1);
}

/** Reads the fields of a table without a length before it: all bytes up to the reader's end. */
export function readTableFields(reader: ByteReader): Arguments {
  return readFields(reader, 1);
}

function readNestedTable(reader: ByteReader, depth: number): Arguments {
  const outer = enter(reader, depth);
  const table = readFields(reader, depth);
  leave(reader, outer);
  return table;
}

function readFields(reader: ByteReader, depth: number): Arguments {
  const table: Record<string, ArgumentValue> = Object.create(null);
  while (!reader.failed && reader.at < reader.end) {
    const name = reader.shortString();
    table[name] = readValue(reader, depth);
  }
  return table;
}

/** Reads a few fields of many tables: the others are skipped, which takes a fraction of the time. One object serves again and again. */
export class FieldPicker {
  readonly #names: readonly { readonly name: string; readonly bytes: Buffer }[];
  /** The fields that the last table had, by name. */
  readonly values: Record<string, ArgumentValue | undefined>;

  constructor(names: readonly string[]) {
    this.values = Object.fromEntries(names.map((name) => [name, undefined]));
    this.#names = names.map((name) => ({ name, bytes: Buffer.from(name, 'utf8') }));
  }

  /** Reads the fields of a valid table with its length. False if it has none of them. */
  pick(reader: ByteReader): boolean {
    for (const { name } of this.#names) this.values[name] = undefined;
    let isFound = false;
    reader.take(4);
    while (reader.at < reader.end && !reader.failed) {
      const length = reader.u8();
      const at = reader.take(length);
      const field = this.#names.find(({ bytes }) => sameBytes(reader.bytes, at, at + length, bytes));
      if (field === undefined) skipValue(reader);
      else {
        this.values[field.name] = readValue(reader, 1);
        isFound = true;
      }
    }
    return isFound;
  }
}

function readArray(reader: ByteReader, depth: number): ArgumentValue[] {
  const outer = enter(reader, depth);
  const values: ArgumentValue[] = [];
  while (!reader.failed && reader.at < reader.end) values.push(readValue(reader, depth));
  leave(reader, outer);
  return values;
}

/** Limits the reader to the bytes that a length announces. Returns the previous end, or -1 if the bytes are missing. */
function enter(reader: ByteReader, depth: number): number {
  const length = reader.u32();
  if (depth > tableDepthMax) reader.isTooDeep = true;
  if (depth > tableDepthMax || length > reader.end - reader.at) reader.failed = true;
  if (reader.failed) return -1;
  const outer = reader.end;
  reader.end = reader.at + length;
  return outer;
}

function leave(reader: ByteReader, outer: number): void {
  if (outer >= 0) reader.end = outer;
}

function readValue(reader: ByteReader, depth: number): ArgumentValue {
  switch (String.fromCharCode(reader.u8())) {
    case 't':
      return reader.u8() !== 0;
    case 'b':
      return (reader.u8() << 24) >> 24;
    case 'B':
      return reader.u8();
    case 's':
      return (reader.u16() << 16) >> 16;
    case 'u':
      return reader.u16();
    case 'I':
      return reader.u32() | 0;
    case 'i':
      return reader.u32();
    // Python's clients write L, which RabbitMQ treats as l.
    case 'l':
    case 'L': {
      const value = reader.i64();
      const number = Number(value);
      return Number.isSafeInteger(number) ? number : { int64: value.toString() };
    }
    case 'f':
      return double(reader.f32());
    case 'd':
      return double(reader.f64());
    case 'D':
      return { decimal: [reader.u8(), reader.u32() | 0] };
    case 'S': {
      const length = reader.u32();
      const at = reader.take(length);
      return at < 0 ? '' : text(reader.bytes, at, at + length);
    }
    case 'x':
      return { bytes: reader.longString().toString('base64') };
    case 'T':
      return { timestamp: reader.u64() };
    case 'A':
      return readArray(reader, depth + 1);
    case 'F':
      return { table: readNestedTable(reader, depth + 1) };
    case 'V':
      return null;
    default:
      reader.failed = true;
      return null;
  }
}

/** Marks a whole double, so that it is not taken for an integer: a client that sends a double where an integer is required must get an error. */
const double = (value: number): ArgumentValue => (Number.isSafeInteger(value) ? { double: value } : value);

/** Most clients use long strings for text; invalid UTF-8 stays bytes. */
function text(source: Buffer, start: number, end: number): ArgumentValue {
  const string = source.toString('utf8', start, end);
  if (!string.includes('\ufffd')) return string;
  const bytes = source.subarray(start, end);
  return Buffer.from(string, 'utf8').equals(bytes) ? string : { bytes: bytes.toString('base64') };
}

/** Bytes of a value after its type octet; 0: the value begins with its length. */
const fixedBytes: Record<string, number> = {
  t: 1,
  b: 1,
  B: 1,
  s: 2,
  u: 2,
  I: 4,
  i: 4,
  l: 8,
  L: 8,
  f: 4,
  d: 8,
  D: 5,
  T: 8,
  V: 0,
};
const fixedByCode = new Int8Array(256).fill(-1);
for (const [type, bytes] of Object.entries(fixedBytes)) fixedByCode[type.charCodeAt(0)] = bytes;
const code = { S: 'S'.charCodeAt(0), x: 'x'.charCodeAt(0), A: 'A'.charCodeAt(0), F: 'F'.charCodeAt(0) } as const;

/** Skips a table with its length and checks it, without decoding it. */
export function skipTable(reader: ByteReader): void {
  skipNested(reader, true, 1);
}

/** Skips one value with its type, down to the depth allowed in headers. */
export function skipValue(reader: ByteReader, depth = 1): void {
  const type = reader.u8();
  const fixed = fixedByCode[type]!;
  if (fixed >= 0) reader.take(fixed);
  else if (type === code.S || type === code.x) reader.take(reader.u32());
  else if (type === code.F) skipNested(reader, true, depth + 1);
  else if (type === code.A) skipNested(reader, false, depth + 1);
  else reader.failed = true;
}

function skipNested(reader: ByteReader, named: boolean, depth: number): void {
  const outer = enter(reader, depth);
  while (!reader.failed && reader.at < reader.end) {
    if (named) reader.take(reader.u8());
    skipValue(reader, depth);
  }
  leave(reader, outer);
}

/** Encodes a table with its length. Integers get the smaller of the types I and l, other numbers d. */
export function encodeTable(table: Arguments): Buffer {
  const fields: Buffer[] = [];
  for (const [name, value] of Object.entries(table)) fields.push(encodeShortString(name), encodeValue(value));
  return withLength(fields);
}

/** Returns at most `bytesMax` bytes of UTF-8, cut at a whole character. */
export function cutText(text: string, bytesMax: number): Buffer {
  const bytes = Buffer.from(text, 'utf8');
  if (bytes.length <= bytesMax) return bytes;
  let end = bytesMax;
  while ((bytes[end]! & 0xc0) === 0x80) end--;
  return bytes.subarray(0, end);
}

/** Cuts a text after 255 bytes. */
export function encodeShortString(string: string): Buffer {
  const bytes = cutText(string, 255);
  return Buffer.concat([Buffer.from([bytes.length]), bytes]);
}

export function withLength(pieces: readonly Buffer[]): Buffer {
  const body = Buffer.concat(pieces);
  const length = Buffer.alloc(4);
  length.writeUInt32BE(body.length);
  return Buffer.concat([length, body]);
}

function encodeValue(value: ArgumentValue): Buffer {
  if (value === null) return Buffer.from('V');
  if (typeof value === 'boolean') return Buffer.from([0x74, value ? 1 : 0]);
  if (typeof value === 'number') return encodeNumber(value);
  if (typeof value === 'string') return typed('S', withLength([Buffer.from(value, 'utf8')]));
  if (isList(value)) return typed('A', withLength(value.map(encodeValue)));
  if ('table' in value) return typed('F', encodeTable(value.table));
  if ('bytes' in value) return typed('x', withLength([Buffer.from(value.bytes, 'base64')]));
  if ('timestamp' in value) return typed('T', encodeSeconds(value.timestamp));
  const bytes = Buffer.alloc(8);
  if ('double' in value) {
    bytes.writeDoubleBE(value.double);
    return typed('d', bytes);
  }
  if ('int64' in value) {
    bytes.writeBigInt64BE(BigInt(value.int64));
    return typed('l', bytes);
  }
  bytes[0] = value.decimal[0];
  bytes.writeInt32BE(value.decimal[1], 1);
  return typed('D', bytes.subarray(0, 5));
}

/** Reading rounds the highest timestamps up to 2^64. */
export function encodeSeconds(seconds: number): Buffer {
  const bytes = Buffer.alloc(8, 0xff);
  if (seconds < 2 ** 64) bytes.writeBigUInt64BE(BigInt(seconds));
  return bytes;
}

function encodeNumber(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  if (!Number.isSafeInteger(value)) {
    bytes.writeDoubleBE(value);
    return typed('d', bytes);
  }
  if (value === (value | 0)) {
    bytes.writeInt32BE(value);
    return typed('I', bytes.subarray(0, 4));
  }
  bytes.writeBigInt64BE(BigInt(value));
  return typed('l', bytes);
}

const typed = (type: string, value: Buffer): Buffer => Buffer.concat([Buffer.from(type), value]);
