// Groups with the consumer protocol (KIP-848), through the door of a cluster in memory.

import { RE2JS } from 're2js';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { metadataVersions, shardVersions, since } from '../../../../../cluster/machine/versions.ts';
import { createGrant } from '../../../../../node/access/tokens/scopes.ts';
import { ownGroup } from '../../../../../node/broker/consumer-groups/lags.ts';
import { KafkaConnection } from '../../../../../node/doors/kafka/connection.ts';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import { apiVersions } from '../../../../../node/doors/kafka/schemas/connecting.ts';
import {
  consumerGroupDescribe,
  consumerGroupHeartbeat,
} from '../../../../../node/doors/kafka/schemas/consumer-groups.ts';
import {
  deleteGroups,
  heartbeat,
  joinGroup,
  leaveGroup,
  listGroups,
  syncGroup,
} from '../../../../../node/doors/kafka/schemas/groups.ts';
import { createPartitions, deleteTopics } from '../../../../../node/doors/kafka/schemas/topics.ts';
import type { Settings } from '../../../../../node/settings/index.ts';
import type { Terms } from '../../../../support/door-world.ts';
import { GroupMember, type Heartbeat } from '../../../../support/group-member.ts';
import { kafkaIn } from '../../../../support/kafka-doors.ts';
import { RedisWorld } from '../../../../support/redis-world.ts';

const { none, unknownMemberId, staleMemberEpoch, fencedMemberEpoch, coordinatorLoadInProgress } = ErrorCode;
const all = [0, 1, 2, 3, 4, 5];

async function begin(settings: Partial<Settings> = {}, terms: Terms = { nodes: 1 }) {
  const world = await RedisWorld.start(terms);
  await world.run(1_000);
  const kafka = await kafkaIn(world, { 'kafka.group.session.milliseconds': 9_000, ...settings });
  await kafka.makeTopic('t', 6);
  await kafka.coordinatorOf('g');
  await world.run(2_000);
  const node = await kafka.coordinatorOf('g');
  const tool = kafka.connect(node);
  const member = (memberId: string, more: Partial<Heartbeat> = {}, user?: string) =>
    new GroupMember(kafka.connect(node, user), { groupId: 'g', memberId, subscribedTopicNames: ['t'], ...more });
  const described = async (speaker = tool) =>
    (await speaker.ask(consumerGroupDescribe, 1, { groupIds: ['g'], includeAuthorizedOperations: false }))!.groups[0]!;
  const rows = () => {
    const store = world.brokers[node]!.consumerGroups;
    return store.groupsOf(store.knownSlotOf('/', 'g')!)!.get('g')!.rows!;
  };
  return { world, kafka, node, tool, member, described, rows };
}

/** Returns the partitions of each. No partition may be with two of them at any time. */
async function settle(...members: GroupMember[]): Promise<number[][]> {
  for (let round = 0; round < 4; round++)
    for (const member of members) {
      expect(await member.beat()).toMatchObject({ errorCode: none });
      const held = members.flatMap(({ assignment }) =>
        assignment.flatMap(({ topicId, partitions }) => partitions.map((number) => `${topicId} ${number}`)),
      );
      expect(new Set(held).size).toBe(held.length);
    }
  return members.map(({ partitions }) => partitions);
}

