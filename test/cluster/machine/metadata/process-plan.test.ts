// The plan for nodes with several processes: replicas and votes go to different nodes, whatever comes and goes.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { blockedLeaves } from '../../../../cluster/machine/metadata/blocked-leaves.ts';
import { replicasWanted, wouldLeaveOneCopy } from '../../../../cluster/machine/metadata/copies.ts';
import { planGroups } from '../../../../cluster/machine/metadata/group-plan.ts';
import { replicasPossible } from '../../../../cluster/machine/metadata/members.ts';
import { areApart, countNodes, nodesOf, processName } from '../../../../cluster/machine/metadata/processes.ts';
import { zonesOf } from '../../../../cluster/machine/metadata/zones.ts';
import type { MetadataCommand } from '../../../../cluster/machine/metadata-types.ts';
import { since } from '../../../../cluster/machine/versions.ts';
import { testSeed } from '../../../support/seed.ts';
import { randomFrom } from '../shard/random.ts';
import { everybody, recordsOf, refusal, settle, vote } from './plan-support.ts';
import { Bench, declareQueue, formedOf, openNode } from './support.ts';

const version = since.processes;

function open(bench: Bench, node: number, name: string, uuid: string, zone = ''): void {
  const opened = { ...openNode(1, node, uuid, name), machineVersion: version } as MetadataCommand;
  const described = { zone, processOf: node, doors: {} };
  bench.run(opened, { kind: 'describeNode', node, incarnation: 1, described });
}

function formed(nodes: number, shards = 3, zoneOf = (_node: number) => ''): Bench {
  const bench = new Bench(shards, { initial: formedOf(nodes) });
  bench.version = version;
  for (let node = 1; node <= nodes; node++) open(bench, node, `n${node}`, `uuid-${node}`, zoneOf(node));
  bench.run({ kind: 'raiseVersion', version });
  return bench;
}

let joined = 0;

/** Adds a node, or a further process of one. */
function add(bench: Bench, name: string, processOf?: number, zone = ''): number {
  const uuid = `joined-${++joined}`;
  const joining = { kind: 'joinNode', name, uuid, address: { host: uuid, port: 1 }, replaces: null } as const;
  const [code, node] = bench.run(processOf === undefined ? joining : { ...joining, processOf })[0]!;
  expect(code).toBe(ResultCode.ok);
  open(bench, node, name, uuid, zone);
  bench.run({ kind: 'memberJoined', node });
  return node;
}

const membersOf = ({ machine }: Bench) => Array.from(machine.members()).filter(({ state }) => state === 'member');

/** Every group has as many replicas as there are nodes for it, each on another one, and so have the votes on the metadata. */
function expectApart(bench: Bench, context = ''): void {
  const { machine } = bench;
  const nodes = nodesOf(machine);
  const present = countNodes(
    nodes,
    membersOf(bench).map(({ node }) => node),
  );
  const size = replicasPossible(machine.replication, present, true);
  for (const { group, voters } of recordsOf(bench)) {
    expect(areApart(nodes, voters), `${context}: group ${group} is on ${voters}`).toBe(true);
    expect(voters.length, `${context}: group ${group}`).toBeGreaterThanOrEqual(size);
  }
  expect(areApart(nodes, machine.replicas(0)), `${context}: ${machine.replicas(0)} vote`).toBe(true);
}

const loadsOf = (bench: Bench): number[] =>
  membersOf(bench).map(({ node }) => recordsOf(bench).filter(({ voters }) => voters.includes(node)).length);

