// Requests for what Warren lacks get an answer, and their connection stays.

import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ErrorCode } from '../../../../node/doors/kafka/errors.ts';
import { createAcls, deleteAcls } from '../../../../node/doors/kafka/schemas/acls.ts';
import { refusedByName, refusedWhole } from '../../../../node/doors/kafka/schemas/foreign.ts';
import * as lacking from '../../../../node/doors/kafka/schemas/lacking.ts';
import {
  alterPartitionReassignments,
  electLeaders,
  listPartitionReassignments,
} from '../../../../node/doors/kafka/schemas/replicas.ts';
import { createTopics, describeAcls } from '../../../../node/doors/kafka/schemas/topics.ts';
import { type KafkaSpeaker, KafkaWorld } from '../../../support/kafka-world.ts';

let world: KafkaWorld;
let client: KafkaSpeaker;
beforeAll(async () => {
  world = await KafkaWorld.start(1, 1);
  client = world.connect();
  const topics = [{ name: 't', numPartitions: 2, replicationFactor: -1, assignments: [], configs: [] }];
  const create = () => client.ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false });
  await vi.waitUntil(async () => (await create())!.topics[0]!.errorCode === ErrorCode.none, 20_000);
}, 60_000);
afterAll(() => world.close());

const errorsOf = (topics: readonly { readonly partitions: readonly { readonly errorCode: number }[] }[]) =>
  topics.map(({ partitions }) => partitions.map(({ errorCode }) => errorCode));

test.each([1, 2, 3])('each ACL is refused with 54 in version %i, and the text names the command', async (version) => {
  const rule = { operation: 3, permissionType: 3 };
  const acl = { resourceType: 2, resourceName: 't', resourcePatternType: 3, principal: 'User:ann', host: '*', ...rule };
  const filter = {
    ...{ resourceTypeFilter: 2, resourceNameFilter: 't', patternTypeFilter: 3 },
    ...{ principalFilter: 'User:ann', hostFilter: '*', ...rule },
  };
  const refusal = { errorCode: 54, errorMessage: expect.stringContaining('warren users') };
  expect(await client.ask(describeAcls, version, filter)).toMatchObject(refusal);
  expect((await client.ask(createAcls, version, { creations: [acl, acl] }))!.results).toEqual([refusal, refusal]);
  const filters = [{ ...filter, resourceNameFilter: null }];
  expect((await client.ask(deleteAcls, version, { filters }))!.filterResults).toEqual([
    { ...refusal, matchingAcls: [] },
  ]);
});

test('no reassignment is listed, begun or cancelled', async () => {
  const listed = await client.ask(listPartitionReassignments, 0, { timeoutMs: 0, topics: null });
  expect(listed).toMatchObject({ errorCode: 0, topics: [] });
  const partitions = [[2], null, [2]].map((replicas, partition) => ({ partitionIndex: partition, replicas }));
  const topics = ['t', 'unknown'].map((name) => ({ name, partitions }));
  const altered = await client.ask(alterPartitionReassignments, 1, {
    timeoutMs: 0,
    allowReplicationFactorChange: false,
    topics,
  });
  expect(altered).toMatchObject({ errorCode: 0, allowReplicationFactorChange: false });
  expect(errorsOf(altered!.responses)).toEqual([
    [39, 85, 3],
    [3, 3, 3],
  ]);
});

test('no partition needs an election', async () => {
  const topics = ['t', 'unknown'].map((name) => ({ topic: name, partitions: [1, -1] }));
  const elected = await client.ask(electLeaders, 2, { electionType: 0, topicPartitions: topics, timeoutMs: 0 });
  expect(
    errorsOf(elected!.replicaElectionResults.map(({ partitionResult }) => ({ partitions: partitionResult }))),
  ).toEqual([
    [84, 3],
    [3, 3],
  ]);
  expect(await client.ask(electLeaders, 1, { electionType: 1, topicPartitions: null, timeoutMs: 0 })).toMatchObject({
    errorCode: 0,
    replicaElectionResults: [],
  });
});

test('other operations that are not announced are refused with 35', async () => {
  const topics = [{ topic: 't', partitions: [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch: 0 }] }];
  const epochs = await client.ask(lacking.offsetForLeaderEpoch, 4, { replicaId: -1, topics });
  expect(errorsOf(epochs!.topics)).toEqual([[35]]);
  for (const api of Object.values(refusedWhole))
    expect(await client.ask(api, api.versions[1], null)).toMatchObject({ errorCode: 35 });
  for (const api of Object.values(refusedByName))
    expect((await client.ask(api, api.versions[1], ['a']))![api.list]).toMatchObject([
      { [api.nameField]: 'a', errorCode: 35 },
    ]);
});
