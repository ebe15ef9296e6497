// The node's key: made once, sealed by the operator's key, and never lost by a crash or a change of that key.

import { describe, expect, it } from 'vitest';
import { type EncryptionKeys, nodeKeyPaths, openEncryption } from '../../../cluster/encryption/node-key.ts';
import { createMemoryDisk, type MemoryDisk } from '../../support/memory-disk.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { append, entries, origin, reopen, write } from '../log/support.ts';

const [first, second, third] = [1, 2, 3].map((byte) => Buffer.alloc(32, byte)) as [Buffer, Buffer, Buffer];
const none: EncryptionKeys = { key: null, oldKey: null };
const random = createMemoryRandom(1);

const open = (disk: MemoryDisk, keys: Partial<EncryptionKeys>) =>
  openEncryption(disk.mount(), random, { ...none, ...keys });

/** A disk whose node has a key, and a file's text that this key opens. */
async function started() {
  const disk = createMemoryDisk();
  const cipher = (await open(disk, { key: first }))!.create()!;
  const sealed = Buffer.concat(cipher.seal(5, [Buffer.from('text')]));
  const opens = async (keys: Partial<EncryptionKeys>) =>
    (await open(disk, keys))!.open(cipher.label, 'file').open(5, sealed)?.toString() === 'text';
  return { disk, opens };
}

const contents = (disk: MemoryDisk) => nodeKeyPaths.map((path) => disk.contents(path).toString());

it('is not made unless a key is given', async () => {
  const disk = createMemoryDisk();
  expect(await open(disk, {})).toBeUndefined();
  expect(await open(disk, { oldKey: first })).toBeUndefined();
  expect(disk.paths()).toEqual([]);
});

it('is the same after each start, and after a crash', async () => {
  const { disk, opens } = await started();
  const before = contents(disk);
  disk.crash(random);
  expect(await opens({ key: first })).toBe(true);
  expect(contents(disk)).toEqual(before);
});

describe('a missing or wrong key', () => {
  it.each([
    ['none', {}, /are encrypted, but no key is configured\. Set encryption\.key\.file to the key file/],
    ['another', { key: second }, /encrypted with key \w{16}, but the node is configured with \w{16}/],
    ['two others', { key: second, oldKey: third }, /the node is configured with \w{16} and \w{16}/],
  ])('is refused, and nothing changes: %s', async (_name, keys, text) => {
    const { disk } = await started();
    const before = contents(disk);
    await expect(open(disk, keys)).rejects.toMatchObject({ code: 'locked', message: expect.stringMatching(text) });
    expect(contents(disk)).toEqual(before);
  });
});

describe('a change of the key', () => {
  it('seals the same key of the node anew, and the old one is needed no more', async () => {
    const { disk, opens } = await started();
    expect(await opens({ key: second, oldKey: first })).toBe(true);
    expect(await opens({ key: second })).toBe(true);
    await expect(open(disk, { key: first })).rejects.toMatchObject({ code: 'locked' });
  });

  it('loses nothing if the process ends at any operation', async () => {
    for (let k = 1; k < 40; k++) {
      const { disk, opens } = await started();
      let left = k;
      disk.watch = (_operation, _path, phase) => {
        if (phase === 'before' && --left === 0) disk.halt();
      };
      const changed = open(disk, { key: second, oldKey: first });
      await Promise.race([changed, new Promise((resolve) => setImmediate(resolve))]);
      const isOver = left > 0;
      disk.watch = null;
      disk.crash(random);
      expect(await opens({ key: second, oldKey: first }), `operation ${k}`).toBe(true);
      expect(await opens({ key: second })).toBe(true);
      if (isOver) return;
    }
    expect.fail('the change has no end');
  });
});

it('is not replaced by a new one while files need it', async () => {
  const disk = createMemoryDisk();
  const { log } = await reopen(disk, { encryption: (await open(disk, { key: first }))! });
  log.createGroup(1, 1, origin);
  await append(log, write(1, { entries: entries(1, 1, 3, 1) }));
  await log.close();
  for (const path of nodeKeyPaths) await disk.remove(path);
  const lost = { code: 'locked', message: expect.stringContaining('Restore the files') };
  await expect(open(disk, { key: first })).rejects.toMatchObject(lost);
  expect(disk.paths().filter(({ path }) => path.startsWith('encryption'))).toEqual([]);
});

it('survives the damage of one copy, which is replaced', async () => {
  for (const path of nodeKeyPaths) {
    const { disk, opens } = await started();
    disk.corrupt(path, 80);
    expect(await opens({ key: first })).toBe(true);
    const [one, other] = contents(disk);
    expect(one).toBe(other);
  }
});

it('reports the damage of both copies, and does not take it for a wrong key', async () => {
  const { disk } = await started();
  for (const path of nodeKeyPaths) disk.corrupt(path, 80);
  await expect(open(disk, { key: first })).rejects.toMatchObject({ code: 'corrupt' });
});
