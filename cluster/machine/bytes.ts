// Reads and writes numbers: at given places of batches, and from the beginning to the end of snapshots. Also folds state hashes. PURE.
//
// Numbers are little-endian. A reader throws if the bytes end too early. Snapshots were checked before, so that means damage or another version, and
// the caller must not continue with half a state.

// Reads a u16 by index, because that takes a quarter of the time of Buffer's methods (measured). The bytes must exist.
export const readU16 = (source: Buffer, at: number): number => source[at]! | (source[at + 1]! << 8);
export const readU32 = (source: Buffer, at: number): number =>
  (source[at]! | (source[at + 1]! << 8) | (source[at + 2]! << 16) | (source[at + 3]! << 24)) >>> 0;
/** A value over 2^53 - 1 loses precision; `checkBatch` refuses batches with one. */
export const readU64 = (source: Buffer, at: number): number =>
  readU32(source, at) + readU32(source, at + 4) * 0x1_0000_0000;

/** Writes a number in [0, 2^53) as a u64. */
export function writeU64(target: Buffer, value: number, offset: number): void {
  target.writeUInt32LE(value >>> 0, offset);
  target.writeUInt32LE(Math.floor(value / 0x1_0000_0000), offset + 4);
}

/** Returns a view for many reads or writes of one buffer: each takes a tenth of the time of Buffer's methods (measured). */
export const dataViewOf = (bytes: Buffer): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Folds one number into a 32-bit hash. The number's low 32 bits and its multiples of 2^32 both count. */
export function foldHash(hash: number, value: number): number {
  let h = Math.imul(hash ^ (value | 0), 0x9e3779b1);
  h = Math.imul(h ^ (h >>> 15) ^ Math.floor(value / 0x1_0000_0000), 0x85ebca6b);
  return (h ^ (h >>> 13)) >>> 0;
}

/** Work that is done in steps. The caller continues it, in the same turn or in a later one. */
export type Steps<T = void> = Generator<void, T, void>;

const pieceBytes = 64 * 1024;

/** Gathers written bytes in pieces, so that growing copies nothing. (A `DataView`, because it is ten times as fast as Buffer's methods.) */
export class ByteWriter {
  #pieces: Buffer[] = [];
  /** Number of bytes in `#pieces`. */
  #inPieces = 0;
  #bytes: Buffer;
  #view: DataView;
  /** Start of the bytes that `pieces` has not returned yet. */
  #start = 0;
  #end = 0;

  constructor(startBytes = 1024) {
    this.#bytes = Buffer.allocUnsafeSlow(startBytes);
    this.#view = dataViewOf(this.#bytes);
  }

  u8(value: number): void {
    const at = this.#take(1);
    this.#view.setUint8(at, value);
  }

  u32(value: number): void {
    const at = this.#take(4);
    this.#view.setUint32(at, value, true);
  }

  i32(value: number): void {
    const at = this.#take(4);
    this.#view.setInt32(at, value, true);
  }

  /** A number in [0, 2^53). */
  u64(value: number): void {
    const at = this.#take(8);
    this.#view.setUint32(at, value, true);
    this.#view.setUint32(at + 4, Math.floor(value / 0x1_0000_0000), true);
  }

  text(value: string): void {
    // A UTF-16 unit takes three bytes at most; unused room is returned.
    const lengthMax = value.length * 3;
    const at = this.#take(4 + lengthMax);
    const length = this.#bytes.write(value, at + 4, 'utf8');
    this.#view.setUint32(at, length, true);
    this.#end -= lengthMax - length;
  }

  bytes(value: Uint8Array): void {
    const at = this.#take(value.length);
    this.#bytes.set(value, at);
  }

  /** A message, 12 bytes: index (low 32 bits), ordinal (16 bits), index (high 16 bits), bytes (32 bits). */
  reference(index: number, ordinal: number, bytes: number): void {
    const at = this.#take(12);
    this.#view.setUint32(at, index, true);
    this.#view.setUint32(at + 4, (Math.floor(index / 0x1_0000_0000) << 16) | ordinal, true);
    this.#view.setUint32(at + 8, bytes, true);
  }

  /** Bytes written since `pieces` was last called. */
  get length(): number {
    return this.#inPieces + this.#end - this.#start;
  }

  /** Returns everything written since the last call, in order. Writing may continue: returned bytes never change. */
  pieces(): Buffer[] {
    const pieces = this.#pieces;
    if (this.#end > this.#start) pieces.push(this.#bytes.subarray(this.#start, this.#end));
    this.#pieces = [];
    this.#inPieces = 0;
    this.#start = this.#end;
    return pieces;
  }

  /** Call this before reading the view, because it may replace the view. */
  #take(length: number): number {
    if (this.#end + length > this.#bytes.length) this.#turn(length);
    const at = this.#end;
    this.#end = at + length;
    return at;
  }

  #turn(length: number): void {
    if (this.#end > this.#start) this.#pieces.push(this.#bytes.subarray(this.#start, this.#end));
    this.#inPieces += this.#end - this.#start;
    this.#bytes = Buffer.allocUnsafeSlow(Math.max(pieceBytes, length));
    this.#view = dataViewOf(this.#bytes);
    this.#start = 0;
    this.#end = 0;
  }
}

/** Bytes that must be available before a step begins, unless fewer are left. Nothing read at once is larger, except after `until`: a list without a small bound checks `isTired`. */
const reserveBytes = 2 * 1024 * 1024;

export class ByteReader {
  #bytes: Buffer;
  #view: DataView;
  #at = 0;
  /** Bytes that follow `#bytes`. */
  readonly #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #hasAll: boolean;
  /** Number of bytes that `until` waits for. */
  #wanted = 0;
  /** Bytes read per step. */
  readonly #stepBytes: number;
  /** Bytes left to read in the present step. */
  #stepLeft: number;
  /** The last message read by `reference`. */
  index = 0;
  ordinal = 0;
  bytes = 0;

