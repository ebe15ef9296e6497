// Consumer groups: one group with a clock that the test turns, and groups on whole nodes whose coordinator dies.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RequestClient } from '../../../../../node/broker/client.ts';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import type { Join, Joined, SavedGroup, Synced } from '../../../../../node/doors/kafka/groups/api.ts';
import { ClassicGroup } from '../../../../../node/doors/kafka/groups/classic-group.ts';
import { findCoordinator } from '../../../../../node/doors/kafka/schemas/connecting.ts';
import {
  deleteGroups,
  heartbeat,
  joinGroup,
  listGroups,
  offsetCommit,
  offsetFetch,
  syncGroup,
} from '../../../../../node/doors/kafka/schemas/groups.ts';
import { createTopics } from '../../../../../node/doors/kafka/schemas/topics.ts';
import { assignmentOf, subscriptionOf } from '../../../../support/consumer-formats.ts';
import { groupLimits, type KafkaSpeaker, KafkaWorld } from '../../../../support/kafka-world.ts';

const {
  none,
  unknownMemberId,
  illegalGeneration,
  inconsistentGroupProtocol,
  invalidSessionTimeout,
  rebalanceInProgress,
  memberIdRequired,
  fencedInstanceId,
  groupMaxSizeReached,
  notCoordinator,
} = ErrorCode;

/** A group, and what it has stored. */
class Table {
  now = 1_000;
  group: ClassicGroup;
  stored: SavedGroup = { generation: 0, members: null, protocolType: '' };
  isCoordinator = true;
  readonly #delay: number;
  #ids = 0;

  constructor(delayMilliseconds = 0) {
    this.#delay = delayMilliseconds;
    this.group = this.#open();
  }
  #open(): ClassicGroup {
    const save = async (saved: SavedGroup) => {
      if (this.isCoordinator) this.stored = saved;
      return this.isCoordinator ? none : notCoordinator;
    };
    const limits = { ...groupLimits, membersMax: 4, delayMilliseconds: this.#delay };
    const context = { limits, save, now: () => this.now, newId: (client: string) => `${client}-${++this.#ids}` };
    return new ClassicGroup(context, this.stored);
  }

  /** Another node continues. */
  move(): void {
    this.group = this.#open();
  }

  pass(milliseconds: number): void {
    for (let left = milliseconds; left > 0; left -= 100) {
      this.now += 100;
      this.group.tick();
    }
  }

  join(member: string, given: Partial<Join> = {}): { answer: Joined | null } {
    const asked: { answer: Joined | null } = { answer: null };
    const request = {
      member,
      instance: null,
      clientId: 'c',
      host: '/h',
      sessionMilliseconds: 10_000,
      rebalanceMilliseconds: 5_000,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: Buffer.from('m') }],
      learnsId: false,
    };
    this.group.join({ ...request, ...given }, (answer) => {
      expect(asked.answer).toBeNull();
      asked.answer = answer;
    });
    return asked;
  }

  async sync(member: string, generation: number, assigned: Record<string, string> = {}): Promise<Synced> {
    const assignments = Object.entries(assigned).map(([name, text]) => ({
      member: name,
      assignment: Buffer.from(text),
    }));
    const request = { member, instance: null, generation, protocolType: null, protocol: null, assignments };
    return new Promise((resolve) => this.group.sync(request, resolve));
  }

  beat = (member: string, generation: number) => this.group.heartbeat({ member, instance: null }, generation);
}

/** A group of `c-1`, which leads, and `c-2`, in generation 2. */
async function pair(): Promise<Table> {
  const table = new Table();
  table.join('');
  const second = table.join('');
  const first = table.join('c-1');
  expect([first.answer?.generation, second.answer?.generation]).toEqual([2, 2]);
  const synced = table.sync('c-2', 2);
  await table.sync('c-1', 2, { 'c-1': 'a', 'c-2': 'b' });
  expect(`${(await synced).assignment}`).toBe('b');
  return table;
}

