// What one client of Kafka stores, others can read: names, settings, groups and batches at their limits.

import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { Outcome, ReadRecords, ReadRequest } from '../../../../node/broker/api.ts';
import { ErrorCode } from '../../../../node/doors/kafka/errors.ts';
import { metadata } from '../../../../node/doors/kafka/schemas/connecting.ts';
import { joinGroup, offsetCommit, syncGroup } from '../../../../node/doors/kafka/schemas/groups.ts';
import { deleteRecords, listOffsets, produce } from '../../../../node/doors/kafka/schemas/records.ts';
import { describeConfigs, incrementalAlterConfigs } from '../../../../node/doors/kafka/schemas/topics.ts';
import { Turns } from '../../../../node/doors/kafka/turns.ts';
import { rawBatch, rawRecord, varint, wrongBatches } from '../../../support/batches.ts';
import { BrokerClient, textOf } from '../../../support/broker-client.ts';
import { type KafkaSpeaker, KafkaWorld, requestOf } from '../../../support/kafka-world.ts';
import { createMemoryClock } from '../../../support/memory-clock.ts';

let world: KafkaWorld;
beforeAll(async () => {
  world = await KafkaWorld.start(1, 1);
}, 60_000);
afterAll(() => world.close());

const asking = (name: string) => ({
  ...{ topics: [{ name }], allowAutoTopicCreation: true },
  ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
});
async function withTopic(name: string): Promise<KafkaSpeaker> {
  const client = world.connect();
  await client.ask(metadata, 9, asking(name));
  return client;
}
async function send(client: KafkaSpeaker, name: string, ...batches: Buffer[]) {
  const topicData = [{ name, partitionData: batches.map((records) => ({ index: 0, records })) }];
  const answer = await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 1_000, topicData });
  return answer!.responses[0]!.partitionResponses.map(({ errorCode, baseOffset }) => [errorCode, baseOffset]);
}
const describe = async (client: KafkaSpeaker, name: string, keys: string[]) => {
  const request = {
    resources: [{ resourceType: 2, resourceName: name, configurationKeys: keys }],
    includeSynonyms: false,
    includeDocumentation: false,
  };
  return (await client.ask(describeConfigs, 1, request))!.results[0]!;
};
const alter = async (client: KafkaSpeaker, name: string, key: string, operation: number, value: string) => {
  const request = {
    resources: [{ resourceType: 2, resourceName: name, configs: [{ name: key, configOperation: operation, value }] }],
    validateOnly: false,
  };
  return (await client.ask(incrementalAlterConfigs, 0, request))!.responses[0]!.errorCode;
};

test('wrong batches are refused with the errors of Kafka, and take no offsets', async () => {
  const client = await withTopic('checked');
  const late = rawBatch(rawRecord({}), 1, { time: 2n ** 63n - 1n });
  expect(await send(client, 'checked', ...Object.values(wrongBatches), late, rawBatch(rawRecord({}), 1))).toEqual([
    ...Object.values(wrongBatches).map(() => [ErrorCode.invalidRecord, -1]),
    [ErrorCode.invalidTimestamp, -1],
    [ErrorCode.none, 0],
  ]);
});

test('checks that take long let other work in between, and keep their order', async () => {
  const clock = createMemoryClock();
  let now = 0;
  vi.spyOn(clock, 'now').mockImplementation(() => now);
  const turns = new Turns(clock);
  const done: number[] = [];
  const check = (number: number) =>
    turns.run(() => {
      now += 6;
      if (done.push(number) === 3) throw new Error('the third one fails');
    });
  const all = Promise.allSettled([1, 2, 3, 4, 5].map(check));
  expect(done).toEqual([1, 2]);
  await clock.run(10);
  expect(done).toEqual([1, 2, 3, 4, 5]);
  expect((await all).map(({ status }) => status).indexOf('rejected')).toBe(2);
});

test('readers of other doors get all records of a large batch, in pieces', async () => {
  const count = 25_000;
  const records = Array.from({ length: count }, (_, place) => rawRecord({ place, value: `${place}` }));
  const batch = rawBatch(gzipSync(Buffer.concat(records)), count, { codec: 'gzip' });
  await send(await withTopic('many'), 'many', batch, rawBatch(rawRecord({ value: `${count}` }), 1));
  const { connection } = new BrokerClient(world.brokers[0]!, world.cluster);
  const request = { queue: 'many-0', from: 3, count: 2 * count, bytesMax: 2 ** 30, waitMilliseconds: 0 };
  const found = await new Promise<ReadRecords>((resolve, reject) =>
    connection.readRecords(request, (outcome) => (outcome.ok ? resolve(outcome.value) : reject(outcome.error))),
  );
  expect(found.records).toHaveLength(count - 2);
  expect(
    found.records.filter(({ offset, message }, at) => offset !== 3 + at || textOf(message) !== `${offset}`),
  ).toEqual([]);
});

test('an error that quotes the longest name is cut to fit its answer', async () => {
  const name = 'a'.repeat(32_760);
  expect(await describe(world.connect(), name, [])).toMatchObject({
    resourceName: name,
    errorCode: ErrorCode.unknownTopicOrPartition,
  });
});

test('a name that no answer could hold ends its connection', async () => {
  const client = world.connect();
  const request = requestOf(metadata, 1, asking('a'.repeat(20_000)), 1);
  // Each of these bytes is no UTF-8, and would be told as three.
  client.send(request.fill(0xff, request.length - 20_000));
  await client.ended;
  expect(world.warnings.at(-1)).toContain('a string is longer than 32767 bytes');
});

