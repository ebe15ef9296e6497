// How records look to consumers, and how many of them an answer has.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import { packRecords } from '../../../../../node/doors/kafka/requests/fetched-records.ts';
import { fetchRecords, produce } from '../../../../../node/doors/kafka/schemas/records.ts';
import { createTopics } from '../../../../../node/doors/kafka/schemas/topics.ts';
import { type KafkaRecord, writeBatch } from '../../../../../node/message/kafka-batch/batch.ts';
import { messageOf } from '../../../../../node/message/kafka-batch/mapping.ts';
import { readBatch, splitBatches } from '../../../../support/batches.ts';
import { KafkaWorld } from '../../../../support/kafka-world.ts';

describe('messages of other clients', () => {
  const recordAt = (offset: number, headers: KafkaRecord['headers'] = []) => {
    const message = messageOf({ time: 5, key: Buffer.from('k'), value: Buffer.from(`${offset}`), headers }, 's');
    return { offset, count: 1, time: 5, isBatch: false, message };
  };

  it('keep their offsets when compaction has removed some between them', () => {
    const offsets = [3, 4, 9, 2 ** 32];
    const { pieces } = packRecords(
      offsets.map((offset) => recordAt(offset)),
      10_000,
      false,
    );
    const found = splitBatches(pieces).flatMap((batch) => {
      const records = readBatch(batch)!;
      return records.map(({ place, value }) => [Number(batch.readBigInt64BE(0)) + place, `${value}`]);
    });
    expect(found).toEqual(offsets.map((offset) => [offset, `${offset}`]));
  });

  it('keep to each limit with their headers, but for a first one that is needed', () => {
    const records = [0, 1, 2, 2 ** 32].map((offset) => recordAt(offset, [['ä'.repeat(60), Buffer.alloc(200)]]));
    const counts = new Set<number>();
    for (let bytesMax = 0; bytesMax < 2_000; bytesMax++) {
      const { pieces, count } = packRecords(records, bytesMax, false);
      expect(Buffer.concat(pieces).length).toBeLessThanOrEqual(bytesMax);
      expect(splitBatches(pieces).flatMap((batch) => readBatch(batch)!)).toHaveLength(count);
      expect(packRecords(records, bytesMax, true).count).toBe(Math.max(1, count));
      counts.add(count);
    }
    expect([...counts]).toEqual([0, 1, 2, 3, 4]);
  });
});

