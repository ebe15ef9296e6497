// Which permission each operation of Kafka's clients takes: users with one permission each ask for all of them.

import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { TenantCommand } from '../../../../cluster/index.ts';
import { isInForce } from '../../../../cluster/index.ts';
import type { Logins } from '../../../../node/access/logins.ts';
import { BrokerError } from '../../../../node/base/errors.ts';
import { ErrorCode } from '../../../../node/doors/kafka/errors.ts';
import { metadata, saslAuthenticate, saslHandshake } from '../../../../node/doors/kafka/schemas/connecting.ts';
import {
  deleteGroups,
  heartbeat,
  joinGroup,
  listGroups,
  offsetCommit,
  offsetDelete,
  offsetFetch,
} from '../../../../node/doors/kafka/schemas/groups.ts';
import { deleteRecords, fetchRecords, listOffsets, produce } from '../../../../node/doors/kafka/schemas/records.ts';
import { alterPartitionReassignments, electLeaders } from '../../../../node/doors/kafka/schemas/replicas.ts';
import {
  createPartitions,
  createTopics,
  deleteTopics,
  describeConfigs,
  incrementalAlterConfigs,
} from '../../../../node/doors/kafka/schemas/topics.ts';
import { writeBatch } from '../../../../node/message/kafka-batch/batch.ts';
import { BrokerClient } from '../../../support/broker-client.ts';
import { type KafkaSpeaker, KafkaWorld, requestOf } from '../../../support/kafka-world.ts';

const users = ['nothing', 'configure', 'write', 'read'] as const;
let world: KafkaWorld;

/** Everybody's password is `x`. */
const logins: Logins = {
  login: (user, password, _remoteAddress, reply) => {
    const record = world.cluster.node(1).cluster.metadata.access.user(user);
    if (record !== undefined && password === 'x') reply({ ok: true, value: { user, uid: record.uid, tags: [] } });
    else reply({ ok: false, error: new BrokerError('login-refused', 'wrong') });
  },
};
const change = (command: TenantCommand) =>
  new Promise((resolve) => world.cluster.node(1).cluster.changeMetadata(command, resolve));

async function logIn(user: string): Promise<KafkaSpeaker> {
  const client = world.connect();
  expect((await client.ask(saslHandshake, 1, { mechanism: 'PLAIN' }))!.errorCode).toBe(0);
  expect((await client.ask(saslAuthenticate, 2, { authBytes: Buffer.from(`\0${user}\0x`) }))!.errorCode).toBe(0);
  return client;
}

const make = async (client: KafkaSpeaker, name: string) => {
  const topic = { name, numPartitions: 1, replicationFactor: -1, assignments: [], configs: [] };
  return (await client.ask(createTopics, 7, { topics: [topic], timeoutMs: 0, validateOnly: false }))!.topics[0]!
    .errorCode;
};

beforeAll(async () => {
  world = await KafkaWorld.start(1, 3, { connectionsMax: 200 }, logins);
  await vi.waitFor(() =>
    expect(isInForce('tenants', world.cluster.node(1).cluster.metadata.machineVersion)).toBe(true),
  );
  for (const name of [...users, 'all']) {
    await change({ kind: 'setUser', name, tags: [] });
    const none = { configure: '', write: '', read: '' };
    const given = name === 'all' ? { configure: '.*', write: '.*', read: '.*' } : { ...none, [name]: '^t(-[01])?$' };
    await change({ kind: 'setPermission', user: name, vhost: '/', ...none, ...given } as TenantCommand);
  }
  expect(await make(await logIn('all'), 't')).toBe(0);
}, 60_000);
afterAll(() => world.close());

async function send(client: KafkaSpeaker, name: string, count: number): Promise<number> {
  const records = writeBatch(new Array(count).fill({ time: 0, key: null, value: null, headers: [] }), 0);
  const topicData = [{ name, partitionData: [{ index: 0, records }] }];
  const answer = await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 0, topicData });
  return answer!.responses[0]!.partitionResponses[0]!.errorCode;
}
async function fetchFrom(client: KafkaSpeaker, name: string, partition = 0, waitMilliseconds = 0, id?: string) {
  const place = {
    partition,
    fetchOffset: 0,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    logStartOffset: -1,
    partitionMaxBytes: 100,
  };
  const common = {
    replicaId: -1,
    maxBytes: 100,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    forgottenTopicsData: [],
    rackId: '',
  };
  const topics = [{ topic: name, topicId: id, partitions: [place] }];
  const answer = await client.ask(fetchRecords, id === undefined ? 12 : 13, {
    ...common,
    maxWaitMs: waitMilliseconds,
    minBytes: 1,
    topics,
  });
  return answer!.responses[0]!.partitions[0]!;
}

