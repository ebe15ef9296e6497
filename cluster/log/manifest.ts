// The manifest: for each group, what must survive the deletion of log files. It is small, and the log cannot be opened without it. So there are two
// copies with the same content, written one after the other, each replaced as a whole (temporary file, sync, rename, folder sync). It is text, so
// that people can read it: `warren-manifest 3 <crc32 of the rest>`, then a line of JSON.
//
// Meaning: hard states, truncations and pending repairs are as of the end of log file `coveredTo`; records in later files are replayed on top. Two
// kinds of files are garbage: log files up to `coveredTo` that are not listed, and kept files that neither the manifest nor a later checkpoint names.
//
// Invariants: a file is deleted only after both copies no longer name it, so either copy alone is enough to open the log. Log files name the
// generation that both copies had when the file was made: two copies that are older than that were restored from elsewhere, and are refused.

import type { HardState, SnapshotMeta } from '#raft-ts';
import { crc32 } from '../checksums/sums.ts';
import type { Disk } from '../ports.ts';
import { LogError } from './errors.ts';
import { removeIfPresent, writeWholeFile } from './whole-files.ts';

export const manifestPath = 'manifest';
export const manifestCopyPath = 'manifest.copy';
const copies = [manifestPath, manifestCopyPath];
const temporaryPath = 'manifest.tmp';
const manifestVersion = 3;

/** Identifies a sealed file, so that a replacement or a shortened copy is noticed; and names the groups concerned if it is missing. */
export interface ManifestFile {
  readonly sequence: number;
  readonly salt: number;
  readonly bytes: number;
  /** Groups with entries in the file. */
  readonly groups: readonly number[];
}

/** Entries of the group at or above `from`, in log files before `position`, are dropped. */
export interface Truncation {
  readonly position: number;
  readonly from: number;
}

export interface ManifestGroup {
  readonly group: number;
  readonly replica: number;
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  /** True if there is a snapshot file. False for the position at which the group was created. */
  readonly snapshotStored: boolean;
  readonly compacted: { readonly index: number; readonly term: number };
  readonly truncations: readonly Truncation[];
  /** Entries up to this index may have been acknowledged and are lost; 0 if none. */
  readonly repairTo: number;
  /** The reset that precedes the snapshot; 0 if none. Kept files with a lower sequence are void. */
  readonly keptFrom: number;
  /** Damage found in this group's log; empty if it is sound. A damaged replica must be rebuilt, and nothing of its log counts until then. */
  readonly damage: readonly string[];
}

export interface Manifest {
  readonly clusterId: string;
  readonly nodeUuid: string;
  /** The manifest's number, which ascends with every manifest written. */
  readonly generation: number;
  readonly coveredTo: number;
  /** Log files up to `coveredTo`, ascending. */
  readonly files: readonly ManifestFile[];
  readonly keptFiles: readonly ManifestFile[];
  /** The end of the durable part of the file that was being written. */
  readonly durable: { readonly sequence: number; readonly bytes: number };
  /** Sequence of the next new file: all lower ones are used. */
  readonly nextSequence: number;
  readonly groups: readonly ManifestGroup[];
}

/** Writes both copies. Resolves once both are durable. */
export async function writeManifest(disk: Disk, manifest: Manifest): Promise<void> {
  const json = `${JSON.stringify(manifest)}\n`;
  const checksum = crc32(json).toString(16).padStart(8, '0');
  const bytes = Buffer.from(`warren-manifest ${manifestVersion} ${checksum}\n${json}`, 'utf8');
  for (const path of copies) {
    await removeIfPresent(disk, temporaryPath);
    await writeWholeFile(disk, temporaryPath, bytes);
    await disk.rename(temporaryPath, path);
    await disk.syncFolder('');
  }
}

export interface FoundManifest {
  readonly manifest: Manifest;
  /** Paths of unusable copies. */
  readonly damaged: readonly string[];
}

/** The newest sound copy, or null if there is no copy at all. Throws `corrupt` and `version`: a damaged manifest never counts as a missing one. */
export async function readManifest(disk: Disk): Promise<FoundManifest | null> {
  let newest: Manifest | null = null;
  let failure: LogError | null = null;
  const damaged: string[] = [];
  for (const path of copies) {
    const bytes = await readIfReadable(disk, path);
    if (bytes === null) continue;
    const found = bytes instanceof LogError ? bytes : parse(bytes, path);
    if (found instanceof LogError) {
      // If only one copy has another version, its version number is damaged, or an upgrade was interrupted. The other copy is enough.
      if (failure === null || found.code === 'version') failure = found;
      damaged.push(path);
    } else if (newest === null || found.generation > newest.generation) newest = found;
  }
  if (newest !== null) return { manifest: newest, damaged };
  if (failure !== null) throw failure;
  return null;
}

async function readIfReadable(disk: Disk, path: string): Promise<Buffer | LogError | null> {
  try {
    return await disk.readFile(path);
  } catch (error) {
    return new LogError(
      'corrupt',
      `the manifest (the list of Raft log files) cannot be read: ${(error as Error).message}`,
      path,
    );
  }
}

function parse(bytes: Buffer, path: string): Manifest | LogError {
  const text = bytes.toString('utf8');
  const lineEnd = text.indexOf('\n');
  const match = /^warren-manifest (\d+) ([0-9a-f]{8})$/.exec(text.slice(0, Math.max(0, lineEnd)));
  if (match === null)
    return new LogError('corrupt', 'the manifest (the list of Raft log files) has a damaged first line', path, 0);
  const json = text.slice(lineEnd + 1);
  if (crc32(json) !== Number.parseInt(match[2]!, 16))
    return new LogError(
      'corrupt',
      'the manifest (the list of Raft log files) does not match its checksum',
      path,
      lineEnd + 1,
    );
  if (Number(match[1]) !== manifestVersion) return new LogError('version', 'unknown manifest version', path);
  return JSON.parse(json) as Manifest;
}
