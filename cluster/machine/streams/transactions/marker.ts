// The marker that ends a transaction in a participant: a publish of one of Kafka's control batches. PURE, without state.
//
// The places of the base offset and the leader's epoch hold step and slot. The checksum does not cover them, and a Fetch overwrites them.

import { crc32c } from '../../../checksums/sums.ts';
import type { NewMessage } from '../../batch-builder.ts';
import { batchLayout as at, batchAttribute, batchHeadBytes, batchKey, batchKeyBytes } from '../record-batch.ts';
import type { ProducerEpoch } from './command.ts';

export interface Marker extends ProducerEpoch {
  /** Uid of the slot, and the last step of the transaction there. */
  readonly slot: number;
  readonly step: number;
  readonly commits: boolean;
}

/** Length, attributes, time, offset; the key: version and type; the value: version and the coordinator's epoch; no headers. */
const record = Buffer.of(32, 0, 0, 0, 8, 0, 0, 0, 0, 12, 0, 0, 0, 0, 0, 0, 0);
const typeAt = batchHeadBytes + 8;
const markerBytes = batchHeadBytes + record.length;

export function markerMessage({ producer, epoch, slot, step, commits }: Marker, time: number): NewMessage {
  const batch = Buffer.alloc(markerBytes);
  batch.writeBigInt64BE(BigInt(step));
  batch.writeUInt32BE(slot, at.leaderEpoch);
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
export function readMarker(content: Buffer): Pick<Marker, 'slot' | 'step' | 'commits'> | null {
  if (content.length !== batchKeyBytes + markerBytes) return null;
  const step = Number(content.readBigUInt64BE(batchKeyBytes));
  const slot = content.readUInt32BE(batchKeyBytes + at.leaderEpoch);
  return Number.isSafeInteger(step) ? { slot, step, commits: content[batchKeyBytes + typeAt] === 1 } : null;
}