describe('Nodes with several processes', () => {
  it('bring two shards with each, and spread all replicas over them', () => {
    const bench = formed(3, 12);
    for (const node of [1, 2, 3]) for (const process of [2, 3, 4]) add(bench, processName(`n${node}`, process), node);
    settle(bench);
    expect(recordsOf(bench)).toHaveLength(24);
    expectApart(bench);
    expect(loadsOf(bench)).toEqual(Array(12).fill(6));
    expect([...vote(bench)]).toEqual([1, 2, 3]);
  });

  it('have one vote each, which another process takes when the voting one leaves', () => {
    const bench = formed(3);
    const second = add(bench, 'n1/2', 1);
    expect(vote(bench)).toEqual([1, 2, 3]);
    bench.run({ kind: 'metadataPlaced', voters: [2, 3, second] });
    expect(vote(bench), 'both of the node may, one does').toEqual([2, 3, second]);
    expect(refusal(bench, { kind: 'leaveNode', node: second })).toBeNull();
    settle(bench);
    expect(vote(bench)).toEqual([1, 2, 3]);
    expect(refusal(bench, { kind: 'memberGone', node: second })).toBeNull();
  });

  it('count once when copies are counted', () => {
    const bench = formed(2);
    for (const node of [1, 2]) add(bench, `n${node}/2`, node);
    settle(bench);
    expectApart(bench);
    expect(replicasWanted(bench.machine)).toBe(2);
    expect(wouldLeaveOneCopy(bench.machine, 1)).toBe(true);
    expect(wouldLeaveOneCopy(bench.machine, 3), 'a process alone').toBe(false);
  });

  it('give the replicas of a surplus process to the other processes, also on a single node', () => {
    const bench = formed(1, 6);
    const second = add(bench, 'n1/2', 1);
    settle(bench);
    expect(loadsOf(bench)).toEqual([3, 3]);
    expect(refusal(bench, { kind: 'leaveNode', node: second })).toBeNull();
    settle(bench);
    expect(refusal(bench, { kind: 'memberGone', node: second })).toBeNull();
    expect(recordsOf(bench).every(({ voters }) => String(voters) === '1')).toBe(true);
  });

  it('have the zone of their first process', () => {
    const bench = formed(2, 6, (node) => `z${node}`);
    const second = add(bench, 'n2/2', 2, 'an earlier one');
    expect([...zonesOf(bench.machine)]).toEqual([
      [1, 'z1'],
      [2, 'z2'],
      [second, 'z2'],
    ]);
  });

  it('get no replica before they have described themselves', () => {
    const bench = formed(2);
    const joining = {
      kind: 'joinNode',
      name: 'n3',
      uuid: 'u',
      address: { host: 'u', port: 1 },
      replaces: null,
    } as const;
    const [, node] = bench.run(joining)[0]!;
    bench.run({ ...openNode(1, node, 'u', 'n3'), machineVersion: version } as MetadataCommand);
    bench.run({ kind: 'memberJoined', node });
    const moves = () => planGroups(bench.machine, everybody(bench), 0).filter(({ kind }) => kind === 'place');
    expect(moves()).toEqual([]);
    const described = { zone: '', processOf: node, doors: {} };
    bench.run({ kind: 'describeNode', node, incarnation: 1, described });
    expect(moves().length).toBeGreaterThan(0);
  });

  it('keep replicas and votes apart after any change of nodes and processes', () => {
    const random = randomFrom(testSeed);
    for (let round = 0; round < 12; round++) {
      const bench = formed(1 + random(4), 1 + random(8));
      for (let step = 0; step < 10; step++) {
        const context = `seed ${testSeed} round ${round} step ${step}`;
        const nodes = nodesOf(bench.machine);
        const firsts = membersOf(bench).filter(({ node }) => nodes.get(node) === node);
        const choice = random(4);
        const first = firsts[random(firsts.length)]!;
        if (choice === 0 && firsts.length < 6) add(bench, `m${round}-${step}`);
        else if (choice <= 2) add(bench, `${first.name}/${2 + step}`, first.node);
        else {
          const { node } = membersOf(bench)[random(membersOf(bench).length)]!;
          if (refusal(bench, { kind: 'leaveNode', node }) === null) {
            settle(bench);
            for (const member of bench.machine.members())
              if (member.state === 'leaving')
                expect(refusal(bench, { kind: 'memberGone', node: member.node }), context).toBeNull();
          }
        }
        for (let count = random(4); count > 0; count--) bench.run(declareQueue(`q${step}-${count}`));
        settle(bench);
        expectApart(bench, context);
      }
    }
  });
});

describe('The plan for 240 processes', () => {
  it('takes a small part of the time between two looks', () => {
    const bench = formed(30, 60, (node) => `z${node % 3}`);
    for (let process = 2; process <= 8; process++)
      for (let node = 1; node <= 30; node++) add(bench, processName(`n${node}`, process), node);
    settle(bench);
    expectApart(bench);
    const begun = process.cpuUsage();
    for (let look = 0; look < 5; look++) expect(planGroups(bench.machine, everybody(bench), 2)).toEqual([]);
    const each = process.cpuUsage(begun).user / 1000 / 5;
    expect(each, 'milliseconds of a processor').toBeLessThan(100);
    console.info(`plan of 240 processes: ${each.toFixed(1)} ms`);
  });
});

describe('a process that is to leave', () => {
  it('is blocked exactly while no other process of its node can take its replicas, and the reason is known', () => {
    const bench = formed(3);
    const second = add(bench, 'n1/2', 1);
    settle(bench);
    const held = recordsOf(bench).filter(({ voters }) => voters.includes(second));
    expect(held.length).toBeGreaterThan(0);
    const alive = new Set([1, 2, 3, second]);
    const look = (seen: { alive?: ReadonlySet<number>; low?: ReadonlySet<number> }) =>
      blockedLeaves(bench.machine, { alive, low: new Set(), ...seen });
    expect(look({ low: new Set([1]) })).toEqual([]);
    bench.run({ kind: 'leaveNode', node: second });
    expect(look({})).toEqual([]);
    const groups = held.map(({ group }) => group);
    expect(look({ low: new Set([1]) })).toEqual([{ member: second, groups, down: [], low: [1] }]);
    expect(look({ alive: new Set([2, 3, second]) })).toEqual([{ member: second, groups, down: [1], low: [] }]);
    settle(bench);
    expect(look({ low: new Set([1]) })).toEqual([]);
  });
});
