// The door for Kafka's clients on whole nodes, over real sockets: every operation in every version, records in and out, and whatever no client should send.

import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { crc32c } from '../../../../cluster/index.ts';
import { operationsByKey } from '../../../../node/doors/kafka/apis.ts';
import { kafkaDoor } from '../../../../node/doors/kafka/door.ts';
import { ErrorCode } from '../../../../node/doors/kafka/errors.ts';
import type { Api } from '../../../../node/doors/kafka/schemas/api.ts';
import {
  apiVersions,
  metadata,
  saslAuthenticate,
  saslHandshake,
} from '../../../../node/doors/kafka/schemas/connecting.ts';
import {
  deleteRecords,
  fetchRecords,
  initProducerId,
  listOffsets,
  produce,
} from '../../../../node/doors/kafka/schemas/records.ts';
import {
  alterConfigs,
  createPartitions,
  createTopics,
  deleteTopics,
  describeConfigs,
  incrementalAlterConfigs,
} from '../../../../node/doors/kafka/schemas/topics.ts';
import { type KafkaRecord, writeBatch } from '../../../../node/message/kafka-batch/batch.ts';
import { readBatch, splitBatches } from '../../../support/batches.ts';
import { BrokerClient } from '../../../support/broker-client.ts';
import { type KafkaSpeaker, KafkaWorld, requestOf } from '../../../support/kafka-world.ts';

let world: KafkaWorld;
beforeAll(async () => {
  world = await KafkaWorld.start(3, 1);
}, 60_000);
afterAll(() => world.close());

const record = (value: string, time = 1_000): KafkaRecord => ({
  time,
  key: null,
  value: Buffer.from(value),
  headers: [],
});

const send = async (client: KafkaSpeaker, topic: string, records: Buffer | null, partition = 0, version = 9) => {
  const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }];
  const answer = await client.ask(produce, version, { transactionalId: null, acks: -1, timeoutMs: 1_000, topicData });
  const { errorCode, baseOffset } = answer!.responses[0]!.partitionResponses[0]!;
  return [errorCode, baseOffset];
};

const wanted = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1, partitionMaxBytes: 1_000_000 };
const common = {
  replicaId: -1,
  maxBytes: 10_000_000,
  isolationLevel: 1,
  sessionId: 0,
  sessionEpoch: -1,
  forgottenTopicsData: [],
  rackId: '',
};
const read = async (client: KafkaSpeaker, topic: string, offset: number, maxWaitMs = 0, minBytes = 1) => {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: offset, ...wanted }] }];
  const answer = await client.ask(fetchRecords, 12, { ...common, maxWaitMs, minBytes, topics });
  const { errorCode, highWatermark, records } = answer!.responses[0]!.partitions[0]!;
  const values = splitBatches(records).flatMap((batch) => readBatch(batch)!.map(({ value }) => `${value}`));
  return { error: errorCode, next: highWatermark, values };
};

const make = (client: KafkaSpeaker, name: string, given: object = {}) => {
  const topic = { name, numPartitions: 1, replicationFactor: -1, assignments: [], configs: [], ...given };
  return client.ask(createTopics, 7, { topics: [topic], timeoutMs: 1_000, validateOnly: false });
};