const asks = {
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: true,
};
const idOf = async (name: string) =>
  (await (await logIn('all')).ask(metadata, 12, { ...asks, topics: [{ name }] }))!.topics[0]!.topicId;

const asked: Readonly<Record<string, readonly [allowed: string, (client: KafkaSpeaker) => Promise<number>]>> = {
  Produce: ['write', (client) => send(client, 't', 1)],
  Fetch: ['read', async (client) => (await fetchFrom(client, 't')).errorCode],
  'Fetch by id': ['read', async (client) => (await fetchFrom(client, '', 0, 0, await idOf('t'))).errorCode],
  'Metadata by id': [
    'configure,write,read',
    async (client) => {
      const answer = await client.ask(metadata, 12, { ...asks, topics: [{ name: null, topicId: await idOf('t') }] });
      const { errorCode, name } = answer!.topics[0]!;
      expect(name).toBe(errorCode === 0 ? 't' : null);
      return errorCode;
    },
  ],
  Metadata: [
    'configure,write,read',
    async (client) => {
      const common = {
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      };
      const named = await client.ask(metadata, 9, { ...common, topics: [{ name: 't' }] });
      const all = await client.ask(metadata, 9, { ...common, topics: null });
      const { errorCode } = named!.topics[0]!;
      // A list has only what its reader may see.
      expect(all!.topics.length).toBe(errorCode === 0 ? 1 : 0);
      return errorCode;
    },
  ],
  ListOffsets: [
    'configure,write,read',
    async (client) => {
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }] }];
      const answer = await client.ask(listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics });
      return answer!.topics[0]!.partitions[0]!.errorCode;
    },
  ],
  DescribeConfigs: [
    'configure,write,read',
    async (client) => {
      const resources = [{ resourceType: 2, resourceName: 't', configurationKeys: null }];
      const answer = await client.ask(describeConfigs, 4, {
        resources,
        includeSynonyms: false,
        includeDocumentation: false,
      });
      return answer!.results[0]!.errorCode;
    },
  ],
  IncrementalAlterConfigs: [
    'configure',
    async (client) => {
      const resources = [
        { resourceType: 2, resourceName: 't', configs: [{ name: 'segment.ms', configOperation: 0, value: '1' }] },
      ];
      return (await client.ask(incrementalAlterConfigs, 1, { resources, validateOnly: false }))!.responses[0]!
        .errorCode;
    },
  ],
  CreatePartitions: [
    'configure',
    async (client) => {
      const topics = [{ name: 't', count: 2, assignments: null }];
      return (await client.ask(createPartitions, 3, { topics, timeoutMs: 0, validateOnly: true }))!.results[0]!
        .errorCode;
    },
  ],
  DeleteRecords: [
    'configure',
    async (client) => {
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 0 }] }];
      return (await client.ask(deleteRecords, 2, { topics, timeoutMs: 0 }))!.topics[0]!.partitions[0]!.errorCode;
    },
  ],
  DeleteTopics: [
    '',
    async (client) =>
      (await client.ask(deleteTopics, 5, { topics: [], topicNames: ['other'], timeoutMs: 0 }))!.responses[0]!.errorCode,
  ],
  CreateTopics: ['', (client) => make(client, 'other')],
  OffsetCommit: [
    'read',
    async (client) => {
      const topics = [
        {
          name: 't',
          partitions: [{ partitionIndex: 0, committedOffset: 0, committedLeaderEpoch: -1, committedMetadata: null }],
        },
      ];
      const member = { generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 };
      return (await client.ask(offsetCommit, 8, { groupId: 't', ...member, topics }))!.topics[0]!.partitions[0]!
        .errorCode;
    },
  ],
  OffsetFetch: [
    'read',
    async (client) =>
      (await client.ask(offsetFetch, 7, { groupId: 't', topics: null, groups: [], requireStable: false }))!.errorCode,
  ],
  OffsetDelete: [
    'read',
    async (client) => {
      const { errorCode } = (await client.ask(offsetDelete, 0, {
        groupId: 't',
        topics: [{ name: 't', partitions: [0] }],
      }))!;
      return errorCode === ErrorCode.groupIdNotFound ? 0 : errorCode;
    },
  ],
  ElectLeaders: [
    'configure,write,read',
    async (client) => {
      const topics = [{ topic: 't', partitions: [0] }];
      const { errorCode } = (await client.ask(electLeaders, 2, {
        electionType: 0,
        topicPartitions: topics,
        timeoutMs: 0,
      }))!.replicaElectionResults[0]!.partitionResult[0]!;
      return errorCode === ErrorCode.electionNotNeeded ? 0 : errorCode;
    },
  ],
  AlterPartitionReassignments: [
    'configure,write,read',
    async (client) => {
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: null }] }];
      const answer = await client.ask(alterPartitionReassignments, 1, {
        timeoutMs: 0,
        allowReplicationFactorChange: true,
        topics,
      });
      const { errorCode } = answer!.responses[0]!.partitions[0]!;
      return errorCode === ErrorCode.noReassignmentInProgress ? 0 : errorCode;
    },
  ],
  Heartbeat: [
    'read',
    async (client) => {
      const { errorCode } = (await client.ask(heartbeat, 4, {
        groupId: 't',
        generationId: 0,
        memberId: 'x',
        groupInstanceId: null,
      }))!;
      return errorCode === ErrorCode.unknownMemberId ? 0 : errorCode;
    },
  ],
  JoinGroup: [
    'read',
    async (client) => {
      const wishes = {
        sessionTimeoutMs: 6_000,
        rebalanceTimeoutMs: 6_000,
        protocolType: 'x',
        protocols: [],
        groupInstanceId: null,
        reason: null,
      };
      const { errorCode } = (await client.ask(joinGroup, 7, { groupId: 't', ...wishes, memberId: 'x' }))!;
      return errorCode === ErrorCode.inconsistentGroupProtocol ? 0 : errorCode;
    },
  ],
};
const refusals: readonly number[] = [ErrorCode.topicAuthorizationFailed, ErrorCode.groupAuthorizationFailed];

