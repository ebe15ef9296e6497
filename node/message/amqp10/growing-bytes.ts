// A buffer that grows as an encoder writes to it. PURE.

import { writeU32, writeU64 } from '../bytes.ts';

export class GrowingBytes {
  /** Any write may replace this buffer, unless `makeRoom` has covered it. */
  bytes = Buffer.allocUnsafe(128);
  #end = 0;

  get written(): Buffer {
    return this.bytes.subarray(0, this.#end);
  }

  makeRoom(length: number): this {
    if (this.#end + length <= this.bytes.length) return this;
    const grown = Buffer.allocUnsafe(2 * this.#end + length);
    this.bytes.copy(grown, 0, 0, this.#end);
    this.bytes = grown;
    return this;
  }

  /** Counts bytes as written, and returns their offset. */
  reserve(length: number): number {
    this.makeRoom(length);
    return (this.#end += length) - length;
  }

  byte(value: number): void {
    this.makeRoom(1).bytes[this.#end++] = value;
  }

  /** Writes an integer of 64 bits, with or without a sign. */
  wide(value: number | bigint): void {
    const at = this.reserve(8);
    if (typeof value === 'number') writeU64(this.bytes, value, at);
    else this.bytes.writeBigUInt64BE(BigInt.asUintN(64, value), at);
  }

  raw(value: string | Buffer): void {
    const at = this.reserve(Buffer.byteLength(value));
    if (typeof value === 'string') this.bytes.write(value, at);
    else this.bytes.set(value, at);
  }

  /** Fills four reserved bytes with the number of bytes after them. */
  endSize(at: number): void {
    writeU32(this.bytes, this.#end - at - 4, at);
  }
}
