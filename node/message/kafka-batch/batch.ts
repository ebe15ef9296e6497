// Batches of records in the format of Kafka: checks what producers send, and reads and writes records. `cluster/machine/streams/record-batch.ts` has the
// fields of the head, and how streams keep a batch; `record-scan.ts` has those of a record. PURE.
//
// Offsets and the leader's epoch lie before the checksum's range: the broker sets them, and leaves everything else as the producer sent it,
// unless the topic asks for the time of appending.

import { gzipSync } from 'node:zlib';
import {
  batchLayout as at,
  batchAttribute as attribute,
  batchHeadBytes,
  crc32c,
  recordsPerByteMax,
} from '../../../cluster/index.ts';
import { type Header, RecordScan } from './record-scan.ts';
import { type Codec, codecs, unpack } from './unpack.ts';
import { add64, type Int64, int64Of, signedBytes, writeSigned } from './varints.ts';

const magic = 2;
/** Bytes of offset and length, which the length does not count. */
const uncounted = 12;

export interface KafkaRecord {
  /** Milliseconds since 1970. */
  readonly time: Int64;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly Header[];
}

/** A record whose headers may still be encoded. */
export interface WrittenRecord extends Omit<KafkaRecord, 'headers'> {
  readonly headers: KafkaRecord['headers'] | Buffer;
}

/** `packing`: the records cannot be unpacked. `records`: they are not those that the head announces. `places`: their offsets do not count up from 0. `untimely`: a time is outside of `RecordRules.times`. */
export type BatchProblem =
  | 'corrupt'
  | 'old-format'
  | 'invalid'
  | 'packing'
  | 'too-large'
  | 'too-many'
  | 'headers'
  | 'records'
  | 'places'
  | 'time'
  | 'untimely'
  | 'keyless';

export interface BatchFault {
  readonly problem: BatchProblem;
  /** The number of the first record that has the problem; null: the batch has it as a whole. */
  readonly record: number | null;
}

/** What a topic asks of each record. */
export interface RecordRules {
  readonly needsKeys: boolean;
  /** The earliest and the latest time that a record may have; null: any. */
  readonly times: readonly [min: number, max: number] | null;
}

export interface BatchLimits {
  /** Bytes of a compressed batch's records. */
  readonly unpackedBytesMax: number;
  readonly batchRecordsMax: number;
  readonly recordHeadersMax: number;
}

/** The most headers of all records of a batch. */
export const batchHeadersMax = ({ batchRecordsMax }: BatchLimits): number => 10 * batchRecordsMax;

/** Returns why a producer's bytes are not one whole batch that every reader can read and that its topic takes, or null. */
export function findBatchFault(bytes: Buffer, limits: BatchLimits, rules: RecordRules): BatchFault | null {
  const found = headProblem(bytes) ?? recordsProblem(bytes, limits, rules);
  return typeof found === 'string' ? { problem: found, record: null } : found;
}

function headProblem(bytes: Buffer): BatchProblem | null {
  if (bytes.length < batchHeadBytes) return 'corrupt';
  if (bytes[at.magic]! < magic) return 'old-format';
  const length = bytes.readInt32BE(at.length) + uncounted;
  if (bytes[at.magic] !== magic || length < batchHeadBytes || length > bytes.length) return 'corrupt';
  if (crc32c(bytes, at.attributes, length) !== bytes.readUInt32BE(at.crc)) return 'corrupt';
  const attributes = bytes.readInt16BE(at.attributes);
  const records = bytes.readInt32BE(at.records);
  const hasProducer = bytes.readInt8(at.producer) >= 0;
  const isValid =
    (hasProducer ? bytes.readInt32BE(at.sequence) >= 0 : !isTransactional(bytes)) &&
    length === bytes.length &&
    (attributes & attribute.control) === 0 &&
    (attributes & attribute.codec) < codecs.length &&
    records >= 1 &&
    records <= length * recordsPerByteMax &&
    bytes.readInt32BE(at.lastDelta) === records - 1;
  return isValid ? null : 'invalid';
}

