// Whole numbers of variable length: seven bits a byte, the lowest first. Records have signed ones, whose sign is the lowest bit. PURE.

/** Reads records and flexible messages. After the end, or at a number that is too long, `failed` is set and everything reads as 0. */
export class VarintReader {
  readonly bytes: Buffer;
  readonly end: number;
  at: number;
  failed = false;

  constructor(bytes: Buffer, at = 0, end = bytes.length) {
    this.bytes = bytes;
    this.at = at;
    this.end = end;
  }

  unsigned(): number {
    let value = 0;
    let factor = 1;
    // Ten bytes hold 64 bits. Beyond 2^53 the value is not exact, which only absurd times reach.
    for (let length = 0; length < 10; length++) {
      if (this.at >= this.end) break;
      const byte = this.bytes[this.at++]!;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
      factor *= 128;
    }
    this.failed = true;
    return 0;
  }

  signed(): number {
    const value = this.unsigned();
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  }

  /** The next bytes, as a view; null for the length −1. */
  sized(): Buffer | null {
    const length = this.signed();
    return length === -1 ? null : this.take(length);
  }

  take(length: number): Buffer {
    if (length < 0 || length > this.end - this.at) this.failed = true;
    if (this.failed) return nothing;
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }
}
const nothing = Buffer.alloc(0);

export function unsignedBytes(value: number): number {
  let bytes = 1;
  for (let left = value; left >= 128; left = Math.floor(left / 128)) bytes++;
  return bytes;
}
const zigzag = (value: number): number => (value < 0 ? -2 * value - 1 : 2 * value);
export const signedBytes = (value: number): number => unsignedBytes(zigzag(value));

/** Returns the place after the number. */
export function writeUnsigned(target: Buffer, value: number, at: number): number {
  let left = value;
  while (left >= 128) {
    target[at++] = (left % 128) | 0x80;
    left = Math.floor(left / 128);
  }
  target[at++] = left;
  return at;
}
export const writeSigned = (target: Buffer, value: number, at: number): number =>
  writeUnsigned(target, zigzag(value), at);