describe('every operation', () => {
  test('is announced with the versions that it has, in each version of the announcement', async () => {
    const expected = [
      apiVersions,
      saslHandshake,
      saslAuthenticate,
      ...Array.from(operationsByKey.values(), ({ api }) => api),
    ]
      .map(({ key, versions: [first, last] }) => ({ apiKey: key, minVersion: first, maxVersion: last }))
      .sort((a, b) => a.apiKey - b.apiKey);
    for (const version of [0, 1, 2, 3, 4]) {
      const client = world.connect();
      const answer = await client.ask(apiVersions, version, { clientSoftwareName: 'test', clientSoftwareVersion: '1' });
      expect(answer).toMatchObject({ errorCode: 0, apiKeys: expected, throttleTimeMs: 0 });
    }
    const later = world.connect();
    const frame = later.frame();
    later.send(
      requestOf({ ...apiVersions, versions: [0, 99] }, 9, { clientSoftwareName: '', clientSoftwareVersion: '' }, 5),
    );
    const bytes = (await frame)!;
    expect([bytes.readInt32BE(0), bytes.readInt16BE(4), bytes.readInt32BE(6)]).toEqual([
      5,
      ErrorCode.unsupportedVersion,
      expected.length,
    ]);
  });

  test('answers in every version to a request that asks for nothing', async () => {
    const client = world.connect();
    for (const { api } of operationsByKey.values())
      for (let version = api.versions[0]; version <= api.versions[1]; version++) {
        const answer = await client.ask(api as Api, version, blank);
        expect([api.key, version, typeof answer]).toEqual([api.key, version, 'object']);
        expect(answer, `${api.key} in version ${version}`).not.toBeNull();
      }
  });

  test('has a right', () => {
    const named = Object.values(kafkaDoor.rights).flat();
    expect(new Set(named).size).toBe(named.length);
    expect(named.length).toBe(operationsByKey.size + 3);
  });
});

/** Every field that a request may have, without a value. */
const blank = new Proxy({} as Record<string, unknown>, {
  get: (_, name) => {
    const lists = [
      ...[
        'topics',
        'topicData',
        'topicNames',
        'topicPartitions',
        'forgottenTopicsData',
        'resources',
        'coordinatorKeys',
      ],
      ...['groups', 'groupsNames', 'statesFilter', 'typesFilter', 'protocols', 'members', 'assignments'],
      ...['v3AndBelowTopics', 'transactionalIds', 'stateFilters', 'producerIdFilters'],
    ];
    if ([...lists, 'creations', 'filters', 'groupIds', 'subscribedTopicNames'].includes(String(name))) return [];
    const filters = ['resourceNameFilter', 'principalFilter', 'hostFilter'];
    if ([...filters, 'groupInstanceId', 'protocolName', 'reason'].includes(String(name))) return null;
    if (['instanceId', 'subscribedTopicRegex', 'serverAssignor'].includes(String(name))) return null;
    if (['key', 'rackId', 'groupId', 'memberId', 'protocolType'].includes(String(name))) return '';
    if (/transactionalId$/i.test(String(name))) return '';
    return name === 'acks' ? 1 : /producerId$/i.test(String(name)) ? -1n : 0;
  },
});

