// Whole numbers of variable length: seven bits a byte, the lowest first. Records have signed ones, whose sign is the lowest bit. PURE.

/** A whole number of 64 bits: a bigint only if a number would lose digits. */
export type Int64 = number | bigint;

export function int64Of(value: bigint): Int64 {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

/** Adds as Kafka's clients do: beyond 64 bits the sum wraps around. */
export function add64(a: Int64, b: Int64): Int64 {
  if (typeof a === 'number' && typeof b === 'number' && Number.isSafeInteger(a + b)) return a + b;
  return int64Of(BigInt.asIntN(64, BigInt(a) + BigInt(b)));
}

/** Bytes of a varint that a number holds exactly. */
const exactBytesMax = 7;
const exactMax = 2 ** (7 * exactBytesMax - 1);

/** Reads records and flexible messages. After the end, or at a number that is too long, `failed` is set. */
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

  /** `bytesMax`: of the varint. Beyond 2^53 the value is not exact. */
  unsigned(bytesMax = 10): number {
    let value = 0;
    let factor = 1;
    for (let length = 0; length < bytesMax && this.at < this.end; length++) {
      const byte = this.bytes[this.at++]!;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
      factor *= 128;
    }
    this.failed = true;
    return 0;
  }

  signed32(): number {
    const value = this.unsigned(5);
    if (value > 0xffff_ffff) this.failed = true;
    return (value >>> 1) ^ -(value & 1);
  }

  signed64(): Int64 {
    const start = this.at;
    const value = this.unsigned();
    if (this.at - start <= exactBytesMax) return (value & 1) === 0 ? value / 2 : -(value + 1) / 2;
    let exact = 0n;
    for (let at = this.at - 1; at >= start; at--) exact = (exact << 7n) | BigInt(this.bytes[at]! & 0x7f);
    exact = BigInt.asUintN(64, exact);
    return int64Of((exact >> 1n) ^ -(exact & 1n));
  }

  /** The next bytes, as a view; null for the length −1. */
  sized(): Buffer | null {
    const length = this.signed32();
    if (length === -1) return null;
    const { at } = this;
    this.skip(length);
    return this.bytes.subarray(at, this.at);
  }

  /** Passes over what `sized` would read. False for the length −1. */
  skipSized(): boolean {
    const length = this.signed32();
    if (length !== -1) this.skip(length);
    return length !== -1;
  }

  skip(length: number): void {
    if (length < 0 || length > this.end - this.at) this.failed = true;
    else this.at += length;
  }
}

export function unsignedBytes(value: number): number {
  let bytes = 1;
  for (let left = value; left >= 128; left = Math.floor(left / 128)) bytes++;
  return bytes;
}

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

const isSmall = (value: Int64): value is number => typeof value === 'number' && Math.abs(value) < exactMax;
const zigzag = (value: number): number => (value < 0 ? -2 * value - 1 : 2 * value);
const scratch = Buffer.alloc(10);

export const signedBytes = (value: Int64): number =>
  isSmall(value) ? unsignedBytes(zigzag(value)) : writeSigned(scratch, value, 0);

export function writeSigned(target: Buffer, value: Int64, at: number): number {
  if (isSmall(value)) return writeUnsigned(target, zigzag(value), at);
  let left = (BigInt(value) << 1n) ^ (BigInt(value) >> 63n);
  for (; left >= 128n; left >>= 7n) target[at++] = Number(left & 0x7fn) | 0x80;
  target[at++] = Number(left);
  return at;
}
