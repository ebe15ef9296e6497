// A block of a segment as it was read: from the segment's own file, or from log files.
//
// In a log file its records are publishes, as the machine has applied them (`machine/streams/extents.ts`). They are checked by a checksum that the machine
// made then, so nothing had to be read to write the segment.

import { crc32 } from '../checksums/sums.ts';
import { viewOf } from '../log/codec.ts';
import { CommandKind, commandBytes } from '../machine/commands.ts';
import { viewPublish } from '../machine/message-view.ts';
import { assert } from '../machine/streams/assert.ts';
import { batchHeadBytes, isRecordBatch, offsetsOf } from '../machine/streams/record-batch.ts';
import type { StreamRecord } from './api.ts';
import { PartSum } from './part-sum.ts';
import { type BlockRow, BlockWriter, checkBlock, checkIdentity, readBlock, SegmentError } from './segment-format.ts';

/** Each method throws a `SegmentError` if the block is damaged, before it passes on anything of it. */
export class StoredBlock {
  readonly row: BlockRow;
  readonly #pieces: readonly Buffer[];

  /** `pieces`: the bytes of the row's pieces, or those at its place. */
  constructor(row: BlockRow, pieces: readonly Buffer[]) {
    this.row = row;
    this.#pieces = pieces;
    if (row.linked === undefined) checkIdentity(pieces[0]!, 0, row);
  }

  check(): void {
    if (this.row.linked === undefined) checkBlock(this.#pieces[0]!, 0);
    else this.eachRecord(Number.POSITIVE_INFINITY, () => {});
  }

  /** Passes on the records from offset `from` on. */
  eachRecord(from: number, take: (record: StreamRecord) => void): void {
    if (this.row.linked === undefined) return void readBlock(this.#pieces[0]!, 0, from, take);
    const { first, count, lastTime: time, sum, linked } = this.row;
    const payload = this.#pieces.at(-1)!;
    if (linked.sumBefore !== null) {
      const record = this.#onlyRecord(payload, linked.sumBefore);
      if (first + count > from) take(record);
      return;
    }
    if (crc32(payload) !== sum) throw damaged();
    const view = viewOf(payload);
    for (let at = 0, offset = first; at < payload.length; at += commandBytes(view, at, payload.length)) {
      const message = viewPublish(payload, at);
      const next = offset + offsetsOf(message);
      if (next > from) take({ offset, time, message });
      offset = next;
    }
  }

  /** The block in format 1. The place of its row is for the caller to set. */
  encode(): { readonly row: BlockRow; readonly bytes: Buffer } {
    const { row } = this;
    if (row.linked === undefined) {
      this.check();
      return { row, bytes: this.#pieces[0]! };
    }
    const blocks = new BlockWriter(0, row.bytes);
    blocks.begin(row.uid, row.first);
    this.eachRecord(0, ({ message, time }) => blocks.add(message, time));
    blocks.endBlock();
    assert(blocks.rows.length === 1 && blocks.bytes === row.bytes, 'linked records do not make the block of their row');
    return { row: blocks.rows[0]!, bytes: blocks.take()[0]! };
  }

  /** The checksum covers the fields of the record, so these must be found in bytes that may be damaged. */
  #onlyRecord(payload: Buffer, sumBefore: number): StreamRecord {
    const { first, lastTime: time, sum } = this.row;
    if (payload[0] !== CommandKind.publish || commandBytes(viewOf(payload), 0, payload.length) !== payload.length)
      throw damaged();
    const message = { ...viewPublish(payload, 0), before: this.#pieces.slice(0, -1) };
    if (isRecordBatch(message) && message.bodyStart - message.propertiesStart !== batchHeadBytes) throw damaged();
    const record = { offset: first, time, message };
    const running = new PartSum(first, sumBefore);
    running.add(record);
    if (running.sum !== sum) throw damaged();
    return record;
  }
}

const damaged = () => new SegmentError('a block in a log file is damaged');
