// Two coordinators of one consumer group, where the commands of the earlier one come late.

import { expect, it } from 'vitest';
import { nextVersion, ResultCode } from '../../../../../cluster/index.ts';
import { ConsumerGroups } from '../../../../../cluster/machine/streams/consumer-groups.ts';
import { since } from '../../../../../cluster/machine/versions.ts';
import type { GroupOutcome, GroupSlot, GroupStore } from '../../../../../node/broker/consumer-groups/api.ts';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import type { ClassicGroup } from '../../../../../node/doors/kafka/groups/classic-group.ts';
import type { ConsumerGroup } from '../../../../../node/doors/kafka/groups/consumer/group.ts';
import { Coordinator, type Found } from '../../../../../node/doors/kafka/groups/coordinator.ts';
import { unexpected } from '../../../../support/bulkhead.ts';
import { groupLimits } from '../../../../support/kafka-world.ts';
import { createMemoryClock } from '../../../../support/memory-clock.ts';

const slot: GroupSlot = { vhost: '/', stream: 3, group: 2 };
const stream = 7;

/** A coordinator in a term of its own. `deliver` applies what it has sent, in order. */
function coordinatorOf(groups: ConsumerGroups, term: number) {
  const sent: (() => void)[] = [];
  const store: GroupStore = {
    node: 1,
    keepsDetails: true,
    rowsProblem: null,
    serve() {},
    askOffsets() {},
    knownSlotOf: () => null,
    slotOf: (_vhost, _name, done) => done(slot),
    slots: () => [slot],
    coordinatorOf: () => 1,
    termOf: () => term,
    groupsOf: () => groups,
    nextVersion: (version) => nextVersion(version, term, since.groupRows),
    whenUpToDate: (_slot, done) => done(true),
    now: () => 0,
    change(_slot, command, done: (outcome: GroupOutcome) => void) {
      sent.push(() => done(groups.apply(command, 0, since.groupRows) === ResultCode.ok ? 'stored' : 'outdated'));
    },
  };
  const limits = groupLimits;
  const coordinator = new Coordinator({
    store,
    clock: createMemoryClock(),
    limits,
    unique: () => '',
    failed: unexpected,
  });
  return {
    coordinator,
    store,
    find: async () => (await coordinator.find('/', 'g')) as Found,
    deliver() {
      for (const apply of sent.splice(0)) apply();
    },
  };
}

it('deleted offsets are not brought back by a commit that an earlier coordinator has sent', async () => {
  const groups = new ConsumerGroups();
  const [first, second] = [coordinatorOf(groups, 4), coordinatorOf(groups, 5)];
  void first.coordinator.commit(await first.find(), 'g', [[stream, 5, '']]);
  first.deliver();
  expect(groups.get('g')!.offsets.get(stream)).toEqual({ offset: 5, note: '', epoch: -1 });
  const late = first.coordinator.commit(await first.find(), 'g', [[stream, 6, '']]);
  const dropped = second.coordinator.drop(await second.find(), 'g', [stream]);
  second.deliver();
  expect(await dropped).toBe('stored');
  first.deliver();
  expect(await late).toBe('outdated');
  expect(groups.get('g')!.offsets.size).toBe(0);
});

it('offsets are not deleted by what an earlier coordinator has sent', async () => {
  const groups = new ConsumerGroups();
  const [first, second] = [coordinatorOf(groups, 4), coordinatorOf(groups, 5)];
  void first.coordinator.commit(await first.find(), 'g', [[stream, 5, '']]);
  first.deliver();
  const late = [[stream], null].map(async (streams) => first.coordinator.drop(await first.find(), 'g', streams));
  await first.find();
  void second.coordinator.commit(await second.find(), 'g', [[stream, 9, '']]);
  second.deliver();
  first.deliver();
  expect(await Promise.all(late)).toEqual(['outdated', 'outdated']);
  expect(groups.get('g')!.offsets.get(stream)).toEqual({ offset: 9, note: '', epoch: -1 });
});