describe('a group', () => {
  it('begins when all have joined, and tells only its leader who is there', async () => {
    const table = new Table(1_000);
    const [a, b] = [table.join(''), table.join('', { protocols: [...protocols('sticky'), ...protocols('range')] })];
    table.pass(900);
    expect([a.answer, b.answer]).toEqual([null, null]);
    table.pass(200);
    expect(a.answer).toMatchObject({ error: none, generation: 1, protocol: 'range', leader: 'c-1', member: 'c-1' });
    expect(a.answer!.members.map(({ member }) => member)).toEqual(['c-1', 'c-2']);
    expect(b.answer).toMatchObject({ leader: 'c-1', member: 'c-2', members: [] });
    const waiting = table.sync('c-2', 1);
    expect((await table.sync('c-1', 1, { 'c-1': 'all' })).assignment.toString()).toBe('all');
    // A consumer without partitions gets an assignment all the same.
    expect((await waiting).assignment.length).toBe(10);
    expect([table.group.phase, table.beat('c-1', 1), table.beat('c-2', 1)]).toEqual(['Stable', none, none]);
  });

  it('divides anew when a member comes, leaves or is silent, and tells the others by their heartbeats', async () => {
    const table = await pair();
    const third = table.join('');
    expect([table.beat('c-1', 2), table.group.phase]).toEqual([rebalanceInProgress, 'PreparingRebalance']);
    expect((await table.sync('c-1', 2)).error).toBe(rebalanceInProgress);
    table.join('c-1');
    table.join('c-2');
    expect(third.answer).toMatchObject({ generation: 3, leader: 'c-1' });
    expect(table.group.leave({ member: 'c-3', instance: null })).toBe(none);
    expect(table.beat('c-2', 3)).toBe(rebalanceInProgress);
    table.join('c-1');
    // The second member sends heartbeats, but does not join in time.
    for (let second = 0; second < 6; second++) {
      table.beat('c-2', 3);
      table.pass(1_000);
    }
    expect([table.beat('c-2', 4), table.group.generation]).toEqual([unknownMemberId, 4]);
    table.pass(11_000);
    expect([table.group.phase, table.stored.members]).toEqual(['Empty', null]);
  });

  it('lets members commit as they let go of their partitions, but not before they have new ones', async () => {
    const table = await pair();
    const problem = (member: string, generation: number) =>
      table.group.commitProblem({ member, instance: null, generation, isTransactional: false });
    expect([problem('c-1', 2), problem('c-1', 1), problem('x', 2)]).toEqual([none, illegalGeneration, unknownMemberId]);
    expect(problem('', -1)).toBe(unknownMemberId);
    table.join('c-1');
    expect(problem('c-2', 2)).toBe(none);
    table.join('c-2');
    expect(problem('c-2', 3)).toBe(rebalanceInProgress);
    expect(
      new Table().group.commitProblem({ member: '', instance: null, generation: -1, isTransactional: false }),
    ).toBe(none);
  });

  it('refuses what does not fit', () => {
    const table = new Table();
    const errorOf = (member: string, given: Partial<Join>) => table.join(member, given).answer?.error;
    expect(errorOf('', { sessionMilliseconds: 5_999 })).toBe(invalidSessionTimeout);
    expect(errorOf('', { protocols: [] })).toBe(inconsistentGroupProtocol);
    expect(errorOf('x', {})).toBe(unknownMemberId);
    const required = table.join('', { learnsId: true }).answer!;
    expect(required.error).toBe(memberIdRequired);
    expect(errorOf(required.member, {})).toBe(none);
    expect(errorOf('', { protocolType: 'connect' })).toBe(inconsistentGroupProtocol);
    expect(errorOf('', { protocols: protocols('other') })).toBe(inconsistentGroupProtocol);
    for (let i = 0; i < 3; i++) table.join('');
    expect(errorOf('', {})).toBe(groupMaxSizeReached);
  });

  it('goes on without a leader that does not say who reads what', () => {
    const table = new Table();
    table.join('');
    table.pass(6_000);
    expect([table.group.phase, table.beat('c-1', 1)]).toEqual(['PreparingRebalance', rebalanceInProgress]);
  });
});

const protocols = (...names: readonly string[]) => names.map((name) => ({ name, metadata: Buffer.from(name) }));

