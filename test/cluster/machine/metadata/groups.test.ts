// Groups that are made, sealed and dropped: their records in the metadata, and the plan that asks for them.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { planGroups } from '../../../../cluster/machine/metadata/group-plan.ts';
import { MemberRefusal } from '../../../../cluster/machine/metadata/refusals.ts';
import type { MetadataCommand } from '../../../../cluster/machine/metadata-types.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { since as features, metadataVersions } from '../../../../cluster/machine/versions.ts';
import { testSeed } from '../../../support/seed.ts';
import { randomFrom } from '../shard/random.ts';
import { everybody, placed, recordsOf, refusal, settle, vote } from './plan-support.ts';
import { Bench, declareQueue, formedOf, openNode } from './support.ts';

const { groups: since } = features;
const knows = { machineVersion: since };

/** A cluster of open nodes in which the version with groups is in force. */
function formed(nodes: number, shards = 3): Bench {
  const bench = new Bench(shards, { initial: formedOf(nodes), versions: metadataVersions });
  for (let node = 1; node <= nodes; node++) bench.run({ ...openNode(1, node), ...knows } as MetadataCommand);
  bench.version = since;
  bench.run({ kind: 'raiseVersion', version: since });
  return bench;
}

function add(bench: Bench, name: string): number {
  const address = { host: name, port: 1 };
  const [, node] = bench.run({ kind: 'joinNode', name, uuid: name, address, replaces: null })[0]!;
  bench.run({ ...openNode(1, node, name, name), ...knows } as MetadataCommand, { kind: 'memberJoined', node });
  return node;
}

const make = (bench: Bench, ...lines: number[][]): MetadataCommand => ({
  kind: 'makeGroups',
  after: bench.machine.lastGroup,
  groups: lines.map((voters) => ({ kind: 'queues', voters, leader: voters[0]! })),
});

describe('the first entry of the version', () => {
  it('gives each group a record with the leader that it preferred before', () => {
    const bench = new Bench(6, { initial: formedOf(3), versions: metadataVersions });
    for (let node = 1; node <= 3; node++) bench.run({ ...openNode(1, node), ...knows } as MetadataCommand);
    bench.version = 8;
    const before = [0, 1, 2, 3, 4, 5, 6].map((group) => bench.machine.replicas(group));
    expect(refusal(bench, make(bench, [1, 2, 3]))).toBe(0);
    bench.version = since;
    bench.run({ kind: 'raiseVersion', version: since });
    expect([0, 1, 2, 3, 4, 5, 6].map((group) => bench.machine.replicas(group))).toEqual(before);
    expect(recordsOf(bench).map(({ leader }) => leader)).toEqual(before.slice(1).map(([leader]) => leader));
    expect(planGroups(bench.machine, everybody(bench), 2), 'twelve shards would be enough for six nodes').toEqual([]);
  });
});

describe('a new group', () => {
  it('gets the next number, also after the last one was dropped', () => {
    const bench = formed(3);
    expect(bench.run(make(bench, [1, 2, 3], [1, 2, 3]))).toEqual([[ResultCode.ok, 4]]);
    const { version } = bench.machine.placement(5)!;
    expect(refusal(bench, { kind: 'dropGroup', group: 5, version: version - 1 })).toBe(MemberRefusal.otherState);
    expect(refusal(bench, { kind: 'dropGroup', group: 5, version })).toBeNull();
    expect(bench.machine.isDropped(5)).toBe(true);
    expect(bench.run(make(bench, [1, 2, 3]))).toEqual([[ResultCode.ok, 6]]);
  });

  it('is made once, even if the command is repeated', () => {
    const bench = formed(3);
    const command = make(bench, [1, 2, 3]);
    expect(refusal(bench, command)).toBeNull();
    expect(refusal(bench, command)).toBe(MemberRefusal.otherState);
    expect(bench.machine.lastGroup).toBe(4);
  });

  it('takes queues only once it has formed', () => {
    const bench = formed(3, 1);
    bench.run(make(bench, [1, 2, 3]));
    bench.run(declareQueue('a'));
    expect(bench.machine.queue('/', 'a')!.shard).toBe(1);
    expect(refusal(bench, placed(bench, 2))).toBeNull();
    bench.run(declareQueue('b'));
    expect(bench.machine.queue('/', 'b')!.shard).toBe(2);
  });

  it('knows which incarnations ended before', () => {
    const bench = formed(3);
    bench.run({ kind: 'fenceNode', node: 3, incarnation: 1 });
    bench.run(make(bench, [1, 2, 3]));
    expect(bench.machine.changes(4, 0, bench.index)).toEqual([
      { kind: 'fence', version: bench.index, node: 3, incarnation: 1 },
    ]);
  });

  it.each<[string, number[], string, number]>([
    ['an unknown kind', [1, 2, 3], 'other', MemberRefusal.unknownKind],
    ['a node that is none', [1, 2, 9], 'queues', MemberRefusal.badTarget],
    ['nodes out of order', [2, 1, 3], 'queues', MemberRefusal.badTarget],
    ['too many replicas', [1, 2, 3, 4, 5], 'queues', MemberRefusal.badTarget],
  ])('is refused with %s', (_, voters, kind, why) => {
    const bench = formed(5);
    const command = { ...make(bench, voters), groups: [{ kind, voters, leader: voters[0]! }] } as MetadataCommand;
    expect(refusal(bench, command)).toBe(why);
    expect(bench.machine.lastGroup).toBe(3);
  });
});

