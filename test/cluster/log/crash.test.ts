// Faults and crashes of the log, on the disk in memory: confirmed entries are there, dropped ones do not come back, damage is reported.

import { describe, expect, it } from 'vitest';
import { RecordKind, readRecordHeader, viewOf } from '../../../cluster/log/codec.ts';
import { openLog } from '../../../cluster/log/index.ts';
import type { Store } from '../../../cluster/log/store.ts';
import { type Log, unknownIndex } from '../../../cluster/log/types.ts';
import { piecesOf } from '../../../cluster/machine/snapshot-pieces.ts';
import { createMemoryDisk, diskError, type MemoryDisk } from '../../support/memory-disk.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { rounds } from '../../support/rounds.ts';
import { testSeeds } from '../../support/seed.ts';
import { Run } from './run.ts';
import { runLogSeed } from './seed.ts';
import {
  append,
  beginInMemory,
  configuration,
  drain,
  encryption,
  entries,
  entry,
  installed,
  living,
  loadState,
  origin,
  read,
  rejection,
  reopen,
  someEncrypted,
  turns,
  write,
} from './support.ts';

const open = beginInMemory;

/** Offsets of the records in an unsealed file, found by their headers. */
function recordOffsets(disk: MemoryDisk, path: string): number[] {
  const bytes = disk.contents(path);
  const salt = bytes.readUInt32LE(8);
  const offsets: number[] = [];
  for (let at = bytes.readUInt16LE(6); ;) {
    const header = readRecordHeader(bytes, viewOf(bytes), at, salt);
    if (header === null) return offsets;
    if (header.kind === RecordKind.entry) offsets.push(at);
    at += 80 + header.payloadBytes;
  }
}

