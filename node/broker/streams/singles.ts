// Readers of AMQP and HTTP get single messages: unpacks the batches that Kafka's producers have stored, a slice at a time.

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
import { type BatchLimits, StoredRecords } from '../../records/batch.ts';
import { messageOf, problemHeader } from '../../records/mapping.ts';
import { type RecordScan, readHeaders } from '../../records/record-scan.ts';
import type { Int64 } from '../../records/varints.ts';

/** A slice ends when its records have this many bytes, or this many records and headers. */
const sliceBytesMax = 1024 * 1024;
const sliceItemsMax = 10_000;

export interface SinglesTerms {
  /** The name of the stream. */
  readonly queue: string;
  readonly limits: BatchLimits;
  /** The most that the reader can take. Absent: no limit. */
  readonly propertiesBytesMax?: number | undefined;
}

/** Yields slices of a piece, and returns the last one. Other clients should get a turn between two of them. */
export type Slices = Generator<StreamPiece, StreamPiece>;

/** `from`: where the reader has asked to begin. */
export function* singles(piece: StreamPiece, from: StreamStart, terms: SinglesTerms): Slices {
  if (!piece.records.some(({ message }) => isRecordBatch(message))) return piece;
  let records: StreamRecord[] = [];
  let next = typeof from === 'number' ? from : 0;
  let [bytes, items] = [0, 0];
  for (const record of piece.records) {
    const { offset, time, message } = record;
    if (!isRecordBatch(message)) {
      if (offset >= next) records.push(record);
      continue;
    }
    const body = bodyOf(message);
    const stored = new StoredRecords(message.payload, message.propertiesStart, body, terms.limits.unpackedBytesMax);
    for (const { scan } = stored; stored.next(); ) {
      if (offset + stored.place < next) continue;
      if (bytes >= sliceBytesMax || items >= sliceItemsMax) {
        yield { records, next: offset + stored.place };
        [records, bytes, items] = [[], 0, 0];
      }
      records.push({ offset: offset + stored.place, time, message: single(scan, stored.time, terms) });
      next = offset + stored.place + 1;
      bytes += scan.bytes;
      items += 1 + Math.max(0, scan.headerCount);
    }
    if (stored.isDamaged)
      records.push({ offset: Math.max(offset, next), time, message: unreadable(terms.queue, body) });
  }
  return { records, next: piece.next };
}

/** Only earlier releases have stored records with too many headers, or damaged ones. */
function single(scan: RecordScan, time: Int64, { queue, limits, propertiesBytesMax }: SinglesTerms): MessageView {
  const { key, value, headers: encoded } = scan.content();
  const headers = readHeaders(encoded, limits.recordHeadersMax);
  const omitted = scan.headerCount - headers.length;
  if (omitted > 0)
    headers.push([problemHeader, Buffer.from(`${omitted} headers are damaged, or beyond kafka.record.headers.max`)]);
  return { ...messageOf({ time, key, value, headers }, queue, propertiesBytesMax), flags: 0 };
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
