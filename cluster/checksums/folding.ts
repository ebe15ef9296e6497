// Folds a long input into a short tail with the same CRC, by XOR alone. PURE: no call depends on what another left in the working memory.
//
// A CRC is the remainder of the input, read as a polynomial over GF(2), by the CRC's polynomial. Adding a multiple of that polynomial keeps the
// remainder. Take a multiple with few terms, such as x^300 + x^155 + x^117 + x^89 + 1. Squaring only doubles its exponents, so it is still a
// multiple when they count words of 16 bits. Adding it clears a word, and XORs that word into those 145, 183, 211 and 300 places later.
// From front to back this clears all but the last 300 words, the tail. Leading zeros add nothing, so the plain function needs only the tail.
//
// The loop pulls instead of pushing: each word takes the XOR of the folded words that many places before it. The working memory:
//
//   history: the last folded bytes | piece: a copy of the next bytes of the input | tail
//
// The history is as long as the tail. The input is only read.

import { compileLoop, type VectorLoop, vectorBytes } from './vector-loop.ts';

/** `sum`: of the bytes before these. */
export type Checksum = (bytes: Uint8Array, sum: number) => number;

/** A CRC of 32 bits that takes the lowest bit first, and inverts its register before and after. */
export interface Crc {
  /** Exponents of a multiple of the polynomial, falling. The first two are at least a vector apart, since the loop reads what it wrote. */
  readonly multiple: readonly number[];
  /** Shorter inputs are quicker without folding. Exceeds the tail by the four bytes of a sum at least. */
  readonly foldedBytesMin: number;
  readonly plain: Checksum;
}

/** A power of two. Larger words leave a longer tail; with single bytes the loop waits for its own writes. */
export const wordBytes = 2;
/** Fits the processor's first cache, beside the bytes that it is copied from. */
export const pieceBytes = 16 * 1024;

/** Returns the CRC's function. Its first long input compiles the loop; if that fails, the plain function takes all inputs. */
export function createFolding(crc: Crc): Checksum {
  let folded: Checksum | undefined;
  return (bytes, sum) => {
    if (bytes.length < crc.foldedBytesMin) return crc.plain(bytes, sum);
    folded ??= compileFolding(crc) ?? crc.plain;
    return folded(bytes, sum);
  };
}

/** Returns a function for inputs of `foldedBytesMin` or more. Null: this process cannot run the loop, or gets a wrong sum from it. */
export function compileFolding(crc: Crc): Checksum | null {
  const loop = compileLoop(crc.multiple.slice(1).map((exponent) => exponent * wordBytes));
  if (loop === null) return null;
  const folded = foldWith(loop, crc);
  const sample = new Uint8Array(crc.foldedBytesMin).map((_, at) => at % 251);
  return folded(sample, 1) === crc.plain(sample, 1) ? folded : null;
}

function foldWith({ memory, run }: VectorLoop, { multiple, plain }: Crc): Checksum {
  const tailBytes = multiple[0]! * wordBytes;
  const pieceAt = Math.ceil(tailBytes / vectorBytes) * vectorBytes;
  const historyAt = pieceAt - tailBytes;
  const tailAt = pieceAt + pieceBytes;
  const tail = memory.subarray(tailAt, tailAt + tailBytes);
  const view = new DataView(memory.buffer);
  return ({ buffer, byteOffset, length }, sum) => {
    const end = length - tailBytes;
    memory.fill(0, historyAt, pieceAt);
    for (let at = 0; at < end; at += pieceBytes) {
      const bytes = Math.min(pieceBytes, end - at);
      memory.set(new Uint8Array(buffer, byteOffset + at, bytes), pieceAt);
      // Starting with a register equals starting with zero, and XORing the register into the first four bytes.
      if (at === 0) view.setInt32(pieceAt, view.getInt32(pieceAt, true) ^ ~sum, true);
      run(pieceAt, pieceAt + bytes, historyAt);
      memory.copyWithin(historyAt, historyAt + bytes, pieceAt + bytes);
    }
    // The words of the tail are not cleared, so they pass nothing on: zeros follow the history in their place.
    memory.fill(0, pieceAt, pieceAt + tailBytes);
    tail.set(new Uint8Array(buffer, byteOffset + end, tailBytes));
    run(tailAt, tailAt + tailBytes, historyAt);
    // This sum, inverted, is the register zero.
    return plain(tail, 0xffff_ffff);
  };
}
