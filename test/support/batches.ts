// Batches of records put together byte by byte, with a right checksum and whatever else a test wants.

import { gzipSync } from 'node:zlib';
import { batchHeadBytes, crc32c } from '../../cluster/index.ts';
import {
  type BatchLimits,
  findBatchFault,
  type KafkaRecord,
  StoredRecords,
} from '../../node/message/kafka-batch/batch.ts';
import { readHeaders } from '../../node/message/kafka-batch/record-scan.ts';
import { type Codec, codecs } from '../../node/message/kafka-batch/unpack.ts';

export const testLimits = { unpackedBytesMax: 1024 * 1024, batchRecordsMax: 50_000, recordHeadersMax: 100 };

/** Reads a batch that lies in one piece. */
export function readBatch(batch: Buffer, bytesMax = testLimits.unpackedBytesMax) {
  const records: (KafkaRecord & { readonly place: number })[] = [];
  const stored = new StoredRecords(batch, 0, batch.subarray(batchHeadBytes), bytesMax);
  while (stored.next()) {
    const { key, value, headers } = stored.scan.content();
    records.push({
      time: stored.time,
      key,
      value,
      headers: readHeaders(headers, Number.POSITIVE_INFINITY),
      place: stored.place,
    });
  }
  return stored.isDamaged ? null : records;
}

/** Cuts the records of a Fetch into their batches. */
export function splitBatches(pieces: readonly Buffer[]): Buffer[] {
  const batches: Buffer[] = [];
  for (let bytes = Buffer.concat(pieces); bytes.length > 0; bytes = bytes.subarray(batches.at(-1)!.length))
    batches.push(bytes.subarray(0, 12 + bytes.readInt32BE(8)));
  return batches;
}

export function varint(value: number | bigint): Buffer {
  const bytes: number[] = [];
  let left = BigInt.asUintN(64, (BigInt(value) << 1n) ^ (BigInt(value) >> 63n));
  for (; left >= 128n; left >>= 7n) bytes.push(Number(left & 127n) | 128);
  return Buffer.from([...bytes, Number(left)]);
}

export const sized = (content: string | Buffer | null): Buffer =>
  content === null ? varint(-1) : Buffer.concat([varint(Buffer.byteLength(content)), Buffer.from(content)]);

interface RawRecord {
  readonly place?: number;
  /** Milliseconds after the batch's first time. */
  readonly later?: number | bigint;
  readonly key?: string | null;
  readonly value?: string | null;
  /** Everything after the value. */
  readonly headers?: Buffer;
}

export const rawRecord = ({ place = 0, later = 0, key = null, value = null, headers = varint(0) }: RawRecord): Buffer =>
  sized(Buffer.concat([Buffer.of(0), varint(later), varint(place), sized(key), sized(value), headers]));

interface RawHead {
  readonly time?: number | bigint;
  readonly codec?: Codec;
  /** The id of an idempotent producer, whose first batch this is. */
  readonly producer?: bigint;
}

/** `body`: the records, packed if the codec says so. */
export function rawBatch(
  body: Buffer,
  count: number,
  { time = 1_000, codec = 'none', producer }: RawHead = {},
): Buffer {
  const batch = Buffer.concat([Buffer.alloc(batchHeadBytes), body]);
  batch.writeInt32BE(batch.length - 12, 8);
  batch[16] = 2;
  batch.writeInt16BE(codecs.indexOf(codec), 21);
  batch.writeInt32BE(count - 1, 23);
  for (const at of [27, 35]) batch.writeBigInt64BE(BigInt(time), at);
  if (producer === undefined) batch.fill(0xff, 43, 57);
  else batch.writeBigInt64BE(producer, 43);
  batch.writeInt32BE(count, 57);
  batch.writeUInt32BE(crc32c(batch, 21), 17);
  return batch;
}

/** A value `key=…` has that key. */
export function transactionalBatch(
  values: readonly string[],
  producer: bigint,
  epoch: number,
  sequence: number,
): Buffer {
  const records = values.map((value, place) => rawRecord({ value, place, key: /^(\w+)=/.exec(value)?.[1] ?? null }));
  const batch = rawBatch(Buffer.concat(records), values.length, { producer });
  batch.writeInt16BE(16, 21);
  batch.writeInt16BE(epoch, 51);
  batch.writeInt32BE(sequence, 53);
  batch.writeUInt32BE(crc32c(batch, 21), 17);
  return batch;
}

export const threeValues = [0, 1, 2].map((number) => `value ${number} `.repeat(20));
export const threeRecords = (placeOf = (number: number) => number): Buffer =>
  Buffer.concat(threeValues.map((value, number) => rawRecord({ value, place: placeOf(number) })));

const packedBy = (codec: Codec, text: string) => rawBatch(Buffer.from(text, 'base64'), 3, { codec });

/** `threeRecords`, as the programs `zstd` and `lz4` pack them from a pipe. */
export const unusualBatches = {
  'zstd at level 22': packedBy(
    'zstd',
    'KLUv/QSIfQEA4M4CAAAAAcACdmFsdWUgMCAAzgIAAAIxIAQyIAAGABWXIigMBktxFLNeUVRSdwlaN8yz',
  ),
  'two frames of zstd': packedBy(
    'zstd',
    'KLUv/QRYxQAAiM4CAAAAAcACdmFsdWUgMCAAAQAqo8oSxyy07ii1L/0AiC0BAMjOAgAAAgHAAnZhbHVlIDEgAM4CAAAEMiAAAwAVRzHrFUUldZc=',
  ),
  'lz4 with checksums of blocks': packedBy(
    'lz4',
    'BCJNGHRAvToAAAD/Ac4CAAAAAcACdmFsdWUgMCAIAIUQAKkAFQKpABMxqQAPCAB/AakAFQSpABMyqQAPCAB7UGUgMiAALLtWxQAAAACKBeCY',
  ),
} as const;

/** Batches that Kafka's consumers cannot read, or read with wrong offsets. Release 41482eb has stored them. */
export const wrongBatches = {
  'two frames of lz4': packedBy(
    'lz4',
    'BCJNGGRApxsAAAD/Ac4CAAAAAcACdmFsdWUgMCAIAIFQZSAwIAAAAAAAW/D8IQQiTRhkQKcrAAAA/wHOAgAAAgHAAnZhbHVlIDEgCACFEACpABUEqQATMqkADwgAe1BlIDIgAAAAAAB3PWHb',
  ),
  'offsets 0, 100, 200': rawBatch(gzipSync(threeRecords((number) => 100 * number)), 3, { codec: 'gzip' }),
  'fewer records than it says': rawBatch(threeRecords(), 5),
  'no gzip, though it says so': rawBatch(threeRecords(), 3, { codec: 'gzip' }),
} as const;

export const batchProblem = (batch: Buffer, limits: BatchLimits, needsKeys: boolean) =>
  findBatchFault(batch, limits, { needsKeys, times: null })?.problem ?? null;