describe('torn or damaged', () => {
  async function tail() {
    const { disk, log } = await open();
    await append(log, write(1, { entries: entries(1, 1, 3, 1) }));
    await append(log, write(1, { entries: entries(1, 4, 6, 1) }));
    const path = disk.paths().find(({ path: name, bytes }) => name.endsWith('.log') && bytes > 500)!.path;
    disk.kill();
    return { disk, path, offsets: recordOffsets(disk, path) };
  }

  it('cuts a torn tail off', async () => {
    for (const place of [0, 40, 90, 179]) {
      const { disk, path, offsets } = await tail();
      disk.corrupt(path, offsets[4]! + place);
      const { log, groups } = await reopen(disk);
      expect(groups[0]!.entries.map((item) => item.index)).toEqual([1, 2, 3, 4]);
      await append(log, write(1, { entries: [entry(1, 5, 2)] }));
      await log.close();
      expect((await reopen(disk)).groups[0]!.entries.map((item) => item.term)).toEqual([1, 1, 1, 1, 2]);
    }
  });

  it('excludes a group with damage below its durable index, and names the place', async () => {
    for (const place of [0, 40, 90, 179]) {
      const { disk, path, offsets } = await tail();
      disk.corrupt(path, offsets[1]! + place);
      const { groups } = await reopen(disk, { mayHold: { replica: 11, groups: [1] } });
      expect(groups[0]).toMatchObject({ entries: [], repairTo: unknownIndex });
      expect(groups[0]!.damage[0]).toContain(path);
      expect(groups[0]!.damage[0]).toContain(` ${offsets[1]}`);
    }
  });

  it("makes entries durable that it found only in the system's cache", async () => {
    const { disk, log } = await open();
    disk.stalled = true;
    log.append([write(1, { entries: entries(1, 1, 3, 1) })], () => {});
    await turns();
    disk.stalled = false;
    await turns();
    disk.kill();
    const { groups } = await reopen(disk);
    for (let seed = 0; seed < 4; seed++) {
      disk.crash(createMemoryRandom(seed));
      const again = await reopen(disk);
      expect(again.groups[0]!.entries.length).toBe(groups[0]!.entries.length);
    }
  });

  /** What the system lost of a log that then ended, and how much of it the next process found. */
  async function lostByTheSystem(
    fails: (disk: MemoryDisk, log: Log, add: () => void) => Promise<void>,
    system: Partial<Pick<MemoryDisk, 'hasDirectReads' | 'dropsLostBlocks'>>,
    firstEntryBytes: number,
  ) {
    const { disk, log } = await open({ fileBytesMax: 300_000 });
    Object.assign(disk, system);
    await append(log, write(1, { entries: entries(1, 1, 20, 1, firstEntryBytes) }));
    log.onFatal = () => {};
    await fails(disk, log, () => log.append([write(1, { entries: entries(1, 21, 30, 1, 16_000) })], () => {}));
    disk.kill();
    const { log: next, groups } = await reopen(disk, { fileBytesMax: 300_000 });
    expect(groups[0]!.entries.length).toBe(30);
    await append(next, write(1, { entries: entries(1, 31, 60, 2) }));
    return disk;
  }

  it.each([
    [
      'last batch',
      async (disk: MemoryDisk, _log: Log, add: () => void) => {
        disk.failNext('sync', 'EIO');
        add();
        await turns();
      },
    ],
    [
      'last footer',
      async (disk: MemoryDisk, log: Log, add: () => void) => {
        add();
        await turns();
        disk.failNext('sync', 'EIO');
        await log.close();
      },
    ],
    [
      'last batch, with nobody left to be told',
      async (disk: MemoryDisk, _log: Log, add: () => void) => {
        disk.stalled = true;
        add();
        await turns();
        // The process dies while its bytes are written and not synced yet.
        disk.kill({ integer: () => 0, bytes: (length) => Buffer.alloc(length) });
        disk.failWriteBack();
      },
    ],
  ] as const)(
    'writes elsewhere what a failed disk may have lost, though it can be read: the %s',
    async (_what, fails) => {
      for (const system of [{}, { hasDirectReads: false }, { dropsLostBlocks: true }])
        for (let seed = 0; seed < 12; seed++) {
          // The loss begins in the file's first block, or after it.
          const disk = await lostByTheSystem(fails, system, seed % 2 === 0 ? 100 : 1_000);
          disk.crash(createMemoryRandom(seed));
          const again = await reopen(disk, { fileBytesMax: 300_000, cacheBytesMax: 0 });
          expect(again.groups[0]!.damage).toEqual([]);
          expect((await read(again.log, 1, 1, 60)).length).toBe(60);
        }
    },
  );

  it('finds damage in sealed files when it reads them, and repairs a damaged footer', async () => {
    const { disk, log } = await open({ cacheBytesMax: 0, fileBytesMax: 2048 });
    await append(log, write(1, { entries: entries(1, 1, 40, 1) }));
    await turns();
    const path = disk.paths().find(({ path: name }) => name.endsWith('.log'))!.path;
    const { length } = disk.contents(path);
    disk.corrupt(path, 700);
    expect(await rejection(read(log, 1, 1, 20))).toMatchObject({ code: 'corrupt', file: path });
    expect((await read(log, 1, 20, 40)).length).toBe(21);
    await log.close();
    disk.corrupt(path, 700);
    disk.corrupt(path, length - 60);
    const again = await reopen(disk);
    expect(again.groups[0]).toMatchObject({ damage: [] });
    expect((await read(again.log, 1, 1, 40)).length).toBe(40);
    await again.log.close();
    expect(disk.contents(path).length).toBe(length);
    disk.corrupt(path, 700);
    disk.corrupt(path, length - 60);
    expect((await reopen(disk)).groups[0]!.damage[0]).toContain(path);
  });

  it('deletes nothing because of a damaged manifest or snapshot', async () => {
    const { disk, log } = await open();
    await append(log, write(1, { entries: entries(1, 1, 9, 1) }));
    await log.saveSnapshot(1, { index: 5, term: 1, configuration }, piecesOf([Buffer.alloc(1000, 7)]));
    await log.close();
    const before = disk.paths();
    for (const offset of [3, 100]) {
      disk.corrupt('manifest', offset);
      disk.corrupt('manifest.copy', offset);
      expect(await rejection(reopen(disk))).toMatchObject({ code: 'corrupt', file: 'manifest' });
      disk.corrupt('manifest', offset);
      disk.corrupt('manifest.copy', offset);
    }
    expect(disk.paths()).toEqual(before);
    disk.corrupt('snapshots/1-5-1', 500);
    const again = await reopen(disk);
    expect(await rejection(loadState(again.log, 1))).toMatchObject({ code: 'corrupt', file: 'snapshots/1-5-1' });
    expect(before.length).toBeGreaterThan(2);
  });

  it('scans nothing after a clean end, and reads no payloads of sealed files', async () => {
    const { disk, log } = await open({ fileBytesMax: 300_000 });
    for (let i = 0; i < 40; i++) await append(log, write(1, { entries: [entry(1, i + 1, 1, 50_000)] }));
    await log.close();
    let bytes = 0;
    const schedule = disk.counts.read;
    disk.fault = () => null;
    const inner = disk.open.bind(disk);
    disk.open = async (path, mode) => {
      const file = await inner(path, mode);
      const readInner = file.read.bind(file);
      file.read = (offset, length, done) =>
        readInner(offset, length, (error, found) => {
          bytes += found.length;
          done(error, found);
        });
      return file;
    };
    const { groups } = await reopen(disk, { fileBytesMax: 300_000 });
    expect(groups[0]!.entries.length).toBe(40);
    expect(disk.counts.read - schedule).toBeLessThan(60);
    expect(bytes).toBeLessThan(100_000);
  });
});