  /** `bytes`: everything, to be read at once; or null if bytes arrive by `add` and are read in steps of about `stepBytes`. */
  constructor(bytes: Buffer | null, stepBytes = Number.POSITIVE_INFINITY) {
    this.#bytes = bytes ?? Buffer.alloc(0);
    this.#view = dataViewOf(this.#bytes);
    this.#hasAll = bytes !== null;
    this.#stepBytes = stepBytes;
    this.#stepLeft = stepBytes;
  }

  /** Adds bytes, which must never change. */
  add(bytes: Buffer, isLast: boolean): void {
    if (this.#hasAll) throw new Error('bytes after the last ones');
    this.#hasAll = isLast;
    if (bytes.length === 0) return;
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
  }

  get #buffered(): number {
    return this.#bytes.length - this.#at + this.#waitingBytes;
  }

  get atEnd(): boolean {
    return this.#hasAll && this.#buffered === 0;
  }

  /** True if there are enough bytes for a step. */
  get isReady(): boolean {
    return this.#hasAll || this.#buffered >= this.#wanted + reserveBytes;
  }

  /** Allows another step as many bytes as the first one. */
  rest(): void {
    this.#stepLeft = this.#stepBytes;
  }

  /** True if this step has read enough and should end. Check it after each of many reads. */
  get isTired(): boolean {
    return this.#stepLeft <= 0;
  }

  /** Waits until this many bytes can be read at once. */
  *until(bytes: number): Steps {
    this.#wanted = bytes;
    while (!this.isReady) yield;
    this.#wanted = 0;
  }

  /** Waits for the end. Throws if there are more bytes. */
  *end(): Steps {
    yield;
    if (!this.atEnd) throw new Error('the snapshot is damaged: it is longer than expected');
  }

  u8(): number {
    const at = this.#step(1);
    return this.#view.getUint8(at);
  }

  u32(): number {
    const at = this.#step(4);
    return this.#view.getUint32(at, true);
  }

  i32(): number {
    const at = this.#step(4);
    return this.#view.getInt32(at, true);
  }

  u64(): number {
    const at = this.#step(8);
    return this.#view.getUint32(at, true) + this.#view.getUint32(at + 4, true) * 0x1_0000_0000;
  }

  text(): string {
    return this.take(this.u32()).toString('utf8');
  }

  /** Reads a text that a client can make longer than the reserve. */
  *longText(): Steps<string> {
    const length = this.u32();
    yield* this.until(length);
    return this.take(length).toString('utf8');
  }

  /** Reads the length of a list, and waits until all its items can be read at once. */
  *count(itemBytes: number): Steps<number> {
    const count = this.u32();
    yield* this.until(count * itemBytes);
    return count;
  }

  /** The next `length` bytes, as a view. */
  take(length: number): Buffer {
    const at = this.#step(length);
    return this.#bytes.subarray(at, at + length);
  }

  /** Reads a message into `index`, `ordinal` and `bytes`. */
  reference(): void {
    const at = this.#step(12);
    const high = this.#view.getUint32(at + 4, true);
    this.index = this.#view.getUint32(at, true) + (high >>> 16) * 0x1_0000_0000;
    this.ordinal = high & 0xffff;
    this.bytes = this.#view.getUint32(at + 8, true);
  }

  /** Call this before reading the view, because it may replace the view. */
  #step(length: number): number {
    if (this.#at + length > this.#bytes.length) this.#gather(length);
    const at = this.#at;
    this.#at = at + length;
    this.#stepLeft -= length;
    return at;
  }

  /** Joins the remaining bytes and the following ones in one buffer, so that `length` of them can be read. */
  #gather(length: number): void {
    if (length > this.#buffered) throw new Error('snapshot ends too early');
    const parts = [this.#bytes.subarray(this.#at)];
    let gathered = parts[0]!.length;
    let count = 0;
    while (gathered < length) {
      const part = this.#waiting[count++]!;
      parts.push(part);
      gathered += part.length;
    }
    this.#waiting.splice(0, count);
    this.#waitingBytes -= gathered - parts[0]!.length;
    this.#bytes = parts[0]!.length === 0 && count === 1 ? parts[1]! : Buffer.concat(parts, gathered);
    this.#view = dataViewOf(this.#bytes);
    this.#at = 0;
  }
}
