// Batches of records: bytes that Kafka's own clients have sent, in every codec, and whatever does not belong into one.

import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { crc32c } from '../../../../cluster/index.ts';
import { type KafkaRecord, packed, writeBatch } from '../../../../node/message/kafka-batch/batch.ts';
import { messageOf, recordOf } from '../../../../node/message/kafka-batch/mapping.ts';
import { type Codec, codecs, unpack } from '../../../../node/message/kafka-batch/unpack.ts';
import { randomFrom } from '../../../cluster/machine/shard/random.ts';
import { batchProblem, readBatch, testLimits } from '../../../support/batches.ts';
import { createMemoryRandom } from '../../../support/memory-random.ts';
import { testSeed } from '../../../support/seed.ts';
import { batches } from './client-batches.ts';

const records: KafkaRecord[] = [
  { time: 1_700_000_000_000, key: Buffer.from('k'), value: Buffer.from('v'), headers: [['h', Buffer.from('1')]] },
  { time: 1_699_999_999_990, key: null, value: null, headers: [['', null]] },
  { time: 1_700_000_100_000, key: Buffer.alloc(0), value: createMemoryRandom(testSeed).bytes(300), headers: [] },
];
/** Changes a batch, and its checksum with it. */
const changed = (change: (batch: Buffer) => void) => {
  const batch = writeBatch(records, 7);
  change(batch);
  batch.writeUInt32BE(crc32c(batch, 21), 17);
  return batch;
};

test('records are read as they were written', () => {
  const batch = writeBatch(records, 7);
  expect(batchProblem(batch, testLimits, false)).toBeNull();
  expect(batch.readBigInt64BE(0)).toBe(7n);
  expect(readBatch(batch)).toEqual(records.map((record, place) => ({ ...record, place })));
  const sparse = writeBatch(
    records,
    7,
    records.map((_, number) => 3 * number),
  );
  for (const one of [sparse, packed(sparse)])
    expect(readBatch(one)).toEqual(records.map((record, number) => ({ ...record, place: 3 * number })));
});

describe('a batch of librdkafka', () => {
  test.each(Object.entries(batches))('with %s is accepted and read', (_, text) => {
    const batch = Buffer.from(text, 'base64');
    expect(batchProblem(batch, testLimits, false)).toBeNull();
    const found = readBatch(batch)!;
    expect(found.length).toBe(20);
    for (const [number, { key, value, headers }] of found.entries()) {
      expect([`${key}`, `${value}`]).toEqual([`key ${number}`, `value ${number} `.repeat(20)]);
      expect(headers).toEqual([['content-type', Buffer.from('text/plain')]]);
    }
  });
});

test.each([
  ['corrupt', Buffer.alloc(60)],
  ['corrupt', writeBatch(records, 7).subarray(0, 200)],
  ['corrupt', Buffer.concat([writeBatch(records, 7).subarray(0, -1), Buffer.from('x')])],
  ['old-format', changed((batch) => (batch[16] = 1))],
  ['invalid', Buffer.concat([writeBatch(records, 7), writeBatch(records, 10)])],
  ['invalid', changed((batch) => batch.writeInt32BE(5, 23))],
  ['invalid', changed((batch) => batch.writeInt16BE(32, 21))],
  ['invalid', changed((batch) => batch.writeInt16BE(5, 21))],
  ['invalid', changed((batch) => batch.writeInt32BE(0, 57))],
  ['invalid', changed((batch) => batch.writeInt32BE(2 ** 30 - 1, batch.writeInt32BE(2 ** 30, 57) && 23))],
  // A producer without a sequence: its further batches would be taken for repeats.
  ['invalid', changed((batch) => batch.writeBigInt64BE(0n, 43))],
  ['invalid', changed((batch) => batch.writeInt16BE(16, 21))],
] as const)('a batch is refused as %s', (problem, batch) => {
  expect(batchProblem(batch, testLimits, false)).toBe(problem);
});

describe('unpacking', () => {
  const bombs: Readonly<Record<Exclude<Codec, 'none'>, Buffer>> = {
    gzip: gzipSync(Buffer.alloc(2_000_000)),
    // 2,000,000 bytes, of which the first repetition has 64.
    snappy: Buffer.from([0x80, 0x89, 0x7a, 0, 0, 0xfe, 1, 0]),
    lz4: Buffer.concat([
      Buffer.from('04224d18604082', 'hex'),
      Buffer.from([0x10, 0x27, 0, 0, 0x1f, 0, 1, 0]),
      Buffer.alloc(9_996, 255),
    ]),
    // A window of 2^31 bytes.
    zstd: Buffer.from([0x28, 0xb5, 0x2f, 0xfd, 0, 0xa8, 0, 0, 0]),
  };
  test.each(Object.entries(bombs))('refuses more than the limit from %s', (codec, bytes) => {
    expect(unpack(codec as Codec, bytes, 1_000_000)).toBeTypeOf('string');
  });

  test('never fails on damaged bytes', () => {
    const random = randomFrom(testSeed);
    for (const [name, text] of Object.entries(batches)) {
      const body = Buffer.from(text, 'base64').subarray(61);
      for (let round = 0; round < 300; round++) {
        const damaged = Buffer.from(body);
        for (let flips = 1 + (round % 3); flips > 0; flips--) damaged[random(damaged.length)]! ^= 1 << (round % 8);
        const cut = damaged.subarray(0, round % 4 === 0 ? random(damaged.length) : undefined);
        const found = unpack(name as Codec, cut, 100_000);
        expect(typeof found === 'string' || found.length <= 100_000, `seed ${testSeed}`).toBe(true);
      }
    }
    expect(Object.keys(batches).sort()).toEqual([...codecs].sort());
  });

  test('a batch with damaged records is null, and takes no more memory than its bytes allow', () => {
    expect(readBatch(changed((batch) => (batch[61] = 0xff)))).toBeNull();
    expect(readBatch(writeBatch(records, 0).subarray(0, 100))).toBeNull();
  });
});

test('a record is the same again after it was a message of AMQP', () => {
  const all = [
    ...records.filter(({ headers }) => headers[0]?.[0] !== ''),
    { time: 5, key: Buffer.from([0xff, 0]), value: Buffer.from('ä'), headers: [['content-type', Buffer.from('a/b')]] },
    {
      time: 6,
      key: null,
      value: null,
      headers: [
        ['x', Buffer.from([0x80])],
        ['nothing', null],
      ],
    },
  ] as KafkaRecord[];
  for (const record of all) expect(recordOf(messageOf(record, 's'), 99)).toEqual(record);
});