describe('a group that ends', () => {
  function withOneMore(): Bench {
    const bench = formed(3, 1);
    bench.run(make(bench, [1, 2, 3]));
    bench.run(placed(bench, 2));
    bench.run(declareQueue('a'), declareQueue('b'));
    expect(bench.machine.queuesIn(2)).toBe(1);
    return bench;
  }

  it('takes no queue after it was sealed, and again after it was unsealed', () => {
    const bench = withOneMore();
    expect(refusal(bench, { kind: 'sealGroup', group: 2 })).toBeNull();
    for (const name of 'cdef') bench.run(declareQueue(name, { near: [2] }));
    expect(bench.machine.queuesIn(2)).toBe(1);
    expect(refusal(bench, { kind: 'unsealGroup', group: 2 })).toBeNull();
    bench.run(declareQueue('g'));
    expect(bench.machine.queue('/', 'g')!.shard).toBe(2);
  });

  it('is closed only without queues, and dropped only after that', () => {
    const bench = withOneMore();
    const [uid] = Array.from(bench.machine.queues())
      .filter(({ shard }) => shard === 2)
      .map((queue) => queue.uid);
    const close: MetadataCommand = { kind: 'closeGroup', group: 2 };
    expect(refusal(bench, close)).toBe(MemberRefusal.otherState);
    bench.run({ kind: 'sealGroup', group: 2 });
    expect(refusal(bench, close)).toBe(MemberRefusal.notEmpty);
    bench.run({ kind: 'deleteQueue', uid: uid! });
    const drop = (): MetadataCommand => ({ kind: 'dropGroup', group: 2, version: bench.machine.placement(2)!.version });
    expect(refusal(bench, drop())).toBe(MemberRefusal.otherState);
    expect(refusal(bench, close)).toBeNull();
    expect(bench.machine.placement(2)!.version, 'leaders act by it').toBe(bench.index);
    expect(refusal(bench, { kind: 'unsealGroup', group: 2 })).toBe(MemberRefusal.otherState);
    expect(refusal(bench, drop())).toBeNull();
    expect(bench.machine.placement(2)).toBeUndefined();
    expect(bench.machine.status().rowsPerGroup.has(2)).toBe(false);
  });

  it('is never one of the first shards', () => {
    const bench = formed(3);
    expect(refusal(bench, { kind: 'sealGroup', group: 3 })).toBe(MemberRefusal.otherState);
    expect(refusal(bench, { kind: 'dropGroup', group: 3, version: 0 })).toBe(MemberRefusal.otherState);
  });
});

