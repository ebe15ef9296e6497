// A block of a segment as it was read: from the segment's own file, or from log files.
//
// In a log file its records are publishes, as the machine has applied them (`machine/streams/extents.ts`). They are checked by the running checksum that the machine
// made then, so nothing had to be read to write the segment.

import { viewOf } from '../log/codec.ts';
import { CommandKind, commandBytes } from '../machine/commands.ts';
import { viewPublish } from '../machine/message-view.ts';
import { assert } from '../machine/streams/assert.ts';
import { endOf } from '../machine/streams/ranges.ts';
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
    else this.#linkedRecords();
  }

  /** Passes on the records from offset `from` on. */
  eachRecord(from: number, take: (record: StreamRecord) => void): void {
    if (this.row.linked === undefined) return void readBlock(this.#pieces[0]!, 0, from, take);
    for (const record of this.#linkedRecords()) if (record.offset + offsetsOf(record.message) > from) take(record);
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
    for (const { message, time } of this.#linkedRecords()) blocks.add(message, time);
    blocks.endBlock();
    assert(blocks.rows.length === 1 && blocks.bytes === row.bytes, 'linked records do not make the block of their row');
    return { row: blocks.rows[0]!, bytes: blocks.take()[0]! };
  }

  #linkedRecords(): StreamRecord[] {
    const { first, lastTime: time, sum, linked } = this.row;
    const payload = this.#pieces.at(-1)!;
    const before = this.#pieces.slice(0, -1);
    const view = viewOf(payload);
    const running = new PartSum(first, linked!.sumBefore);
    const records: StreamRecord[] = [];
    for (let at = 0; at < payload.length; ) {
      const length = payload[at] === CommandKind.publish ? commandBytes(view, at, payload.length) : -1;
      if (length < 0 || at + length > payload.length) throw damaged();
      const found = viewPublish(payload, at);
      if (isRecordBatch(found) && found.bodyStart - found.propertiesStart !== batchHeadBytes) throw damaged();
      const record = { offset: running.next, time, message: before.length === 0 ? found : { ...found, before } };
      running.add(record);
      records.push(record);
      at += length;
    }
    if (running.sum !== sum || running.next !== endOf(this.row)) throw damaged();
    return records;
  }
}

const damaged = () => new SegmentError('a block in a log file is damaged');