/** The head's highest time is not compared with the records, because some producers leave it out. */
function recordsProblem(
  batch: Buffer,
  limits: BatchLimits,
  { needsKeys, times }: RecordRules,
): BatchProblem | BatchFault | null {
  const count = recordsIn(batch);
  if (count > limits.batchRecordsMax) return 'too-many';
  const firstTime = timeAt(batch, at.firstTime);
  if (typeof firstTime !== 'number' || typeof highestTimeOf(batch, 0) !== 'number') return 'time';
  const bytes = unpack(codecOf(batch, 0), batch.subarray(batchHeadBytes), limits.unpackedBytesMax, true);
  if (typeof bytes === 'string') return bytes === 'damaged' ? 'packing' : bytes;
  const scan = new RecordScan(bytes);
  let headersLeft = batchHeadersMax(limits);
  for (let number = 0; number < count; number++) {
    if (!scan.next()) return 'records';
    if (scan.headerCount > limits.recordHeadersMax) return { problem: 'headers', record: number };
    headersLeft -= scan.headerCount;
    if (headersLeft < 0) return 'too-many';
    if (!scan.hasExactHeaders()) return 'records';
    if (scan.place !== number) return 'places';
    const time = add64(firstTime, scan.time);
    if (typeof time !== 'number') return { problem: 'time', record: number };
    if (needsKeys && !scan.hasKey) return { problem: 'keyless', record: number };
    if (times !== null && isOutside(appendTimeOf(batch, 0) ?? time, times))
      return { problem: 'untimely', record: number };
  }
  return scan.isAtEnd ? null : 'records';
}

/** -1 means that the record has no time. */
const isOutside = (time: Int64, [min, max]: readonly [number, number]): boolean =>
  time !== -1 && (time < min || time > max);

const timeAt = (head: Buffer, start: number): Int64 => int64Of(head.readBigInt64BE(start));

/** Number of records of a batch whose head begins at `start`. */
export const recordsIn = (head: Buffer, start = 0): number => head.readInt32BE(start + at.records);

export const isTransactional = (batch: Buffer): boolean =>
  (batch.readInt16BE(at.attributes) & attribute.transactional) !== 0;

const codecOf = (head: Buffer, start: number): Codec =>
  codecs[head.readInt16BE(start + at.attributes) & attribute.codec] ?? 'none';

/** Highest time of a batch whose head begins at `start`. */
export const highestTimeOf = (head: Buffer, start: number): Int64 => timeAt(head, start + at.highestTime);

/** The time that counts for all records of a batch; null: each has its own. */
const appendTimeOf = (head: Buffer, start: number): Int64 | null =>
  (head.readInt16BE(start + at.attributes) & attribute.appendTime) === 0 ? null : highestTimeOf(head, start);

/** Gives all records of a checked batch this time. Readers take it from the head, so the records stay as they are. */
export function writeAppendTime(batch: Buffer, time: number): void {
  batch.writeInt16BE(batch.readInt16BE(at.attributes) | attribute.appendTime, at.attributes);
  batch.writeBigInt64BE(BigInt(time), at.highestTime);
  batch.writeUInt32BE(crc32c(batch, at.attributes), at.crc);
}

/** Passes over the records of a stored batch. Only earlier releases have stored damaged ones. */
export class StoredRecords {
  readonly scan: RecordScan;
  /** Of the present record: its offset, counted from that of its batch, and its time. */
  place = -1;
  time: Int64 = 0;
  /** The next record is damaged, or the records are too large when unpacked. */
  isDamaged: boolean;
  #left: number;
  readonly #firstTime: Int64;
  readonly #appendTime: Int64 | null;
  readonly #hasGaps: boolean;

  /** `head`: the batch's bytes from `start` on; `body`: those after the head. */
  constructor(head: Buffer, start: number, body: Buffer, bytesMax: number, unpackBy = unpack) {
    const bytes = unpackBy(codecOf(head, start), body, bytesMax);
    this.isDamaged = typeof bytes === 'string';
    this.scan = new RecordScan(typeof bytes === 'string' ? body : bytes);
    this.#left = recordsIn(head, start);
    this.#firstTime = timeAt(head, start + at.firstTime);
    this.#appendTime = appendTimeOf(head, start);
    // Only compaction leaves gaps. Producers' own numbers count for nothing.
    this.#hasGaps = head.readInt32BE(start + at.lastDelta) !== this.#left - 1;
  }