it.each([
  [1_000, false],
  [90_000, true],
])('a batch of %i bytes in an entry of 100 kB keeps that alive: %s', (bytes, sharesMemory) => {
  const batch = writeBatch([{ time: 5, key: null, value: Buffer.alloc(bytes, 'v'), headers: [] }], 7);
  const payload = Buffer.concat([batch], 100_000);
  const message = {
    payload,
    flags: 0,
    keyStart: 0,
    propertiesStart: 0,
    bodyStart: 61,
    bodyEnd: batch.length,
    before: [],
  };
  const packed = packRecords([{ offset: 7, count: 1, time: 5, isBatch: true, message }], 1_000_000, false);
  expect(Buffer.concat(packed.pieces).subarray(16).equals(batch.subarray(16))).toBe(true);
  expect(packed.pieces.some(({ buffer }) => buffer === payload.buffer)).toBe(sharesMemory);
  expect(packed.sharesMemory).toBe(sharesMemory);
  const memory = [...new Set(packed.pieces.map(({ buffer }) => buffer))];
  expect(memory.reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(2 * bytes);
});

describe('an answer', () => {
  let world: KafkaWorld;
  const batch = writeBatch([{ time: 5, key: null, value: Buffer.alloc(930), headers: [] }], 0);
  const send = (partition: number) => {
    const topicData = [{ name: 't', partitionData: [{ index: partition, records: batch }] }];
    return world.connect().ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 0, topicData });
  };
  beforeAll(async () => {
    world = await KafkaWorld.start(1, 1);
    const topics = [{ name: 't', numPartitions: 4, replicationFactor: -1, assignments: [], configs: [] }];
    const create = () => world.connect().ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false });
    await vi.waitUntil(async () => (await create())!.topics[0]!.errorCode === ErrorCode.none, 20_000);
    for (const partition of [1, 1, 2, 2, 3, 3]) await send(partition);
  }, 60_000);
  afterAll(() => world.close());

  /** `each`: the limit of each partition. */
  async function ask(bytesMax: number, each: number, given: object = {}, offsets = [0, 0, 0, 0]) {
    const place = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1, partitionMaxBytes: each };
    const topics = [
      { topic: 't', partitions: offsets.map((offset, partition) => ({ partition, fetchOffset: offset, ...place })) },
    ];
    const terms = { replicaId: -1, maxWaitMs: 60_000, minBytes: 1, maxBytes: bytesMax, isolationLevel: 0, rackId: '' };
    const request = { ...terms, sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], topics, ...given };
    const { errorCode, responses: answers } = (await world.connect().ask(fetchRecords, 12, request))!;
    const partitions = answers[0]?.partitions ?? [];
    return {
      error: errorCode,
      bytes: partitions.map(({ records }) => records[0]!.length),
      ends: partitions.map(({ highWatermark }) => highWatermark),
    };
  }

  // Kafka 4.4 answers with the same whole batches.
  it.each([
    [0, 0, [0, 1000, 0, 0]],
    [-1, 5000, [0, 1000, 0, 0]],
    [10, 5000, [0, 1000, 0, 0]],
    [1500, 5000, [0, 1000, 0, 0]],
    [2500, 1500, [0, 1000, 1000, 0]],
    [3500, 5000, [0, 2000, 1000, 0]],
    [9000, 10, [0, 1000, 0, 0]],
    [9000, 1500, [0, 1000, 1000, 1000]],
    [6000, 2000, [0, 2000, 2000, 2000]],
  ])('of at most %i bytes, and %i for each partition, has %j', async (bytesMax, each, bytes) => {
    expect(await ask(bytesMax, each)).toEqual({ error: 0, bytes, ends: [0, 2, 2, 2] });
  });

  it('does not wait for bytes that would not fit', async () => {
    const began = Date.now();
    expect((await ask(1500, 5000, { minBytes: 1500 })).bytes).toEqual([0, 1000, 0, 0]);
    expect(Date.now() - began).toBeLessThan(30_000);
  });

  it('does not wait if the read has ended before a batch that would not fit', async () => {
    const { cluster } = world.cluster.node(1);
    const read = cluster.readStream.bind(cluster);
    const short = vi
      .spyOn(cluster, 'readStream')
      .mockImplementation((group, uid, from, _, ...rest) => read(group, uid, from, 1, ...rest));
    const waits = vi.spyOn(cluster, 'awaitStream');
    const { bytes } = await ask(9000, 1500, { minBytes: 1500, maxWaitMs: 100 }, [0, 0, 2, 2]);
    const waited = waits.mock.calls.length;
    for (const spy of [short, waits]) spy.mockRestore();
    expect([bytes, waited]).toEqual([[0, 1000, 0, 0], 0]);
  });

  it('reads no further partition once the batches that did not fit exceed its limit', async () => {
    const reads = vi.spyOn(world.cluster.node(1).cluster, 'readStream');
    expect((await ask(1500, 10)).bytes).toEqual([0, 1000, 0, 0]);
    expect(reads).toHaveBeenCalledTimes(3);
  });

  it.each([
    [-1, -1, ErrorCode.none],
    [5, 0, ErrorCode.none],
    [5, 1, ErrorCode.fetchSessionNotFound],
  ])('to session %i in epoch %i has error %i', async (session, sessionEpoch, error) => {
    expect((await ask(9000, 9000, { sessionId: session, sessionEpoch })).error).toBe(error);
  });

  it('keeps to its limit with records that come while it waits', async () => {
    const waits = vi.spyOn(world.cluster.node(1).cluster, 'awaitStream');
    const answer = ask(2500, 5000, { minBytes: 2500 }, [0, 2, 2, 2]);
    await vi.waitFor(() => expect(waits).toHaveBeenCalled(), 10_000);
    for (const partition of [3, 2, 1]) await send(partition);
    expect((await answer).bytes).toEqual([0, 0, 1000, 1000]);
  });
});