describe('a member', () => {
  test('gets a partition only after its owner has given it up', async () => {
    const { world, member, described } = await begin();
    const [a, b] = [member('a'), member('b')];
    expect(await settle(a)).toEqual([all]);
    const { epoch, assignment } = a;
    await b.beat();
    await a.beat();
    await a.beat({ topicPartitions: null });
    await a.beat({ topicPartitions: assignment });
    expect(await b.beat()).toMatchObject({ heartbeatIntervalMs: 1_000, assignment: null });
    expect([a.epoch, a.partitions, b.partitions]).toEqual([epoch, [0, 1, 2], []]);
    expect([await a.commit('t', 5, 1), (await described()).groupState]).toEqual([none, 'Reconciling']);
    await a.beat({ topicPartitions: a.assignment });
    expect(await b.beat()).toMatchObject({ heartbeatIntervalMs: 3_000, memberEpoch: a.epoch });
    expect((await ownGroup(world.brokers[1]!, '/', 'g'))!.live).toMatchObject({
      state: 'Stable',
      members: [{ id: 'a' }, { id: 'b', host: '127.0.0.1', partitions: [3, 4, 5].map((number) => ['t', number]) }],
    });
  });

  test('that comes or goes moves only its own partitions, and leaves no row', async () => {
    const { member, rows } = await begin();
    const [a, b, c] = [member('a'), member('b'), member('c')];
    await settle(a, b);
    expect(await settle(c, a, b)).toEqual([
      [2, 5],
      [0, 1],
      [3, 4],
    ]);
    expect(rows().size).toBe(4);
    await a.beat({ memberEpoch: -1 });
    expect(await settle(b, c)).toEqual([
      [0, 3, 4],
      [1, 2, 5],
    ]);
    for (const one of [b, c]) await one.beat({ memberEpoch: -1 });
    expect(rows().size).toBe(0);
  });

  test('loses its partitions when it is silent, or too slow to give some up', async () => {
    const { world, member } = await begin();
    const [a, b, c] = [member('a'), member('b', { rebalanceTimeoutMs: 2_000 }), member('c')];
    await settle(a, b);
    await world.run(8_000);
    expect(await settle(b)).toEqual([[3, 4, 5]]);
    await world.run(2_000);
    expect([await settle(b), await a.commit('t', 0, 1)]).toEqual([[all], unknownMemberId]);
    await c.beat();
    await b.beat();
    await world.run(1_500);
    expect((await b.beat({ topicPartitions: null })).errorCode).toBe(none);
    await world.run(1_000);
    expect([await settle(c), (await b.beat()).errorCode]).toEqual([[all], unknownMemberId]);
  });

  test('continues after several lost answers, but not with an epoch or partitions of others', async () => {
    const { member } = await begin();
    const [a, b, c] = [member('a'), member('b'), member('c')];
    await settle(a, b, c);
    await b.beat({ memberEpoch: -1 });
    await a.send();
    for (const wrong of [{ memberEpoch: a.epoch - 1 }, { memberEpoch: a.epoch + 9 }, { topicPartitions: c.assignment }])
      expect((await a.send(wrong)).errorCode).toBe(fencedMemberEpoch);
    await c.beat({ memberEpoch: -1 });
    await a.send();
    expect(await settle(a)).toEqual([all]);
  });

  test('commits in an earlier epoch only for partitions that it has held ever since', async () => {
    const { kafka, member } = await begin();
    const [z, a] = [member('z', { serverAssignor: 'range' }), member('a')];
    await settle(z);
    const { epoch } = z;
    const producer = kafka.producer('id', 2);
    await producer.init(60_000);
    const transact = (generationIdOrMemberEpoch: number, memberId = 'z') =>
      producer.sendOffset('g', 't', 1, { generationIdOrMemberEpoch, memberId, groupInstanceId: null });
    const commits = async () => [
      await z.commit('t', 5, 1, epoch),
      await z.commit('t', 0, 1, epoch),
      await transact(epoch),
    ];
    expect(await commits()).toEqual([none, none, none]);
    await settle(a, z);
    expect(await commits()).toEqual([none, staleMemberEpoch, ErrorCode.illegalGeneration]);
    await a.beat({ memberEpoch: -1 });
    expect(await settle(z)).toEqual([all]);
    expect(await commits()).toEqual([none, staleMemberEpoch, ErrorCode.illegalGeneration]);
    expect([await transact(z.epoch), await transact(-1, '')]).toEqual([none, none]);
    expect([await z.commit('t', 5, 1, z.epoch + 1), await member('').commit('t', 0, 1, -1)]).toEqual([
      staleMemberEpoch,
      unknownMemberId,
    ]);
  });

  test('that is static keeps its partitions over a restart, until a tool removes it', async () => {
    const { member, tool, rows } = await begin();
    const [first, second] = ['a', 'z'].map((id) => member(id, { instanceId: 'i' })) as [GroupMember, GroupMember];
    const other = member('b');
    const [shares, { epoch }] = [await settle(first, other), other];
    expect((await second.beat()).errorCode).toBe(ErrorCode.unreleasedInstanceId);
    await first.send({ memberEpoch: -2 });
    expect([await settle(other), await first.commit('t', 0, 1)]).toEqual([[shares[1]], staleMemberEpoch]);
    expect([await settle(second, other), other.epoch, rows().size]).toEqual([shares, epoch, 3]);
    expect((await first.beat()).errorCode).toBe(ErrorCode.fencedInstanceId);
    await tool.ask(leaveGroup, 5, {
      groupId: 'g',
      memberId: '',
      members: [{ memberId: '', groupInstanceId: 'i', reason: null }],
    });
    expect(await settle(other)).toEqual([all]);
  });
});

