// The unsettled leases of one consumer, by ordinal. Stored in chunks of typed arrays: new ones are appended, without an object per lease. PURE.
//
// Leases are settled in any order. A settled lease is marked, and a chunk without unsettled ones is dropped. When the last chunk is full, its marked
// leases are removed, or it is doubled up to the full size. Two neighbours that are mostly marked are merged. So the arrays stay within a small
// factor of the unsettled leases, even if one old lease is never settled, and no step costs more than a chunk.
//
// Invariants:
//   - Ordinals ascend over slots and chunks: those of a chunk are at or above its `base` and below the next chunk's. Every chunk has an unsettled
//     lease. Settled leases leave gaps.
//   - If an image holds a chunk (`shared`), only slots after its end at that time are written; other changes go to a copy.
//
// Leases are read and settled through a cursor: `seek`, then `advance` until it returns false. `push` makes the cursor invalid.

import type { ByteReader, ByteWriter, Steps } from '../bytes.ts';
import { ChunkImage, type Rows, type Sections, type WriteRows, writtenAtOnceMax } from '../images.ts';
import type { LiveCounts } from '../messages/live.ts';

/** Shares a word with the message's history, which does not use this bit (`standing.ts`). */
const settledBit = 0x8000_0000;

/** Words per lease: index low, index high << 16 | ordinal, bytes, history, lease ordinal - base, standing. */
const wordsPerLease = 6;
const leasesMin = 8;
/** Large, so that millions of leases are in few arrays: the garbage collector visits each. */
const leasesPerChunk = 4096;
/** Two neighbours with at most this many unsettled leases together are merged. */
const joinMax = leasesPerChunk / 2;
/** After this many settlements in a chunk, merging is checked again. */
const joinStep = 32;
const noWords = new Uint32Array(0);

interface Chunk extends Rows {
  base: number;
  /** The first slot that may be unsettled. */
  start: number;
  /** The next free slot. */
  end: number;
  unsettled: number;
  shared: boolean;
}

export class Leases {
  #chunks: Chunk[] = [];
  /** The last of `#chunks`. */
  #tail: Chunk | null = null;
  /** An unused chunk for later, never a shared one. */
  #spare: Chunk | null = null;
  unsettled = 0;
  /** Ordinal of the next lease. */
  next = 1;
  /** The cursor: a chunk's place. */
  #at = 0;
  /** The words of the cursor's chunk. */
  #words: Uint32Array = noWords;
  /** The cursor's slot in its chunk. */
  #slot = 0;
  /** The ordinal of the lease at the cursor. */
  #ordinalHere = 0;
  /** The cursor stops at this ordinal. */
  #end = 0;

  /** Number of leases that fit into the present chunks. */
  get slots(): number {
    return this.#chunks.reduce((sum, chunk) => sum + chunk.words.length / wordsPerLease, 0);
  }

  /** Returns the lease's ordinal. */
  push(index: number, ordinal: number, bytes: number, history: number, standing: number): number {
    let chunk = this.#tail;
    if (chunk === null || chunk.end * wordsPerLease === chunk.words.length || this.next - chunk.base > 0xffff_ffff)
      chunk = this.#makeRoom();
    const words = chunk.words;
    const w = chunk.end++ * wordsPerLease;
    words[w] = index;
    words[w + 1] = (Math.floor(index / 0x1_0000_0000) << 16) | ordinal;
    words[w + 2] = bytes;
    words[w + 3] = history;
    words[w + 4] = this.next - chunk.base;
    words[w + 5] = standing;
    chunk.unsettled++;
    this.unsettled++;
    return this.next++;
  }

  /** Moves the cursor to the first unsettled lease in [first, end). False if there is none. `advance` stays below `end` too. */
  seek(first: number, end = Number.POSITIVE_INFINITY): boolean {
    const chunks = this.#chunks;
    let at = 0;
    let high = chunks.length - 1;
    // Mostly there is only one chunk, or the lease is in the first or the last one.
    if (high > 0 && first >= chunks[1]!.base) {
      at = 1;
      if (first >= chunks[high]!.base) at = high;
      while (at < high) {
        const middle = (at + high + 1) >>> 1;
        if (chunks[middle]!.base <= first) at = middle;
        else high = middle - 1;
      }
    }
    this.#at = at;
    this.#end = end;
    this.#slot = high < 0 ? 0 : lowerBound(chunks[at]!, first);
    return this.#skipSettled();
  }