it('a coordinator whose replica moves away while it catches up sends the client on, and tells no empty offsets', async () => {
  const { coordinator, store } = coordinatorOf(new ConsumerGroups(), 4);
  store.whenUpToDate = (_slot, done) => {
    Object.assign(store, { termOf: () => 0, groupsOf: () => undefined });
    done(true);
  };
  expect(await coordinator.find('/', 'g', { isFresh: true })).toBe(ErrorCode.notCoordinator);
});

it('a coordinator that deletes offsets during a rebalance stores no member without an assignment', async () => {
  const groups = new ConsumerGroups();
  const [first, second] = [coordinatorOf(groups, 4), coordinatorOf(groups, 5)];
  void first.coordinator.commit(await first.find(), 'g', [[stream, 5, '']]);
  first.deliver();
  const found = await second.find();
  const times = { sessionMilliseconds: 10_000, rebalanceMilliseconds: 10_000 };
  const wishes = { protocolType: 'consumer', protocols: [{ name: 'range', metadata: Buffer.alloc(6) }] };
  const names = { member: '', instance: null, clientId: 'c', host: '/h' };
  (found.group as ClassicGroup).join({ ...names, ...times, ...wishes, learnsId: false }, () => {});
  const dropped = second.coordinator.drop(found, 'g', [stream]);
  second.deliver();
  expect([found.group.phase, await dropped, groups.get('g')!.members]).toEqual(['CompletingRebalance', 'stored', null]);
});

it('a coordinator gives other nodes no offsets whose notes exceed the limit of a commit', async () => {
  const { coordinator, find, deliver } = coordinatorOf(new ConsumerGroups(), 4);
  const told: unknown[] = [];
  for (const uid of [1, 2]) {
    void coordinator.commit(await find(), 'g', [[uid, 5, 'n'.repeat(600_000)]]);
    deliver();
    told.push(await new Promise((resolve) => coordinator.readOffsets('/', 'g', resolve)));
  }
  expect(told).toEqual([expect.any(Map), 'ask-coordinator']);
});

/** Sends a heartbeat of the consumer protocol. `told` resolves once its save is delivered. */
async function beat({ coordinator }: ReturnType<typeof coordinatorOf>, member: string, epoch = 0) {
  const { group } = (await coordinator.find('/', 'g', { joins: 'consumer' })) as Found;
  const wish = { user: 'guest', names: ['t'], pattern: '' };
  const profile = {
    member,
    instance: null,
    rack: null,
    clientId: '',
    host: '',
    assignor: null,
    rebalanceMilliseconds: 1,
  };
  const lookup = { wish, version: '', topics: [[1, 't', 1]] } as const;
  return { told: (group as ConsumerGroup).heartbeat({ ...profile, ...wish, epoch, owned: new Set() }, lookup) };
}

it('a group that is loaded again saves no member on top of rows that were still on their way', async () => {
  const groups = new ConsumerGroups();
  const node = coordinatorOf(groups, 4);
  await beat(node, 'a');
  node.coordinator.reload('/', 'g');
  await beat(node, 'b');
  const { told } = await beat(node, 'c');
  node.deliver();
  expect([await told, groups.get('g')!.rows!.has('mc')]).toMatchObject([{ error: ErrorCode.notCoordinator }, false]);
});

it('no coordinator answers a member from a group that another one has changed', async () => {
  const groups = new ConsumerGroups();
  const [first, second] = [coordinatorOf(groups, 4), coordinatorOf(groups, 5)];
  const ask = async (...asked: Parameters<typeof beat>) => {
    const { told } = await beat(...asked);
    asked[0].deliver();
    return told;
  };
  await ask(first, 'a');
  await second.find();
  await ask(first, 'b');
  expect(await ask(second, 'a', 2)).toMatchObject({ error: ErrorCode.notCoordinator });
  expect(await ask(second, 'a', 2)).toMatchObject({ epoch: 4 });
  expect(await ask(first, 'a', 4)).toMatchObject({ error: ErrorCode.notCoordinator });
});
