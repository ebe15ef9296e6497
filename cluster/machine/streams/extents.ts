// Where the bytes of a stream's records are in the payloads of entries, so that a segment can refer to the log's files instead of copying them. PURE.
//
// Not part of the state: a part that comes from a snapshot has no extents, and is copied. So is a part whose extents would take too much memory.
//
// Invariant: no publish is in the extents of two parts. So a linked segment takes as much room as a copied one, and no later writing of it takes more.

import { crc32 } from '../../checksums/sums.ts';

/** Bytes of an entry's payload. */
export interface Piece {
  readonly entry: number;
  readonly at: number;
  readonly length: number;
}

/** Publishes that follow each other without a gap in one entry, and are the next records of a stream. */
export interface Extent extends Piece {
  length: number;
  /** The beginning of a body that came in parts. Such an extent has one record. */
  readonly before: readonly Piece[];
  /** Offset of the first record, and the number of offsets. */
  readonly first: number;
  count: number;
  /** As `OpenPart.bytes` counts them. */
  bytes: number;
  readonly time: number;
  /**
   * One record is checked by the part's running checksum before and after it, which costs nothing to note. Several have no `sumBefore`, and the CRC-32 of the
   * extent's bytes: checking small records one by one would double the time of a read.
   */
  sumBefore: number | null;
  sum: number;
}

/** An extent of this size takes no further record: it is checked as a whole, and must fit in one block of a segment. */
const extentBytesMax = 32 * 1024;
/** A part may have an extent for each `bytesPerExtent`, so the index of a segment stays about a hundredth of its records. */
const bytesPerExtent = 8 * 1024;
/** A part that begins slowly may have this many more, while all parts of the range have fewer than `extentsMax`. */
const spareExtents = 1_024;
const extentsMax = 32_768;
/** A record with more pieces is copied. The largest body has 64 parts of the usual size. */
const piecesMax = 1_024;

export const noPieces: readonly Piece[] = [];

/** What is needed of `OpenPart`, before it gets the record. */
interface Part {
  extents: Extent[] | null;
  readonly first: number;
  readonly count: number;
  readonly bytes: number;
  readonly sum: number;
}

/** Keeps the extents of the parts of one range, within their bounds. */
export class Extents {
  #count = 0;
  /** Where the publish is that an extent got last. Its further streams follow at once. */
  #entry = 0;
  #at = 0;
  /** The extents with several records in the entry that is being applied. */
  readonly #unsummed: Extent[] = [];

  /** Returns the extent that has the command of the part's next record now; null: the part has no extents. `before`: null if it is unknown. */
  add(
    part: Part,
    entry: number,
    at: number,
    length: number,
    before: readonly Piece[] | null,
    time: number,
  ): Extent | null {
    const { extents, sum } = part;
    if (extents === null) return null;
    if (entry === this.#entry && at === this.#at) return this.#drop(part);
    this.#entry = entry;
    this.#at = at;
    const last = extents.length === 0 ? null : extents[extents.length - 1]!;
    const follows = last !== null && last.entry === entry && last.at + last.length === at;
    if (follows && last.bytes < extentBytesMax && last.before === noPieces && before === noPieces) {
      if (last.sumBefore !== null) this.#unsummed.push(last);
      last.sumBefore = null;
      last.length += length;
      return last;
    }
    const allowed = (part.bytes + length) / bytesPerExtent + (this.#count < extentsMax ? spareExtents : 0);
    if (before === null || before.length >= piecesMax || extents.length + 1 > allowed) return this.#drop(part);
    const first = part.first + part.count;
    const extent = { entry, at, length, before, first, count: 0, bytes: 0, time, sumBefore: sum, sum };
    extents.push(extent);
    this.#count++;
    return extent;
  }

  #drop(part: Part): null {
    this.#count -= part.extents!.length;
    part.extents = null;
    return null;
  }

  /** All records of the entry with this payload were added. */
  endEntry(payload: Buffer): void {
    for (let extent = this.#unsummed.pop(); extent !== undefined; extent = this.#unsummed.pop())
      extent.sum = crc32(payload.subarray(extent.at, extent.at + extent.length));
  }
}