  /** Moves the cursor to the next unsettled lease. False if there is none. */
  advance(): boolean {
    // Mostly a single lease was requested.
    if (this.#ordinalHere + 1 >= this.#end) return false;
    this.#slot++;
    return this.#skipSettled();
  }

  /** True if all `count` leases from `first` on are unsettled. Moves the cursor. */
  holds(first: number, count: number): boolean {
    let found = 0;
    for (let more = this.seek(first, first + count); more; more = this.advance()) found++;
    return found === count;
  }

  // The lease under the cursor.
  get leaseOrdinal(): number {
    return this.#ordinalHere;
  }
  get index(): number {
    const words = this.#words;
    const w = this.#slot * wordsPerLease;
    return words[w]! + (words[w + 1]! >>> 16) * 0x1_0000_0000;
  }
  get ordinal(): number {
    return this.#words[this.#slot * wordsPerLease + 1]! & 0xffff;
  }
  get bytes(): number {
    return this.#words[this.#slot * wordsPerLease + 2]!;
  }
  get history(): number {
    return this.#words[this.#slot * wordsPerLease + 3]!;
  }
  get standing(): number {
    return this.#words[this.#slot * wordsPerLease + 5]!;
  }

  /** Settles the lease under the cursor. Read its fields first; `advance` continues from here. */
  settle(): void {
    let chunk = this.#chunks[this.#at]!;
    const isFirst = this.#slot === chunk.start;
    // Words before the start are ignored, so nothing is written, even if an image holds the chunk.
    if (!isFirst) {
      if (chunk.shared) chunk = this.#copyShared();
      chunk.words[this.#slot * wordsPerLease + 3] = settledBit;
    }
    this.unsettled--;
    chunk.unsettled--;
    if (chunk.unsettled === 0) return this.#drop();
    if (isFirst) {
      chunk.start++;
      skipSettled(chunk);
    }
    if (chunk.unsettled % joinStep === 0 && chunk.unsettled <= joinMax && this.#chunks.length > 1) this.#join();
  }

  /** Sets `bit` in the history of a lease, if that is unsettled. Moves the cursor. */
  mark(leaseOrdinal: number, bit: number): void {
    if (!this.seek(leaseOrdinal, leaseOrdinal + 1)) return;
    if (this.#chunks[this.#at]!.shared) this.#copyShared();
    this.#words[this.#slot * wordsPerLease + 3]! |= bit;
  }

  /** Sets `bit` in the histories of the last `count` unsettled leases. Makes the cursor invalid. */
  markLast(count: number, bit: number): void {
    let left = count;
    for (this.#at = this.#chunks.length - 1; this.#at >= 0 && left > 0; this.#at--) {
      const { words, start, end } = this.#chunks[this.#at]!.shared ? this.#copyShared() : this.#chunks[this.#at]!;
      for (let slot = end - 1; slot >= start && left > 0; slot--) {
        if (words[slot * wordsPerLease + 3]! >= settledBit) continue;
        words[slot * wordsPerLease + 3]! |= bit;
        left--;
      }
    }
  }

  /** The bytes do not depend on how the leases are spread over chunks. */
  capture(sections: Sections, keepsStandings = true): void {
    sections.bytes.u64(this.next);
    sections.bytes.u32(this.unsettled);
    this.captureRows(sections, keepsStandings ? writeLeases : writeOlderLeases);
  }

  /** Writes only unsettled leases, each by `writeRows`. */
  captureRows(sections: Sections, writeRows: WriteRows): void {
    if (this.unsettled <= writtenAtOnceMax) {
      for (const chunk of this.#chunks)
        writeRows(sections.bytes, chunk, chunk.start * wordsPerLease, chunk.end * wordsPerLease);
      return;
    }
    const image = new ChunkImage(writeRows, wordsPerLease);
    for (const chunk of this.#chunks) {
      image.add(chunk, chunk.start * wordsPerLease, chunk.end * wordsPerLease);
      chunk.shared = true;
    }
    sections.add(image);
  }

  /** Restores into an empty object. Counts each message as live, and returns the sum of their bytes. */
  *restore(reader: ByteReader, live: LiveCounts, keepsStandings = true): Steps<number> {
    const next = reader.u64();
    let bytes = 0;
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      reader.reference();
      const history = reader.u32();
      const standing = keepsStandings ? reader.u32() : 0;
      this.next = reader.u64();
      this.push(reader.index, reader.ordinal, reader.bytes, history, standing);
      live.add(reader.index);
      bytes += reader.bytes;
    }
    this.next = next;
    return bytes;
  }

  #makeRoom(): Chunk {
    const tail = this.#tail;
    if (tail === null) return this.#append(leasesMin);
    const slots = tail.words.length / wordsPerLease;
    if (this.next - tail.base <= 0xffff_ffff) {
      if (tail.unsettled * 2 <= slots) return this.#squeeze(tail, slots);
      if (slots < leasesPerChunk) return this.#squeeze(tail, slots * 2);
    }
    return this.#append(leasesPerChunk);
  }

  #append(slots: number): Chunk {
    const chunk = this.#take(slots, this.next);
    this.#chunks.push(chunk);
    this.#tail = chunk;
    return chunk;
  }

  /** The spare chunk if it is large enough, otherwise a new one. */
  #take(slots: number, base: number): Chunk {
    const spare = this.#spare;
    if (spare === null || spare.words.length < slots * wordsPerLease)
      return newChunk(new Uint32Array(slots * wordsPerLease), base);
    this.#spare = null;
    spare.base = base;
    spare.start = 0;
    spare.end = 0;
    spare.unsettled = 0;
    return spare;
  }

  /** Removes settled leases from the last chunk. In place if its size stays and no image holds it. */
  #squeeze(tail: Chunk, slots: number): Chunk {
    const inPlace = !tail.shared && tail.words.length === slots * wordsPerLease;
    const chunk = inPlace ? tail : this.#take(slots, tail.base);
    chunk.end = copyUnsettled(tail, chunk, 0);
    chunk.start = 0;
    chunk.unsettled = tail.unsettled;
    this.#chunks[this.#chunks.length - 1] = chunk;
    this.#tail = chunk;
    return chunk;
  }

