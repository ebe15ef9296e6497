// The messages of a queue's groups, in the order of their arrival, each from its arrival until it leaves the queue for good. PURE.
//
//   row: index low, index high << 16 | ordinal, bytes, group low, group high, history and whether it returned, standing
//   links: the previous and the next row of the same group, and the number of the group
//   marks: bits that say what a row is at present; its first row with a mark is found by looking at chunks, then at words of 32 rows
//
// A row is known by its place: its chunk's number * `rowsPerChunk`, plus its row there. A chunk is dropped with its last message. Sparse neighbours
// are merged, so that the rows take at most four times the room that they need. Places change only then.
//
// Invariants: rows ascend by (index, ordinal), within chunks and across them; no chunk is empty, except a single small one. If an image holds a
// chunk's words (`shared`), only rows behind the end at that time are written; other changes go to a copy. An image has its own copy of the marks.

import type { ByteWriter } from '../bytes.ts';
import { ChunkImage, type Rows, type Sections, type WriteRows, writtenAtOnceMax } from '../images.ts';

const wordsPerRow = 7;
const linksPerRow = 3;
/** Rows of the first chunk. */
const rowsMin = 16;
/** The largest chunks have 2 to this power of rows, so that millions of messages are in few arrays. */
const chunkBits = 12;
const rowsPerChunk = 2 ** chunkBits;
const rowMask = rowsPerChunk - 1;
const wordMax = 0x1_0000_0000;

/** The bit beside a message's history that tells that it returned (`standing.ts` does not use this bit). */
const returnedBit = 0x8000_0000;

/** No row. */
export const nowhere = -1;

export const Mark = {
  /** The message waits in the queue. */
  ready: 0,
  /** A consumer has the message. */
  out: 1,
  /** The message waits until it is due (`delays.ts`). */
  delayed: 2,
  /** The message is ready and the next one of its group, and any consumer may have it. */
  free: 3,
  /** The message is ready and the next one of its group, but only for the consumer that has others of the group and waits for more. */
  awaited: 4,
  /** The message is ready, and the queue's time to live counts from its arrival. */
  aging: 5,
} as const;
export type Mark = (typeof Mark)[keyof typeof Mark];
const markCount = 6;
/** A message has exactly one of these marks. */
const states: readonly Mark[] = [Mark.ready, Mark.out, Mark.delayed];

interface Chunk extends Rows {
  words: Uint32Array;
  readonly number: number;
  /** Ascends in the order of the chunks. */
  readonly serial: number;
  /** Three numbers for each row: the places of the previous and the next row of its group, plus 1 (0: there is none), and the group's number. */
  readonly links: Uint32Array;
  /** The bits of the first mark, followed by those of the second one, and so on. */
  readonly marks: Uint32Array;
  /** How many rows have each mark. */
  readonly counts: number[];
  readonly capacity: number;
  /** Number of rows written. */
  end: number;
  /** Number of messages. */
  rows: number;
  shared: boolean;
}

/** The part of a chunk that an image needs. */
interface MarkedRows extends Rows {
  readonly marks: Uint32Array;
}

export class GroupedRows {
  /** Chunks by their number; null: the number is free. */
  readonly #chunks: (Chunk | null)[] = [];
  /** Free numbers of chunks, which are used again. */
  readonly #unused: number[] = [];
  /** Chunks in the order of their messages. */
  readonly #order: Chunk[] = [];
  #serial = 0;
  /** For each mark, a serial: no chunk before it has a row with that mark. */
  readonly #from: number[] = Array(markCount).fill(0);
  readonly #totals: number[] = Array(markCount).fill(0);
  /** Where the last message was found. */
  #found = nowhere;
  /** Number of messages. */
  rows = 0;
  readonly #onMove: (group: number, from: number, to: number) => void;

  /** `onMove`: a row of this group has a new place. */
  constructor(onMove: (group: number, from: number, to: number) => void) {
    this.#onMove = onMove;
  }

  /** Number of rows in all chunks. */
  get capacity(): number {
    return this.#order.reduce((sum, { capacity }) => sum + capacity, 0);
  }

