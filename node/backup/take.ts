// Takes one backup of a running cluster, or of a part of it.
//
//   cut all groups at one instant → metadata → messages, shard by shard → new records of streams → contents → the manifest
//
// Invariant: the manifest is written last, and only if the store has every object that it names.

import type { Cut, Scope } from '../../cluster/index.ts';
import type { BridgeRow, MetadataRow, QueueRow } from '../base/saved-metadata.ts';
import type { BackupSource } from '../http-answers/index.ts';
import { blobsOf, type Contents, countOf, type RecordRun, type SavedQueue, type SavedStream } from './contents.ts';
import { CutReader, type StreamCut } from './cut-reader.ts';
import {
  backupOfObject,
  listBackups,
  type Manifest,
  manifestName,
  readContents,
  writeContents,
  writeManifest,
} from './manifest.ts';
import { type Blob, Damage, keyIdOf, objectsFolder, type Piece, type PieceWriter, storedBytesOf } from './pieces.ts';
import { covers, describeScope, guess, isVhost, rowsIn, rowsOf } from './scopes.ts';
import { BackupProblem, CutEnded, describeQueue, inParallel, type Reporter, type Source } from './site.ts';
import type { ObjectStore } from './stores/store.ts';
import { copyStream } from './stream-copy.ts';

export interface BackupJob {
  readonly id: string;
  readonly began: number;
  readonly source: Source;
  readonly cluster: BackupSource;
  /** Null: the entire cluster. */
  readonly scope: Scope | null;
  readonly store: ObjectStore;
  readonly writer: PieceWriter;
  readonly key: Buffer | null;
  /** Copies all records, also those that the store has. */
  readonly isFull: boolean;
  readonly reporter: Reporter;
  now(): number;
}

const groupsAtOnce = 2;
const streamsAtOnce = 4;
/** A cut ends if a node restarts, or if a replica moves. */
const cutsMax = 3;
const emptyStream = { first: 0, next: 0, lastTime: 0, last: null, records: [], aborted: [], readers: [], offsets: [] };

