// A single request, as HTTP makes it, reads records from Kafka that consist mostly of headers.

import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import type { Outcome, ReadRecords, ReadRequest } from '../../../../node/broker/api.ts';
import { metadata } from '../../../../node/doors/kafka/schemas/connecting.ts';
import { produce } from '../../../../node/doors/kafka/schemas/records.ts';
import { readStored } from '../../../../node/message/stored.ts';
import { rawBatch, rawRecord, sized, varint } from '../../../support/batches.ts';
import { BrokerClient } from '../../../support/broker-client.ts';
import { KafkaWorld } from '../../../support/kafka-world.ts';

let world: KafkaWorld;
beforeAll(async () => {
  world = await KafkaWorld.start(1, 1);
}, 60_000);
afterEach(() => vi.restoreAllMocks());
afterAll(() => world.close());

async function store(name: string, count: number, headers: Buffer): Promise<void> {
  const client = world.connect();
  const operations = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
  await client.ask(metadata, 9, { topics: [{ name }], allowAutoTopicCreation: true, ...operations });
  const records = Buffer.concat(Array.from({ length: count }, (_, place) => rawRecord({ place, headers })));
  const topicData = [{ name, partitionData: [{ index: 0, records: rawBatch(records, count) }] }];
  await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 1_000, topicData });
}

async function read(name: string, more: Partial<ReadRequest>): Promise<ReadRecords> {
  const { connection } = new BrokerClient(world.brokers[0]!, world.cluster);
  const request = { queue: `${name}-0`, from: 0, count: 1_000, bytesMax: 2 ** 30, waitMilliseconds: 0, ...more };
  const outcome = await new Promise<Outcome<ReadRecords>>((resolve) => connection.readRecords(request, resolve));
  if (!outcome.ok) throw outcome.error;
  return outcome.value;
}

test('an answer has all records, however long their unpacking takes', async () => {
  await store('many', 500, Buffer.concat([varint(100), Buffer.alloc(200)]));
  const [{ clock }, { cluster: node }] = [world.cluster, world.cluster.node(1)];
  const [nextTurn, readStream] = [clock.nextTurn.bind(clock), node.readStream.bind(node)];
  // Once the batch is there, each of its slices takes two seconds.
  let isUnpacking = false;
  const unpack = (work: () => void) => {
    isUnpacking = true;
    work();
    isUnpacking = false;
  };
  vi.spyOn(node, 'readStream').mockImplementation((shard, uid, from, bytesMax, isWanted, taken) =>
    readStream(shard, uid, from, bytesMax, isWanted, (piece) => unpack(() => taken(piece))),
  );
  vi.spyOn(clock, 'nextTurn').mockImplementation((work) => {
    if (isUnpacking) clock.after(2_000, () => unpack(work));
    else nextTurn(work);
  });
  expect((await read('many', {})).next).toBe(500);
});

test('headers count toward the bytes of an answer, and those beyond the limit of one record are named', async () => {
  await store('large', 10, Buffer.concat([varint(1), sized('long'), sized('x'.repeat(10_000))]));
  expect((await read('large', { bytesMax: 25_000 })).next).toBe(3);
  const { records } = await read('large', { propertiesBytesMax: 5_000 });
  const { headers = {} } = readStored(records[0]!.message).properties;
  expect([headers.long, headers['x-kafka-problem']]).toEqual([undefined, expect.stringContaining('long')]);
});
