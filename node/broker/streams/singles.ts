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
import { messageOf, problemHeader } from '../../records/mapping.ts';

/** Once the unpacked messages of a piece have this many bytes, the next read begins with the batch after them. */
const unpackedBytes = 1024 * 1024;
/** Records of one batch that become messages at a time. The next read unpacks the batch again. */
const recordsAtOnceMax = 10_000;

export interface SinglesTerms {
  /** The name of the stream. */
  readonly queue: string;
  /** The largest batch that is unpacked. */
  readonly unpackedBytesMax: number;
  /** The most that the reader can take. Absent: no limit. */
  readonly propertiesBytesMax?: number | undefined;
}

/** `from`: where the reader has asked to begin. */
export function singles(piece: StreamPiece, from: StreamStart, terms: SinglesTerms): StreamPiece {
  if (!piece.records.some(({ message }) => isRecordBatch(message))) return piece;
  const first = typeof from === 'number' ? from : 0;
  const records: StreamRecord[] = [];
  let bytes = 0;
  for (const record of piece.records) {
    if (bytes >= unpackedBytes) return { records, next: record.offset };
    const unpacked = isRecordBatch(record.message) ? unpack(record, first, terms) : [record];
    for (const single of unpacked) {
      if (single.offset < first) continue;
      bytes += single.message.payload.length;
      records.push(single);
    }
    if (unpacked.length === recordsAtOnceMax) return { records, next: unpacked.at(-1)!.offset + 1 };
  }
  return { records, next: piece.next };
}

function unpack({ offset, time, message }: StreamRecord, first: number, terms: SinglesTerms): StreamRecord[] {
  const { queue, unpackedBytesMax, propertiesBytesMax } = terms;
  const body = bodyOf(message);
  const choice = { from: first - offset, count: recordsAtOnceMax };
  const records = readRecords(message.payload, message.propertiesStart, body, unpackedBytesMax, choice);
  if (records === null) return [{ offset, time, message: unreadable(queue, body) }];
  return records.map((record) => {
    const single = { ...messageOf(record, queue, propertiesBytesMax), flags: 0 };
    return { offset: offset + record.place, time, message: single };
  });
}

/** An earlier release has stored a damaged batch, or the limit was lowered since. Its reader gets the bytes, and hears why. */
function unreadable(queue: string, body: Buffer): MessageView {
  const key = Buffer.concat([encodeShortString(''), encodeShortString(queue)]);
  const problem = 'the batch cannot be unpacked: it is damaged, or larger than kafka.unpacked.bytes.max';
  const properties = encodeProperties({ headers: { [problemHeader]: problem } });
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
