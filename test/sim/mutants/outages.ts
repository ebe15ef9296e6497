// Bugs that treat an outage as a client that left. The workload `outlasting` finds them.

import type { Mutant } from '../museum/mutant.ts';

type Row = Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>;

const rows: readonly Row[] = [
  {
    name: 'downtime-counts-towards-expiry',
    mistake: 'the time in which a shard has no leader counts towards x-expires',
    file: 'cluster/machine/queue/disuse.ts',
    find: 'this.downtime += Math.max(0, stamp - this.#host.now);',
    replace: ';',
    besides: ['power-loss'],
  },
  {
    name: 'pause-counts-towards-expiry',
    mistake: 'a pause after which the leader keeps its term counts towards x-expires',
    file: 'cluster/machine/queue/disuse.ts',
    find: 'isNewTerm || stamp > this.heartbeatDue + toleranceMilliseconds',
    replace: 'isNewTerm',
    nodes: 1,
    besides: ['pause'],
  },
  {
    name: 'crash-ends-the-last-consumer',
    mistake: 'a queue is deleted as unused when its consumer dies with its node',
    file: 'cluster/machine/queue/consumers.ts',
    find: 'this.withdraw(consumer, true);',
    replace: 'this.withdraw(consumer);',
    besides: ['crash'],
  },
];

export const outageMutants: readonly Mutant[] = rows.map((row) => ({
  nodes: 3,
  ...row,
  pitfall: 'outages',
  simulation: 'cluster',
  workloads: ['outlasting'],
  seedsMax: 300,
}));
