// The kinds of groups that can be placed, and the machine of each. Code that serves every kind knows only `Machine`. PURE.

import type { Machine } from './machine.ts';
import { ShardMachine } from './shard/shard.ts';
import { StreamMachine } from './streams/stream-machine.ts';
import type { MachineVersions } from './versions.ts';

export interface GroupKind {
  /** An empty machine for a group with this number. `rescuedAt`: the last entry before the replica went on alone. */
  create(group: number, versions: MachineVersions, rescuedAt?: number): Machine;
  /** True if the machine holds nothing and owes nothing to other groups, so that its group can be dropped. */
  isSpent(machine: Machine): boolean;
}

/** By the kind in the group's record (`GroupRecord.kind`). */
export type GroupKinds = Readonly<Record<string, GroupKind>>;

export const groupKinds: GroupKinds = {
  queues: {
    create: (group, versions, rescuedAt) => new ShardMachine(group, versions.shard, rescuedAt),
    isSpent: (machine) => machine instanceof ShardMachine && holdsNothing(machine),
  },
  streams: {
    create: (group, { shard, streams }) => new StreamMachine(group, shard.length, streams),
    isSpent: (machine) => machine instanceof StreamMachine && machine.totals().queues === 0 && !isCommitting(machine),
  },
};

function holdsNothing(shard: ShardMachine): boolean {
  const { queues, departing, delayed } = shard.totals();
  const isWaiting = shard.heldLetters > 0 || !shard.deferred.isEmpty;
  const owes = shard.letters(1).length > 0 || shard.outbox.targets().length > 0 || isWaiting;
  return queues === 0 && departing === 0 && delayed === 0 && shard.debt === 0 && !owes && !isCommitting(shard);
}

/** Other groups may still need to learn of a commit from this one. */
const isCommitting = ({ prepared }: ShardMachine | StreamMachine): boolean =>
  [...prepared.all()].some(({ state }) => state === 'committed');
