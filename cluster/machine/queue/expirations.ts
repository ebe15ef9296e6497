// Expiration times that publishers gave to the messages of one queue, in the order of arrival. Each is kept until its message has left the queue for
// good. Stored in chunks of typed arrays, without an object per message. PURE.
//
//   row: index low, index high << 16 | ordinal, stamp low, stamp high; both parts of the stamp are 0 once the message has left
//
// Messages mostly leave in the order of arrival. So a row is first looked for where the last one was found, and right after it; removing the first
// row of a chunk writes nothing. A chunk is dropped with its last row, and two sparse neighbours are merged.
//
// Invariants: rows ascend by (index, ordinal), within chunks and across them; the first row of each chunk is valid. If an image holds a chunk
// (`shared`), only words after its end at that time are written; other changes go to a copy.

import type { ByteReader, Steps } from '../bytes.ts';
import { ChunkImage, type Rows, type Sections, type WriteRows, writtenAtOnceMax } from '../images.ts';

const wordsPerRow = 4;
const rowsMin = 16;
/** Large, so that long lists have few array buffers: the garbage collector visits each. */
const rowsPerChunk = 4_096;
/** Two neighbours with at most this many valid rows together are merged. */
const joinMax = rowsPerChunk / 2;
const wordMax = 0x1_0000_0000;

interface Chunk extends Rows {
  words: Uint32Array;
  /** The word of the first valid row. Words before it are ignored. */
  start: number;
  /** Number of words written. */
  end: number;
  /** Number of valid rows. */
  rows: number;
  shared: boolean;
}

export class Expirations {
  readonly #chunks: Chunk[] = [];
  /** The place of the chunk where the last row was found. The row may have changed since, or be gone. */
  #at = 0;
  /** The first word of the row that was found last, in its chunk. */
  #word = 0;
  /** Number of messages. */
  length = 0;

  /** Adds a message, which must be the latest. `due`: the stamp at which it expires, not 0. */
  add(index: number, ordinal: number, due: number): void {
    let chunk = this.#chunks[this.#chunks.length - 1];
    if (chunk === undefined || chunk.end === chunk.words.length) chunk = this.#grow(chunk);
    const { words, end } = chunk;
    writeRow(words, end, index, ordinal, due);
    chunk.end = end + wordsPerRow;
    chunk.rows++;
    this.length++;
  }

  /** Sets when a message expires, which need not be the latest one. Its neighbours move if it is not listed yet. */
  set(index: number, ordinal: number, due: number): void {
    this.remove(index, ordinal);
    const last = this.#chunks[this.#chunks.length - 1];
    if (last === undefined || !isBefore(index, ordinal, last.words, last.end - wordsPerRow))
      return this.add(index, ordinal, due);
    this.#makeRoom(this.#chunkOf(index, ordinal));
    const chunk = this.#chunks[this.#chunkOf(index, ordinal)]!;
    const { words, start, end } = chunk;
    const isFirst = isBefore(index, ordinal, words, start);
    const hole = isFirst ? start : lastNotBehind(chunk, index, ordinal) + wordsPerRow;
    words.copyWithin(hole + wordsPerRow, hole, end);
    writeRow(words, hole, index, ordinal, due);
    chunk.end += wordsPerRow;
    chunk.rows++;
    this.length++;
  }

  /** The stamp at which a message expires; Infinity: never. */
  due(index: number, ordinal: number): number {
    return this.#find(index, ordinal) ? dueAt(this.#chunks[this.#at]!.words, this.#word) : Number.POSITIVE_INFINITY;
  }

