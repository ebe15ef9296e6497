// Records with their keys, as compaction needs them: those of Kafka's batches, and messages of other clients with the header `x-kafka-key`.

import {
  batchHeadBytes,
  batchKey,
  isRecordBatch,
  type KeyedRecord,
  type RecordFormat,
} from '../../../cluster/index.ts';
import { bodyBytesOf, bodyOf } from '../stored.ts';
import {
  type BatchLimits,
  batchHeadersMax,
  isPacked,
  packed,
  recordsIn,
  StoredRecords,
  type WrittenRecord,
  writeBatch,
} from './batch.ts';
import { recordOf } from './mapping.ts';
import { createTimeReader } from './times.ts';

interface Content {
  readonly record: WrittenRecord;
  /** The record was in a compressed batch. */
  readonly isPacked: boolean;
}

/** Batches beyond the limits are not unpacked, and stay as they are. */
export const createRecordFormat = (limits: BatchLimits): RecordFormat => ({
  read({ offset, time, message }) {
    if (!isRecordBatch(message)) {
      const record = recordOf(message, time);
      return [keyed(record, offset, bodyBytesOf(message) + message.bodyStart - message.propertiesStart, false)];
    }
    const { payload, propertiesStart } = message;
    if (recordsIn(payload, propertiesStart) > limits.batchRecordsMax) return null;
    const wasPacked = isPacked(payload, propertiesStart);
    const records: KeyedRecord[] = [];
    let headersLeft = batchHeadersMax(limits);
    const stored = new StoredRecords(payload, propertiesStart, bodyOf(message), limits.unpackedBytesMax);
    for (const { scan } = stored; stored.next();) {
      headersLeft -= scan.headerCount;
      // Headers are copied as they are, so damaged ones would spoil the batch that they join.
      if (headersLeft < 0 || !scan.hasExactHeaders()) return null;
      records.push(keyed({ time: stored.time, ...scan.content() }, offset + stored.place, scan.bytes, wasPacked));
    }
    return stored.isDamaged ? null : records;
  },

  join(records) {
    const first = records[0]!.offset;
    const contents = records.map(({ content }) => content as Content);
    const plain = writeBatch(
      contents.map(({ record }) => record),
      first,
      records.map(({ offset }) => offset - first),
    );
    const batch = contents.some((content) => content.isPacked) ? packed(plain) : plain;
    const payload = Buffer.concat([batchKey, batch]);
    const bodyStart = batchKey.length + batchHeadBytes;
    return {
      payload,
      flags: 0,
      keyStart: 0,
      propertiesStart: batchKey.length,
      bodyStart,
      bodyEnd: payload.length,
      before: [],
    };
  },

  eachTime: createTimeReader(limits.unpackedBytesMax),
});

function keyed(record: WrittenRecord, offset: number, bytes: number, wasPacked: boolean): KeyedRecord {
  const content: Content = { record, isPacked: wasPacked };
  return { offset, key: record.key?.toString('latin1') ?? null, isTombstone: record.value === null, content, bytes };
}
