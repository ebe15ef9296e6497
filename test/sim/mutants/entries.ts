// Bugs in the consumer groups of Redis's streams, and in its locks. The simulation of the whole cluster hunts them, in the runs with their clients.

import type { Mutant } from '../museum/mutant.ts';

type Row = Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>;

const rows: readonly Row[] = [
  {
    name: 'group-repeats-its-last-entry',
    mistake: 'a group continues at the entry that it has delivered last',
    file: 'cluster/machine/streams/entries/operations.ts',
    find: 'group.last = [time, end - 1];',
    replace: '',
    also: [
      {
        file: 'cluster/machine/streams/entries/operations.ts',
        find: 'group.next = next;',
        replace: 'group.next = Math.max(first, next - 1);',
      },
    ],
  },
  {
    name: 'snapshot-forgets-the-place-of-a-group',
    mistake: 'a group begins at the first entry again after a snapshot',
    file: 'cluster/machine/streams/entries/group.ts',
    find: 'JSON.stringify([this.last, this.next,',
    replace: 'JSON.stringify([[0, 0], 0,',
  },
  {
    name: 'snapshot-shares-pending-entries',
    mistake: 'pending entries change in a snapshot that is being written',
    file: 'cluster/machine/streams/entries/pending.ts',
    find: 'this.#epoch++;',
    replace: '',
  },
  {
    name: 'resumed-answer-lacks-its-text',
    mistake: 'an answer that a node has missed comes again without its text',
    file: 'cluster/machine/streams/stream-machine.ts',
    find: 'sink.result(sequence, ordinal, code, value, extra, text);',
    replace: 'sink.result(sequence, ordinal, code, value, extra);',
    nodes: 5,
    besides: ['reset'],
  },
  {
    name: 'times-of-records-are-shifted',
    mistake: 'a node tells the times of records in closed ranges with offsets that are one too low',
    file: 'node/broker/entries/records.ts',
    find: 'Math.max(first, from), runs }',
    replace:
      'Math.max(first, from), runs: runs.map(([end, time], at) => [at + 1 < runs.length ? end - 1 : end, time]) }',
  },
  {
    name: 'claim-leaves-an-entry-idle',
    mistake: 'XAUTOCLAIM does not restart the idle time of an entry',
    file: 'cluster/machine/streams/entries/operations.ts',
    find: 'deliveredAt: now, deliveries: deliveries + (delivers ? 1 : 0)',
    replace: 'deliveredAt, deliveries: deliveries + (delivers ? 1 : 0)',
  },
  {
    name: 'waiting-consumer-is-not-woken',
    mistake: 'a new entry wakes no consumer of a group',
    file: 'node/broker/entries/lines.ts',
    find: 'wake?.();',
    replace: '',
  },
  {
    name: 'any-token-releases-a-lock',
    mistake: "the release of an earlier holder frees another client's lock",
    file: 'cluster/machine/lists/locking.ts',
    find: 'lock?.token === token',
    replace: 'lock !== undefined',
  },
  {
    name: 'transactions-share-a-lock',
    mistake: 'two transactions hold the locks of a stream together',
    file: 'cluster/machine/streams/entries/locks.ts',
    find: 'if (streams.some((uid) => this.isLocked(uid))) return',
    replace: 'if (chunks < 0) return',
  },
  {
    name: 'replaced-stream-keeps-an-entry',
    mistake: 'DEL in a transaction leaves the last entry of its stream',
    file: 'cluster/machine/streams/entries/entries.ts',
    find: 'hide(stream, stream.next, now',
    replace: 'hide(stream, stream.next - 1, now',
  },
];

export const entryMutants: readonly Mutant[] = rows.map((row) => ({
  nodes: 3,
  ...row,
  pitfall: 'redis-groups',
  simulation: 'cluster',
  workloads: ['entries'],
  seedsMax: 300,
}));
