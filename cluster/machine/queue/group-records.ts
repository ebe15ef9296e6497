// The groups of one queue that have messages, by the hash of their name. PURE.
//
// A group is known by its number. Its record takes 32 bytes, and its place in the hash table 11 to 22. The numbers of former groups are used again, and
// all memory is freed with the queue's last grouped message (`message-groups.ts`).

import { Places } from './places.ts';

const wordsPerRecord = 8;
const recordsMin = 4;
/** Large, so that many groups are in few arrays: the garbage collector visits each. */
const chunkBits = 12;
const recordsPerChunk = 2 ** chunkBits;

/** Words of a record behind the hash. Messages are places in `grouped-rows.ts`, plus 1, with 0 for none. */
export const Field = {
  /** The first message that is not out. Those before it are all out. */
  next: 2,
  /** The last message. */
  tail: 3,
  /** The last message that is out. */
  lastOut: 4,
  /** Number of messages that are out. */
  out: 5,
  /** Number of the hold that the messages which are out belong to; 0: no consumer may get more. */
  hold: 6,
} as const;
export type Field = (typeof Field)[keyof typeof Field];

export class GroupRecords {
  #chunks: Uint32Array[] = [];
  readonly #places = new Places();
  /** The first unused record, plus 1; each has the next one in its first word. */
  #unused = 0;
  /** Number of records that there is room for, unused ones included. */
  size = 0;
  /** Number of groups. */
  length = 0;

  /** The number of a group, or -1. */
  find(key: number): number {
    const low = key >>> 0;
    const high = Math.floor(key / 0x1_0000_0000);
    const places = this.#places;
    for (let group = places.first(hashOf(low, high)); group >= 0; group = places.next()) {
      const words = this.#chunkOf(group);
      const at = wordOf(group);
      if (words[at] === low && words[at + 1] === high) return group;
    }
    return -1;
  }

  /** Adds a group, which must not exist. Its fields are 0. */
  add(key: number): number {
    const group = this.#take();
    const words = this.#chunkOf(group);
    const at = wordOf(group);
    words.fill(0, at, at + wordsPerRecord);
    words[at] = key;
    words[at + 1] = Math.floor(key / 0x1_0000_0000);
    this.#places.add(this.#hashOf(group), group);
    this.length++;
    return group;
  }

  remove(group: number): void {
    this.#places.remove(this.#hashOf(group), group);
    this.#chunkOf(group)[wordOf(group)] = this.#unused;
    this.#unused = group + 1;
    this.length--;
  }

  get(group: number, field: Field): number {
    return this.#chunkOf(group)[wordOf(group) + field]!;
  }

  set(group: number, field: Field, value: number): void {
    this.#chunkOf(group)[wordOf(group) + field] = value;
  }

  #chunkOf(group: number): Uint32Array {
    return this.#chunks[group >>> chunkBits]!;
  }

  #hashOf(group: number): number {
    const words = this.#chunkOf(group);
    const at = wordOf(group);
    return hashOf(words[at]!, words[at + 1]!);
  }

  #take(): number {
    if (this.#unused > 0) {
      const group = this.#unused - 1;
      this.#unused = this.#chunkOf(group)[wordOf(group)]!;
      return group;
    }
    const group = this.size++;
    const chunks = this.#chunks;
    const last = chunks[chunks.length - 1];
    if ((group & (recordsPerChunk - 1)) === 0)
      chunks.push(new Uint32Array((group === 0 ? recordsMin : recordsPerChunk) * wordsPerRecord));
    else if (wordOf(group) === last!.length) {
      // Only the first chunk of records grows; later ones begin at their full size.
      const larger = new Uint32Array(2 * last!.length);
      larger.set(last!);
      chunks[0] = larger;
    }
    return group;
  }
}

const wordOf = (group: number): number => (group & (recordsPerChunk - 1)) * wordsPerRecord;

/** A word in which all bits of the key count, each for all bits. */
function hashOf(low: number, high: number): number {
  const first = Math.imul(low ^ Math.imul(high, 0x85ebca6b), 0x9e3779b1);
  const second = Math.imul(first ^ (first >>> 15), 0x2c1b3c6d);
  return (second ^ (second >>> 15)) >>> 0;
}
