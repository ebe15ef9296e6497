// The callbacks of disk and clock as promises, for code that is not on the hot path.

import type { Allocate, Clock, Disk, DiskFile } from '../ports.ts';
import { isDamage } from './errors.ts';

export function writeAll(handle: DiskFile, buffers: readonly Uint8Array[], offset: number): Promise<void> {
  return new Promise((resolve, reject) => {
    handle.write(buffers, offset, (error) => (error === null ? resolve() : reject(error)));
  });
}

export function writeAllDurably(handle: DiskFile, buffers: readonly Uint8Array[], offset: number): Promise<void> {
  return new Promise((resolve, reject) => {
    handle.writeDurably(buffers, offset, (error) => (error === null ? resolve() : reject(error)));
  });
}

export function syncFile(handle: DiskFile): Promise<void> {
  return new Promise((resolve, reject) => {
    handle.sync((error) => (error === null ? resolve() : reject(error)));
  });
}

export function readBytes(handle: DiskFile, offset: number, length: number, allocate?: Allocate): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    handle.read(offset, length, (error, bytes) => (error === null ? resolve(bytes) : reject(error)), allocate);
  });
}

/** Resolves in the next turn of the event loop. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.nextTurn(resolve));
}

export async function removeIfPresent(disk: Disk, path: string): Promise<void> {
  try {
    await disk.remove(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

/** Creates a file with these bytes and syncs it. Its name is durable only once the folder is synced. */
export async function writeWholeFile(disk: Disk, path: string, bytes: Buffer): Promise<void> {
  const file = await disk.open(path, 'create');
  try {
    await writeAll(file, [bytes], 0);
    await syncFile(file);
  } finally {
    await file.close();
  }
}

/**
 * Replaces or creates a file in one step. `fill` writes and syncs the new content, which has the path `temporary` until then.
 */
export async function replaceFile(
  disk: Disk,
  path: string,
  fill: (file: DiskFile, temporary: string) => Promise<void>,
): Promise<void> {
  const temporary = `${path}.tmp`;
  await removeIfPresent(disk, temporary);
  const file = await disk.open(temporary, 'create');
  try {
    try {
      await fill(file, temporary);
    } finally {
      await file.close();
    }
    await disk.rename(temporary, path);
  } catch (error) {
    // A file that cannot be deleted now is removed at the next start.
    await removeIfPresent(disk, temporary).catch(() => {});
    throw error;
  }
  await syncFolderOf(disk, path);
}

/** Syncs the folder of a file, so that its name there is durable. */
export const syncFolderOf = (disk: Disk, path: string): Promise<void> =>
  disk.syncFolder(path.slice(0, Math.max(0, path.lastIndexOf('/'))));

/** Bytes copied or compared at a time. */
const pieceBytes = 1024 * 1024;

/** Reads the bytes [from, to) of a file, writes them again in place, and syncs them. */
export async function writeAgain(disk: Disk, path: string, from: number, to: number): Promise<void> {
  const once = async () => {
    const handle = await disk.open(path, 'write');
    try {
      await copyBytes(handle, handle, from, to);
      await syncFile(handle);
    } finally {
      await handle.close();
    }
  };
  // The first sync may report an earlier failure although this write succeeded. A failing disk fails twice.
  await once().catch(once);
}

/** Syncs a file that an earlier process wrote: all of its bytes that were not lost are durable then. */
export const syncAgain = (disk: Disk, path: string): Promise<void> => writeAgain(disk, path, 0, 0);

/** True if the disk returns the same bytes [from, to) as the cache. Null if this system cannot read past the cache. */
export async function isOnDisk(disk: Disk, path: string, from: number, to: number): Promise<boolean | null> {
  const cached = await disk.open(path, 'read');
  try {
    const direct = await disk.open(path, 'direct');
    try {
      if (direct.isDirect !== true) return null;
      for (let at = from; at < to; at += pieceBytes) {
        const length = Math.min(pieceBytes, to - at);
        if (!(await readBytes(direct, at, length)).equals(await readBytes(cached, at, length))) return false;
      }
      return true;
    } finally {
      await direct.close();
    }
  } catch (error) {
    // After a failed write-back a file may have no blocks for bytes in the cache: ext4 then refuses to read past it.
    if (isDamage(error)) return false;
    throw error;
  } finally {
    await cached.close();
  }
}

/** Replaces a file by a copy of its first `bytes` bytes, so that they are stored in other blocks of the disk. */
export async function moveToNewBlocks(disk: Disk, path: string, bytes: number): Promise<void> {
  await replaceFile(disk, path, async (copy) => {
    const file = await disk.open(path, 'read');
    try {
      await copyBytes(file, copy, 0, bytes);
    } finally {
      await file.close();
    }
    await syncFile(copy);
  });
}

async function copyBytes(source: DiskFile, target: DiskFile, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += pieceBytes) {
    const bytes = await readBytes(source, at, Math.min(pieceBytes, to - at));
    await writeAll(target, [bytes], at);
  }
}
