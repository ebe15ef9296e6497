// Bugs in the timeouts of Redis keys, in FLUSHDB, and in the deletion of stream entries.

import type { Mutant } from '../museum/mutant.ts';

type Row = Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>;

const rows: readonly Row[] = [
  {
    name: 'timeout-outlives-its-list',
    mistake: 'a list that was empty keeps its timeout',
    file: 'cluster/machine/queue/queue.ts',
    find: 'this.listExpiresAt = 0;',
    replace: '',
  },
  {
    name: 'expired-list-keeps-its-elements',
    mistake: 'a timeout passes without removing the elements',
    file: 'cluster/machine/lists/timeouts.ts',
    find: 'store.purge(queue, Removal.expired);',
    replace: '',
  },
  {
    name: 'snapshot-forgets-a-timeout',
    mistake: 'a list has no timeout after a snapshot',
    file: 'cluster/machine/queue/snapshot.ts',
    find: 'queue.listExpiresAt = reader.u64();',
    replace: 'reader.u64();',
  },
  {
    name: 'flush-misses-the-locks',
    mistake: 'the names of locks are not listed, so FLUSHDB leaves the locks',
    file: 'cluster/machine/lists/locking.ts',
    find: 'page.push(name);',
    replace: '',
  },
  {
    name: 'group-delivers-deleted-entries',
    mistake: 'XREADGROUP does not skip deleted entries',
    file: 'cluster/machine/streams/entries/operations.ts',
    find: 'stream.deleted?.runFrom(next)',
    replace: 'undefined',
  },
  {
    name: 'deletion-trims-the-next-entry',
    mistake: 'the trim of deleted entries also removes the entry behind them',
    file: 'cluster/machine/streams/entries/deleting.ts',
    find: 'stream.deleted.skip(firstEntryOf(stream))',
    replace:
      'Math.min(stream.next, stream.deleted.skip(firstEntryOf(stream)) + Number(stream.deleted.has(firstEntryOf(stream))))',
  },
  {
    name: 'xackdel-only-acknowledges',
    mistake: 'XACKDEL leaves the entry in its stream',
    file: 'cluster/machine/streams/entries/deleting.ts',
    find: 'deleteEntry(run, id); return DeletionResult.deleted;',
    replace: 'return DeletionResult.deleted;',
  },
  {
    name: 'snapshot-forgets-deleted-entries',
    mistake: 'deleted entries are back after a snapshot',
    file: 'cluster/machine/streams/trimming.ts',
    find: '(stream.deleted = new DeletedEntries())',
    replace: 'new DeletedEntries()',
  },
];

export const removalMutants: readonly Mutant[] = rows.map((row) => ({
  ...row,
  pitfall: 'redis-removals',
  simulation: 'cluster',
  nodes: 3,
  workloads: ['removals'],
  seedsMax: 600,
}));
