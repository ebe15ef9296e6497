// Converts between the values of AMQP 1.0 and the field tables of AMQP 0-9-1 (`table.ts`). Numbers keep their width, because Java's clients cast them. PURE.

import type { Arguments } from '../../../cluster/index.ts';
import { ByteReader } from '../bytes.ts';
import { encodeTable, readTable } from '../table.ts';
import { narrow } from './decoder.ts';
import { GrowingBytes } from './growing-bytes.ts';
import { type Entry, isTyped, map, symbol, textOf, timestamp, type Value } from './values.ts';

/** The type octet and the bytes of each integer. */
// biome-ignore format: a table
const integers = { byte: ['b', 1], ubyte: ['B', 1], short: ['s', 2], ushort: ['u', 2], int: ['I', 4], uint: ['i', 4], char: ['i', 4] } as const;

export const isShort = (text: string): boolean => Buffer.byteLength(text) <= 255;

export const argumentsOf = (entries: readonly Entry[]): Arguments => readTable(new ByteReader(tableOf(entries)));

/** Returns a map whose keys are strings. */
export const mapOfArguments = (table: Arguments): Value => map(readEntries(new ByteReader(encodeTable(table))));

/** Encodes a table with its length. Leaves out keys that are no short strings. */
export function tableOf(entries: Iterable<Entry>): Buffer {
  const output = new GrowingBytes();
  writeTable(output, entries);
  return output.written;
}

function writeTable(output: GrowingBytes, entries: Iterable<Entry>): void {
  const sizeAt = output.reserve(4);
  for (const [key, value] of entries) {
    const name = textOf(key);
    if (name === undefined || !isShort(name)) continue;
    output.byte(Buffer.byteLength(name));
    output.raw(name);
    writeField(output, value);
  }
  output.endSize(sizeAt);
}

function writeField(output: GrowingBytes, given: Value): void {
  if (given === null) return void reserveField(output, 'V', 0);
  if (typeof given === 'boolean') {
    reserveField(output, 't', 0);
    return output.byte(Number(given));
  }
  if (!isTyped(given)) {
    const sizeAt = reserveField(output, typeof given === 'string' ? 'S' : Array.isArray(given) ? 'A' : 'x', 4);
    if (Array.isArray(given)) for (const item of given) writeField(output, item);
    else output.raw(given);
    return output.endSize(sizeAt);
  }
  const { type, value } = given;
  const { bytes } = output.makeRoom(9);
  // biome-ignore format: one line for each type
  switch (type) {
    case 'map': reserveField(output, 'F', 0); return writeTable(output, value);
    case 'array': return writeField(output, [...value]);
    case 'uuid': return writeField(output, urnOf(value));
    case 'symbol': case 'described': case 'decimal32': case 'decimal64': case 'decimal128': return writeField(output, value);
    case 'float': return void bytes.writeFloatBE(value, reserveField(output, 'f', 4));
    case 'double': return void bytes.writeDoubleBE(value, reserveField(output, 'd', 8));
    case 'timestamp': reserveField(output, 'T', 0); return output.wide(secondsOf(value));
    case 'long': case 'ulong': reserveField(output, 'l', 0); return output.wide(value);
    default: {
      const [octet, length] = integers[type];
      bytes.writeUIntBE(value < 0 ? value + 256 ** length : value, reserveField(output, octet, length), length);
    }
  }
}

/** Writes a type octet, and returns the offset of the bytes after it. */
function reserveField(output: GrowingBytes, octet: string, length: number): number {
  output.byte(octet.charCodeAt(0));
  return output.reserve(length);
}

export const secondsOf = (milliseconds: number | bigint): number =>
  Math.max(0, Math.floor(Number(milliseconds) / 1000));

export const urnOf = (uuid: Buffer): string =>
  uuid.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, 'urn:uuid:$1-$2-$3-$4-');

/** Reads a valid table with its length. */
const readEntries = (reader: ByteReader): [string, Value][] =>
  readAll(reader, () => [reader.shortString(), readField(reader)]);

function readAll<T>(reader: ByteReader, read: () => T): T[] {
  const all: T[] = [];
  for (const end = reader.u32() + reader.at; reader.at < end && !reader.failed;) all.push(read());
  return all;
}

export function readField(reader: ByteReader): Value {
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
