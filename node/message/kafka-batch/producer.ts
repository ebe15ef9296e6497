// The ids of producers, between Kafka's protocol and the machines. PURE.

import { attributesOf, batchAttribute, type ProducerEpoch, producerAt, readClaim } from '../../../cluster/index.ts';
import type { StoredMessage } from '../types.ts';

/** An id as the machines have it: 8 bytes of latin1. */
export function producerText(id: bigint): string {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigInt64BE(id);
  return bytes.toString('latin1');
}

export const producerNumber = (text: string): bigint => Buffer.from(text, 'latin1').readBigInt64BE();

/** The producer of a checked transactional batch. */
export function producerOfBatch(batch: Buffer): ProducerEpoch {
  const { producer, epoch } = readClaim(batch, 0, batch.length)!;
  return { producer: producer!, epoch };
}

/** Null: the message is no batch or marker of a transaction. */
export const transactionalProducerOf = (message: StoredMessage): string | null =>
  (attributesOf(message) & batchAttribute.transactional) === 0
    ? null
    : producerAt(message.payload, message.propertiesStart);
