// Zstandard (RFC 8878). `fzstd` unpacks each frame; this file bounds its memory and work first, by the heads of the frame's blocks. PURE.
//
//   frame    u32 magic | descriptor | window, unless it is a single segment | dictionary | bytes when unpacked | blocks | u32 checksum, if flagged
//   block    u24: lowest bit: the last one; two bits: raw, repeated byte, compressed; the others: its size | its bytes
//
// Producers that compress a stream ask for the window of their level, 128 MiB at level 22, however small the batch. `fzstd` takes that memory, and moves all
// of it for each block. So a frame gets the smallest window that holds its content. The checksum is not looked at, because the batch has one.

import { Decompress } from 'fzstd';
import type { Unpacked } from './unpacked.ts';

const magic = 0xfd2fb528;
/** Frames of other programs, whose lowest four bits are theirs. */
const skippableMagic = 0x184d2a5;
const flag = { checksum: 4, singleSegment: 0x20 } as const;
const Block = { repeated: 1, compressed: 2 } as const;
const blockBytesMax = 128 * 1024;
const windowAt = 5;
const windowExponentMin = 10;
/** Bytes that `fzstd` may move for a new batch: a few tenths of a second. That is 16 MiB of records at the highest levels, and 128 MiB at the usual one. */
const movedBytesMax = 2 ** 31;

interface Frame {
  readonly end: number;
  readonly blocks: number;
  /** The content has this many bytes at most. */
  readonly bytesMax: number;
  /** As the head asks for it. */
  readonly window: number;
  readonly isSingleSegment: boolean;
}

/** False if the bytes are damaged, or the output has no room. `isStrict`: also bounds the work. */
export function unpackZstd(bytes: Buffer, output: Unpacked, isStrict: boolean): boolean {
  let moved = 0;
  for (let at = 0; at < bytes.length; ) {
    if (at + 8 > bytes.length) return false;
    if (bytes.readUInt32LE(at) >>> 4 === skippableMagic) {
      at += 8 + bytes.readUInt32LE(at + 4);
      if (at > bytes.length) return false;
      continue;
    }
    const frame = readFrame(bytes, at);
    if (frame === null) return false;
    let packed = bytes.subarray(at, frame.end);
    let { window } = frame;
    const needed = Math.max(blockBytesMax, Math.min(frame.bytesMax, output.bytesMax));
    if (frame.isSingleSegment && (window > frame.bytesMax || !output.reserve(window))) return false;
    if (!frame.isSingleSegment && window > needed) {
      const exponent = Math.ceil(Math.log2(needed));
      window = 2 ** exponent;
      packed = Buffer.from(packed);
      packed[windowAt] = (exponent - windowExponentMin) << 3;
    }
    moved += frame.blocks * Math.max(window, blockBytesMax);
    if (isStrict && moved > movedBytesMax) return output.refuse();
    if (!unpackFrame(packed, output)) return false;
    at = frame.end;
  }
  return true;
}

/** Null: no whole frame begins here. */
function readFrame(bytes: Buffer, start: number): Frame | null {
  if (bytes.readUInt32LE(start) !== magic) return null;
  const descriptor = bytes[start + 4]!;
  const isSingleSegment = (descriptor & flag.singleSegment) !== 0;
  const sizeAt = start + windowAt + (isSingleSegment ? 0 : 1) + [0, 1, 2, 4][descriptor & 3]!;
  const sizeBytes = [isSingleSegment ? 1 : 0, 2, 4, 8][descriptor >>> 6]!;
  let size = 0;
  for (let i = sizeBytes - 1; i >= 0; i--) size = size * 256 + (bytes[sizeAt + i] ?? 0);
  const asked = bytes[start + windowAt]!;
  const window = isSingleSegment
    ? size + (sizeBytes === 2 ? 256 : 0)
    : 2 ** (windowExponentMin + (asked >>> 3)) * (1 + (asked & 7) / 8);
  let [at, blocks, bytesMax] = [sizeAt + sizeBytes, 0, 0];
  for (let isLast = false; !isLast; blocks++) {
    if (at + 3 > bytes.length) return null;
    const head = bytes.readUIntLE(at, 3);
    const [kind, length] = [(head >>> 1) & 3, head >>> 3];
    if (length > blockBytesMax) return null;
    isLast = (head & 1) !== 0;
    bytesMax += kind === Block.compressed ? blockBytesMax : length;
    at += 3 + (kind === Block.repeated ? 1 : length);
  }
  const end = at + ((descriptor & flag.checksum) === 0 ? 0 : 4);
  return end > bytes.length ? null : { end, blocks, bytesMax, window, isSingleSegment };
}

function unpackFrame(frame: Buffer, output: Unpacked): boolean {
  const stream = new Decompress((piece) => {
    if (!output.reserve(piece.length)) throw new RangeError('the output has no room');
    output.add(piece, 0, piece.length);
  });
  try {
    stream.push(frame, true);
    return true;
  } catch {
    return false;
  }
}
