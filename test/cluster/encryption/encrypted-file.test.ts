// Files that are written once: the same bytes as in a plain file, none of them readable on the disk.

import { expect, it } from 'vitest';
import { encryptedDisk, isEncrypted } from '../../../cluster/encryption/encrypted-file.ts';
import { Encryption } from '../../../cluster/encryption/encryption.ts';
import { readBytes, syncFile, writeAll } from '../../../cluster/log/whole-files.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { watched } from './watched.ts';

const key = Buffer.alloc(32, 9);
const create = (isOn = true) => {
  const disk = createMemoryDisk();
  return { disk, files: encryptedDisk(disk, watched(new Encryption(key, isOn, createMemoryRandom(3)))) };
};

it('gives back what was written, while it is written and afterwards, at any place', async () => {
  const random = createMemoryRandom(5);
  const lengths = [0, 1, 65_535, 65_536, 65_537, 131_072];
  for (let round = 0; round < 30; round++) {
    const { disk, files } = create();
    const file = await files.open('f', 'create');
    let plain = Buffer.alloc(0);
    const check = async (from: typeof file) => {
      expect(from.size).toBe(plain.length);
      const at = random.integer(plain.length + 10);
      const length = random.integer(200_000);
      for (const allocate of [undefined, (bytes: number) => Buffer.alloc(bytes, 'earlier')])
        expect((await readBytes(from, at, length, allocate)).equals(plain.subarray(at, at + length))).toBe(true);
    };
    for (let writes = random.integer(12); writes > 0; writes--) {
      const length = random.integer(2) === 0 ? random.integer(100_000) : lengths[random.integer(lengths.length)]!;
      const bytes = Buffer.alloc(length, `text ${writes} `);
      const cut = random.integer(length + 1);
      const memory = Buffer.from(bytes);
      await writeAll(file, [memory.subarray(0, cut), memory.subarray(cut)], plain.length);
      // The writer uses its memory again.
      memory.fill(0);
      plain = Buffer.concat([plain, bytes]);
      if (random.integer(3) === 0) await syncFile(file);
      if (random.integer(3) === 0) await check(file);
    }
    await file.close();
    expect(disk.contents('f').includes('text')).toBe(false);
    const again = await files.open('f', 'read');
    expect(isEncrypted(again)).toBe(true);
    for (let reads = 0; reads < 5; reads++) await check(again);
  }
});

it('a file whose beginning the disk cannot read is opened, so that its reader finds the damage', async () => {
  const { disk, files } = create();
  const file = await files.open('f', 'create');
  await writeAll(file, [Buffer.from('text')], 0);
  await syncFile(file);
  await file.close();
  disk.makeUnreadable('f', 0, 64);
  await expect(readBytes(await files.open('f', 'read'), 0, 4)).rejects.toMatchObject({ code: 'EIO' });
});

it('reports damaged bytes, and reads the others', async () => {
  const { disk, files } = create();
  const file = await files.open('f', 'create');
  await writeAll(file, [Buffer.alloc(200_000, 'x')], 0);
  await file.close();
  disk.corrupt('f', 70_000);
  const again = await files.open('f', 'read');
  expect((await readBytes(again, 0, 60_000)).toString()).toBe('x'.repeat(60_000));
  await expect(readBytes(again, 60_000, 10_000)).rejects.toMatchObject({ code: 'corrupt' });
});

it('reads plain files, and files of a node whose encryption was turned off', async () => {
  const { disk, files } = create();
  const file = await disk.open('plain', 'create');
  await writeAll(file, [Buffer.from('plain text')], 0);
  expect((await readBytes(await files.open('plain', 'read'), 0, 100)).toString()).toBe('plain text');
  const sealed = await files.open('sealed', 'create');
  await writeAll(sealed, [Buffer.from('secret text')], 0);
  await sealed.close();
  const off = encryptedDisk(disk, new Encryption(key, false, createMemoryRandom(4)));
  expect((await readBytes(await off.open('sealed', 'read'), 0, 100)).toString()).toBe('secret text');
  expect(isEncrypted(await off.open('new', 'create'))).toBe(false);
});

it('refuses a file of another key, and does not take it for damage', async () => {
  const { disk, files } = create();
  await (await files.open('f', 'create')).close();
  const other = encryptedDisk(disk, new Encryption(Buffer.alloc(32, 8), true, createMemoryRandom(4)));
  await expect(other.open('f', 'read')).rejects.toMatchObject({ code: 'locked' });
});
