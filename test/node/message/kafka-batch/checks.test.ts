// What a batch must be to be stored, and that every reader can read what passes.

import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { readOffset } from '../../../../node/broker/streams/offsets.ts';
import { singles } from '../../../../node/broker/streams/singles.ts';
import { encodeProperties, readProperties } from '../../../../node/message/fields.ts';
import { type KafkaRecord, writeBatch } from '../../../../node/message/kafka-batch/batch.ts';
import { createRecordFormat } from '../../../../node/message/kafka-batch/keyed.ts';
import { messageOf, recordOf } from '../../../../node/message/kafka-batch/mapping.ts';
import { unpack } from '../../../../node/message/kafka-batch/unpack.ts';
import { int64Of } from '../../../../node/message/kafka-batch/varints.ts';
import { xxhash32 } from '../../../../node/message/kafka-batch/xxhash32.ts';
import { withStreamOffset } from '../../../../node/message/stream-offset.ts';
import type { StoredMessage } from '../../../../node/message/types.ts';
import {
  batchProblem,
  rawBatch,
  rawRecord,
  readBatch,
  sized,
  testLimits,
  threeRecords,
  threeValues,
  unusualBatches,
  varint,
  wrongBatches,
} from '../../../support/batches.ts';
import { fc } from '../../../support/fast-check.ts';
import { rounds } from '../../../support/rounds.ts';
import { batches } from './client-batches.ts';

const problemOf = (batch: Buffer, needsKeys = false) => batchProblem(batch, testLimits, needsKeys);
const valuesOf = (batch: Buffer) => readBatch(batch)?.map(({ value }) => `${value}`);
const one = (record: Parameters<typeof rawRecord>[0], time: number | bigint = 0) =>
  rawBatch(rawRecord(record), 1, { time });
const latest = 2n ** 63n - 1n;

/** The frame of lz4 with checksums, with one byte changed. */
function changedLz4(at: number, bits: number): Buffer {
  const body = Buffer.from(unusualBatches['lz4 with checksums of blocks'].subarray(61));
  body[at]! ^= bits;
  // The checksum of the head follows a change of the head.
  if (at < 6) body[6] = xxhash32(body.subarray(4, 6)) >>> 8;
  return rawBatch(body, 3, { codec: 'lz4' });
}

/** A frame of zstd with the largest window, whose blocks each repeat a byte. */
function repeatingZstd(blocks: number, blockBytes: number): Buffer {
  const block = (isLast: boolean) => {
    const bytes = Buffer.alloc(4);
    bytes.writeUIntLE(8 * blockBytes + 2 + Number(isLast), 0, 3);
    return bytes;
  };
  return Buffer.concat([Buffer.from('28b52ffd0088', 'hex'), ...Array(blocks - 1).fill(block(false)), block(true)]);
}

const emptyHeaders = (count: number) => Buffer.concat([varint(count), Buffer.alloc(2 * count)]);
const manyHeaders = rawBatch(
  Buffer.concat(Array.from({ length: 5_001 }, (_, place) => rawRecord({ place, headers: emptyHeaders(100) }))),
  5_001,
);

/** `threeRecords` in one raw block of zstd, after this head. */
function rawZstd(head: string, checksum = ''): Buffer {
  const block = Buffer.alloc(3);
  block.writeUIntLE(8 * threeRecords().length + 1, 0, 3);
  const frame = [Buffer.from(`28b52ffd${head}`, 'hex'), block, threeRecords(), Buffer.from(checksum, 'hex')];
  return rawBatch(Buffer.concat(frame), 3, { codec: 'zstd' });
}
const members = (at: number) =>
  rawBatch(
    Buffer.concat([threeRecords().subarray(0, at), threeRecords().subarray(at)].map((part) => gzipSync(part))),
    3,
    { codec: 'gzip' },
  );

/** Java or librdkafka cannot read these, though their records are whole. */
const lenientBatches = {
  'a wrong checksum of zstd': rawZstd('0488', '01020304'),
  'a wrong size of zstd': rawZstd('8088ffffff7f'),
  'a dictionary of zstd': rawZstd('018807'),
  'a window of zstd above 128 MiB': rawZstd('0090'),
  'two members of gzip': members(100),
  'an empty member of gzip': members(0),
};

test('batches that an earlier release has stored are read, though consumers of Kafka refuse them', () => {
  expect(problemOf(rawZstd('0088'))).toBeNull();
  for (const batch of Object.values(lenientBatches)) expect(valuesOf(batch)).toEqual(threeValues);
});

test('zstd may have any number of blocks', () => {
  expect(unpack('zstd', repeatingZstd(100_000, 1), testLimits.unpackedBytesMax, true)).toEqual(Buffer.alloc(100_000));
});

