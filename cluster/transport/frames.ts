// Frames: the data of a lane after the handshake.
//
//   u32 length of the body | u8 kind | body        (little-endian)
//
// `FrameWriter` gathers the frames of one turn in few buffers; `FrameReader` splits a stream of chunks into frames.
// Invariants: bytes that were taken never change until `recycle`; the memory of a returned body is never reused, and never keeps a chunk alive that
// is more than twice the body's size.

export const frameHeaderBytes = 5;

/** Pieces up to this size are copied together: one more element in a gathered write costs more than the copy. */
const copiedBytesMax = 2 * 1024;
const slabBytes = 64 * 1024;
/** Bodies up to this size are copied out of their chunk into a slab. */
const carvedBytesMax = 8 * 1024;

export class FrameWriter {
  #slab = Buffer.allocUnsafeSlow(slabBytes);
  /** The bytes slab[#runStart, #runEnd) are not in `#buffers` yet. */
  #runStart = 0;
  #runEnd = 0;
  #buffers: Uint8Array[] = [];
  #bytes = 0;

  /** Bytes gathered and not taken, including headers. */
  get bytes(): number {
    return this.#bytes;
  }

  /** `bodyBytes` is the sum of the pieces. Large pieces are not copied, so they must not change until they are sent. */
  add(kind: number, pieces: readonly Uint8Array[], bodyBytes: number): void {
    this.#makeRoom(frameHeaderBytes);
    const end = this.#runEnd;
    this.#slab.writeUInt32LE(bodyBytes, end);
    this.#slab[end + 4] = kind;
    this.#runEnd = end + frameHeaderBytes;
    for (let i = 0; i < pieces.length; i++) {
      const piece = pieces[i]!;
      if (piece.length <= copiedBytesMax) {
        this.#makeRoom(piece.length);
        this.#slab.set(piece, this.#runEnd);
        this.#runEnd += piece.length;
      } else {
        this.#endRun();
        this.#buffers.push(piece);
      }
    }
    this.#bytes += frameHeaderBytes + bodyBytes;
  }

  /** Returns everything gathered, in order, and empties the writer. */
  take(): readonly Uint8Array[] {
    this.#endRun();
    const buffers = this.#buffers;
    this.#buffers = [];
    this.#bytes = 0;
    return buffers;
  }

  /** Reuses the writer's memory. The caller must know that everything taken so far was sent. */
  recycle(): void {
    if (this.#bytes > 0) return;
    this.#runStart = 0;
    this.#runEnd = 0;
  }

  #endRun(): void {
    if (this.#runStart === this.#runEnd) return;
    this.#buffers.push(this.#slab.subarray(this.#runStart, this.#runEnd));
    this.#runStart = this.#runEnd;
  }

  #makeRoom(bytes: number): void {
    if (this.#runEnd + bytes <= slabBytes) return;
    this.#endRun();
    this.#slab = Buffer.allocUnsafeSlow(slabBytes);
    this.#runStart = 0;
    this.#runEnd = 0;
  }
}

export class FrameReader {
  readonly #bodyBytesMax: number;
  readonly #onFrame: (kind: number, body: Buffer) => void;
  /** The beginning of a header that the next chunk continues. */
  readonly #header = Buffer.alloc(frameHeaderBytes);
  #headerBytes = 0;
  /** The body of a frame that began in an earlier chunk; null: none. */
  #body: Buffer | null = null;
  /** The kind of the frame that `#body` belongs to. */
  #kind = 0;
  /** Bytes of `#body` received so far. */
  #filled = 0;
  #slab = Buffer.alloc(0);
  #slabEnd = 0;
  #stopped = false;

  constructor(bodyBytesMax: number, onFrame: (kind: number, body: Buffer) => void) {
    this.#bodyBytesMax = bodyBytesMax;
    this.#onFrame = onFrame;
  }

  /** Returns no further frames, not even those of the present chunk. */
  stop(): void {
    this.#stopped = true;
    this.#body = null;
  }

  /** Passes on every frame that the chunk completes. False if the sender broke the rules: then no later byte can be interpreted. */
  read(chunk: Buffer): boolean {
    let at = 0;
    while (at < chunk.length && !this.#stopped) {
      if (this.#body !== null) {
        at = this.#fill(this.#body, chunk, at);
        continue;
      }
      let header = chunk;
      let start = at;
      if (this.#headerBytes > 0 || chunk.length - at < frameHeaderBytes) {
        const copied = chunk.copy(this.#header, this.#headerBytes, at);
        this.#headerBytes += copied;
        at += copied;
        if (this.#headerBytes < frameHeaderBytes) break;
        this.#headerBytes = 0;
        header = this.#header;
        start = 0;
      } else {
        at += frameHeaderBytes;
      }
      const length = header.readUInt32LE(start);
      if (length > this.#bodyBytesMax) return false;
      at = this.#begin(header[start + 4]!, length, chunk, at);
    }
    return true;
  }

  /** Passes on the body at `at` if the chunk holds all of it, otherwise stores the first part. Returns where to continue. */
  #begin(kind: number, length: number, chunk: Buffer, at: number): number {
    const end = at + length;
    if (end > chunk.length) {
      this.#kind = kind;
      this.#filled = 0;
      this.#body = Buffer.allocUnsafeSlow(length);
      return this.#fill(this.#body, chunk, at);
    }
    const isCopied = length <= carvedBytesMax || length * 2 <= chunk.length;
    this.#onFrame(kind, isCopied ? this.#copyOut(chunk, at, end) : chunk.subarray(at, end));
    return end;
  }

  #fill(body: Buffer, chunk: Buffer, at: number): number {
    const copied = chunk.copy(body, this.#filled, at);
    this.#filled += copied;
    if (this.#filled === body.length) {
      this.#body = null;
      this.#onFrame(this.#kind, body);
    }
    return at + copied;
  }

  /** Small bodies are copied into one slab, so that a body that outlives the turn costs one buffer object and no memory block of its own. */
  #copyOut(chunk: Buffer, start: number, end: number): Buffer {
    const length = end - start;
    if (length > carvedBytesMax) {
      // `Buffer.from` would share a pool with other traffic.
      const own = Buffer.allocUnsafeSlow(length);
      chunk.copy(own, 0, start, end);
      return own;
    }
    if (this.#slabEnd + length > this.#slab.length) {
      this.#slab = Buffer.allocUnsafeSlow(slabBytes);
      this.#slabEnd = 0;
    }
    const body = this.#slab.subarray(this.#slabEnd, this.#slabEnd + length);
    chunk.copy(body, 0, start, end);
    this.#slabEnd += length;
    return body;
  }
}
