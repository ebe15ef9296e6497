// One backup of one stream, while its cut ends or a prune runs beside it.

import { expect, test } from 'vitest';
import { noteFrame } from '../../../cluster/backup/frames.ts';
import { BlockWriter } from '../../../cluster/index.ts';
import { listBackups, newBackupId, readContents } from '../../../node/backup/manifest.ts';
import { PieceWriter } from '../../../node/backup/pieces.ts';
import { CutEnded, type Source } from '../../../node/backup/site.ts';
import { openFolder } from '../../../node/backup/stores/folder.ts';
import type { ObjectStore } from '../../../node/backup/stores/store.ts';
import { type BackupJob, takeBackup } from '../../../node/backup/take.ts';
import { findDamage, prune } from '../../../node/backup/upkeep.ts';
import { newFolder } from '../../e2e/backup-support.ts';

const [group, uid] = [5, 9];
const reporter = { progress() {}, moved() {}, note() {} };
const newStore = () => openFolder(newFolder(), new AbortController().signal);

const part = { node: 1, cut: 'cut', group };

/** A stream of two records, which are read one by one. */
function sourceOf(): Source {
  const stream = {
    uid,
    first: 0,
    next: 2,
    lastTime: 1,
    last: null,
    isRestoring: false,
    cleanParts: [],
    originalsFirst: 0,
  };
  const row = {
    kind: 'queue',
    uid,
    group,
    vhost: '/',
    name: 'log',
    topic: 'log',
    autoDelete: false,
    arguments: {},
  } as const;
  return {
    cut: async () => ({ time: 0, metadata: part, shards: [], streams: [part] }),
    metadata: async () => [row],
    page: async (_, page) => (page > 0 ? Buffer.alloc(0) : noteFrame({ kind: 'stream', stream })),
    async records(_part, _uid, from) {
      const blocks = new BlockWriter(from);
      const message = { payload: Buffer.alloc(4), flags: 0, keyStart: 0, propertiesStart: 2, bodyStart: 4, bodyEnd: 4 };
      blocks.add({ ...message, before: [] }, 1);
      blocks.endBlock();
      return { blocks: blocks.take(), next: from + 1, isLost: false };
    },
    release: async () => {},
  };
}

function backUp(store: ObjectStore, began: number, more: Partial<BackupJob> = {}) {
  const [id, { key = null }] = [newBackupId(began), more];
  const cluster = { cluster_id: 'c', rescued_logs: null, groups: [group] } as never;
  const writer = new PieceWriter(store, key, id, () => {});
  const job = {
    id,
    began,
    source: sourceOf(),
    cluster,
    scope: null,
    store,
    writer,
    key,
    isFull: false,
    reporter,
    now: Date.now,
  };
  return takeBackup({ ...job, ...more });
}

test('a backup starts over if its cut ends, and keeps the records that it has copied', async () => {
  const [store, source, reads] = [newStore(), sourceOf(), [] as number[]];
  const records: Source['records'] = async (one, stream, from, end) => {
    if (reads.push(from) === 2) throw new CutEnded('the node has restarted');
    return source.records(one, stream, from, end);
  };
  const { manifest } = await backUp(store, 1_000, { source: { ...source, records } });
  expect(reads).toEqual([0, 1, 1]);
  expect((await readContents(store, null, manifest)).streams).toMatchObject([
    { records: [{ first: 0 }, { first: 1 }] },
  ]);
});

test('a backup gives up if each of its cuts ends', async () => {
  const records = () => Promise.reject(new CutEnded('the node has restarted'));
  await expect(backUp(newStore(), 1_000, { source: { ...sourceOf(), records } })).rejects.toThrow('has restarted');
});

test.each([
  ['ends before the manifest of a backup that shares what it removes', 1],
  ['has listed the backups before that manifest', 2],
])('no backup is damaged by a prune that %s', async (_, left) => {
  const store = newStore();
  const key = Buffer.alloc(32, 1);
  await backUp(store, 1_000);
  await backUp(store, 2_000, { key });
  const pruneOf = (one: ObjectStore) => prune(one, { keep: 1, since: Date.now(), now: Date.now(), isDryRun: false });
  if (left === 1) {
    const put: ObjectStore['put'] = async (name, ...rest) => {
      if (name.startsWith('backups/')) await pruneOf(store);
      await store.put(name, ...rest);
    };
    await expect(backUp({ ...store, put }, 3_000)).rejects.toThrow('was removed during the backup');
  } else {
    let third: Promise<unknown> | undefined;
    await pruneOf({ ...store, delete: (name) => (third ??= backUp(store, 3_000)).then(() => store.delete(name)) });
  }
  const { manifests } = await listBackups(store);
  expect(manifests).toHaveLength(left);
  for (const manifest of manifests) {
    const [stream] = (await readContents(store, manifest.key === null ? null : key, manifest)).streams;
    expect(await findDamage(store, [['log', stream!]], reporter)).toEqual([]);
  }
});
