// Turns the records of one partition into the batches of an answer to Fetch, as far as they fit. PURE.

import type { AbortedRow } from '../../../../cluster/index.ts';
import type { TopicRecord } from '../../../broker/topics/api.ts';
import { type KafkaRecord, writeBatch, writePlace } from '../../../message/kafka-batch/batch.ts';
import { recordOf } from '../../../message/kafka-batch/mapping.ts';
import { producerNumber, transactionalProducerOf } from '../../../message/kafka-batch/producer.ts';
import { addedBytesMax } from '../../../message/kafka-batch/sizes.ts';

export interface PackedRecords {
  readonly pieces: readonly Buffer[];
  readonly bytes: number;
  /** Records in the pieces. */
  readonly count: number;
  /** Bytes of the first batch or message that did not fit; 0: all did. */
  readonly nextBytes: number;
  /** Some pieces lie in the memory of the records. */
  readonly sharesMemory: boolean;
}

/** First offset, length and epoch. */
const placeBytes = 16;
/** The highest offset of a record, counted from that of its batch. */
const placeMax = 2 ** 31 - 1;
/** Pieces that keep more than this many times their bytes alive are copied: a fetch may have thousands of partitions, and wait for long. */
const aliveFactorMax = 4;

/**
 * Batches of Kafka's producers stay as they came, but for their place. Messages of other clients are joined into batches. `needsOne`: the first batch or message
 * is taken even if it is larger than `bytesMax`.
 */
export function packRecords(records: readonly TopicRecord[], bytesMax: number, needsOne: boolean): PackedRecords {
  const pieces: Buffer[] = [];
  let [bytes, count, nextBytes] = [0, 0, 0];
  let sharesMemory = false;
  const fits = (more: number): boolean => {
    if (bytes + more <= bytesMax || (needsOne && count === 0)) return true;
    nextBytes = more;
    return false;
  };
  const add = (added: readonly Buffer[]) => {
    for (const piece of added) pieces.push(piece);
    bytes += bytesOf(added);
  };
  for (let at = 0; at < records.length && nextBytes === 0;) {
    const first = records[at]!;
    if (first.isBatch) {
      const batch = piecesOfBatch(first);
      if (!fits(bytesOf(batch))) break;
      add(batch);
      sharesMemory = true;
      count += first.count;
      at++;
      continue;
    }
    const singles: KafkaRecord[] = [];
    // Compaction leaves gaps.
    const places: number[] = [];
    for (let batchBytes = 0; at < records.length && !records[at]!.isBatch; at++, count++) {
      const { offset, message, time } = records[at]!;
      if (offset - first.offset > placeMax) break;
      const record = recordOf(message, time);
      batchBytes += addedBytesMax(record, singles.length === 0);
      if (!fits(batchBytes)) break;
      singles.push(record);
      places.push(offset - first.offset);
    }
    if (singles.length > 0) add([writeBatch(singles, first.offset, places)]);
  }
  let alive = 0;
  for (const { byteLength } of new Set(pieces.map(({ buffer }) => buffer))) alive += byteLength;
  if (alive <= aliveFactorMax * bytes) return { pieces, bytes, count, nextBytes, sharesMemory };
  // Not from Node's pool, of which each small buffer keeps 8 KiB alive.
  const copy = Buffer.allocUnsafeSlow(bytes);
  pieces.reduce((at, piece) => at + piece.copy(copy, at), 0);
  return { pieces: [copy], bytes, count, nextBytes, sharesMemory: false };
}

/**
 * kafkajs takes one row of this list for each record, and would show aborted records if several transactions have begun by the first one. Then each
 * is listed from its first batch among the records.
 */
export function listAborted(rows: readonly AbortedRow[], records: readonly TopicRecord[]) {
  const listed = (producer: string, firstOffset: number) => ({ producerId: producerNumber(producer), firstOffset });
  const begun = new Set(rows.flatMap(([producer, first]) => (first <= records[0]!.offset ? [producer] : [])));
  if (begun.size < 2) return rows.map(([producer, first]) => listed(producer, first));
  const list = rows.slice(begun.size).map(([producer, first]) => listed(producer, first));
  for (const { offset, message } of records) {
    const producer = transactionalProducerOf(message);
    if (producer !== null && begun.delete(producer)) list.push(listed(producer, offset));
  }
  return list.sort((a, b) => a.firstOffset - b.firstOffset);
}

function piecesOfBatch({ offset, message }: TopicRecord): Buffer[] {
  const { payload, propertiesStart, bodyStart, bodyEnd, before } = message;
  const rest = propertiesStart + placeBytes;
  const place = Buffer.from(payload.subarray(propertiesStart, rest));
  writePlace(place, 0, offset);
  return before.length === 0
    ? [place, payload.subarray(rest, bodyEnd)]
    : [place, payload.subarray(rest, bodyStart), ...before, payload.subarray(bodyStart, bodyEnd)];
}

const bytesOf = (pieces: readonly Buffer[]): number => pieces.reduce((sum, { length }) => sum + length, 0);
