// Takes one backup of a running cluster.
//
//   places at other brokers, offsets of groups → the cuts of all shards and streams, at once → definitions → messages, shard by shard → new records → contents → the manifest
//
// Invariants: offsets and places are read before the cuts, so a restored group or shovel repeats and never skips. Definitions are read after the cuts,
// so they have every queue that still exists. The manifest is written last, and only if the store has every object that it names.

import type { CutHandle } from '../../cluster/index.ts';
import type { BackupCatalog, BackupSource } from '../http-answers/index.ts';
import {
  cutStreams,
  cutsAtOnce,
  type Offsets,
  readersOf,
  readOffsets,
  type Sections,
  type StreamCut,
  sectionKey,
  storeMessages,
  undecidedOf,
} from './cut-reader.ts';
import {
  backupOfObject,
  blobsOf,
  type CatalogRow,
  type Contents,
  listBackups,
  type Manifest,
  manifestName,
  type RecordRun,
  readContents,
  type SavedStream,
  writeContents,
  writeManifest,
} from './manifest.ts';
import { type Blob, Damage, keyIdOf, objectsFolder, type Piece, type PieceWriter, storedBytesOf } from './pieces.ts';
import { BackupProblem, describe, inParallel, lostPlace, type Reporter, type Source } from './site.ts';
import type { ObjectStore } from './stores/store.ts';
import { copyStream, lostRecords } from './stream-copy.ts';

export interface BackupJob {
  readonly id: string;
  readonly began: number;
  readonly source: Source;
  readonly cluster: BackupSource;
  readonly store: ObjectStore;
  readonly writer: PieceWriter;
  readonly key: Buffer | null;
  /** Copies all records, also those that the store has. */
  readonly isFull: boolean;
  readonly reporter: Reporter;
  now(): number;
}

const streamsAtOnce = 4;
const emptyStream = { first: 0, next: 0, lastTime: 0, last: null, records: [], aborted: [], readers: [], offsets: [] };

/** `missing`: what the backup lacks, though the cluster should have it. */
export async function takeBackup(job: BackupJob): Promise<{ manifest: Manifest; missing: readonly string[] }> {
  const { id, began, source, cluster, store, writer, key, reporter } = job;
  const isOfRescue = cluster.rescued_logs !== null;
  const { base, earlier, saved } = job.isFull && !isOfRescue ? noBase : await earlierRecords(job);
  const pulls = await source.pulls();
  const offsets = await readOffsets(source, cluster);
  const { shards, streamCuts, moments } = await cutAll(job);
  const catalog = await source.catalog();
  const definitions = await source.definitions();
  const sections: Sections = new Map();
  const told = (done: number) => reporter.progress('shards of queues', done, shards.length);
  const misrouted = new Map<string, number>();
  const storeShard = async (cut: CutHandle) => {
    const routed = await storeMessages(source, cut, writer, sections);
    const node = routed > 0 && (await source.outdatedNode?.(cut));
    if (node) misrouted.set(node, (misrouted.get(node) ?? 0) + routed);
  };
  await inParallel(shards, 1, storeShard, told);
  const messagesOf = (uid: number) =>
    (['queue', 'travelling'] as const).flatMap((kind) => sections.get(sectionKey(kind, uid)) ?? []);
  const missing = [...lostOf(source, catalog), ...doubtsOf(source, catalog)];
  for (const row of isOfRescue ? youngerThan(catalog, saved) : [])
    missing.push(`only backup ${base} has ${describeRow(row)}: restore it from there, unless it was deleted since`);
  for (const row of catalog.queues)
    if (row.topic === undefined && source.youngerQueues?.has(row.uid))
      missing.push(`${describe('queue', row)} is younger than the latest copy of its shard, and may lack its messages`);
  for (const [node, count] of misrouted)
    missing.push(
      `dead letters and delayed messages that were routed by the older bindings of ${node} may be missing: ${count}. A backup of that node alone has them in the queues that it knows`,
    );
  for (const row of catalog.queues)
    if (row.restoring) missing.push(`the restore of ${describe('queue', row)} has not ended: run its command again`);
  for (const pull of pulls) if (pull.position === null) missing.push(lostPlace(pull));
  if (cluster.restoring) missing.push('a restore into this cluster has not ended: run its command again');
  const streams = await copyStreams(job, streamCuts, { catalog, base, earlier, offsets, messagesOf, moments, missing });
  const queues = catalog.queues
    .map((row) => ({ ...row, messages: messagesOf(row.uid) }))
    .filter(({ topic, messages }) => topic === undefined && messages.length > 0);
  const delayed = catalog.vhosts
    .map(({ uid, name }) => ({ vhost: name, messages: sections.get(sectionKey('delayed', uid)) ?? [] }))
    .filter(({ messages }) => messages.length > 0);
  const accessKeys = catalog.access_keys;
  const contents: Contents = {
    id,
    moments,
    missing,
    isOfRescue,
    definitions,
    accessKeys,
    ownQueues: catalog.own_queues,
    pulls,
    queues,
    streams,
    delayed,
  };
  const all = [...queues, ...streams, ...delayed];
  const contentsBlob = await writeContents(writer, contents);
  const pieces = [contentsBlob, ...all.flatMap(blobsOf)].flat();
  await writer.flush();
  const isStored = await storedTest(store);
  const lacking = pieces.find((piece) => !isStored(piece));
  if (lacking !== undefined)
    throw new BackupProblem(
      `${objectsFolder}/${lacking[0]} has gone from ${store.location} meanwhile: run the command again`,
    );
  const manifest: Manifest = {
    id,
    cluster: { id: cluster.cluster_id, name: cluster.cluster_name },
    began,
    ended: job.now(),
    isWhole: missing.length === 0,
    key: keyIdOf(key),
    counts: {
      queues: queues.length,
      messages: all.flatMap(({ messages }) => messages).reduce((sum, { count }) => sum + count, 0),
      streams: streams.length,
    },
    bytes: storedBytesOf(pieces),
    newBytes: writer.bytes,
    objects: [...new Set(pieces.map(([object]) => object))],
    contents: contentsBlob,
  };
  await writeManifest(store, manifest);
  // A prune removes manifests, and then looks which objects the others need. So it has seen this manifest, or has left the base so far.
  const isShared = manifest.objects.some((object) => backupOfObject(object) !== id);
  if (isShared && (await store.get(manifestName(base!))) === null) {
    await store.delete(manifestName(id));
    throw new BackupProblem(
      `backup ${base}, whose records this one shares, was removed meanwhile: run the command again`,
    );
  }
  return { manifest, missing };
}

