// Messages in an order of their own, with two ends; any of them can leave. Stored in chunks of typed arrays: 28 bytes per message, and no object. PURE.
//
//   row: index low, index high << 16 | ordinal, bytes, history, standing, hash low, hash high
//
// Positions count from the front, from 0 on. Invariants: no chunk is empty; a chunk that an image holds (`shared`) is copied before a word changes;
// no result depends on how the rows are spread over chunks. Rows with a place (`list-places.ts`) come first, in the order of their places.

import { countWhile } from '../bisection.ts';
import type { ByteReader, Steps } from '../bytes.ts';
import { ChunkImage, type Rows, type Sections, type WriteRows, writtenAtOnceMax } from '../images.ts';
import type { LiveCounts } from '../messages/live.ts';
import type { WaitingMessage } from './fifo.ts';
import { redeliveredBit } from './standing.ts';

export interface Element {
  /** 0: the row is no message (`lists/answers.ts`). */
  index: number;
  ordinal: number;
  bytes: number;
  history: number;
  standing: number;
  /** 0: the hash of the body is not known. */
  hashLow: number;
  /** Without a hash: the place of a returned message; 0: none. */
  hashHigh: number;
}

/** What tells a body from others. */
export type Fingerprint = readonly [bytes: number, hashLow: number, hashHigh: number];

const width = 7;
const rowsMin = 2;
const rowsMax = 1_024;
/** Neighbours with at most this many rows together are joined, because the work of finding a position is counted by rows. */
const sparseRowsMax = rowsMax / 2;

interface Chunk extends Rows {
  words: Uint32Array;
  /** The rows are in the words [start, end). */
  start: number;
  end: number;
  shared: boolean;
  /** No row has an index outside of these. */
  lowest: number;
  highest: number;
}

export class Elements {
  length = 0;
  /** Sum of the messages' bytes. */
  totalBytes = 0;
  /** Number of rows without a hash. */
  unhashed = 0;
  #chunks: Chunk[] = [];

  // The first message. There must be one.
  get index(): number {
    const { words, start } = this.#chunks[0]!;
    return indexAt(words, start);
  }
  get ordinal(): number {
    return this.#firstWord(1) & 0xffff;
  }
  get bytes(): number {
    return this.#firstWord(2);
  }
  get history(): number {
    return this.#firstWord(3);
  }
  get standing(): number {
    return this.#firstWord(4);
  }
  /** 0: none. */
  get place(): number {
    const { words, start } = this.#chunks[0]!;
    return placeAt(words, start);
  }
  shift(): void {
    this.take(true);
  }

  add(element: Element, atFront = false): void {
    if (atFront && this.length > 0 && this.place > 0) this.forgetPlaces();
    let chunk = this.#chunks[atFront ? 0 : this.#chunks.length - 1];
    if (chunk === undefined || (atFront ? chunk.start === 0 : chunk.end === chunk.words.length))
      chunk = this.#grow(atFront, chunk);
    this.#write(chunk, atFront ? (chunk.start -= width) : (chunk.end += width) - width, element);
  }

  /** Adds a message with a place: behind those with earlier places, and before all others. */
  insert(element: Element): void {
    const chunks = this.#chunks;
    if (chunks.length === 0) return this.add(element);
    // Places begin again after 32 bits, so their difference decides.
    const isBefore = ({ words }: Chunk, w: number) =>
      placeAt(words, w) > 0 && ((placeAt(words, w) - element.hashHigh) | 0) < 0;
    const at = countWhile(chunks.length - 1, (c) => isBefore(chunks[c]!, chunks[c]!.end - width));
    const chunk = chunks[at]!;
    const { start, end } = chunk;
    if (end - start === chunk.words.length) {
      const middle = start + width * Math.ceil((end - start) / width / 2);
      const parts =
        2 * (end - start) <= rowsMax * width
          ? [roomyCopy(chunk, start, end)]
          : [roomyCopy(chunk, start, middle), roomyCopy(chunk, middle, end)];
      chunks.splice(at, 1, ...parts);
      return this.insert(element);
    }
    const w = start + width * countWhile((end - start) / width, (row) => isBefore(chunk, start + row * width));
    if (start > 0) {
      writable(chunk).copyWithin((chunk.start -= width), start, w);
      this.#write(chunk, w - width, element);
    } else {
      writable(chunk).copyWithin(w + width, w, end);
      chunk.end += width;
      this.#write(chunk, w, element);
    }
  }

