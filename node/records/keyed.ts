// Records with their keys, as compaction needs them: those of Kafka's batches, and messages of other clients with the header `x-kafka-key`.

import { batchHeadBytes, isRecordBatch, type KeyedRecord, type RecordFormat } from '../../cluster/index.ts';
import { bodyOf } from '../message/stored.ts';
import { type BatchLimits, isPacked, type KafkaRecord, packed, readRecords, recordsIn, writeBatch } from './batch.ts';
import { recordOf } from './mapping.ts';

interface Content {
  readonly record: KafkaRecord;
  /** The record was in a compressed batch. */
  readonly isPacked: boolean;
}

/** The format of batches that are written: the key of their message. */
const batchKey = Buffer.from([2]);

/** Batches beyond the limits are not unpacked, and stay as they are. */
export const createRecordFormat = ({ unpackedBytesMax, batchRecordsMax }: BatchLimits): RecordFormat => ({
  read({ offset, time, message }) {
    if (!isRecordBatch(message)) return [keyed(recordOf(message, time), offset, false)];
    const { payload, propertiesStart } = message;
    if (recordsIn(payload, propertiesStart) > batchRecordsMax) return null;
    const records = readRecords(payload, propertiesStart, bodyOf(message), unpackedBytesMax);
    const wasPacked = isPacked(payload, propertiesStart);
    return records?.map((record) => keyed(record, offset + record.place, wasPacked)) ?? null;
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
});

function keyed(record: KafkaRecord, offset: number, wasPacked: boolean): KeyedRecord {
  const { key, value, headers } = record;
  let bytes = (key?.length ?? 0) + (value?.length ?? 0);
  for (const [name, header] of headers) bytes += name.length + (header?.length ?? 0);
  const content: Content = { record, isPacked: wasPacked };
  return { offset, key: key?.toString('latin1') ?? null, isTombstone: value === null, content, bytes };
}
