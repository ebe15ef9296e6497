// The checksums of payloads and files: CRC-32 as zlib has it, and CRC-32C (Castagnoli) for batches in the format of Kafka. PURE.
//
// The sums are in replicated states and on disks, so they must be the same on every node for ever. Long inputs are folded (`folding.ts`), short
// ones go to a plain function; that choice changes the time, never the sum.

import { crc32 as plainCrc32 } from 'node:zlib';
import { type Crc, createFolding } from './folding.ts';
import { plainCrc32c } from './plain-crc32c.ts';
import { isZlibScalar } from './vector-loop.ts';

/** Folding overtakes zlib near 3 KiB, on Node.js 20, 22 and 24. */
export const crc32Definition: Crc = { multiple: [300, 155, 117, 89, 0], foldedBytesMin: 4096, plain: plainCrc32 };

/** Folding overtakes the tables near 1 KiB. */
export const crc32cDefinition: Crc = {
  multiple: [209, 144, 54, 39, 14, 0],
  foldedBytesMin: 1280,
  plain: (bytes, sum) => plainCrc32c(bytes, 0, bytes.length, sum),
};

const foldCrc32 = isZlibScalar ? createFolding(crc32Definition) : plainCrc32;
const foldCrc32c = createFolding(crc32cDefinition);

/** Returns the CRC-32 of bytes, or of a text in UTF-8. `sum`: of the bytes before these; throws unless it is a u32. */
export function crc32(data: Uint8Array | string, sum = 0): number {
  if (typeof data === 'string' || data.length < crc32Definition.foldedBytesMin || sum >>> 0 !== sum)
    return plainCrc32(data, sum);
  return foldCrc32(data, sum);
}

/** Returns the CRC-32C of the bytes from `start` to before `end`. `sum`: of the bytes before these. */
export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length, sum = 0): number {
  if (end - start < crc32cDefinition.foldedBytesMin) return plainCrc32c(bytes, start, end, sum);
  return foldCrc32c(bytes.subarray(start, end), sum);
}
