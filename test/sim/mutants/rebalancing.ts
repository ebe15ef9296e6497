// Bugs in groups with Kafka's consumer protocol. The simulation of the whole cluster hunts them, in the runs with such a group.

import type { Mutant } from '../museum/mutant.ts';

const [group, roster] = ['group', 'roster'].map((name) => `node/doors/kafka/groups/consumer/${name}.ts`) as [
  string,
  string,
];

const rows: readonly Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>[] = [
  {
    name: 'partition-is-granted-before-it-is-free',
    mistake: 'a member gets a partition that another one still reads',
    file: roster,
    find: 'if (this.#held.has(partition)) return;',
    replace: 'if (member.assigned.has(partition)) return;',
  },
  {
    name: 'revoked-partition-is-not-stored',
    mistake: 'the next coordinator does not know what a member has yet to give up',
    file: roster,
    find: 'new Map(row.revoking)',
    replace: 'new Map()',
    besides: ['kill'],
  },
  {
    name: 'heartbeat-is-answered-before-its-save',
    mistake: 'a member hears of an epoch that may never be stored',
    file: group,
    find: 'const error = await this.#save();',
    replace: 'const error = (this.#save(), 0);',
    besides: ['kill'],
  },
  {
    name: 'earlier-epoch-commits-for-any-partition',
    mistake: 'a late commit counts for a partition that its member has given up',
    file: group,
    find: 'partitions().every(hasKept)',
    replace: 'true',
  },
  {
    name: 'second-lost-answer-fences',
    mistake: 'a member is fenced after it has missed two epochs',
    file: group,
    find: 'epoch === Epoch.join ? member.epoch : epoch',
    replace: 'member.epoch',
  },
];

export const rebalancingMutants: readonly Mutant[] = rows.map((row) => ({
  nodes: 3,
  ...row,
  pitfall: 'kafka-groups',
  simulation: 'cluster',
  workloads: ['rebalancing'],
  seedsMax: 1_000,
}));
