// The room of obsolete log files is used for new ones: nothing of the old content comes back, and each file that others rely on ends where it should.

import { expect, it } from 'vitest';
import { encodeTrailer, readRecordHeader, viewOf } from '../../../cluster/log/codec.ts';
import { ReusableFiles } from '../../../cluster/log/reusable-files.ts';
import type { Log, LogOptions } from '../../../cluster/log/types.ts';
import { piecesOf } from '../../../cluster/machine/snapshot-pieces.ts';
import { createMemoryDisk, type MemoryDisk } from '../../support/memory-disk.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { append, begin, configuration, entries, living, read, reopen, turns, write } from './support.ts';

const limits = { fileBytesMax: 16 * 1024, cacheBytesMax: 0, reusedFilesMax: 2 };
const entryBytes = 1000;

/** Appends entries one by one until `last`, and deletes every file that holds only older ones. */
async function appendAndForget(log: Log, first: number, last: number, bytes = entryBytes): Promise<void> {
  for (let index = first; index <= last; index++)
    await append(log, write(1, { entries: entries(1, index, index, 1, bytes) }));
  await log.saveSnapshot(1, { index: last, term: 1, configuration }, piecesOf([Buffer.from('state')]));
  log.compactionPoint(1);
  await log.collect(living(() => false));
}

const logFiles = (disk: MemoryDisk) =>
  disk
    .paths()
    .filter(({ path }) => path.endsWith('.log'))
    .sort((a, b) => (a.path < b.path ? -1 : 1));
const reusable = (disk: MemoryDisk) => disk.paths().filter(({ path }) => path.includes('reused'));

/** Counts the files that were created, in the order of the log. */
async function started(changes: Partial<LogOptions> = {}) {
  const disk = createMemoryDisk();
  const overwritten: string[] = [];
  const mounted = disk.mount();
  const open: typeof mounted.open = (path, mode) => {
    if (mode === 'overwrite') overwritten.push(path);
    return mounted.open(path, mode);
  };
  return { disk, overwritten, log: await begin({ ...mounted, open }, { ...limits, ...changes }) };
}

it('overwrites obsolete files, and keeps few of them', async () => {
  const { disk, overwritten, log } = await started();
  await appendAndForget(log, 1, 100);
  expect(reusable(disk).length).toBe(2);
  await appendAndForget(log, 101, 200);
  expect(overwritten.length).toBeGreaterThanOrEqual(2);
  for (let index = 201; index <= 210; index++)
    await append(log, write(1, { entries: entries(1, index, index, 1, entryBytes) }));
  expect(await read(log, 1, 201, 210)).toEqual(entries(1, 201, 210, 1, entryBytes));
  await log.close();
  expect(reusable(disk)).toEqual([]);
  const again = await reopen(disk.mount(), limits);
  expect(again.groups[0]!.entries.at(-1)!.index).toBe(210);
  expect(await read(again.log, 1, 201, 210)).toEqual(entries(1, 201, 210, 1, entryBytes));
});

it('finds the end of an overwritten file after its process died, whatever follows there', async () => {
  const { disk, overwritten, log } = await started();
  await appendAndForget(log, 1, 100);
  let last = 100;
  const isInOldFile = () => overwritten.length > 0 && logFiles(disk).at(-1)!.bytes > limits.fileBytesMax / 2;
  while (!(isInOldFile() && last % 7 === 0)) {
    last++;
    await append(log, write(1, { entries: entries(1, last, last, 1, entryBytes) }));
  }
  disk.kill();
  const again = await reopen(disk.mount(), limits);
  expect(again.groups[0]!.damage).toEqual([]);
  expect(again.groups[0]!.entries.at(-1)!.index).toBe(last);
});

it('only the last file is longer than its records: releases without reuse take any other for a damaged one', async () => {
  const { disk, overwritten, log } = await started();
  const wrong = new Set<string>();
  disk.watch = () => {
    const files = logFiles(disk).filter(({ bytes }) => bytes > 200);
    for (const { path } of files.slice(0, -1)) {
      const content = disk.contents(path);
      const salt = content.readUInt32LE(8);
      const at = Number(content.readBigUInt64LE(content.length - 24));
      const footer = content.subarray(at, -32);
      if (!content.subarray(-32).equals(encodeTrailer(footer, at, salt))) wrong.add(path);
    }
  };
  await appendAndForget(log, 1, 100);
  await appendAndForget(log, 101, 200);
  disk.watch = null;
  expect([...wrong]).toEqual([]);
  expect(overwritten.length).toBeGreaterThanOrEqual(2);
});

