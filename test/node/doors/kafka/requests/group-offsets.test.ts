// Offsets and descriptions of consumer groups on whole nodes: what is kept, which node tells it, and what can be deleted.

import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { metadataVersions, shardVersions, since } from '../../../../../cluster/machine/versions.ts';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import { operationsUnknown } from '../../../../../node/doors/kafka/schemas/api.ts';
import { findCoordinator } from '../../../../../node/doors/kafka/schemas/connecting.ts';
import {
  describeGroups,
  joinGroup,
  leaveGroup,
  listGroups,
  offsetCommit,
  offsetDelete,
  offsetFetch,
  syncGroup,
} from '../../../../../node/doors/kafka/schemas/groups.ts';
import { createTopics } from '../../../../../node/doors/kafka/schemas/topics.ts';
import { subscriptionOf } from '../../../../support/consumer-formats.ts';
import { type KafkaSpeaker, KafkaWorld } from '../../../../support/kafka-world.ts';

const { none, unknownTopicOrPartition, notCoordinator } = ErrorCode;

async function start(...given: Parameters<typeof KafkaWorld.start>): Promise<KafkaWorld> {
  const started = await KafkaWorld.start(...given);
  const client = started.connect();
  for (const name of ['t', 'u']) {
    const topics = [{ name, numPartitions: 4, replicationFactor: -1, assignments: [], configs: [] }];
    const create = () => client.ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false });
    await vi.waitUntil(async () => (await create())!.topics[0]!.errorCode === none, 20_000);
  }
  await vi.waitUntil(() => started.brokers.every(({ topics }) => topics.find('/', 'u') !== undefined), 20_000);
  return started;
}

let world: KafkaWorld;
beforeAll(async () => {
  world = await start(3, 5);
}, 60_000);
afterAll(() => world.close());

const nodeOf = async (group: string, at = world) =>
  (await at.connect().ask(findCoordinator, 4, { key: '', keyType: 0, coordinatorKeys: [group] }))!.coordinators[0]!
    .nodeId;

/** Commits the first partitions of a topic, and returns their errors. */
async function commit(client: KafkaSpeaker, group: string, name: string, ...places: readonly [number, number][]) {
  const partitions = places.map(([offset, epoch], partition) => ({
    partitionIndex: partition,
    committedOffset: offset,
    committedLeaderEpoch: epoch,
    committedMetadata: null,
  }));
  const member = { generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 };
  const answer = await client.ask(offsetCommit, 8, { groupId: group, ...member, topics: [{ name, partitions }] });
  return answer!.topics[0]!.partitions.map(({ errorCode }) => errorCode);
}

/** All offsets of a group with their epochs, or the error. Undefined: the connection has ended. */
async function committed(client: KafkaSpeaker, group: string) {
  const answer = await client.ask(offsetFetch, 7, { groupId: group, topics: null, groups: [], requireStable: false });
  if (answer?.errorCode !== none) return answer?.errorCode;
  return answer.topics.flatMap(({ partitions }) =>
    partitions.map(({ committedOffset, committedLeaderEpoch }) => [committedOffset, committedLeaderEpoch]),
  );
}

/** Returns a function that leaves. */
async function enter(client: KafkaSpeaker, group: string, metadata: Buffer, protocolType = 'consumer') {
  const named = { groupId: group, groupInstanceId: 'i', protocolType };
  const wishes = {
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: 60_000,
    protocols: [{ name: 'range', metadata }],
    reason: null,
  };
  const { memberId, generationId } = (await client.ask(joinGroup, 7, { ...named, ...wishes, memberId: '' }))!;
  expect(generationId).toBe(1);
  await client.ask(syncGroup, 5, { ...named, memberId, generationId, protocolName: 'range', assignments: [] });
  return () =>
    client.ask(leaveGroup, 4, {
      groupId: group,
      memberId: '',
      members: [{ memberId, groupInstanceId: 'i', reason: null }],
    });
}