describe('a subscription', () => {
  test.each([{ subscribedTopicNames: ['ab'] }, { subscribedTopicNames: [], subscribedTopicRegex: 'a.|x' }])(
    'follows a topic that is made, grows and is deleted: %j',
    async (wish) => {
      const { world, kafka, tool, member } = await begin();
      const a = member('a', wish);
      const later = () => world.run(1_000).then(() => settle(a));
      await kafka.makeTopic('abc');
      expect(await later()).toEqual([[]]);
      await kafka.makeTopic('ab', 2);
      expect(await later()).toEqual([[0, 1]]);
      await tool.ask(createPartitions, 3, {
        topics: [{ name: 'ab', count: 3, assignments: null }],
        timeoutMs: 0,
        validateOnly: false,
      });
      expect(await later()).toEqual([[0, 1, 2]]);
      await tool.ask(deleteTopics, 5, { topics: [], topicNames: ['ab'], timeoutMs: 0 });
      expect(await later()).toEqual([[]]);
      await a.beat({ subscribedTopicNames: ['t'] });
      expect(await later()).toEqual([all]);
    },
  );

  test('is not shared by tokens of one user with other scopes', async () => {
    const { world, kafka, member } = await begin();
    await kafka.makeTopic('u');
    const members: GroupMember[] = [];
    for (const topic of ['t', 'u']) {
      world.grant = createGrant(['read:*/g', `read:*/${topic}`], Number.MAX_SAFE_INTEGER);
      members.push(member(topic, { subscribedTopicNames: [], subscribedTopicRegex: '.*' }, 'token'));
      await settle(...members);
    }
    expect(await settle(...members)).toEqual([all, [0]]);
  });

  test('keeps its topics when a new one exceeds a limit, and the log says so', async () => {
    const { world, kafka, member } = await begin({ 'kafka.group.partitions.max': 6 });
    const a = member('a', { subscribedTopicRegex: 't.*' });
    await settle(a);
    await kafka.makeTopic('t2');
    await world.run(1_000);
    expect([await settle(a), world.warnings]).toEqual([[all], [expect.stringContaining('kafka.group.partitions.max')]]);
    await world.run(1_000);
    expect((await settle(a, member('b', { subscribedTopicRegex: 't.*' }))).flat()).toEqual(all);
  });

  test('whose lookup is cut off by a stop of the node gets an error that clients retry', async () => {
    const { member } = await begin();
    const stopping = vi.spyOn(KafkaConnection.prototype, 'onGone').mockImplementation((task) => {
      task();
      return () => {};
    });
    onTestFinished(() => stopping.mockRestore());
    expect((await member('a').beat()).errorCode).toBe(ErrorCode.notCoordinator);
  });

  test('with a slow pattern leaves other clients a turn, and other groups go before the further members', async () => {
    const { world, member } = await begin();
    const { clock } = world.cluster;
    const members = [...'ggggh'].map((groupId, at) => member(`m${at}`, { groupId, subscribedTopicRegex: groupId }));
    await world.run();
    const [now, order] = [clock.now.bind(clock), [] as string[]];
    vi.spyOn(clock, 'now').mockImplementation(() => now() + 20 * order.length);
    const slow = vi.spyOn(RE2JS, 'compile').mockImplementation((pattern) => {
      order.push(pattern);
      clock.nextTurn(() => order.push('.'));
      throw new Error('invalid');
    });
    onTestFinished(() => slow.mockRestore());
    await Promise.all(members.map((one) => one.send()));
    expect(order.join('')).toMatch(/^(g\.){1,2}h\.g\.g/);
  });

  test('has only the topics that the user of its member may see', async () => {
    const { world, kafka, member, described } = await begin();
    await kafka.makeTopic('own');
    await world.change({ kind: 'setUser', name: 'ann', tags: [] });
    const allow = (read: string) =>
      world.change({ kind: 'setPermission', user: 'ann', vhost: '/', configure: '', write: '', read });
    await allow('^(g|own.*)$');
    expect((await member('a', { groupId: 'other' }, 'ann').beat()).errorCode).toBe(ErrorCode.groupAuthorizationFailed);
    expect((await member('a', {}, 'ann').beat()).errorCode).toBe(ErrorCode.topicAuthorizationFailed);
    const any = { subscribedTopicNames: [], subscribedTopicRegex: '.*' };
    const [ann, guest] = [member('a', any, 'ann'), member('b', any)];
    expect(await settle(guest, ann)).toEqual([all, [0]]);
    expect(await described(ann.speaker)).toMatchObject({ errorCode: ErrorCode.topicAuthorizationFailed, members: [] });
    await allow('^g$');
    await world.run(1_000);
    expect(await settle(ann, guest)).toEqual([[], [...all, 0]]);
  });
});

