// The idempotent producers of a stream. Each numbers its records, so that a batch that it repeats after a lost answer is stored once. PURE.
//
// State owned: the epoch and the last batches of each producer. The producer that was silent longest comes first, and is forgotten first.
// A producer that is not known may begin with any number: it was forgotten, or its earlier records were removed with another stream of this name.

import type { ByteReader, ByteWriter, Steps } from '../bytes.ts';
import type { BatchClaim } from './record-batch.ts';

/** Kafka's clients have five requests in flight at most. */
const batchesKept = 5;
export const producersMax = 1_024;
const producerMilliseconds = 24 * 3600 * 1000;
/** After the highest sequence comes 0. */
const sequences = 2 ** 31;

/** Verdicts other than the offset of the earlier batch that is repeated. */
export const Verdict = { append: -1, outOfOrder: -2, oldEpoch: -3 } as const;

interface KnownBatch {
  readonly sequence: number;
  readonly records: number;
  readonly offset: number;
}

interface Producer {
  epoch: number;
  time: number;
  batches: readonly KnownBatch[];
}

export class Producers {
  readonly #known = new Map<string, Producer>();

  get size(): number {
    return this.#known.size;
  }

  /** Returns the offset of the batch that this one repeats, or a `Verdict`. */
  judge({ producer, epoch, sequence, records }: BatchClaim): number {
    const known = producer === null ? undefined : this.#known.get(producer);
    if (known === undefined) return Verdict.append;
    if (epoch < known.epoch) return Verdict.oldEpoch;
    if (epoch > known.epoch) return sequence === 0 ? Verdict.append : Verdict.outOfOrder;
    for (const batch of known.batches)
      if (batch.sequence === sequence && batch.records === records) return batch.offset;
    const last = known.batches[known.batches.length - 1]!;
    return sequence === (last.sequence + last.records) % sequences ? Verdict.append : Verdict.outOfOrder;
  }

  /** The batch was stored at this offset. */
  remember({ producer, epoch, sequence, records }: BatchClaim, offset: number, now: number): void {
    if (producer === null) return;
    const known = this.#known.get(producer);
    const before = known?.epoch === epoch ? known.batches : [];
    this.#known.delete(producer);
    this.#known.set(producer, {
      epoch,
      time: now,
      batches: [...before.slice(1 - batchesKept), { sequence, records, offset }],
    });
    for (const [oldest, { time }] of this.#known) {
      if (this.#known.size <= producersMax && time + producerMilliseconds >= now) break;
      this.#known.delete(oldest);
    }
  }

  serialise(writer: ByteWriter): void {
    writer.u32(this.#known.size);
    for (const [producer, { epoch, time, batches }] of this.#known) {
      writer.bytes(Buffer.from(producer, 'latin1'));
      writer.i32(epoch);
      writer.u64(time);
      writer.u8(batches.length);
      for (const { sequence, records, offset } of batches) {
        writer.u32(sequence);
        writer.u32(records);
        writer.u64(offset);
      }
    }
  }

  *restore(reader: ByteReader): Steps {
    for (let left = reader.u32(); left > 0; left--) {
      if (reader.isTired) yield;
      const producer = reader.take(8).toString('latin1');
      const [epoch, time] = [reader.i32(), reader.u64()];
      const batches = Array.from({ length: reader.u8() }, () => ({
        sequence: reader.u32(),
        records: reader.u32(),
        offset: reader.u64(),
      }));
      this.#known.set(producer, { epoch, time, batches });
    }
  }
}
