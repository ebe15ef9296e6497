// Cuts the client's bytes into requests: u32 length, then the request. PURE.
//
// State owned: the bytes of a request that has not arrived whole.

export class Frames {
  /** The largest request that the client may send now. */
  bytesMax: number;
  #chunks: Buffer[] = [];
  #bytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Bytes that have arrived and were not returned yet. */
  get bytes(): number {
    return this.#bytes;
  }

  add(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
  }

  /** The next whole request, whose bytes never change. Null: it has not arrived. `too large`: it exceeds `bytesMax`. */
  next(): Buffer | 'too large' | null {
    if (this.#bytes < lengthBytes) return null;
    if (this.#chunks[0]!.length < lengthBytes) this.#join();
    const length = this.#chunks[0]!.readUInt32BE(0);
    if (length > this.bytesMax) return 'too large';
    if (this.#bytes < lengthBytes + length) return null;
    this.#join();
    const all = this.#chunks[0]!;
    const end = lengthBytes + length;
    this.#bytes -= end;
    this.#chunks = this.#bytes === 0 ? [] : [all.subarray(end)];
    return all.subarray(lengthBytes, end);
  }

  clear(): void {
    this.#chunks = [];
    this.#bytes = 0;
  }

  #join(): void {
    if (this.#chunks.length > 1) this.#chunks = [Buffer.concat(this.#chunks)];
  }
}
const lengthBytes = 4;
