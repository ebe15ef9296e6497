// Blocks in files of the real disk.

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Disk, DiskFile } from '../../../../cluster/index.ts';
import { createDisk } from '../../../../cluster/os/index.ts';
import { BlockFiles } from '../../../../node/bridges/outbound/block-files.ts';

const blockBytes = 128 * 1024;
const [ann, bob] = [{}, {}];

/** All numbers are of blocks. */
function start({ max = 1_000, free = 10_000, alarm = 0 } = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'warren-blocks-'));
  const [real, files, warn] = [createDisk(folder), [] as DiskFile[], vi.fn()];
  const disk: Disk = {
    ...real,
    space: async () => ({ free: files.reduce((left, { size }) => left - size, free * blockBytes), total: 0 }),
    async open(path, mode) {
      const file = await real.open(path, mode);
      const close = file.close.bind(file);
      files.push(file);
      return Object.assign(file, { close: () => close().then(() => void files.splice(files.indexOf(file), 1)) });
    },
  };
  const limits = { bytesMax: max * blockBytes, alarmBytes: () => alarm * blockBytes };
  const store = new BlockFiles(disk, limits, { info() {}, warn });
  onTestFinished(() => {
    for (const owner of [ann, bob]) store.clear(owner);
    rmSync(folder, { recursive: true });
  });
  const push = (owner: object, text = 'x') =>
    new Promise((done) => store.push(owner, Buffer.alloc(blockBytes, text.padEnd(8)), done));
  const shift = (owner: object) =>
    new Promise((done) => store.shift(owner, (block) => done(block && `${block.subarray(-8)}`.trim())));
  const fill = async (owner: object) => {
    let count = 0;
    while (count < 100 && (await push(owner))) count++;
    return count;
  };
  return { disk, folder, files, warn, store, push, shift, fill };
}

it("keeps each owner's order across files, and leaves no name and no open file", async () => {
  const { folder, files, push, shift } = start();
  writeFileSync(join(folder, 'spool'), '');
  for (let at = 0; at < 40; at++) await Promise.all([push(ann, `a${at}`), push(bob, `b${at}`)]);
  expect([readdirSync(folder), files.length]).toEqual([[], 6]);
  for (let at = 0; at < 40; at++) expect([await shift(ann), await shift(bob)]).toEqual([`a${at}`, `b${at}`]);
  expect(files).toEqual([]);
});

it("gives an owner's room back to the disk", async () => {
  const { store, files, push } = start();
  for (const owner of [ann, ann, bob, ann]) await push(owner);
  store.clear(ann);
  await expect.poll(() => files.map(({ size }) => size)).toEqual([blockBytes]);
});

it('notices that others have filled the disk', async () => {
  const { disk, push, fill } = start();
  await push(ann);
  disk.space = async () => ({ free: 0, total: 0 });
  expect(await fill(ann)).toBeLessThan(64);
});

it.each([{ max: 16 }, { free: 132, alarm: 100 }])('leaves room to others, and warns once: %o', async (limits) => {
  const { store, files, warn, fill } = start(limits);
  expect([await fill(ann), await fill(ann), await fill(bob)]).toEqual([12, 0, 3]);
  expect(warn).toHaveBeenCalledTimes(2);
  store.clear(ann);
  await expect.poll(() => files.length).toBe(3);
  expect(await fill(bob)).toBe(9);
});

it('writes no plain text, and notices a changed byte', async () => {
  const { files, push, shift } = start();
  for (const text of ['secret', 'secret']) await push(ann, text);
  const bytes = await new Promise<Buffer>((done) => files[0]!.read(0, 2 * blockBytes, (_, read) => done(read)));
  expect([bytes.length, bytes.includes('secret')]).toEqual([2 * blockBytes, false]);
  expect(bytes.lastIndexOf(bytes.subarray(0, 32))).toBe(0);
  await new Promise((done) => files[0]!.write([Buffer.of(bytes[9]! ^ 1)], 9, done));
  expect(await shift(ann)).toBeNull();
});

it('goes on after a failed write', async () => {
  const { files, push, shift } = start();
  await push(ann, 'one');
  vi.spyOn(files[0]!, 'write').mockImplementationOnce((_bytes, _at, done) => done(new Error('ENOSPC')));
  expect([await push(ann, 'two'), await push(ann, 'three')]).toEqual([false, true]);
  expect([await shift(ann), await shift(ann)]).toEqual(['one', 'three']);
});

it('serves others during a write, and forgets that block if its owner is cleared', async () => {
  const [{ store, files, push, shift }, done] = [start(), vi.fn()];
  await push(ann);
  const write = vi.spyOn(files[0]!, 'write').mockImplementation(() => {});
  store.push(ann, Buffer.alloc(blockBytes), done);
  expect([await push(bob, 'one'), await shift(bob)]).toEqual([true, 'one']);
  store.clear(ann);
  write.mock.calls[0]![2](null);
  await expect.poll(() => files.length).toBe(0);
  expect(done).not.toHaveBeenCalled();
});
