// If `warren backup verify` passes, a restore succeeds and produces the same state. Each seed generates a state (`backup-states.ts`). The test compares
// the two clusters by their backups, and also through clients (`backup-views.ts`), which notice a field that no backup contains.

import { expect, test } from 'vitest';
import type { ReaderState } from '../../cluster/index.ts';
import type { Contents, MessageRun } from '../../node/backup/contents.ts';
import { rowsOf } from '../../node/backup/scopes.ts';
import type { MetadataRow } from '../../node/base/saved-metadata.ts';
import type { Site } from '../golden/backup-scene.ts';
import { rounds } from '../support/rounds.ts';
import { testSeeds } from '../support/seed.ts';
import { readBackup, startCluster } from './backup-clients.ts';
import { generateState } from './backup-states.ts';
import { newFolder, succeed } from './backup-support.ts';
import { examine, type View } from './backup-views.ts';

async function takeVerifiedBackup(site: Site): Promise<{ folder: string; contents: Contents }> {
  const folder = newFolder();
  await succeed(site, `backup ${folder}`);
  expect(await succeed(site, `backup verify ${folder}`)).toMatchObject({ damage: [], missing: [] });
  return { folder, contents: await readBackup(folder) };
}

/** Removes what may differ between a cluster and its restored copy. */
function comparableRow(row: MetadataRow, hasEqualShards: boolean): object {
  switch (row.kind) {
    case 'queue':
      // Each cluster places its queues in its own Raft groups, and a shard offset wraps around at the number of shards.
      return { ...row, group: undefined, shardOffset: hasEqualShards ? row.shardOffset : undefined };
    case 'uids':
      // The internal streams that store consumer groups are created again, with new uids.
      return { ...row, lastUid: undefined };
    case 'permission':
    case 'topicPermission':
    case 'bridge':
      // Each cluster numbers its users.
      return { ...row, userUid: undefined };
    case 'user':
      // The user who restores keeps the password of the new cluster.
      return row.name === 'guest' ? { ...row, password: undefined } : row;
    default:
      return row;
  }
}

const sortKeys = (_key: string, value: unknown) =>
  value !== null && typeof value === 'object' && !Array.isArray(value)
    ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
    : value;

/** The consumers of a Redis group have no order. */
const comparableReader = (reader: ReaderState) =>
  'rows' in reader ? { ...reader, rows: reader.rows.map((row) => JSON.stringify(row)).sort() } : reader;

const lastUidOf = ({ metadata }: Contents): number => rowsOf(metadata, 'uids')[0]!.lastUid;

function comparableContents({ metadata, queues, streams, delayed }: Contents, hasEqualShards: boolean): View {
  const countOf = (runs: readonly MessageRun[]) => runs.reduce((sum, { count }) => sum + count, 0);
  const view: View = {};
  for (const [kind, rows] of Map.groupBy(metadata, (row) => row.kind))
    view[`${kind} rows`] = rows.map((row) => JSON.stringify(comparableRow(row, hasEqualShards), sortKeys)).sort();
  for (const { vhost, name, messages } of queues) view[`queue ${vhost} ${name}`] = countOf(messages);
  for (const { vhost, name, first, next, lastTime, readers, offsets } of streams)
    view[`stream ${vhost} ${name}`] = {
      first,
      next,
      lastTime,
      readers: readers.map(comparableReader),
      offsets: offsets.toSorted(),
    };
  for (const { vhost, messages } of delayed) view[`delayed ${vhost}`] = countOf(messages);
  return view;
}

function expectEqualViews(restored: View, original: View) {
  for (const key of new Set([...Object.keys(original), ...Object.keys(restored)]))
    expect.soft(restored[key], key).toEqual(original[key]);
}

test.each(testSeeds(rounds(1, 30)))('a verified backup restores the state of seed %i', async (seed) => {
  const settings = { 'bridges.allow': 'loopback' };
  const original = await startCluster(1, { ...settings, shards: '4' });
  const made = await generateState(original, seed);
  const first = await takeVerifiedBackup(original);
  const originalView = await examine(original, made);
  await original.cluster.stop('SIGKILL');

  const shards = ['4', '3', '7'][seed % 3]!;
  const restored = await startCluster(1, { ...settings, shards });
  await succeed(restored, `restore ${first.folder}`);
  const second = await takeVerifiedBackup(restored);
  const restoredView = await examine(restored, made);
  expectEqualViews(
    comparableContents(second.contents, shards === '4'),
    comparableContents(first.contents, shards === '4'),
  );
  expect(lastUidOf(second.contents)).toBeGreaterThanOrEqual(lastUidOf(first.contents));
  expectEqualViews(restoredView, originalView);
});