  /**
   * Adds a message, which must be the latest. It has no marks yet: one of `states` must follow. Returns its place. `key`: the hash of its group's
   * name; `group`: the number; `historyWord`: 0, or from a snapshot.
   */
  add(
    index: number,
    ordinal: number,
    bytes: number,
    key: number,
    group: number,
    historyWord: number,
    standing: number,
  ): number {
    let chunk = this.#order[this.#order.length - 1];
    if (chunk === undefined || chunk.end === chunk.capacity) chunk = this.#append(this.rows + 1, ++this.#serial);
    const row = chunk.end++;
    const { words, links } = chunk;
    const w = row * wordsPerRow;
    words[w] = index;
    words[w + 1] = (Math.floor(index / wordMax) << 16) | ordinal;
    words[w + 2] = bytes;
    words[w + 3] = key;
    words[w + 4] = Math.floor(key / wordMax);
    words[w + 5] = historyWord;
    words[w + 6] = standing;
    const at = row * linksPerRow;
    links[at] = 0;
    links[at + 1] = 0;
    links[at + 2] = group;
    chunk.rows++;
    this.rows++;
    return chunk.number * rowsPerChunk + row;
  }

  /** Removes a message, and joins its neighbours in the group. Other rows may get new places. */
  remove(place: number): void {
    const chunk = this.#chunkAt(place);
    for (let mark = 0; mark < markCount; mark++) if (this.has(mark as Mark, place)) this.clear(mark as Mark, place);
    const [before, next] = [this.previous(place), this.next(place)];
    if (before !== nowhere) this.#link(before, 1, next);
    if (next !== nowhere) this.#link(next, 0, before);
    this.rows--;
    chunk.rows--;
    if (chunk.rows === 0) this.#drop(chunk);
    else if (isSparse(chunk.rows, chunk.capacity)) this.#tidy(chunk);
  }

  /** The place of a message, or `nowhere`. */
  find(index: number, ordinal: number): number {
    // Messages mostly leave in the order of their arrival.
    if (this.#found !== nowhere) {
      if (this.#isAt(this.#found, index, ordinal)) return this.#found;
      const next = this.#found + 1;
      if ((next & rowMask) !== 0 && this.#isAt(next, index, ordinal)) return (this.#found = next);
    }
    const order = this.#order;
    if (order.length === 0) return nowhere;
    let low = 0;
    let high = order.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (isBehind(order[middle]!.words, 0, index, ordinal)) high = middle - 1;
      else low = middle;
    }
    const chunk = order[low]!;
    low = 0;
    high = chunk.end - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (isBehind(chunk.words, middle * wordsPerRow, index, ordinal)) high = middle - 1;
      else low = middle;
    }
    const place = chunk.number * rowsPerChunk + low;
    return this.#isAt(place, index, ordinal) ? (this.#found = place) : nowhere;
  }

  // -- one row --