  /** Moves the cursor forward to an unsettled lease, unless it is at one. */
  #skipSettled(): boolean {
    for (; this.#at < this.#chunks.length; this.#at++, this.#slot = 0) {
      const chunk = this.#chunks[this.#at]!;
      const { words, start, end } = chunk;
      let slot = Math.max(this.#slot, start);
      while (slot < end && words[slot * wordsPerLease + 3]! >= settledBit) slot++;
      if (slot === end) continue;
      this.#words = words;
      this.#slot = slot;
      this.#ordinalHere = chunk.base + words[slot * wordsPerLease + 4]!;
      return this.#ordinalHere < this.#end;
    }
    return false;
  }

  /** Replaces the chunk under the cursor by a copy that no image holds. */
  #copyShared(): Chunk {
    const { words, base, start, end, unsettled } = this.#chunks[this.#at]!;
    const chunk = newChunk(words.slice(), base);
    chunk.start = start;
    chunk.end = end;
    chunk.unsettled = unsettled;
    this.#replace(this.#at, 1, chunk);
    return chunk;
  }

  /** Replaces `count` chunks by `chunk`, and puts the cursor on it. */
  #replace(at: number, count: number, chunk: Chunk): void {
    if (count === 1) this.#chunks[at] = chunk;
    else this.#chunks.splice(at, count, chunk);
    this.#tail = this.#chunks[this.#chunks.length - 1]!;
    this.#at = at;
    this.#words = chunk.words;
  }

  /** Removes the chunk under the cursor, which has no unsettled lease. The cursor is then before the next chunk. */
  #drop(): void {
    const chunks = this.#chunks;
    const chunk = chunks[this.#at]!;
    if (this.#at === 0) chunks.shift();
    else chunks.splice(this.#at, 1);
    this.#tail = chunks.length === 0 ? null : chunks[chunks.length - 1]!;
    if (!chunk.shared) this.#spare = chunk;
    this.#slot = -1;
  }

  /** Merges the chunk under the cursor with a neighbour if they are sparse. The cursor stays before the next unsettled lease. */
  #join(): void {
    const at = this.#canJoin(this.#at) ? this.#at : this.#canJoin(this.#at - 1) ? this.#at - 1 : -1;
    if (at < 0) return;
    const [first, second] = [this.#chunks[at]!, this.#chunks[at + 1]!];
    const chunk = this.#take(leasesPerChunk, first.base);
    chunk.end = copyUnsettled(first, chunk, 0);
    chunk.unsettled = chunk.end;
    chunk.end = copyUnsettled(second, chunk, second.base - first.base, chunk.end);
    chunk.unsettled = chunk.end;
    this.#replace(at, 2, chunk);
    this.#slot = lowerBound(chunk, this.#ordinalHere) - 1;
  }

  /** True if this chunk and the next one are sparse, and their ordinals fit one base. */
  #canJoin(at: number): boolean {
    const first = this.#chunks[at];
    const second = this.#chunks[at + 1];
    if (first === undefined || second === undefined || first.unsettled + second.unsettled > joinMax) return false;
    const last = second.base + second.words[(second.end - 1) * wordsPerLease + 4]!;
    return last - first.base <= 0xffff_ffff;
  }
}

