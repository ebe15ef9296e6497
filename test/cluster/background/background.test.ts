// The pace of background work, and the disk that it writes to.

import { describe, expect, it } from 'vitest';
import { Background, type Piece } from '../../../cluster/background/background.ts';
import { steadyDisk } from '../../../cluster/background/steady-disk.ts';
import { syncFile, writeAll } from '../../../cluster/log/whole-files.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';

const mib = 1024 * 1024;

/** Runs tasks for ten seconds, and returns the pieces that each has done. */
async function piecesOf(isBusy: boolean, ...tasks: readonly (Piece & { readonly takes: number })[]): Promise<number[]> {
  const clock = createMemoryClock();
  const background = new Background(clock, { share: 0.2, restMillisecondsMax: 100 });
  const counts = tasks.map(() => 0);
  for (const [at, task] of tasks.entries())
    void (async () => {
      for (const work = background.begin(); ; await work.rest(task)) {
        await new Promise<void>((resolve) => void clock.after(task.takes, resolve));
        counts[at]!++;
        if (isBusy) background.written();
      }
    })();
  await clock.run(10_000);
  return counts;
}

describe('background work', () => {
  it('does not rest while the logs are idle', async () => {
    expect(await piecesOf(false, { takes: 4 })).toEqual([2_500]);
  });

  it('takes its share of the time while they are written, also on a slower disk', async () => {
    expect(await piecesOf(true, { takes: 4 })).toEqual([500]);
    expect(await piecesOf(true, { takes: 10 })).toEqual([200]);
  });

  it('has one share for all tasks', async () => {
    const counts = await piecesOf(true, { takes: 4 }, { takes: 4 }, { takes: 4 });
    for (const count of counts) expect(Math.abs(count - 500 / 3)).toBeLessThan(2);
  });

  it('keeps a rate of its own, also while the logs are idle', async () => {
    expect(await piecesOf(false, { takes: 4, milliseconds: 50 })).toEqual([200]);
  });

  it('does not rest while it is urgent, and other work goes on with the longest rests', async () => {
    expect(await piecesOf(true, { takes: 4, isUrgent: true }, { takes: 25 })).toEqual([2_500, 80]);
  });

  it('ends a rest when it is woken', async () => {
    const clock = createMemoryClock();
    const work = new Background(clock, { share: 1, restMillisecondsMax: 0 }).begin();
    const rest = work.rest({ milliseconds: 60_000 });
    work.wake();
    await rest;
    expect(clock.now()).toBe(0);
  });
});

describe('a steady disk', () => {
  it.each([1_000, 65_536, mib + 1, 2 * mib, 9 * mib])('writes %d bytes at a time in small pieces', async (bytes) => {
    let largest = 0;
    const disk = createMemoryDisk({
      schedule(task, operation, path, written) {
        if (operation === 'write') largest = Math.max(largest, written);
        if (operation === 'sync') largest = Math.max(largest, disk.contents(path).length - disk.syncedBytes(path));
        queueMicrotask(task);
      },
    });
    const content = Buffer.alloc(9 * mib, 'a text whose length divides no piece.');
    const file = await steadyDisk(disk).open('new', 'create');
    for (let at = 0; at < content.length; at += bytes)
      await writeAll(file, [content.subarray(at, at + 7), Buffer.alloc(0), content.subarray(at + 7, at + bytes)], at);
    await syncFile(file);
    expect(disk.contents('new').equals(content)).toBe(true);
    expect(largest).toBeLessThanOrEqual(2 * mib);
  });

  it('fails a write whose sync fails', async () => {
    const disk = createMemoryDisk();
    const file = await steadyDisk(disk).open('new', 'create');
    disk.failNext('sync', 'EIO');
    await writeAll(file, [Buffer.alloc(mib - 1)], 0);
    await expect(writeAll(file, [Buffer.alloc(1)], mib - 1)).rejects.toMatchObject({ code: 'EIO' });
  });
});
