// The deduplication ids of a queue's latest messages, by their hashes: a message whose id is among them is a repeat. PURE.
//
//   rows, in the order of arrival: the hash in 4 words, index low, index high << 16 | ordinal, in chunks of typed arrays
//   the rows' places by the first word of the hash (`places.ts`)
//
// An id counts for the whole window and up to a second longer: arrivals are only kept by the second, as numbers of rows. Rows that count no more
// leave step by step, and are skipped until then. Whether they have left has no effect, and a snapshot has only the others.
//
// Invariant: written words never change, so that a captured image stays valid.

import { type ByteReader, type ByteWriter, readU32, type Steps } from '../bytes.ts';
import { ChunkImage, type Rows, type Sections, type WriteRows, writtenAtOnceMax } from '../images.ts';
import { isCount, isListOf } from '../metadata/checks.ts';
import { Places } from './places.ts';

const wordsPerRow = 6;
/** Rows of the first chunk. */
const firstRows = 64;
/** Rows of each later chunk. */
const rowsPerChunk = 4096;
/** Rows removed for each one that is added. */
const removalsPerRow = 4;

interface Chunk extends Rows {
  /** The chunk's number in `#chunks`. */
  readonly place: number;
  /** The serial number of the chunk's first row. */
  readonly serial: number;
  /** The first word in use. */
  start: number;
  /** The next free word. */
  end: number;
  next: Chunk | null;
}

/** A deduplication id in a backup: its hash in hexadecimal, the message that had it, and when that arrived. */
export type IdRow = readonly [hash: string, index: number, ordinal: number, time: number];

export const isIdRow = (row: unknown): row is IdRow =>
  isListOf(row, (value) => typeof value === 'string' || isCount(value)) &&
  row.length === 4 &&
  /^[0-9a-f]{32}$/.test(`${row[0]}`) &&
  typeof row[0] === 'string' &&
  row.slice(1).every(isCount) &&
  (row[1] as number) < 2 ** 48 &&
  (row[2] as number) <= 0xffff;

export class Repeats {
  /** Chunks by their number; freed numbers are used again. */
  readonly #chunks: (Chunk | null)[] = [];
  readonly #free: number[] = [];
  #head: Chunk | null = null;
  #tail: Chunk | null = null;
  /** Serial number of the first row that counts. */
  #first = 0;
  /** Serial number of the next row to come. */
  #next = 0;
  /** Rows by the second of their arrival, counted up: `#counts[i]` rows arrived in `#seconds[i]`. */
  readonly #seconds: number[] = [];
  readonly #counts: number[] = [];
  readonly #places = new Places();
  /** The message of the last hash found. */
  index = 0;
  ordinal = 0;

  /** Number of ids that count. */
  get length(): number {
    return this.#next - this.#first;
  }

  /** The time after which no present id counts. There must be one. */
  lastUntil(window: number): number {
    return this.#seconds[this.#seconds.length - 1]! * 1000 + window;
  }

  /** The number of ids that `forget` would drop. */
  countExpired(now: number, window: number): number {
    return this.#counts.slice(0, this.#expiredSeconds(now, window)).reduce((sum, count) => sum + count, 0);
  }

  #expiredSeconds(now: number, window: number): number {
    let gone = 0;
    while (gone < this.#seconds.length && this.#seconds[gone]! * 1000 + window <= now) gone++;
    return gone;
  }

