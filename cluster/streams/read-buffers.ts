// Memory for reads of segments and of whole ranges that is used again. A new buffer for each read starts a full garbage collection every few dozen MiB.
//
//   spare ──► lent to one read ──► given back by its reader ──► spare
//                              └─► not given back: left to the garbage collector
//
// State owned: the spare buffers. Lent ones are not tracked, so a stalled reader costs other readers nothing.
//
// Invariant: a buffer is spare, or belongs to one loan.

import type { Allocate } from '../ports.ts';

/** A smaller buffer costs the garbage collector little, and many of them would make the search for a spare one long. */
const lentBytesMin = 32 * 1024;
/** A buffer is at most this many times as large as its read, because a slow client keeps all of it. */
const wasteMax = 2;
const garbage = 0xdb;

/** The memory of one read. */
export interface Loan {
  /** The buffers have the bytes of earlier reads: pass on only what this read has filled. */
  readonly allocate: Allocate;
  /** Nothing reads or writes the allocated buffers any more. A second call does nothing. */
  readonly giveBack: () => void;
}

export class ReadBuffers {
  readonly #bytesMax: number;
  readonly #overwrites: boolean;
  /** The one that was given back last is at the end. */
  readonly #spare: Buffer[] = [];
  #bytes = 0;
  /** So many buffers at the start of `#spare` were not lent since the last `trim`. */
  #unused = 0;

  /** `bytesMax`: of spare buffers. `overwrites`: fills a buffer with garbage when it is given back, so that tests notice if that is too early. */
  constructor(bytesMax: number, overwrites: boolean) {
    this.#bytesMax = bytesMax;
    this.#overwrites = overwrites;
  }

  get spareBytes(): number {
    return this.#bytes;
  }

  lend(): Loan {
    const lent: Buffer[] = [];
    return {
      allocate: (length) => {
        const buffer = this.#take(length);
        lent.push(buffer);
        return buffer.subarray(0, length);
      },
      giveBack: () => {
        for (const buffer of lent.splice(0)) this.#keep(buffer);
      },
    };
  }

  /** Drops the buffers that no read has needed since the last call. */
  trim(): void {
    while (this.#unused > 0) this.#remove(0);
    this.#unused = this.#spare.length;
  }

  #take(length: number): Buffer {
    if (!this.#mayKeep(length)) return Buffer.allocUnsafeSlow(length);
    const at = this.#spare.findLastIndex((spare) => spare.length >= length && spare.length <= wasteMax * length);
    // The reads of a consumer differ a little in length, and the next one should fit too.
    return at < 0 ? Buffer.allocUnsafeSlow(Math.min(length + (length >>> 3), this.#bytesMax)) : this.#remove(at);
  }

  #keep(buffer: Buffer): void {
    if (this.#overwrites) buffer.fill(garbage);
    if (!this.#mayKeep(buffer.length)) return;
    this.#spare.push(buffer);
    this.#bytes += buffer.length;
    while (this.#bytes > this.#bytesMax) this.#remove(0);
  }

  #mayKeep(length: number): boolean {
    return length >= lentBytesMin && length <= this.#bytesMax;
  }

  #remove(at: number): Buffer {
    const buffer = this.#spare.splice(at, 1)[0]!;
    this.#bytes -= buffer.length;
    if (at < this.#unused) this.#unused--;
    return buffer;
  }
}
