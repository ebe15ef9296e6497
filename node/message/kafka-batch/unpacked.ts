// The output of a decompressor: grows up to a limit, and repeats what it has. PURE.

const startBytes = 64 * 1024;
/** Fewer bytes are copied faster by a loop than by a call. */
const loopBytesMax = 48;

export class Unpacked {
  readonly bytesMax: number;
  length = 0;
  /** The decompressor has stopped at a limit, and not at damage. */
  isFull = false;
  #buffer: Buffer = Buffer.alloc(0);

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.length);
  }

  /** Makes room for this many further bytes. False: that would exceed the limit. */
  reserve(bytes: number): boolean {
    const needed = this.length + bytes;
    this.isFull = needed > this.bytesMax;
    if (this.isFull) return false;
    if (needed <= this.#buffer.length) return true;
    const larger = Buffer.allocUnsafe(Math.min(this.bytesMax, Math.max(needed, 2 * this.#buffer.length, startBytes)));
    this.bytes.copy(larger);
    this.#buffer = larger;
    return true;
  }

  /** Adds source[start, end), for which there must be room. */
  add(source: Uint8Array, start: number, end: number): void {
    const buffer = this.#buffer;
    if (end - start > loopBytesMax)
      buffer.set(new Uint8Array(source.buffer, source.byteOffset + start, end - start), this.length);
    else for (let from = start, to = this.length; from < end;) buffer[to++] = source[from++]!;
    this.length += end - start;
  }

  /** Adds `size` bytes from `offset` before the end, which may reach into the added ones. There must be room. */
  repeat(offset: number, size: number): void {
    const buffer = this.#buffer;
    const from = this.length - offset;
    const end = this.length + size;
    if (size <= loopBytesMax) for (let to = this.length; to < end; to++) buffer[to] = buffer[to - offset]!;
    // Each copy doubles what the next one can take.
    else
      for (let to = this.length; to < end; to += to - from) buffer.copyWithin(to, from, Math.min(to, from + end - to));
    this.length = end;
  }
}
