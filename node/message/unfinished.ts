// The first bytes of a packet or frame whose rest has not arrived. PURE.
//
// State owned: a copy of these bytes. It grows with what has arrived, and not with the length that the client has announced.

const empty: Buffer = Buffer.alloc(0);

export class Unfinished {
  bytes = 0;
  #buffer = empty;

  /** `bytesMax`: the whole will not be larger. */
  add(piece: Buffer, bytesMax: number): void {
    const bytes = this.bytes + piece.length;
    if (bytes > this.#buffer.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(bytes, Math.min(bytesMax, 2 * bytes)));
      this.#buffer.copy(grown, 0, 0, this.bytes);
      this.#buffer = grown;
    }
    piece.copy(this.#buffer, this.bytes);
    this.bytes = bytes;
  }

  /** Returns all bytes, which never change, and begins anew. */
  take(): Buffer {
    const all = this.#buffer.subarray(0, this.bytes);
    this.#buffer = empty;
    this.bytes = 0;
    return all;
  }
}