  index(place: number): number {
    return indexAt(this.#chunkAt(place).words, (place & rowMask) * wordsPerRow);
  }
  ordinal(place: number): number {
    return this.#word(place, 1) & 0xffff;
  }
  bytes(place: number): number {
    return this.#word(place, 2);
  }
  /** The hash of the name of the message's group. */
  key(place: number): number {
    return this.#word(place, 3) + this.#word(place, 4) * wordMax;
  }
  history(place: number): number {
    return (this.#word(place, 5) & ~returnedBit) >>> 0;
  }
  /** True if a consumer had the message and returned it. */
  hasReturned(place: number): boolean {
    return this.#word(place, 5) >= returnedBit;
  }
  standing(place: number): number {
    return this.#word(place, 6);
  }

  /** The row of the previous message of the same group, or `nowhere`. */
  previous(place: number): number {
    return this.#chunkAt(place).links[(place & rowMask) * linksPerRow]! - 1;
  }
  /** The row of the next message of the same group, or `nowhere`. */
  next(place: number): number {
    return this.#chunkAt(place).links[(place & rowMask) * linksPerRow + 1]! - 1;
  }
  group(place: number): number {
    return this.#chunkAt(place).links[(place & rowMask) * linksPerRow + 2]!;
  }

  /** Makes two rows neighbours in their group. */
  join(before: number, next: number): void {
    this.#link(before, 1, next);
    this.#link(next, 0, before);
  }

  /** Notes that the message was returned, and what it has been through (`standing.ts`). */
  setReturned(place: number, history: number, standing: number): void {
    const chunk = this.#chunkAt(place);
    if (chunk.shared) {
      chunk.words = chunk.words.slice();
      chunk.shared = false;
    }
    const w = (place & rowMask) * wordsPerRow;
    chunk.words[w + 5] = history | returnedBit;
    chunk.words[w + 6] = standing;
  }

  /** True if the first message arrived before the second one. */
  isBefore(place: number, other: number): boolean {
    const [chunk, otherChunk] = [this.#chunkAt(place), this.#chunkAt(other)];
    return chunk === otherChunk ? place < other : chunk.serial < otherChunk.serial;
  }

  // -- marks --

  has(mark: Mark, place: number): boolean {
    const { marks, capacity } = this.#chunkAt(place);
    const row = place & rowMask;
    return (marks[wordOf(mark, row, capacity)]! & (1 << (row & 31))) !== 0;
  }

  /** Sets a mark, which the row must not have. */
  set(mark: Mark, place: number): void {
    const chunk = this.#chunkAt(place);
    const row = place & rowMask;
    chunk.marks[wordOf(mark, row, chunk.capacity)]! |= 1 << (row & 31);
    chunk.counts[mark]!++;
    this.#totals[mark]!++;
    if (chunk.serial < this.#from[mark]!) this.#from[mark] = chunk.serial;
  }

  /** Clears a mark, which the row must have. */
  clear(mark: Mark, place: number): void {
    const chunk = this.#chunkAt(place);
    const row = place & rowMask;
    chunk.marks[wordOf(mark, row, chunk.capacity)]! &= ~(1 << (row & 31));
    chunk.counts[mark]!--;
    this.#totals[mark]!--;
  }

  count(mark: Mark): number {
    return this.#totals[mark]!;
  }

  /** The first row with this mark, or `nowhere`. */
  first(mark: Mark): number {
    if (this.#totals[mark] === 0) return nowhere;
    let at = this.#orderOf(this.#from[mark]!);
    while (this.#order[at]!.counts[mark] === 0) at++;
    const chunk = this.#order[at]!;
    this.#from[mark] = chunk.serial;
    return chunk.number * rowsPerChunk + nextMarked(chunk.marks, mark, chunk.capacity, 0);
  }

  /** All rows with this mark, in order. Nothing may change during the iteration. */
  *marked(mark: Mark, from = 0): Generator<number> {
    // Begins with the last chunk that has a marked row before entry `from`.
    const first = this.#order.findLastIndex(
      ({ number, marks, capacity, counts }) =>
        from > 0 &&
        counts[mark]! > 0 &&
        this.index(number * rowsPerChunk + nextMarked(marks, mark, capacity, 0)) < from,
    );
    for (const { number, marks, capacity, counts } of this.#order.slice(Math.max(0, first))) {
      let row = -1;
      for (let left = counts[mark]!; left > 0; left--) {
        row = nextMarked(marks, mark, capacity, row + 1);
        yield number * rowsPerChunk + row;
      }
    }
  }

  /** Removes the first ready message, when nothing else of its group matters any more. */
  discardFirst(): void {
    const place = this.first(Mark.ready);
    this.clear(Mark.ready, place);
    const chunk = this.#chunkAt(place);
    if (chunk.counts[Mark.ready]! > 0) return;
    this.#order.splice(this.#orderOf(chunk.serial), 1);
    this.#forget(chunk);
  }

  // -- snapshots --

  /** Writes all messages. The bytes do not depend on how the rows are spread over chunks. */
  capture(sections: Sections): void {
    sections.bytes.u32(this.rows);
    this.#captureRows(sections, writeRows);
  }

  /** Writes references to the messages that are ready. */
  captureReady(sections: Sections): void {
    this.#captureRows(sections, writeReady);
  }

  #captureRows(sections: Sections, write: WriteRows): void {
    if (this.rows <= writtenAtOnceMax) {
      for (const chunk of this.#order) write(sections.bytes, chunk, 0, chunk.end * wordsPerRow);
      return;
    }
    const image = new ChunkImage(write, wordsPerRow);
    for (const chunk of this.#order) {
      const rows: MarkedRows = { words: chunk.words, base: 0, marks: chunk.marks.slice() };
      image.add(rows, 0, chunk.end * wordsPerRow);
      chunk.shared = true;
    }
    sections.add(image);
  }

  // -- chunks --

  #chunkAt(place: number): Chunk {
    return this.#chunks[place >>> chunkBits]!;
  }

  #word(place: number, word: number): number {
    return this.#chunkAt(place).words[(place & rowMask) * wordsPerRow + word]!;
  }

  #link(place: number, link: 0 | 1, to: number): void {
    this.#chunkAt(place).links[(place & rowMask) * linksPerRow + link] = to + 1;
  }

  /** True if the row exists and holds the given message. */
  #isAt(place: number, index: number, ordinal: number): boolean {
    const chunk = this.#chunks[place >>> chunkBits];
    const row = place & rowMask;
    if (chunk === undefined || chunk === null || row >= chunk.end) return false;
    const { words } = chunk;
    const w = row * wordsPerRow;
    if (indexAt(words, w) !== index || (words[w + 1]! & 0xffff) !== ordinal) return false;
    return this.#isThere(place);
  }

  /** True if the message of this row has not left. */
  #isThere(place: number): boolean {
    return this.has(Mark.ready, place) || this.has(Mark.out, place) || this.has(Mark.delayed, place);
  }

