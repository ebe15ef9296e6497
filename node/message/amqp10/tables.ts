// Converts between the values of AMQP 1.0 and the field tables of AMQP 0-9-1 (`table.ts`). Numbers keep their width, because Java's clients cast them. PURE.

import type { Arguments } from '../../../cluster/index.ts';
import { ByteReader } from '../bytes.ts';
import { encodeShortString, encodeTable, readTable, withLength } from '../table.ts';
import { narrow } from './decoder.ts';
import { type Entry, isTyped, map, symbol, textOf, timestamp, type Value } from './values.ts';

/** The type octet and the bytes of each integer. */
// biome-ignore format: a table
const integers = { byte: ['b', 1], ubyte: ['B', 1], short: ['s', 2], ushort: ['u', 2], int: ['I', 4], uint: ['i', 4], char: ['i', 4] } as const;
const [voidField, trueField, falseField] = [Buffer.from('V'), Buffer.from('t\x01'), Buffer.from('t\x00')] as const;

export const isShort = (text: string): boolean => Buffer.byteLength(text) <= 255;

export const argumentsOf = (entries: readonly Entry[]): Arguments => readTable(new ByteReader(tableOf(entries)));

/** Returns a map whose keys are strings. */
export const mapOfArguments = (table: Arguments): Value => map(readEntries(new ByteReader(encodeTable(table))));

/** Encodes a table with its length. Leaves out keys that are no short strings. */
export function tableOf(entries: Iterable<Entry>): Buffer {
  const fields: Buffer[] = [];
  for (const [key, value] of entries) {
    const name = textOf(key);
    if (name !== undefined && isShort(name)) fields.push(encodeShortString(name), fieldOf(value));
  }
  return withLength(fields);
}

function fieldOf(given: Value): Buffer {
  if (given === null) return voidField;
  if (typeof given === 'boolean') return given ? trueField : falseField;
  if (typeof given === 'string') return typed('S', withLength([Buffer.from(given)]));
  if (Array.isArray(given)) return typed('A', withLength(given.map(fieldOf)));
  if (!isTyped(given)) return typed('x', withLength([given]));
  const { type, value } = given;
  // biome-ignore format: one line for each type
  switch (type) {
    case 'map': return typed('F', tableOf(value));
    case 'array': return fieldOf([...value]);
    case 'uuid': return fieldOf(urnOf(value));
    case 'symbol': case 'described': case 'decimal32': case 'decimal64': case 'decimal128': return fieldOf(value);
    case 'float': return fixed('f', 4, (bytes) => bytes.writeFloatBE(value, 1));
    case 'double': return fixed('d', 8, (bytes) => bytes.writeDoubleBE(value, 1));
    case 'timestamp': return fixed('T', 8, (bytes) => bytes.writeBigUInt64BE(BigInt(secondsOf(value)), 1));
    case 'long': case 'ulong': return fixed('l', 8, (bytes) => bytes.writeBigInt64BE(BigInt.asIntN(64, BigInt(value)), 1));
    default: {
      const [octet, length] = integers[type];
      return fixed(octet, length, (bytes) => (value < 0 ? bytes.writeIntBE(value, 1, length) : bytes.writeUIntBE(value, 1, length)));
    }
  }
}

export const secondsOf = (milliseconds: number | bigint): number =>
  Math.max(0, Math.floor(Number(milliseconds) / 1000));

export const urnOf = (uuid: Buffer): string =>
  uuid.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, 'urn:uuid:$1-$2-$3-$4-');

const typed = (octet: string, value: Buffer): Buffer => fixed(octet, value.length, (bytes) => value.copy(bytes, 1));

function fixed(octet: string, length: number, write: (bytes: Buffer) => void): Buffer {
  const bytes = Buffer.allocUnsafe(1 + length);
  bytes[0] = octet.charCodeAt(0);
  write(bytes);
  return bytes;
}

/** Reads a valid table with its length. */
export const readEntries = (reader: ByteReader): [string, Value][] =>
  readAll(reader, () => [reader.shortString(), readField(reader)]);

function readAll<T>(reader: ByteReader, read: () => T): T[] {
  const all: T[] = [];
  for (const end = reader.u32() + reader.at; reader.at < end && !reader.failed; ) all.push(read());
  return all;
}

function readField(reader: ByteReader): Value {
  // biome-ignore format: one line for each type
  switch (String.fromCharCode(reader.u8())) {
    case 't': return reader.u8() !== 0;
    case 'b': return { type: 'byte', value: (reader.u8() << 24) >> 24 };
    case 'B': return { type: 'ubyte', value: reader.u8() };
    case 's': return { type: 'short', value: (reader.u16() << 16) >> 16 };
    case 'u': return { type: 'ushort', value: reader.u16() };
    case 'I': return { type: 'int', value: reader.u32() | 0 };
    case 'i': return { type: 'uint', value: reader.u32() };
    case 'l': case 'L': return { type: 'long', value: narrow(reader.i64()) };
    case 'f': return { type: 'float', value: reader.f32() };
    case 'd': return { type: 'double', value: reader.f64() };
    case 'D': return decimal(reader.u8(), reader.u32() | 0);
    case 'S': return textOrBinary(reader.longString());
    case 'x': return reader.longString();
    case 'T': return timestamp(reader.u64() * 1000);
    case 'A': return readAll(reader, () => readField(reader));
    case 'F': return map(readEntries(reader).map(([name, value]) => [symbol(name), value]));
    default: return null;
  }
}

/** Few clients read the decimals of AMQP 1.0. */
const decimal = (scale: number, digits: number): Value => ({ type: 'double', value: digits / 10 ** scale });

export function textOrBinary(bytes: Buffer): Value {
  const text = bytes.toString();
  return text.includes('\ufffd') && !Buffer.from(text).equals(bytes) ? bytes : text;
}