describe('one write at a time', () => {
  it('gathers during a pending write, keeps the order, and keeps entries in memory until they are durable', async () => {
    const { disk, log } = await open({ cacheBytesMax: 0 });
    const order: number[] = [];
    const writesBefore = disk.counts.write;
    disk.stalled = true;
    for (let i = 1; i <= 50; i++) log.append([write(1, { entries: [entry(1, i, 1)] })], () => order.push(i));
    await turns();
    expect(log.status().writeInFlight).toBe(true);
    expect(order).toEqual([]);
    expect(disk.counts.write - writesBefore).toBe(1);
    for (let i = 1; i <= 50; i++) expect(log.cached(1, i)).toBeDefined();
    disk.stalled = false;
    await turns();
    expect(order).toEqual(Array.from({ length: 50 }, (_, i) => i + 1));
    expect(disk.counts.write - writesBefore).toBe(2);
    expect(log.cached(1, 50)).toBeUndefined();
    expect((await read(log, 1, 1, 50)).length).toBe(50);
  });

  it('reads at most two pieces at once, and neighbours together', async () => {
    let reading = 0;
    let most = 0;
    const disk = createMemoryDisk({
      schedule: (task, operation) => {
        if (operation !== 'read') return queueMicrotask(task);
        most = Math.max(most, ++reading);
        setImmediate(() => {
          reading--;
          task();
        });
      },
    });
    const { log } = await reopen(disk, { cacheBytesMax: 0, fileBytesMax: 300_000 });
    log.createGroup(1, 11, origin);
    await append(log, write(1, { entries: entries(1, 1, 200, 1) }));
    most = 0;
    const before = disk.counts.read;
    const all = await Promise.all([read(log, 1, 1, 200), read(log, 1, 50, 150), read(log, 1, 199, 200)]);
    expect(all.map((found) => found.length)).toEqual([200, 101, 2]);
    expect(most).toBe(2);
    expect(disk.counts.read - before).toBeLessThan(15);
  });

  it.each(['write', 'sync'] as const)('ends with the first error of %s', async (operation) => {
    const { disk, log } = await open();
    const fatal: Error[] = [];
    log.onFatal = (error) => fatal.push(error);
    let done = 0;
    disk.fault = (kind) => (kind === operation ? diskError('EIO', 'x') : null);
    for (let i = 1; i <= 5; i++) log.append([write(1, { entries: [entry(1, i, 1)] })], () => done++);
    await turns();
    disk.fault = null;
    log.append([write(1, { entries: [entry(1, 6, 1)] })], () => done++);
    await turns();
    expect(fatal.length).toBe(1);
    expect(done).toBe(0);
    expect((await rejection(log.saveSnapshot(1, { index: 1, term: 1, configuration }, piecesOf([])))).code).toBe(
      'failed',
    );
    await log.close();
    disk.crash(createMemoryRandom(1));
    expect((await reopen(disk)).groups[0]!.entries.length).toBeLessThanOrEqual(1);
  });

  it('does not delete files that are being read or sent', async () => {
    const { disk, log } = await open({ cacheBytesMax: 0, fileBytesMax: 2048 });
    await append(log, write(1, { entries: entries(1, 1, 60, 1) }));
    await log.saveSnapshot(1, { index: 50, term: 1, configuration }, piecesOf([Buffer.from('first')]));
    log.compactionPoint(1);
    const reader = await log.openSnapshotStream(1, [3, 40], 0);
    await log.saveSnapshot(1, { index: 55, term: 1, configuration }, piecesOf([Buffer.from('second')]));
    log.compactionPoint(1);
    await log.collect(living(() => false));
    expect((await drain(reader, 64)).includes('first')).toBe(true);
    expect(disk.paths().some(({ path }) => path === 'snapshots/1-50-1')).toBe(true);
    reader.close();
    await turns();
    expect(disk.paths().some(({ path }) => path === 'snapshots/1-50-1')).toBe(false);
    const files = log.status().files;
    await log.collect(living(() => false));
    expect(log.status().files).toBe(files - 2);
  });
});