test.each(Object.entries(asked))('%s', async (_, [allowed, ask]) => {
  const welcome: string[] = [];
  for (const user of users) {
    const client = await logIn(user);
    world.audit.length = 0;
    const error = await ask(client);
    const noted = world.audit.filter(({ event }) => event === 'refused').map((entry) => entry.user);
    expect(noted, `the audit log for ${user}`).toEqual(error === 0 ? [] : expect.arrayContaining([user]));
    expect([0, ...refusals], `error ${error} for ${user}`).toContain(error);
    if (error === 0) welcome.push(user);
  }
  expect(welcome.join()).toBe(allowed);
});

test('a user who may not delete a topic cannot do so by its id, and learns its name only with a right on it', async () => {
  const request = { topics: [{ name: null, topicId: await idOf('t') }], topicNames: [], timeoutMs: 0 };
  const remove = async (user: string) => (await (await logIn(user)).ask(deleteTopics, 6, request))!.responses[0];
  expect(await remove('read')).toMatchObject({ errorCode: 29, name: 't' });
  expect(await remove('nothing')).toMatchObject({ errorCode: 29, name: null, errorMessage: null });
});

test('the id of a topic is unknown in another virtual host', async () => {
  await change({ kind: 'setVhost', name: 'other' });
  await change({ kind: 'setPermission', user: 'all', vhost: 'other', configure: '.*', write: '.*', read: '.*' });
  const client = await logIn('other:all');
  expect(await make(client, 't')).toBe(0);
  expect((await fetchFrom(client, '', 0, 0, await idOf('t'))).errorCode).toBe(ErrorCode.unknownTopicId);
});

test("the authorized operations of a topic are the user's rights", async () => {
  const bitsOf = async (user: string) => {
    const { topicAuthorizedOperations } = (await (
      await logIn(user)
    ).ask(metadata, 9, { ...asks, topics: [{ name: 't' }] }))!.topics[0]!;
    return Array.from({ length: 32 }, (_, bit) => bit).filter((bit) => (topicAuthorizedOperations >> bit) & 1);
  };
  expect([await bitsOf('read'), await bitsOf('write'), await bitsOf('configure')]).toEqual([
    [3, 8, 10],
    [4, 8, 10],
    [5, 6, 7, 8, 10, 11],
  ]);
});

async function addUser(name: string, pattern: string): Promise<KafkaSpeaker> {
  await change({ kind: 'setUser', name, tags: [] });
  await change({ kind: 'setPermission', user: name, vhost: '/', configure: pattern, write: '.*', read: pattern });
  return logIn(name);
}