test('bad heartbeats get an error that names the way out, and change nothing', async () => {
  const limits = { 'kafka.group.members.max': 2, 'kafka.group.partitions.max': 6, 'kafka.group.bytes.max': 65_536 };
  const { kafka, member, described } = await begin(limits);
  await kafka.makeTopic('more');
  await settle(member('a'));
  const before = await described();
  const long = [1, 2, 3].map((number) => `${number}`.repeat(30_000));
  for (const [terms, errorCode, text] of [
    [{ groupId: '' }, 42, 'group.id'],
    [{ memberId: '' }, 42, 'member id'],
    [{ memberId: 'a', instanceId: 'i' }, 42, 'cannot change'],
    [{ memberEpoch: -3 }, 42, 'epoch -3'],
    [{ memberEpoch: -2 }, 42, 'group.instance.id'],
    [{ memberEpoch: 2 }, 25, 'rejoin the group'],
    [{ rebalanceTimeoutMs: -1 }, 42, 'timeout'],
    [{ topicPartitions: null }, 42, 'empty partition list'],
    [{ subscribedTopicNames: null }, 42, 'topics or a pattern'],
    [{ serverAssignor: 'sticky' }, 112, 'uniform or range'],
    [{ subscribedTopicRegex: '(?!a)' }, 128, 'RE2'],
    [{ subscribedTopicRegex: '(.?){1000}(.?){1000}' }, 128, 'kafka.group.pattern.size.max'],
    [{ subscribedTopicNames: ['more'] }, 81, 'kafka.group.partitions.max'],
    [{ subscribedTopicNames: long }, 81, 'kafka.group.bytes.max'],
  ] as const)
    expect(await member('b').beat(terms)).toMatchObject({ errorCode, errorMessage: expect.stringContaining(text) });
  expect(await described()).toEqual(before);
  await member('b').beat();
  expect((await member('c').beat()).errorMessage).toContain('kafka.group.members.max');
});

test('the groups of a node have a common limit, and get room when members leave', async () => {
  const { member } = await begin({ 'kafka.groups.bytes.max': 65_536 });
  const members = ['g', 'h', 'i'].map((groupId) =>
    member('a', { groupId, subscribedTopicNames: ['x'.repeat(30_000)] }),
  );
  await settle(...members.slice(0, 2));
  expect(await members[2]!.beat()).toMatchObject({
    errorCode: coordinatorLoadInProgress,
    errorMessage: expect.stringContaining('kafka.groups.bytes.max'),
  });
  await members[0]!.beat({ memberEpoch: -1 });
  await settle(...members.slice(1));
});

test('another coordinator moves nothing in a group that the assignor could make more even', async () => {
  const { world, kafka, node, member } = await begin({}, { nodes: 3 });
  for (const [name, count] of Object.entries({ a: 97, b: 80, c: 2, d: 98, e: 60 })) await kafka.makeTopic(name, count);
  const members = ['bd', 'ade', 'ace'].map((names, at) => member(`m${at}`, { subscribedTopicNames: [...names] }));
  for (const count of [1, 2]) await settle(...members.slice(0, count));
  const before = await settle(...members);
  world.kill(node);
  await world.run(8_000);
  const next = await kafka.coordinatorOf('g', (node % 3) + 1);
  for (const one of members) one.speaker = kafka.connect(next);
  expect(await settle(...members)).toEqual(before);
});

