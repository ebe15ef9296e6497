// Brings the streams of a rescued node straight into another cluster, with the offsets of their readers: a backup and a restore without a store.
// Such a node removes no records, so they can be read while they are needed. No state.

import type { BackupSource } from '../http-answers/index.ts';
import { cutStreams, readersOf, readOffsets, undecidedOf } from './cut-reader.ts';
import type { CatalogRow, SavedStream } from './manifest.ts';
import { restoreStreams } from './restore-streams.ts';
import { BackupProblem, describe, inParallel, type Reporter, type Source, type Target } from './site.ts';
import { firstTimeOf, lostRecords } from './stream-copy.ts';
import { committedBlocks } from './stream-records.ts';
import { look, nameOf, stepsAtOnce } from './targets.ts';

export interface TransferJob {
  readonly source: Source;
  readonly cluster: BackupSource;
  readonly target: Target;
  /** Undefined: all. */
  readonly vhost: string | undefined;
  readonly reporter: Reporter;
  now(): number;
}

/** `left`: what has not arrived, for people. A repeated transfer adds nothing twice. */
export async function transferStreams(job: TransferJob): Promise<{ streams: number; left: string[] }> {
  const { source, cluster, target, vhost } = job;
  const offsets = await readOffsets(source, cluster);
  const catalog = await source.catalog();
  const rows = catalog.queues.filter((row) => row.vhost === (vhost ?? row.vhost));
  const rowOf = new Map(rows.map((row) => [row.uid, row]));
  const left: string[] = [];
  let brought = 0;
  for (const { group } of cluster.groups.filter(({ streams }) => streams)) {
    const id = idOf(cluster, group);
    const streams: SavedStream[] = [];
    for (const cut of await cutStreams(source, group)) {
      const { uid, first, next, lastTime, last, aborted, isRestoring } = cut;
      const readers = readersOf(cut, catalog);
      const row = rowOf.get(uid);
      if (row === undefined) continue;
      const oldest = first < next ? await source.records(uid, first, first + 1) : null;
      const firstTime = firstTimeOf(Buffer.concat(oldest?.blocks ?? []));
      const own = { first, next, lastTime, last, aborted, readers, offsets: offsets.get(uid) ?? [], messages: [] };
      const records = [{ first, end: next, firstTime, blob: [] }];
      // Dead letters and delayed messages still arrive there, and a copy from before them is not this stream.
      const stream = { ...row, topic: row.topic!, ...own, records, version: next };
      const what = describe('stream', row);
      const { state, rival } = await target.step(nameOf(id, stream), look);
      if (rival !== null) throw unfinished(row);
      // Queues have moved since such a copy. Another one would make the stream refuse their dead letters.
      const wasCopiedEmpty =
        state === 'free' && (await target.step(nameOf(id, { ...stream, version: 0 }), look)).state === 'open';
      left.push(...undecidedOf(cut, what));
      if (isRestoring) left.push(`${what}: it was being restored there`);
      else if (state === 'open') continue;
      else if (state !== 'taken' && !wasCopiedEmpty) streams.push(stream);
      else if (first < next)
        left.push(
          `${what}: it has had other records here, or an earlier run has left it or has copied less. Back that node up, and restore that with --topic '${row.topic}' and --as`,
        );
    }
    const blocks = (one: SavedStream, at: number) => blocksOf(source, one, at, left);
    await restoreStreams({ ...job, id, maxAge: null, isForced: false, blocks }, streams);
    brought += streams.length;
  }
  for (const group of source.lostGroups ?? []) {
    for (const row of rows)
      if (row.group === group) left.push(`${describe('stream', row)}: that node has no copy of it`);
    left.push(`group ${group}, which may have offsets of consumer groups: that node has no copy of it`);
  }
  return { streams: brought, left };
}

/** Such a stream has taken nothing but that copy, so deleting it is safe. */
const unfinished = (row: CatalogRow) =>
  new BackupProblem(`${describe('stream', row)} has an unfinished copy here that cannot go on: delete it here`);

/** Another node's copy of a stream is the same only if its log is. */
const idOf = ({ cluster_id, rescued_logs }: BackupSource, group: number): string =>
  JSON.stringify([cluster_id, rescued_logs!.find((log) => log.group === group)]);

/** For a rescue that moves only queues. The streams count as copied empty, because a later copy would refuse the dead letters of those queues. */
export async function leaveStreams(job: TransferJob): Promise<void> {
  const { source, cluster, target, vhost } = job;
  const rows = (await source.catalog()).queues.filter(
    (row) => row.topic !== undefined && row.vhost === (vhost ?? row.vhost),
  );
  await inParallel(rows, stepsAtOnce, async (row) => {
    const name = nameOf(idOf(cluster, row.group), { ...row, messages: [], version: 0 });
    const { state, rival } = await target.step(name, look);
    // A stream that is half copied would refuse publishers for ever.
    if (rival !== null) throw unfinished(row);
    if (state !== 'free' && state !== 'restoring') return;
    await target.step(name, { kind: 'claim' });
    await target.step(name, { kind: 'open', first: 0, next: 0, lastTime: 0, last: null });
  });
}

async function* blocksOf(
  source: Source,
  stream: SavedStream,
  position: number,
  left: string[],
): AsyncGenerator<Buffer> {
  const what = describe('stream', stream);
  const committed = committedBlocks(stream);
  for (let from = Math.max(stream.first, position); from < stream.next;) {
    const read = await source.records(stream.uid, from, stream.next);
    if (read === null) throw new BackupProblem(`${what} was deleted there meanwhile`);
    if (read.isLost) left.push(lostRecords({ first: from, end: read.next }, what));
    yield* committed(Buffer.concat(read.blocks), from);
    from = read.next;
  }
}
