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
  const topics = [{ name: 't', partitions: 2, replicas: -1, assignments: [], settings: [] }];
  const create = () => client.ask(createTopics, 7, { topics, timeout: 0, isTrial: false });
  await vi.waitUntil(async () => (await create())!.topics[0]!.error === ErrorCode.none, 20_000);
}, 60_000);
afterAll(() => world.close());

const errorsOf = (answer: { readonly topics: readonly { partitions: readonly { error: number }[] }[] } | null) =>
  answer!.topics.map(({ partitions }) => partitions.map(({ error }) => error));

test.each([1, 2, 3])('each ACL is refused with 54 in version %i, and the text names the command', async (version) => {
  const acl = { kind: 2, name: 't', pattern: 3, principal: 'User:ann', host: '*', operation: 3, permission: 3 };
  const refusal = { error: 54, message: expect.stringContaining('warren users') };
  expect(await client.ask(describeAcls, version, acl)).toMatchObject(refusal);
  expect((await client.ask(createAcls, version, { acls: [acl, acl] }))!.results).toEqual([refusal, refusal]);
  const filters = [{ ...acl, name: null }];
  expect((await client.ask(deleteAcls, version, { filters }))!.results).toEqual([{ ...refusal, deleted: [] }]);
});

test('no reassignment is listed, begun or cancelled', async () => {
  const listed = await client.ask(listPartitionReassignments, 0, { timeout: 0, topics: null });
  expect(listed).toMatchObject({ error: 0, topics: [] });
  const partitions = [[2], null, [2]].map((replicas, partition) => ({ partition, replicas }));
  const topics = ['t', 'unknown'].map((name) => ({ name, partitions }));
  const altered = await client.ask(alterPartitionReassignments, 1, { timeout: 0, mayChangeCount: false, topics });
  expect(altered).toMatchObject({ error: 0, mayChangeCount: false });
  expect(errorsOf(altered)).toEqual([
    [39, 85, 3],
    [3, 3, 3],
  ]);
});

test('no partition needs an election', async () => {
  const topics = ['t', 'unknown'].map((name) => ({ name, partitions: [1, -1] }));
  expect(errorsOf(await client.ask(electLeaders, 2, { kind: 0, topics, timeout: 0 }))).toEqual([
    [84, 3],
    [3, 3],
  ]);
  expect(await client.ask(electLeaders, 1, { kind: 1, topics: null, timeout: 0 })).toMatchObject({
    error: 0,
    topics: [],
  });
});

test.each([0, 3])('the steps of a transaction are refused with 53 in version %i', async (version) => {
  const producer = { transactionalId: 'x', producer: 1n, epoch: 0 };
  const added = await client.ask(lacking.addPartitionsToTxn, version, {
    ...producer,
    topics: [{ name: 't', partitions: [0, 1] }],
  });
  const topics = [{ name: 't', partitions: [{ partition: 0, offset: 1, epoch: -1, note: null }] }];
  const member = { group: 'g', generation: -1, member: '', instance: null };
  const committed = await client.ask(lacking.txnOffsetCommit, version, { ...producer, ...member, topics });
  expect([errorsOf(added), errorsOf(committed)]).toEqual([[[53, 53]], [[53]]]);
  for (const api of [lacking.addOffsetsToTxn, lacking.endTxn])
    expect(await client.ask(api, version, null)).toMatchObject({ error: 53 });
});

test('other operations that are not announced are refused with 35', async () => {
  const topics = [{ name: 't', partitions: [{ partition: 0, current: -1, epoch: 0 }] }];
  expect(errorsOf(await client.ask(lacking.offsetForLeaderEpoch, 4, { replica: -1, topics }))).toEqual([[35]]);
  for (const api of Object.values(refusedWhole))
    expect(await client.ask(api, api.versions[1], null)).toMatchObject({ error: 35 });
  for (const api of Object.values(refusedByName))
    expect((await client.ask(api, api.versions[1], ['a']))!.rows).toMatchObject([{ name: 'a', error: 35 }]);
});