  /** True if a message with this hash arrived within the window: sets `index` and `ordinal`. `expired`: this many of the oldest ids do not count. */
  has(key: Buffer, expired = 0): boolean {
    const places = this.#places;
    for (let place = places.first(readU32(key, 0)); place >= 0; place = places.next()) {
      const chunk = this.#chunkAt(place);
      const row = place % rowsPerChunk;
      const at = row * wordsPerRow;
      const { words } = chunk;
      if (words[at + 1] !== readU32(key, 4) || words[at + 2] !== readU32(key, 8)) continue;
      if (words[at + 3] !== readU32(key, 12) || chunk.serial + row < this.#first + expired) continue;
      const high = words[at + 5]!;
      this.index = words[at + 4]! + (high >>> 16) * 0x1_0000_0000;
      this.ordinal = high & 0xffff;
      return true;
    }
    return false;
  }

  /** Adds the hash of a message that was enqueued now. It must not be among those that count. */
  add(key: Buffer, index: number, ordinal: number, now: number): void {
    const second = Math.ceil(now / 1000);
    const last = this.#seconds.length - 1;
    if (this.#seconds[last] === second) this.#counts[last]!++;
    else {
      this.#seconds.push(second);
      this.#counts.push(1);
    }
    const chunk = this.#chunkWithRoom();
    const at = chunk.end;
    const { words } = chunk;
    for (let i = 0; i < 4; i++) words[at + i] = readU32(key, 4 * i);
    words[at + 4] = index;
    words[at + 5] = (Math.floor(index / 0x1_0000_0000) << 16) | ordinal;
    chunk.end = at + wordsPerRow;
    this.#next++;
    this.#places.add(words[at]!, chunk.place * rowsPerChunk + at / wordsPerRow);
    for (let left = removalsPerRow; left > 0 && this.#removeOld(); left--);
  }

  /** The ids that count, oldest first. Nothing may be added meanwhile. */
  *rows(): Generator<IdRow> {
    const hash = Buffer.alloc(16);
    let [chunk, serial] = [this.#head!, this.#first];
    for (const [at, count] of this.#counts.entries())
      for (let left = count; left > 0; left--, serial++) {
        while (chunk.next !== null && serial >= chunk.next.serial) chunk = chunk.next;
        const row = chunk.words.subarray((serial - chunk.serial) * wordsPerRow);
        for (let word = 0; word < 4; word++) hash.writeUInt32LE(row[word]!, 4 * word);
        yield [
          hash.toString('hex'),
          row[4]! + (row[5]! >>> 16) * 0x1_0000_0000,
          row[5]! & 0xffff,
          this.#seconds[at]! * 1000,
        ];
      }
  }

  /** Adds the ids of a backup that are new here, up to `countMax` ids in all. They keep their age. */
  addRows(rows: readonly IdRow[], now: number, countMax: number): void {
    for (const [text, index, ordinal, time] of rows) {
      const hash = Buffer.from(text, 'hex');
      if (this.length < countMax && !this.has(hash)) this.add(hash, index, ordinal, Math.min(time, now));
    }
  }

  /** Drops the ids that are older than the window. */
  forget(now: number, window: number): void {
    const gone = this.#expiredSeconds(now, window);
    if (gone === 0) return;
    this.#seconds.splice(0, gone);
    for (const count of this.#counts.splice(0, gone)) this.#first += count;
  }

  /** Writes the ids that count. The bytes do not depend on how they are stored. */
  capture(sections: Sections): void {
    const { bytes } = sections;
    bytes.u32(this.#seconds.length);
    for (let i = 0; i < this.#seconds.length; i++) {
      bytes.u64(this.#seconds[i]!);
      bytes.u32(this.#counts[i]!);
    }
    const image = this.length > writtenAtOnceMax ? new ChunkImage(writeRows, wordsPerRow) : null;
    for (let chunk = this.#head; chunk !== null; chunk = chunk.next) {
      const start = Math.max(chunk.start, (this.#first - chunk.serial) * wordsPerRow);
      if (start >= chunk.end) continue;
      if (image === null) writeRows(bytes, chunk, start, chunk.end);
      else image.add(chunk, start, chunk.end);
    }
    if (image !== null) sections.add(image);
  }

  /** Restores into an empty object. */
  *restore(reader: ByteReader): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      this.#seconds.push(reader.u64());
      this.#counts.push(reader.u32());
    }
    const rows = this.#counts.reduce((sum, count) => sum + count, 0);
    while (this.#next < rows) {
      if (reader.isTired) yield;
      const chunk = this.#chunkWithRoom();
      const at = chunk.end;
      for (let i = 0; i < wordsPerRow; i++) chunk.words[at + i] = reader.u32();
      chunk.end = at + wordsPerRow;
      this.#next++;
      this.#places.add(chunk.words[at]!, chunk.place * rowsPerChunk + at / wordsPerRow);
    }
  }

  // -- rows --

  #chunkAt(place: number): Chunk {
    return this.#chunks[Math.floor(place / rowsPerChunk)]!;
  }

  #chunkWithRoom(): Chunk {
    const tail = this.#tail;
    if (tail !== null && tail.end < tail.words.length) return tail;
    const rows = tail === null ? firstRows : rowsPerChunk;
    const place = this.#free.pop() ?? this.#chunks.length;
    const words = new Uint32Array(rows * wordsPerRow);
    const chunk: Chunk = { words, base: 0, place, serial: this.#next, start: 0, end: 0, next: null };
    this.#chunks[place] = chunk;
    if (tail === null) this.#head = chunk;
    else tail.next = chunk;
    this.#tail = chunk;
    return chunk;
  }

  /** Removes the oldest row if it does not count any more. False if there is none. */
  #removeOld(): boolean {
    const chunk = this.#head!;
    const row = chunk.start / wordsPerRow;
    if (chunk.serial + row >= this.#first) return false;
    this.#places.remove(chunk.words[chunk.start]!, chunk.place * rowsPerChunk + row);
    chunk.start += wordsPerRow;
    if (chunk.start === chunk.words.length) {
      this.#chunks[chunk.place] = null;
      this.#free.push(chunk.place);
      this.#head = chunk.next;
      if (chunk.next === null) this.#tail = null;
    }
    return this.#head !== null;
  }
}

const writeRows: WriteRows = (writer: ByteWriter, { words }, from, to) => {
  for (let at = from; at < to; at++) writer.u32(words[at]!);
};
