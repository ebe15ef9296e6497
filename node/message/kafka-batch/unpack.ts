// Unpacks the records of a batch, by the codec that its attributes name. PURE.

import { unpackGzip } from './gzip.ts';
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
  if (codec === 'gzip') return unpackGzip(bytes, bytesMax, isStrict);
  if (codec === 'zstd') return unpackZstd(bytes, bytesMax, isStrict);
  const output = new Unpacked(bytesMax);
  if (codec === 'lz4' ? unpackLz4(bytes, output, isStrict) : unpackSnappy(bytes, output)) return output.bytes;
  return output.isFull ? 'too-large' : 'damaged';
}
