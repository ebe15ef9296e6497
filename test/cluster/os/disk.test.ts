// Requirements for every Disk, on a real folder and in memory.

import { execFileSync } from 'node:child_process';
import { constants, fstatSync, promises, readdirSync, readFileSync, type Stats } from 'node:fs';
import { link, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { readBytes } from '../../../cluster/log/whole-files.ts';
import { blockBytesOf, blockBytesOfTotal, durableWriteFlag } from '../../../cluster/os/disk.ts';
import { createDisk } from '../../../cluster/os/index.ts';
import type { Disk, DiskFile } from '../../../cluster/ports.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';

const folders: string[] = [];
afterEach(async () => {
  for (const folder of folders.splice(0)) await rm(folder, { recursive: true });
});

const subjects: Record<string, () => Promise<Disk>> = {
  async real() {
    const folder = await mkdtemp(join(tmpdir(), 'warren-disk-'));
    folders.push(folder);
    return createDisk(join(folder, 'data'));
  },
  memory: async () => createMemoryDisk(),
};

const write = (file: DiskFile, buffers: readonly Uint8Array[], offset: number) =>
  new Promise<void>((resolve, reject) => file.write(buffers, offset, (error) => (error ? reject(error) : resolve())));
const writeDurably = (file: DiskFile, buffers: readonly Uint8Array[], offset: number) =>
  new Promise<void>((resolve, reject) =>
    file.writeDurably(buffers, offset, (error) => (error ? reject(error) : resolve())),
  );
const sync = (file: DiskFile) =>
  new Promise<void>((resolve, reject) => file.sync((error) => (error ? reject(error) : resolve())));
const read = (file: DiskFile, offset: number, length: number) =>
  new Promise<Buffer>((resolve, reject) =>
    file.read(offset, length, (error, bytes) => (error ? reject(error) : resolve(bytes))),
  );

for (const [name, create] of Object.entries(subjects)) {
  describe(`disk: ${name}`, () => {
    const prepare = async () => {
      const disk = await create();
      await disk.makeFolder('');
      return disk;
    };

    it('creates folders, also existing ones, and lists them sorted', async () => {
      const disk = await prepare();
      for (const folder of ['log', 'log/deep', 'log']) await disk.makeFolder(folder);
      for (const file of ['b', 'a', 'c']) await (await disk.open(`log/${file}`, 'create')).close();
      expect(await disk.list('log')).toEqual(['a', 'b', 'c', 'deep']);
      expect(await disk.list('')).toEqual(['log']);
      await expect(disk.list('none')).rejects.toMatchObject({ code: 'ENOENT' });
      await disk.syncFolder('log');
      await disk.syncFolder('');
    });

    it('creates only missing files, opens only existing ones', async () => {
      const disk = await prepare();
      await expect(disk.open('file', 'read')).rejects.toMatchObject({ code: 'ENOENT' });
      await expect(disk.open('file', 'write')).rejects.toMatchObject({ code: 'ENOENT' });
      const file = await disk.open('file', 'create');
      await expect(disk.open('file', 'create')).rejects.toMatchObject({ code: 'EEXIST' });
      await file.close();
      expect(await disk.readFile('file')).toEqual(Buffer.alloc(0));
      expect(await disk.readFile('none')).toBe(null);
    });

    it('writes gathered buffers at an offset and reads them back', async () => {
      const disk = await prepare();
      const file = await disk.open('file', 'create');
      expect(file.size).toBe(0);
      await write(file, [Buffer.from('hello '), Buffer.from(''), new Uint8Array([119, 111]), Buffer.from('rld')], 0);
      expect(file.size).toBe(11);
      await write(file, [Buffer.from('W')], 6);
      await write(file, [], 11);
      expect(file.size).toBe(11);
      await sync(file);
      expect((await read(file, 0, 11)).toString()).toBe('hello World');
      expect((await read(file, 6, 100)).toString()).toBe('World');
      expect((await read(file, 11, 5)).length).toBe(0);
      expect((await read(file, 3, 0)).length).toBe(0);
      const used = Buffer.alloc(100, 'earlier');
      expect(`${await readBytes(file, 6, 100, () => used)}`).toBe('World');
      expect(used.toString('latin1', 0, 7)).toBe('Worlder');
      await file.close();
      const again = await disk.open('file', 'write');
      expect(again.size).toBe(11);
      await write(again, [Buffer.from('!')], 11);
      await again.close();
      expect((await disk.readFile('file'))!.toString()).toBe('hello World!');
    });

    it('writes durably, in any file that can be written', async () => {
      const disk = await prepare();
      const created = await disk.open('file', 'create');
      await writeDurably(created, [Buffer.from('first '), Buffer.from('and ')], 0);
      await writeDurably(created, [Buffer.from('second')], 10);
      expect(created.size).toBe(16);
      await created.close();
      const opened = await disk.open('file', 'write');
      await writeDurably(opened, [Buffer.from('!')], 16);
      expect((await read(opened, 0, 100)).toString()).toBe('first and second!');
      await opened.close();
      await expect(writeDurably(opened, [Buffer.from('x')], 0)).rejects.toMatchObject({ code: 'EBADF' });
    });

    it('overwrites an existing file durably, and keeps its length', async () => {
      const disk = await create();
      await disk.makeFolder('');
      const file = await disk.open('old', 'create');
      await write(file, [Buffer.alloc(10_000, 'a')], 0);
      await file.close();
      const again = await disk.open('old', 'overwrite');
      await writeDurably(again, [Buffer.from('new')], 0);
      expect(again.size).toBe(10_000);
      expect(`${await read(again, 0, 5)}`).toBe('newaa');
      await again.close();
      await expect(disk.open('none', 'overwrite')).rejects.toMatchObject({ code: 'ENOENT' });
    });

    it('accepts more buffers than one system call does', async () => {
      const disk = await prepare();
      const file = await disk.open('file', 'create');
      const buffers = Array.from({ length: 3_000 }, (_, i) => Buffer.from([i & 255, i >> 8]));
      await write(file, buffers, 4);
      expect(file.size).toBe(6_004);
      const bytes = await read(file, 4, 6_000);
      expect(bytes.equals(Buffer.concat(buffers))).toBe(true);
      expect(await read(file, 0, 4)).toEqual(Buffer.alloc(4));
      await file.close();
    });

    it("reads past the system's cache with the same result, at any offset and length", async () => {
      const disk = await prepare();
      const file = await disk.open('file', 'create');
      const bytes = Buffer.from(Uint32Array.from({ length: 700_000 }, (_, i) => i * 2_654_435_761).buffer).subarray(
        0,
        -3,
      );
      await write(file, [bytes], 0);
      await sync(file);
      await file.close();
      const direct = await disk.open('file', 'direct');
      expect(direct.size).toBe(bytes.length);
      const places = [
        [0, 10],
        [4095, 2],
        [4096, 4096],
        [1_048_570, 1_100_000],
        [0, bytes.length],
        [bytes.length - 5, 100],
        [bytes.length, 5],
      ] as const;
      const found = await Promise.all(places.map(([offset, length]) => read(direct, offset, length)));
      places.forEach(([offset, length], i) => {
        expect(found[i]!.equals(bytes.subarray(offset, offset + length)), `${length} at ${offset}`).toBe(true);
      });
      await expect(write(direct, [bytes], 0)).rejects.toMatchObject({ code: 'EBADF' });
      await direct.close();
    });

    it('finishes concurrent operations', async () => {
      const disk = await prepare();
      const file = await disk.open('file', 'create');
      const writes = Array.from({ length: 20 }, (_, i) => write(file, [Buffer.alloc(1000, i)], 1000 * i));
      await Promise.all([...writes, sync(file)]);
      expect(file.size).toBe(20_000);
      for (let i = 0; i < 20; i++) expect((await read(file, 1000 * i, 1000)).every((byte) => byte === i)).toBe(true);
      await file.close();
    });

    it('truncates', async () => {
      const disk = await prepare();
      const file = await disk.open('file', 'create');
      await write(file, [Buffer.from('0123456789')], 0);
      await file.truncate(4);
      expect(file.size).toBe(4);
      expect((await read(file, 0, 10)).toString()).toBe('0123');
      await write(file, [Buffer.from('x')], 6);
      expect(await read(file, 0, 10)).toEqual(Buffer.from('0123\0\0x'));
      await file.close();
    });

    it('renames over an existing file, and removes', async () => {
      const disk = await prepare();
      for (const [path, text] of [
        ['new', 'new'],
        ['old', 'old'],
      ] as const) {
        const file = await disk.open(path, 'create');
        await write(file, [Buffer.from(text)], 0);
        await file.close();
      }
      await disk.rename('new', 'old');
      expect((await disk.readFile('old'))!.toString()).toBe('new');
      expect(await disk.list('')).toEqual(['old']);
      await disk.remove('old');
      expect(await disk.list('')).toEqual([]);
      await expect(disk.remove('old')).rejects.toMatchObject({ code: 'ENOENT' });
      await expect(disk.rename('old', 'new')).rejects.toMatchObject({ code: 'ENOENT' });
    });

    it('keeps using a file that was renamed or removed while open', async () => {
      const disk = await prepare();
      const file = await disk.open('file', 'create');
      await disk.rename('file', 'moved');
      await write(file, [Buffer.from('a')], 0);
      await disk.remove('moved');
      expect((await read(file, 0, 1)).toString()).toBe('a');
      await file.close();
    });
  });
}

describe('disk: real', () => {
  const prepare = async () => {
    const disk = await subjects.real!();
    await disk.makeFolder('');
    return disk;
  };

  it('never leaves its root folder', async () => {
    const disk = await prepare();
    for (const path of ['..', '../x', 'a/../../x', '/etc/passwd', 'a//b', 'a/./b', 'a/', 'a\\b', 'a\0b']) {
      await expect(disk.readFile(path)).rejects.toThrow('not a plain relative path');
      await expect(disk.open(path, 'create')).rejects.toThrow('not a plain relative path');
      await expect(disk.rename('x', path)).rejects.toThrow('not a plain relative path');
    }
    await expect(disk.remove('')).rejects.toThrow('root');
  });

  it.skipIf(process.platform !== 'linux')("reads past the system's cache no more than was asked for", async () => {
    const disk = await prepare();
    const file = await disk.open('file', 'create');
    await write(file, [Buffer.alloc(2_000_000, 1)], 0);
    await sync(file);
    await file.close();
    const direct = await disk.open('file', 'direct');
    const bytesRead = () => Number(/^read_bytes: (\d+)$/m.exec(readFileSync('/proc/self/io', 'utf8'))![1]);
    const before = bytesRead();
    for (let i = 0; i < 100; i++) expect((await read(direct, 5000 * i, 300)).length).toBe(300);
    await direct.close();
    expect(bytesRead() - before).toBeLessThan(10_000_000);
  });

  it('removes a folder only when it is empty', async () => {
    const disk = await prepare();
    await disk.makeFolder('folder');
    await (await disk.open('folder/file', 'create')).close();
    await expect(disk.remove('folder')).rejects.toMatchObject({ code: 'ENOTEMPTY' });
    await disk.remove('folder/file');
    await disk.remove('folder');
    expect(await disk.list('')).toEqual([]);
  });

  it('frees a large file step by step, without blocking, and not while it is open', async () => {
    const disk = await prepare();
    const large = Buffer.alloc(8 * 1024 * 1024, 1);
    const fill = async (path: string) => {
      const file = await disk.open(path, 'create');
      await write(file, [large], 0);
      return file;
    };
    /** Deleted files that this process has open. */
    const nameless = () =>
      readdirSync('/dev/fd').flatMap((descriptor) => {
        try {
          const stats = fstatSync(Number(descriptor));
          return stats.isFile() && stats.nlink === 0 ? stats.size : [];
        } catch {
          return []; // closed meanwhile
        }
      });
    const open = await fill('open');
    await disk.remove('open');
    expect((await read(open, 0, large.length)).equals(large)).toBe(true);
    await open.close();
    for (const name of ['a', 'b']) await (await fill(name)).close();
    expect(nameless()).toEqual([]);
    await disk.remove('a');
    await disk.remove('b');
    expect(await disk.list('')).toEqual([]);
    const sizes = new Set<number>();
    for (let waited = 0; waited < 15_000 && nameless().length > 0; waited++) {
      for (const size of nameless()) sizes.add(size);
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
    expect(nameless()).toEqual([]);
    expect(sizes.size).toBeGreaterThan(2);
  });

  it('makes no link on a file system that does not count the names of a file', async () => {
    const disk = await subjects.real!();
    await disk.makeFolder('');
    await (await disk.open('log', 'create')).close();
    const stat = vi.spyOn(promises, 'stat').mockResolvedValue({ nlink: 1 } as Stats);
    await expect(disk.link('log', 'copy').finally(() => stat.mockRestore())).rejects.toMatchObject({ code: 'ENOTSUP' });
    expect(await disk.list('')).toEqual(['log']);
  });

  it('does not overwrite a file that has another name, such as in a copy made of links', async () => {
    const disk = await subjects.real!();
    await disk.makeFolder('');
    await (await disk.open('log', 'create')).close();
    const folder = join(folders.at(-1)!, 'data');
    await link(join(folder, 'log'), join(folder, 'copy'));
    await expect(disk.open('log', 'overwrite')).rejects.toMatchObject({ code: 'EMLINK' });
  });

  it('gives a file a further name, under which it stays whole', async () => {
    const disk = await prepare();
    const file = await disk.open('one', 'create');
    await new Promise((resolve) => file.write([Buffer.alloc(3 << 20, 'a')], 0, resolve));
    await file.close();
    await disk.link('one', 'two');
    await expect(disk.link('one', 'two')).rejects.toMatchObject({ code: 'EEXIST' });
    await expect(disk.open('one', 'overwrite')).rejects.toMatchObject({ code: 'EMLINK' });
    await disk.remove('one');
    await (await disk.open('two', 'overwrite')).close();
    expect((await disk.readFile('two'))!.equals(Buffer.alloc(3 << 20, 'a'))).toBe(true);
  });

  it('closes after pending operations, and refuses later ones', async () => {
    const disk = await prepare();
    const file = await disk.open('file', 'create');
    const order: string[] = [];
    const written = write(file, [Buffer.alloc(1_000_000, 1)], 0).then(() => order.push('written'));
    const synced = sync(file).then(() => order.push('synced'));
    const closed = file.close().then(() => order.push('closed'));
    await expect(write(file, [Buffer.from('x')], 0)).rejects.toMatchObject({ code: 'EBADF' });
    await expect(sync(file)).rejects.toMatchObject({ code: 'EBADF' });
    await expect(read(file, 0, 1)).rejects.toMatchObject({ code: 'EBADF' });
    await Promise.all([written, synced, closed, file.close()]);
    expect(order.at(-1)).toBe('closed');
    expect((await disk.readFile('file'))!.length).toBe(1_000_000);
  });

  it("reports free space in the file system's own blocks", async () => {
    const disk = await prepare();
    const { free, total } = await disk.space();
    const [counted] = execFileSync('df', ['-Pk', folders.at(-1)!], { encoding: 'utf8' })
      .split('\n')
      .slice(1);
    expect(total / 1024).toBe(Number(counted!.split(/\s+/)[1]));
    expect(free).toBeLessThanOrEqual(total);
    // The output of GNU's and busybox's `stat`, and of others.
    expect(blockBytesOf('4096\n', 1_048_576)).toBe(4096);
    for (const printed of ['', '0\n', '-c\n', '%S', '4096 4096', 'stat: unknown option'])
      expect(blockBytesOf(printed, 8192)).toBe(8192);
    // BusyBox: a disk of 4 KiB blocks, of which a million are 4,000,000 KiB, behind transfers of 1 MiB.
    const table =
      'Filesystem           1024-blocks    Used Available Capacity Mounted on\nmac        4000000   1000   3999000   0% /data\n';
    expect(blockBytesOfTotal(table, 1_000_000, 2 ** 20)).toBe(4096);
    for (const [printed, blocks] of [
      ['', 1_000_000],
      [table, 0],
      [table, 1],
    ] as const)
      expect(blockBytesOfTotal(printed, blocks, 2 ** 20)).toBe(2 ** 20);
  });

  it('relies on O_DSYNC where it reaches the platter, and on a sync elsewhere', () => {
    expect(durableWriteFlag('linux')).toBe(constants.O_DSYNC);
    for (const platform of ['darwin', 'win32'] as const) expect(durableWriteFlag(platform)).toBeNull();
  });

  it('passes on errors unchanged', async () => {
    const disk = await prepare();
    await (await disk.open('file', 'create')).close();
    const file = await disk.open('file', 'read');
    await expect(write(file, [Buffer.from('x')], 0)).rejects.toMatchObject({ code: 'EBADF', syscall: 'write' });
    await file.close();
  });

  it.runIf(process.platform === 'linux')('never takes back a failed sync', async () => {
    const disk = await prepare();
    await symlink('/dev/full', join(folders.at(-1)!, 'data', 'full'));
    const file = await disk.open('full', 'write');
    await expect(write(file, [Buffer.from('x')], 0)).rejects.toMatchObject({ code: 'ENOSPC' });
    const first = await sync(file).catch((error) => error);
    expect(first).toMatchObject({ syscall: 'fdatasync' });
    expect(await sync(file).catch((error) => error)).toBe(first);
    await file.close();
  });
});
