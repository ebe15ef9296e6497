// Readers of AMQP and HTTP get single messages: unpacks the batches that Kafka's producers have stored, a slice at a time.

import {
  isRecordBatch,
  type MessageView,
  type StreamPiece,
  type StreamRecord,
  type StreamStart,
} from '../../../cluster/index.ts';
import { encodeProperties } from '../../message/fields.ts';
import { type BatchLimits, StoredRecords } from '../../message/kafka-batch/batch.ts';
import { messageOf, problemHeader } from '../../message/kafka-batch/mapping.ts';
import { type RecordScan, readHeaders } from '../../message/kafka-batch/record-scan.ts';
import type { Int64 } from '../../message/kafka-batch/varints.ts';
import { bodyOf } from '../../message/stored.ts';
import { encodeShortString } from '../../message/table.ts';
import { unpackShared } from './unpacked-batches.ts';

/** A slice has this many bytes at most, unless it is one record. It also ends at this many records and headers. */
const sliceBytesMax = 1024 * 1024;
const sliceItemsMax = 10_000;

export interface SinglesTerms {
  /** The name of the stream. */
  readonly queue: string;
  readonly limits: BatchLimits;
  /** The most that the reader can take. Absent: no limit. */
  readonly propertiesBytesMax?: number | undefined;
  /** Records of batches from this offset on are left out. Absent: none is. */
  readonly until?: number;
  /** In place of `sliceItemsMax`. */
  readonly itemsMax?: number | undefined;
}

/** Yields slices of a piece, and returns the last one. Other clients should get a turn between two of them. */
export type Slices = Generator<StreamPiece, StreamPiece>;

export const hasBatches = ({ records }: StreamPiece): boolean => records.some(({ message }) => isRecordBatch(message));

/** `from`: where the reader has asked to begin. */
export function* singles(piece: StreamPiece, from: StreamStart, terms: SinglesTerms): Slices {
  if (!hasBatches(piece)) return piece;
  let slice: Slice = { records: [], next: typeof from === 'number' ? from : 0, bytes: 0, items: 0 };
  for (const record of piece.records) {
    if (record.offset >= (terms.until ?? piece.next)) break;
    if (!isRecordBatch(record.message)) {
      if (record.offset >= slice.next) slice.records.push(record);
      continue;
    }
    const body = bodyOf(record.message);
    while (!fill(slice, record, body, terms)) {
      yield { records: slice.records, next: slice.next };
      slice = { records: [], next: slice.next, bytes: 0, items: 0 };
    }
  }
  return { records: slice.records, next: piece.next };
}

interface Slice {
  readonly records: StreamRecord[];
  /** Records before this offset are not wanted, or are in a slice already. */
  next: number;
  bytes: number;
  items: number;
}

/** Adds records of a batch. False: the slice is full before the batch's end. The unpacked batch is not kept, because a reader may wait for long. */
function fill(slice: Slice, { offset, time, message }: StreamRecord, body: Buffer, terms: SinglesTerms): boolean {
  const { payload, propertiesStart } = message;
  const { itemsMax = sliceItemsMax } = terms;
  const stored = new StoredRecords(payload, propertiesStart, body, terms.limits.unpackedBytesMax, unpackShared);
  for (const { scan } = stored; stored.next();) {
    const own = offset + stored.place;
    if (own < slice.next) continue;
    if (terms.until !== undefined && own >= terms.until) return true;
    if (slice.items >= itemsMax || (slice.items > 0 && slice.bytes + scan.bytes > sliceBytesMax)) {
      slice.next = own;
      return false;
    }
    slice.records.push({ offset: own, time, message: single(scan, stored.time, terms) });
    slice.next = own + 1;
    slice.bytes += scan.bytes;
    slice.items += 1 + Math.max(0, scan.headerCount);
  }
  if (stored.isDamaged)
    slice.records.push({ offset: Math.max(offset, slice.next), time, message: unreadable(terms.queue, body) });
  return true;
}

/** Only earlier releases have stored records with too many headers, or damaged ones. */
function single(scan: RecordScan, time: Int64, { queue, limits, propertiesBytesMax }: SinglesTerms): MessageView {
  const { key, value, headers: encoded } = scan.content();
  const headers = readHeaders(encoded, limits.recordHeadersMax);
  const omitted = scan.headerCount - headers.length;
  if (omitted > 0)
    headers.push([
      problemHeader,
      Buffer.from(`headers omitted because they are corrupt or exceed kafka.record.headers.max (${omitted} omitted)`),
    ]);
  // No spreading: each message would get a shape of its own, which is ten times slower to read.
  const { payload, keyStart, propertiesStart, bodyStart, bodyEnd, before } = messageOf(
    { time, key, value, headers },
    queue,
    propertiesBytesMax,
  );
  return { payload, flags: 0, keyStart, propertiesStart, bodyStart, bodyEnd, before };
}

/** An earlier release has stored a damaged batch, or the limit was lowered since. Its reader gets the bytes, and hears why. */
function unreadable(queue: string, body: Buffer): MessageView {
  const key = Buffer.concat([encodeShortString(''), encodeShortString(queue)]);
  const problem = 'the record batch cannot be decompressed: it is corrupt, or larger than kafka.unpacked.bytes.max';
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