test('negative offsets and leader epochs are kept as they were committed', async () => {
  const client = world.connect(await nodeOf('signs'));
  const places: [number, number][] = [
    [-1, 3],
    [-2, -1],
    [-77, -5],
    [4, 7],
  ];
  expect(await commit(client, 'signs', 't', ...places)).toEqual([none, none, none, none]);
  expect(await commit(client, 'signs', 't', [-(2 ** 53), 0])).toEqual([ErrorCode.offsetOutOfRange]);
  expect(await committed(client, 'signs')).toEqual(places);
});

test('each node tells the offset that was confirmed last, also for many groups in one request', async () => {
  const groups = ['a', 'b', 'c', 'd'];
  const readers = [1, 2, 3].map((node) => world.connect(node));
  for (const group of groups) {
    const writer = world.connect(await nodeOf(group));
    for (let offset = 1; offset <= 3; offset++) {
      await commit(writer, group, 't', [offset, 0]);
      const told = await Promise.all(readers.map((reader) => committed(reader, group)));
      expect(told).toEqual(new Array(3).fill([[offset, 0]]));
    }
  }
  const asked = [...groups, 'unknown'].map((group) => ({
    ...{ groupId: group, memberId: null, memberEpoch: -1 },
    topics: [{ name: 't', partitionIndexes: [0] }],
  }));
  for (const reader of readers) {
    const answer = await reader.ask(offsetFetch, 8, { groupId: '', topics: null, groups: asked, requireStable: false });
    const told = answer!.groups.map(({ errorCode, topics }) => [errorCode, topics[0]!.partitions[0]!.committedOffset]);
    expect(told).toEqual([...new Array(4).fill([none, 3]), [none, -1]]);
  }
});

test('a group whose name does not fit into a question is told by its coordinator alone', async () => {
  const group = '\u0001'.repeat(30_000);
  const node = await nodeOf(group);
  expect(await committed(world.connect(node), group)).toEqual([]);
  expect(await committed(world.connect((node % 3) + 1), group)).toBe(notCoordinator);
});

test('a request for offsets waits for the next coordinator, and the former one tells no old offset', async () => {
  const other = await start(3, 6);
  onTestFinished(() => other.close());
  const former = await nodeOf('g', other);
  const rest = [1, 2, 3].filter((node) => node !== former);
  const [stale, ...clients] = [former, ...rest].map((node) => other.connect(node));
  await commit(stale!, 'g', 't', [1, 0]);
  for (const client of clients) await committed(client, 'g');
  for (const node of rest) other.cluster.network.partition(`n${former}`, `n${node}`, 'reset');
  expect(await Promise.all(clients.map((client) => committed(client, 'g')))).toEqual([[[1, 0]], [[1, 0]]]);
  const errors = await Promise.all(clients.map((client) => commit(client, 'g', 't', [2, 0])));
  expect(errors.flat().sort()).toEqual([none, notCoordinator]);
  const told = committed(stale!, 'g');
  await new Promise((resolve) => setTimeout(resolve, 100));
  other.cluster.network.heal();
  expect(await told).toEqual([[2, 0]]);
});

test('a request for offsets that no coordinator answers ends its connection, so that the client asks again', async () => {
  const other = await start(3, 7, { coordinatorMilliseconds: 300 });
  onTestFinished(() => other.close());
  await vi.waitUntil(async () => (await nodeOf('g', other)) > 0, 20_000);
  const survivor = ((await nodeOf('g', other)) % 3) + 1;
  const client = other.connect(survivor);
  expect(await committed(client, 'g')).toEqual([]);
  for (const node of [1, 2, 3]) if (node !== survivor) other.cluster.kill(node);
  expect(await committed(client, 'g')).toBeUndefined();
  expect(other.warnings.at(-1)).toContain('kafka.coordinator.milliseconds');
});

