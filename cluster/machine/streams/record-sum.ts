// The running checksum of the records of a stream in a range. Replicas make it while they apply entries, and check by it what they read from a segment
// or get from another replica. PURE.

import { crc32 } from '../../checksums/sums.ts';
import { foldHash } from '../bytes.ts';

/** What a record has besides its content. */
export interface RecordHead {
  /** `PublishFlag`. */
  readonly flags: number;
  readonly keyBytes: number;
  readonly propertiesBytes: number;
  /** Bytes of the body that came in earlier parts, and their CRC-32; 0: none. */
  readonly beforeBytes: number;
  readonly beforeSum: number;
  /** Stamp of the entry. */
  readonly time: number;
}

/** Bytes that each record takes besides its content, here and in segments. */
export const recordHeadBytes = 20;

/** `content`: key, properties and the body, without its earlier parts. */
export function foldRecord(sum: number, head: RecordHead, content: Uint8Array): number {
  let folded = foldHash(sum, head.flags * 0x1_0000 + head.keyBytes);
  folded = foldHash(foldHash(folded, head.propertiesBytes), head.time);
  if (head.beforeBytes > 0) folded = foldHash(foldHash(folded, head.beforeBytes), head.beforeSum);
  return crc32(content, folded);
}
