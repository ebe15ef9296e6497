// Unpacks the records of a batch, by the codec that its attributes name. PURE.

import { gunzipSync } from 'node:zlib';
import { Decompress } from 'fzstd';
import { unpackLz4 } from './lz4.ts';
import { unpackSnappy } from './snappy.ts';
import { Unpacked } from './unpacked.ts';

export const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const;
export type Codec = (typeof codecs)[number];

/** Null if the bytes are damaged, or would take more than `bytesMax`. */
export function unpack(codec: Codec, bytes: Buffer, bytesMax: number): Buffer | null {
  switch (codec) {
    case 'none':
      return bytes;
    case 'gzip':
      try {
        return gunzipSync(bytes, { maxOutputLength: bytesMax });
      } catch {
        return null;
      }
    case 'snappy':
      return unpackSnappy(bytes, bytesMax);
    case 'lz4':
      return unpackLz4(bytes, bytesMax);
    case 'zstd':
      return unpackZstd(bytes, bytesMax);
  }
}

/** Memory that frames of zstd may ask for, whatever their content (RFC 8878, section 3.1.1.1.2). */
const usualWindow = 8 * 1024 * 1024;

class TooLarge extends Error {}

function unpackZstd(bytes: Buffer, bytesMax: number): Buffer | null {
  if (zstdWindow(bytes) > Math.max(bytesMax, usualWindow)) return null;
  const output = new Unpacked(bytesMax);
  const stream = new Decompress((piece) => {
    if (!output.reserve(piece.length)) throw new TooLarge();
    output.add(Buffer.from(piece.buffer, piece.byteOffset, piece.length), 0, piece.length);
  });
  try {
    stream.push(bytes, true);
    return output.bytes;
  } catch {
    return null;
  }
}

const zstdMagic = 0xfd2fb528;

/** Memory that the first frame asks for, by its head (RFC 8878, section 3.1.1.1); infinite for other bytes. */
function zstdWindow(bytes: Buffer): number {
  if (bytes.length < 6 || bytes.readUInt32LE(0) !== zstdMagic) return Number.POSITIVE_INFINITY;
  const descriptor = bytes[4]!;
  if ((descriptor & 0x20) === 0) {
    const window = bytes[5]!;
    const base = 2 ** (10 + (window >>> 3));
    return base + (base / 8) * (window & 7);
  }
  // A single segment: the size of its content, in 1, 2, 4 or 8 bytes.
  const sizeBytes = 1 << (descriptor >>> 6);
  const at = 5 + [0, 1, 2, 4][descriptor & 3]!;
  let size = 0;
  for (let i = sizeBytes - 1; i >= 0; i--) size = size * 256 + (bytes[at + i] ?? 0);
  return sizeBytes === 2 ? size + 256 : size;
}
