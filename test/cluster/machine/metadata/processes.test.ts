// Nodes with several processes in the metadata: each is a member, but replicas, nodes that leave and numbers go by nodes.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { nodeNumberMax, nodeOfVolatileGroup, volatileGroupOf } from '../../../../cluster/machine/groups.ts';
import { nodeOfProcess, nodesOf, processName } from '../../../../cluster/machine/metadata/processes.ts';
import { MemberRefusal } from '../../../../cluster/machine/metadata/refusals.ts';
import type { MetadataCommand } from '../../../../cluster/machine/metadata-types.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { Bench, type CommandOf, formedOf, openNode } from './support.ts';

const join = (name: string, rest: Partial<CommandOf<'joinNode'>> = {}): CommandOf<'joinNode'> => ({
  kind: 'joinNode',
  name,
  uuid: `uuid-of-${name}`,
  address: { host: name, port: 1 },
  replaces: null,
  ...rest,
});
const leave = (node: number): MetadataCommand => ({ kind: 'leaveNode', node });
const gone = (node: number): MetadataCommand => ({ kind: 'memberGone', node });
const place = (group: number, ...target: number[]): MetadataCommand => ({ kind: 'place', group, target });

/** Nodes n1 and so on, all up, at the version that lets them have several processes. */
function formed(count: number, replication = 3, version = 11): Bench {
  const bench = new Bench(3, { initial: formedOf(count, replication) });
  bench.version = version;
  for (let node = 1; node <= count; node++) bench.run(openNode(1, node));
  return bench;
}

function refusal(bench: Bench, command: MetadataCommand): MemberRefusal | null {
  const [code, value] = bench.run(command)[0]!;
  return code === ResultCode.ok ? null : (value as MemberRefusal);
}

/** Adds a further process of a node, and opens it. */
function add(bench: Bench, processOf: number, process: number, uuid = ''): number {
  const name = processName(`n${processOf}`, process);
  const command = join(name, { processOf, uuid: `uuid-of-${name}${uuid}`, address: { host: name, port: 1 } });
  const [code, node] = bench.run(command)[0]!;
  expect(code).toBe(ResultCode.ok);
  bench.run(openNode(1, node, command.uuid, name), { kind: 'memberJoined', node });
  return node;
}

const statesOf = (bench: Bench) => Array.from(bench.machine.members(), ({ state }) => state);