describe('a stored record with millions of headers', () => {
  const records = [rawRecord({ key: 'k', value: 'v', headers: emptyHeaders(3_000_000) }), rawRecord({ place: 1 })];
  const payload = Buffer.concat([Buffer.of(2), rawBatch(Buffer.concat(records), 2)]);
  const message = {
    payload,
    flags: 0,
    keyStart: 0,
    propertiesStart: 1,
    bodyStart: 62,
    bodyEnd: payload.length,
    before: [],
  };
  const stored = { offset: 0, time: 0, message };

  test('comes to other doors with the first ones, and the next record in the next piece', () => {
    const { value: piece } = singles({ records: [stored], next: 2 }, 0, { queue: 's', limits: testLimits }).next();
    const { payload: bytes, propertiesStart, bodyStart } = piece.records[0]!.message;
    expect([piece.records.length, piece.next]).toEqual([1, 1]);
    expect(readProperties(bytes.subarray(propertiesStart, bodyStart)).headers).toMatchObject({
      'x-kafka-key': 'k',
      'x-kafka-problem':
        'headers omitted because they are corrupt or exceed kafka.record.headers.max (2999900 omitted)',
    });
  });

  test('is left alone by compaction', () => {
    expect(createRecordFormat(testLimits).read(stored)).toBeNull();
  });
});

test.each(Object.entries(unusualBatches))('a batch with %s is accepted and read', (_, batch) => {
  expect([problemOf(batch), valuesOf(batch)]).toEqual([null, threeValues]);
});

test.each([
  ['packing', 'two frames of lz4', wrongBatches['two frames of lz4']],
  ['packing', 'no gzip', wrongBatches['no gzip, though it says so']],
  ['packing', 'a wrong checksum of the head of lz4', changedLz4(6, 1)],
  ['packing', 'a wrong checksum of a block of lz4', changedLz4(25, 1)],
  ['packing', 'blocks of lz4 that depend on each other', changedLz4(4, 32)],
  ['places', 'offsets with gaps', wrongBatches['offsets 0, 100, 200']],
  ['records', 'fewer records than it says', wrongBatches['fewer records than it says']],
  ['records', 'more records than it says', rawBatch(threeRecords(), 2)],
  ['records', 'spare bytes in a record', one({ headers: Buffer.of(0, 0) })],
  ['records', 'a negative number of headers', one({ headers: varint(-1) })],
  ['records', 'a header without a name', one({ headers: Buffer.concat([varint(1), sized(null), sized('v')]) })],
  ['records', 'more headers than bytes', one({ headers: varint(99) })],
  ['records', 'a number of six bytes', one({ headers: Buffer.of(128, 128, 128, 128, 128, 0) })],
  ['time', 'the latest time', one({}, latest)],
  ['time', 'a record that is 2^53 ms later', one({ later: 2n ** 53n })],
  ['too-large', 'too much gzip', rawBatch(gzipSync(Buffer.alloc(2_000_000)), 1, { codec: 'gzip' })],
  ['too-large', 'too much zstd', rawBatch(repeatingZstd(20, 128 * 1024), 1, { codec: 'zstd' })],
  ['headers', 'too many headers', one({ headers: emptyHeaders(101) })],
  ['too-many', 'too many headers in all', manyHeaders],
  ['packing', 'a wrong checksum of the content of lz4', changedLz4(80, 1)],
  ...Object.entries(lenientBatches).map(([name, batch]) => ['packing', name, batch] as const),
  ['too-many', 'too many records', rawBatch(Buffer.alloc(100_000), testLimits.batchRecordsMax + 1)],
] as const)('a batch is refused as %s for %s', (problem, _, batch) => {
  expect(problemOf(batch)).toBe(problem);
});

test('a compacted topic takes only records with keys', () => {
  expect([problemOf(one({ key: '' }), true), problemOf(one({}), true)]).toEqual([null, 'keyless']);
});

test('stored batches with two frames of lz4, or with wrong offsets, are read whole', () => {
  for (const name of ['two frames of lz4', 'offsets 0, 100, 200'] as const)
    expect(readBatch(wrongBatches[name])!.map(({ place, value }) => [place, `${value}`])).toEqual([
      ...threeValues.entries(),
    ]);
});

test('a frame of zstd takes the memory of its content, and not that of its window', () => {
  expect(unpack('zstd', repeatingZstd(3, 1_000), testLimits.unpackedBytesMax)).toEqual(Buffer.alloc(3_000));
});