describe('the plan', () => {
  it('leaves three nodes with twelve shards as they are', () => {
    expect(planGroups(formed(3, 12).machine, everybody(formed(3, 12)), 2)).toEqual([]);
  });

  it('brings two shards for the seventh node, spreads all replicas, and removes them when the node leaves', () => {
    const bench = formed(6, 12);
    const seventh = add(bench, 'n7');
    settle(bench);
    expect(recordsOf(bench).map(({ group }) => group)).toEqual(Array.from({ length: 14 }, (_, i) => i + 1));
    expectEven(bench);
    bench.run({ kind: 'leaveNode', node: seventh });
    settle(bench);
    expect(recordsOf(bench)).toHaveLength(12);
    expect(refusal(bench, { kind: 'memberGone', node: seventh })).toBeNull();
    expectEven(bench);
  });

  it('moves several groups at once, one in and one out for each node', () => {
    const bench = formed(3, 12);
    add(bench, 'n4');
    add(bench, 'n5');
    const moves = planGroups(bench.machine, everybody(bench), 2).filter((command) => command.kind === 'place');
    expect(moves.length).toBeGreaterThan(1);
    const [taking, giving] = [new Set<number>(), new Set<number>()];
    for (const { group, target } of moves) {
      const { voters } = bench.machine.placement(group)!;
      for (const node of target.filter((one) => !voters.includes(one))) {
        expect(taking.has(node), `node ${node} gets one replica at a time`).toBe(false);
        taking.add(node);
      }
      for (const node of voters.filter((one) => !target.includes(one))) {
        expect(giving.has(node), `node ${node} gives one replica at a time`).toBe(false);
        giving.add(node);
      }
    }
    settle(bench);
    expectEven(bench);
  });

  it('drops a new group that cannot form, and makes another one', () => {
    const bench = formed(5, 3);
    bench.run(make(bench, [1, 2, 3]));
    const seen = { alive: new Set([1, 4, 5]), low: new Set<number>() };
    const commands = planGroups(bench.machine, seen, 0);
    expect(commands).toContainEqual({ kind: 'dropGroup', group: 4, version: bench.machine.placement(4)!.version });
  });

  it('makes no group with fewer copies while nodes are down or low on disk space', () => {
    const bench = formed(3, 1);
    const all = everybody(bench);
    const kinds = (seen: typeof all) => planGroups(bench.machine, seen, 2).map(({ kind }) => kind);
    expect(kinds(all)).toEqual(['makeGroups']);
    expect(kinds({ ...all, alive: new Set([1, 2]) })).toEqual([]);
    expect(kinds({ ...all, low: new Set([3]) })).toEqual([]);
  });

  it('ends after any change of nodes, with even replicas and leaders', () => {
    const random = randomFrom(testSeed);
    for (let round = 0; round < 10; round++) {
      const bench = formed(1 + random(5), 1 + random(12));
      // The original placement counts as even, though a node may have two replicas more than another.
      let isAsFormed = true;
      for (let step = 0; step < 8; step++) {
        const members = Array.from(bench.machine.members()).filter(({ state }) => state === 'member');
        if (random(2) === 0 && members.length < 7) {
          add(bench, `m${round}-${step}`);
          isAsFormed = false;
        } else {
          const { node } = members[random(members.length)]!;
          if (node !== 1 && refusal(bench, { kind: 'leaveNode', node }) === null) {
            settle(bench);
            expect(refusal(bench, { kind: 'memberGone', node }), `seed ${testSeed} round ${round}`).toBeNull();
            isAsFormed = false;
          }
        }
        for (let count = random(4); count > 0; count--) bench.run(declareQueue(`q${step}-${count}`));
        settle(bench);
        if (!isAsFormed) expectEven(bench);
        const copy = new Bench(bench.machine.firstShards, {
          initial: bench.machine.original,
          versions: metadataVersions,
        });
        const bytes = Buffer.concat(drain(bench.machine.snapshot()));
        copy.machine.restore(bytes);
        expect(copy.machine.stateHash()).toBe(bench.machine.stateHash());
        expect(Buffer.concat(drain(copy.machine.snapshot())).equals(bytes)).toBe(true);
        expect(recordsOf(copy)).toEqual(recordsOf(bench));
      }
    }
  });
});