test('a group changes its protocol once it is empty, and the others wait until then', async () => {
  const { world, tool, member, described } = await begin();
  const protocols = [{ name: 'range', metadata: Buffer.alloc(6) }];
  const names = { groupId: 'g', memberId: '', groupInstanceId: null, reason: null };
  const join = async () =>
    (await tool.ask(joinGroup, 3, {
      ...names,
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 30_000,
      protocolType: 'consumer',
      protocols,
    }))!;
  const listed = async (type: string) =>
    (await tool.ask(listGroups, 5, { statesFilter: [], typesFilter: [type] }))!.groups;
  const [a, { memberId }] = [member('a'), await join()];
  expect([await settle(a), await a.commit('t', 0, 1), (await described()).errorCode]).toEqual([
    [[]],
    unknownMemberId,
    69,
  ]);
  expect(world.warnings.at(-1)).toContain('group.protocol=classic');
  // Java 3.9 keeps the id that it gets while it stands by.
  const idOfNext = async () =>
    (await tool.ask(consumerGroupHeartbeat, 0, { ...a.terms, memberId: '', topicPartitions: [] }))!.memberId;
  expect(await idOfNext()).not.toBe(await idOfNext());
  await tool.ask(leaveGroup, 2, { groupId: 'g', memberId, members: [] });
  expect([(await a.beat()).errorCode, await settle(a)]).toEqual([fencedMemberEpoch, [all]]);
  const standby = { ...names, ...(await join()), assignments: [] };
  expect(await tool.ask(syncGroup, 3, standby)).toMatchObject({ errorCode: none, assignment: Buffer.alloc(10) });
  expect((await tool.ask(heartbeat, 3, standby))!.errorCode).toBe(none);
  expect((await tool.ask(deleteGroups, 2, { groupsNames: ['g'] }))!.results[0]!.errorCode).toBe(
    ErrorCode.nonEmptyGroup,
  );
  await a.beat({ memberEpoch: -1 });
  await world.run(1_000);
  expect((await tool.ask(heartbeat, 3, standby))!.errorCode).toBe(unknownMemberId);
  expect(await member('').commit('t', 0, 1, -1)).toBe(none);
  await world.run(1_000);
  expect([await listed('classic'), await listed('Consumer')]).toMatchObject([[], [{ groupState: 'Empty' }]]);
  expect([(await join()).errorCode, await listed('consumer')]).toEqual([none, []]);
});

test.each(['at rest', 'in a hand-over'])('another coordinator continues %s', async (when) => {
  const { world, kafka, node, member } = await begin({}, { nodes: 3 });
  const [a, b] = [member('a'), member('b')];
  for (const one of [a, b, a]) await one.beat();
  if (when === 'at rest') await settle(a, b);
  const { epoch, partitions } = b;
  world.kill(node);
  await world.run(12_000);
  const next = await kafka.coordinatorOf('g', (node % 3) + 1);
  for (const one of [a, b]) one.speaker = kafka.connect(next);
  expect([await settle(b), await a.commit('t', 0, 1)]).toEqual([[partitions], none]);
  expect(await settle(a, b)).toEqual([
    [0, 1, 2],
    [3, 4, 5],
  ]);
  if (when === 'at rest') expect(b.epoch).toBe(epoch);
});

test('before the upgrade is finished the protocol is not announced, and a heartbeat is told to wait', async () => {
  const older = since.groupRows - 1;
  const versions = { shard: shardVersions.slice(0, older), metadata: metadataVersions.slice(0, older) };
  const { tool, member } = await begin({}, { nodes: 1, versions });
  const { apiKeys } = (await tool.ask(apiVersions, 4, { clientSoftwareName: 'a', clientSoftwareVersion: '1' }))!;
  expect(apiKeys.filter(({ apiKey }) => [8, 9, 68, 69].includes(apiKey)).map((one) => one.maxVersion)).toEqual([8, 8]);
  expect(await member('a').beat()).toMatchObject({
    errorCode: coordinatorLoadInProgress,
    errorMessage: expect.stringContaining('every node runs this release'),
  });
});
