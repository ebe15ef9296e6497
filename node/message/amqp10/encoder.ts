// Encodes the values of AMQP 1.0 (section 1.6 of the specification). PURE.
//
// Texts and small integers get their short form. Lists, maps and arrays get the long one, whose size is filled in afterwards.

import { writeU32 } from '../bytes.ts';
import { GrowingBytes } from './growing-bytes.ts';
import { isTyped, type Typed, typeOf, type Value } from './values.ts';

/** The format code that fits every value of a type. */
// biome-ignore format: a table
const wideCodes = {
  described: 0x00, null: 0x40, boolean: 0x56, ubyte: 0x50, byte: 0x51, ushort: 0x60, short: 0x61, uint: 0x70, int: 0x71,
  float: 0x72, char: 0x73, decimal32: 0x74, ulong: 0x80, long: 0x81, double: 0x82, timestamp: 0x83, decimal64: 0x84,
  decimal128: 0x94, uuid: 0x98, binary: 0xb0, string: 0xb1, symbol: 0xb3, list: 0xd0, map: 0xd1, array: 0xf0,
} as const;

/** Returns the values, one after the other. */
export function encodeValues(values: readonly Value[]): Buffer {
  const output = new GrowingBytes();
  for (const value of values) writeValue(output, value);
  return output.written;
}

function writeValue(output: GrowingBytes, value: Value): void {
  if (typeof value === 'boolean') return output.byte(value ? 0x41 : 0x42);
  const code = wideCodes[typeOf(value)];
  const inner = isTyped(value) ? value.value : value;
  if ((code === wideCodes.uint || code === wideCodes.ulong) && Number(inner) <= 0xff) {
    output.byte(code === wideCodes.uint ? 0x52 : 0x53);
    return output.byte(Number(inner));
  }
  const length = code >> 4 === 0xb ? Buffer.byteLength(inner as string | Buffer) : Number.POSITIVE_INFINITY;
  if (length > 0xff) {
    output.byte(code);
    return writeData(output, value);
  }
  output.byte(code - 0x10);
  output.byte(length);
  output.raw(inner as string | Buffer);
}

/** Writes what follows the wide format code. */
function writeData(output: GrowingBytes, value: Value): void {
  if (value === null) return;
  if (typeof value === 'boolean') return output.byte(Number(value));
  if (isTyped(value)) return writeTyped(output, value);
  if (Array.isArray(value)) return writeCompound(output, value, false);
  const sizeAt = output.reserve(4);
  output.raw(value);
  output.endSize(sizeAt);
}

function writeTyped(output: GrowingBytes, typed: Typed): void {
  const { bytes } = output.makeRoom(8);
  // biome-ignore format: one line for each type
  switch (typed.type) {
    case 'ubyte': case 'byte': return output.byte(typed.value);
    case 'ushort': case 'short': return void bytes.writeUInt16BE(typed.value & 0xffff, output.reserve(2));
    case 'uint': case 'int': case 'char': return void writeU32(bytes, typed.value, output.reserve(4));
    case 'float': return void bytes.writeFloatBE(typed.value, output.reserve(4));
    case 'double': return void bytes.writeDoubleBE(typed.value, output.reserve(8));
    case 'ulong': case 'long': case 'timestamp': return output.wide(typed.value);
    case 'symbol': return writeData(output, typed.value);
    case 'map': return writeCompound(output, typed.value.flat(), false);
    case 'array': return writeCompound(output, typed.value, true);
    case 'described': writeValue(output, typed.descriptor); return writeValue(output, typed.value);
    default: return output.raw(typed.value);
  }
}

function writeCompound(output: GrowingBytes, items: readonly Value[], isArray: boolean): void {
  const sizeAt = output.reserve(8);
  writeU32(output.bytes, items.length, sizeAt + 4);
  if (isArray) writeArrayItems(output, items);
  else for (const item of items) writeValue(output, item);
  output.endSize(sizeAt);
}

/** An empty array is one of symbols, as in the fields of frames. */
function writeArrayItems(output: GrowingBytes, items: readonly Value[]): void {
  const [first] = items;
  output.byte(first === undefined ? wideCodes.symbol : wideCodes[typeOf(first)]);
  if (isTyped(first) && first.type === 'described') {
    writeValue(output, first.descriptor);
    writeArrayItems(
      output,
      items.map((item) => (item as typeof first).value),
    );
  } else for (const item of items) writeData(output, item);
}
