// Zstandard (RFC 8878), unpacked by libzstd, as the consumers do it. PURE.
//
//   frame    u32 magic | descriptor | window, unless it is a single segment | dictionary | bytes when unpacked | blocks | u32 checksum, if flagged
//   block    u24: lowest bit: the last one; two bits: raw, repeated byte, compressed; the others: its size | its bytes
//
// The heads of the blocks bound the memory. Neither the window nor the size that a frame announces does: any producer can raise them.

import { decompress } from './libzstd.ts';

const magic = 0xfd2fb528;
/** Frames of other programs, whose lowest four bits are theirs. */
const skippableMagic = 0x184d2a5;
const flag = { checksum: 4, singleSegment: 0x20 } as const;
const Block = { repeated: 1, compressed: 2 } as const;
const blockBytesMax = 128 * 1024;
/** Consumers in Java refuse larger windows. Level 22 asks for this one. */
const windowBytesMax = 2 ** 27;
/** The head of a frame with that window, and without size, dictionary or checksum. */
const plainHead = Buffer.from('28b52ffd0088', 'hex');
/** Comes first, because the library takes as much memory as the first frame announces. */
const emptyFrame = Buffer.concat([plainHead, Buffer.of(1, 0, 0)]);
/** Producers write one frame, or one for each piece of their buffer. */
const framesMax = 10_000;

interface Frame {
  readonly blocks: Buffer;
  readonly end: number;
  /** The content has this many bytes at most. */
  readonly bytesMax: number;
  readonly window: number;
}

/** `isStrict`: checksums, sizes and windows must be right. */
export function unpackZstd(bytes: Buffer, bytesMax: number, isStrict: boolean): Buffer | 'damaged' | 'too-large' {
  const frames = readFrames(bytes);
  if (frames === null || (isStrict && frames.some(({ window }) => window > windowBytesMax))) return 'damaged';
  const needed = frames.reduce((sum, frame) => sum + frame.bytesMax, 0);
  const pieces = isStrict ? [bytes] : frames.flatMap(({ blocks }) => [plainHead, blocks]);
  try {
    const content = decompress(Buffer.concat([emptyFrame, ...pieces]), { defaultHeapSize: Math.min(needed, bytesMax) });
    return Buffer.from(content.buffer, content.byteOffset, content.length);
  } catch {
    return needed > bytesMax ? 'too-large' : 'damaged';
  }
}

/** Null: the bytes are no whole frames. */
function readFrames(bytes: Buffer): Frame[] | null {
  const frames: Frame[] = [];
  let at = 0;
  while (at + 8 <= bytes.length && frames.length < framesMax) {
    if (bytes.readUInt32LE(at) >>> 4 === skippableMagic) {
      at += 8 + bytes.readUInt32LE(at + 4);
      continue;
    }
    const frame = readFrame(bytes, at);
    if (frame === null) return null;
    frames.push(frame);
    at = frame.end;
  }
  return at === bytes.length ? frames : null;
}

function readFrame(bytes: Buffer, start: number): Frame | null {
  if (bytes.readUInt32LE(start) !== magic) return null;
  const [descriptor, asked] = [bytes[start + 4]!, bytes[start + 5]!];
  const isSingleSegment = (descriptor & flag.singleSegment) !== 0;
  const window = isSingleSegment ? 0 : 2 ** (10 + (asked >>> 3)) * (1 + (asked & 7) / 8);
  const sizeBytes = [isSingleSegment ? 1 : 0, 2, 4, 8][descriptor >>> 6]!;
  const blocksAt = start + (isSingleSegment ? 5 : 6) + [0, 1, 2, 4][descriptor & 3]! + sizeBytes;
  let [at, bytesMax] = [blocksAt, 0];
  for (let isLast = false; !isLast;) {
    if (at + 3 > bytes.length) return null;
    const head = bytes.readUIntLE(at, 3);
    const [kind, length] = [(head >>> 1) & 3, head >>> 3];
    if (length > blockBytesMax) return null;
    isLast = (head & 1) !== 0;
    bytesMax += kind === Block.compressed ? blockBytesMax : length;
    at += 3 + (kind === Block.repeated ? 1 : length);
  }
  const end = at + ((descriptor & flag.checksum) === 0 ? 0 : 4);
  return { blocks: bytes.subarray(blocksAt, at), end, bytesMax, window };
}