describe('records', () => {
  test('get their offsets, and are read from each of them through every node', async () => {
    const client = world.connect();
    await make(client, 'letters');
    expect(await send(client, 'letters', writeBatch([record('a'), record('b'), record('c')], 99))).toEqual([0, 0]);
    expect(await send(client, 'letters', writeBatch([record('d')], 0), 0, 3)).toEqual([0, 3]);
    for (const node of [1, 2, 3]) {
      const reader = world.connect(node);
      expect(await read(reader, 'letters', 0, 5_000, 100)).toEqual({ error: 0, next: 4, values: ['a', 'b', 'c', 'd'] });
      // A batch is sent whole: clients pass over what they have.
      expect((await read(reader, 'letters', 1)).values).toEqual(['a', 'b', 'c', 'd']);
      expect((await read(reader, 'letters', 3)).values).toEqual(['d']);
      expect(await read(reader, 'letters', 4)).toEqual({ error: 0, next: 4, values: [] });
    }
  });

  test('are counted as messages of all protocols are', async () => {
    const client = world.connect();
    await make(client, 'counted');
    const { tallies } = world.brokers[0]!;
    const kafka = tallies.trafficOf('Kafka');
    const before = { ...kafka, sizes: [...kafka.sizes], deliveries: tallies.deliveries().all };
    const batch = writeBatch([record('a'), record('b')], 0);
    expect(await send(client, 'counted', batch)).toEqual([ErrorCode.none, 0]);
    expect(await send(client, 'counted', batch, 1)).toEqual([ErrorCode.unknownTopicOrPartition, -1]);
    expect((await read(client, 'counted', 0)).values).toEqual(['a', 'b']);
    expect(kafka).toMatchObject({
      toConfirm: before.toConfirm + 2,
      confirmed: before.confirmed + 2,
      publishedBytes: before.publishedBytes + batch.length,
    });
    expect([kafka.sizes[0], tallies.deliveries().all]).toEqual([before.sizes[0]! + 2, before.deliveries + 2]);
  });

  test('are sent to a waiting consumer as soon as they are there', async () => {
    const client = world.connect(2);
    await make(client, 'news');
    const waiting = read(client, 'news', 0, 30_000);
    const began = Date.now();
    setTimeout(() => void send(world.connect(1), 'news', writeBatch([record('now')], 0)), 100);
    expect((await waiting).values).toEqual(['now']);
    expect(Date.now() - began).toBeLessThan(10_000);
    expect((await read(client, 'news', 1, 50)).values).toEqual([]);
  });

  test('reach readers of AMQP one by one, and the other way round', async () => {
    const client = world.connect();
    await make(client, 'both');
    const { cluster, brokers } = world;
    const amqp = new BrokerClient(brokers[0]!, cluster);
    await send(client, 'both', writeBatch([record('1'), record('2'), record('3')], 0));
    amqp.publish('both-0', 'four');
    amqp.publish('both-0', 'five');
    await send(client, 'both', writeBatch([record('6')], 0));
    const request = { queue: 'both-0', from: 1, count: 10, bytesMax: 10_000, waitMilliseconds: 0 } as const;
    const found = await new Promise<readonly string[]>((resolve, reject) =>
      amqp.connection.readRecords(request, (outcome) => {
        if (!outcome.ok) return reject(outcome.error);
        resolve(
          outcome.value.records.map(
            ({ offset, message: { payload, bodyStart, bodyEnd } }) =>
              `${offset}:${payload.toString('utf8', bodyStart, bodyEnd)}`,
          ),
        );
      }),
    );
    expect(found).toEqual(['1:2', '2:3', '3:four', '4:five', '5:6']);
    expect((await read(client, 'both', 3)).values).toEqual(['four', 'five', '6']);
  });

  test('are found by their time, inside of a batch too', async () => {
    const client = world.connect();
    await make(client, 'times');
    const now = world.cluster.clock.wall();
    await send(
      client,
      'times',
      writeBatch([record('a', now - 5_000), record('b', now - 3_000), record('c', now - 1_000)], 0),
    );
    const at = async (time: number) => {
      const topics = [{ name: 'times', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: time }] }];
      const answer = await client.ask(listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics });
      return answer!.topics[0]!.partitions[0]!.offset;
    };
    expect([await at(-2), await at(-1), await at(-3)]).toEqual([0, 3, 2]);
    expect([await at(now - 4_000), await at(now - 1_000), await at(now + 1_000_000)]).toEqual([1, 2, -1]);
  });

  test('are not removed from a topic that is only compacted', async () => {
    const client = world.connect();
    await make(client, 'table', { configs: [{ name: 'cleanup.policy', value: 'compact' }] });
    const topics = [{ name: 'table', partitions: [{ partitionIndex: 0, offset: -1 }] }];
    const answer = await client.ask(deleteRecords, 2, { topics, timeoutMs: 0 });
    expect(answer!.topics[0]!.partitions).toMatchObject([{ errorCode: ErrorCode.policyViolation }]);
  });

  test('are removed before an offset, also inside of a batch', async () => {
    const client = world.connect();
    await make(client, 'short');
    await send(client, 'short', writeBatch([record('a'), record('b'), record('c')], 0));
    const remove = async (offset: number) => {
      const topics = [{ name: 'short', partitions: [{ partitionIndex: 0, offset }] }];
      const answer = await client.ask(deleteRecords, 2, { topics, timeoutMs: 0 });
      const { errorCode, lowWatermark } = answer!.topics[0]!.partitions[0]!;
      return [errorCode, lowWatermark];
    };
    expect([await remove(1), await remove(0), await remove(4)]).toEqual([
      [0, 1],
      [0, 1],
      [ErrorCode.offsetOutOfRange, -1],
    ]);
    expect((await read(client, 'short', 0)).error).toBe(ErrorCode.offsetOutOfRange);
    expect((await read(client, 'short', 1)).values).toEqual(['a', 'b', 'c']);
    expect(await remove(-1)).toEqual([0, 3]);
    expect(await read(client, 'short', 3)).toEqual({ error: 0, next: 3, values: [] });
  });

  test('that a former leader lacks are not out of range there: a consumer would skip them', async ({
    onTestFinished,
  }) => {
    const other = await KafkaWorld.start(3, 3);
    onTestFinished(() => other.close());
    const { cluster } = other;
    const clients = [1, 2, 3].map((node) => other.connect(node));
    await vi.waitUntil(async () => (await make(clients[0]!, 'moved'))!.topics[0]!.errorCode === ErrorCode.none, 10_000);
    for (const client of clients) await send(client, 'moved', writeBatch([record('before')], 0));
    const former = cluster.leaderOf(cluster.node(1).cluster.metadata.queue('/', 'moved-0')!.shard)!.node;
    const rest = [1, 2, 3].filter((node) => node !== former);
    for (const node of rest) cluster.network.partition(`n${former}`, `n${node}`, 'reset');
    expect(await send(clients[rest[0]! - 1]!, 'moved', writeBatch([record('a'), record('b')], 0))).toEqual([0, 3]);
    const reading = read(clients[former - 1]!, 'moved', 4);
    await new Promise((resolve) => setTimeout(resolve, 100));
    cluster.network.heal();
    expect((await reading).error).toBe(ErrorCode.none);
    expect((await read(clients[former - 1]!, 'moved', 4, 5_000)).values).toEqual(['a', 'b']);
  });

  test('of an idempotent producer are stored once', async () => {
    const client = world.connect();
    await make(client, 'once');
    const ask = () =>
      client.ask(initProducerId, 4, {
        transactionalId: null,
        transactionTimeoutMs: 0,
        producerId: -1n,
        producerEpoch: -1,
      });
    const { producerId } = (await ask())!;
    expect((await ask())!.producerId).not.toBe(producerId);
    const batch = (sequence: number) => {
      const bytes = writeBatch([record('x'), record('y')], 0);
      bytes.writeBigInt64BE(producerId, 43);
      bytes.writeInt16BE(0, 51);
      bytes.writeInt32BE(sequence, 53);
      return withSum(bytes);
    };
    const through = async (node: number, sequence: number) => send(world.connect(node), 'once', batch(sequence));
    expect([await through(1, 0), await through(2, 2), await through(3, 0), await through(1, 2)]).toEqual([
      [0, 0],
      [0, 2],
      [0, 0],
      [0, 2],
    ]);
    expect(await through(2, 9)).toEqual([ErrorCode.outOfOrderSequence, -1]);
    expect((await read(client, 'once', 0)).next).toBe(4);
  });
});

