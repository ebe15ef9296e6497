// Slow reads while the log changes: files are deleted, entries are replaced.

import { describe, expect, it } from 'vitest';
import { recordHeaderBytes } from '../../../cluster/log/codec.ts';
import { piecesOf } from '../../../cluster/machine/snapshot-pieces.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';
import { append, configuration, entries, living, origin, read, rejection, reopen, turns, write } from './support.ts';

/** A log of group 1 whose disk answers no read of log files while `isSlow`. */
async function open() {
  const held: (() => void)[] = [];
  const state = { isSlow: false };
  const disk = createMemoryDisk({
    schedule: (task, operation, path) => {
      if (state.isSlow && operation === 'read' && path.startsWith('log/')) held.push(task);
      else queueMicrotask(task);
    },
  });
  const { log } = await reopen(disk, { cacheBytesMax: 0, fileBytesMax: 2048 });
  log.createGroup(1, 1, origin);
  const answer = async () => {
    state.isSlow = false;
    for (const task of held.splice(0)) task();
    await turns();
  };
  return { log, state, held, answer };
}

describe('a pending read', () => {
  it('keeps the file that it reads, and no longer', async () => {
    const { log, state, held, answer } = await open();
    await append(log, write(1, { entries: entries(1, 1, 60, 1) }));
    state.isSlow = true;
    const reading = read(log, 1, 3, 4);
    await turns();
    expect(held.length).toBeGreaterThan(0);
    await log.saveSnapshot(1, { index: 50, term: 1, configuration }, piecesOf([Buffer.from('state')]));
    log.compactionPoint(1);
    await log.collect(living(() => false));
    const files = log.status().files;
    await answer();
    expect(await reading).toEqual(entries(1, 3, 4, 1));
    await log.collect(living(() => false));
    expect(log.status().files).toBe(files - 1);
    await log.close();
  });

  it('never returns or caches an entry that was replaced meanwhile', async () => {
    const { log, state, held, answer } = await open();
    await append(log, write(1, { entries: entries(1, 1, 60, 1) }));
    state.isSlow = true;
    const replaced = rejection(read(log, 1, 20, 22));
    const untouched = read(log, 1, 3, 4);
    await turns();
    expect(held.length).toBeGreaterThan(0);
    await append(log, write(1, { truncateFrom: 21, entries: entries(1, 21, 40, 2) }));
    await answer();
    expect((await replaced).code).toBe('missing');
    expect(await untouched).toEqual(entries(1, 3, 4, 1));
    expect(await read(log, 1, 20, 22)).toEqual([...entries(1, 20, 20, 1), ...entries(1, 21, 22, 2)]);
    await log.close();
  });

  it('finds no damage in a file that was sealed without the entries that it reads', async () => {
    const { log, state, answer } = await open();
    await append(log, write(1, { entries: entries(1, 1, 10, 1) }));
    state.isSlow = true;
    const replaced = rejection(read(log, 1, 7, 10));
    await turns();
    await append(log, write(1, { truncateFrom: 6, entries: entries(1, 6, 60, 2) }));
    await answer();
    expect((await replaced).code).toBe('missing');
    await log.close();
  });
});

it('pinned payloads are durable, are where the log says, and keep their files', async () => {
  const disk = createMemoryDisk();
  const { log } = await reopen(disk, { fileBytesMax: 2048 });
  log.createGroup(1, 1, origin);
  const written = entries(1, 1, 60, 1);
  log.append([write(1, { entries: written })], () => {});
  const pinned = await log.pinPayloads(1, 3, 60);
  const check = () => {
    for (const entry of written.slice(2)) {
      const { file, place } = pinned.find(entry.index)!;
      const durable = disk.contents(file.path).subarray(0, disk.syncedBytes(file.path));
      expect(entry).toMatchObject({ data: { payload: durable.subarray(place, place + entry.bytes) } });
    }
  };
  check();
  const between = written.slice(2, -1).reduce((sum, { bytes }) => sum + recordHeaderBytes + bytes, 0);
  expect(pinned.spanBytes / between).toSatisfy((ratio) => ratio >= 1 && ratio < 1.3);
  await log.saveSnapshot(1, { index: 60, term: 1, configuration }, piecesOf([Buffer.from('state')]));
  log.compactionPoint(1);
  await log.collect(living(() => false));
  check();
  const { files } = log.status();
  pinned.release(true);
  await log.collect(living(() => false));
  expect(log.status().files).toBeLessThan(files);
  expect(disk.paths().filter(({ path }) => path.includes('reused'))).toEqual([]);
  await log.close();
});