test('whatever passes after damage is read, and is the same after compaction has written it again', async () => {
  const sound = [
    ...Object.values(batches).map((text) => Buffer.from(text, 'base64')),
    ...Object.values(unusualBatches),
  ];
  let passed = 0;
  const damage = fc.array(fc.tuple(fc.nat(), fc.integer({ min: 1, max: 255 })), { minLength: 1, maxLength: 3 });
  const property = fc.property(fc.constantFrom(...sound), damage, (source, flips) => {
    const body = Buffer.from(source.subarray(61));
    for (const [at, bits] of flips) body[at % body.length]! ^= bits;
    const codec = (['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)[source[22]!]!;
    const batch = rawBatch(body, source.readInt32BE(57), { codec });
    if (problemOf(batch) !== null) return;
    passed++;
    const records = readBatch(batch)!;
    expect(readBatch(writeBatch(records, 0))).toEqual(records);
    for (const record of records) expect(recordOf(messageOf(record, 's'), 0).value).toEqual(record.value);
  });
  const numRuns = rounds(300, 2_000);
  await fc.assert(property, { numRuns });
  expect(passed).toBeGreaterThan(numRuns / 20);
});

test('times keep all 64 bits when their records are joined in one batch', async () => {
  const edges = [-latest - 1n, -1n, 0n, 2n ** 48n, 2n ** 53n - 1n, 2n ** 53n + 1n, latest];
  const time = fc.oneof(fc.constantFrom(...edges), fc.bigInt({ min: -latest, max: latest }));
  const property = fc.property(fc.array(time, { minLength: 1, maxLength: 4 }), (times) => {
    const records = times.map((each) => ({ time: int64Of(each), key: null, value: null, headers: [] }));
    const batch = writeBatch(records, 0);
    const raw = times.map((each, place) => rawRecord({ place, later: BigInt.asIntN(64, each - times[0]!) }));
    expect(batch.subarray(61)).toEqual(Buffer.concat(raw));
    // biome-ignore lint/complexity/useMathMinMax: Math.max throws on a bigint.
    expect(batch.readBigInt64BE(35)).toBe(times.reduce((a, b) => (a > b ? a : b)));
    expect(readBatch(batch)!.map((record) => BigInt(record.time))).toEqual(times);
  });
  await fc.assert(property, { numRuns: 300 });
});

describe('a record as a message', () => {
  const headersOf = ({ payload, propertiesStart, bodyStart }: StoredMessage) =>
    readProperties(payload.subarray(propertiesStart, bodyStart)).headers!;
  const withHeaders = (headers: KafkaRecord['headers']) => ({ time: 5, key: null, value: Buffer.from('v'), headers });

  test.each([
    [1_767_225_600, 1_767_225_600_000],
    [1_767_225_600_123, 1_767_225_600_123],
    [1_767_225_600_123_456, 1_767_225_600_123],
    [253_402_300_799, 253_402_300_799_000],
  ])('with the timestamp %i has the time %i', (timestamp, time) => {
    const payload = encodeProperties({ timestamp });
    const bodyStart = payload.length;
    const message = { payload, keyStart: 0, propertiesStart: 0, bodyStart, bodyEnd: bodyStart, before: [] };
    expect(recordOf(message, 0).time).toBe(time);
    expect(readOffset({ timestamp }, 0)).toEqual({ time });
  });

  test('keeps a header named __proto__', () => {
    const record = withHeaders([['__proto__', Buffer.from('x')]]);
    expect(recordOf(messageOf(record, 's'), 0)).toEqual(record);
  });

  test('loses its largest headers if a frame cannot hold them, and names them', () => {
    const trace = ['trace', Buffer.alloc(200_000, 'x')] as const;
    const headers = headersOf(messageOf(withHeaders([['small', Buffer.from('1')], trace]), 's', 4_076));
    expect({ ...headers }).toEqual({
      small: '1',
      timestamp_in_ms: 5,
      'x-kafka-problem': 'headers omitted because they exceed frame_max: trace',
    });
  });

  test('keeps its key among many small headers', () => {
    const headers = Array.from({ length: 900 }, (_, number) => [`${number}`, null] as const);
    const record = { ...withHeaders(headers), key: Buffer.from('customer-1') };
    expect(headersOf(messageOf(record, 's', 4_076))).toMatchObject({ 'x-kafka-key': 'customer-1', timestamp_in_ms: 5 });
  });

  test('fits into the smallest frame with its offset, whatever its headers', async () => {
    const name = fc.oneof(
      fc.constantFrom('content-type', 'message-id', 'type', 'app-id'),
      fc.string({ size: 'large' }),
    );
    const value = fc.nat({ max: 4_200 }).chain((max) => fc.nat({ max }).map((bytes) => Buffer.alloc(bytes, 'x')));
    const property = fc.property(fc.array(fc.tuple(name, value), { maxLength: 40 }), (headers) => {
      const { propertiesStart, bodyStart } = withStreamOffset(messageOf(withHeaders(headers), 's', 4_076), 7);
      expect(bodyStart - propertiesStart).toBeLessThanOrEqual(4_076);
    });
    await fc.assert(property, { numRuns: 300 });
  });
});