const withSum = (batch: Buffer): Buffer => {
  batch.writeUInt32BE(crc32c(batch, 21), 17);
  return batch;
};

describe('a topic', () => {
  test('is made by a producer that asks for it, and its partitions are spread', async () => {
    const client = world.connect();
    const ask = async (name: string, mayCreate: boolean) => {
      const request = {
        topics: [{ name }],
        allowAutoTopicCreation: mayCreate,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      };
      return (await client.ask(metadata, 9, request))!;
    };
    expect((await ask('made', false)).topics[0]).toMatchObject({ errorCode: ErrorCode.unknownTopicOrPartition });
    expect((await ask('made', true)).topics[0]).toMatchObject({
      errorCode: 0,
      partitions: [{ partitionIndex: 0, leaderEpoch: 0 }],
    });
    expect((await ask('no name', true)).topics[0]).toMatchObject({ errorCode: ErrorCode.invalidTopic });
    await make(client, 'wide', { numPartitions: 6 });
    const { topics, brokers } = await ask('wide', false);
    expect(topics[0]!.partitions.map(({ partitionIndex }) => partitionIndex)).toEqual([0, 1, 2, 3, 4, 5]);
    for (const { leaderId } of topics[0]!.partitions) expect(brokers.map(({ nodeId }) => nodeId)).toContain(leaderId);
  });

  test('appears with all its partitions at once: a producer chooses them by their number', async () => {
    const { cluster } = world.cluster.node(1);
    const counts = new Set<number | undefined>();
    const { changeMetadata } = cluster;
    const look = () => counts.add(world.brokers[0]!.topics.find('/', 'whole')?.partitions.length);
    // Later partitions take longer, as if their batches had come late.
    const slow = vi.spyOn(cluster, 'changeMetadata').mockImplementation((command, reply) => {
      const order = command.kind === 'bind' ? Number(command.routingKey) : 0;
      world.cluster.clock.after(50 * order, () => {
        look();
        changeMetadata.call(cluster, command, reply);
      });
    });
    await make(world.connect(), 'whole', { numPartitions: 4 }).finally(() => slow.mockRestore());
    look();
    expect([...counts]).toEqual([undefined, 4]);
  });

  test('is made with as many replicas as the cluster has nodes, also while one of them is down', async ({
    onTestFinished,
  }) => {
    const other = await KafkaWorld.start(3, 2);
    onTestFinished(() => other.close());
    const client = other.connect();
    await vi.waitUntil(async () => (await make(client, 'first'))!.topics[0]!.errorCode === ErrorCode.none, 10_000);
    other.cluster.kill(3);
    await vi.waitUntil(() => !other.cluster.node(1).cluster.isUp(3), 10_000);
    const answer = await make(client, 'second', { replicationFactor: 3 });
    expect(answer!.topics[0]).toMatchObject({ errorCode: ErrorCode.none, errorMessage: null });
    // A client whose coordinator has died must fail to connect to it, or it may never look for another one.
    const flags = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
    const describe = async () =>
      (await client.ask(metadata, 9, { topics: null, allowAutoTopicCreation: false, ...flags }))!;
    const { brokers, topics } = await describe();
    expect(brokers.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3]);
    expect(topics.flatMap(({ partitions }) => partitions.map(({ leaderId }) => leaderId))).not.toContain(3);
    await vi.waitUntil(async () => (await describe()).brokers.length === 2, 20_000);
  });

  test('is rejected with more replicas than the cluster keeps, although it has enough nodes', async () => {
    const replication = vi.spyOn(world.cluster.node(1).cluster.metadata, 'replication', 'get').mockReturnValue(1);
    const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }];
    const [answer, assigned] = await Promise.all([
      make(world.connect(), 'durable', { replicationFactor: 3 }),
      make(world.connect(), 'assigned', { numPartitions: -1, replicationFactor: -1, assignments }),
    ]).finally(() => replication.mockRestore());
    expect(assigned!.topics[0]).toMatchObject({
      errorCode: ErrorCode.invalidReplicaAssignment,
      errorMessage: expect.stringContaining('has a replication factor of 1'),
    });
    expect(answer!.topics[0]).toMatchObject({
      errorCode: ErrorCode.invalidReplicationFactor,
      errorMessage: expect.stringContaining('has a replication factor of 1'),
    });
  });

  test.each([
    [{}, ErrorCode.topicAlreadyExists, "topic 'known' already exists"],
    [{ name: 'a b' }, ErrorCode.invalidTopic, "'a b' is not a valid topic name"],
    [{ name: 'x', numPartitions: 0 }, ErrorCode.invalidPartitions, 'partitions must be from 1 to 1000'],
    [
      { name: 'x', replicationFactor: 9 },
      ErrorCode.invalidReplicationFactor,
      'replication factor 9 is invalid for a cluster size of 3',
    ],
    [{ name: 'x', assignments: [{ partitionIndex: 0, brokerIds: [1] }] }, ErrorCode.invalidRequest, 'must be -1'],
    ...[[], [1, 1], [9]].map((brokerIds): [object, ErrorCode, string] => [
      { name: 'x', numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds }] },
      ErrorCode.invalidReplicaAssignment,
      'distinct cluster nodes',
    ]),
    [{ name: 'x', configs: [{ name: 'y', value: '1' }] }, ErrorCode.invalidConfig, "unknown topic setting 'y'"],
    [{ name: 'x', configs: [{ name: 'retention.ms', value: 'y' }] }, ErrorCode.invalidConfig, 'must be an integer'],
  ])('is refused with %j', async (given, error, message) => {
    const client = world.connect();
    await make(client, 'known');
    const answer = await make(client, 'known', given);
    expect(answer!.topics[0]).toMatchObject({ errorCode: error, errorMessage: expect.stringContaining(message) });
  });

  test('that is compacted takes records with a key only', async () => {
    const client = world.connect();
    await make(client, 'compact', { configs: [{ name: 'cleanup.policy', value: 'compact' }] });
    const keyed = { ...record('x'), key: Buffer.from('k') };
    expect(await send(client, 'compact', writeBatch([keyed, keyed], 0))).toEqual([0, 0]);
    expect(await send(client, 'compact', writeBatch([keyed, record('x')], 0))).toEqual([ErrorCode.invalidRecord, -1]);
  });

  test('shows as its own settings only those that it was given', async () => {
    const client = world.connect();
    await make(client, 'plain', { configs: [{ name: 'retention.ms', value: '3600000' }] });
    const resources = [{ resourceType: 2, resourceName: 'plain', configurationKeys: null }];
    const answer = await client.ask(describeConfigs, 4, {
      resources,
      includeSynonyms: false,
      includeDocumentation: false,
    });
    const { configs } = answer!.results[0]!;
    expect(configs.filter(({ configSource }) => configSource === 1).map(({ name }) => name)).toEqual(['retention.ms']);
    expect(configs.find(({ name }) => name === 'min.insync.replicas')).toMatchObject({ value: '2', configSource: 5 });
  });

  test('has settings, more partitions later, and goes with its streams', async () => {
    const client = world.connect();
    await make(client, 'kept', { numPartitions: 2, configs: [{ name: 'retention.ms', value: '3600000' }] });
    const shown = async () => {
      const resources = [{ resourceType: 2, resourceName: 'kept', configurationKeys: ['retention.ms', 'segment.ms'] }];
      const answer = await client.ask(describeConfigs, 4, {
        resources,
        includeSynonyms: false,
        includeDocumentation: false,
      });
      return answer!.results[0]!.configs.map(({ name, value, configSource }) => `${name}=${value} ${configSource}`);
    };
    expect(await shown()).toEqual(['retention.ms=3600000 1', 'segment.ms=604800000 5']);
    const change = async (name: string, value: string) => {
      const settings = [
        { name, value },
        { name: 'retention.ms', value: '3600000' },
      ];
      const resources = [{ resourceType: 2, resourceName: 'kept', configs: settings }];
      return (await client.ask(alterConfigs, 2, { resources, validateOnly: false }))!.responses[0]!.errorCode;
    };
    expect(await change('segment.ms', '5')).toBe(0);
    expect(await shown()).toEqual(['retention.ms=3600000 1', 'segment.ms=5 1']);
    expect(await change('retention.bytes', '5')).toBe(0);
    const enlarge = async (count: number) => {
      const topics = [{ name: 'kept', count, assignments: null }];
      return (await client.ask(createPartitions, 3, { topics, timeoutMs: 0, validateOnly: false }))!.results[0]!
        .errorCode;
    };
    expect([await enlarge(2), await enlarge(3)]).toEqual([ErrorCode.invalidPartitions, 0]);
    const { metadata: view } = world.cluster.node(2).cluster;
    const followed = (number: number) => view.effectiveArguments(view.queue('/', `kept-${number}`)!.uid);
    const limits = { 'x-queue-type': 'stream', 'x-max-age': '3600s', 'x-max-length-bytes': 5 };
    expect([0, 1, 2].map(followed)).toEqual(Array(3).fill(limits));
    const remove = async () =>
      (await client.ask(deleteTopics, 5, { topics: [], topicNames: ['kept'], timeoutMs: 0 }))!.responses[0]!.errorCode;
    expect([await remove(), await remove()]).toEqual([0, ErrorCode.unknownTopicOrPartition]);
    expect([view.queue('/', 'kept-0'), view.exchange('/', 'kept')]).toEqual([undefined, undefined]);
  });
});