const describeRow = (row: CatalogRow): string => describe(row.topic === undefined ? 'queue' : 'stream', row);

/** Uids ascend, so a catalog that lacks a lower one than its highest has seen that one deleted. */
function youngerThan({ queues }: BackupCatalog, rows: readonly CatalogRow[]): CatalogRow[] {
  const highest = queues.reduce((most, { uid }) => Math.max(most, uid), 0);
  return rows.filter(({ uid }) => uid > highest);
}

/** What lay in the groups that a rescue has lost. */
function lostOf({ lostGroups = new Set() }: Source, { queues }: BackupCatalog): string[] {
  const things = queues.filter(({ group }) => lostGroups.has(group));
  return [
    ...things.map((row) => `no node has a copy of ${describeRow(row)}`),
    ...Array.from(
      lostGroups,
      (group) => `no node has group ${group}, with any offsets, delayed messages and dead letters that it kept`,
    ),
  ];
}

/** What a rescue of several nodes may have lost. */
function doubtsOf({ doubtfulGroups = new Map(), lostGroups }: Source, { queues }: BackupCatalog) {
  return [...doubtfulGroups].flatMap(([group, why]) => {
    if (lostGroups!.has(group)) return [];
    const things = queues.filter((row) => row.group === group);
    return [`group ${group}`, ...things.map(describeRow)].map(
      (what) => `${what} may lack its latest changes, because ${why}`,
    );
  });
}

/** Returns a test whether the store has the bytes of a piece now. It does not read them. */
async function storedTest(store: ObjectStore): Promise<(piece: Piece) => boolean> {
  const sizes = new Map((await store.list(objectsFolder)).map(({ name, bytes }) => [name, bytes]));
  return ([object, start, length]) => start + length <= (sizes.get(`${objectsFolder}/${object}`) ?? -1);
}

interface Base {
  /** The id of the last backup of this cluster with this key. */
  readonly base: string | null;
  /** The records of that backup, by the uid of their stream. */
  readonly earlier: ReadonlyMap<number, readonly RecordRun[]>;
  /** The streams of that backup, and its queues with messages. */
  readonly saved: readonly CatalogRow[];
}
const noBase: Base = { base: null, earlier: new Map(), saved: [] };