  /** Later calls of `insert` add before all present messages. */
  forgetPlaces(): void {
    for (const chunk of this.#chunks)
      for (let w = chunk.start; w < chunk.end; w += width) {
        if (placeAt(chunk.words, w) === 0) return;
        writable(chunk)[w + 6] = 0;
      }
  }

  #write(chunk: Chunk, w: number, element: Element): void {
    const words = writable(chunk);
    const { index } = element;
    words[w] = index;
    words[w + 1] = (Math.floor(index / 0x1_0000_0000) << 16) | element.ordinal;
    words[w + 2] = element.bytes;
    words[w + 3] = element.history;
    words[w + 4] = element.standing;
    words[w + 5] = element.hashLow;
    words[w + 6] = element.hashHigh;
    if (index < chunk.lowest) chunk.lowest = index;
    if (index > chunk.highest) chunk.highest = index;
    this.#count(words, w, 1);
  }

  /** There must be a message. */
  take(atFront: boolean): Element {
    const chunks = this.#chunks;
    const chunk = chunks[atFront ? 0 : chunks.length - 1]!;
    const w = atFront ? (chunk.start += width) - width : (chunk.end -= width);
    if (chunk.start === chunk.end) {
      if (atFront) chunks.shift();
      else chunks.pop();
    }
    this.#count(chunk.words, w, -1);
    return elementAt(chunk.words, w);
  }

