// Work that spans several Raft groups can be half done at the instant of a cut. Each group reports its side, so that a backup saves such work once
// and completely. PURE, without state.
//
//   a message in an outbox that its target has taken          is saved only in the target
//   a committed transaction that a participant has not heard of   is completed in the participant's copy

import type { Machine } from '../machine/machine.ts';
import type { TakenRows } from '../machine/messages/outbox.ts';
import type { TransactionId } from '../machine/queue/prepared.ts';
import { ShardMachine } from '../machine/shard/shard.ts';
import { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { Marker } from '../machine/streams/transactions/marker.ts';

export interface Handoffs {
  readonly group: number;
  readonly taken: readonly TakenRows[];
  /** The two-phase commits that this shard has decided. */
  readonly committed: readonly TransactionId[];
  /** The Kafka transactions that this group has committed, with the uids of their participants. */
  readonly markers: readonly (readonly [marker: Marker, streams: readonly number[]])[];
  /** True while the steps of a Redis transaction on streams are running. Their records exist in no log yet, so the cut must be repeated. */
  readonly isMidTransaction: boolean;
}

export function handoffsOf(group: number, machine: Machine): Handoffs {
  const none = { group, taken: [], committed: [], markers: [], isMidTransaction: false };
  if (!(machine instanceof ShardMachine || machine instanceof StreamMachine)) return none;
  const taken = machine.inbox.taken();
  const committed = [...machine.prepared.all()].filter(({ state }) => state === 'committed').map(({ id }) => id);
  if (machine instanceof ShardMachine) return { ...none, taken, committed };
  const markers = [...machine.transactions.ending]
    .filter(([, { commits }]) => commits)
    .map(([{ streams }, marker]) => [marker, [...streams]] as const);
  return { ...none, taken, markers, isMidTransaction: committed.length > 0 };
}

/** Returns a test whether a target group has stored the message of a row of this group's outbox. */
export function arrivalTest(all: readonly Handoffs[], source: number): (target: number, row: number) => boolean {
  const byTarget = new Map<number, { readonly last: number; readonly rejected: ReadonlySet<number> }>();
  for (const { group, taken } of all)
    for (const [from, last, rejected] of taken)
      if (from === source) byTarget.set(group, { last, rejected: new Set(rejected) });
  return (target, row) => row <= (byTarget.get(target)?.last ?? 0) && !byTarget.get(target)!.rejected.has(row);
}
