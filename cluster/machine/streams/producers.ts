// The idempotent producers of a stream. Each numbers its records, so that a batch that it repeats after a lost answer is stored once. PURE.
//
// State owned: the epoch and the last batches of each producer. The producer that was silent longest comes first, and is forgotten first.
// A producer that is not known may begin with any number: it was forgotten, or its earlier records were removed with another stream of this name.
//
// A producer is one row, in memory as in snapshots. Rows are strings of bytes, which take a third of the memory of objects:
//
//   8 bytes id, i32 epoch, u64 time, u8 count, then for each batch: u32 sequence, u32 records, u64 offset

import { type ByteReader, type ByteWriter, readU32, readU64, type Steps, writeU64 } from '../bytes.ts';
import type { BatchClaim } from './record-batch.ts';

/** Kafka's clients have five requests in flight at most. */
const batchesKept = 5;
const producerMilliseconds = 24 * 3600 * 1000;
const oldestMax = 256;
/** After the highest sequence comes 0. */
const sequences = 2 ** 31;

const layout = { epoch: 8, time: 12, count: 20, batches: 21 } as const;
const batchBytes = 16;
/** Beside the count: the row is from a backup. The producer may have gone on since, so its next batch can have any sequence. Since machine version 36. */
const restoredBit = 0x80;
/** The row that is being read or written. */
const row = Buffer.alloc(layout.batches + (batchesKept + 1) * batchBytes);

/** Verdicts other than the offset of the earlier batch that is repeated. */
export const Verdict = { append: -1, outOfOrder: -2, oldEpoch: -3 } as const;

export interface Forgetting {
  /** Producers beyond this number are forgotten, however recent they are. */
  readonly countMax: number;
  /** Producers that are forgotten with one batch, at most. */
  readonly forgottenMax: number;
}

/** A producer, and its last batch. */
export interface KnownProducer {
  readonly producer: string;
  readonly epoch: number;
  readonly lastSequence: number;
  readonly lastTime: number;
}

/** True for a row in base64, as a backup has it. */
export function isProducerRow(text: unknown): boolean {
  const bytes = Buffer.from(typeof text === 'string' ? text : '', 'base64');
  const count = (bytes[layout.count] ?? 0) & ~restoredBit;
  return count >= 1 && count <= batchesKept && bytes.length === layout.batches + count * batchBytes;
}

export class Producers {
  /** Rows by id. */
  readonly #known = new Map<string, string>();
  /** Caches the oldest producers, the very oldest last, because each new iteration of a Map skips all its deleted entries. Not part of the state. */
  readonly #oldest: [id: string, row: string][] = [];
  /** No producer's time is earlier. Not part of the state. */
  #timeMin = 0;

  get size(): number {
    return this.#known.size;
  }

  has(producer: string): boolean {
    return this.#known.has(producer);
  }

  /** The producer that was silent longest comes first. */
  ids(): Iterable<string> {
    return this.#known.keys();
  }

  describe(producer: string): KnownProducer | undefined {
    const last = this.#load(producer) - batchBytes;
    if (last < 0) return undefined;
    const lastSequence = (row.readInt32LE(last) + readU32(row, last + 4) - 1) % sequences;
    return { producer, epoch: row.readInt32LE(layout.epoch), lastSequence, lastTime: readU64(row, layout.time) };
  }

  /** Returns the offset of the batch that this one repeats, or a `Verdict`. */
  judge({ producer, epoch, sequence, records }: BatchClaim): number {
    const end = producer === null ? 0 : this.#load(producer);
    if (end === 0) return Verdict.append;
    const knownEpoch = row.readInt32LE(layout.epoch);
    if (epoch < knownEpoch) return Verdict.oldEpoch;
    const isRestored = row[layout.count]! >= restoredBit;
    if (epoch > knownEpoch) return sequence === 0 || isRestored ? Verdict.append : Verdict.outOfOrder;
    for (let at: number = layout.batches; at < end; at += batchBytes)
      if (row.readInt32LE(at) === sequence && readU32(row, at + 4) === records) return readU64(row, at + 8);
    const last = end - batchBytes;
    const next = (row.readInt32LE(last) + readU32(row, last + 4)) % sequences;
    return sequence === next || isRestored ? Verdict.append : Verdict.outOfOrder;
  }

