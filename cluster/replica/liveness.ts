// Tells the log which messages in its entries are live, by asking the machines of this node's replicas. State owned: none.
//
// Two answers do not count: those of a halted machine, and those for entries that a machine has not applied, such as entries covered by a snapshot
// that the log has and the machine does not have yet. Messages in such entries are treated as live.

import type { Liveness } from '../log/types.ts';
import { remainsOf } from '../machine/batch.ts';
import type { Replica } from './replica.ts';

export function livenessOf(groups: ReadonlyMap<number, Replica>): Liveness {
  const knows = (group: Replica | undefined, index: number): group is Replica =>
    group !== undefined && group.halted === null && index <= group.appliedIndex;
  return {
    isLive: (id, first, last) => {
      const group = groups.get(id);
      return !knows(group, last) || group.machine.hasLiveEntries(first, last);
    },
    applied: (id) => groups.get(id)?.appliedIndex ?? 0,
    count: (id, first, last) => {
      const group = groups.get(id);
      return knows(group, last) ? group.machine.countLive(first, last) : Number.POSITIVE_INFINITY;
    },
    references: (id) => {
      const group = groups.get(id);
      return group === undefined || group.halted !== null ? null : group.machine.references();
    },
    remains: remainsOf,
  };
}
