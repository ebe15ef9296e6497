// Writes the records of a compacted stream that stay into a new segment. Small batches, and those of which records go, are joined into larger ones.
//
// State owned: that of one segment.

import { assert } from '../machine/streams/assert.ts';
import type { RangePart } from '../machine/streams/ranges.ts';
import { isRecordBatch } from '../machine/streams/record-batch.ts';
import type { StreamRecord } from './api.ts';
import { PartSum } from './part-sum.ts';
import type { KeyedRecord, RecordFormat } from './record-format.ts';
import type { SegmentFiller } from './segments.ts';

/** A batch of this size stays as its producer sent it, if none of its records goes. */
const wholeBytesMin = 4 * 1024;
/** Joined batches end with the record that gives them this size. */
const joinedBytesMax = 64 * 1024;
/** Offsets that a joined batch may take, which has 31 bits for them. */
const joinedOffsetsMax = 2 ** 30;

export class Rewriter {
  /** Records that went. */
  removed = 0;
  readonly #format: RecordFormat;
  readonly #uid: number;
  readonly #stays: (record: KeyedRecord) => boolean;
  readonly #filler: SegmentFiller;
  #sum: PartSum | null = null;
  #joined: KeyedRecord[] = [];
  #joinedBytes = 0;
  #joinedTime = 0;

  constructor(format: RecordFormat, uid: number, stays: (record: KeyedRecord) => boolean, filler: SegmentFiller) {
    this.#format = format;
    this.#uid = uid;
    this.#stays = stays;
    this.#filler = filler;
  }

  /** `records`: those of the message; null: it stays as it is. */
  async add(record: StreamRecord, records: readonly KeyedRecord[] | null): Promise<void> {
    const left = records?.filter(this.#stays) ?? null;
    if (records !== null && left !== null) this.removed += records.length - left.length;
    if (left?.length === 0) return;
    const { message } = record;
    const isWhole = left === null || left.length === records!.length;
    const isLarge = message.bodyEnd - message.keyStart >= wholeBytesMin;
    if (left === null || !isRecordBatch(message) || (isWhole && isLarge)) {
      this.#join();
      this.#write(record);
    } else {
      const [first] = this.#joined;
      if (first !== undefined && left[left.length - 1]!.offset - first.offset >= joinedOffsetsMax) this.#join();
      this.#joinedTime = record.time;
      for (const each of left) {
        this.#joined.push(each);
        this.#joinedBytes += each.bytes;
        if (this.#joinedBytes >= joinedBytesMax) this.#join();
      }
    }
    if (this.#filler.isFull) await this.#filler.flush();
  }

  #join(): void {
    const joined = this.#joined;
    if (joined.length === 0) return;
    this.#joined = [];
    this.#joinedBytes = 0;
    this.#write({ offset: joined[0]!.offset, time: this.#joinedTime, message: this.#format.join(joined) });
  }

  #write(record: StreamRecord): void {
    const { blocks } = this.#filler;
    if (this.#sum === null) {
      this.#sum = new PartSum(record.offset);
      blocks.begin(this.#uid, record.offset);
    }
    assert(record.offset >= this.#sum.next, 'compaction would change the order of records');
    blocks.follow(record.offset, record.time);
    blocks.add(record.message, record.time);
    this.#sum.add(record);
  }

  /** All records were added. Null: none stays. */
  end(): Omit<RangePart, 'uid'> | null {
    this.#join();
    if (this.#sum === null) return null;
    const { first, next, bytes, lastTime, sum } = this.#sum;
    return { first, count: next - first, bytes, lastTime, sum };
  }
}