test('before machine version 14 nodes send nothing that earlier releases do not know', async () => {
  const count = since.groupDetails - 1;
  const versions = { shard: shardVersions.slice(0, count), metadata: metadataVersions.slice(0, count) };
  const older = await start(3, 8, {}, undefined, undefined, versions);
  onTestFinished(() => older.close());
  const node = await nodeOf('g', older);
  const client = older.connect(node);
  const changes = vi.spyOn(older.brokers[node - 1]!.consumerGroups, 'change');
  expect(await commit(client, 'g', 't', [-2, 0], [5, 3])).toEqual([unknownTopicOrPartition, none]);
  await (await enter(client, 'g', subscriptionOf(['t'])))();
  expect(await committed(client, 'g')).toEqual([[5, -1]]);
  expect(changes.mock.calls.map(([, command]) => 'protocolType' in command)).toEqual([false, false, false, false]);
  expect(await committed(older.connect((node % 3) + 1), 'g')).toBe(notCoordinator);
});

/** The error of the request, then those of the partitions 0 and 9 of each topic. */
async function remove(client: KafkaSpeaker, group: string, ...names: readonly string[]) {
  const topics = names.map((name) => ({ name, partitions: [0, 9] }));
  const answer = (await client.ask(offsetDelete, 0, { groupId: group, topics }))!;
  return [answer.errorCode, ...answer.topics.map(({ partitions }) => partitions.map(({ errorCode }) => errorCode))];
}

test('a live group forgets the offsets of the topics that it does not subscribe to', async () => {
  const client = world.connect(await nodeOf('live'));
  expect(await remove(client, 'live', 't')).toEqual([ErrorCode.groupIdNotFound]);
  await commit(client, 'live', 't', [1, 0]);
  await commit(client, 'live', 'u', [2, 0]);
  const leave = await enter(client, 'live', subscriptionOf(['t']));
  expect(await remove(client, 'live', 't', 'u', 'unknown')).toEqual([
    none,
    [ErrorCode.groupSubscribedToTopic, unknownTopicOrPartition],
    [none, unknownTopicOrPartition],
    [unknownTopicOrPartition, unknownTopicOrPartition],
  ]);
  expect(await committed(client, 'live')).toEqual([[1, 0]]);
  await leave();
  await remove(client, 'live', 't');
  expect(await committed(client, 'live')).toEqual([]);
});

test.each([
  ['consumer', [none, [ErrorCode.groupSubscribedToTopic, unknownTopicOrPartition]]],
  ['connect', [ErrorCode.nonEmptyGroup]],
])('a live group of type %s whose topics are not known keeps all its offsets', async (group, errors) => {
  const client = world.connect(await nodeOf(group));
  await commit(client, group, 't', [1, 0]);
  await enter(client, group, Buffer.from('x'), group);
  expect(await remove(client, group, 't')).toEqual(errors);
  expect(await committed(client, group)).toEqual([[1, 0]]);
});

test('an empty group keeps its protocol type, and is listed by its state in any case of letters', async () => {
  const group = 'left';
  const node = await nodeOf(group);
  const client = world.connect(node);
  await (await enter(client, group, subscriptionOf(['t'])))();
  await committed(client, group);
  // An empty group stays in memory for a tick.
  await new Promise((resolve) => setTimeout(resolve, 500));
  await commit(client, group, 't', [1, 0]);
  await new Promise((resolve) => setTimeout(resolve, 500));
  const listed = async (phase: string) =>
    (await client.ask(listGroups, 4, { statesFilter: [phase], typesFilter: [] }))!.groups.filter(
      (one) => one.groupId === group,
    );
  for (const phase of ['Empty', 'empty', ' EMPTY '])
    expect(await listed(phase)).toEqual([
      { groupId: group, protocolType: 'consumer', groupState: 'Empty', groupType: '' },
    ]);
  expect(await listed('stable')).toEqual([]);
});

test('a description names the operations READ, DELETE and DESCRIBE if the client asks for them', async () => {
  const client = world.connect(await nodeOf('any'));
  const operationsOf = async (asksOperations: boolean) =>
    (await client.ask(describeGroups, 5, { groups: ['any'], includeAuthorizedOperations: asksOperations }))!.groups[0]!
      .authorizedOperations;
  expect([await operationsOf(true), await operationsOf(false)]).toEqual([0b1_0100_1000, operationsUnknown]);
});
