// Sums up the records of a stream in one range, as the machine does while it applies them.

import { crc32 } from '../checksums/sums.ts';
import { foldHash } from '../machine/bytes.ts';
import { offsetsOf } from '../machine/streams/record-batch.ts';
import { foldRecord, recordHeadBytes } from '../machine/streams/record-sum.ts';
import type { StreamRecord } from './api.ts';

export class PartSum {
  readonly first: number;
  /** The offset after the last record. */
  next: number;
  sum: number;
  bytes = 0;
  lastTime = 0;

  /** `sum`: of the part's records before `first`. */
  constructor(first: number, sum = 0) {
    this.sum = sum;
    this.first = first;
    this.next = first;
  }

  /** Offsets without a record, as compaction leaves them, are part of the sum. */
  add({ offset, time, message }: StreamRecord): void {
    const { payload, flags, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
    if (offset !== this.next) this.sum = foldHash(this.sum, offset);
    let [beforeBytes, beforeSum] = [0, 0];
    for (const part of before) [beforeBytes, beforeSum] = [beforeBytes + part.length, crc32(part, beforeSum)];
    const head = {
      flags,
      keyBytes: propertiesStart - keyStart,
      propertiesBytes: bodyStart - propertiesStart,
      beforeBytes,
      beforeSum,
      time,
    };
    this.sum = foldRecord(this.sum, head, payload.subarray(keyStart, bodyEnd));
    this.bytes += recordHeadBytes + beforeBytes + bodyEnd - keyStart;
    this.next = offset + offsetsOf(message);
    this.lastTime = time;
  }
}
