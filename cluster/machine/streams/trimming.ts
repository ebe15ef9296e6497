// A trim by Redis's clients hides entries from them at once, and removes the records later: nodes read the entries of a reply after the log has named
// them, and a capped stream is trimmed with each new entry. Since machine version 24. PURE, without state.

import type { ByteReader, Steps } from '../bytes.ts';
import type { Sections } from '../images.ts';
import type { StreamBounds } from './bounds.ts';
import { DeletedEntries } from './entries/deleted.ts';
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

const HiddenFlag = { trimmed: 1, deleted: 2 } as const;

/** Writes which entries are trimmed or deleted. */
export function captureHidden(sections: Sections, { trimmed, deleted }: Stream): void {
  const { bytes } = sections;
  bytes.u8((trimmed === null ? 0 : HiddenFlag.trimmed) | (deleted === null ? 0 : HiddenFlag.deleted));
  if (trimmed !== null) for (const value of [trimmed.first, trimmed.ripe, trimmed.ripeAt]) bytes.u64(value);
  deleted?.capture(sections);
}

export function* restoreHidden(reader: ByteReader, stream: Stream): Steps {
  const flags = reader.u8();
  if ((flags & HiddenFlag.trimmed) !== 0)
    stream.trimmed = { first: reader.u64(), ripe: reader.u64(), ripeAt: reader.u64() };
  if ((flags & HiddenFlag.deleted) !== 0) yield* (stream.deleted = new DeletedEntries()).restore(reader);
}
