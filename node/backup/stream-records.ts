// Makes the records that a restore sends of a stream's runs. PURE, but for the reads that are passed in.

import {
  BlockWriter,
  committedFilter,
  framesIn,
  isMarker,
  messageOf,
  offsetsOf,
  readBlock,
  type StreamRecord,
} from '../../cluster/index.ts';
import type { SavedStream } from './contents.ts';
import type { Blob } from './pieces.ts';

/** Blocks of records in the order of their offsets, beginning with the run that holds `position`. */
export async function* blocksOf(
  stream: SavedStream,
  position: number,
  read: (blob: Blob) => Promise<Buffer>,
): AsyncGenerator<Buffer> {
  const committed = committedBlocks(stream);
  for (const { first, end, blob } of stream.records)
    if (end > position) yield* committed(await read(blob), Math.max(first, position), end);
  let offset = stream.next;
  for (const { blob } of stream.messages) {
    const arriving = Array.from(framesIn(await read(blob)), (frame) => asRecord(frame, offset++));
    const kept = arriving.filter((record) => record.offset >= position);
    if (kept.length > 0) yield encode(kept);
  }
}

/** Returns a function that gives the records [from, end) of some blocks, without aborted ones: one buffer, or none. Offsets must ascend over its calls. */
function committedBlocks({ aborted }: SavedStream): (bytes: Buffer, from: number, end: number) => Buffer[] {
  const isCommitted = committedFilter(aborted.toSorted((a, b) => a[1] - b[1]));
  return (bytes, from, end) => {
    const records: StreamRecord[] = [];
    for (let at = 0; at < bytes.length;) at = readBlock(bytes, at, 0, (record) => records.push(record));
    const kept = records
      .filter(({ offset, message }) => offset + offsetsOf(message) > from && offset < end)
      // Markers stay, so that Kafka's clients reach the end of a stream that ends with one.
      .filter((record) => isMarker(record.message) || isCommitted(record));
    return kept.length === 0 ? [] : [kept.length === records.length ? bytes : encode(kept)];
  };
}

/** A message that was on its way to the stream. It gets the time at which it is restored. */
function asRecord(frame: Buffer, offset: number): StreamRecord {
  const { flags, key, properties, body } = messageOf(frame)!;
  const payload = Buffer.concat([key, properties, ...body]);
  const ends = {
    keyStart: 0,
    propertiesStart: key.length,
    bodyStart: key.length + properties.length,
    bodyEnd: payload.length,
  };
  return { offset, time: Number.MAX_SAFE_INTEGER, message: { payload, flags, ...ends, before: [] } };
}

function encode(records: readonly StreamRecord[]): Buffer {
  const blocks = new BlockWriter(0);
  for (const { offset, time, message } of records) {
    blocks.follow(offset, time);
    blocks.add(message, time);
  }
  blocks.endBlock();
  return Buffer.concat(blocks.take());
}