const newChunk = (words: Uint32Array, base: number): Chunk => ({
  words,
  base,
  start: 0,
  end: 0,
  unsettled: 0,
  shared: false,
});

/** Moves the start to the first unsettled lease. There must be one. */
function skipSettled(chunk: Chunk): void {
  const { words } = chunk;
  let slot = chunk.start;
  while (words[slot * wordsPerLease + 3]! >= settledBit) slot++;
  chunk.start = slot;
}

/** The first slot with this ordinal or a higher one, settled or not; the chunk's end if there is none. */
function lowerBound({ words, base, start, end }: Chunk, leaseOrdinal: number): number {
  const delta = leaseOrdinal - base;
  if (delta <= words[start * wordsPerLease + 4]!) return start;
  const last = words[(end - 1) * wordsPerLease + 4]!;
  if (delta > last) return end;
  // Mostly there are no gaps, and the slot follows from the distance to the end. Gaps only make this guess too low.
  let low = Math.max(start, end - 1 - (last - delta));
  if (words[low * wordsPerLease + 4] === delta) return low;
  let high = end - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (words[middle * wordsPerLease + 4]! < delta) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Copies unsettled leases to slot `to` and the following ones; source and target may be the same chunk. Returns the slot after the last one. */
function copyUnsettled(from: Chunk, into: Chunk, deltaMore: number, to = 0): number {
  const { words: source, start, end } = from;
  const target = into.words;
  let t = to * wordsPerLease;
  for (let w = start * wordsPerLease; w < end * wordsPerLease; w += wordsPerLease) {
    if (source[w + 3]! >= settledBit) continue;
    target[t] = source[w]!;
    target[t + 1] = source[w + 1]!;
    target[t + 2] = source[w + 2]!;
    target[t + 3] = source[w + 3]!;
    target[t + 4] = source[w + 4]! + deltaMore;
    target[t + 5] = source[w + 5]!;
    t += wordsPerLease;
  }
  return t / wordsPerLease;
}

/** A consumer's lease in a snapshot: message, history, standing, ordinal. */
const writeLeases: WriteRows = (writer, { words, base }, from, to) => {
  for (let w = from; w < to; w += wordsPerLease) {
    if (words[w + 3]! >= settledBit) continue;
    writeReference(writer, words, w);
    writer.u32(words[w + 3]!);
    writer.u32(words[w + 5]!);
    writer.u64(base + words[w + 4]!);
  }
};

/** A consumer's lease in a snapshot before machine version 5: without the standing, which is always 0. */
const writeOlderLeases: WriteRows = (writer, { words, base }, from, to) => {
  for (let w = from; w < to; w += wordsPerLease) {
    if (words[w + 3]! >= settledBit) continue;
    writeReference(writer, words, w);
    writer.u32(words[w + 3]!);
    writer.u64(base + words[w + 4]!);
  }
};

/** A lease that returns to its queue: message, history, standing. */
export const writeReturning: WriteRows = (writer, { words }, from, to) => {
  for (let w = from; w < to; w += wordsPerLease) {
    if (words[w + 3]! >= settledBit) continue;
    writeReference(writer, words, w);
    writer.u32(words[w + 3]!);
    writer.u32(words[w + 5]!);
  }
};

/** A lease that returns to its queue, in a snapshot before machine version 5: without the standing. */
export const writeOlderReturning: WriteRows = (writer, { words }, from, to) => {
  for (let w = from; w < to; w += wordsPerLease) {
    if (words[w + 3]! >= settledBit) continue;
    writeReference(writer, words, w);
    writer.u32(words[w + 3]!);
  }
};

/** A dropped lease: only the message. */
export const writeDropped: WriteRows = (writer, { words }, from, to) => {
  for (let w = from; w < to; w += wordsPerLease) if (words[w + 3]! < settledBit) writeReference(writer, words, w);
};

function writeReference(writer: ByteWriter, words: Uint32Array, w: number): void {
  const high = words[w + 1]!;
  writer.reference(words[w]! + (high >>> 16) * 0x1_0000_0000, high & 0xffff, words[w + 2]!);
}
