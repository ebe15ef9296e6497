// Bugs in fan-outs. The simulation of the whole cluster hunts them, in the runs with fan-outs.

import type { Mutant } from '../museum/mutant.ts';

const rows: readonly Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>[] = [
  {
    name: 'ordered-fan-out-changes-its-home',
    mistake: 'ordered messages go through the shard that has most of their queues',
    file: 'node/broker/publish/fan-outs.ts',
    find: 'request.isOrdered',
    replace: 'false',
  },
  {
    name: 'small-fan-out-overtakes-a-large-one',
    mistake: "a fan-out without heads does not wait for its session's parts",
    file: 'cluster/origin/pipe.ts',
    find: 'this.#laneOf(source, heads.length > 0)',
    replace: 'heads.length > 0 ? this.#largeLane : this.#lane',
  },
  {
    name: 'copies-begin-with-the-first-head',
    mistake: 'a copy gets the parts of another head',
    file: 'cluster/machine/messages/parts.ts',
    find: 'slice(first, first + count)',
    replace: 'slice(0, count)',
  },
  {
    name: 'shared-copy-reaches-one-shard',
    mistake: 'a copy for queues of several shards goes only to the first of these',
    file: 'cluster/machine/shard/fan-outs.ts',
    find: 'route, passage)',
    replace: 'route.slice(0, 1), passage)',
  },
  {
    name: 'short-copy-is-relayed-with-its-flag',
    mistake: 'the transfer of a short copy claims parts and has none',
    file: 'cluster/origin/pipe.ts',
    find: 'row.flags & ~PublishFlag.parts',
    replace: 'row.flags',
  },
];

export const fanOutMutants: readonly Mutant[] = rows.map((row) => ({
  nodes: 3,
  ...row,
  pitfall: 'fan-outs',
  simulation: 'cluster',
  workloads: ['notifying'],
  seedsMax: 2_000,
}));
