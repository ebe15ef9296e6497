// Gathers a connection's outgoing bytes in buffers, which the socket gets once per turn.
//
// PURE. State: the buffers filled since the last `take`, and counts of their bytes. A full buffer is set aside, never copied into a larger one. Bytes
// that `take` returned belong to the socket and are not changed.

import type { Output } from './protocol.ts';

const empty: Buffer = Buffer.alloc(0);
const bufferBytesMin = 512;
const bufferBytesMax = 64 * 1024;

export class OutputBuffer implements Output {
  bytes = 0;
  deliveryBytes = 0;
  room = Number.POSITIVE_INFINITY;
  /** Where the last `reserve` has made room. */
  buffer: Buffer = empty;
  readonly #wake: () => void;
  #full: Buffer[] = [];
  /** Written and not taken: buffer[#start, #end). */
  #start = 0;
  #end = 0;
  #nextBufferBytes = bufferBytesMin;

  /** `wake` is called at the first write after a `take`, and again when the room is used up. */
  constructor(wake: () => void) {
    this.#wake = wake;
  }

  get hasRoom(): boolean {
    return this.bytes < this.room;
  }

  take(): Buffer[] {
    const buffers = this.#full;
    if (this.#end > this.#start) buffers.push(this.buffer.subarray(this.#start, this.#end));
    // Assumes that the next turn writes as much as this one: continues in the same buffer if that fits.
    this.#nextBufferBytes = Math.min(bufferBytesMax, Math.max(bufferBytesMin, nextPowerOfTwo(4 * this.bytes)));
    this.#start = this.#end;
    if (this.buffer.length - this.#end < this.bytes) this.release();
    this.#full = [];
    this.bytes = 0;
    this.deliveryBytes = 0;
    return buffers;
  }

  release(): void {
    if (this.#end > this.#start) return;
    this.buffer = empty;
    this.#start = this.#end = 0;
  }

  /** Reserves `length` contiguous bytes and counts them as written. Returns their offset in `buffer`, which may be a new one. */
  reserve(length: number): number {
    this.#count(length);
    const at = this.#end;
    if (at + length <= this.buffer.length) {
      this.#end = at + length;
      return at;
    }
    if (at > this.#start) this.#full.push(this.buffer.subarray(this.#start, at));
    this.buffer = Buffer.allocUnsafeSlow(Math.max(length, this.#nextBufferBytes));
    this.#nextBufferBytes = Math.min(bufferBytesMax, 2 * this.#nextBufferBytes);
    this.#start = 0;
    this.#end = length;
    return 0;
  }

  /** Adds bytes without a copy. They must never change. */
  refer(piece: Buffer): void {
    this.#count(piece.length);
    if (this.#end > this.#start) this.#full.push(this.buffer.subarray(this.#start, this.#end));
    this.#full.push(piece);
    this.#start = this.#end;
  }

  #count(length: number): void {
    const before = this.bytes;
    if (before === 0) this.#wake();
    this.bytes = before + length;
    if (this.bytes >= this.room && before < this.room) this.#wake();
  }
}

function nextPowerOfTwo(value: number): number {
  return value <= 1 ? 1 : 2 ** (32 - Math.clz32(value - 1));
}
