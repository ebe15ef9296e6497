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
  sum = 0;
  bytes = 0;
  lastTime = 0;

  constructor(first: number) {
    this.first = first;
    this.next = first;
  }

  /** Offsets without a record, as compaction leaves them, are part of the sum. */
  add({ offset, time, message }: StreamRecord): void {
    const { payload, flags, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
    if (offset !== this.next) this.sum = foldHash(this.sum, offset);
    const start = before.length > 1 ? Buffer.concat(before) : before[0];
    const head = {
      flags,
      keyBytes: propertiesStart - keyStart,
      propertiesBytes: bodyStart - propertiesStart,
      beforeBytes: start?.length ?? 0,
      beforeSum: start === undefined ? 0 : crc32(start),
      time,
    };
    this.sum = foldRecord(this.sum, head, payload.subarray(keyStart, bodyEnd));
    this.bytes += recordHeadBytes + head.beforeBytes + bodyEnd - keyStart;
    this.next = offset + offsetsOf(message);
    this.lastTime = time;
  }
}
