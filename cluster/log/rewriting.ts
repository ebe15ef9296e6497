// A starting process may read bytes that are not on the disk. After a failed write-back, Linux keeps the bytes readable, counts them as written, and
// reports the error only to processes that had the file open: a later sync succeeds and writes nothing. So a start compares the disk itself, past the
// cache, with all bytes that no earlier process can have known to be durable. If they differ, or the disk cannot read them, the file is moved to
// new blocks before anything relies on it.
//
// Writing the bytes again in place would not be enough. If blocks were new to the file when their write-back failed, newer kernels' ext4 leaves them
// marked as never written: everything written there reads as zeros after the next boot.
//
// Invariant: a footer is written only once every record before it is durable, so all bytes below a readable footer are safe.

import { type Disk, isWithoutRoom } from '../ports.ts';
import { decodeTrailer, trailerBytes } from './codec.ts';
import { LogError } from './errors.ts';
import { LogFile, sealFile } from './log-file.ts';
import { scanRecords } from './scan.ts';
import { isOnDisk, moveToNewBlocks, readBytes, syncAgain, writeAgain } from './whole-files.ts';

/** Seals a file that has no footer. `syncedTo`: by its records, the bytes below were durable. */
export async function sealAgain(disk: Disk, file: LogFile, syncedTo: number): Promise<void> {
  await makeDurable(disk, file, syncedTo);
  const handle = await disk.open(file.path, 'write');
  try {
    // Bytes read earlier may have left the cache since, so that other bytes were written. The records are checked again.
    const rest = new LogFile(file.sequence, file.kind, file.salt, syncedTo, file.cipher);
    const { damaged } = await scanRecords(handle, rest, file.bytes, file.bytes);
    if (rest.bytes < file.bytes || (damaged.size > 0 && !file.isDamaged)) throw changed(file);
    // The blocks after the records may be damaged too, so the footer gets new ones.
    if (handle.size > file.bytes) await handle.truncate(file.bytes);
    await sealFile(file, handle);
  } finally {
    await handle.close();
  }
}

/** Makes a footer that was found in a file durable. */
export async function writeFooterAgain(disk: Disk, file: LogFile): Promise<void> {
  const footerOffset = async () => {
    const handle = await disk.open(file.path, 'read');
    try {
      const trailer = await readBytes(handle, file.bytes - trailerBytes, trailerBytes);
      return decodeTrailer(trailer, file.salt)?.footerOffset;
    } finally {
      await handle.close();
    }
  };
  const from = await footerOffset();
  if (from === undefined) throw changed(file);
  await makeDurable(disk, file, from);
  if ((await footerOffset()) === undefined) throw changed(file);
}

/** Makes sure that the disk holds the file's bytes from this offset on, as they can be read now. */
async function makeDurable(disk: Disk, { path, bytes }: LogFile, from: number): Promise<void> {
  await syncAgain(disk, path);
  const isThere = await isOnDisk(disk, path, from, bytes);
  if (isThere) return;
  try {
    await moveToNewBlocks(disk, path, bytes);
  } catch (error) {
    // Without room for new blocks, the file is written again in place, but only if the system cannot compare with the disk: a full disk must not keep
    // the node from starting.
    if (isThere === false || !isWithoutRoom(error)) throw error;
    await writeAgain(disk, path, from, bytes);
  }
}

const changed = ({ path }: LogFile) =>
  new LogError(
    'failed',
    'log file changed while it was being read: the disk lost part of the file. Restart the node',
    path,
  );
