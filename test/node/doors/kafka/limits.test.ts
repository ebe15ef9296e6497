// The work of one request of Kafka is bounded: by limits that name their setting, and because repeats count once.

import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ErrorCode } from '../../../../node/doors/kafka/errors.ts';
import { apiVersions, metadata } from '../../../../node/doors/kafka/schemas/connecting.ts';
import { describeGroups, joinGroup, offsetFetch } from '../../../../node/doors/kafka/schemas/groups.ts';
import { fetchRecords, listOffsets, produce } from '../../../../node/doors/kafka/schemas/records.ts';
import {
  createPartitions,
  createTopics,
  describeConfigs,
  incrementalAlterConfigs,
} from '../../../../node/doors/kafka/schemas/topics.ts';
import { Turns } from '../../../../node/doors/kafka/turns.ts';
import { MessageReader } from '../../../../node/doors/kafka/wire/reader.ts';
import { writeInSteps } from '../../../../node/doors/kafka/wire/steps.ts';
import { MessageWriter } from '../../../../node/doors/kafka/wire/writer.ts';
import { rawBatch, rawRecord } from '../../../support/batches.ts';
import { KafkaWorld, requestOf } from '../../../support/kafka-world.ts';
import { createMemoryClock } from '../../../support/memory-clock.ts';

const limits = { requestItemsMax: 1_000, requestPartitionsMax: 5, handshakeRequestsMax: 5, groupProtocolsMax: 3 };
let world: KafkaWorld;
beforeAll(async () => {
  world = await KafkaWorld.start(1, 1, limits);
  await create({ pair: 2, other: 1 });
}, 60_000);
afterAll(() => world.close());

async function create(partitionsOf: Record<string, number>) {
  const topics = Object.entries(partitionsOf).map(([name, partitions]) => ({
    name,
    numPartitions: partitions,
    replicationFactor: -1,
    assignments: [],
    configs: [],
  }));
  return (await world.connect().ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false }))!.topics;
}
const askFor = (names: string[], mayCreate = false) =>
  world.connect().ask(metadata, 9, {
    topics: names.map((name) => ({ name })),
    allowAutoTopicCreation: mayCreate,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  });
const namesUpTo = (count: number, prefix = 'n') => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const errorsOf = (entries: readonly { readonly errorCode: number }[]) => entries.map(({ errorCode }) => errorCode);

test('a request with too many entries ends its connection, and the log names the setting', async () => {
  expect((await askFor(namesUpTo(1_000)))!.topics).toHaveLength(1_000);
  expect(await askFor(namesUpTo(1_001))).toBeNull();
  expect(world.warnings.at(-1)).toContain('raise kafka.request.items.max');
});

test('very long names count as many entries, since sets compare all pairs of them', async () => {
  const names = (count: number, length: number) => namesUpTo(count).map((name) => name.padStart(length, 'n'));
  expect((await askFor(names(3, 5_000)))!.topics).toHaveLength(3);
  expect((await askFor(names(1, 5_001)))!.topics).toHaveLength(1);
  expect(await askFor(names(3, 5_001))).toBeNull();
  expect(world.warnings.at(-1)).toContain('raise kafka.request.items.max');
});

test('the answer to Produce does not repeat a long name for each partition', async () => {
  const partitions = Array.from({ length: 100 }, (_, partition) => ({ index: partition, records: null }));
  const request = {
    transactionalId: null,
    acks: -1,
    timeoutMs: 0,
    topicData: [{ name: 'n'.repeat(30_000), partitionData: partitions }],
  };
  const answers = (await world.connect().ask(produce, 8, request))!.responses[0]!.partitionResponses;
  expect(answers.map(({ errorCode }) => errorCode)).toEqual(partitions.map(() => ErrorCode.unknownTopicOrPartition));
  expect(Math.max(...answers.map(({ errorMessage }) => errorMessage!.length))).toBeLessThanOrEqual(500);
});

test('tagged fields count as entries', () => {
  const reader = new MessageReader(Buffer.of(3, 0, 0, 1, 0, 2, 0), 0, 0, 2);
  reader.isFlexible = true;
  expect(() => reader.tags()).toThrow('more than 2 array entries');
});