test('a setting cannot grow beyond what an answer holds', async () => {
  const [client, key] = [await withTopic('growing'), 'leader.replication.throttled.replicas'];
  const append = (digit: string) => alter(client, 'growing', key, 2, `0:${digit.repeat(3_000)}`);
  expect([await append('1'), await append('2')]).toEqual([ErrorCode.none, ErrorCode.invalidConfig]);
});

test('a group refuses assignments and commits that are too large to store, and goes on with smaller ones', async () => {
  const client = await withTopic('read');
  const named = { groupId: 'large', groupInstanceId: 'i'.repeat(32_767) };
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }];
  const terms = {
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'consumer',
    protocols,
    reason: null,
  };
  const { memberId, generationId } = (await client.ask(joinGroup, 5, { ...named, memberId: '', ...terms }))!;
  const sync = async (bytes: number) => {
    const assignments = [{ memberId, assignment: Buffer.alloc(bytes) }];
    const request = { ...named, memberId, generationId, protocolType: null, protocolName: null, assignments };
    return (await client.ask(syncGroup, 3, request))!.errorCode;
  };
  expect([await sync(1_000_000), await sync(100_000)]).toEqual([ErrorCode.messageTooLarge, ErrorCode.none]);
  const commit = async (times: number, offset: number) => {
    const partitions = Array(times).fill({
      partitionIndex: 0,
      committedOffset: offset,
      committedLeaderEpoch: -1,
      committedMetadata: '\0'.repeat(4_000),
    });
    const request = {
      ...named,
      memberId,
      generationIdOrMemberEpoch: generationId,
      retentionTimeMs: -1,
      topics: [{ name: 'read', partitions }],
    };
    return (await client.ask(offsetCommit, 7, request))!.topics[0]!.partitions[0]!.errorCode;
  };
  expect([await commit(100, 1), await commit(1, 2 ** 60), await commit(1, 1)]).toEqual([
    ErrorCode.invalidCommitOffsetSize,
    ErrorCode.offsetOutOfRange,
    ErrorCode.none,
  ]);
});

test('no reader gets deleted records, wherever it begins', async () => {
  const client = await withTopic('trimmed');
  const batchOf = (count: number) =>
    rawBatch(Buffer.concat(Array.from({ length: count }, (_, place) => rawRecord({ place }))), count);
  await send(client, 'trimmed', batchOf(1), batchOf(1), batchOf(10));
  const { connection } = new BrokerClient(world.brokers[0]!, world.cluster);
  const firstFrom = async (from: ReadRequest['from']) => {
    const request = { queue: 'trimmed-0', from, count: 1, bytesMax: 1_000, waitMilliseconds: 0 };
    const outcome = await new Promise<Outcome<ReadRecords>>((resolve) => connection.readRecords(request, resolve));
    return outcome.ok ? outcome.value.records[0]?.offset : outcome.error;
  };
  for (const offset of [1, 5]) {
    await client.ask(deleteRecords, 2, {
      topics: [{ name: 'trimmed', partitions: [{ partitionIndex: 0, offset }] }],
      timeoutMs: 0,
    });
    const topics = [{ name: 'trimmed', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 0 }] }];
    const byTime = await client.ask(listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics });
    expect([
      ...(await Promise.all(([0, 'first', { time: 1 }] as const).map(firstFrom))),
      byTime!.topics[0]!.partitions[0]!.offset,
    ]).toEqual(new Array(4).fill(offset));
  }
  expect(await firstFrom('last')).toBe(11);
});

test('batches without acknowledgement are stored, also if their client leaves at once', async () => {
  const client = await withTopic('hasty');
  const topicData = [{ name: 'hasty', partitionData: [{ index: 0, records: rawBatch(rawRecord({}), 1) }] }];
  const request = requestOf(produce, 9, { transactionalId: null, acks: 0, timeoutMs: 1_000, topicData }, 1);
  client.send(Buffer.concat(new Array(500).fill(request)));
  client.end();
  const asked = {
    replicaId: -1,
    isolationLevel: 0,
    topics: [{ name: 'hasty', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }] }],
  };
  const other = world.connect();
  const end = async () => (await other.ask(listOffsets, 7, asked))!.topics[0]!.partitions[0]!.offset;
  await expect.poll(end, { timeout: 5_000 }).toBe(500);
});

test('a batch with many headers is unpacked once for a request, and read over several turns', async () => {
  const headers = Buffer.concat([varint(100), Buffer.alloc(200)]);
  const records = Array.from({ length: 1_000 }, (_, place) => rawRecord({ place, headers }));
  await send(await withTopic('heavy'), 'heavy', rawBatch(Buffer.concat(records), 1_000));
  const { connection } = new BrokerClient(world.brokers[0]!, world.cluster);
  const reads = vi.spyOn(world.cluster.node(1).cluster, 'readStream');
  const turns = vi.spyOn(world.cluster.clock, 'nextTurn');
  const request = { queue: 'heavy-0', from: 0, count: 1_000, bytesMax: 2 ** 30, waitMilliseconds: 0 };
  const outcome = await new Promise<Outcome<ReadRecords>>((resolve) => connection.readRecords(request, resolve));
  expect(outcome.ok && outcome.value.records.map(({ offset }) => offset)).toEqual([...records.keys()]);
  expect(reads).toHaveBeenCalledTimes(1);
  expect(turns.mock.calls.length).toBeGreaterThanOrEqual(9);
  vi.restoreAllMocks();
});
