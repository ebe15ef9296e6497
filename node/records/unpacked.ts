// The output of a decompressor: grows up to a limit, and repeats what it has. PURE.

const startBytes = 64 * 1024;

export class Unpacked {
  length = 0;
  #buffer: Buffer = Buffer.alloc(0);
  readonly #bytesMax: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.length);
  }

  /** Makes room for this many further bytes. False: that would exceed the limit. */
  reserve(bytes: number): boolean {
    const needed = this.length + bytes;
    if (needed > this.#bytesMax) return false;
    if (needed <= this.#buffer.length) return true;
    const larger = Buffer.allocUnsafe(Math.min(this.#bytesMax, Math.max(needed, 2 * this.#buffer.length, startBytes)));
    this.bytes.copy(larger);
    this.#buffer = larger;
    return true;
  }

  /** Adds source[start, end), for which there must be room. */
  add(source: Buffer, start: number, end: number): void {
    source.copy(this.#buffer, this.length, start, end);
    this.length += end - start;
  }

  /** Adds `size` bytes from `offset` before the end, which may reach into the added ones. There must be room. */
  repeat(offset: number, size: number): void {
    const buffer = this.#buffer;
    const to = this.length;
    if (offset >= size) buffer.copyWithin(to, to - offset, to - offset + size);
    else for (let i = 0; i < size; i++) buffer[to + i] = buffer[to + i - offset]!;
    this.length += size;
  }
}
