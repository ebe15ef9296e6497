// Encryption that is turned on, and off, for a log with messages: all files are rewritten in the background, and no message is lost.

import { expect, it } from 'vitest';
import { Encryption } from '../../../cluster/encryption/encryption.ts';
import { openLog } from '../../../cluster/log/index.ts';
import type { LogOptions } from '../../../cluster/log/types.ts';
import { piecesOf } from '../../../cluster/machine/snapshot-pieces.ts';
import { createMemoryDisk, type MemoryDisk } from '../../support/memory-disk.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { batchEntry, LiveMessages, verifyLive } from './live.ts';
import { append, configuration, createRestlessClock, encryption, options, origin, write } from './support.ts';

const bodies = Array.from({ length: 20 }, () => 50);
const limits: Partial<LogOptions> = { fileBytesMax: 16 * 1024, cacheBytesMax: 0, keptBytesMax: 64 * 1024 };

/** Files with a body of `live.ts`, or the state of a snapshot. */
const readable = (disk: MemoryDisk) =>
  disk
    .paths()
    .map(({ path }) => path)
    .filter((path) => /[12]\/\d+\.\d+;|state of/.test(disk.contents(path).toString('latin1')));

/** Opens the log, and does the host's periodic work until no file is left from before. */
async function rewritten(disk: MemoryDisk, live: LiveMessages, changes: Partial<LogOptions>) {
  const mounted = disk.mount();
  const { log, groups } = await openLog(mounted, createRestlessClock(), options({ ...limits, ...changes }));
  // A file counts as left until it is deleted.
  const uncounted: string[] = [];
  const remove = mounted.remove.bind(mounted);
  mounted.remove = (path) => {
    if (changes.encryption?.isOn && log.status().outdatedFiles < readable(disk).length) uncounted.push(path);
    return remove(path);
  };
  log.onFatal = (error) => expect.fail(error.message);
  const last = new Map(groups.map(({ group, entries, compacted }) => [group, compacted.index + entries.length]));
  const pressed = new Set<number>();
  log.onPressure = (group) => pressed.add(group);
  const atFirst = log.status().outdatedFiles;
  for (let round = 0; log.status().outdatedFiles > 0; round++) {
    if (round === 100) expect.fail(`${log.status().outdatedFiles} files are left`);
    for (const group of pressed) {
      pressed.delete(group);
      const meta = { index: last.get(group)!, term: 1, configuration };
      await log.saveSnapshot(group, meta, piecesOf([Buffer.from(`state of ${group}`)]));
    }
    for (const group of last.keys()) log.compactionPoint(group);
    await log.collect(live);
    await log.compact(live);
  }
  expect(uncounted).toEqual([]);
  await verifyLive(log, live);
  return { log, atFirst };
}

it('leaves no readable file, and the way back leaves no encrypted one', async () => {
  const disk = createMemoryDisk();
  const live = new LiveMessages();
  const { log } = await openLog(disk.mount(), createRestlessClock(), options(limits));
  for (const group of [1, 2]) log.createGroup(group, group, origin);
  for (let index = 1; index <= 40; index++)
    for (const group of [1, 2]) {
      live.add(group, index, bodies);
      await append(log, write(group, { entries: [batchEntry(group, index, 1, bodies)] }));
    }
  // Group 2 has a snapshot of its last entry, and writes nothing any more.
  const meta = { index: 40, term: 1, configuration };
  await log.saveSnapshot(2, meta, piecesOf([Buffer.from('state of 2')]));
  await log.saveSnapshot(1, { ...meta, index: 1 }, piecesOf([Buffer.from('state of 1')]));
  for (const { group, index, ordinal } of [...live.messages()])
    if (ordinal % 3 === 0) live.settle(group, index, ordinal);
  disk.kill();

  const on = await rewritten(disk, live, { encryption });
  expect(on.atFirst).toBeGreaterThan(4);
  expect(readable(disk)).toEqual([]);
  disk.crash(createMemoryRandom(1));
  const again = await rewritten(disk, live, { encryption });
  expect(again.atFirst).toBe(0);
  disk.kill();

  const off = new Encryption(Buffer.alloc(32, 7), false, createMemoryRandom(8));
  expect((await rewritten(disk, live, { encryption: off })).atFirst).toBeGreaterThan(1);
  disk.kill();
  // Nothing needs the key any more.
  await rewritten(disk, live, {});
  expect(readable(disk).length).toBeGreaterThan(1);
});
