// Copies the records of closed ranges from the log into segments, one range at a time.
//
// All entries of the range are in memory meanwhile, because its records are sorted by stream.

import type { Log, LogEntry } from '../log/types.ts';
import { findCommand } from '../machine/batch.ts';
import { PublishFlag, readPart } from '../machine/commands.ts';
import type { MessageView } from '../machine/message-view.ts';
import { viewMessage } from '../machine/message-view.ts';
import { assert } from '../machine/streams/assert.ts';
import type { ClosedRecords } from '../machine/streams/open-range.ts';
import { offsetsOf } from '../machine/streams/record-batch.ts';
import { ordinalsOf, rowAt } from '../machine/streams/rows.ts';
import type { Allocate } from '../ports.ts';
import type { SegmentFiller, Segments } from './segments.ts';

/** Bytes of entries read at a time. */
const readBytesMax = 1024 * 1024;
/** A small range has rests too, like a large one: so the simulator's small ranges meet faults between two pieces. */
const readsMin = 4;
/** Entries are kept in slabs of up to this size. Several large ones fit, so little is left unused at a slab's end. */
const slabBytesMax = 4 * 1024 * 1024;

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
): Promise<void> =>
  segments.write({ group, range: closed.number }, (filler) => fill(filler, closed, payloads, progress));

/**
 * Reads all entries of a range. Those from the disk are copied into memory from `allocate`: the buffer of a read also has entries of other groups,
 * and must not stay alive for the whole copy.
 */
export async function readEntries(
  log: Pick<Log, 'read' | 'cachedPayload'>,
  group: number,
  closed: ClosedRecords,
  allocate: Allocate = Buffer.allocUnsafeSlow,
  progress?: Progress,
): Promise<Payloads> {
  let last = closed.from;
  for (const part of closed.parts.values()) last = Math.max(last, rowAt(part, closed, part.length - 1).entry);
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
  for (let first = closed.from; first <= last; ) {
    const entries = await readSome(log, group, first, last, readBytes);
    for (const entry of entries) {
      if (entry.kind !== 'data') continue;
      const { payload } = entry.data;
      const isCached = log.cachedPayload(group, entry.index)?.buffer === payload.buffer;
      payloads.set(entry.index, isCached ? payload : copyOf(payload));
    }
    first += entries.length;
    if (first <= last) await progress?.((first - closed.from) / (last + 1 - closed.from));
  }
  return payloads;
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
  progress?: Progress,
): Promise<void> {
  const { blocks } = filler;
  const bytes = closed.range.totalBytes;
  for (const [uid, part] of closed.parts) {
    blocks.begin(uid, part.first);
    let copied = 0;
    for (let number = 0; number < part.length; number++) {
      const { entry, ordinal, count, time } = rowAt(part, closed, number);
      const payload = payloads.get(entry)!;
      for (const found of ordinalsOf(payload, uid, ordinal, 0, count)) {
        const message = wholeMessage(payload, entry, found, closed, payloads);
        blocks.add(message, time);
        copied += offsetsOf(message);
      }
      if (!filler.isFull) continue;
      await filler.flush();
      await progress?.(Math.min(1, blocks.bytes / bytes));
    }
    assert(copied === part.count, `range ${closed.number} has ${copied} records of stream ${uid}, not ${part.count}`);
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
