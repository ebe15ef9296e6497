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
/** A range has thousands of rows. So many take about a millisecond. */
const rowsPerPiece = 256;

/** The number of each file's link. */
type Links = Map<SharedFile, number>;

export interface Linking {
  /** The files of the links 1, 2 and so on. */
  readonly files: readonly SharedFile[];
  /** By uid: the blocks of the streams that are not copied. */
  readonly blocks: ReadonlyMap<number, readonly BlockRow[]>;
  /** Call it when the segment is written, or has failed. */
  release(): void;
}

/** What the planning needs of the task that writes the segment. Neither rejects. */
export interface LinkingTask {
  rest(): Promise<void>;
  /** Asked only if there is something to link. */
  hasRoom(): Promise<boolean>;
}

/** Null: all records are copied. */
export async function planLinking(
  log: Pick<Log, 'pinPayloads'>,
  group: number,
  closed: ClosedRecords,
  { bytesMin, seekShareMax, fileShareMin, bytesPerSecondMin }: LinkLimits,
  task: LinkingTask,
): Promise<Linking | null> {
  const busy = [...closed.parts].filter(([, { extents, bytes }]) => extents !== null && bytes >= bytesMin);
  if (bytesMin === 0 || busy.length === 0) return null;
  const pinned = await log.pinPayloads(group, closed.from, lastEntryOf(closed));
  // A slow log overwrites its old files, which links prevent. In new ones it writes zeros ahead of small batches, so nothing would be saved.
  const milliseconds = busy.reduce((most, [, { lastTime }]) => Math.max(most, lastTime - closed.firstTime), 0);
  if (1000 * pinned.spanBytes < bytesPerSecondMin * milliseconds) {
    pinned.release(false);
    return null;
  }
  const blocks = new Map<number, readonly BlockRow[]>();
  let links: Links = new Map();
  let linkedBytes = 0;
  for (const [uid, { extents, bytes }] of busy) {
    const withOwn = new Map(links);
    const rows = await rowsOf(uid, extents!, pinned, withOwn, seekShareMax * bytes, task);
    if (rows === null) continue;
    blocks.set(uid, rows);
    links = withOwn;
    linkedBytes += bytes;
  }
  const files = [...links.keys()];
  const fileBytes = files.reduce((sum, { bytes }) => sum + bytes, 0);
  const isWorthIt = linkedBytes >= linkedShareMin * closed.range.totalBytes && linkedBytes >= fileShareMin * fileBytes;
  if (isWorthIt && (await task.hasRoom())) return { files, blocks, release: () => pinned.release(true) };
  pinned.release(false);
  return null;
}

/**
 * Adds the files that the rows refer to. Null: an entry is in no file that can be linked, or the gaps between the pieces cost a reader more than
 * `seekBytesMax`.
 */
async function rowsOf(
  uid: number,
  extents: readonly Extent[],
  pinned: PinnedPayloads,
  links: Links,
  seekBytesMax: number,
  task: LinkingTask,
): Promise<BlockRow[] | null> {
  const rows: BlockRow[] = [];
  let last: FilePiece | null = null;
  let seekBytes = 0;
  for (const extent of extents) {
    if (rows.length % rowsPerPiece === 0) await task.rest();
    const pieces: FilePiece[] = [];
    for (const { entry, at, length } of [...extent.before, extent] as Piece[]) {
      const found = pinned.find(entry);
      if (found === null) return null;
      if (!links.has(found.file)) links.set(found.file, links.size + 1);
      const piece = { link: links.get(found.file)!, place: found.place + at, length };
      if (last !== null) seekBytes += gapBefore(piece, last.link, last.place + last.length);
      pieces.push(piece);
      last = piece;
    }
    if (seekBytes > seekBytesMax) return null;
    const { first, count, bytes, time, sum, sumBefore } = extent;
    const linked = { pieces, sumBefore };
    rows.push({ uid, count, first, lastTime: time, place: 0, bytes: blockHeadBytes + bytes, sum, linked });
  }
  return rows;
}