describe('crashes', () => {
  const seeds = testSeeds(rounds(20, 60));

  it.each([0, 1, 2, 3])('lose nothing that was confirmed and bring nothing back, part %i', async (part) => {
    for (const seed of seeds.filter((candidate) => candidate % 4 === part)) {
      const run = new Run(seed, openLog, someEncrypted(seed));
      try {
        await run.open();
        for (let life = 0; life < 6; life++) {
          for (let steps = run.random.integer(40); steps > 0; steps--) {
            run.step();
            (run.log as Store).check();
            for (let pause = run.random.integer(4) * run.random.integer(12); pause > 0; pause--)
              await Promise.resolve();
          }
          await run.verifyVolatile();
          const end = run.random.integer(8);
          if (end === 0) await run.log.close();
          else if (end === 1) run.disk.kill(run.random);
          else run.disk.crash(run.random);
          await run.open();
          await run.verify();
        }
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
    }
  });

  it.each(testSeeds(rounds(4, 100)))('lose nothing while the disk fails too (log seed %i)', (seed) => runLogSeed(seed));

  // The end mark named a file without records (840, 1027); a deleted file came back torn (107); the manifest still listed a group that had been
  // emptied twice since (979, 2055).
  it.each([107, 840, 979, 1027, 2055])('are not mistaken for damage (log seed %i)', (seed) => runLogSeed(seed));

  it.each([7, 11, 19, 23])('lose nothing of an encrypted log (log seed %i)', (seed) =>
    runLogSeed(seed, openLog, { encryption }),
  );

  it('leave the old or the new state when a snapshot is being installed', async () => {
    const source = await open({ fileBytesMax: 2000 });
    await append(source.log, write(1, { entries: entries(1, 1, 40, 2) }));
    await append(source.log, write(1, { entries: entries(1, 41, 60, 4), hardState: { term: 4, vote: 0, commit: 60 } }));
    const meta = { index: 55, term: 4, configuration };
    await source.log.saveSnapshot(1, meta, piecesOf([Buffer.alloc(2000, 5)]));
    const reader = await source.log.openSnapshotStream(1, [20, 35, 50], 30);
    const bytes = await drain(reader, 1 << 20);
    const stride = rounds(3, 1);
    let before = 0;
    let after = 0;
    for (let cut = 0; cut < 120; cut += stride) {
      const target = await open({ fileBytesMax: 2000 });
      await append(target.log, write(1, { entries: entries(1, 1, 30, 2) }));
      await append(
        target.log,
        write(1, { entries: entries(1, 31, 70, 3), hardState: { term: 4, vote: 2, commit: 30 } }),
      );
      const staging = await target.log.createSnapshotStaging(1, meta);
      staging.write(0, bytes, () => {});
      let isInstalled = false;
      // The disk stops after this many operations.
      let left = cut;
      const random = createMemoryRandom(cut);
      target.disk.fault = () => {
        if (left-- === 0) queueMicrotask(() => target.disk.crash(random));
        return null;
      };
      void installed(staging).then(() => {
        isInstalled = true;
      });
      await turns(4);
      target.disk.fault = null;
      if (left >= 0) target.disk.crash(random);
      const { log, groups } = await reopen(target.disk, { fileBytesMax: 2000 });
      const [group] = groups;
      if (group!.snapshot.index === 55) {
        after++;
        expect(group!.entries).toEqual([]);
        expect([30, 35, 50].map((index) => log.has(1, index))).toEqual([true, true, true]);
        expect([31, 36, 56].map((index) => log.has(1, index))).toEqual([false, false, false]);
        expect((await read(log, 1, 50, 50))[0]!.term).toBe(4);
        expect((await loadState(log, 1))!.state.length).toBe(2000);
        await append(log, write(1, { entries: entries(1, 56, 58, 5) }));
      } else {
        before++;
        expect(isInstalled).toBe(false);
        expect(group!.entries.map((item) => item.term)).toEqual([...Array(30).fill(2), ...Array(40).fill(3)]);
        expect(target.disk.paths().some(({ path }) => path.endsWith('.kept'))).toBe(false);
      }
      expect(group!.hardState).toEqual({ term: 4, vote: 2, commit: 30 });
      await log.close();
      await (await reopen(target.disk, { fileBytesMax: 2000 })).log.close();
    }
    expect(before * stride).toBeGreaterThan(10);
    expect(after * stride).toBeGreaterThan(10);
  });
});
