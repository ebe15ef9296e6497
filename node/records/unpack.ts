// Unpacks the records of a batch, by the codec that its attributes name. PURE.

import { gunzipSync } from 'node:zlib';
import { unpackLz4 } from './lz4.ts';
import { unpackSnappy } from './snappy.ts';
import { Unpacked } from './unpacked.ts';
import { unpackZstd } from './zstd.ts';

export const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const;
export type Codec = (typeof codecs)[number];

/** `isStrict`: for a new batch, which every consumer must be able to unpack. Stored ones are read as far as that is possible. */
export function unpack(
  codec: Codec,
  bytes: Buffer,
  bytesMax: number,
  isStrict = false,
): Buffer | 'damaged' | 'too-large' {
  if (codec === 'none') return bytes;
  if (codec === 'gzip') return unpackGzip(bytes, bytesMax);
  const output = new Unpacked(bytesMax);
  if (decoders[codec](bytes, output, isStrict)) return output.bytes;
  return output.isFull ? 'too-large' : 'damaged';
}

const decoders = { snappy: unpackSnappy, lz4: unpackLz4, zstd: unpackZstd } as const;

function unpackGzip(bytes: Buffer, bytesMax: number): Buffer | 'damaged' | 'too-large' {
  try {
    return gunzipSync(bytes, { maxOutputLength: bytesMax });
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : 'damaged';
  }
}
