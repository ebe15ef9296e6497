// What a backup consists of. Backups are stored data: every later release reads this format.
//
//   backups/ID.json   the manifest: written last, so a backup exists once all of it is stored. It names the objects, and the blob of the contents
//   objects/ID.N      pieces (`pieces.ts`): the contents as JSON in gzip; frames of messages (`cluster/backup/frames.ts`); records, in the blocks of segments
//
// A manifest is never encrypted, so backups can be listed and pruned without their key. No state.

import { createHash, randomBytes } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { Scope } from '../../cluster/index.ts';
import type { Contents } from './contents.ts';
import { fromFormat1 } from './format-1.ts';
import { type Blob, Damage, keyIdOf, type PieceWriter, readBlob } from './pieces.ts';
import { BackupProblem } from './site.ts';
import type { ObjectStore } from './stores/store.ts';

/** Release 0.3 wrote format 1 (`format-1.ts`). */
const format = 2;
const manifestsFolder = 'backups';

export interface Manifest {
  readonly id: string;
  readonly cluster: { readonly id: string; readonly name: string };
  /** Milliseconds since 1970. */
  readonly began: number;
  readonly ended: number;
  /** Absent: the backup is of the entire cluster. */
  readonly scope?: Scope | undefined;
  /** False: `Contents.missing` names something. */
  readonly isWhole: boolean;
  /** Null: the backup is not encrypted. */
  readonly key: string | null;
  readonly counts: { readonly queues: number; readonly messages: number; readonly streams: number };
  /** Of all that a restore reads, and of what this backup has added to the store. */
  readonly bytes: number;
  readonly newBytes: number;
  /** All that have a piece of it, also those of earlier backups. */
  readonly objects: readonly string[];
  readonly contents: Blob;
}

/** Ids sort by their times. */
export const newBackupId = (now: number): string =>
  `${new Date(now).toISOString().replace(/[-:]|\.\d+/g, '')}-${randomBytes(4).toString('hex')}`;

/** The backup that has written an object; null: the file is none of a backup. */
export const backupOfObject = (name: string): string | null =>
  /^(\d{8}T\d{6}Z-[0-9a-f]{8})\.\d+/.exec(name)?.[1] ?? null;

export const manifestName = (id: string): string => `${manifestsFolder}/${id}.json`;

const sumOf = (manifest: unknown): string => createHash('sha256').update(JSON.stringify(manifest)).digest('hex');

/** Uses no thread, which would end at a random moment of a simulation. */
export const writeContents = (writer: PieceWriter, contents: Contents): Promise<Blob> =>
  writer.add(gzipSync(JSON.stringify(contents)));

export const writeManifest = (store: ObjectStore, manifest: Manifest): Promise<void> =>
  store.put(manifestName(manifest.id), [
    Buffer.from(`${JSON.stringify({ format, sha256: sumOf(manifest), manifest })}\n`),
  ]);

export interface Listing {
  /** Oldest first. */
  readonly manifests: readonly Manifest[];
  readonly unreadable: readonly { readonly id: string; readonly problem: string }[];
}

export async function listBackups(store: ObjectStore): Promise<Listing> {
  const manifests: Manifest[] = [];
  const unreadable: Listing['unreadable'][number][] = [];
  for (const { name } of await store.list(manifestsFolder)) {
    const id = /^backups\/(\d{8}T\d{6}Z-[0-9a-f]{8})\.json$/.exec(name)?.[1];
    const bytes = id === undefined ? null : await store.get(name);
    if (id === undefined || bytes === null) continue;
    const read = parseManifest(id, bytes);
    if (typeof read === 'string') unreadable.push({ id, problem: `${name} ${read}` });
    else manifests.push(read);
  }
  return { manifests: manifests.sort((a, b) => a.began - b.began), unreadable };
}

/** A text says what is wrong. */
function parseManifest(id: string, bytes: Buffer): Manifest | string {
  try {
    const file = JSON.parse(bytes.toString());
    if (file.format > format) return 'was written by a newer release of Warren: use that release';
    if (file.format >= 1 && file.sha256 === sumOf(file.manifest) && file.manifest.id === id) return file.manifest;
  } catch {}
  return 'is damaged';
}

/**
 * Returns the backup with this id, or else the latest one that `fits`. `what`: names what is wanted in errors. Never passes over an unreadable one
 * in silence, and never chooses among clusters.
 */
export async function findBackup(
  store: ObjectStore,
  id: string | undefined,
  fits: (manifest: Manifest) => Promise<boolean> | boolean = () => true,
  what = () => '',
): Promise<Manifest> {
  const { manifests, unreadable } = await listBackups(store);
  const choose = `List the backups with "warren backup list ${store.location}", and select one with --backup`;
  if (id === undefined && manifests.some(({ cluster }) => cluster.id !== manifests[0]!.cluster.id))
    throw new BackupProblem(`${store.location} contains backups of several clusters. ${choose}`);
  let found: Manifest | undefined;
  for (const one of manifests.toReversed())
    if (found === undefined && (id === undefined ? await fits(one) : one.id === id)) found = one;
  const bad = unreadable.find((one) => (id === undefined ? one.id > (found?.id ?? '') : one.id === id));
  if (bad !== undefined) throw new BackupProblem(`${bad.problem}. ${choose}`);
  if (found !== undefined) return found;
  if (id !== undefined) throw new BackupProblem(`${store.location} has no backup ${id}. ${choose}`);
  if (manifests.length > 0) throw new BackupProblem(`${store.location} has no backup of ${what()}. ${choose}`);
  throw new BackupProblem(`${store.location} contains no backups: there is no manifest in ${manifestsFolder}/`);
}

export async function readContents(store: ObjectStore, key: Buffer | null, manifest: Manifest): Promise<Contents> {
  const { id } = manifest;
  if (manifest.key !== keyIdOf(key)) {
    // A writer of the store could put a plain backup in the place of an encrypted one.
    if (manifest.key === null)
      throw new BackupProblem(
        `backup ${id} is not encrypted, but you specified a key. If the backup should be encrypted, someone may have replaced it. Otherwise, omit --key-file`,
      );
    throw new BackupProblem(
      `backup ${id} is encrypted${key === null ? '' : ' with a different key'}: specify its key file with --key-file`,
    );
  }
  const contents = JSON.parse(`${gunzipSync(await readBlob(store, key, manifest.contents))}`);
  if (contents.id !== id)
    throw new Damage(`the manifest ${manifestName(id)} points to a table of contents that has the wrong backup ID`);
  return 'definitions' in contents ? fromFormat1(contents) : contents;
}