test('a client may send only a few requests before its login', async () => {
  const [stranger, guest] = [world.connect(), world.connect()];
  const versions = (client: typeof guest) =>
    client.ask(apiVersions, 0, { clientSoftwareName: '', clientSoftwareVersion: '' });
  await guest.ask(describeGroups, 0, { groups: [], includeAuthorizedOperations: false });
  for (let count = 0; count < 5; count++) expect([await versions(stranger), await versions(guest)]).not.toContain(null);
  expect([await versions(stranger), await versions(guest)]).toEqual([null, expect.anything()]);
  expect(world.warnings.at(-1)).toContain('raise kafka.handshake.requests.max');
});

test('a member with too many protocols is disconnected', async () => {
  const join = (count: number) =>
    world.connect().ask(joinGroup, 4, {
      ...{ groupId: 'g', sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 0 },
      ...{ memberId: '', groupInstanceId: null, protocolType: 'consumer' },
      reason: null,
      protocols: namesUpTo(count).map((name) => ({ name, metadata: Buffer.alloc(0) })),
    });
  expect([await join(3), await join(4)]).toEqual([expect.anything(), null]);
  expect(world.warnings.at(-1)).toContain('raise kafka.group.protocols.max');
});

test('one request creates a limited number of partitions, and existing topics do not count', async () => {
  const topics = await create({ pair: 2, a: 4, b: 2, c: 1 });
  expect(errorsOf(topics)).toEqual([ErrorCode.topicAlreadyExists, 0, ErrorCode.policyViolation, 0]);
  expect(topics[2]!.errorMessage).toContain('raise kafka.request.partitions.max');
  const larger = [
    { name: 'a', count: 9, assignments: null },
    { name: 'c', count: 2, assignments: null },
  ];
  const enlarged = await world
    .connect()
    .ask(createPartitions, 3, { topics: larger, timeoutMs: 0, validateOnly: false });
  expect(errorsOf(enlarged!.results)).toEqual([0, ErrorCode.policyViolation]);
});

test('Metadata creates the topics beyond that limit when the client asks again', async () => {
  const names = namesUpTo(6, 'auto');
  expect(errorsOf((await askFor(names, true))!.topics)).toEqual([0, 0, 0, 0, 0, ErrorCode.leaderNotAvailable]);
  expect(errorsOf((await askFor(names, true))!.topics)).toEqual([0, 0, 0, 0, 0, 0]);
});

test('a topic, group or partition that a question repeats is answered once', async () => {
  const client = world.connect();
  expect((await askFor(['pair', 'other', 'pair']))!.topics.map(({ name }) => name)).toEqual(['pair', 'other']);
  const resource = { resourceType: 2, resourceName: 'pair', configurationKeys: null };
  const settings = { resources: [resource, resource], includeSynonyms: false, includeDocumentation: false };
  expect((await client.ask(describeConfigs, 1, settings))!.results).toHaveLength(1);
  expect(
    (await client.ask(describeGroups, 0, { groups: ['g', 'g'], includeAuthorizedOperations: false }))!.groups,
  ).toHaveLength(1);
  const once = [{ name: 'pair', partitions: [{ partitionIndex: 0 }] }];
  const topics = [{ name: 'pair', partitionIndexes: [0, 0] }];
  expect(
    (await client.ask(offsetFetch, 1, { groupId: 'g', topics, groups: [], requireStable: false }))!.topics,
  ).toMatchObject(once);
  const latest = { name: 'pair', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }] };
  expect(
    (await client.ask(listOffsets, 1, { replicaId: -1, isolationLevel: 0, topics: [latest, latest] }))!.topics,
  ).toMatchObject(once);
});