  /** The place in `#order` of the first chunk with this serial or a later one. */
  #orderOf(serial: number): number {
    const order = this.#order;
    let low = 0;
    let high = order.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (order[middle]!.serial < serial) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** A new chunk for this many rows or more, not yet in the order of the others. */
  #make(rows: number, serial: number): Chunk {
    const capacity = Math.min(rowsPerChunk, Math.max(rowsMin, 2 ** Math.ceil(Math.log2(rows))));
    const number = this.#unused.pop() ?? this.#chunks.length;
    const chunk: Chunk = {
      words: new Uint32Array(capacity * wordsPerRow),
      base: 0,
      number,
      serial,
      links: new Uint32Array(capacity * linksPerRow),
      marks: new Uint32Array(markCount * Math.ceil(capacity / 32)),
      counts: Array(markCount).fill(0),
      capacity,
      end: 0,
      rows: 0,
      shared: false,
    };
    this.#chunks[number] = chunk;
    return chunk;
  }

  #append(rows: number, serial: number): Chunk {
    const chunk = this.#make(rows, serial);
    this.#order.push(chunk);
    return chunk;
  }

  #drop(chunk: Chunk): void {
    if (this.rows === 0 && chunk.capacity === rowsMin && !chunk.shared) {
      chunk.end = 0;
      return;
    }
    this.#order.splice(this.#orderOf(chunk.serial), 1);
    this.#forget(chunk);
  }

  #forget({ number }: Chunk): void {
    this.#chunks[number] = null;
    this.#unused.push(number);
  }

  /** Merges a sparse chunk with a neighbour if that is sparse too, or makes it smaller. The last chunk waits until it is full. */
  #tidy(chunk: Chunk): void {
    const order = this.#order;
    const at = this.#orderOf(chunk.serial);
    const isFull = (each: Chunk | undefined): each is Chunk =>
      each !== undefined && (each.end === each.capacity || each !== order[order.length - 1]);
    if (!isFull(chunk)) return;
    const canMerge = (other: Chunk | undefined): boolean =>
      isFull(other) && isSparse(chunk.rows + other.rows, chunk.capacity + other.capacity);
    if (canMerge(order[at + 1])) this.#merge(at, 2);
    else if (canMerge(order[at - 1])) this.#merge(at - 1, 2);
    else if (chunk.capacity > rowsMin) this.#merge(at, 1);
  }

  /** Moves the messages of some chunks to a new one, which takes their place. */
  #merge(at: number, count: number): void {
    const old = this.#order.slice(at, at + count);
    const into = this.#make(
      old.reduce((sum, { rows }) => sum + rows, 0),
      old[0]!.serial,
    );
    for (const chunk of old) {
      for (let row = 0; row < chunk.end; row++) {
        const from = chunk.number * rowsPerChunk + row;
        if (this.#isThere(from)) this.#move(chunk, row, into);
      }
      this.#forget(chunk);
    }
    this.#order.splice(at, count, into);
  }

  #move(chunk: Chunk, row: number, into: Chunk): void {
    const from = chunk.number * rowsPerChunk + row;
    const toRow = into.end++;
    const to = into.number * rowsPerChunk + toRow;
    into.rows++;
    copyWords(into.words, toRow * wordsPerRow, chunk.words, row * wordsPerRow, wordsPerRow);
    copyWords(into.links, toRow * linksPerRow, chunk.links, row * linksPerRow, linksPerRow);
    for (let mark = 0; mark < markCount; mark++)
      if (this.has(mark as Mark, from)) {
        this.clear(mark as Mark, from);
        this.set(mark as Mark, to);
      }
    const [before, next] = [this.previous(to), this.next(to)];
    if (before !== nowhere) this.#link(before, 1, to);
    if (next !== nowhere) this.#link(next, 0, to);
    this.#onMove(this.group(to), from, to);
  }
}

