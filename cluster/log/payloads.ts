// Payloads as they are in a file: plain, or encrypted one by one.
//
//   encrypted payload | its encrypted checksum (u32) | tag (16)
//
// The checksum is of the plain bytes, so that it covers the whole way from the origin to the reader. It is encrypted too: it would tell what a short payload may be.
//
// The nonce is the offset of the record. A file's records are gathered once, one behind the other, by the process that created the file: so each offset is used once
// (`encryption/file-cipher.ts` has the whole proof). A start after a crash cuts a torn end off and writes a plain footer there.

import { crc32 } from '../checksums/sums.ts';
import { type FileCipher, tagBytes } from '../encryption/file-cipher.ts';
import type { RecordHeader } from './codec.ts';

const checksumBytes = 4;
/** Bytes that an encrypted payload takes more than a plain one. */
export const sealBytes = checksumBytes + tagBytes;

/** Null: the file is plain. */
type Cipher = FileCipher | null;

/** Bytes in the file of a payload with this many. */
export const storedBytes = (cipher: Cipher, payloadBytes: number): number =>
  cipher === null || payloadBytes === 0 ? payloadBytes : payloadBytes + sealBytes;

/** `end` follows `payload` in the file, and takes `sealBytes`. */
export function sealPayload(
  cipher: FileCipher,
  payload: Buffer,
  checksum: number,
  offset: number,
): { readonly payload: Buffer; readonly end: Buffer } {
  const plainChecksum = Buffer.allocUnsafe(checksumBytes);
  plainChecksum.writeUInt32LE(checksum, 0);
  const [sealed, ...end] = cipher.seal(offset, [payload, plainChecksum]);
  return { payload: sealed!, end: Buffer.concat(end) };
}

/** A record that was read and checked. */
export interface RawEntry {
  readonly header: RecordHeader;
  readonly payload: Buffer;
}

/** The record at `offset` of a file. `stored`: `storedBytes` that follow its header. Null: they are damaged. */
export function openPayload(cipher: Cipher, header: RecordHeader, stored: Buffer, offset: number): RawEntry | null {
  const { payloadBytes } = header;
  if (stored.length !== storedBytes(cipher, payloadBytes)) return null;
  if (cipher === null || payloadBytes === 0)
    return crc32(stored) === header.payloadChecksum ? { header, payload: stored } : null;
  const plain = cipher.open(offset, stored);
  if (plain === null) return null;
  const payload = plain.subarray(0, payloadBytes);
  const payloadChecksum = plain.readUInt32LE(payloadBytes);
  return crc32(payload) === payloadChecksum ? { header: { ...header, payloadChecksum }, payload } : null;
}
