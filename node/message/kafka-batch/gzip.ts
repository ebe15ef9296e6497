// Gzip (RFC 1952). PURE.
//
//   member   u16 magic | method | flags | six bytes | extra field, name and comment, if flagged | deflated bytes | u32 checksum | u32 bytes when unpacked

import { gunzipSync, inflateRawSync } from 'node:zlib';
import { crc32 } from '../../../cluster/index.ts';

/** The magic, and the method "deflate". */
const beginning = 0x1f8b08;
const headBytes = 10;
const tailBytes = 8;
const flag = { text: 1, extra: 4, name: 8, comment: 16 } as const;
const knownFlags = flag.text | flag.extra | flag.name | flag.comment;

/** `isStrict`: demands a single member, because librdkafka skips the records of all others in silence. */
export function unpackGzip(bytes: Buffer, bytesMax: number, isStrict: boolean): Buffer | 'damaged' | 'too-large' {
  try {
    return isStrict ? unpackMember(bytes, bytesMax) : gunzipSync(bytes, { maxOutputLength: bytesMax });
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : 'damaged';
  }
}

/** What zlib returns with the option `info`. */
interface Inflated {
  readonly buffer: Buffer;
  readonly engine: { readonly bytesWritten: number };
}

function unpackMember(bytes: Buffer, bytesMax: number): Buffer | 'damaged' {
  if (bytes.length < headBytes + tailBytes || bytes.readUIntBE(0, 3) !== beginning) return 'damaged';
  const flags = bytes[3]!;
  if ((flags & ~knownFlags) !== 0) return 'damaged';
  let at = headBytes + ((flags & flag.extra) === 0 ? 0 : 2 + bytes.readUInt16LE(headBytes));
  for (const text of [flag.name, flag.comment]) if ((flags & text) !== 0) at = bytes.indexOf(0, at) + 1 || bytes.length;
  const options = { maxOutputLength: bytesMax, info: true };
  const { buffer, engine } = inflateRawSync(bytes.subarray(at), options) as unknown as Inflated;
  const end = at + engine.bytesWritten;
  const isWhole =
    end + tailBytes === bytes.length &&
    bytes.readUInt32LE(end) === crc32(buffer) &&
    bytes.readUInt32LE(end + 4) === buffer.length;
  return isWhole ? buffer : 'damaged';
}