/** Copies a few words: `set` would need a view of its source. */
function copyWords(target: Uint32Array, to: number, source: Uint32Array, from: number, count: number): void {
  for (let i = 0; i < count; i++) target[to + i] = source[from + i]!;
}

const isSparse = (rows: number, capacity: number): boolean => 4 * rows <= capacity;

const wordOf = (mark: Mark, row: number, capacity: number): number => mark * Math.ceil(capacity / 32) + (row >>> 5);

/** The first row with this mark from `row` on. There must be one. */
function nextMarked(marks: Uint32Array, mark: Mark, capacity: number, row: number): number {
  const base = wordOf(mark, 0, capacity);
  let word = row >>> 5;
  let bits = marks[base + word]! & (-1 << (row & 31));
  while (bits === 0) bits = marks[base + ++word]!;
  return word * 32 + 31 - Math.clz32(bits & -bits);
}

const indexAt = (words: Uint32Array, w: number): number => words[w]! + (words[w + 1]! >>> 16) * wordMax;

/** True if the row at word `w` comes after the given message. */
function isBehind(words: Uint32Array, w: number, index: number, ordinal: number): boolean {
  const other = indexAt(words, w);
  return other !== index ? other > index : (words[w + 1]! & 0xffff) > ordinal;
}

/** Takes the place of the history of an unsettled message, which is stored with its lease. */
export const isOutWord = 0xffff_ffff;
/** Takes the place of the history of a delayed message, which is stored with its delay. */
export const isDelayedWord = 0xffff_fffe;

/** A message in a snapshot: reference, key of the group, history, standing. */
const writeRows: WriteRows = (writer, chunk, from, to) => {
  const { words, marks } = chunk as MarkedRows;
  const markWords = marks.length / markCount;
  for (let w = from; w < to; w += wordsPerRow) {
    const row = w / wordsPerRow;
    const bit = 1 << (row & 31);
    const state = states.find((mark) => (marks[mark * markWords + (row >>> 5)]! & bit) !== 0);
    if (state === undefined) continue;
    writeReference(writer, words, w);
    writer.u32(words[w + 3]!);
    writer.u32(words[w + 4]!);
    writer.u32(state === Mark.ready ? words[w + 5]! : state === Mark.out ? isOutWord : isDelayedWord);
    writer.u32(state === Mark.ready ? words[w + 6]! : 0);
  }
};

const writeReady: WriteRows = (writer, chunk, from, to) => {
  const { words, marks } = chunk as MarkedRows;
  const start = (Mark.ready * marks.length) / markCount;
  for (let w = from; w < to; w += wordsPerRow) {
    const row = w / wordsPerRow;
    if ((marks[start + (row >>> 5)]! & (1 << (row & 31))) !== 0) writeReference(writer, words, w);
  }
};

function writeReference(writer: ByteWriter, words: Uint32Array, w: number): void {
  writer.reference(indexAt(words, w), words[w + 1]! & 0xffff, words[w + 2]!);
}