async function earlierRecords({ store, key, cluster, reporter }: BackupJob): Promise<Base> {
  const { manifests } = await listBackups(store);
  const own = manifests.filter((one) => one.cluster.id === cluster.cluster_id && one.key === keyIdOf(key));
  for (const last of own.reverse())
    try {
      const { streams, queues, isOfRescue } = await readContents(store, key, last);
      // A rescued node may have records that its cluster never confirmed, and has given their offsets to others.
      if (isOfRescue) continue;
      const isStored = await storedTest(store);
      const isWhole = ({ blob }: { readonly blob: Blob }) => blob.every(isStored);
      const earlier = new Map(streams.map(({ uid, records }) => [uid, records.filter(isWhole)]));
      return { base: last.id, earlier, saved: [...streams, ...queues] };
    } catch (error) {
      if (!(error instanceof Damage)) throw error;
      reporter.note(`backup ${last.id} is damaged (${error.message}), so all records are copied again`);
      break;
    }
  return noBase;
}

async function cutAll({ source, cluster }: BackupJob) {
  const shards: CutHandle[] = [];
  const streamCuts: StreamCut[] = [];
  const moments: Record<string, number> = {};
  await inParallel(cluster.groups, cutsAtOnce, async ({ group, streams }) => {
    const cut = streams ? null : await source.cut({ group, subject: 'messages' });
    const found = streams ? await cutStreams(source, group) : [];
    if (cut !== null) shards.push(cut);
    for (const stream of found) streamCuts.push(stream);
    const time = (cut ?? found[0])?.time;
    if (time !== undefined) moments[`group ${group}`] = time;
  });
  return { shards, streamCuts, moments };
}

interface Gathered extends Omit<Base, 'saved'> {
  readonly catalog: BackupCatalog;
  readonly offsets: Offsets;
  messagesOf(uid: number): SavedStream['messages'];
  readonly moments: Record<string, number>;
  readonly missing: string[];
}

async function copyStreams(
  { source, cluster, writer, isFull, reporter }: BackupJob,
  cuts: readonly StreamCut[],
  gathered: Gathered,
): Promise<SavedStream[]> {
  const { catalog, base, earlier, offsets, messagesOf, moments, missing } = gathered;
  const rows = new Map(catalog.queues.map((row) => [row.uid, row]));
  const wanted = cuts.filter(({ uid }) => rows.has(uid));
  const streams: SavedStream[] = [];
  const copyOne = async (begun: StreamCut) => {
    const { uid } = begun;
    const row = rows.get(uid)!;
    const what = describe('stream', row);
    if (begun.isRestoring) return void missing.push(`${what} is being restored, and its records are left out`);
    const runs = earlier.get(uid) ?? [];
    // A rescued node may have unconfirmed records, whose offsets its cluster gave to others.
    const stored = cluster.rescued_logs === null ? { runs, spare: [] } : { runs: [], spare: isFull ? [] : runs };
    const copy = await copyStream(source, writer, begun, stored, what);
    if (copy === null) return reporter.note(`${what} was deleted meanwhile: the backup has none of its records`);
    const { first, next, lastTime, last, aborted, time } = copy.cut;
    // The queues that shovels fill are as old as the first cut.
    const readers = readersOf(begun, catalog);
    if (time !== begun.time) moments[`stream ${uid}`] = time;
    for (const lost of copy.lost) missing.push(lostRecords(lost, what));
    if (cluster.rescued_logs !== null) missing.push(...undecidedOf(copy.cut, what));
    const savedEnd = runs.at(-1)?.end ?? 0;
    if (cluster.rescued_logs !== null && savedEnd > next)
      missing.push(
        `${what} ends before offset ${next}, and in backup ${base} before ${savedEnd}: restore it from there`,
      );
    const own = { first, next, lastTime, last, records: copy.records, aborted, readers };
    streams.push({ ...row, topic: row.topic!, ...own, offsets: offsets.get(uid) ?? [], messages: messagesOf(uid) });
  };
  await inParallel(wanted, streamsAtOnce, copyOne, (done) => reporter.progress('streams', done, wanted.length));
  // No node that a rescue has left has these, but other groups may keep messages for them.
  const cut = new Set(cuts.map(({ uid }) => uid));
  for (const { topic, ...row } of cluster.rescued_logs === null ? [] : catalog.queues) {
    if (topic === undefined || cut.has(row.uid)) continue;
    if (!source.lostGroups?.has(row.group)) missing.push(`no node has a copy of ${describe('stream', row)}`);
    const messages = messagesOf(row.uid);
    if (messages.length > 0) streams.push({ ...row, topic, ...emptyStream, messages });
  }
  return streams.sort((a, b) => a.uid - b.uid);
}
