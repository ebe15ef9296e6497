// Bugs in backups and restores. The simulation of the whole cluster hunts them, in the runs that take backups.

import type { Mutant } from '../museum/mutant.ts';

type Row = Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>;

const take = 'node/backup/take.ts';

const rows: readonly Row[] = [
  {
    name: 'manifest-comes-before-its-objects',
    mistake: 'a backup writes its manifest before its last object',
    file: take,
    find: 'await writer.flush();',
    replace: '',
    also: [
      { file: take, find: 'lacking !== undefined', replace: 'false' },
      {
        file: take,
        find: 'await writeManifest(store, manifest);',
        replace: 'await writeManifest(store, manifest); await writer.flush();',
      },
    ],
  },
  {
    name: 'backup-keeps-a-replaced-part',
    mistake: 'a later backup shares the records of a part that compaction has rewritten since',
    file: 'node/backup/stream-copy.ts',
    find: '[...clean, { first: originalsFirst, end: next }]',
    replace: '[{ first, end: next }]',
  },
  {
    name: 'cut-releases-the-log-early',
    mistake: 'the log keeps the messages of a cut only until the machine is copied',
    file: 'cluster/backup/copies.ts',
    find: 'copy.keptTo = index;',
    replace: '',
  },
  {
    name: 'restored-message-is-taken-twice',
    mistake: 'a queue takes a restored message again when its request is repeated',
    file: 'cluster/machine/shard/restored.ts',
    find: 'command.value !== head.after',
    replace: 'command.value < head.after',
  },
  {
    name: 'restored-record-is-taken-twice',
    mistake: 'a stream appends a restored record again when its request is repeated',
    file: 'cluster/machine/streams/restoration.ts',
    find: 'after !== stream.next',
    replace: 'after > stream.next',
  },
];

/** These need messages that move between shards, or the restore of everything. */
const rowsOfAll: readonly Row[] = [
  {
    name: 'arrived-dead-letter-is-saved-twice',
    mistake: 'a backup saves the rows of an outbox that their target has taken',
    file: 'cluster/machine/shard/contents.ts',
    find: '!hasArrived(target, row.row)',
    replace: 'true',
  },
  {
    name: 'outbox-is-not-saved',
    mistake: 'a backup leaves out the rows of an outbox that their target lacks',
    file: 'cluster/machine/shard/contents.ts',
    find: '!hasArrived(target, row.row)',
    replace: 'false',
  },
  {
    name: 'vhost-gets-a-new-account',
    mistake: 'a full restore gives a virtual host the next uid',
    file: 'cluster/machine/metadata/restores.ts',
    find: 'topology.insertVhost(command.name, command.uid);',
    replace: '',
  },
  {
    name: 'restored-queue-stays-held',
    mistake: 'a restore never ends the hold of a queue',
    file: 'cluster/machine/metadata/restores.ts',
    find: 'command.isEnd ? undefined : command',
    replace: 'command',
  },
];

const hunted =
  (workload: string) =>
  (row: Row): Mutant => ({
    ...row,
    pitfall: 'backups',
    simulation: 'cluster',
    nodes: 3,
    workloads: [workload],
    seedsMax: 1_500,
  });

export const backupMutants: readonly Mutant[] = [
  ...rows.map(hunted('backing-up')),
  ...rowsOfAll.map(hunted('restoring-all')),
];
