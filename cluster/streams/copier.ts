// Copies the records of closed ranges from the log into segments, one range at a time.
//
// All entries with such records are in memory meanwhile, because the records are sorted by stream. Those that the segment links to are not read (`linking.ts`).

import type { Log, LogEntry } from '../log/types.ts';
import { findCommand } from '../machine/batch.ts';
import { PublishFlag, readPart, readRestored } from '../machine/commands.ts';
import type { MessageView } from '../machine/message-view.ts';
import { viewMessage } from '../machine/message-view.ts';
import { assert } from '../machine/streams/assert.ts';
import { type ClosedRecords, lastEntryOf } from '../machine/streams/open-range.ts';
import { endOf } from '../machine/streams/ranges.ts';
import { offsetsOf } from '../machine/streams/record-batch.ts';
import { restoredTime } from '../machine/streams/restoration.ts';
import { ordinalsOf, rowAt } from '../machine/streams/rows.ts';
import type { Allocate } from '../ports.ts';
import type { Linking } from './linking.ts';
import type { SegmentFiller, Segments } from './segments.ts';

/** Bytes of entries read at a time. */
const readBytesMax = 1024 * 1024;
/** A small range has rests too, like a large one: so the simulator's small ranges meet faults between two pieces. */
const readsMin = 4;
/** Entries are kept in slabs of up to this size. Several large ones fit, so little is left unused at a slab's end. */
const slabBytesMax = 4 * 1024 * 1024;
/** Entries that are not needed are read too if they have about this many bytes, rather than starting another read. */
const gapBytesMax = 64 * 1024;

/** Payloads by the index of their entry. */
export type Payloads = ReadonlyMap<number, Buffer>;

/** Awaited after each piece of a step, with the part of the step that is done, in [0, 1]. */
export type Progress = (done: number) => Promise<void>;

/** Writes the segment of a range, with the entries from `readEntries`. */
export const writeRange = (
  segments: Segments,
  group: number,
  closed: ClosedRecords,
  payloads: Payloads,
  progress?: Progress,
  linking: Linking | null = null,
): Promise<void> =>
  segments.write(
    { group, range: closed.number },
    (filler) => fill(filler, closed, payloads, linking, progress),
    linking?.files,
  );

/**
 * Reads the entries of a range that have records to copy. Those from the disk are copied into memory from `allocate`: the buffer of a read also has entries of other groups,
 * and must not stay alive for the whole copy.
 */
export async function readEntries(
  log: Pick<Log, 'read' | 'cachedPayload'>,
  group: number,
  closed: ClosedRecords,
  allocate: Allocate = Buffer.allocUnsafeSlow,
  progress?: Progress,
  linking: Linking | null = null,
): Promise<Payloads> {
  const end = lastEntryOf(closed) + 1;
  const payloads = new Map<number, Buffer>();
  const { totalBytes } = closed.range;
  const readBytes = Math.min(readBytesMax, Math.ceil(totalBytes / readsMin));
  const slabBytes = Math.min(slabBytesMax, totalBytes);
  let room: Buffer = Buffer.alloc(0);
  const copyOf = (payload: Buffer) => {
    if (payload.length > room.length) room = allocate(Math.max(slabBytes, payload.length));
    const copy = room.subarray(0, payload.copy(room));
    room = room.subarray(copy.length);
    return copy;
  };
  for (const { from, last } of linking === null
    ? [{ from: closed.from, last: end - 1 }]
    : neededEntries(closed, linking))
    for (let first = from; first <= last;) {
      const entries = await readSome(log, group, first, last, readBytes);
      for (const entry of entries) {
        if (entry.kind !== 'data') continue;
        const { payload } = entry.data;
        const isCached = log.cachedPayload(group, entry.index)?.buffer === payload.buffer;
        payloads.set(entry.index, isCached ? payload : copyOf(payload));
      }
      first += entries.length;
      if (first < end) await progress?.((first - closed.from) / (end - closed.from));
    }
  return payloads;
}

/** Ascending runs of entries that have all records of the parts that are not linked. */
function neededEntries(closed: ClosedRecords, { blocks }: Linking): { from: number; last: number }[] {
  const needed = new Set<number>();
  for (const [uid, part] of closed.parts)
    for (let number = 0; number < part.length && !blocks.has(uid); number++)
      needed.add(rowAt(part, closed, number).entry);
  for (const entry of [...needed])
    for (const { places } of closed.joined.get(entry)?.values() ?? [])
      for (const { index } of places) needed.add(index);
  const gapMax = (gapBytesMax * (lastEntryOf(closed) + 1 - closed.from)) / closed.range.totalBytes;
  const runs: { from: number; last: number }[] = [];
  for (const entry of Float64Array.from(needed).sort()) {
    const run = runs.at(-1);
    if (run !== undefined && entry - run.last - 1 <= gapMax) run.last = entry;
    else runs.push({ from: entry, last: entry });
  }
  return runs;
}

/** `Log.read` as a promise. */
export const readSome = (
  log: Pick<Log, 'read'>,
  group: number,
  first: number,
  last: number,
  bytesMax: number,
): Promise<LogEntry[]> =>
  new Promise((resolve, reject) => {
    log.read(group, first, last, bytesMax, (error, found) => (error === null ? resolve(found) : reject(error)));
  });

async function fill(
  filler: SegmentFiller,
  closed: ClosedRecords,
  payloads: Payloads,
  linking: Linking | null,
  progress?: Progress,
): Promise<void> {
  const { blocks } = filler;
  const bytes = closed.range.totalBytes;
  for (const [uid, part] of closed.parts) {
    const linked = linking?.blocks.get(uid);
    if (linked !== undefined) {
      blocks.refer(linked);
      continue;
    }
    blocks.begin(uid, part.first);
    let next = part.first;
    for (let number = 0; number < part.length; number++) {
      const { entry, ordinal, count, time } = rowAt(part, closed, number);
      const payload = payloads.get(entry)!;
      for (const found of ordinalsOf(payload, uid, ordinal, 0, count)) {
        const message = wholeMessage(payload, entry, found, closed, payloads);
        let ownTime = time;
        if (part.isRestored) {
          const restored = readRestored(payload, findCommand(payload, found));
          [next, ownTime] = [restored.offset, restoredTime(restored, time)];
          blocks.follow(next, ownTime);
        }
        blocks.add(message, ownTime);
        next += offsetsOf(message);
      }
      if (!filler.isFull) continue;
      await filler.flush();
      await progress?.(Math.min(1, blocks.bytes / bytes));
    }
    assert(next === endOf(part), `stream ${uid} ends at ${next} in range ${closed.number}, not at ${endOf(part)}`);
  }
}

/** The message with the beginning of its body. */
function wholeMessage(
  payload: Buffer,
  entry: number,
  ordinal: number,
  { joined }: ClosedRecords,
  payloads: Payloads,
): MessageView {
  const view = viewMessage(payload, ordinal);
  if ((view.flags & PublishFlag.parts) === 0) return view;
  const { places } = joined.get(entry)!.get(ordinal)!;
  const before = places.map((place) => {
    const from = payloads.get(place.index)!;
    return readPart(from, findCommand(from, place.ordinal)).bytes;
  });
  return { ...view, before };
}