describe('The processes of a node', () => {
  it('have names from which the node can be told', () => {
    expect([1, 2, 12].map((process) => processName('n1', process))).toEqual(['n1', 'n1/2', 'n1/12']);
    expect(['n1', 'n1/2', 'rack/7/12', 'n1/1', 'n1/0', 'n1/02', 'n1/b'].map(nodeOfProcess)).toEqual([
      'n1',
      'n1',
      'rack/7',
      'n1/1',
      'n1/0',
      'n1/02',
      'n1/b',
    ]);
  });

  it('are told apart by their records from the moment they join', () => {
    const bench = formed(3);
    bench.run({
      kind: 'describeNode',
      node: 2,
      incarnation: 1,
      described: { zone: 'east', processOf: 2, doors: {} },
    });
    const node = add(bench, 2, 2);
    expect(bench.machine.member(node)!.described).toEqual({ zone: 'east', processOf: 2, doors: {} });
    expect([...nodesOf(bench.machine)]).toEqual([
      [1, 1],
      [2, 2],
      [3, 3],
      [4, 2],
    ]);
    const described = { zone: 'west', processOf: 4, doors: { amqp: 'h:1' } };
    bench.run({ kind: 'describeNode', node, incarnation: 1, described });
    expect(bench.machine.member(node)!.described, 'the node of a process never changes').toEqual({
      ...described,
      processOf: 2,
    });
  });

  it('join only a node that is a member and stays', () => {
    const bench = formed(3);
    const second = add(bench, 2, 2);
    expect(refusal(bench, join('n9/2', { processOf: 9 }))).toBe(MemberRefusal.noFirstProcess);
    expect(refusal(bench, join('n2/3', { processOf: second }))).toBe(MemberRefusal.noFirstProcess);
    bench.run(leave(2));
    expect(refusal(bench, join('n2/3', { processOf: 2 }))).toBe(MemberRefusal.noFirstProcess);
  });

  it('hold no two replicas of a group', () => {
    const bench = formed(3);
    const [first, second] = [add(bench, 1, 2), add(bench, 2, 2)];
    expect(refusal(bench, place(1, 1, 2, first))).toBe(MemberRefusal.badTarget);
    expect(refusal(bench, place(1, 1, 3, second))).toBeNull();
    const make = (...voters: number[]): MetadataCommand => ({
      kind: 'makeGroups',
      after: bench.machine.lastGroup,
      groups: [{ kind: 'queues', voters, leader: voters[0]! }],
    });
    expect(refusal(bench, make(2, 3, second))).toBe(MemberRefusal.badTarget);
    expect(refusal(bench, make(3, first, second))).toBeNull();
  });

  it('leave with their node, by one command', () => {
    const bench = formed(3);
    for (const process of [2, 3]) add(bench, 2, process);
    add(bench, 3, 2);
    expect(refusal(bench, leave(2))).toBeNull();
    expect(statesOf(bench)).toEqual(['member', 'leaving', 'member', 'leaving', 'leaving', 'member']);
    expect(refusal(bench, leave(3)), 'two nodes would leave at a time').toBe(MemberRefusal.oneAtATime);
  });

  it('are replaced with their node', () => {
    const bench = formed(3);
    add(bench, 2, 2);
    expect(refusal(bench, join('n4', { replaces: 2 }))).toBeNull();
    expect(statesOf(bench)).toEqual(['member', 'leaving', 'member', 'leaving', 'joining']);
  });

  it('count as one node when the last node may not leave', () => {
    const bench = formed(1, 1);
    const second = add(bench, 1, 2);
    expect(refusal(bench, leave(1))).toBe(MemberRefusal.lastNode);
    expect(refusal(bench, leave(second))).toBeNull();
    expect(statesOf(bench)).toEqual(['member', 'leaving']);
  });

  it('can leave alone, several at a time, and a later one gets the name with another number', () => {
    const bench = formed(3);
    const [second, third] = [add(bench, 1, 2), add(bench, 1, 3)];
    expect(refusal(bench, leave(second))).toBeNull();
    expect(refusal(bench, leave(third))).toBeNull();
    expect(refusal(bench, join('n1/2', { processOf: 1, uuid: 'new' })), 'it has not left yet').toBe(
      MemberRefusal.nameTaken,
    );
    bench.run(gone(second), gone(third));
    const again = add(bench, 1, 2, '-again');
    expect(again).toBe(6);
    expect(bench.machine.isOpen(again, 1)).toBe(true);
    expect(refusal(bench, join('n1/2', { processOf: 1 })), 'the same folder').toBe(MemberRefusal.nodeGone);
    const copy = new Bench(3, { initial: formedOf(3) });
    copy.machine.restore(Buffer.concat(drain(bench.machine.snapshot())));
    expect(copy.machine.stateHash()).toBe(bench.machine.stateHash());
  });

  it('leave the last numbers to new nodes', () => {
    const bench = formed(3);
    let refused: MemberRefusal | null = null;
    let uuid = 0;
    while (refused === null) {
      const address = { host: 'h', port: 9 };
      const [code, node] = bench.run(join('n1/2', { processOf: 1, uuid: `u${uuid++}`, address }))[0]!;
      if (code === ResultCode.ok) bench.run(leave(node), gone(node));
      else refused = node as MemberRefusal;
    }
    expect(refused).toBe(MemberRefusal.tooManyProcesses);
    const last = Math.max(...Array.from(bench.machine.members(), ({ node }) => node));
    expect(last).toBe(nodeNumberMax - 512);
    expect(bench.run(join('n4'))).toEqual([[ResultCode.ok, last + 1]]);
  });

  it('are unknown before machine version 11: a member is a node, and the numbers end at 1,023', () => {
    const bench = formed(3, 3, 10);
    expect(bench.run(join('n1/2', { processOf: 1 }))).toEqual([[ResultCode.ok, 4]]);
    expect(bench.machine.member(4)!.described).toBeUndefined();
    for (let node = 5; node <= 1023; node++)
      bench.run(join(`m${node}`, { address: { host: 'h', port: 9 } }), leave(node), gone(node));
    expect(refusal(bench, join('last'))).toBe(MemberRefusal.numbersUsedUp);
    bench.version = 11;
    expect(bench.run(join('last'))).toEqual([[ResultCode.ok, 1024]]);
  });
});

describe('The highest member number', () => {
  it('has volatile groups of its own', () => {
    const last = volatileGroupOf({ node: nodeNumberMax, incarnation: 2 ** 20 - 1 });
    expect(nodeOfVolatileGroup(last)).toBe(nodeNumberMax);
    expect(last).toBeLessThan(2 ** 32 - 1);
  });
});
