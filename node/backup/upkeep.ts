// Checks backups and removes old ones. Neither needs a cluster. No state.

import { isDeepStrictEqual } from 'node:util';
import { blobsOf, type MessageRun } from './contents.ts';
import { backupOfObject, listBackups, type Manifest, manifestName } from './manifest.ts';
import { checkPiece, Damage, objectsFolder } from './pieces.ts';
import { BackupProblem, inParallel, type Reporter } from './site.ts';
import type { ObjectStore } from './stores/store.ts';

const checksAtOnce = 2;
const deletionsAtOnce = 4;
/** An object without a manifest may be one of a running backup, until that has written nothing for this long. */
const abandonedMilliseconds = 24 * 3600 * 1000;

/** Reads all pieces of these things. Returns what is wrong, with the thing that it concerns. */
export async function findDamage(
  store: ObjectStore,
  things: readonly (readonly [what: string, saved: { readonly messages: readonly MessageRun[] }])[],
  reporter: Reporter,
): Promise<string[]> {
  const pieces = things.flatMap(([what, saved]) =>
    blobsOf(saved).flatMap((blob) => blob.map((piece) => ({ what, piece }))),
  );
  const problems = new Set<string>();
  const objects = [...Map.groupBy(pieces, ({ piece: [object] }) => object)];
  // One read for each object: a backup of many small queues has as many pieces.
  const check = async ([object, own]: (typeof objects)[number]) => {
    const start = own.reduce((least, { piece }) => Math.min(least, piece[1]), Number.POSITIVE_INFINITY);
    const end = own.reduce((most, { piece }) => Math.max(most, piece[1] + piece[2]), 0);
    const bytes = await store.get(`${objectsFolder}/${object}`, { start, length: end - start });
    for (const { what, piece } of own)
      try {
        reporter.moved(checkPiece(bytes?.subarray(piece[1] - start) ?? null, piece).length);
      } catch (error) {
        if (!(error instanceof Damage)) throw error;
        problems.add(`${what}: ${error.message}`);
      }
  };
  await inParallel(objects, checksAtOnce, check, (done) => reporter.progress('objects checked', done, objects.length));
  return [...problems].sort();
}

export interface PruneRule {
  /** The latest backups of each cluster and scope that stay, however old they are; at least one. An incomplete one displaces no complete one. */
  readonly keep: number;
  /** Backups that began after this time stay too. */
  readonly since: number;
  readonly now: number;
  /** Nothing is removed. */
  readonly isDryRun: boolean;
}

export interface Pruned {
  readonly removed: readonly Manifest[];
  readonly kept: readonly Manifest[];
  readonly bytes: number;
}

/** Manifests go before their objects, so an interruption leaves no backup that lacks any. */
export async function prune(store: ObjectStore, { keep, since, now, isDryRun }: PruneRule): Promise<Pruned> {
  // Listed first: a backup that ends later than this has young objects, or its manifest is seen.
  const objects = await store.list(objectsFolder);
  const { manifests, unreadable } = await listBackups(store);
  if (unreadable[0] !== undefined)
    throw new BackupProblem(
      `${unreadable[0].problem}. Warren cannot determine which objects that backup needs, so nothing was removed. To discard that backup, delete its manifest file`,
    );
  if (manifests.length === 0 && objects.length === 0) throw new BackupProblem(`${store.location} contains no backups`);
  const stays = (one: Manifest) =>
    one.began > since ||
    manifests
      .filter(({ cluster, scope }) => cluster.id === one.cluster.id && isDeepStrictEqual(scope, one.scope))
      .filter(({ isWhole }) => isWhole || !one.isWhole)
      .slice(-keep)
      .includes(one);
  const [kept, removed] = [manifests.filter(stays), manifests.filter((one) => !stays(one))];
  if (!isDryRun) for (const { id } of removed) await store.delete(manifestName(id));
  // A backup that has ended meanwhile may share the objects of a removed one.
  const latest = isDryRun || removed.length === 0 ? [] : (await listBackups(store)).manifests;
  const needed = new Set([...kept, ...latest].flatMap((one) => one.objects));
  const ended = new Set(manifests.flatMap((one) => [one.id, ...one.objects.map(backupOfObject)]));
  const own = objects.map((object) => ({ ...object, short: object.name.slice(objectsFolder.length + 1) }));
  const running = new Set(
    own.filter(({ modified }) => now - modified < abandonedMilliseconds).map(({ short }) => backupOfObject(short)),
  );
  const unneeded = own.filter(({ short }) => {
    const backup = backupOfObject(short);
    return backup !== null && !needed.has(short) && (ended.has(backup) || !running.has(backup));
  });
  if (!isDryRun) await inParallel(unneeded, deletionsAtOnce, ({ name }) => store.delete(name));
  return { removed, kept, bytes: unneeded.reduce((sum, { bytes }) => sum + bytes, 0) };
}
