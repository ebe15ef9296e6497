// Ids of topics, the settings that Produce follows, and a node's default retention: before and after the upgrade that brings records of topics.

import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { metadataVersions, shardVersions } from '../../../../../cluster/machine/versions.ts';
import type { Outcome, ReadRecords } from '../../../../../node/broker/api.ts';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import { apiVersions, metadata } from '../../../../../node/doors/kafka/schemas/connecting.ts';
import { fetchRecords, listOffsets, produce } from '../../../../../node/doors/kafka/schemas/records.ts';
import { createTopics, deleteTopics, describeConfigs } from '../../../../../node/doors/kafka/schemas/topics.ts';
import { encodeTopicId } from '../../../../../node/doors/kafka/topic-ids.ts';
import { recordOf } from '../../../../../node/message/kafka-batch/mapping.ts';
import { batchProblem, rawBatch, rawRecord, testLimits } from '../../../../support/batches.ts';
import { BrokerClient } from '../../../../support/broker-client.ts';
import { type KafkaSpeaker, KafkaWorld } from '../../../../support/kafka-world.ts';

const withRecords = metadataVersions.findIndex(({ hasTopics }) => hasTopics) + 1;
const hour = 3_600_000;

test('an id is none that Kafka reserves, begins with no dash, and differs between clusters', () => {
  const ids = Array.from({ length: 500 }, (_, cluster) => Buffer.from(encodeTopicId(`${cluster}`, 1)!, 'hex'));
  expect(new Set(ids.map((id) => id.toString('hex'))).size).toBe(ids.length);
  expect(
    ids.filter((id) => id.length !== 16 || id.readBigInt64BE() === 0n || id.toString('base64url')[0] === '-'),
  ).toEqual([]);
});

