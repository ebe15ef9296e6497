// A disk whose new files go to the drive by the MiB. Every durable write of a log waits for the syncs before it, and one sync of 64 MiB takes 100 ms or more.
//
// Nothing relies on these syncs: whoever needs a file to be durable syncs it at its end, as on any disk.
//
// State owned: for each new file, the bytes written since its last sync.

import { syncFile, writeAll, writeAllDurably } from '../log/whole-files.ts';
import { type Disk, type DiskFile, withOpen } from '../ports.ts';

/** A file is synced once it has this many new bytes. */
const unsyncedBytesMax = 1024 * 1024;
/** Larger writes are cut. Usual ones have a little more than a MiB, and stay whole. */
const pieceBytesMax = 2 * unsyncedBytesMax;

export const steadyDisk = (disk: Disk): Disk =>
  withOpen(disk, async (path, mode) => {
    const file = await disk.open(path, mode);
    return mode === 'create' ? steadyFile(file) : file;
  });

function steadyFile(file: DiskFile): DiskFile {
  let unsynced = 0;
  const write = async (buffers: readonly Uint8Array[], offset: number) => {
    for (const { parts, bytes } of piecesOf(buffers)) {
      // One operation instead of two.
      const isDurable = unsynced === 0 && bytes >= unsyncedBytesMax;
      await (isDurable ? writeAllDurably : writeAll)(file, parts, offset);
      offset += bytes;
      if (!isDurable) unsynced += bytes;
      if (unsynced < unsyncedBytesMax) continue;
      unsynced = 0;
      await syncFile(file);
    }
  };
  return {
    write: (buffers, offset, done) => void write(buffers, offset).then(() => done(null), done),
    writeDurably: (buffers, offset, done) => file.writeDurably(buffers, offset, done),
    sync: (done) => file.sync(done),
    read: (...asked) => file.read(...asked),
    truncate: (length) => file.truncate(length),
    close: () => file.close(),
    get size() {
      return file.size;
    },
  };
}

function* piecesOf(buffers: readonly Uint8Array[]): Generator<{ parts: Uint8Array[]; bytes: number }> {
  let piece = { parts: [] as Uint8Array[], bytes: 0 };
  for (const buffer of buffers)
    for (let at = 0; at < buffer.length;) {
      if (piece.bytes === pieceBytesMax) {
        yield piece;
        piece = { parts: [], bytes: 0 };
      }
      const part = buffer.subarray(at, at + pieceBytesMax - piece.bytes);
      piece.parts.push(part);
      piece.bytes += part.length;
      at += part.length;
    }
  yield piece;
}
