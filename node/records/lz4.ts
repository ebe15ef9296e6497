// LZ4 in its frame format, as Kafka's clients send it. PURE.
//
//   frame    u32 magic | flags | block size | u64 bytes when unpacked, if flagged | u32 dictionary, if flagged | checksum of this head
//            blocks: u32 bytes, highest bit: not compressed | block | u32 checksum, if flagged;   u32 0 | u32 checksum, if flagged
//   block    token: upper half literals, lower half length of the repetition − 4; 15 is continued in bytes | literals | u16 offset of the repetition
//
// Checksums are not looked at, because the batch has one.

import { Unpacked } from './unpacked.ts';

const magic = 0x184d2204;
const flag = { dictionary: 1, size: 8, blockSums: 16 } as const;
const plainBlock = 0x8000_0000;
const repetitionMin = 4;

/** Null if the bytes are damaged, or would take more than `bytesMax`. */
export function unpackLz4(bytes: Buffer, bytesMax: number): Buffer | null {
  if (bytes.length < 7 || bytes.readUInt32LE(0) !== magic) return null;
  const flags = bytes[4]!;
  const output = new Unpacked(bytesMax);
  let at = 7 + ((flags & flag.size) === 0 ? 0 : 8) + ((flags & flag.dictionary) === 0 ? 0 : 4);
  for (;;) {
    if (at + 4 > bytes.length) return null;
    const head = bytes.readUInt32LE(at);
    if (head === 0) return output.bytes;
    const size = head % plainBlock;
    const start = at + 4;
    const end = start + size;
    if (end > bytes.length) return null;
    if (head < plainBlock) {
      if (!unpackBlock(bytes, start, end, output)) return null;
    } else if (output.reserve(size)) output.add(bytes, start, end);
    else return null;
    at = end + ((flags & flag.blockSums) === 0 ? 0 : 4);
  }
}

/** Repetitions may reach into earlier blocks. */
function unpackBlock(bytes: Buffer, start: number, end: number, output: Unpacked): boolean {
  let at = start;
  /** A length whose first 15 are in the token. */
  const lengthFrom = (first: number): number => {
    let length = first;
    if (first < 15) return length;
    for (let byte = 255; byte === 255 && at < end; length += byte) byte = bytes[at++]!;
    return length;
  };
  while (at < end) {
    const token = bytes[at++]!;
    const literals = lengthFrom(token >>> 4);
    if (at + literals > end || !output.reserve(literals)) return false;
    output.add(bytes, at, at + literals);
    at += literals;
    // The last sequence has literals only.
    if (at === end) return true;
    if (at + 2 > end) return false;
    const offset = bytes.readUInt16LE(at);
    at += 2;
    const size = lengthFrom(token & 15) + repetitionMin;
    if (offset === 0 || offset > output.length || !output.reserve(size)) return false;
    output.repeat(offset, size);
  }
  return false;
}