  /** Goes to the next record. False: there is none, or `isDamaged`. */
  next(): boolean {
    if (this.isDamaged || this.#left-- <= 0) return false;
    this.isDamaged = !this.scan.next();
    this.place = this.#hasGaps ? this.scan.place : this.place + 1;
    this.time = this.#appendTime ?? add64(this.#firstTime, this.scan.time);
    return !this.isDamaged;
  }
}

/**
 * Returns a batch of at least one record, uncompressed, with this first offset. `places`: the offsets of the records, counted from the first one; absent: they
 * have no gaps.
 */
export function writeBatch(
  records: readonly WrittenRecord[],
  offset: number,
  places: readonly number[] = records.map((_, number) => number),
): Buffer {
  const firstTime = records[0]!.time;
  const times = records.map(({ time }) => add64(time, -firstTime));
  const headers = records.map((record) => encodeHeaders(record.headers));
  const sizes = records.map((record, number) => {
    const { key, value } = record;
    const headBytes = 1 + signedBytes(times[number]!) + signedBytes(places[number]!);
    return headBytes + sizedBytes(key) + sizedBytes(value) + headers[number]!.length;
  });
  const bytes = sizes.reduce((sum, size) => sum + signedBytes(size) + size, batchHeadBytes);
  const batch = Buffer.allocUnsafe(bytes);
  let end = batchHeadBytes;
  let highestTime = firstTime;
  for (const [number, { time, key, value }] of records.entries()) {
    end = writeSigned(batch, sizes[number]!, end);
    batch[end++] = 0;
    end = writeSigned(batch, places[number]!, writeSigned(batch, times[number]!, end));
    end = writeSized(batch, value, writeSized(batch, key, end));
    batch.set(headers[number]!, end);
    end += headers[number]!.length;
    if (time > highestTime) highestTime = time;
  }
  batch.writeInt32BE(bytes - uncounted, at.length);
  batch[at.magic] = magic;
  batch.writeInt16BE(0, at.attributes);
  batch.writeInt32BE(places[places.length - 1]!, at.lastDelta);
  batch.writeBigInt64BE(BigInt(firstTime), at.firstTime);
  batch.writeBigInt64BE(BigInt(highestTime), at.highestTime);
  // No producer, no epoch, no sequence.
  batch.fill(0xff, at.producer, at.records);
  batch.writeInt32BE(records.length, at.records);
  writePlace(batch, 0, offset);
  batch.writeUInt32BE(crc32c(batch, at.attributes), at.crc);
  return batch;
}

const noHeaders = Buffer.of(0);

function encodeHeaders(headers: WrittenRecord['headers']): Buffer {
  if (Buffer.isBuffer(headers)) return headers;
  if (headers.length === 0) return noHeaders;
  const fields = headers.flatMap(([name, value]) => [Buffer.from(name), value]);
  const encoded = Buffer.allocUnsafe(
    fields.reduce((sum, field) => sum + sizedBytes(field), signedBytes(headers.length)),
  );
  let end = writeSigned(encoded, headers.length, 0);
  for (const field of fields) end = writeSized(encoded, field, end);
  return encoded;
}

/** Sets what the broker decides: the first offset, and the leader's epoch, which is always 0 here. */
export function writePlace(batch: Buffer, start: number, offset: number): void {
  batch.writeBigInt64BE(BigInt(offset), start);
  batch.writeInt32BE(0, start + at.leaderEpoch);
}

const sizedBytes = (bytes: Buffer | null): number =>
  bytes === null ? signedBytes(-1) : signedBytes(bytes.length) + bytes.length;
function writeSized(target: Buffer, bytes: Buffer | null, start: number): number {
  const end = writeSigned(target, bytes === null ? -1 : bytes.length, start);
  return bytes === null ? end : end + bytes.copy(target, end);
}

/** The same batch with its records packed by gzip, which all clients can read. */
export function packed(batch: Buffer): Buffer {
  const records = gzipSync(batch.subarray(batchHeadBytes));
  const bytes = Buffer.concat([batch.subarray(0, batchHeadBytes), records]);
  bytes.writeInt32BE(bytes.length - uncounted, at.length);
  bytes.writeInt16BE(bytes.readInt16BE(at.attributes) | codecs.indexOf('gzip'), at.attributes);
  bytes.writeUInt32BE(crc32c(bytes, at.attributes), at.crc);
  return bytes;
}

/** True if the records of a batch whose head begins at `start` are compressed. */
export const isPacked = (head: Buffer, start: number): boolean => codecOf(head, start) !== 'none';