describe.each([
  ['after the upgrade', true],
  ['before the upgrade is finished', false],
])('%s', (_, hasIds) => {
  let world: KafkaWorld;
  let client: KafkaSpeaker;
  beforeAll(async () => {
    const count = hasIds ? undefined : withRecords - 1;
    const versions = { shard: shardVersions.slice(0, count), metadata: metadataVersions.slice(0, count) };
    world = await KafkaWorld.start(1, 1, { retentionMilliseconds: hour }, undefined, undefined, versions);
    client = world.connect();
    await vi.waitUntil(async () => (await create('first')).errorCode === ErrorCode.none, 20_000);
  }, 60_000);
  afterAll(() => world.close());

  async function create(name: string, given: Readonly<Record<string, string>> = {}) {
    const settings = Object.entries(given).map(([key, value]) => ({ name: key, value }));
    const topics = [{ name, numPartitions: 1, replicationFactor: -1, assignments: [], configs: settings }];
    return (await client.ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false }))!.topics[0]!;
  }
  async function lookUp(name: string | null, id?: string) {
    const asks = {
      allowAutoTopicCreation: true,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    return (await client.ask(metadata, 12, { topics: [{ name, topicId: id }], ...asks }))!.topics[0]!;
  }
  async function send(name: string, time: number, laters = [0], value = '') {
    const body = Buffer.concat(laters.map((later, place) => rawRecord({ later, place, value })));
    const topicData = [{ name, partitionData: [{ index: 0, records: rawBatch(body, laters.length, { time }) }] }];
    return (await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 0, topicData }))!.responses[0]!
      .partitionResponses[0]!;
  }
  async function fetchFrom(name: string, id?: string) {
    const partitions = [
      {
        partition: 0,
        fetchOffset: 0,
        currentLeaderEpoch: -1,
        lastFetchedEpoch: -1,
        logStartOffset: -1,
        partitionMaxBytes: 1_000,
      },
    ];
    const limits = { replicaId: -1, maxWaitMs: 0, minBytes: 0, maxBytes: 1_000, isolationLevel: 0 };
    const request = {
      ...limits,
      sessionId: 0,
      sessionEpoch: -1,
      forgottenTopicsData: [],
      rackId: '',
      topics: [{ topic: name, topicId: id, partitions }],
    };
    return (await client.ask(fetchRecords, id === undefined ? 12 : 13, request))!.responses[0]!.partitions[0]!;
  }
  async function settingOf(kind: number, name: string, key: string) {
    const request = {
      resources: [{ resourceType: kind, resourceName: name, configurationKeys: [key] }],
      includeSynonyms: false,
      includeDocumentation: false,
    };
    return (await client.ask(describeConfigs, 4, request))!.results[0]!.configs[0];
  }

  test('a node announces the versions with ids only if topics have ids, and answers Metadata 12 in any case', async () => {
    const { apiKeys } = (await client.ask(apiVersions, 3, { clientSoftwareName: 'test', clientSoftwareVersion: '1' }))!;
    const lasts = [fetchRecords, metadata].map((api) => apiKeys.find(({ apiKey }) => apiKey === api.key)!.maxVersion);
    expect(lasts).toEqual(hasIds ? [13, 12] : [12, 9]);
    expect(await lookUp('first')).toMatchObject({ errorCode: 0, topicId: hasIds ? expect.any(String) : undefined });
  });

  test.runIf(hasIds)('an id finds its topic, and no later one of that name', async () => {
    const { topicId } = await create('again');
    await send('again', 5);
    expect(await lookUp(null, topicId)).toMatchObject({ errorCode: 0, name: 'again', topicId });
    expect(await fetchFrom('', topicId)).toMatchObject({ errorCode: 0, highWatermark: 1 });
    const remove = async () =>
      (await client.ask(deleteTopics, 6, { topics: [{ name: null, topicId }], topicNames: [], timeoutMs: 0 }))!
        .responses[0]!;
    expect(await remove()).toMatchObject({ errorCode: 0, name: 'again', topicId });
    const later = (await create('again')).topicId!;
    const errors = [
      await lookUp(null, topicId),
      await fetchFrom('', topicId),
      await remove(),
      await lookUp(null, `2${later.slice(1)}`),
    ];
    expect(errors.map(({ errorCode }) => errorCode)).toEqual(new Array(4).fill(ErrorCode.unknownTopicId));
    expect(await lookUp('again')).toMatchObject({ errorCode: 0, topicId: later });
  });

  test("a new topic gets the node's retention, which is a setting of its own until topics have records", async () => {
    await lookUp('unasked');
    await create('own', { 'retention.ms': '5000' });
    for (const name of ['first', 'unasked'])
      expect(await settingOf(2, name, 'retention.ms')).toMatchObject({
        value: `${hour}`,
        configSource: hasIds ? 5 : 1,
      });
    expect(await settingOf(2, 'own', 'retention.ms')).toMatchObject({ value: '5000' });
    expect(await settingOf(4, '1', 'log.retention.ms')).toMatchObject({ value: `${hour}`, readOnly: true });
  });

  test('with LogAppendTime the producer, consumers of all protocols and the search see the time of appending', async () => {
    await create('stamped', { 'message.timestamp.type': 'LogAppendTime', 'message.timestamp.before.max.ms': '0' });
    const began = Date.now();
    const { logAppendTimeMs } = await send('stamped', 1_000, [0, 7]);
    expect(Math.abs(logAppendTimeMs - began)).toBeLessThan(60_000);
    const batch = Buffer.concat((await fetchFrom('stamped')).records);
    expect([batchProblem(batch, testLimits, false), batch[22], Number(batch.readBigInt64BE(35))]).toEqual([
      null,
      8,
      logAppendTimeMs,
    ]);
    const topics = [{ name: 'stamped', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 2_000 }] }];
    const found = await client.ask(listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics });
    expect(found!.topics[0]!.partitions[0]).toMatchObject({ offset: 0, timestamp: logAppendTimeMs });
    const { connection } = new BrokerClient(world.brokers[0]!, world.cluster);
    const request = { queue: 'stamped-0', from: 0, count: 9, bytesMax: 9_999, waitMilliseconds: 0 };
    const read = await new Promise<Outcome<ReadRecords>>((resolve) => connection.readRecords(request, resolve));
    expect(read.ok && read.value.records.map(({ message }) => recordOf(message, 0).time)).toEqual([
      logAppendTimeMs,
      logAppendTimeMs,
    ]);
    expect(await send('first', 1_000)).toMatchObject({ errorCode: 0, logAppendTimeMs: -1 });
  });

  test('message.timestamp.difference.max.ms bounds each direction that has no setting of its own', async () => {
    await create('near', {
      'message.timestamp.difference.max.ms': `${hour}`,
      'message.timestamp.after.max.ms': `${3 * hour}`,
    });
    expect((await send('near', Date.now() - 2 * hour)).errorCode).toBe(32);
    expect((await send('near', Date.now() + 2 * hour)).errorCode).toBe(0);
  });

  test('a batch beyond max.message.bytes is refused', async () => {
    await create('small', { 'max.message.bytes': `${rawBatch(rawRecord({ value: 'v' }), 1).length}` });
    expect([(await send('small', 1, [0], 'v')).errorCode, (await send('small', 1, [0], 'vv')).errorCode]).toEqual([
      0, 10,
    ]);
  });

  test('a batch with a time beyond the bounds of its topic is refused, and the answer names the record', async () => {
    await create('timely', {
      'message.timestamp.before.max.ms': `${hour}`,
      'message.timestamp.after.max.ms': `${3 * hour}`,
    });
    for (const later of [-2 * hour, 4 * hour])
      expect(await send('timely', Date.now(), [0, later])).toMatchObject({
        errorCode: 32,
        recordErrors: [{ batchIndex: 1 }],
      });
    expect(await send('timely', Date.now(), [-hour / 2, 2 * hour])).toMatchObject({ errorCode: 0, baseOffset: 0 });
    expect(await send('timely', -1)).toMatchObject({ errorCode: 0 });
  });
});
