// Readers of AMQP and HTTP get single messages: unpacks the batches that Kafka's producers have stored. Stateless.

import {
  isRecordBatch,
  type MessageView,
  type StreamPiece,
  type StreamRecord,
  type StreamStart,
} from '../../../cluster/index.ts';
import { encodeProperties } from '../../message/fields.ts';
import { bodyOf } from '../../message/stored.ts';
import { encodeShortString } from '../../message/table.ts';
import { readRecords } from '../../records/batch.ts';
import { messageOf } from '../../records/mapping.ts';

/** Once the unpacked messages of a piece have this many bytes, the next read begins with the batch after them. */
const unpackedBytes = 1024 * 1024;

/** `from`: where the reader has asked to begin. `bytesMax`: the largest batch that is unpacked. */
export function singles(piece: StreamPiece, from: StreamStart, queue: string, bytesMax: number): StreamPiece {
  if (!piece.records.some(({ message }) => isRecordBatch(message))) return piece;
  const first = typeof from === 'number' ? from : 0;
  const records: StreamRecord[] = [];
  let bytes = 0;
  for (const record of piece.records) {
    if (bytes >= unpackedBytes) return { records, next: record.offset };
    const unpacked = isRecordBatch(record.message) ? unpack(record, queue, bytesMax) : [record];
    for (const single of unpacked) {
      if (single.offset < first) continue;
      bytes += single.message.payload.length;
      records.push(single);
    }
  }
  return { records, next: piece.next };
}

function unpack({ offset, time, message }: StreamRecord, queue: string, bytesMax: number): StreamRecord[] {
  const body = bodyOf(message);
  const records = readRecords(message.payload, message.propertiesStart, body, bytesMax);
  if (records === null) return [{ offset, time, message: unreadable(queue, body) }];
  return records.map((record) => {
    const single = { ...messageOf(record, queue), flags: 0 };
    return { offset: offset + record.place, time, message: single };
  });
}

/** A producer has compressed the batch wrongly, or beyond the limit. Its reader gets the bytes, and hears why. */
function unreadable(queue: string, body: Buffer): MessageView {
  const key = Buffer.concat([encodeShortString(''), encodeShortString(queue)]);
  const problem = 'the batch cannot be unpacked: it is damaged, or larger than kafka.unpacked.bytes.max';
  const properties = encodeProperties({ headers: { 'x-kafka-problem': problem } });
  const payload = Buffer.concat([key, properties, body]);
  const bodyStart = key.length + properties.length;
  return {
    payload,
    flags: 0,
    keyStart: 0,
    propertiesStart: key.length,
    bodyStart,
    bodyEnd: payload.length,
    before: [],
  };
}