it('a reused file holds records of one file only, however often its room was used before', async () => {
  const { disk, overwritten, log } = await started();
  const salts = new Set<number>();
  const found: number[] = [];
  disk.watch = (operation, path, phase) => {
    if (operation !== 'rename' || phase !== 'after' || !path.endsWith('.log')) return;
    const [{ path: reused } = { path: '' }] = reusable(disk).slice(-1);
    const bytes = disk.contents(reused);
    salts.add(bytes.readUInt32LE(8));
    const view = viewOf(bytes);
    const held = [...salts].filter((salt) => bytes.some((_, at) => readRecordHeader(bytes, view, at, salt) !== null));
    found.push(held.length);
  };
  for (let first = 1; first < 400; first += 40) await appendAndForget(log, first, first + 39);
  disk.watch = null;
  expect(overwritten.length).toBeGreaterThan(8);
  expect(found.length).toBeGreaterThan(8);
  expect(new Set(found)).toEqual(new Set([1]));
});

it('has every confirmed entry and no damage after a power failure at any moment of reuse', async () => {
  let ended = 0;
  for (let k = 1; k <= 480; k += 3) {
    const { disk, log } = await started();
    const random = createMemoryRandom(k);
    await appendAndForget(log, 1, 60);
    let left = k;
    let confirmed = 60;
    disk.watch = (_operation, _path, phase) => {
      if (phase === (k % 2 === 0 ? 'before' : 'after') && --left === 0) disk.halt();
    };
    let isDone = false;
    void (async () => {
      for (let first = 61; first <= 180; first += 30) {
        for (let index = first; index < first + 30; index++) {
          await append(log, write(1, { entries: entries(1, index, index, 1, entryBytes) }));
          confirmed = index;
        }
        await appendAndForget(log, first + 30, first + 29);
      }
      isDone = true;
    })();
    while (left > 0 && !isDone) await turns(1);
    if (!isDone) ended++;
    disk.crash(random);
    disk.calm();
    const { log: again, groups } = await reopen(disk.mount(), limits);
    const { damage, entries: there, snapshot } = groups[0]!;
    expect([k, damage]).toEqual([k, []]);
    const last = there.at(-1)?.index ?? snapshot.index;
    expect([k, last >= confirmed]).toEqual([k, true]);
    const first = there[0]?.index ?? last + 1;
    expect(await read(again, 1, first, last)).toEqual(entries(1, first, last, 1, entryBytes));
  }
  expect(ended).toBeGreaterThan(20);
});

it('gives the room of reusable files back at once when the disk is full, even to a write that waits', async () => {
  const large = 16 * entryBytes;
  const { disk, log } = await started({ fileBytesMax: 16 * limits.fileBytesMax, reusedFilesMax: 4 });
  await appendAndForget(log, 1, 80, large);
  expect(reusable(disk).length).toBeGreaterThan(2);
  disk.capacity = disk.usedBytes();
  let isDurable = false;
  log.append([write(1, { entries: entries(1, 81, 84, 1, large) })], () => {
    isDurable = true;
  });
  await turns(20);
  expect(isDurable).toBe(false);
  log.roomChanged(false);
  while (!isDurable) await turns(1);
  // The writer has prepared the last reusable file as its next file.
  expect(reusable(disk).length).toBe(1);
});

it('never gives a new file the salt of the records below it', async () => {
  const disk = createMemoryDisk();
  disk.put('log/0000000007.log', Buffer.alloc(100));
  const files = new ReusableFiles(disk, 1, 10, false);
  const old = { kind: 0, path: 'log/0000000007.log', sequence: 7, salt: 42, bytes: 100, cipher: null } as const;
  expect(await files.keep(old)).toBe(true);
  expect(files.take(42)).toBe(null);
  expect(files.take(43)).toBe('log/reused-7.tmp');
  expect(files.take(44)).toBe(null);
});
