// LZ4 in its frame format, as Kafka's clients send it. PURE.
//
//   frame    u32 magic | flags | block size | u64 bytes when unpacked, if flagged | u32 dictionary, if flagged | checksum of this head
//            blocks: u32 bytes, highest bit: not compressed | block | u32 checksum, if flagged;   u32 0 | u32 checksum, if flagged
//   block    token: upper half literals, lower half length of the repetition − 4; 15 is continued in bytes | literals | u16 offset of the repetition

import type { Unpacked } from './unpacked.ts';
import { xxhash32 } from './xxhash32.ts';

const magic = 0x184d2204;
const flag = {
  dictionary: 1,
  reserved: 2,
  contentSum: 4,
  size: 8,
  blockSums: 16,
  independent: 32,
  version: 192,
} as const;
const versionOne = 64;
const plainBlock = 0x8000_0000;
const repetitionMin = 4;

/** False if the bytes are damaged, or the output has no room. `isStrict`: demands what Kafka's consumers do: one frame, with right sizes and sums. */
export function unpackLz4(bytes: Buffer, output: Unpacked, isStrict: boolean): boolean {
  let end = unpackFrame(bytes, 0, output, isStrict);
  if (isStrict) return end === bytes.length;
  while (end > 0 && isFrameAt(bytes, end)) end = unpackFrame(bytes, end, output, false);
  return end > 0;
}

const isFrameAt = (bytes: Buffer, at: number): boolean => at + 7 <= bytes.length && bytes.readUInt32LE(at) === magic;

/** Returns the end of the frame; 0: it is damaged. */
function unpackFrame(bytes: Buffer, begin: number, output: Unpacked, isStrict: boolean): number {
  if (!isFrameAt(bytes, begin)) return 0;
  const flags = bytes[begin + 4]!;
  let at = begin + 7 + ((flags & flag.size) === 0 ? 0 : 8) + ((flags & flag.dictionary) === 0 ? 0 : 4);
  const blockBytesMax = isStrict ? checkHead(bytes.subarray(begin + 4, at)) : Number.POSITIVE_INFINITY;
  const sumBytes = (flags & flag.blockSums) === 0 ? 0 : 4;
  while (blockBytesMax > 0 && at + 4 <= bytes.length) {
    const head = bytes.readUInt32LE(at);
    if (head === 0) {
      const end = at + 4 + ((flags & flag.contentSum) === 0 ? 0 : 4);
      return !isStrict || (end <= bytes.length && isContentRight(bytes.subarray(begin, end), output.bytes)) ? end : 0;
    }
    const start = at + 4;
    const end = start + (head % plainBlock);
    at = end + sumBytes;
    if (at > bytes.length) return 0;
    if (isStrict && sumBytes > 0 && xxhash32(bytes.subarray(start, end)) !== bytes.readUInt32LE(end)) return 0;
    const before = output.length;
    if (head < plainBlock) {
      if (!unpackBlock(bytes, start, end, output, isStrict ? before : 0)) return 0;
    } else if (output.reserve(end - start)) output.add(bytes, start, end);
    else return 0;
    if (Math.max(end - start, output.length - before) > blockBytesMax) return 0;
  }
  return 0;
}

/** `head`: from the flags to the checksum. Returns the size of the frame's blocks; 0: Java refuses the frame. */
function checkHead(head: Buffer): number {
  const [flags, size] = [head[0]!, head[1]!];
  const demanded = flag.version | flag.independent | flag.reserved | flag.dictionary;
  const isValid =
    (flags & demanded) === (versionOne | flag.independent) &&
    (size & 0xcf) === 0x40 &&
    head.at(-1) === ((xxhash32(head.subarray(0, -1)) >>> 8) & 0xff);
  return isValid ? 2 ** (8 + 2 * (size >>> 4)) : 0;
}

function isContentRight(frame: Buffer, content: Buffer): boolean {
  const flags = frame[4]!;
  const size = (flags & flag.size) === 0 ? 0 : Number(frame.readBigUInt64LE(6));
  if (size !== 0 && size !== content.length) return false;
  return (flags & flag.contentSum) === 0 || frame.readUInt32LE(frame.length - 4) === xxhash32(content);
}

/** Repetitions may reach back to `first` of the output. */
function unpackBlock(bytes: Buffer, start: number, end: number, output: Unpacked, first: number): boolean {
  for (let at = start; at < end;) {
    const token = bytes[at++]!;
    let literals = token >>> 4;
    for (let byte = literals === 15 ? 255 : 0; byte === 255 && at < end; literals += byte) byte = bytes[at++]!;
    if (at + literals > end || !output.reserve(literals)) return false;
    output.add(bytes, at, at + literals);
    at += literals;
    // The last sequence has literals only.
    if (at === end) return true;
    if (at + 2 > end) return false;
    const offset = bytes[at++]! | (bytes[at++]! << 8);
    let size = token & 15;
    for (let byte = size === 15 ? 255 : 0; byte === 255 && at < end; size += byte) byte = bytes[at++]!;
    size += repetitionMin;
    if (offset === 0 || offset > output.length - first || !output.reserve(size)) return false;
    output.repeat(offset, size);
  }
  return false;
}