  /** Removes so many messages at an end, and returns them in their order. Whole chunks are not copied. */
  cut(atFront: boolean, count: number): Elements {
    const [part, chunks] = [new Elements(), this.#chunks];
    let whole = 0;
    for (; whole < chunks.length; whole++) {
      const { words, start, end } = chunks[atFront ? whole : chunks.length - 1 - whole]!;
      if (part.length + (end - start) / width > count) break;
      for (let w = start; w < end; w += width) part.#count(words, w, 1);
    }
    part.#chunks = chunks.splice(atFront ? 0 : chunks.length - whole, whole);
    this.length -= part.length;
    this.totalBytes -= part.totalBytes;
    this.unhashed -= part.unhashed;
    while (part.length < count) part.add(this.take(atFront), !atFront);
    return part;
  }

  /** Visits `count` messages after the first `skip` ones, as seen from an end. */
  each(fromFront: boolean, skip: number, count: number, visit: (element: Element) => void): void {
    const chunks = this.#chunks;
    for (let c = 0, before = skip, left = count; c < chunks.length && left > 0; c++) {
      const { words, start, end } = chunks[fromFront ? c : chunks.length - 1 - c]!;
      const rows = (end - start) / width;
      for (let row = before; row < rows && left > 0; row++, left--)
        visit(elementAt(words, fromFront ? start + row * width : end - (row + 1) * width));
      before = Math.max(0, before - rows);
    }
  }

  /** Tells `found` how far from an end each such body after the first `skip` is, until it returns false. Looks at `rowsMax` rows at most, and returns at how many. */
  search(
    fromFront: boolean,
    value: Fingerprint,
    skip: number,
    rowsMax: number,
    found: (distance: number) => boolean,
  ): number {
    const [bytes, low, high] = value;
    const chunks = this.#chunks;
    const step = fromFront ? width : -width;
    let [seen, matches] = [0, 0];
    for (let c = 0; c < chunks.length && seen < rowsMax; c++) {
      const { words, start, end } = chunks[fromFront ? c : chunks.length - 1 - c]!;
      const until = Math.min(rowsMax, seen + (end - start) / width);
      for (let w = fromFront ? start : end - width; seen < until; w += step, seen++)
        if (words[w + 5] === low && words[w + 6] === high && words[w + 2] === bytes && ++matches > skip && !found(seen))
          return seen + 1;
    }
    return seen;
  }

  /** Removes the messages at these positions, which ascend. */
  remove(positions: readonly number[], removed: (element: Element) => void): void {
    let [position, next, hasSparse] = [0, 0, false];
    for (const chunk of this.#chunks) {
      if (next === positions.length) break;
      const { start, end } = chunk;
      const first = position;
      position += (end - start) / width;
      if (positions[next]! >= position) continue;
      const words = writable(chunk);
      const wordOf = (at: number) => Math.min(end, start + ((positions[at] ?? position) - first) * width);
      chunk.end = wordOf(next);
      for (let w = chunk.end; w < end;) {
        this.#count(words, w, -1);
        removed(elementAt(words, w));
        const until = wordOf(++next);
        words.copyWithin(chunk.end, w + width, until);
        chunk.end += until - w - width;
        w = until;
      }
      const left = chunk.end - start;
      hasSparse ||= left <= sparseRowsMax * width;
      if (left > 0 && 4 * left < words.length)
        Object.assign(chunk, { words: words.slice(start, chunk.end), start: 0, end: left });
    }
    if (hasSparse) this.#chunks = joinSparse(this.#chunks);
  }

  /** The position of the first message with this place in the log; undefined if there is none. */
  positionOf(index: number, ordinal: number): number | undefined {
    let position = 0;
    for (const { words, start, end, lowest, highest } of this.#chunks) {
      for (let w = start; w < end && lowest <= index && index <= highest; w += width)
        if (indexAt(words, w) === index && (words[w + 1]! & 0xffff) === ordinal) return position + (w - start) / width;
      position += (end - start) / width;
    }
    return undefined;
  }

  /** Removes the first message with this place in the log; null if there is none. */
  pick(index: number, ordinal: number): Element | null {
    const position = this.positionOf(index, ordinal);
    let picked: Element | null = null;
    if (position !== undefined) this.remove([position], (element) => void (picked = element));
    return picked;
  }

  /** Visits the messages of these sizes that have no hash, until `visit` returns false. A hash that it gives the element is stored. */
  eachUnhashed(sizes: ReadonlySet<number>, visit: (element: Element) => boolean): void {
    for (const chunk of this.#chunks)
      for (let w = chunk.start; w < chunk.end; w += width) {
        if (chunk.words[w + 5] !== 0 || !sizes.has(chunk.words[w + 2]!)) continue;
        const element = elementAt(chunk.words, w);
        if (!visit(element)) return;
        if (element.hashLow === 0) continue;
        if (placeAt(chunk.words, w) > 0) this.forgetPlaces();
        writable(chunk).set([element.hashLow, element.hashHigh], w + 5);
        this.unhashed--;
      }
  }

  /** The messages in order. Nothing may change during the iteration. Chunks for which `isWanted` is false, given the bounds of their indices, are left out. */
  *places(isWanted = (_lowest: number, _highest: number) => true): Generator<WaitingMessage> {
    for (const { words, start, end, lowest, highest } of this.#chunks) {
      if (!isWanted(lowest, highest)) continue;
      for (let w = start; w < end; w += width)
        yield {
          index: indexAt(words, w),
          ordinal: words[w + 1]! & 0xffff,
          wasOut: (words[w + 3]! & redeliveredBit) !== 0,
        };
    }
  }

  capture(sections: Sections): void {
    sections.bytes.u32(this.length);
    this.captureRows(sections, writeWords);
  }

  /** By default only the references to messages. */
  captureRows(sections: Sections, writeRows = writeReferences): void {
    const image = this.length > writtenAtOnceMax ? new ChunkImage(writeRows, width) : null;
    for (const chunk of this.#chunks) {
      if (image === null) writeRows(sections.bytes, chunk, chunk.start, chunk.end);
      else {
        chunk.shared = true;
        image.add({ ...chunk }, chunk.start, chunk.end);
      }
    }
    if (image !== null) sections.add(image);
  }

  /** Restores into an empty object, and counts each message as live. */
  *restore(reader: ByteReader, live: LiveCounts, visit?: (element: Element) => void): Steps {
    const words = new Uint32Array(width);
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      for (let w = 0; w < width; w++) words[w] = reader.u32();
      const element = elementAt(words, 0);
      this.add(element);
      if (element.index > 0) live.add(element.index);
      visit?.(element);
    }
  }

  #firstWord(w: number): number {
    const { words, start } = this.#chunks[0]!;
    return words[start + w]!;
  }