describe('the voters of the metadata', () => {
  it('are all members of a small cluster, and seven of a large one', () => {
    const bench = formed(3);
    expect(vote(bench)).toEqual([1, 2, 3]);
    for (let i = 4; i <= 7; i++) add(bench, `n${i}`);
    expect(vote(bench)).toEqual([1, 2, 3, 4, 5, 6, 7]);
    for (let i = 8; i <= 30; i++) add(bench, `n${i}`);
    expect(vote(bench)).toHaveLength(7);
    expect(bench.machine.replicas(0)).toHaveLength(7);
    expect(vote(bench, 5), 'the setting was lowered').toHaveLength(5);
    expect(bench.machine.replicas(0)).toContain(1);
  });

  it('are replaced when they leave, and only then is a node gone', () => {
    const bench = formed(7);
    add(bench, 'n8');
    settle(bench);
    expect(refusal(bench, { kind: 'leaveNode', node: 2 })).toBeNull();
    for (const command of planGroups(bench.machine, everybody(bench), 2)) bench.run(command);
    expect(refusal(bench, { kind: 'memberGone', node: 2 })).toBe(MemberRefusal.hasReplicas);
    settle(bench);
    expect(refusal(bench, { kind: 'memberGone', node: 2 })).toBeNull();
    expect([...bench.machine.replicas(0)].sort()).toEqual([1, 3, 4, 5, 6, 7, 8]);
    expect(refusal(bench, { kind: 'metadataPlaced', voters: [1, 2, 3] })).toBe(MemberRefusal.badTarget);
  });

  it('decide alone whether a node may leave', () => {
    const bench = formed(7);
    for (let i = 8; i <= 20; i++) add(bench, `n${i}`);
    settle(bench);
    const learners = Array.from({ length: 13 }, (_, i) => i + 8);
    for (const node of learners.slice(1)) bench.run({ kind: 'fenceNode', node, incarnation: 1 });
    const empty = learners.find((node) => recordsOf(bench).every(({ voters }) => !voters.includes(node)));
    expect(empty, 'each holds a shard').toBeUndefined();
    // Most nodes are down, but the metadata works: a shard that does is moved off its node.
    const works = (node: number) =>
      recordsOf(bench).every(
        ({ voters }) => !voters.includes(node) || 2 * voters.filter((other) => other <= 8).length > voters.length,
      );
    for (const node of learners.slice(1))
      expect(refusal(bench, { kind: 'leaveNode', node }), `node ${node}`).toBe(
        works(node) ? null : MemberRefusal.shardDown,
      );
    for (const node of [2, 3, 4]) bench.run({ kind: 'fenceNode', node, incarnation: 1 });
    expect(refusal(bench, { kind: 'leaveNode', node: 5 })).toBe(MemberRefusal.tooFewUp);
  });

  it('are spread over zones', () => {
    const bench = formed(7);
    for (let i = 8; i <= 12; i++) add(bench, `n${i}`);
    vote(bench);
    // The first seven nodes are in one zone.
    for (let node = 1; node <= 12; node++)
      bench.run({
        kind: 'describeNode',
        node,
        incarnation: 1,
        described: { zone: node <= 7 ? 'a' : node <= 9 ? 'b' : 'c', processOf: node, doors: {} },
      });
    const voters = vote(bench);
    const inFirst = voters.filter((node) => node <= 7).length;
    expect([voters.length, inFirst]).toEqual([7, 3]);
  });
});

