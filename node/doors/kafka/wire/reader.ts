// Reads a request. Numbers are in network order; a flexible version has lengths as varints, one higher than the number, 0 for null, and tagged fields at the end
// of each structure. PURE.

import { VarintReader } from '../../../message/kafka-batch/varints.ts';

/** The client's bytes are not the request that they claim to be. */
export class Malformed extends Error {}

/**
 * V8 hashes a text of over 16,383 characters by its length alone, so a set of such texts compares all pairs. A key can join three texts of this length.
 * A longer one counts as `itemsPerLongText` elements of a list.
 */
export const usualTextBytesMax = 5_000;
const itemsPerLongText = 500;

export class MessageReader {
  readonly version: number;
  /** Set once the head of the request has named its version. */
  isFlexible = false;
  readonly #bytes: Buffer;
  #at: number;
  readonly #itemsMax: number;
  #items = 0;

  /** `itemsMax`: elements of all lists and tagged fields together. Each costs many times its bytes as an object. */
  constructor(bytes: Buffer, at: number, version: number, itemsMax = 200_000) {
    this.#itemsMax = itemsMax;
    this.#bytes = bytes;
    this.#at = at;
    this.version = version;
  }

  get at(): number {
    return this.#at;
  }

  int8(): number {
    return this.#bytes.readInt8(this.#step(1));
  }
  int16(): number {
    return this.#bytes.readInt16BE(this.#step(2));
  }
  int32(): number {
    return this.#bytes.readInt32BE(this.#step(4));
  }
  int64(): bigint {
    return this.#bytes.readBigInt64BE(this.#step(8));
  }

  /** A view of the next bytes; null for the length of null. `hasShortLength`: 16 bits instead of 32, as texts have. */
  sized(hasShortLength: boolean): Buffer | null {
    const length = this.#length(hasShortLength);
    return length === -1 ? null : this.fixed(length);
  }

  text(): string | null {
    const length = this.#length(true);
    if (length === -1) return null;
    const at = this.#step(length);
    if (length > usualTextBytesMax) this.#countItems(itemsPerLongText);
    return this.#bytes.toString('utf8', at, at + length);
  }

  /** A view of the next bytes. */
  fixed(length: number): Buffer {
    const at = this.#step(length);
    return this.#bytes.subarray(at, at + length);
  }

  /** The number of elements that follow; −1 for null. */
  count(): number {
    const count = this.#length(false);
    // Each element takes a byte at least.
    if (count < -1 || count > this.#bytes.length - this.#at) throw new Malformed('an array is longer than the request');
    this.#countItems(Math.max(0, count));
    return count;
  }

  /** Passes over the tagged fields at the end of a structure. `read` returns true for those that it has read. */
  tags(read?: (tag: number) => boolean): void {
    if (!this.isFlexible) return;
    for (let left = this.#varint(); left > 0; left--) {
      this.#countItems(1);
      const [tag, bytes] = [this.#varint(), this.#varint()];
      if (!read?.(tag)) this.#step(bytes);
    }
  }

  #length(isShort: boolean): number {
    return this.isFlexible ? this.#varint() - 1 : isShort ? this.int16() : this.int32();
  }

  #countItems(count: number): void {
    this.#items += count;
    if (this.#items > this.#itemsMax)
      throw new Malformed(
        `the request has more than ${this.#itemsMax} array entries: send smaller requests, or raise kafka.request.items.max`,
      );
  }

  #varint(): number {
    const reader = new VarintReader(this.#bytes, this.#at);
    const value = reader.unsigned();
    if (reader.failed) throw new Malformed('a varint is not terminated');
    this.#at = reader.at;
    return value;
  }

  #step(length: number): number {
    const at = this.#at;
    if (length < 0 || length > this.#bytes.length - at) throw new Malformed('the request is truncated');
    this.#at = at + length;
    return at;
  }
}
