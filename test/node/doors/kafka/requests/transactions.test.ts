// Transactions through Kafka's door, in both versions of the protocol. Two of the five nodes have no replica of a partition.

import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { apiVersions } from '../../../../../node/doors/kafka/schemas/connecting.ts';
import { deleteGroups, offsetFetch } from '../../../../../node/doors/kafka/schemas/groups.ts';
import { listOffsets } from '../../../../../node/doors/kafka/schemas/records.ts';
import { createTopics, deleteTopics } from '../../../../../node/doors/kafka/schemas/topics.ts';
import {
  describeProducers,
  describeTransactions,
  endTxn,
  listTransactions,
} from '../../../../../node/doors/kafka/schemas/transactions.ts';
import { readBatch, splitBatches } from '../../../../support/batches.ts';
import { type KafkaSpeaker, KafkaWorld, transactionLimits } from '../../../../support/kafka-world.ts';
import { fetchOnce, TransactionalClient } from '../../../../support/transactional-client.ts';

let world: KafkaWorld;
let readers: KafkaSpeaker[];
let count = 0;
beforeAll(async () => {
  world = await KafkaWorld.start(5, 3, {
    connectionsMax: 1_000,
    transactions: { ...transactionLimits, partitionsMax: 3 },
  });
  readers = [1, 2, 3, 4, 5].map((node) => world.connect(node));
}, 60_000);
afterAll(() => world.close());

async function producer(version: 1 | 2, id = `id-${++count}`, timeout?: number) {
  const client = new TransactionalClient((node) => world.connect(node), id, version);
  expect(await client.init(timeout)).toBe(0);
  return client;
}

async function newTopic(): Promise<string> {
  const name = `t${++count}`;
  const topics = [{ name, numPartitions: 4, replicationFactor: -1, assignments: [], configs: [] }];
  const create = () => readers[0]!.ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false });
  await vi.waitUntil(async () => (await create())!.topics[0]!.errorCode === 0, 20_000);
  return name;
}

async function offsetAt(
  reader: KafkaSpeaker,
  name: string,
  isolationLevel: number,
  timestamp = -1,
  partitionIndex = 0,
) {
  const topics = [{ name, partitions: [{ partitionIndex, currentLeaderEpoch: -1, timestamp }] }];
  return (await reader.ask(listOffsets, 7, { replicaId: -1, isolationLevel, topics }))!.topics[0]!.partitions[0]!
    .offset;
}

async function expectValues(
  topic: string,
  values: string[],
  { partition = 0, isolationLevel = 1, fetchOffset = 0 } = {},
) {
  for (const reader of readers) {
    await offsetAt(reader, topic, 0, -1, partition);
    expect((await fetchOnce(reader, topic, { partition, isolationLevel, fetchOffset })).values).toEqual(values);
  }
}

async function expectOffset(
  groupId: string,
  name: string,
  requireStable: boolean,
  committedOffset: number,
  errorCode = 0,
) {
  const request = { groupId, topics: [{ name, partitionIndexes: [0] }], groups: [], requireStable };
  for (const reader of readers)
    expect((await reader.ask(offsetFetch, 7, request))!.topics[0]!.partitions).toMatchObject([
      { committedOffset, errorCode },
    ]);
}

async function described(client: TransactionalClient) {
  const answer = await client
    .at(await client.coordinator())
    .ask(describeTransactions, 0, { transactionalIds: [client.id] });
  return answer!.transactionStates[0]!;
}

test('ApiVersions announces transaction.version 2', async () => {
  const answer = await readers[0]!.ask(apiVersions, 4, { clientSoftwareName: 'a', clientSoftwareVersion: '1' });
  expect(answer!.finalizedFeatures).toContainEqual({
    name: 'transaction.version',
    minVersionLevel: 2,
    maxVersionLevel: 2,
  });
});