test('a Fetch keeps the order of its partitions, also if a topic comes twice', async () => {
  const place = {
    currentLeaderEpoch: -1,
    fetchOffset: 0,
    lastFetchedEpoch: -1,
    logStartOffset: -1,
    partitionMaxBytes: 1_000,
  };
  const asked = [
    ['pair', 1],
    ['other', 0],
    ['pair', 0],
    ['pair', 1],
  ] as const;
  const answer = await world.connect().ask(fetchRecords, 4, {
    ...{ replicaId: -1, maxWaitMs: 0, minBytes: 0, maxBytes: 1_000, isolationLevel: 0, sessionId: 0, sessionEpoch: -1 },
    ...{ forgottenTopicsData: [], rackId: '' },
    topics: asked.map(([name, partition]) => ({ topic: name, partitions: [{ partition, ...place }] })),
  });
  expect(answer!.responses.map(({ topic: name, partitions }) => [name, partitions[0]!.partitionIndex])).toEqual(
    asked.slice(0, 3),
  );
});

test('a change that names a topic or a setting twice is refused', async () => {
  const setting = { name: 'segment.ms', configOperation: 0, value: '1' };
  const change = (name: string, settings = [setting]) => ({ resourceType: 2, resourceName: name, configs: settings });
  const client = world.connect();
  const resources = [change('pair'), change('pair'), change('other', [setting, setting])];
  const changed = await client.ask(incrementalAlterConfigs, 0, { resources, validateOnly: false });
  expect(changed!.responses.map(({ errorMessage }) => errorMessage)).toEqual([
    "topic 'pair' appears more than once in the request",
    "topic 'pair' appears more than once in the request",
    "setting 'segment.ms' appears more than once in the request",
  ]);
  const larger = { name: 'pair', count: 3, assignments: null };
  const enlarged = await client.ask(createPartitions, 3, {
    topics: [larger, larger],
    timeoutMs: 0,
    validateOnly: false,
  });
  expect(errorsOf(enlarged!.results)).toEqual([ErrorCode.invalidRequest, ErrorCode.invalidRequest]);
});

test('batches without acknowledgement are stored, also if their client leaves while they wait for a turn', async () => {
  const [producer, observer] = [world.connect(), world.connect()];
  await producer.ask(describeGroups, 0, { groups: [], includeAuthorizedOperations: false });
  const partitions = new Array(400).fill({ index: 0, records: rawBatch(rawRecord({}), 1) });
  const request = {
    transactionalId: null,
    acks: 0,
    timeoutMs: 0,
    topicData: [{ name: 'other', partitionData: partitions }],
  };
  producer.send(Buffer.concat([1, 2, 3].map((number) => requestOf(produce, 3, request, number))));
  producer.end();
  const topics = [{ name: 'other', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }] }];
  const end = async () =>
    (await observer.ask(listOffsets, 1, { replicaId: -1, isolationLevel: 0, topics }))!.topics[0]!.partitions[0]!
      .offset;
  await expect.poll(end, { timeout: 30_000 }).toBe(1_200);
});

test('a long answer is written in steps, to the same bytes', () => {
  const topic = { name: 'é', errorCode: 0, errorMessage: null, numPartitions: 1, replicationFactor: 1, configs: [] };
  const value = { throttleTimeMs: 0, topics: new Array<typeof topic>(100).fill(topic) };
  const [whole, stepped] = [new MessageWriter(7, true), new MessageWriter(7, true)];
  createTopics.answer.write(whole, value);
  expect([...writeInSteps(createTopics.answer, stepped, value)]).toHaveLength(100);
  expect(Buffer.concat(stepped.finish())).toEqual(Buffer.concat(whole.finish()));
});

test('a long list is worked on in several turns, before later work, and a failure ends only that list', async () => {
  const clock = createMemoryClock();
  let now = 0;
  vi.spyOn(clock, 'now').mockImplementation(() => now);
  const turns = new Turns(clock);
  const done: number[] = [];
  const work = (item: number) => {
    if (item < 0) throw new Error('planted');
    now += 6;
    done.push(item);
    return item % 2 === 0 ? Promise.resolve(item) : item;
  };
  const all = Promise.allSettled([[0, 1, 2, 3], [4, -1, 5], [], [6]].map((items) => turns.map(items, work)));
  expect(done).toEqual([0, 1]);
  await clock.run(100);
  expect(done).toEqual([0, 1, 2, 3, 4, 6]);
  expect(await all).toMatchObject([
    { value: [0, 1, 2, 3] },
    { reason: { message: 'planted' } },
    { value: [] },
    { value: [6] },
  ]);
});
