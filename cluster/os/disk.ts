// The real disk: files and folders below one root.
//
// State owned: descriptors. This file decides nothing: no error is retried, hidden or translated.
// Invariants:
//   - no path leaves the disk's root;
//   - a descriptor is closed only when it has no operation in progress, so that a late write can never reach another file with the same number;
//   - after a failed fdatasync a file never again reports a successful one: the kernel forgets the dirty pages with the first error.

import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { type Allocate, type Disk, type DiskFile, isWithoutRoom } from '../ports.ts';
import { openDirect } from './direct.ts';

/** Buffers that one writev takes (IOV_MAX of Linux and macOS). */
const writevBuffersMax = 1024;

/** A disk below `root`. The root itself is the path `''`; it need not exist before `makeFolder('')`. */
export function createDisk(root: string): Disk {
  const base = path.resolve(root);
  const resolve = (relative: string) => resolveInside(base, relative);
  const remains = new Remains();
  let blockBytes: Promise<number> | null = null;
  return {
    async makeFolder(folder) {
      await fs.promises.mkdir(resolve(folder), { recursive: true, mode: 0o750 });
    },
    async list(folder) {
      return (await fs.promises.readdir(resolve(folder))).sort();
    },
    async open(file, mode) {
      const direct = mode === 'direct' ? await openDirect(resolve(file)) : null;
      if (direct !== null) return direct;
      const flags = { read: 'r', direct: 'r', write: 'r+', overwrite: 'r+', create: 'wx+' }[mode];
      const descriptor = await openDescriptor(resolve(file), flags);
      const { size, ino, nlink } = fs.fstatSync(descriptor);
      if (mode === 'overwrite' && nlink !== 1) {
        fs.closeSync(descriptor);
        throw Object.assign(new Error(`${file} has more than one hard link`), { code: 'EMLINK' });
      }
      // A second descriptor, for writes that are durable when they return: this takes one trip through the thread pool instead of two.
      const flag = mode === 'create' || mode === 'overwrite' ? durableWriteFlag(process.platform) : null;
      const durable = flag === null ? null : await openDescriptor(resolve(file), fs.constants.O_WRONLY | flag);
      remains.opened(ino);
      return new OsFile(descriptor, durable, size, () => remains.closed(ino));
    },
    async readFile(file) {
      try {
        return await fs.promises.readFile(resolve(file));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
        throw error;
      }
    },
    async rename(from, to) {
      await fs.promises.rename(resolve(from), resolve(to));
    },
    async link(from, to) {
      const names = [resolve(from), resolve(to)] as const;
      await fs.promises.link(...names);
      // `overwrite` and `Remains` take a file with one name for unused.
      for (const name of names) {
        if ((await fs.promises.stat(name)).nlink > 1) continue;
        await fs.promises.unlink(names[1]);
        throw Object.assign(new Error('the file system does not report hard link counts'), { code: 'ENOTSUP' });
      }
    },
    async remove(file) {
      const target = resolve(file);
      if (target === base) throw new Error('internal error: the root of the data directory cannot be removed');
      // Only an empty folder is removed: nothing here deletes a tree.
      const stats = await fs.promises.lstat(target);
      if (stats.isDirectory()) await fs.promises.rmdir(target);
      else await remains.unlink(target, stats);
    },
    async space() {
      const { bsize, bavail, blocks } = await fs.promises.statfs(base);
      blockBytes ??= countedBlockBytes(base, bsize, blocks);
      const unit = await blockBytes;
      return { free: bavail * unit, total: blocks * unit };
    },
    async syncFolder(folder) {
      const handle = await fs.promises.open(resolve(folder), 'r');
      try {
        await handle.sync();
      } finally {
        await handle.close();
      }
    },
  };
}

/**
 * The flag that makes a write durable when it returns; null if the system has none, so that a sync must follow. On macOS O_DSYNC stops at the drive's
 * cache, while libuv's fdatasync empties that too (F_FULLFSYNC).
 */
export function durableWriteFlag(platform: NodeJS.Platform): number | null {
  return platform === 'linux' || platform === 'freebsd' ? (fs.constants.O_DSYNC ?? null) : null;
}

const statMilliseconds = 2_000;

/** Larger blocks are rare as units of counting free space, and usual as sizes of transfers. */
const usualBlockBytes = 4096;

/**
 * The size of the blocks in which free space is counted. Node.js only gives the preferred size of transfers, which is larger on some file systems. So
 * does BusyBox's `stat`, but its `df` counts right.
 */
async function countedBlockBytes(folder: string, transferBytes: number, blocks: number): Promise<number> {
  // Other systems do not tell the two sizes apart.
  if (process.platform !== 'linux') return transferBytes;
  const bytes = blockBytesOf(await printedBy('stat', ['-f', '-c', '%S', folder]), transferBytes);
  if (bytes !== transferBytes || bytes <= usualBlockBytes) return bytes;
  return blockBytesOfTotal(await printedBy('df', ['-P', '-k', folder]), blocks, bytes);
}

