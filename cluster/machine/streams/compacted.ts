// What compaction knows of one stream (`compaction.ts`). PURE.

import type { ByteReader, ByteWriter } from '../bytes.ts';

/** What is known of a compacted stream. */
export interface Compacted {
  /** Numbers of its clean ranges, in the order of their offsets. */
  readonly ranges: readonly number[];
  /** No record before this offset is replaced by another one before it. */
  readonly end: number;
  /** Since `tombstonesSince`, tombstones before this offset are all that is left of their keys there. */
  readonly tombstonesEnd: number;
  readonly tombstonesSince: number;
  readonly hasTombstones: boolean;
  readonly keepsTombstones: boolean;
}

export const notCompacted: Compacted = {
  ranges: [],
  end: 0,
  tombstonesEnd: 0,
  tombstonesSince: 0,
  hasTombstones: false,
  keepsTombstones: false,
};

export function writeCompacted(writer: ByteWriter, compacted: Compacted): void {
  const { ranges, end, tombstonesEnd, tombstonesSince, hasTombstones, keepsTombstones } = compacted;
  writer.u8(compacted === notCompacted ? 0 : 1);
  if (compacted === notCompacted) return;
  writer.u32(ranges.length);
  for (const range of ranges) writer.u32(range);
  for (const value of [end, tombstonesEnd, tombstonesSince]) writer.u64(value);
  writer.u8((hasTombstones ? 1 : 0) + (keepsTombstones ? 2 : 0));
}

export function readCompacted(reader: ByteReader): Compacted {
  if (reader.u8() === 0) return notCompacted;
  const ranges = Array.from({ length: reader.u32() }, () => reader.u32());
  const [end, tombstonesEnd, tombstonesSince] = [reader.u64(), reader.u64(), reader.u64()];
  const flags = reader.u8();
  const [hasTombstones, keepsTombstones] = [(flags & 1) !== 0, (flags & 2) !== 0];
  return { ranges, end, tombstonesEnd, tombstonesSince, hasTombstones, keepsTombstones };
}
