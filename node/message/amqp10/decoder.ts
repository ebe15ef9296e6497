// Decodes the values of AMQP 1.0 (section 1.6 of the specification). PURE.
//
//   value = constructor, data        constructor = format code | 0x00, descriptor, constructor
//
// The bytes come from clients: depth is bounded, every size is checked against the enclosing value, and the number of values is linear in the bytes.
// Decoded binaries refer to the source.

import { readU32 } from '../bytes.ts';
import { tableDepthMax } from '../table.ts';
import type { Entry, Value } from './values.ts';

/** The bytes are no valid value, or a field has the wrong type. */
export class DecodeError extends Error {}

/** By the upper half of a format code, from 4 on: the bytes of a fixed value. */
const fixedBytes = [0, 1, 2, 4, 8, 16];
/** Items of arrays that take no bytes, such as `true`, for one decoder. */
const emptyItemsMax = 256;

export class Decoder {
  readonly bytes: Buffer;
  at: number;
  end: number;
  #emptyItemsLeft = emptyItemsMax;
  itemsLeft: number;

  /** `itemsMax`: of all lists, maps and arrays together. */
  constructor(bytes: Buffer, start = 0, end = bytes.length, itemsMax = Number.POSITIVE_INFINITY) {
    this.itemsLeft = itemsMax;
    this.bytes = bytes;
    this.at = start;
    this.end = end;
  }

  /** `depth`: the lists, maps, arrays and descriptors around the value. */
  value(depth = 0): Value {
    const code = this.code();
    if (code !== 0) return this.#data(code, depth);
    checkDepth(depth);
    this.#count(2);
    return { type: 'described', descriptor: this.value(depth + 1), value: this.value(depth + 1) };
  }

  code(): number {
    return this.bytes[this.take(1)]!;
  }

  /** Reads the size or count of a value with this format code. */
  size(code: number): number {
    return (code & 0x10) === 0 ? this.code() : readU32(this.bytes, this.take(4));
  }

  /** Skips bytes, and returns where they begin. */
  take(length: number): number {
    const { at } = this;
    if (length > this.end - at) throw new DecodeError('a value extends past the end of the data that contains it');
    this.at = at + length;
    return at;
  }

  /** Skips a value by its size, without a look at its contents. */
  skip(depth = 0): void {
    const code = this.code();
    if (code >= 0x40) this.take(fixedBytes[(code >> 4) - 4] ?? this.size(code));
    else if (code !== 0) throw unknownCode(code);
    else {
      checkDepth(depth);
      this.skip(depth + 1);
      this.skip(depth + 1);
    }
  }

  #data(code: number, depth: number): Value {
    const { bytes } = this;
    if (code < 0x40) throw unknownCode(code);
    if (code >= 0xc0) return this.#compound(code, depth);
    const at = this.take(code < 0xa0 ? fixedBytes[(code >> 4) - 4]! : this.size(code));
    // biome-ignore format: one line for each format code
    switch (code) {
      case 0x40: return null;
      case 0x41: return true;
      case 0x42: return false;
      case 0x43: return { type: 'uint', value: 0 };
      case 0x44: return { type: 'ulong', value: 0 };
      case 0x45: checkDepth(depth); return [];
      case 0x50: return { type: 'ubyte', value: bytes[at]! };
      case 0x51: return { type: 'byte', value: bytes.readInt8(at) };
      case 0x52: return { type: 'uint', value: bytes[at]! };
      case 0x53: return { type: 'ulong', value: bytes[at]! };
      case 0x54: return { type: 'int', value: bytes.readInt8(at) };
      case 0x55: return { type: 'long', value: bytes.readInt8(at) };
      case 0x56: return bytes[at] !== 0;
      case 0x60: return { type: 'ushort', value: bytes.readUInt16BE(at) };
      case 0x61: return { type: 'short', value: bytes.readInt16BE(at) };
      case 0x70: return { type: 'uint', value: readU32(bytes, at) };
      case 0x71: return { type: 'int', value: bytes.readInt32BE(at) };
      case 0x72: return { type: 'float', value: bytes.readFloatBE(at) };
      case 0x73: return { type: 'char', value: readU32(bytes, at) };
      case 0x74: return { type: 'decimal32', value: bytes.subarray(at, this.at) };
      case 0x80: return { type: 'ulong', value: narrow(bytes.readBigUInt64BE(at)) };
      case 0x81: return { type: 'long', value: narrow(bytes.readBigInt64BE(at)) };
      case 0x82: return { type: 'double', value: bytes.readDoubleBE(at) };
      case 0x83: return { type: 'timestamp', value: narrow(bytes.readBigInt64BE(at)) };
      case 0x84: return { type: 'decimal64', value: bytes.subarray(at, this.at) };
      case 0x94: return { type: 'decimal128', value: bytes.subarray(at, this.at) };
      case 0x98: return { type: 'uuid', value: bytes.subarray(at, this.at) };
      case 0xa0: case 0xb0: return bytes.subarray(at, this.at);
      case 0xa1: case 0xb1: return bytes.toString('utf8', at, this.at);
      case 0xa3: case 0xb3: return { type: 'symbol', value: bytes.toString('utf8', at, this.at) };
      default: throw unknownCode(code);
    }
  }

  #compound(code: number, depth: number): Value {
    const kind = code & ~0x10;
    if (kind !== 0xc0 && kind !== 0xc1 && kind !== 0xe0) throw unknownCode(code);
    checkDepth(depth);
    const outer = this.end;
    const start = this.take(this.size(code));
    this.end = this.at;
    this.at = start;
    const count = this.size(code);
    this.#count(count);
    const inner = depth + 1;
    const value =
      kind === 0xc0 ? this.#list(count, inner) : kind === 0xc1 ? this.#map(count, inner) : this.#array(count, inner);
    if (this.at !== this.end) throw new DecodeError('the size of a list, map or array does not match its count');
    this.end = outer;
    return value;
  }

  #count(items: number): void {
    if ((this.itemsLeft -= items) < 0)
      throw new DecodeError('lists, maps and arrays have too many items (amqp.values.max)');
  }

  #list(count: number, depth: number): Value {
    const items: Value[] = [];
    while (items.length < count) items.push(this.value(depth));
    return items;
  }

  #map(count: number, depth: number): Value {
    if (count % 2 !== 0) throw new DecodeError('a map has a key without a value');
    const value: Entry[] = [];
    while (2 * value.length < count) value.push([this.value(depth), this.value(depth)]);
    return { type: 'map', value };
  }

  #array(count: number, depth: number): Value {
    const items: Value[] = [];
    // Some clients write no constructor for an empty array.
    if (count === 0 && this.at === this.end) return { type: 'array', value: items };
    let code = this.code();
    const descriptor = code === 0 ? this.value(depth) : undefined;
    if (descriptor !== undefined) code = this.code();
    if (code < 0x50 && (this.#emptyItemsLeft -= count) < 0)
      throw new DecodeError(`an array has ${count} zero-width items (such as null), which is too many`);
    while (items.length < count) {
      const value = this.#data(code, depth);
      items.push(descriptor === undefined ? value : { type: 'described', descriptor, value });
    }
    return { type: 'array', value: items };
  }
}

export function narrow(value: bigint): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

function checkDepth(depth: number): void {
  if (depth >= tableDepthMax) throw new DecodeError(`values are nested deeper than ${tableDepthMax} levels`);
}

const unknownCode = (code: number) => new DecodeError(`unknown format code 0x${code.toString(16)}`);