describe.each([1, 2] as const)('in version %i', { timeout: 30_000 }, (version) => {
  test('every node shows committed records, and none that is aborted or behind an open transaction', async () => {
    const [topic, a, b] = [await newTopic(), await producer(version), await producer(version)];
    expect([await a.send(topic, 0, 'a1', 'a2'), await a.send(topic, 1, 'a3')]).toEqual([0, 0]);
    expect([await b.send(topic, 0, 'b1'), await b.end(true)]).toEqual([0, 0]);
    await expectValues(topic, []);
    await expectValues(topic, ['a1', 'a2', 'b1'], { isolationLevel: 0 });
    expect([await offsetAt(readers[4]!, topic, 1), await offsetAt(readers[4]!, topic, 0)]).toEqual([0, 4]);
    expect([await offsetAt(readers[4]!, topic, 1, 0), await offsetAt(readers[4]!, topic, 0, 0)]).toEqual([-1, 0]);
    expect([await a.end(false), await a.send(topic, 0, 'a4'), await a.send(topic, 1, 'a5'), await a.end(true)]).toEqual(
      [0, 0, 0, 0],
    );
    await expectValues(topic, ['b1', 'a4']);
    await expectValues(topic, ['b1', 'a4'], { fetchOffset: 1 });
    await expectValues(topic, ['a4'], { fetchOffset: 5 });
    await expectValues(topic, ['a5'], { partition: 1 });
  });

  test('a Fetch waits for the commit, unless it reads uncommitted records', async () => {
    const [topic, a] = [await newTopic(), await producer(version)];
    const wait = (isolationLevel: number) =>
      readers.map((_, at) => fetchOnce(world.connect(at + 1), topic, { isolationLevel, maxWaitMs: 60_000 }));
    const [early, late] = [wait(0), wait(1)];
    await sleep(100);
    await a.send(topic, 0, 'a');
    for (const one of early) expect(await one).toMatchObject({ values: ['a'], lastStableOffset: 0 });
    expect(await Promise.race([...late, sleep(100, 'waiting')])).toBe('waiting');
    await a.end(true);
    for (const one of late) expect(await one).toMatchObject({ values: ['a'], lastStableOffset: 2 });
  });

  test('a new producer aborts the transaction of the old one, and fences it', async () => {
    const [topic, old] = [await newTopic(), await producer(version)];
    await old.send(topic, 0, 'old');
    await old.sendOffset(topic, topic, 5);
    const next = await producer(version, old.id);
    expect([await old.produce(topic, 0, ['zombie']), await old.sendOffset(topic, topic, 6, undefined, false)]).toEqual([
      47, 47,
    ]);
    expect([await old.add(topic, 1), await old.end(true), await old.init()]).toEqual([90, 90, 90]);
    expect([await next.send(topic, 0, 'new'), await next.end(true)]).toEqual([0, 0]);
    await expectValues(topic, ['new']);
    await expectOffset(topic, topic, true, -1);
  });

  test('a transaction that times out is aborted, and its producer continues in a new epoch', async () => {
    const [topic, a] = [await newTopic(), await producer(version, undefined, 3_000)];
    expect(await a.send(topic, 0, 'slow')).toBe(0);
    await vi.waitUntil(async () => (await described(a)).transactionState === 'CompleteAbort', 20_000);
    expect([await a.produce(topic, 0, ['rest']), await a.add(topic, 0), await a.end(true)]).toEqual([47, 90, 90]);
    expect([await a.init(), await a.send(topic, 0, 'again'), await a.end(true)]).toEqual([0, 0, 0]);
    await expectValues(topic, ['again']);
  });

  test('offsets count with the commit, and are unstable until then', async () => {
    const [topic, a] = [await newTopic(), await producer(version)];
    expect([await a.sendOffset(topic, topic, 3), await a.end(true), await a.sendOffset(topic, topic, 7)]).toEqual([
      0, 0, 0,
    ]);
    await expectOffset(topic, topic, true, -1, 88);
    await expectOffset(topic, topic, false, 3);
    const deleted = await a.at(await a.coordinator(topic)).ask(deleteGroups, 2, { groupsNames: [topic] });
    expect(deleted!.results).toMatchObject([{ errorCode: 68 }]);
    const stranger = { generationIdOrMemberEpoch: 1, memberId: 'gone', groupInstanceId: null };
    expect([await a.sendOffset(topic, topic, 8, stranger), await a.end(false)]).toEqual([25, 0]);
    await expectOffset(topic, topic, true, 3);
  });

  test('a transaction ends though one of its topics was deleted', async () => {
    const [gone, topic, a] = [await newTopic(), await newTopic(), await producer(version)];
    for (const name of [gone, topic]) await a.send(name, 0, 'a');
    await readers[0]!.ask(deleteTopics, 5, { topicNames: [gone], topics: [], timeoutMs: 0 });
    expect([await a.end(true), await a.send(topic, 0, 'b'), await a.end(true)]).toEqual([0, 0, 0]);
    await expectValues(topic, ['a', 'b']);
  });

  test('a partition beyond the limit is refused, the log names the setting, and the others commit', async () => {
    const [topic, a] = [await newTopic(), await producer(version)];
    for (const partition of [0, 1, 2]) expect(await a.send(topic, partition, 'a')).toBe(0);
    expect([await a.send(topic, 3, 'a'), await a.end(true)]).toEqual([44, 0]);
    expect(world.warnings.find((line) => line.includes(`"${a.id}"`))).toContain('kafka.transaction.partitions.max');
    await expectValues(topic, ['a'], { partition: 2 });
  });

  test('a late EndTxn does not end the next transaction', async () => {
    const [topic, a] = [await newTopic(), await producer(version)];
    await a.send(topic, 0, 'first');
    const [abandoned, late] = [a.at(await a.coordinator()), { ...a.names, committed: true }];
    a.reconnect();
    expect([await a.end(true), await a.send(topic, 0, 'second')]).toEqual([0, 0]);
    const answer = await abandoned.ask(endTxn, version === 1 ? 3 : 5, late);
    expect(answer?.errorCode ?? 'closed').toBe(version === 1 ? 'closed' : 90);
    expect(await a.end(false)).toBe(0);
    await expectValues(topic, ['first']);
  });
});

