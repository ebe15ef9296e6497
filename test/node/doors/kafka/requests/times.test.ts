// ListOffsets by time, and for the highest time, over a real socket.

import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import { metadata } from '../../../../../node/doors/kafka/schemas/connecting.ts';
import { listOffsets, produce } from '../../../../../node/doors/kafka/schemas/records.ts';
import { createTimeReader } from '../../../../../node/message/kafka-batch/times.ts';
import { rawBatch, rawRecord } from '../../../../support/batches.ts';
import { type KafkaSpeaker, KafkaWorld } from '../../../../support/kafka-world.ts';

let world: KafkaWorld;
beforeAll(async () => {
  world = await KafkaWorld.start(1, 1);
}, 60_000);
afterAll(() => world.close());

/** The head has `time` as its highest one, whatever the records have. */
const batchOf = (time: number, laters: readonly number[], count = laters.length) =>
  rawBatch(Buffer.concat(laters.map((later, place) => rawRecord({ later, place }))), count, { time });

async function filled(name: string, ...batches: Buffer[]): Promise<KafkaSpeaker> {
  const client = world.connect();
  const asks = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
  await client.ask(metadata, 9, { topics: [{ name }], allowAutoTopicCreation: true, ...asks });
  const topicData = [{ name, partitionData: batches.map((records) => ({ index: 0, records })) }];
  await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 1_000, topicData });
  return client;
}

async function find(client: KafkaSpeaker, name: string, time: number) {
  const topics = [{ name, partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: time }] }];
  const answer = await client.ask(listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics });
  const found = answer?.topics[0]?.partitions[0];
  return [found?.errorCode, found?.offset, found?.timestamp];
}

test('a search goes by the times of the records, not by their heads or the time of storing', async () => {
  const ahead = Math.floor(world.cluster.clock.wall()) + 60_000;
  const client = await filled('mixed', batchOf(100, [0, 50]), batchOf(ahead, [0, 7, 7]), batchOf(200, [0]));
  const answers = [];
  for (const time of [120, 151, ahead + 1, ahead + 8, -3]) answers.push(await find(client, 'mixed', time));
  expect(answers).toEqual([
    [ErrorCode.none, 1, 150],
    [ErrorCode.none, 2, ahead],
    [ErrorCode.none, 3, ahead + 7],
    [ErrorCode.none, -1, -1],
    [ErrorCode.none, 3, ahead + 7],
  ]);
});

test('a search without an answer gets an error that clients retry, and ends when its client leaves', async () => {
  const client = await filled('slow', batchOf(100, [0]));
  const searches = vi.spyOn(world.cluster.node(1).cluster, 'searchStream').mockResolvedValueOnce(null);
  expect(await find(client, 'slow', 5)).toEqual([ErrorCode.leaderNotAvailable, -1, -1]);
  searches.mockReturnValueOnce(new Promise(() => {}));
  void find(client, 'slow', 5);
  await expect.poll(() => searches.mock.calls.length).toBe(2);
  const isWanted = searches.mock.calls[1]![2];
  expect(isWanted()).toBe(true);
  client.end();
  await expect.poll(isWanted).toBe(false);
  searches.mockRestore();
});

test('the first record of a batch that cannot be read has the highest time of the head', () => {
  const payload = Buffer.concat([Buffer.of(2), batchOf(100, [-5], 3)]);
  const message = {
    payload,
    flags: 0,
    keyStart: 0,
    propertiesStart: 1,
    bodyStart: 62,
    bodyEnd: payload.length,
    before: [],
  };
  const seen: unknown[] = [];
  createTimeReader(1_000)({ offset: 10, time: 1, message }, (offset, time) => seen.push(`${offset}@${time}`));
  expect(seen).toEqual(['10@95', '11@100']);
});
