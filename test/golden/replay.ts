// Replays the golden data of a release without a cluster: each replica restores its snapshot and applies the rest of
// its log. The result has one line of hashes per replica.

import { createHash, type Hash } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { openEncryption } from '../../cluster/encryption/node-key.ts';
import { defaultLimits } from '../../cluster/index.ts';
import type { Log, LogEntry, RecoveredGroup } from '../../cluster/log/types.ts';
import { firstMarkGroup, metadataGroup } from '../../cluster/machine/groups.ts';
import type { AppliedEntry, Machine } from '../../cluster/machine/machine.ts';
import { drain } from '../../cluster/machine/snapshot-pieces.ts';
import { openNodeLog } from '../../cluster/node-log.ts';
import { createClock } from '../../cluster/os/index.ts';
import { restoreMachine } from '../../cluster/replica/restore.ts';
import type { Identity } from '../../node/server/data-folder.ts';
import type { Release } from '../e2e/released.ts';
import { createMemoryDisk } from '../support/memory-disk.ts';
import { createMemoryRandom } from '../support/memory-random.ts';
import { type Files, goldenPath, readFolder } from './folders.ts';
import { loadStore } from './memory-folders.ts';
import { encryptionKeys, noEncryption } from './scene.ts';
import { logNamesOf, type MachineOptions, readLogs } from './simulator-logs.ts';

/** Creates an empty state machine, either of this checkout or of a release. */
export type CreateMachine = (options: MachineOptions) => Machine;

/** A shard's state hash covers only some effects of an entry, so the complete state is hashed at this interval too. */
const entriesPerSnapshot = 25;

/** The golden data that each release replays. */
const foldersByRelease: Record<Release, readonly string[]> = {
  '0.1-early': ['2'],
  '0.1': ['4'],
  '0.2': ['5', 'streams/encrypted', 'streams/topics'],
  // Release 0.2 wrote `streams/plain`, but could not load one of its snapshots.
  '0.3': ['0.3', 'streams/plain'],
};

export const hashesPath = (release: string): string => goldenPath('hashes', `${release}.txt`);

export async function replayRelease(release: Release, create: CreateMachine): Promise<string> {
  let text = '';
  for (const folder of foldersByRelease[release].flatMap(dataFoldersIn))
    for (const line of await replayNode(readFolder(goldenPath(folder)), create)) text += `${folder} ${line}\n`;
  for (const name of logNamesOf(release))
    for (const { machine, entries } of readLogs(name))
      text += `${name} ${replayEntries(machine.group, create(machine), entries)}\n`;
  return text;
}

function replayEntries(group: number, machine: Machine, entries: readonly AppliedEntry[]): string {
  const [states, snapshots] = [createHash('sha256'), createHash('sha256')];
  const addSnapshot = () => snapshots.update(Buffer.concat(drain(machine.snapshot())));
  for (const [position, entry] of entries.entries()) {
    if (position % entriesPerSnapshot === 0) addSnapshot();
    machine.apply(entry);
    states.update(`${machine.stateHash()} `);
  }
  addSnapshot();
  const short = (hash: Hash) => hash.digest('hex').slice(0, 12);
  const hashes = `stateHash=${machine.stateHash()} states=${short(states)} snapshots=${short(snapshots)}`;
  return `group=${group} version=${machine.version} entries=${entries.length} ${hashes}`;
}

const dataFoldersIn = (name: string): string[] =>
  readdirSync(goldenPath(name), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('identity.gz'))
    .map((path) => join(name, dirname(path)))
    .sort();

async function replayNode(files: Files, create: CreateMachine): Promise<string[]> {
  const { node, cluster, shards, replication }: Identity = JSON.parse(`${files.get('identity')}`);
  const disk = createMemoryDisk();
  loadStore(disk, files);
  const keys = files.has('store/encryption') ? encryptionKeys : noEncryption;
  const common = {
    clusterId: cluster.clusterId,
    nodeUuid: cluster.nodes.find((member) => member.node === node)!.uuid,
    encryption: await openEncryption(disk, createMemoryRandom(1), keys),
    spareBytes: 0,
  };
  const { log, groups, streamGroups } = await openNodeLog(disk, createClock(), {
    node,
    main: { ...defaultLimits.log, ...common },
    streams: { ...defaultLimits.streams.log, ...common },
  });
  const machineOf = (replica: RecoveredGroup) => {
    const { group } = replica;
    if (group !== metadataGroup) return create({ kind: streamGroups.includes(replica) ? 'streams' : 'queues', group });
    return create({ kind: 'metadata', group, options: { shards, initial: { nodes: cluster.nodes, replication } } });
  };
  try {
    const lines: string[] = [];
    for (const replica of [...groups, ...streamGroups].sort((a, b) => a.group - b.group))
      if (replica.group < firstMarkGroup) lines.push(await replayReplica(log, replica, machineOf(replica)));
    return lines;
  } finally {
    await log.close();
  }
}

async function replayReplica(log: Log, replica: RecoveredGroup, machine: Machine): Promise<string> {
  const { group, snapshot, entries, damage } = replica;
  if (damage.length > 0) throw new Error(`group ${group} is damaged: ${damage.join('; ')}`);
  const error = snapshot.index > 0 ? await restoreMachine(log, group, machine, snapshot.index) : null;
  if (error !== null) throw error;
  const read = promisify(log.read).bind(log);
  const applied: AppliedEntry[] = [];
  for (const { index, term } of entries.filter(({ index }) => index > snapshot.index)) {
    const [entry] = (await read(group, index, index, 1)) as [LogEntry];
    if (entry.kind === 'data') applied.push({ index, term, ...entry.data });
  }
  return replayEntries(group, machine, applied);
}
