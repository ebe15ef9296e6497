// The pending entries of one consumer group, by their ids. PURE.
//
// Invariants: rows ascend, and no chunk is empty. A snapshot shares the chunks of its time, so these are copied before they change.

import { countWhile } from '../../bisection.ts';
import type { ByteReader, Steps } from '../../bytes.ts';
import { ListImage, type Sections } from '../../images.ts';
import type { EntryId } from './command.ts';

export interface PendingEntry {
  readonly id: EntryId;
  /** The number of its consumer. */
  readonly consumer: number;
  readonly deliveredAt: number;
  readonly deliveries: number;
}

/** Numbers of a row: time, offset, consumer, deliveredAt, deliveries. */
const width = 5;
const chunkNumbersMax = 128 * width;

interface Chunk {
  readonly rows: number[];
  /** How many snapshots had begun when it was made. */
  readonly epoch: number;
}

const compareAt = (rows: readonly number[], at: number, id: EntryId): number =>
  rows[at]! - id[0] || rows[at + 1]! - id[1];

const entryAt = (rows: readonly number[], at: number): PendingEntry => ({
  id: [rows[at]!, rows[at + 1]!],
  consumer: rows[at + 2]!,
  deliveredAt: rows[at + 3]!,
  deliveries: rows[at + 4]!,
});

export class Pending {
  size = 0;
  #chunks: Chunk[] = [];
  #epoch = 0;

  /** The first id and the last one; none if it is empty. */
  get ends(): EntryId[] {
    const [first, last] = [this.#chunks[0]?.rows, this.#chunks.at(-1)?.rows];
    return first && last ? [entryAt(first, 0).id, entryAt(last, last.length - width).id] : [];
  }

  get(id: EntryId): PendingEntry | undefined {
    const [chunk, at, isThere] = this.#find(id);
    return isThere ? entryAt(this.#chunks[chunk]!.rows, at) : undefined;
  }

  /** Returns the entry that it replaces. */
  set({ id, consumer, deliveredAt, deliveries }: PendingEntry): PendingEntry | undefined {
    const [chunk, at, isThere] = this.#find(id);
    const row = [id[0], id[1], consumer, deliveredAt, deliveries];
    if (!isThere) this.size++;
    if (this.#chunks.length === 0 || at === chunkNumbersMax) return void this.#insert(chunk + 1, row);
    const rows = this.#writable(chunk);
    const earlier = isThere ? entryAt(rows, at) : undefined;
    rows.splice(at, isThere ? width : 0, ...row);
    if (rows.length > chunkNumbersMax) this.#insert(chunk + 1, rows.splice(chunkNumbersMax / 2));
    return earlier;
  }

  delete(id: EntryId): PendingEntry | undefined {
    const [chunk, at, isThere] = this.#find(id);
    if (!isThere) return undefined;
    const rows = this.#writable(chunk);
    this.size--;
    if (rows.length === width) this.#chunks.splice(chunk, 1);
    return entryAt(rows.splice(at, width), 0);
  }

  deleteAllOf(consumer: number): void {
    this.#chunks = this.#chunks.flatMap((chunk) => {
      const { rows } = chunk;
      let at = 0;
      while (at < rows.length && rows[at + 2] !== consumer) at += width;
      if (at === rows.length) return chunk;
      const kept = rows.slice(0, at);
      for (; at < rows.length; at += width)
        if (rows[at + 2] === consumer) this.size--;
        else for (let i = at; i < at + width; i++) kept.push(rows[i]!);
      return kept.length === 0 ? [] : { rows: kept, epoch: this.#epoch };
    });
  }

  /** Up to `count` of the entries from an id on that `isWanted` accepts, and how many entries were looked at. */
  list(
    from: EntryId,
    count: number,
    isWanted: (consumer: number, deliveredAt: number) => boolean = () => true,
  ): [found: PendingEntry[], seen: number] {
    const found: PendingEntry[] = [];
    let seen = 0;
    for (let [chunk, at] = this.#find(from); chunk < this.#chunks.length && found.length < count; chunk++, at = 0) {
      const { rows } = this.#chunks[chunk]!;
      for (; at < rows.length && found.length < count; at += width, seen++)
        if (isWanted(rows[at + 2]!, rows[at + 3]!)) found.push(entryAt(rows, at));
    }
    return [found, seen];
  }

  capture(sections: Sections): void {
    sections.bytes.u32(this.size);
    if (this.size === 0) return;
    this.#epoch++;
    sections.add(
      new ListImage([...this.#chunks], (writer, { rows }) => {
        for (const number of rows) writer.u64(number);
      }),
    );
  }

  /** Restores into an empty table. */
  *restore(reader: ByteReader): Steps {
    this.size = reader.u32();
    for (let left = this.size * width; left > 0; left -= chunkNumbersMax) {
      if (reader.isTired) yield;
      const rows = Array.from({ length: Math.min(left, chunkNumbersMax) }, () => reader.u64());
      this.#insert(this.#chunks.length, rows);
    }
  }

  /** The first row that is not before the id: in the last chunk if there is none. */
  #find(id: EntryId): [chunk: number, at: number, isThere: boolean] {
    const chunks = this.#chunks;
    if (chunks.length === 0) return [0, 0, false];
    const chunk = countWhile(chunks.length - 1, (number) => {
      const { rows } = chunks[number]!;
      return compareAt(rows, rows.length - width, id) < 0;
    });
    const { rows } = chunks[chunk]!;
    const at = width * countWhile(rows.length / width, (row) => compareAt(rows, row * width, id) < 0);
    return [chunk, at, at < rows.length && compareAt(rows, at, id) === 0];
  }

  #insert(chunk: number, rows: number[]): void {
    this.#chunks.splice(chunk, 0, { rows, epoch: this.#epoch });
  }

  #writable(chunk: number): number[] {
    const { rows, epoch } = this.#chunks[chunk]!;
    return epoch === this.#epoch ? rows : (this.#chunks[chunk] = { rows: [...rows], epoch: this.#epoch }).rows;
  }
}
