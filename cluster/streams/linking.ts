// Decides which records of a closed range stay in the log's files, so that they are written only once.
//
// A stream stays there if it is busy, and if reading it there costs little more than reading it sorted. Quiet streams, and busy ones whose small batches alternate with
// those of others, are copied into the segment. Each replica decides alone.

import type { Log, PinnedPayloads, SharedFile } from '../log/types.ts';
import type { Extent, Piece } from '../machine/streams/extents.ts';
import { type ClosedRecords, lastEntryOf } from '../machine/streams/open-range.ts';
import type { LinkLimits } from '../options.ts';
import { gapBefore } from './segment-file.ts';
import { type BlockRow, blockHeadBytes, type FilePiece } from './segment-format.ts';

/** With fewer linked bytes than this share of a range, the copied ones would waste too much room in the log's files. */
const linkedShareMin = 0.5;

export interface Linking {
  /** The files of the links 1, 2 and so on. */
  readonly files: readonly SharedFile[];
  /** By uid: the blocks of the streams that are not copied. */
  readonly blocks: ReadonlyMap<number, readonly BlockRow[]>;
  /** Call it when the segment is written, or has failed. */
  release(): void;
}

/** Null: all records are copied. `hasRoom`: asked only if there is something to link; it never rejects. */
export async function planLinking(
  log: Pick<Log, 'pinPayloads'>,
  group: number,
  closed: ClosedRecords,
  { bytesMin, seekShareMax, fileShareMin, bytesPerSecondMin }: LinkLimits,
  hasRoom: () => Promise<boolean>,
): Promise<Linking | null> {
  const busy = [...closed.parts].filter(([, { extents, bytes }]) => extents !== null && bytes >= bytesMin);
  if (bytesMin === 0 || busy.length === 0) return null;
  const pinned = await log.pinPayloads(group, closed.from, lastEntryOf(closed));
  const blocks = new Map<number, readonly BlockRow[]>();
  let files: readonly SharedFile[] = [];
  let linkedBytes = 0;
  for (const [uid, { extents, bytes }] of busy) {
    const withOwn = [...files];
    const rows = rowsOf(uid, extents!, pinned, withOwn);
    if (rows === null || seeksOf(rows) > seekShareMax * bytes) continue;
    blocks.set(uid, rows);
    files = withOwn;
    linkedBytes += bytes;
  }
  const fileBytes = files.reduce((sum, { bytes }) => sum + bytes, 0);
  const isWorthIt = linkedBytes >= linkedShareMin * closed.range.totalBytes && linkedBytes >= fileShareMin * fileBytes;
  // A slow log overwrites its old files, which links prevent. In new ones it writes zeros ahead of small batches, so nothing would be saved.
  const milliseconds = busy.reduce((most, [, { lastTime }]) => Math.max(most, lastTime - closed.firstTime), 0);
  const isQuick = 1000 * fileBytes >= bytesPerSecondMin * milliseconds;
  if (isWorthIt && isQuick && (await hasRoom())) return { files, blocks, release: () => pinned.release(true) };
  pinned.release(false);
  return null;
}

/** Adds the files that the rows refer to. Null: an entry is in no file that can be linked. */
function rowsOf(
  uid: number,
  extents: readonly Extent[],
  pinned: PinnedPayloads,
  files: SharedFile[],
): BlockRow[] | null {
  const rows: BlockRow[] = [];
  for (const extent of extents) {
    const pieces: FilePiece[] = [];
    for (const { entry, at, length } of [...extent.before, extent] as Piece[]) {
      const found = pinned.find(entry);
      if (found === null) return null;
      if (!files.includes(found.file)) files.push(found.file);
      pieces.push({ link: files.indexOf(found.file) + 1, place: found.place + at, length });
    }
    const { first, count, bytes, time, sum, sumBefore } = extent;
    const linked = { pieces, sumBefore };
    rows.push({ uid, count, first, lastTime: time, place: 0, bytes: blockHeadBytes + bytes, sum, linked });
  }
  return rows;
}

/** What the gaps between the pieces cost a reader, in bytes. */
function seeksOf(rows: readonly BlockRow[]): number {
  const pieces = rows.flatMap(({ linked }) => linked!.pieces);
  let bytes = 0;
  for (let at = 1; at < pieces.length; at++) {
    const { link, place, length } = pieces[at - 1]!;
    bytes += gapBefore(pieces[at]!, link, place + length);
  }
  return bytes;
}
