// A log with a full disk: necessary writes wait for room, and its spare file lets it start and clean up.

import { describe, expect, it } from 'vitest';
import { fittingBytes } from '../../../cluster/log/fitting-disk.ts';
import { openLog } from '../../../cluster/log/index.ts';
import type { Log } from '../../../cluster/log/types.ts';
import { piecesOf } from '../../../cluster/machine/snapshot-pieces.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';
import { append, clock, configuration, entries, living, options, origin, read, turns, write } from './support.ts';

const changes = { fileBytesMax: 200_000, spareBytes: 300_000, cacheBytesMax: 0 };

async function opened(disk: ReturnType<typeof createMemoryDisk>) {
  const failures: Error[] = [];
  const { log, groups } = await openLog(disk.mount(), clock, options(changes));
  log.onFatal = (error) => failures.push(error);
  return { log, groups, failures };
}

/** A log with 20 entries, and its complete spare file. */
async function begun() {
  const disk = createMemoryDisk();
  const { log, failures } = await opened(disk);
  log.createGroup(1, 11, origin);
  await append(log, write(1, { entries: entries(1, 1, 20, 1, 10_000) }));
  await grown(log);
  expect(disk.paths()).toContainEqual({ path: 'spare', bytes: 300_000 });
  return { disk, log, failures };
}

async function grown(log: Log) {
  log.roomChanged(true);
  await turns(20);
}

const rest = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds));

describe('a full disk', () => {
  it('makes the log wait, once the spare file is used up, and loses no gathered entry', async () => {
    const { disk, log, failures } = await begun();
    disk.capacity = disk.usedBytes();
    await append(log, write(1, { entries: entries(1, 21, 45, 1, 10_000) }));
    expect(disk.paths()).toContainEqual({ path: 'spare', bytes: 0 });
    let isDurable = false;
    log.append([write(1, { entries: entries(1, 46, 120, 1, 10_000) })], () => {
      isDurable = true;
    });
    await rest(600);
    expect([isDurable, failures]).toEqual([false, []]);
    disk.capacity = Infinity;
    while (!isDurable) await rest(50);
    expect((await read(log, 1, 1, 120)).length).toBe(120);
    await log.close();
    disk.kill();
    expect((await opened(disk)).groups[0]!.entries.length).toBe(120);
    expect(failures).toEqual([]);
  });

  it('does not keep a node from starting, nor its log from deleting settled messages', async () => {
    const { disk } = await begun();
    disk.kill();
    disk.capacity = disk.usedBytes();
    const { log, groups, failures } = await opened(disk);
    expect(groups[0]!.entries.length).toBe(20);
    log.roomChanged(false);
    await append(log, write(1, { entries: entries(1, 21, 21, 1), hardState: { term: 1, vote: 0, commit: 21 } }));
    await log.saveSnapshot(1, { index: 21, term: 1, configuration }, piecesOf([Buffer.alloc(100)]));
    log.compactionPoint(1);
    const before = disk.usedBytes();
    await log.collect(living(() => false));
    expect(before - disk.usedBytes()).toBeGreaterThan(150_000);
    await grown(log);
    expect(failures).toEqual([]);
  });

  it('ends the log if the system accepted a write, and then lost it: the whole file is excluded', async () => {
    const { disk, log, failures } = await begun();
    disk.failNext('sync', 'ENOSPC');
    let isDurable = false;
    log.append([write(1, { entries: entries(1, 21, 45, 1, 10_000) })], () => {
      isDurable = true;
    });
    await rest(600);
    expect([isDurable, failures]).toMatchObject([false, [{ code: 'ENOSPC' }]]);
  });

  it('without a spare file refuses a start, and does no harm', async () => {
    const { disk } = await begun();
    disk.kill();
    disk.put('spare', null);
    // The space that the start itself frees is not enough.
    disk.capacity = 1;
    await expect(opened(disk)).rejects.toMatchObject({ code: 'ENOSPC' });
    disk.kill();
    disk.capacity = Infinity;
    expect((await opened(disk)).groups[0]!.entries.length).toBe(20);
  });
});

it('gets a spare file of limited size if it is small', () => {
  const mib = 1024 * 1024;
  const bounds = {
    ...options(),
    fileBytesMax: 32 * mib,
    keptBytesMax: 16 * mib,
    pressureBytes: 256 * mib,
    compactionSlackBytes: 64 * mib,
  };
  const fitting = (diskBytes: number) => {
    const { fileBytesMax, keptBytesMax, pressureBytes, compactionSlackBytes } = fittingBytes(bounds, diskBytes);
    return [fileBytesMax, keptBytesMax, pressureBytes, compactionSlackBytes].map((bytes) => bytes / mib);
  };
  expect(fitting(100 * 1024 * mib)).toEqual([32, 16, 256, 64]);
  expect(fitting(320 * mib)).toEqual([10, 10, 40, 20]);
  expect(fitting(10 * mib)).toEqual([1, 1, 4, 1]);
  const reused = (diskBytes: number) => fittingBytes({ ...bounds, reusedFilesMax: 64 }, diskBytes).reusedFilesMax;
  expect([100 * 1024 * mib, 320 * mib, 10 * mib].map(reused)).toEqual([64, 2, 0]);
});