  #count(words: Uint32Array, w: number, sign: 1 | -1): void {
    this.length += sign;
    this.totalBytes += sign * words[w + 2]!;
    if (words[w + 5] === 0) this.unhashed += sign;
  }

  /** The chunk at this end has no room. A new one begins small, because its first row may leave at once. */
  #grow(atFront: boolean, last: Chunk | undefined): Chunk {
    const used = last === undefined ? 0 : last.end - last.start;
    if (last !== undefined && 2 * used <= rowsMax * width) {
      const words = new Uint32Array(Math.min(rowsMax * width, 4 * used));
      const free = words.length - used;
      const start = this.#chunks.length === 1 ? width * Math.floor(free / width / 2) : atFront ? free : 0;
      words.set(last.words.subarray(last.start, last.end), start);
      return Object.assign(last, { words, start, end: start + used, shared: false });
    }
    const words = new Uint32Array(width * rowsMin);
    const start = atFront ? words.length : 0;
    const chunk = { words, base: 0, start, end: start, shared: false, lowest: Number.POSITIVE_INFINITY, highest: 0 };
    if (atFront) this.#chunks.unshift(chunk);
    else this.#chunks.push(chunk);
    return chunk;
  }
}

/** Also drops empty chunks. */
function joinSparse(chunks: readonly Chunk[]): Chunk[] {
  const joined: Chunk[] = [];
  for (const chunk of chunks) {
    if (chunk.start === chunk.end) continue;
    const last = joined.at(-1);
    const used = (last === undefined ? 0 : last.end - last.start) + chunk.end - chunk.start;
    if (last === undefined || used > sparseRowsMax * width) {
      joined.push(chunk);
      continue;
    }
    const words = new Uint32Array(used);
    words.set(last.words.subarray(last.start, last.end));
    words.set(chunk.words.subarray(chunk.start, chunk.end), last.end - last.start);
    const [lowest, highest] = [Math.min(last.lowest, chunk.lowest), Math.max(last.highest, chunk.highest)];
    Object.assign(last, { words, start: 0, end: words.length, shared: false, lowest, highest });
  }
  return joined;
}

/** A chunk with these words, and room for as many behind them. */
function roomyCopy(chunk: Chunk, from: number, to: number): Chunk {
  const words = new Uint32Array(2 * (to - from));
  words.set(chunk.words.subarray(from, to));
  return { ...chunk, words, start: 0, end: to - from, shared: false };
}

function writable(chunk: Chunk): Uint32Array {
  if (chunk.shared) chunk.words = chunk.words.slice();
  chunk.shared = false;
  return chunk.words;
}

const indexAt = (words: Uint32Array, w: number): number => words[w]! + (words[w + 1]! >>> 16) * 0x1_0000_0000;

const placeAt = (words: Uint32Array, w: number): number => (words[w + 5] === 0 ? words[w + 6]! : 0);

const elementAt = (words: Uint32Array, w: number): Element => ({
  index: indexAt(words, w),
  ordinal: words[w + 1]! & 0xffff,
  bytes: words[w + 2]!,
  history: words[w + 3]!,
  standing: words[w + 4]!,
  hashLow: words[w + 5]!,
  hashHigh: words[w + 6]!,
});

const writeWords: WriteRows = (writer, { words }, from, to) => {
  for (let w = from; w < to; w++) writer.u32(words[w]!);
};

const writeReferences: WriteRows = (writer, { words }, from, to) => {
  for (let w = from; w < to; w += width)
    if (indexAt(words, w) > 0) writer.reference(indexAt(words, w), words[w + 1]! & 0xffff, words[w + 2]!);
};