describe('the limits of a topic', () => {
  const alter = async (client: KafkaSpeaker, name: string, key: string, value: string | null) => {
    const settings = [{ name: key, configOperation: value === null ? 1 : 0, value }];
    const resources = [{ resourceType: 2, resourceName: name, configs: settings }];
    return (await client.ask(incrementalAlterConfigs, 1, { resources, validateOnly: false }))!.responses[0]!.errorCode;
  };
  const shown = async (client: KafkaSpeaker, name: string) => {
    const resources = [{ resourceType: 2, resourceName: name, configurationKeys: ['retention.ms'] }];
    const answer = await client.ask(describeConfigs, 4, {
      resources,
      includeSynonyms: false,
      includeDocumentation: false,
    });
    return answer!.results[0]!.configs[0]!.value;
  };
  const ageOf = (stream: string) => {
    const { metadata: view } = world.cluster.node(1).cluster;
    return view.effectiveArguments(view.queue('/', stream)!.uid)!['x-max-age'];
  };

  test('change later, and return to those of Kafka', async () => {
    const client = world.connect();
    await make(client, 'changing', { configs: [{ name: 'retention.ms', value: '3600000' }] });
    expect([await shown(client, 'changing'), ageOf('changing-0')]).toEqual(['3600000', '3600s']);
    expect(await alter(client, 'changing', 'retention.ms', '60000')).toBe(0);
    expect([await shown(client, 'changing'), ageOf('changing-0')]).toEqual(['60000', '60s']);
    expect(await alter(client, 'changing', 'cleanup.policy', 'compact')).toBe(0);
    expect(ageOf('changing-0')).toBeUndefined();
    expect(await alter(client, 'changing', 'cleanup.policy', null)).toBe(0);
    expect(await alter(client, 'changing', 'retention.ms', null)).toBe(0);
    expect([await shown(client, 'changing'), ageOf('changing-0')]).toEqual(['604800000', '604800s']);
  });

  test('are those of its declaration if a client of AMQP made it', async () => {
    const client = world.connect();
    const amqp = new BrokerClient(world.brokers[0]!, world.cluster);
    for (const [name, limits] of Object.entries({ endless: {}, brief: { 'x-max-age': '2h' } }))
      await amqp.declare(name, { arguments: { 'x-queue-type': 'stream', ...limits } });
    expect([await shown(client, 'endless'), await shown(client, 'brief')]).toEqual(['-1', '7200000']);
    for (const name of ['endless', 'brief']) expect(await alter(client, name, 'retention.bytes', '99')).toBe(0);
    expect([ageOf('endless'), ageOf('brief')]).toEqual([undefined, '2h']);
  });
});