describe('zones', () => {
  const describeNode = (node: number, zone: string): MetadataCommand => ({
    kind: 'describeNode',
    node,
    incarnation: 1,
    described: { zone, processOf: node, doors: {} },
  });
  const zoneOf = (bench: Bench, node: number) => bench.machine.member(node)!.described?.zone ?? '';
  const zonesOf = (bench: Bench, nodes: readonly number[]) => new Set(nodes.map((node) => zoneOf(bench, node))).size;
  const expectSpread = (bench: Bench, zones: number) => {
    for (const { group, voters } of recordsOf(bench))
      expect(zonesOf(bench, voters), `group ${group} on ${voters}`).toBe(Math.min(voters.length, zones));
  };

  it('are told by an open process of the node, and are in the snapshot', () => {
    const bench = formed(3);
    expect(refusal(bench, describeNode(2, 'b'))).toBeNull();
    expect(refusal(bench, { ...describeNode(2, 'c'), incarnation: 9 } as MetadataCommand)).toBe(
      MemberRefusal.newerProcess,
    );
    expect(bench.machine.member(2)).toMatchObject({ described: { zone: 'b', processOf: 2 } });
    const copy = new Bench(3, { versions: metadataVersions });
    copy.machine.restore(Buffer.concat(drain(bench.machine.snapshot())));
    expect(copy.machine.member(2)).toEqual(bench.machine.member(2));
  });

  it('are each given a replica, once every node has one', () => {
    const bench = formed(6, 12);
    const zones = ['a', 'a', 'b', 'b', 'c'];
    for (const [i, zone] of zones.entries()) bench.run(describeNode(i + 1, zone));
    expect(planGroups(bench.machine, everybody(bench), 2), 'node 6 has none').toEqual([]);
    bench.run(describeNode(6, 'c'));
    expect(settle(bench).some(({ kind }) => kind === 'place')).toBe(true);
    expectSpread(bench, 3);
    expectEven(bench);
    add(bench, 'n7');
    bench.run(describeNode(7, 'a'));
    settle(bench);
    expectSpread(bench, 3);
  });

  it('keep their replica while its only other node is low on disk space, and lose it with their last node', () => {
    const bench = formed(5, 6);
    for (const [i, zone] of ['a', 'a', 'b', 'c', 'c'].entries()) bench.run(describeNode(i + 1, zone));
    settle(bench);
    expectSpread(bench, 3);
    bench.run({ kind: 'leaveNode', node: 4 });
    const low = { ...everybody(bench), low: new Set([5]) };
    for (const command of planGroups(bench.machine, low, 0))
      if (command.kind === 'place')
        expect(zonesOf(bench, command.target), 'a move for another reason').toBe(
          zonesOf(bench, bench.machine.placement(command.group)!.voters),
        );
    settle(bench, 0);
    expect(refusal(bench, { kind: 'memberGone', node: 4 })).toBeNull();
    expectSpread(bench, 3);
    bench.run({ kind: 'leaveNode', node: 3 });
    settle(bench, 0);
    expect(refusal(bench, { kind: 'memberGone', node: 3 }), 'there is no other node in its zone').toBeNull();
    expectSpread(bench, 2);
  });

  it('are respected after any change of nodes', () => {
    const random = randomFrom(testSeed);
    for (let round = 0; round < 10; round++) {
      const bench = formed(3 + random(3), 1 + random(12));
      const zones = 2 + random(3);
      for (const { node } of bench.machine.members()) bench.run(describeNode(node, `z${random(zones)}`));
      for (let step = 0; step < 6; step++) {
        const members = Array.from(bench.machine.members()).filter(({ state }) => state === 'member');
        if (random(2) === 0 && members.length < 7)
          bench.run(describeNode(add(bench, `m${round}-${step}`), `z${random(zones)}`));
        else {
          const { node } = members[random(members.length)]!;
          if (node !== 1 && refusal(bench, { kind: 'leaveNode', node }) === null) {
            settle(bench);
            expect(refusal(bench, { kind: 'memberGone', node }), `seed ${testSeed} round ${round}`).toBeNull();
          }
        }
        settle(bench);
        const staying = Array.from(bench.machine.members()).filter(({ state }) => state === 'member');
        expectSpread(bench, new Set(staying.map(({ node }) => zoneOf(bench, node))).size);
      }
    }
  });
});

/** Replicas and leaders differ by one at most between nodes, and there are enough shards. */
function expectEven(bench: Bench): void {
  const members = Array.from(bench.machine.members()).filter(({ state }) => state === 'member');
  const records = recordsOf(bench);
  const spread = (of: readonly number[]) => {
    const counts = members.map(({ node }) => of.filter((other) => other === node).length);
    return Math.max(...counts) - Math.min(...counts);
  };
  expect(spread(records.flatMap(({ voters }) => voters))).toBeLessThanOrEqual(1);
  expect(spread([...records.map(({ leader }) => leader), bench.machine.replicas(0)[0]!])).toBeLessThanOrEqual(1);
  const open = records.filter(({ state }) => state === 'open');
  expect(open.length).toBe(Math.max(2 * members.length, bench.machine.firstShards));
}
