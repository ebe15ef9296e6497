// Encodes the values of AMQP 1.0 (section 1.6 of the specification). PURE.
//
// Texts and small integers get their short form. Lists, maps and arrays get the long one, whose size is filled in afterwards.

import { writeU32 } from '../bytes.ts';
import { isTyped, type Typed, typeOf, type Value } from './values.ts';

/** The format code that fits every value of a type. */
// biome-ignore format: a table
const wideCodes = {
  described: 0x00, null: 0x40, boolean: 0x56, ubyte: 0x50, byte: 0x51, ushort: 0x60, short: 0x61, uint: 0x70, int: 0x71,
  float: 0x72, char: 0x73, decimal32: 0x74, ulong: 0x80, long: 0x81, double: 0x82, timestamp: 0x83, decimal64: 0x84,
  decimal128: 0x94, uuid: 0x98, binary: 0xb0, string: 0xb1, symbol: 0xb3, list: 0xd0, map: 0xd1, array: 0xf0,
} as const;
/** A constructor with a size and a count, or a number. */
const headBytesMax = 9;

/** Returns the values, one after the other. */
export function encodeValues(values: readonly Value[]): Buffer {
  const encoder = new Encoder();
  for (const value of values) encoder.value(value);
  return encoder.bytes.subarray(0, encoder.at);
}

class Encoder {
  bytes = Buffer.allocUnsafe(128);
  at = 0;

  value(value: Value): void {
    if (typeof value === 'boolean') return this.#byte(value ? 0x41 : 0x42);
    const code = wideCodes[typeOf(value)];
    const inner = isTyped(value) ? value.value : value;
    if ((code === wideCodes.uint || code === wideCodes.ulong) && Number(inner) <= 0xff) {
      this.#byte(code === wideCodes.uint ? 0x52 : 0x53);
      return this.#byte(Number(inner));
    }
    const length = code >> 4 === 0xb ? Buffer.byteLength(inner as string | Buffer) : Number.POSITIVE_INFINITY;
    if (length > 0xff) {
      this.#byte(code);
      return this.#data(value);
    }
    this.#byte(code - 0x10);
    this.#byte(length);
    this.#raw(inner as string | Buffer, length);
  }

  /** Writes what follows the wide format code. */
  #data(value: Value): void {
    this.#makeRoom(headBytesMax);
    if (value === null) return;
    if (typeof value === 'boolean') this.#byte(value ? 1 : 0);
    else if (isTyped(value)) this.#typed(value);
    else if (Array.isArray(value)) this.#compound(value, false);
    else {
      const length = Buffer.byteLength(value);
      this.at = writeU32(this.bytes, length, this.at);
      this.#raw(value, length);
    }
  }

  #typed(typed: Typed): void {
    const { bytes, at } = this;
    const { type, value } = typed;
    // biome-ignore format: one line for each type
    switch (type) {
      case 'ubyte': case 'byte': return this.#byte(value);
      case 'ushort': case 'short': this.at = bytes.writeUInt16BE(value & 0xffff, at); return;
      case 'uint': case 'int': case 'char': this.at = writeU32(bytes, value, at); return;
      case 'float': this.at = bytes.writeFloatBE(value, at); return;
      case 'double': this.at = bytes.writeDoubleBE(value, at); return;
      case 'ulong': case 'long': case 'timestamp': this.at = bytes.writeBigUInt64BE(BigInt.asUintN(64, BigInt(value)), at); return;
      case 'symbol': return this.#data(value);
      case 'map': return this.#compound(value.flat(), false);
      case 'array': return this.#compound(value, true);
      case 'described': this.value((typed as Typed & { type: 'described' }).descriptor); return this.value(value);
      default: return this.#raw(value, value.length);
    }
  }

  #compound(items: readonly Value[], isArray: boolean): void {
    const sizeAt = this.at;
    this.at = writeU32(this.bytes, items.length, sizeAt + 4);
    if (isArray) this.#arrayItems(items);
    else for (const item of items) this.value(item);
    writeU32(this.bytes, this.at - sizeAt - 4, sizeAt);
  }

  /** An empty array is one of symbols, as in the fields of frames. */
  #arrayItems(items: readonly Value[]): void {
    const [first] = items;
    this.#byte(first === undefined ? wideCodes.symbol : wideCodes[typeOf(first)]);
    if (isTyped(first) && first.type === 'described') {
      this.value(first.descriptor);
      this.#arrayItems(items.map((item) => (item as typeof first).value));
    } else for (const item of items) this.#data(item);
  }

  #byte(value: number): void {
    this.#makeRoom(1);
    this.bytes[this.at++] = value;
  }

  #raw(value: string | Buffer, length: number): void {
    this.#makeRoom(length);
    this.at += typeof value === 'string' ? this.bytes.write(value, this.at) : value.copy(this.bytes, this.at);
  }

  #makeRoom(length: number): void {
    if (this.at + length <= this.bytes.length) return;
    const grown = Buffer.allocUnsafe(2 * this.at + length);
    this.bytes.copy(grown, 0, 0, this.at);
    this.bytes = grown;
  }
}
