// The marker that ends a transaction in a participant: a publish of one of Kafka's control batches. PURE, without state.
//
// The place of the base offset holds the number of the transaction. The checksum does not cover it, and a Fetch overwrites it.

import { crc32c } from '../../../checksums/sums.ts';
import type { NewMessage } from '../../batch-builder.ts';
import { batchLayout as at, batchAttribute, batchHeadBytes, batchKey, batchKeyBytes } from '../record-batch.ts';
import type { ProducerState } from './command.ts';

export interface Marker extends ProducerState {
  readonly commits: boolean;
}

/** Length, attributes, time, offset; the key: version and type; the value: version and the coordinator's epoch; no headers. */
const record = Buffer.of(32, 0, 0, 0, 8, 0, 0, 0, 0, 12, 0, 0, 0, 0, 0, 0, 0);
const typeAt = batchHeadBytes + 8;
const markerBytes = batchHeadBytes + record.length;

export function markerMessage({ producer, epoch, number, commits }: Marker, time: number): NewMessage {
  const batch = Buffer.alloc(markerBytes);
  batch.writeBigInt64BE(BigInt(number));
  batch.writeInt32BE(markerBytes - at.leaderEpoch, at.length);
  batchKey.copy(batch, at.magic);
  batch.writeInt16BE(batchAttribute.transactional | batchAttribute.control, at.attributes);
  for (const field of [at.firstTime, at.highestTime]) batch.writeBigInt64BE(BigInt(Math.floor(time)), field);
  batch.write(producer, at.producer, 'latin1');
  batch.writeInt16BE(epoch, at.epoch);
  batch.writeInt32BE(-1, at.sequence);
  batch.writeInt32BE(1, at.records);
  record.copy(batch, batchHeadBytes);
  batch[typeAt] = commits ? 1 : 0;
  batch.writeUInt32BE(crc32c(batch, at.attributes), at.crc);
  return {
    ...{ flags: 0, priority: 0, expiration: 0xffff_ffff, extras: null, key: batchKey },
    properties: batch.subarray(0, batchHeadBytes),
    body: [batch.subarray(batchHeadBytes)],
    bodyBytes: record.length,
  };
}

/** `content`: key, head and body of a control batch. Null: it is no marker. */
export function readMarker(content: Buffer): Pick<Marker, 'number' | 'commits'> | null {
  if (content.length !== batchKeyBytes + markerBytes) return null;
  const number = Number(content.readBigUInt64BE(batchKeyBytes));
  return Number.isSafeInteger(number) ? { number, commits: content[batchKeyBytes + typeAt] === 1 } : null;
}