describe('bad input', () => {
  const batch = writeBatch([record('x')], 0);
  const spoilt = (change: (bytes: Buffer) => void) => {
    const bytes = Buffer.from(batch);
    change(bytes);
    return withSum(bytes);
  };
  test.each([
    ['no records', null, ErrorCode.invalidRecord],
    ['a wrong checksum', Buffer.concat([batch.subarray(0, -1), Buffer.from('y')]), ErrorCode.corruptMessage],
    ['two batches', Buffer.concat([batch, batch]), ErrorCode.invalidRecord],
    ['a transaction without a producer', spoilt((bytes) => bytes.writeInt16BE(16, 21)), ErrorCode.invalidRecord],
    ['a marker', spoilt((bytes) => bytes.fill(0, 43, 57).writeInt16BE(48, 21)), ErrorCode.invalidRecord],
    [
      'a transaction without its id',
      spoilt((bytes) => bytes.fill(0, 43, 57).writeInt16BE(16, 21)),
      ErrorCode.transactionalIdAuthorizationFailed,
    ],
  ])('%s is refused by its number', async (_, bytes, error) => {
    const client = world.connect();
    await make(client, 'strict');
    expect(await send(client, 'strict', bytes)).toEqual([error, -1]);
    expect(await send(client, 'strict', batch, 7)).toEqual([ErrorCode.unknownTopicOrPartition, -1]);
    // A consumer of an earlier topic of this name must not wait for its old offset, whichever node it asks.
    const errors = await Promise.all(
      [1, 2, 3].map(async (node) => (await read(world.connect(node), 'strict', 5)).error),
    );
    expect(errors).toEqual(Array(3).fill(ErrorCode.offsetOutOfRange));
  });

  const handshake = requestOf(saslHandshake, 1, { mechanism: 'PLAIN' }, 1);
  test.each([
    ['HTTP', Buffer.from('GET / HTTP/1.1\r\nhost: x\r\n\r\n')],
    ['a request that is too long during the login', Buffer.concat([handshake, Buffer.from([0, 1, 0, 0])])],
    ['an unknown operation', Buffer.from([0, 0, 0, 10, 3, 0xe7, 0, 0, 0, 0, 0, 1, 0, 0])],
    ['half a request', Buffer.from([0, 0, 0, 9, 0, 3, 0, 0, 0, 0, 0, 1, 0])],
    ['a list that never ends', Buffer.from([0, 0, 0, 14, 0, 3, 0, 0, 0, 0, 0, 1, 0, 0, 0x7f, 0xff, 0xff, 0xff])],
  ])('%s ends the connection with a line in the log', async (_, bytes) => {
    const before = world.warnings.length;
    const client = world.connect();
    client.send(bytes);
    await client.ended;
    expect(world.warnings.slice(before)).toContainEqual(expect.stringContaining('disconnected a Kafka client'));
  });

  test('a wrong password is refused with 58, and a right one is welcome in its virtual host', async () => {
    const logIn = async (token: string, mechanism = 'PLAIN') => {
      const client = world.connect();
      const { errorCode } = (await client.ask(saslHandshake, 1, { mechanism }))!;
      if (errorCode !== 0) return errorCode;
      return (await client.ask(saslAuthenticate, 2, { authBytes: Buffer.from(token) }))!.errorCode;
    };
    expect(await logIn('\0guest\0guest')).toBe(0);
    expect(await logIn('\0guest\0wrong')).toBe(ErrorCode.saslAuthenticationFailed);
    expect(await logIn('\0elsewhere:guest\0guest')).toBe(ErrorCode.saslAuthenticationFailed);
    expect(await logIn('', 'GSSAPI')).toBe(ErrorCode.unsupportedSaslMechanism);
  });
});