test('batches of version 2 keep their order while their partition is being added', async () => {
  const [topic, a] = [await newTopic(), await producer(2)];
  const values = ['1', '2'.repeat(300_000), '3', '4', '5'];
  expect(await Promise.all(values.map((value) => a.produce(topic, 0, [value], 5)))).toEqual([0, 0, 0, 0, 0]);
  await a.end(true);
  await expectValues(topic, values);
});

test('in version 1 records and offsets are refused unless their participant was added', async () => {
  const [topic, a] = [await newTopic(), await producer(1)];
  expect([await a.add(topic, 0, 9), await a.add(topic, 9)]).toEqual([55, 3]);
  expect([
    await a.produce(topic, 0, ['a']),
    await a.sendOffset(topic, topic, 1, undefined, false),
    await a.end(true),
  ]).toEqual([120, 48, 48]);
  await expectValues(topic, [], { isolationLevel: 0 });
});

test.each([
  ['', 1_000, 42],
  ['x'.repeat(513), 1_000, 42],
  ['a', 0, 50],
  ['a', 900_001, 50],
])('InitProducerId refuses an id or a timeout beyond the limits (%#)', async (id, timeout, error) => {
  expect(await new TransactionalClient((node) => world.connect(node), id, 1).init(timeout)).toBe(error);
});

test("Kafka's tools see an open transaction, its partitions and its first offset", async () => {
  const [topic, a] = [await newTopic(), await producer(1)];
  await a.send(topic, 2, 'a', 'b');
  await expectValues(topic, [], { partition: 2 });
  expect(await described(a)).toMatchObject({
    ...a.names,
    transactionState: 'Ongoing',
    topics: [{ topic, partitions: [2] }],
  });
  const list = async (stateFilters: string[]) => {
    const request = { stateFilters, producerIdFilters: [a.producerId], durationFilter: -1 };
    return (await Promise.all(readers.map((one) => one.ask(listTransactions, 1, request)))).flatMap(
      (one) => one!.transactionStates,
    );
  };
  expect([await list(['Ongoing']), await list(['Empty'])]).toMatchObject([[{ transactionalId: a.id }], []]);
  const request = { topics: [{ name: topic, partitionIndexes: [2] }] };
  const answers = (await Promise.all(readers.map((one) => one.ask(describeProducers, 0, request)))).map(
    (one) => one!.topics[0]!.partitions[0]!,
  );
  expect(answers.map(({ errorCode }) => errorCode).sort()).toEqual([0, 0, 0, 6, 6]);
  expect(answers.flatMap(({ activeProducers }) => activeProducers)[0]).toMatchObject({
    producerId: a.producerId,
    lastSequence: 1,
    currentTxnStartOffset: 0,
  });
});

test('kafkajs drops the aborted records of a Fetch that begins within several transactions', async () => {
  const filter = createRequire(import.meta.url)('kafkajs/src/consumer/filterAbortedMessages.js');
  const [topic, a, b, c] = [await newTopic(), await producer(1), await producer(1), await producer(1)];
  for (const one of [a, b, c, c, b]) await one.send(topic, 0, 'aborted');
  for (const one of [c, b, a]) await one.end(false);
  expect([await c.send(topic, 0, 'committed'), await c.end(true)]).toEqual([0, 0]);
  for (let fetchOffset = 0; fetchOffset < 9; fetchOffset++) {
    await expectValues(topic, ['committed'], { fetchOffset });
    const { records, abortedTransactions } = await fetchOnce(readers[0]!, topic, { fetchOffset });
    const messages = splitBatches(records).map((batch) => ({
      ...readBatch(batch)![0]!,
      offset: `${batch.readBigInt64BE(0)}`,
      batchContext: { producerId: batch.readBigInt64BE(43), inTransaction: true },
    }));
    const left: typeof messages = filter({ messages, abortedTransactions });
    expect(left.filter(({ key }) => key === null).map(({ value }) => `${value}`)).toEqual(['committed']);
  }
});