/** `missing`: what the backup lacks, though the cluster should have it. */
export async function takeBackup(job: BackupJob): Promise<{ manifest: Manifest; missing: readonly string[] }> {
  const { id, began, cluster, scope, store, writer, key } = job;
  const base = job.isFull && cluster.rescued_logs === null ? noBase : await findBase(job);
  const contents = await copyCluster(job, base);
  const { queues, streams, delayed, missing } = contents;
  const all = [...queues, ...streams, ...delayed];
  const contentsBlob = await writeContents(writer, contents);
  const pieces = [contentsBlob, ...all.flatMap(blobsOf)].flat();
  await writer.flush();
  const isStored = await storedTest(store);
  const lacking = pieces.find((piece) => !isStored(piece));
  if (lacking !== undefined)
    throw new BackupProblem(
      `${objectsFolder}/${lacking[0]} was removed from ${store.location} during the backup: run the command again`,
    );
  const manifest: Manifest = {
    id,
    cluster: { id: cluster.cluster_id, name: cluster.cluster_name },
    began,
    ended: job.now(),
    ...(scope !== null && { scope }),
    isWhole: missing.length === 0,
    key: keyIdOf(key),
    counts: {
      queues: queues.filter(({ messages }) => messages.length > 0).length,
      messages: countOf(all.flatMap(({ messages }) => messages)),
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
  if (isShared && (await store.get(manifestName(base.id!))) === null) {
    await store.delete(manifestName(id));
    throw new BackupProblem(
      `the new backup reuses records from backup ${base.id}, which was removed during the backup: run the command again`,
    );
  }
  return { manifest, missing };
}

/** Returns a test whether the store has the bytes of a piece now. It does not read them. */
async function storedTest(store: ObjectStore): Promise<(piece: Piece) => boolean> {
  const sizes = new Map((await store.list(objectsFolder)).map(({ name, bytes }) => [name, bytes]));
  return ([object, start, length]) => start + length <= (sizes.get(`${objectsFolder}/${object}`) ?? -1);
}

/** The last backup of this cluster with this key that has all of the scope. */
interface Base {
  readonly id: string | null;
  /** The saved records, by the uid of their stream. */
  readonly records: ReadonlyMap<number, readonly RecordRun[]>;
  /** The saved streams, and the queues with messages. */
  readonly saved: readonly SavedQueue[];
}
const noBase: Base = { id: null, records: new Map(), saved: [] };

async function findBase({ store, key, cluster, scope, reporter }: BackupJob): Promise<Base> {
  const { manifests } = await listBackups(store);
  const own = manifests.filter(
    (one) => one.cluster.id === cluster.cluster_id && one.key === keyIdOf(key) && covers(one.scope, scope),
  );
  for (const last of own.reverse())
    try {
      const { streams, queues, isOfRescue } = await readContents(store, key, last);
      // A rescued node may have records that its cluster never confirmed, and has given their offsets to others.
      if (isOfRescue) continue;
      const isStored = await storedTest(store);
      const isComplete = ({ blob }: { readonly blob: Blob }) => blob.every(isStored);
      const records = new Map(streams.map((stream) => [stream.uid, stream.records.filter(isComplete)]));
      return { id: last.id, records, saved: [...streams, ...queues] };
    } catch (error) {
      if (!(error instanceof Damage)) throw error;
      reporter.note(`backup ${last.id} is damaged (${error.message}), so all records are copied again`);
      break;
    }
  return noBase;
}

/** Starts over with a new cut if one ends early. The records that were copied by then count. */
async function copyCluster(job: BackupJob, base: Base): Promise<Contents> {
  const { source, scope, cluster, reporter } = job;
  // A rescued node may have unconfirmed records, whose offsets its cluster gave to others.
  const stored = new Map(
    Array.from(cluster.rescued_logs === null ? base.records : [], ([uid, runs]) => [uid, [...runs]]),
  );
  for (let cuts = 1; ; cuts++)
    try {
      return await copyCut(job, await source.cut(scope), base, stored);
    } catch (error) {
      if (!(error instanceof CutEnded) || cuts === cutsMax) throw error;
      reporter.note(`restarting the backup: ${error.message}`);
      await source.release();
    }
}

async function copyCut(job: BackupJob, cut: Cut, base: Base, stored: Map<number, RecordRun[]>): Promise<Contents> {
  const { id, source, cluster, scope, writer, reporter } = job;
  const isOfRescue = cluster.rescued_logs !== null;
  const found = await source.metadata(cut.metadata, scope?.vhost);
  const rows = scope === null ? found : rowsIn(found, scope);
  if (scope !== null && rows.length === 0)
    throw new BackupProblem(
      `the cluster has no ${describeScope(scope)}: ${guess(found, scope) ?? (isVhost(scope) ? 'check the name' : 'check the name. Queues that are not durable are not backed up')}`,
    );
  const reader = new CutReader(source, writer);
  const parts = [...cut.shards, ...cut.streams];
  await inParallel(
    parts,
    groupsAtOnce,
    (part) => reader.read(part),
    (done) => reporter.progress('Raft groups', done, parts.length),
  );
  const queueRows = rowsOf(rows, 'queue');
  const missing = (await source.doubts?.(rows, reader.routed)) ?? [];
  for (const row of isOfRescue && scope === null ? youngerThan(rows, base.saved) : [])
    missing.push(
      `the surviving nodes do not have ${describeQueue(row)}, but the earlier backup ${base.id} does. Unless it was deleted on purpose, restore it from that earlier backup`,
    );
  for (const row of queueRows)
    if (row.hold && row.topic === undefined) missing.push(`the restore of ${describeQueue(row)} had not finished`);
  if (cluster.restoring) missing.push('a full restore into the cluster had not finished when this backup was taken');
  const streams = await copyStreams(job, reader, queueRows, { base, stored, missing });
  const queues = queueRows
    .filter(({ topic }) => topic === undefined)
    .map(({ uid, vhost, name }) => ({ uid, vhost, name, ...reader.contentsOf(uid) }))
    .filter(({ messages, publishers }) => messages.length + publishers.length > 0);
  const delayed = rowsOf(rows, 'vhost')
    .map(({ uid, name }) => ({ vhost: name, messages: reader.section('delayed', uid) }))
    .filter(({ messages }) => messages.length > 0);
  const metadata = rows.map((row) => (row.kind === 'bridge' ? withPositions(row, reader.cursors) : row));
  return { id, missing, isOfRescue, metadata, queues, streams, delayed };
}

function withPositions({ cursors = {}, ...row }: BridgeRow, values: ReadonlyMap<string, number>): BridgeRow {
  const positions = Object.entries(cursors).map(([role, { name }]) => [role, values.get(name) ?? 0]);
  return { ...row, positions: Object.fromEntries(positions) };
}

/** What was created after the metadata of a rescued node. */
function youngerThan(rows: readonly MetadataRow[], saved: readonly SavedQueue[]): SavedQueue[] {
  const { lastUid } = rowsOf(rows, 'uids')[0]!;
  return saved.filter(({ uid }) => uid > lastUid);
}

interface Progress {
  readonly base: Base;
  /** The records that the store has, by the uid of their stream. */
  readonly stored: Map<number, RecordRun[]>;
  readonly missing: string[];
}

async function copyStreams(
  { source, cluster, writer, isFull, reporter }: BackupJob,
  reader: CutReader,
  rows: readonly QueueRow[],
  { base, stored, missing }: Progress,
): Promise<SavedStream[]> {
  const isOfRescue = cluster.rescued_logs !== null;
  const cuts = new Map(reader.streams.map((cut) => [cut.uid, cut]));
  const wanted = rows.filter(({ topic }) => topic !== undefined);
  const streams: SavedStream[] = [];
  const copyOne = async (row: QueueRow) => {
    const { uid, vhost, name, group } = row;
    const [what, cut] = [describeQueue(row), cuts.get(uid)];
    const named = { uid, vhost, name, topic: row.topic!, ...reader.contentsOf(uid) };
    if (cut === undefined) {
      // The stream's group has not heard of it yet. But other groups may keep messages for it.
      if (isOfRescue && reader.hasRead(group)) missing.push(`no node has a replica of ${what}`);
      return void streams.push({ ...named, ...emptyStream });
    }
    if (cut.isRestoring) return void missing.push(`${what} is being restored, so its records are not in the backup`);
    const earlier = base.records.get(uid) ?? [];
    const spare = isOfRescue && !isFull ? earlier : [];
    const { records, lost } = await copyStream(source, writer, cut, { runs: stored.getOrInsert(uid, []), spare });
    const { first, next, lastTime, last, aborted, readers } = cut;
    for (const span of lost) missing.push(`no node has records ${span.first} to ${span.end - 1} of ${what}`);
    if (isOfRescue) missing.push(...undecidedOf(cut, what));
    const savedEnd = earlier.at(-1)?.end ?? 0;
    if (isOfRescue && savedEnd > next)
      missing.push(
        `the surviving nodes have no records of ${what} from offset ${next} onward, but the earlier backup ${base.id} has records up to offset ${savedEnd - 1}. To get the missing records, restore the stream from that earlier backup`,
      );
    streams.push({ ...named, first, next, lastTime, last, records, aborted, readers, offsets: reader.offsetsOf(uid) });
  };
  await inParallel(wanted, streamsAtOnce, copyOne, (done) => reporter.progress('streams', done, wanted.length));
  return streams.sort((a, b) => a.uid - b.uid);
}

/** After a rescue the decision of a transaction may be lost, or on another node. A cut lists the open ones as aborted at its end. */
function undecidedOf({ aborted, next }: StreamCut, what: string): string[] {
  const open = aborted.filter(([, , last]) => last === next).length;
  return open === 0
    ? []
    : [
        `open transactions in ${what} are not in the backup. They may include transactions whose commit was confirmed to the producer and then lost in the outage. Transactions affected: ${open}`,
      ];
}
