// Shared by the tests of the plan: does what the metadata's leader asks, as the leaders of the groups would.

import { expect } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { planGroups } from '../../../../cluster/machine/metadata/group-plan.ts';
import { nodesOf } from '../../../../cluster/machine/metadata/processes.ts';
import { nextVoters } from '../../../../cluster/machine/metadata/voters.ts';
import { zonesOf as zonesIn } from '../../../../cluster/machine/metadata/zones.ts';
import type { GroupRecord, MetadataCommand } from '../../../../cluster/machine/metadata-types.ts';
import type { Bench } from './support.ts';

/** The reason of a refusal; null: the command is accepted. */
export function refusal(bench: Bench, command: MetadataCommand): number | null {
  const [code, value] = bench.run(command)[0]!;
  return code === ResultCode.ok ? null : value;
}

export const placed = (bench: Bench, group: number): MetadataCommand => {
  const { voters, target, version } = bench.machine.placement(group)!;
  return { kind: 'placed', group, voters: target ?? voters, version };
};

export const recordsOf = ({ machine }: Bench): GroupRecord[] =>
  Array.from(machine.placements(), ([, record]) => record);
export const everybody = ({ machine }: Bench) => ({
  alive: new Set(Array.from(machine.members(), ({ node }) => node)),
  low: new Set<number>(),
});

/** Changes who votes on the metadata, as its leader would, until there is nothing to improve. */
export function vote(bench: Bench, votersMax = 7): readonly number[] {
  const { machine } = bench;
  const members = () => Array.from(machine.members()).filter(({ state }) => state === 'member');
  for (let round = 0; round < 100; round++) {
    const before = [...machine.replicas(0)].sort((a, b) => a - b);
    const present = before.filter((node) => members().some((member) => member.node === node));
    const ready = members().flatMap(({ node }) => (before.includes(node) ? [] : [node]));
    const zones = zonesIn(machine);
    const isZoned = members().every(({ node }) => zones.has(node));
    const voters = nextVoters({
      present,
      ready,
      leader: present[0]!,
      votersMax,
      nodes: nodesOf(machine),
      zones,
      isZoned,
    });
    if (String(voters) === String(before)) return voters;
    expect(refusal(bench, { kind: 'metadataPlaced', voters })).toBeNull();
  }
  return expect.unreachable('the voters change for ever');
}

/** Does what the plan asks, as leaders would, until it asks for nothing. Returns the commands. */
export function settle(bench: Bench, perNode = 2, seen = everybody(bench)): MetadataCommand[] {
  const done: MetadataCommand[] = [];
  for (let round = 0; round < 500; round++) {
    const commands = planGroups(bench.machine, seen, perNode);
    for (const command of commands) expect(refusal(bench, command), JSON.stringify(command)).toBeNull();
    done.push(...commands);
    const waiting = recordsOf(bench).filter(
      ({ state, target }) => target !== null || state === 'new' || state === 'leaving',
    );
    for (const { group, state, target, version } of waiting)
      expect(
        refusal(
          bench,
          state === 'leaving' && target === null ? { kind: 'dropGroup', group, version } : placed(bench, group),
        ),
      ).toBeNull();
    vote(bench);
    if (commands.length === 0 && waiting.length === 0) return done;
  }
  return expect.unreachable('the plan does not end');
}