/** '' if the program fails, hangs, or is missing. */
const printedBy = (program: string, words: readonly string[]): Promise<string> =>
  new Promise((resolve) => {
    execFile(program, words, { timeout: statMilliseconds }, (error, printed) => resolve(error === null ? printed : ''));
  });

/** The block size by which `blocks` are the total that `df` printed, in KiB; or `otherwise`. */
export function blockBytesOfTotal(printed: string, blocks: number, otherwise: number): number {
  const total = Number(/\s(\d+)\s+\d+\s+-?\d+\s+\d+%\s/.exec(printed)?.[1]);
  const bytes = 2 ** Math.round(Math.log2((total * 1024) / blocks));
  return bytes >= 512 && bytes <= otherwise ? bytes : otherwise;
}

/**
 * The block size that `stat` printed, or `otherwise` if its output is not a valid size: other versions of `stat` may print anything, or be missing.
 */
export function blockBytesOf(printed: string, otherwise: number): number {
  const bytes = /^\d+\n?$/.test(printed) ? Number(printed) : 0;
  return bytes >= 512 ? bytes : otherwise;
}

/** The absolute path of a relative one, which must not have `.`, `..`, empty segments, backslashes or NUL. */
function resolveInside(base: string, relative: string): string {
  if (relative === '' || relative === '.') return base;
  for (const segment of relative.split('/')) {
    const plain = segment !== '' && segment !== '.' && segment !== '..' && !/[\\\0]/.test(segment);
    if (!plain)
      throw new Error(
        `path ${JSON.stringify(relative)} is not a plain relative path (no empty, "." or ".." segments, backslashes or NUL characters)`,
      );
  }
  return path.join(base, relative);
}

const freedBytesMin = 2 * 1024 * 1024;
const freedShare = 64;
const freedMilliseconds = 10;

/**
 * Frees the space of removed files bit by bit. If a large file is freed at once, every sync on its file system waits meanwhile: 8 to 15 ms for 32 MiB
 * where freed blocks are discarded (mount option `discard`), 6 ms in such steps. The file's name is removed at once, and its space is freed at the
 * latest when the process ends.
 */
class Remains {
  /** How often each file is open here, by inode: a file that is still being read must stay whole. */
  readonly #open = new Map<number, number>();
  readonly #waiting: { readonly file: fs.promises.FileHandle; size: number }[] = [];
  #bytes = 0;
  #isFreeing = false;

  opened(inode: number): void {
    this.#open.set(inode, (this.#open.get(inode) ?? 0) + 1);
  }
  closed(inode: number): void {
    const left = this.#open.get(inode)! - 1;
    if (left > 0) this.#open.set(inode, left);
    else this.#open.delete(inode);
  }

  async unlink(target: string, stats: fs.Stats): Promise<void> {
    const { size, nlink, ino } = stats;
    const isSlow = stats.isFile() && size > freedBytesMin && nlink === 1 && !this.#open.has(ino);
    // Removing a file needs rights on its folder, but writing it needs rights on the file.
    const file = isSlow ? await fs.promises.open(target, 'r+').catch(() => null) : null;
    await fs.promises.unlink(target).catch(async (error) => {
      await file?.close();
      throw error;
    });
    if (file === null) return;
    this.#waiting.push({ file, size });
    this.#bytes += size;
    if (!this.#isFreeing) void this.#free();
  }

  /** Frees one file after the other, faster if there are more. After an error, the file is freed with its descriptor. */
  async #free(): Promise<void> {
    this.#isFreeing = true;
    for (let first = this.#waiting[0]; first !== undefined; first = this.#waiting[0]) {
      const left = Math.max(0, first.size - Math.max(freedBytesMin, Math.ceil(this.#bytes / freedShare)));
      const isFreed =
        left > 0 &&
        (await first.file.truncate(left).then(
          () => true,
          () => false,
        ));
      this.#bytes -= first.size - (isFreed ? left : 0);
      first.size = left;
      if (!isFreed)
        await this.#waiting
          .shift()!
          .file.close()
          .catch(() => {});
      await new Promise((resolve) => setTimeout(resolve, freedMilliseconds).unref());
    }
    this.#isFreeing = false;
  }
}

function openDescriptor(file: string, flags: string | number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.open(file, flags, 0o640, (error, descriptor) => (error ? reject(error) : resolve(descriptor)));
  });
}

class OsFile implements DiskFile {
  readonly #descriptor: number;
  readonly #durable: number | null;
  #size: number;
  /** Number of operations in progress; `close` waits for them. */
  #pending = 0;
  #closed = false;
  #whenIdle: (() => void) | null = null;
  readonly #onClosed: () => void;
  #syncError: Error | null = null;

  constructor(descriptor: number, durable: number | null, size: number, onClosed: () => void) {
    this.#descriptor = descriptor;
    this.#durable = durable;
    this.#size = size;
    this.#onClosed = onClosed;
  }

  /** The size in bytes; only completed writes count. */
  get size(): number {
    return this.#size;
  }

