// Arrival times of a queue's messages, if they expire. `expiry.ts` has the rules. PURE.

import type { ByteReader, ByteWriter } from '../bytes.ts';

/** Messages that arrive within this fraction (1/n) of their time to live may expire together, with the last of them. */
const runsPerLife = 1024;

/**
 * When the messages of one queue arrived, by their entry: runs of entries, each with the stamp of its last one. A run covers up to a thousandth of
 * the time to live, so there are never more than some thousand runs. A message never counts as older than it is.
 */
export class Stamps {
  #firsts: number[] = [];
  #stamps: number[] = [];
  /** Place of the first run that is not dropped. */
  #start = 0;
  /** The stamp at which the last run began. */
  #opened = 0;

  /** Records an entry with a message for the queue. Entries and stamps never decrease. `ttl`: in milliseconds. */
  add(index: number, stamp: number, ttl: number): void {
    const last = this.#stamps.length - 1;
    if (last >= this.#start && (stamp === this.#stamps[last] || stamp - this.#opened < ttl / runsPerLife)) {
      this.#stamps[last] = stamp;
      return;
    }
    this.#firsts.push(index);
    this.#stamps.push(stamp);
    this.#opened = stamp;
  }

  /** When a message of this entry expires; 0 if its run was dropped, so that it has expired. */
  due(index: number, ttl: number): number {
    const firsts = this.#firsts;
    let low = this.#start;
    let high = firsts.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (firsts[middle]! <= index) low = middle + 1;
      else high = middle;
    }
    return low === this.#start ? 0 : this.#stamps[low - 1]! + ttl;
  }

  /** Drops runs whose messages have all expired: messages without a run count as expired. */
  forget(now: number, ttl: number): void {
    const stamps = this.#stamps;
    while (this.#start < stamps.length && stamps[this.#start]! + ttl <= now) this.#start++;
    if (this.#start < 64 || this.#start * 2 < stamps.length) return;
    this.#firsts = this.#firsts.slice(this.#start);
    this.#stamps = stamps.slice(this.#start);
    this.#start = 0;
  }

  serialise(writer: ByteWriter): void {
    writer.u64(this.#opened);
    writer.u32(this.#stamps.length - this.#start);
    for (let run = this.#start; run < this.#stamps.length; run++) {
      writer.u64(this.#firsts[run]!);
      writer.u64(this.#stamps[run]!);
    }
  }

  /** Restores into an empty object. */
  restore(reader: ByteReader): void {
    this.#opened = reader.u64();
    for (let count = reader.u32(); count > 0; count--) {
      this.#firsts.push(reader.u64());
      this.#stamps.push(reader.u64());
    }
  }
}