  /** The batch was stored at this offset. Producers that were silent for a day are forgotten. */
  remember(
    { producer, epoch, sequence, records }: BatchClaim,
    offset: number,
    now: number,
    { countMax, forgottenMax }: Forgetting,
  ): void {
    if (producer === null) return;
    const isContinued = this.#load(producer) > 0 && row.readInt32LE(layout.epoch) === epoch;
    const before = isContinued ? row[layout.count]! & ~restoredBit : 0;
    const at = layout.batches + before * batchBytes;
    row.writeInt32LE(sequence, at);
    row.writeUInt32LE(records, at + 4);
    writeU64(row, offset, at + 8);
    if (before === batchesKept) row.copyWithin(layout.batches, layout.batches + batchBytes);
    const count = Math.min(before + 1, batchesKept);
    row.write(producer, 'latin1');
    row.writeInt32LE(epoch, layout.epoch);
    writeU64(row, now, layout.time);
    row[layout.count] = count;
    this.#known.delete(producer);
    this.#known.set(producer, row.toString('latin1', 0, layout.batches + count * batchBytes));
    for (let left = forgottenMax; left > 0; left--) {
      if (this.#known.size <= countMax && !this.hasSilent(now - producerMilliseconds)) break;
      this.forgetFirst();
    }
  }

  /** True if the first producer has stored nothing since before `time`. */
  hasSilent(time: number): boolean {
    if (this.#timeMin >= time || this.#known.size === 0) return false;
    this.#load(this.#firstId());
    this.#timeMin = readU64(row, layout.time);
    return this.#timeMin < time;
  }

  forgetFirst(): void {
    this.#known.delete(this.#firstId());
  }

  /** Yields the rows in base64, the oldest first. */
  *rows(): Generator<string> {
    for (const known of this.#known.values()) yield Buffer.from(known, 'latin1').toString('base64');
  }

  /** Adds the producers of a backup. Leaves out those whose last batch is not before the offset `end`: their repeat must be stored. */
  addRows(rows: readonly string[], now: number, end: number): void {
    for (const text of rows) {
      const length = row.write(text, 'base64');
      if (readU64(row, length - 8) >= end) continue;
      row[layout.count]! |= restoredBit;
      writeU64(row, Math.min(readU64(row, layout.time), now), layout.time);
      this.#known.set(row.toString('latin1', 0, layout.epoch), row.toString('latin1', 0, length));
    }
    this.#timeMin = 0;
  }

  serialise(writer: ByteWriter): void {
    writer.u32(this.#known.size);
    writer.bytes(Buffer.from([...this.#known.values()].join(''), 'latin1'));
  }

  *restore(reader: ByteReader): Steps {
    for (let left = reader.u32(); left > 0; left--) {
      if (reader.isTired) yield;
      reader.take(layout.batches).copy(row);
      const end =
        layout.batches + reader.take((row[layout.count]! & ~restoredBit) * batchBytes).copy(row, layout.batches);
      this.#known.set(row.toString('latin1', 0, layout.epoch), row.toString('latin1', 0, end));
    }
  }

  /** There must be a producer. */
  #firstId(): string {
    for (const oldest = this.#oldest; ; oldest.pop()) {
      if (oldest.length === 0) for (const entry of this.#known) if (oldest.unshift(entry) === oldestMax) break;
      const [id, known] = oldest.at(-1)!;
      if (this.#known.get(id) === known) return id;
    }
  }

  /** Copies a producer into `row`. Returns its bytes; 0: it is not known. */
  #load(producer: string): number {
    const known = this.#known.get(producer);
    return known === undefined ? 0 : row.write(known, 'latin1');
  }
}
