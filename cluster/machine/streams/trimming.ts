// A trim by Redis's clients hides entries from them at once, and removes the records later: nodes read the entries of a reply after the log has named
// them, and a capped stream is trimmed with each new entry. Since machine version 24. PURE, without state.

import type { ByteReader, ByteWriter } from '../bytes.ts';
import type { StreamBounds } from './bounds.ts';
import type { Ranges } from './ranges.ts';
import type { Stream } from './stream.ts';

/** The offset of the first entry that Redis's clients see. */
export const firstEntryOf = ({ first, trimmed }: Stream): number => Math.max(first, trimmed?.first ?? 0);

/** Hides the entries before an offset. */
export function hide(stream: Stream, first: number, now: number, { trimmedMilliseconds }: StreamBounds): void {
  if (first <= firstEntryOf(stream)) return;
  stream.trimmed = { ripe: first, ripeAt: now + trimmedMilliseconds, ...stream.trimmed, first };
}

/** Removes the records whose time has come. Returns when that must be done again; infinite: never. */
export function removeTrimmed(stream: Stream, ranges: Ranges, now: number, bounds: StreamBounds): number {
  const { first, ripe, ripeAt } = stream.trimmed!;
  if (now >= ripeAt) {
    ranges.trim(stream, ripe);
    stream.trimmed = null;
    hide(stream, first, now, bounds);
  }
  return stream.trimmed?.ripeAt ?? Number.POSITIVE_INFINITY;
}

export function writeTrimmed(writer: ByteWriter, trimmed: Stream['trimmed']): void {
  writer.u8(trimmed === null ? 0 : 1);
  if (trimmed !== null) for (const value of [trimmed.first, trimmed.ripe, trimmed.ripeAt]) writer.u64(value);
}

export const readTrimmed = (reader: ByteReader): Stream['trimmed'] =>
  reader.u8() === 0 ? null : { first: reader.u64(), ripe: reader.u64(), ripeAt: reader.u64() };