  write(buffers: readonly Uint8Array[], offset: number, done: (error: Error | null) => void): void {
    if (this.#closed) return void process.nextTick(done, closedError());
    this.#pending++;
    this.#writeFrom(this.#descriptor, buffers, 0, offset, done);
  }

  writeDurably(buffers: readonly Uint8Array[], offset: number, done: (error: Error | null) => void): void {
    if (this.#durable === null || this.#syncError !== null)
      return this.write(buffers, offset, (error) => (error === null ? this.sync(done) : done(error)));
    if (this.#closed) return void process.nextTick(done, closedError());
    this.#pending++;
    this.#writeFrom(this.#durable, buffers, 0, offset, (error) => {
      if (error === null) return done(null);
      // A full disk: either no bytes were taken, and the write may be retried, or the system took them and lost them later. In the second case the
      // error is reported to the other descriptor, so that one is synced.
      if (isWithoutRoom(error) && !this.#closed) return this.sync((lost) => done(lost ?? error));
      // The bytes of this write may be lost, so no later sync of this file can be trusted.
      this.#syncError ??= error;
      done(error);
    });
  }

  /** Writes buffers[first..] in as few calls as the system allows. */
  #writeFrom(
    descriptor: number,
    buffers: readonly Uint8Array[],
    first: number,
    offset: number,
    done: (error: Error | null) => void,
  ): void {
    if (first === buffers.length) return void process.nextTick(() => this.#finish(done, null));
    const whole = first === 0 && buffers.length <= writevBuffersMax;
    const round = whole ? buffers : buffers.slice(first, first + writevBuffersMax);
    let bytes = 0;
    for (let i = 0; i < round.length; i++) bytes += round[i]!.byteLength;
    fs.writev(descriptor, round, offset, (error, written) => {
      if (error) return this.#finish(done, error);
      this.#size = Math.max(this.#size, offset + written);
      const next = first + round.length;
      if (written === bytes && next === buffers.length) return this.#finish(done, null);
      if (written === bytes) return this.#writeFrom(descriptor, buffers, next, offset + written, done);
      if (written === 0)
        return this.#finish(done, new Error('a write to a file stored 0 bytes: check the disk and its free space'));
      // A short write: the disk is full, a signal came, or it was over 2 GiB. The next call continues, or returns the reason.
      this.#writeFrom(descriptor, remainder(buffers, first, written), 0, offset + written, done);
    });
  }

  sync(done: (error: Error | null) => void): void {
    if (this.#closed) return void process.nextTick(done, closedError());
    if (this.#syncError !== null) return void process.nextTick(done, this.#syncError);
    this.#pending++;
    fs.fdatasync(this.#descriptor, (error) => {
      if (error) this.#syncError ??= error;
      this.#finish(done, this.#syncError);
    });
  }

  read(
    offset: number,
    length: number,
    done: (error: Error | null, bytes: Buffer) => void,
    allocate: Allocate = Buffer.allocUnsafeSlow,
  ): void {
    if (this.#closed) return void process.nextTick(done, closedError(), noBytes);
    this.#pending++;
    this.#readFrom(allocate(length), 0, offset, done);
  }

  #readFrom(target: Buffer, filled: number, offset: number, done: (error: Error | null, bytes: Buffer) => void): void {
    fs.read(this.#descriptor, target, filled, target.length - filled, offset + filled, (error, count) => {
      if (error) return this.#finish((failure) => done(failure, noBytes), error);
      filled += count;
      if (count > 0 && filled < target.length) return this.#readFrom(target, filled, offset, done);
      this.#finish(() => done(null, filled === target.length ? target : target.subarray(0, filled)), null);
    });
  }

  truncate(length: number): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#closed) return reject(closedError());
      this.#pending++;
      fs.ftruncate(this.#descriptor, length, (error) => {
        if (!error) this.#size = length;
        this.#finish((failure) => (failure ? reject(failure) : resolve()), error);
      });
    });
  }

  close(): Promise<void> {
    if (this.#closed) return Promise.resolve();
    this.#closed = true;
    return new Promise((resolve, reject) => {
      const close = () => {
        if (this.#durable !== null) fs.closeSync(this.#durable);
        fs.close(this.#descriptor, (error) => {
          this.#onClosed();
          if (error) reject(error);
          else resolve();
        });
      };
      if (this.#pending === 0) close();
      else this.#whenIdle = close;
    });
  }

  #finish(done: (error: Error | null) => void, error: Error | null): void {
    this.#pending--;
    if (this.#pending === 0 && this.#whenIdle !== null) this.#whenIdle();
    done(error);
  }
}

const noBytes = Buffer.alloc(0);

function closedError(): Error {
  return Object.assign(new Error('file is closed'), { code: 'EBADF' });
}

/** The rest of buffers[first..] after its first `written` bytes. */
function remainder(buffers: readonly Uint8Array[], first: number, written: number): Uint8Array[] {
  while (written >= buffers[first]!.byteLength) written -= buffers[first++]!.byteLength;
  const rest = buffers.slice(first);
  rest[0] = rest[0]!.subarray(written);
  return rest;
}
