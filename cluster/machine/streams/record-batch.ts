// Batches of Kafka's producers: one command in the log and one record of a stream, with an offset for each record of the batch. PURE.
//
//   key          one byte: the format of the batch (its "magic"). Keys of other messages have two bytes at least
//   properties   the 61 bytes of the batch's head, in network order, as the producer sent them:
//                0 i64 base offset | 8 i32 bytes after this field | 12 i32 leader epoch | 16 i8 magic | 17 u32 CRC-32C | 21 i16 attributes | 23 i32 last offset delta
//                27 i64 first time | 35 i64 highest time | 43 i64 producer | 51 i16 its epoch | 53 i32 first sequence | 57 i32 records
//   body         the records, compressed or not
//
// So a whole batch lies in one piece behind its key, unless its body came in parts.

import type { MessageView } from '../message-view.ts';

export const batchKey = Buffer.of(2);
export const batchKeyBytes = 1;
export const batchHeadBytes = 61;
/** Records of a batch for each of its bytes: the best compression of empty records stays below. The bound keeps the offsets of a range in 32 bits. */
export const recordsPerByteMax = 16;

export const batchLayout = {
  length: 8,
  leaderEpoch: 12,
  magic: 16,
  crc: 17,
  attributes: 21,
  lastDelta: 23,
  firstTime: 27,
  highestTime: 35,
  producer: 43,
  epoch: 51,
  sequence: 53,
  records: 57,
} as const;
export const batchAttribute = { codec: 7, appendTime: 8, transactional: 16, control: 32 } as const;

/** What the machine reads of a batch. */
export interface BatchClaim {
  readonly records: number;
  /** The producer's id as 8 bytes of latin1; null: the producer is not idempotent. */
  readonly producer: string | null;
  readonly epoch: number;
  /** Sequence of the first record. */
  readonly sequence: number;
  readonly isTransactional: boolean;
  /** The batch is the marker of a transaction. No client can send one. */
  readonly isControl: boolean;
}

/** True for a stored batch, false for a single message. */
export const isRecordBatch = ({
  keyStart,
  propertiesStart,
}: Pick<MessageView, 'keyStart' | 'propertiesStart'>): boolean => propertiesStart - keyStart === batchKeyBytes;

/** Offsets that a stored message takes. In a compacted stream some of them may have no record. */
export const offsetsOf = (message: Pick<MessageView, 'payload' | 'keyStart' | 'propertiesStart'>): number =>
  isRecordBatch(message) ? message.payload.readInt32BE(message.propertiesStart + batchLayout.lastDelta) + 1 : 1;

/** The attributes of a stored batch; 0 for a single message. */
export const attributesOf = (message: Pick<MessageView, 'payload' | 'keyStart' | 'propertiesStart'>): number =>
  isRecordBatch(message) ? message.payload.readInt16BE(message.propertiesStart + batchLayout.attributes) : 0;

/** True for the marker of a transaction. The message need not have passed the machine's checks. */
export const isMarker = (message: MessageView): boolean =>
  message.bodyStart - message.propertiesStart === batchHeadBytes &&
  (attributesOf(message) & batchAttribute.control) !== 0;

/** The producer's id in the head at `at`, as 8 bytes of latin1. */
export const producerAt = (payload: Buffer, at: number): string =>
  payload.toString('latin1', at + batchLayout.producer, at + batchLayout.epoch);

/** Reads the head of a producer's batch at `at`. Null: it has more records than its `bytes` can hold, or none, or its offsets have gaps. */
export function readClaim(payload: Buffer, at: number, bytes: number): BatchClaim | null {
  const records = payload.readInt32BE(at + batchLayout.records);
  if (records < 1 || records > bytes * recordsPerByteMax) return null;
  if (payload.readInt32BE(at + batchLayout.lastDelta) !== records - 1) return null;
  // Only −1 stands for no producer, and ids have 63 bits.
  const hasProducer = payload[at + batchLayout.producer]! < 0x80;
  const attributes = hasProducer ? payload.readInt16BE(at + batchLayout.attributes) : 0;
  return {
    records,
    producer: hasProducer ? producerAt(payload, at) : null,
    epoch: payload.readInt16BE(at + batchLayout.epoch),
    sequence: payload.readInt32BE(at + batchLayout.sequence),
    isTransactional: (attributes & batchAttribute.transactional) !== 0,
    isControl: (attributes & batchAttribute.control) !== 0,
  };
}