  /** The message has left the queue for good. Ignored if it never expires. */
  remove(index: number, ordinal: number): void {
    if (!this.#find(index, ordinal)) return;
    const at = this.#at;
    let chunk = this.#chunks[at]!;
    this.length--;
    if (chunk.rows === 1) {
      if (at === 0) this.#chunks.shift();
      else this.#chunks.splice(at, 1);
      this.#word = this.#chunks[at]?.start ?? 0;
      return;
    }
    if (this.#word === chunk.start) {
      do chunk.start += wordsPerRow;
      while (dueAt(chunk.words, chunk.start) === 0);
      this.#word = chunk.start;
    } else {
      if (chunk.shared) this.#chunks[at] = chunk = { ...chunk, words: chunk.words.slice(), shared: false };
      chunk.words[this.#word + 2] = 0;
      chunk.words[this.#word + 3] = 0;
    }
    chunk.rows--;
    if (chunk.rows > joinMax) return;
    if (at + 1 < this.#chunks.length && this.#join(at)) return;
    if (at > 0) this.#join(at - 1);
  }

  /** Removes the rows of all entries before `index`. Whole chunks are dropped at once, so the work is bounded by the size of a chunk. */
  removeBefore(index: number): void {
    for (const { rows } of this.#chunks.splice(0, this.#chunkOf(index, 0))) this.length -= rows;
    for (let first = this.#chunks[0]; first !== undefined; first = this.#chunks[0]) {
      const { words, start } = first;
      if (indexAt(words, start) >= index) return;
      this.remove(indexAt(words, start), words[start + 1]! & 0xffff);
    }
  }

  /** The bytes do not depend on how the rows are spread over chunks. */
  capture(sections: Sections): void {
    sections.bytes.u32(this.length);
    if (this.length <= writtenAtOnceMax) {
      for (const chunk of this.#chunks) writeRows(sections.bytes, chunk, chunk.start, chunk.end);
      return;
    }
    const image = new ChunkImage(writeRows, wordsPerRow);
    for (const chunk of this.#chunks) {
      image.add(chunk, chunk.start, chunk.end);
      chunk.shared = true;
    }
    sections.add(image);
  }

  /** Restores into an empty object. */
  *restore(reader: ByteReader): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      const index = reader.u64();
      this.add(index, reader.u32(), reader.u64());
    }
  }

  #grow(last: Chunk | undefined): Chunk {
    const isFirst = last === undefined;
    if (last !== undefined && this.#chunks.length === 1 && last.words.length < rowsPerChunk * wordsPerRow) {
      const { start, end } = last;
      const left = end - start;
      // If few rows remain at a time, the chunk keeps its size.
      const words = new Uint32Array(2 * left > last.words.length ? 2 * last.words.length : last.words.length);
      words.set(last.words.subarray(start, end));
      const fresh = { ...last, words, start: 0, end: left, shared: false };
      this.#chunks[0] = fresh;
      return fresh;
    }
    const words = new Uint32Array((isFirst ? rowsMin : rowsPerChunk) * wordsPerRow);
    const chunk: Chunk = { words, base: 0, start: 0, end: 0, rows: 0, shared: false };
    this.#chunks.push(chunk);
    return chunk;
  }

  /** Gives the chunk at this place a free row, and words that no image holds. A nearly full one grows or is split, so that copies stay rare. */
  #makeRoom(at: number): void {
    const chunk = this.#chunks[at]!;
    const { rows, words, end, shared } = chunk;
    if (!shared && end < words.length) return;
    const capacity = words.length / wordsPerRow;
    const half = rows >>> 1;
    if (4 * rows <= 3 * capacity) this.#chunks[at] = copyOf(chunk, 0, rows, capacity);
    else if (capacity < rowsPerChunk) this.#chunks[at] = copyOf(chunk, 0, rows, 2 * capacity);
    else this.#chunks.splice(at, 1, copyOf(chunk, 0, half, capacity), copyOf(chunk, half, rows, capacity));
  }

  /** Merges this chunk and the next one, which must exist, if both are sparse. */
  #join(at: number): boolean {
    const first = this.#chunks[at]!;
    const second = this.#chunks[at + 1]!;
    if (first.rows + second.rows > joinMax) return false;
    const words = new Uint32Array(rowsPerChunk * wordsPerRow);
    let end = 0;
    for (const chunk of [first, second])
      for (let w = chunk.start; w < chunk.end; w += wordsPerRow) {
        if (dueAt(chunk.words, w) === 0) continue;
        words.set(chunk.words.subarray(w, w + wordsPerRow), end);
        end += wordsPerRow;
      }
    this.#chunks.splice(at, 2, { words, base: 0, start: 0, end, rows: first.rows + second.rows, shared: false });
    return true;
  }

  /** True if the message is listed. Then `#at` and `#word` point to its row. */
  #find(index: number, ordinal: number): boolean {
    const chunks = this.#chunks;
    const near = chunks[this.#at];
    if (near !== undefined) {
      if (isRow(near, this.#word, index, ordinal)) return true;
      if (isRow(near, this.#word + wordsPerRow, index, ordinal)) {
        this.#word += wordsPerRow;
        return true;
      }
    }
    const at = this.#chunkOf(index, ordinal);
    const chunk = chunks[at];
    if (chunk === undefined) return false;
    const word = lastNotBehind(chunk, index, ordinal);
    if (!isRow(chunk, word, index, ordinal)) return false;
    this.#at = at;
    this.#word = word;
    return true;
  }

  /** The last chunk whose first row is not after the message. */
  #chunkOf(index: number, ordinal: number): number {
    const chunks = this.#chunks;
    let low = 0;
    let high = chunks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      const { words, start } = chunks[middle]!;
      if (isBefore(index, ordinal, words, start)) high = middle - 1;
      else low = middle;
    }
    return low;
  }
}

/** The last row that is not after the message, in a chunk whose first row is not after it. Returns its word. */
function lastNotBehind({ words, start, end }: Chunk, index: number, ordinal: number): number {
  let low = start / wordsPerRow;
  let high = end / wordsPerRow - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (isBefore(index, ordinal, words, middle * wordsPerRow)) high = middle - 1;
    else low = middle;
  }
  return low * wordsPerRow;
}

/** True if this is the message's row and it is valid. */
function isRow({ words, start, end }: Chunk, w: number, index: number, ordinal: number): boolean {
  if (w < start || w >= end) return false;
  return indexAt(words, w) === index && (words[w + 1]! & 0xffff) === ordinal && dueAt(words, w) > 0;
}

function isBefore(index: number, ordinal: number, words: Uint32Array, w: number): boolean {
  const other = indexAt(words, w);
  return index !== other ? index < other : ordinal < (words[w + 1]! & 0xffff);
}

/** Copies the valid rows from number `first` to before number `last` into a chunk with room for `capacity` rows. */
function copyOf({ words, start, end }: Chunk, first: number, last: number, capacity: number): Chunk {
  const copy = new Uint32Array(capacity * wordsPerRow);
  let number = 0;
  let to = 0;
  for (let w = start; w < end; w += wordsPerRow) {
    if (dueAt(words, w) === 0) continue;
    if (number >= first && number < last) {
      copy.set(words.subarray(w, w + wordsPerRow), to);
      to += wordsPerRow;
    }
    number++;
  }
  return { words: copy, base: 0, start: 0, end: to, rows: last - first, shared: false };
}

function writeRow(words: Uint32Array, w: number, index: number, ordinal: number, due: number): void {
  words[w] = index;
  words[w + 1] = (Math.floor(index / wordMax) << 16) | ordinal;
  words[w + 2] = due;
  words[w + 3] = Math.floor(due / wordMax);
}

const indexAt = (words: Uint32Array, w: number): number => words[w]! + (words[w + 1]! >>> 16) * wordMax;
const dueAt = (words: Uint32Array, w: number): number => words[w + 2]! + words[w + 3]! * wordMax;

const writeRows: WriteRows = (writer, { words }, from, to) => {
  for (let w = from; w < to; w += wordsPerRow) {
    const due = dueAt(words, w);
    if (due === 0) continue;
    writer.u64(indexAt(words, w));
    writer.u32(words[w + 1]! & 0xffff);
    writer.u64(due);
  }
};