describe('a static member', () => {
  it('is back without a new division, and its earlier process is fenced', async () => {
    const table = new Table();
    expect(table.join('', { instance: 'i' }).answer).toMatchObject({ member: 'i-1', generation: 1 });
    const named = { member: 'i-1', instance: 'i', generation: 1, protocolType: null, protocol: null };
    await new Promise((resolve) =>
      table.group.sync({ ...named, assignments: [{ member: 'i-1', assignment: Buffer.from('p') }] }, resolve),
    );
    const again = table.join('', { instance: 'i' });
    await Promise.resolve();
    // As a leader it would divide anew, so it must not find its own name.
    await expect.poll(() => again.answer).toMatchObject({ member: 'i-2', generation: 1, leader: 'i-1', members: [] });
    expect(table.group.heartbeat({ member: 'i-1', instance: 'i' }, 1)).toBe(fencedInstanceId);
    expect(table.group.heartbeat({ member: 'i-2', instance: 'i' }, 1)).toBe(none);
    expect(table.join('i-1', { instance: 'i' }).answer?.error).toBe(fencedInstanceId);
    expect(table.group.members()[0]!.assignment.toString()).toBe('p');
  });

  const offer = (topics: readonly string[], data: string, names = ['range', 'sticky']) =>
    names.map((name) => ({ name, metadata: subscriptionOf(topics, data) }));

  it.each([
    ['with other data and its topics in another order', offer(['u', 't'], 'new'), false, none],
    ['with other data at another coordinator', offer(['t', 'u'], 'new'), true, none],
    ['with other topics', offer(['t', 'v'], 'old'), false, rebalanceInProgress],
    ['with fewer topics', offer(['t'], 'old'), true, rebalanceInProgress],
    ['and changes the vote on the protocol', offer(['t', 'u'], 'old', ['sticky', 'range']), false, rebalanceInProgress],
  ])('that restarts %s rebalances the group only if the assignment no longer fits', async (_, again, moves, error) => {
    const table = new Table(100);
    table.join('', { instance: 'a', protocols: offer(['t', 'u'], 'old') });
    table.join('', { instance: 'b', protocols: offer(['t'], '', ['sticky', 'range']) });
    table.pass(100);
    await table.sync('a-1', 1);
    if (moves) table.move();
    table.join('', { instance: 'a', protocols: again });
    expect(table.beat('b-2', 1)).toBe(error);
  });
});

describe('another coordinator', () => {
  it('knows the members and what they read, and gives each a fresh session', async () => {
    const table = await pair();
    table.now += 60_000;
    table.move();
    expect([table.beat('c-1', 2), table.beat('c-2', 2)]).toEqual([none, none]);
    expect((await table.sync('c-2', 2)).assignment.toString()).toBe('b');
    table.pass(9_000);
    expect(table.group.phase).toBe('Stable');
    expect(table.join('c-2').answer?.error ?? none).toBe(none);
  });

  it('knows the topics of the members by their assignments, until they join again', async () => {
    const table = new Table();
    const join = (member: string, metadata: Buffer) => table.join(member, { protocols: [{ name: 'range', metadata }] });
    join('', subscriptionOf(['t', 'missing']));
    await table.sync('c-1', 1, { 'c-1': `${assignmentOf('t', 0)}` });
    expect(table.group.subscribedTopics()).toEqual(new Set(['t', 'missing']));
    table.move();
    expect(table.group.subscribedTopics()).toEqual(new Set(['t']));
    join('c-1', subscriptionOf(['u']));
    expect(table.group.subscribedTopics()).toEqual(new Set(['u']));
    for (const unreadable of [Buffer.from('x'), subscriptionOf(['u'], 'x'.repeat(1024 * 1024))]) {
      join('c-1', unreadable);
      expect(table.group.subscribedTopics()).toBeNull();
    }
  });

  it('knows the protocol type of a group whose members have left', () => {
    const table = new Table();
    table.join('');
    table.group.leave({ member: 'c-1', instance: null });
    table.move();
    expect(table.group).toMatchObject({ phase: 'Empty', protocolType: 'consumer', protocol: '' });
    expect(table.join('', { protocolType: 'connect' }).answer).toMatchObject({ error: none, protocolType: 'connect' });
  });

  it('is where members are sent, if this one finds out late', async () => {
    const table = new Table();
    table.join('');
    table.isCoordinator = false;
    expect((await table.sync('c-1', 1, { 'c-1': 'x' })).error).toBe(notCoordinator);
  });
});

