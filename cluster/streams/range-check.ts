// Checks the blocks of another node's segment against what the state says of its range.

import { endOf, type RangePart } from '../machine/streams/ranges.ts';
import { PartSum } from './part-sum.ts';
import { SegmentError } from './segment-format.ts';
import type { StoredBlock } from './stored-block.ts';

export class RangeCheck {
  readonly #left: Map<number, RangePart>;
  #uid = 0;
  #sum = new PartSum(0);

  /** `parts`: those that the segment must have, by uid. */
  constructor(parts: ReadonlyMap<number, RangePart>) {
    this.#left = new Map(parts);
  }

  block(block: StoredBlock): void {
    const { uid } = block.row;
    const part = this.#left.get(uid);
    if (part === undefined) return;
    if (uid !== this.#uid) {
      this.#uid = uid;
      this.#sum = new PartSum(part.first);
    }
    const sum = this.#sum;
    block.eachRecord(0, (record) => {
      if (record.offset < sum.next)
        throw new SegmentError(`the copy has record ${record.offset} out of order (stream ID ${uid})`);
      sum.add(record);
    });
    if (sum.next < endOf(part)) return;
    if (sum.next > endOf(part) || sum.sum !== part.sum)
      throw new SegmentError(`the copy has wrong offsets or a wrong checksum (stream ID ${uid})`);
    this.#left.delete(uid);
  }

  /** All blocks were read. */
  end(): void {
    const [uid] = this.#left.keys();
    if (uid !== undefined) throw new SegmentError(`the copy is incomplete (stream ID ${uid})`);
  }
}