test('a foreign stream that is bound as a partition can be neither read nor changed', async () => {
  const other = new BrokerClient(world.brokers[0]!, world.cluster);
  await other.declare('app-payroll', { arguments: { 'x-queue-type': 'stream' } });
  const client = await addUser('app', '^app(-[0-9]+)?$');
  expect(await make(client, 'app')).toBe(0);
  const binding = { source: 'app', destination: { kind: 'queue', name: 'app-payroll' }, routingKey: '1' } as const;
  await other.ask<void>((reply) =>
    other.channel.bind({ ...binding, arguments: { 'x-stream-partition-order': 1 } }, reply),
  );
  const topics = [{ name: 'app', partitions: [{ partitionIndex: 1, offset: -1 }] }];
  const resources = [
    { resourceType: 2, resourceName: 'app', configs: [{ name: 'retention.ms', configOperation: 0, value: '1' }] },
  ];
  expect([
    (await fetchFrom(client, 'app', 1)).errorCode,
    (await client.ask(deleteRecords, 2, { topics, timeoutMs: 0 }))!.topics[0]!.partitions[0]!.errorCode,
    (await client.ask(incrementalAlterConfigs, 1, { resources, validateOnly: false }))!.responses[0]!.errorCode,
  ]).toEqual(new Array(3).fill(ErrorCode.topicAuthorizationFailed));
});

test('a Fetch that waits gets no record once the right is withdrawn', async () => {
  const [client, writer] = [await addUser('news', '^news'), await logIn('all')];
  expect(await make(client, 'news')).toBe(0);
  const waits = vi.spyOn(world.cluster.node(1).cluster, 'awaitStream');
  const fetched = fetchFrom(client, 'news', 0, 30_000);
  await vi.waitFor(() => expect(waits).toHaveBeenCalled(), 10_000);
  await change({ kind: 'setPermission', user: 'news', vhost: '/', configure: '', write: '', read: '' });
  expect(await send(writer, 'news', 1)).toBe(0);
  const { errorCode, records } = await fetched;
  expect([errorCode, Buffer.concat([records ?? []].flat()).length]).toEqual([ErrorCode.topicAuthorizationFailed, 0]);
});

test('lists leave out what the user may not see, without a line in the audit log; a deleted group has one', async () => {
  const [owner, stranger] = [await addUser('lists', '^lists'), await logIn('nothing')];
  expect(await make(owner, 'lists')).toBe(0);
  const topics = [
    {
      name: 'lists',
      partitions: [{ partitionIndex: 0, committedOffset: 0, committedLeaderEpoch: -1, committedMetadata: null }],
    },
  ];
  await owner.ask(offsetCommit, 8, {
    groupId: 'lists',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1,
    topics,
  });
  world.audit.length = 0;
  const common = {
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };
  expect((await stranger.ask(metadata, 9, { ...common, topics: null }))!.topics).toEqual([]);
  expect((await stranger.ask(listGroups, 4, { statesFilter: [], typesFilter: [] }))!.groups).toEqual([]);
  await owner.ask(deleteGroups, 2, { groupsNames: ['lists'] });
  expect(world.audit).toMatchObject([{ event: 'deleteGroup', user: 'lists', object: 'lists', result: 'ok' }]);
});

test('a limit of messages also holds for a producer that connects anew for each batch', async () => {
  expect(await make(await addUser('rated', '^rated'), 'rated')).toBe(0);
  await change({ kind: 'setUserLimit', user: 'rated', name: 'max-messages-per-second', value: 100 });
  const began = world.cluster.clock.now();
  for (let batch = 0; batch < 5; batch++) {
    const client = await logIn('rated');
    expect(await send(client, 'rated', 100)).toBe(0);
    client.end();
  }
  // The first two batches take what was saved up, and make the first debt.
  expect(world.cluster.clock.now() - began).toBeGreaterThanOrEqual(3_000);

  // A producer without acknowledgements leaves at once. Its batches wait for the limit, and are not dropped.
  const records = writeBatch(Array(50).fill({ time: 0, key: null, value: null, headers: [] }), 0);
  const topicData = [{ name: 'rated', partitionData: [{ index: 0, records }] }];
  const reader = await logIn('all');
  for (let connection = 0; connection < 4; connection++) {
    const hasty = await logIn('rated');
    for (const number of [1, 2])
      hasty.send(requestOf(produce, 9, { transactionalId: null, acks: 0, timeoutMs: 0, topicData }, number));
    hasty.end();
  }
  await expect.poll(async () => (await fetchFrom(reader, 'rated')).highWatermark, { timeout: 20_000 }).toBe(900);
  // The allowance also grows between the two parts, so the time counts from the first message.
  expect(world.cluster.clock.now() - began).toBeGreaterThanOrEqual(7_000);
});
