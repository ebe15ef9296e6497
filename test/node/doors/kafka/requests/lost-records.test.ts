// Records that no node has, as Kafka's clients hear of them.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import { fetchRecords, listOffsets, produce } from '../../../../../node/doors/kafka/schemas/records.ts';
import { createTopics } from '../../../../../node/doors/kafka/schemas/topics.ts';
import { writeBatch } from '../../../../../node/message/kafka-batch/batch.ts';
import { KafkaWorld } from '../../../../support/kafka-world.ts';

let world: KafkaWorld;
beforeAll(async () => {
  world = await KafkaWorld.start(1, 1);
}, 60_000);
afterAll(() => world.close());

test('a fetch gets an error at which clients stop, and a search by time leads to it', async () => {
  const client = world.connect();
  const topic = { name: 'events', numPartitions: 1, replicationFactor: -1, assignments: [], configs: [] };
  await client.ask(createTopics, 7, { topics: [topic], timeoutMs: 1_000, validateOnly: false });
  const records = writeBatch([{ time: 1_000, key: null, value: Buffer.from('a'), headers: [] }], 0);
  const sent = { name: 'events', partitionData: [{ index: 0, records }] };
  await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 1_000, topicData: [sent] });
  const fetched = async (offset: number) => {
    const partition = {
      partition: 0,
      fetchOffset: offset,
      currentLeaderEpoch: -1,
      lastFetchedEpoch: -1,
      logStartOffset: -1,
      partitionMaxBytes: 1_000,
    };
    const limits = { maxWaitMs: 0, minBytes: 1, maxBytes: 1_000, isolationLevel: 0 };
    const session = { sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '', replicaId: -1 };
    const topics = [{ topic: 'events', partitions: [partition] }];
    const answer = await client.ask(fetchRecords, 12, { ...limits, ...session, topics });
    const { errorCode, records: found } = answer!.responses[0]!.partitions[0]!;
    return [errorCode, Buffer.concat(found).length > 0];
  };
  expect(await fetched(0)).toEqual([ErrorCode.none, true]);
  const { cluster } = world.cluster.node(1);
  Object.assign(cluster, {
    readStream: ((_group, _uid, _from, _bytesMax, _isWanted, done) =>
      done({ lostFrom: 0, next: 1 })) satisfies typeof cluster.readStream,
    searchStream: (async () => ({ lostFrom: 0, next: 1 })) satisfies typeof cluster.searchStream,
  });
  expect(await fetched(0)).toEqual([ErrorCode.corruptMessage, false]);
  const topics = [{ name: 'events', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 500 }] }];
  const answer = await client.ask(listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics });
  expect(answer!.topics[0]!.partitions[0]).toMatchObject({ errorCode: ErrorCode.none, offset: 0 });
});
