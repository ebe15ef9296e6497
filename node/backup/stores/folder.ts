// Objects as files in a folder. Only the owner may read them, because backups hold secrets.
//
// Invariant: a file gets its name only when all its bytes are on the disk. Until then the name ends in `.partial`.

import { randomUUID } from 'node:crypto';
import { type FileHandle, mkdir, open, readdir, rename, stat, unlink } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { type ByteRange, type ObjectStore, objectBytesMax, type StoredObject, StoreError } from './store.ts';

/** By a pattern of the system's error codes. */
const advice: readonly (readonly [RegExp, string])[] = [
  [/ENOSPC|EDQUOT/, 'the disk or the quota is full. Free some space, or choose another directory'],
  [/EACCES|EPERM/, 'permission denied. Run the command as the owner of the directory, or choose another directory'],
  [/ENOTDIR|EEXIST/, 'a file exists where a directory is expected. Move the file, or choose another directory'],
  [/EROFS/, 'the disk is mounted read-only. Mount it read-write, or choose another directory'],
];

export function openFolder(location: string, signal: AbortSignal): ObjectStore {
  const root = resolve(location);
  /** Puts create folders in turn. Otherwise a put could find a folder that another put has not yet made durable. */
  let creating: Promise<unknown> = Promise.resolve();

  async function run<T>(verb: string, name: string, work: (path: string) => Promise<T>): Promise<T> {
    try {
      return await work(join(root, name));
    } catch (error) {
      signal.throwIfAborted();
      const { code = '', message } = error as NodeJS.ErrnoException;
      const reason = advice.find(([codes]) => codes.test(code))?.[1] ?? `${message}. Check the directory and its disk`;
      throw new StoreError(`cannot ${verb} ${join(location, name)}: ${reason}`, { cause: error });
    }
  }

  return {
    location,
    put: (name, pieces) =>
      run('write', name, async (path) => {
        const created = creating.then(() => createFolder(dirname(path)));
        creating = created.catch(() => {});
        await created;
        await replaceFile(path, pieces, signal);
      }),
    get: (name, range) =>
      run('read', name, (path) => withFile(path, 'r', (file) => readRange(file, range)).catch(nullIfMissing)),
    list: (folder) =>
      run('list', folder, async (path) => {
        const objects: StoredObject[] = [];
        for (const name of (await readdir(path).catch(nullIfMissing)) ?? []) {
          signal.throwIfAborted();
          const stats = await stat(join(path, name)).catch(nullIfMissing);
          if (stats?.isFile()) objects.push({ name: `${folder}/${name}`, bytes: stats.size, modified: stats.mtimeMs });
        }
        return objects;
      }),
    // The sync keeps the order of deletions: a manifest must not return after a crash without its objects.
    delete: (name) =>
      run('delete', name, async (path) => {
        await unlink(path).then(() => syncFolder(dirname(path)), nullIfMissing);
      }),
    close: async () => {},
  };
}

async function createFolder(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let made = path; made.length >= first.length; made = dirname(made)) await syncFolder(dirname(made));
}

async function replaceFile(path: string, pieces: readonly Uint8Array[], signal: AbortSignal): Promise<void> {
  const temporary = `${path}.${randomUUID()}.partial`;
  try {
    await withFile(temporary, 'wx', async (file) => {
      // A write can be short. Only the next one tells why.
      for (let rest = skipBytes(pieces, 0); rest.length > 0;)
        rest = skipBytes(rest, (await file.writev(rest)).bytesWritten);
      signal.throwIfAborted();
      await file.sync();
    });
    await rename(temporary, path);
  } catch (error) {
    await unlink(temporary).catch(() => {});
    throw error;
  }
  await syncFolder(dirname(path));
}

function skipBytes(pieces: readonly Uint8Array[], bytes: number): Uint8Array[] {
  let at = 0;
  let left = bytes;
  while (at < pieces.length && pieces[at]!.length <= left) left -= pieces[at++]!.length;
  return at === pieces.length ? [] : [pieces[at]!.subarray(left), ...pieces.slice(at + 1)];
}

async function readRange(file: FileHandle, range: ByteRange | undefined): Promise<Buffer> {
  const { size } = await file.stat();
  if (size > objectBytesMax) throw new Error(`the file exceeds the maximum object size of ${objectBytesMax} bytes`);
  const { start, length } = range ?? { start: 0, length: size };
  const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, size - start)));
  let filled = 0;
  while (filled < bytes.length) {
    const { bytesRead } = await file.read(bytes, filled, bytes.length - filled, start + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return bytes.subarray(0, filled);
}

async function withFile<T>(path: string, flags: string, work: (file: FileHandle) => Promise<T>): Promise<T> {
  const file = await open(path, flags, 0o600);
  try {
    return await work(file);
  } finally {
    await file.close();
  }
}

const syncFolder = (path: string): Promise<void> => withFile(path, 'r', (folder) => folder.sync());

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null;
  throw error;
}
