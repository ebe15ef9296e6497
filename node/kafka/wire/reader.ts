// Reads a request. Numbers are in network order; a flexible version has lengths as varints, one higher than the number, 0 for null, and tagged fields at the end
// of each structure. PURE.

import { VarintReader } from '../../records/varints.ts';

/** The client's bytes are not the request that they claim to be. */
export class Malformed extends Error {}

/** Elements of all lists of a request together: each costs many times its bytes as an object. */
const elementsMax = 200_000;

export class MessageReader {
  readonly version: number;
  /** Set once the head of the request has named its version. */
  isFlexible = false;
  readonly #bytes: Buffer;
  #at: number;
  #elements = 0;

  constructor(bytes: Buffer, at: number, version: number) {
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
    const length = this.isFlexible ? this.#varint() - 1 : hasShortLength ? this.int16() : this.int32();
    if (length === -1) return null;
    const at = this.#step(length);
    return this.#bytes.subarray(at, at + length);
  }

  /** The number of elements that follow; −1 for null. */
  count(): number {
    const count = this.isFlexible ? this.#varint() - 1 : this.int32();
    // Each element takes a byte at least.
    if (count < -1 || count > this.#bytes.length - this.#at) throw new Malformed('a list is longer than the request');
    this.#elements += Math.max(0, count);
    if (this.#elements > elementsMax) throw new Malformed(`more than ${elementsMax} elements`);
    return count;
  }

  /** Passes over the tagged fields at the end of a structure: this node needs none of them. */
  tags(): void {
    if (!this.isFlexible) return;
    for (let left = this.#varint(); left > 0; left--) {
      this.#varint();
      this.#step(this.#varint());
    }
  }

  #varint(): number {
    const reader = new VarintReader(this.#bytes, this.#at);
    const value = reader.unsigned();
    if (reader.failed) throw new Malformed('a number does not end');
    this.#at = reader.at;
    return value;
  }

  #step(length: number): number {
    const at = this.#at;
    if (length < 0 || length > this.#bytes.length - at) throw new Malformed('it ends too early');
    this.#at = at + length;
    return at;
  }
}