describe('groups on three nodes', () => {
  let world: KafkaWorld;
  beforeAll(async () => {
    world = await KafkaWorld.start(3, 5);
  }, 60_000);
  afterAll(() => world.close());

  const coordinatorOf = async (client: KafkaSpeaker, group: string) =>
    (await client.ask(findCoordinator, 4, { key: '', keyType: 0, coordinatorKeys: [group] }))!.coordinators[0]!;
  const named = { groupId: 'g', groupInstanceId: null };
  const place = { partitionIndex: 0, committedOffset: 42, committedLeaderEpoch: -1, committedMetadata: 'here' };
  const topics = [{ name: 't', partitions: [place] }];

  it('need room for their streams in the virtual host, and say so', async () => {
    const client = world.connect();
    const limit = (value: number | null) =>
      new Promise((resolve) => {
        const command = { kind: 'setVhostLimit', vhost: '/', name: 'max-queues', value } as const;
        world.cluster.node(1).cluster.changeMetadata(command, resolve);
      });
    await limit(0);
    expect(await coordinatorOf(client, 'g')).toMatchObject({
      errorCode: ErrorCode.policyViolation,
      errorMessage: expect.stringContaining("raise the virtual host's max-queues limit"),
    });
    await limit(null);
    expect(await coordinatorOf(client, 'g')).toMatchObject({ errorCode: 0 });
  });

  it('are not deleted with a queue', async () => {
    expect((await coordinatorOf(world.connect(), 'g')).errorCode).toBe(0);
    const principal = { user: 'guest', uid: null, tags: [] };
    const info = { principal, vhost: '/', protocol: 'test', remoteAddress: 'here', clientProperties: {} };
    const operator = new RequestClient(world.brokers[0]!, info);
    const deleting = operator.ask((channel, reply) => channel.deleteQueue('amq.kafka.groups-0', false, false, reply));
    await expect(deleting).rejects.toThrow('stores Kafka consumer groups and cannot be deleted');
    await operator.close();
  });

  it('keep their members, generation and offsets when their coordinator dies', async () => {
    const first = world.connect();
    const topic = { name: 't', numPartitions: 1, replicationFactor: -1, assignments: [], configs: [] };
    await first.ask(createTopics, 7, { topics: [topic], timeoutMs: 0, validateOnly: false });
    const { nodeId, errorCode } = await coordinatorOf(first, 'g');
    expect(errorCode).toBe(0);
    const client = world.connect(nodeId);
    const other = world.connect((nodeId % 3) + 1);
    expect((await other.ask(heartbeat, 4, { ...named, generationId: 0, memberId: 'x' }))!.errorCode).toBe(
      notCoordinator,
    );
    const wishes = {
      reason: null,
      sessionTimeoutMs: 20_000,
      rebalanceTimeoutMs: 20_000,
      protocolType: 'consumer',
      protocols: protocols('range'),
    };
    const { memberId } = (await client.ask(joinGroup, 7, { ...named, ...wishes, memberId: '' }))!;
    const joined = (await client.ask(joinGroup, 7, { ...named, ...wishes, memberId }))!;
    expect(joined).toMatchObject({ errorCode: 0, leader: memberId });
    const { generationId } = joined;
    const assignments = [{ memberId, assignment: Buffer.from('mine') }];
    const sync = { ...named, generationId, memberId, protocolType: 'consumer', protocolName: 'range', assignments };
    expect((await client.ask(syncGroup, 5, sync))!.errorCode).toBe(0);
    const commit = { ...named, generationIdOrMemberEpoch: generationId, memberId, retentionTimeMs: -1, topics };
    expect((await client.ask(offsetCommit, 8, commit))!.topics[0]!.partitions[0]!.errorCode).toBe(0);

    world.cluster.kill(nodeId);
    const survivor = world.connect((nodeId % 3) + 1);
    await expect.poll(async () => (await coordinatorOf(survivor, 'g')).nodeId, { timeout: 20_000 }).not.toBe(nodeId);
    const next = world.connect((await coordinatorOf(survivor, 'g')).nodeId);
    expect((await next.ask(heartbeat, 4, { ...named, generationId, memberId }))!.errorCode).toBe(0);
    const again = await next.ask(syncGroup, 5, { ...sync, assignments: [] });
    expect(`${again!.assignment}`).toBe('mine');
    const asked = { groupId: 'g', topics: null, groups: [], requireStable: false };
    expect((await next.ask(offsetFetch, 7, asked))!.topics).toEqual([
      {
        name: 't',
        partitions: [
          { partitionIndex: 0, committedOffset: 42, committedLeaderEpoch: -1, metadata: 'here', errorCode: 0 },
        ],
      },
    ]);
    expect((await next.ask(listGroups, 4, { statesFilter: [], typesFilter: [] }))!.groups).toContainEqual({
      groupId: 'g',
      groupType: '',
      protocolType: 'consumer',
      groupState: 'Stable',
    });
    const removed = await next.ask(deleteGroups, 2, { groupsNames: ['g', 'unknown'] });
    expect(removed!.results[0]).toEqual({ groupId: 'g', errorCode: ErrorCode.nonEmptyGroup });
  }, 60_000);
});
