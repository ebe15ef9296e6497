// Writes an answer, with its length before it. Records are passed on as they are, not copied. `reader.ts` tells what a flexible version is. PURE.

import { unsignedBytes, writeUnsigned } from '../../../message/kafka-batch/varints.ts';

const startBytes = 512;

export class MessageWriter {
  readonly version: number;
  readonly isFlexible: boolean;
  /** The first buffer begins with the length. */
  readonly #first: Buffer = Buffer.allocUnsafe(startBytes);
  #buffer = this.#first;
  #start = 0;
  #end = 4;
  readonly #pieces: Buffer[] = [];
  #bytes = 0;

  constructor(version: number, isFlexible: boolean) {
    this.version = version;
    this.isFlexible = isFlexible;
  }

  int8(value: number): void {
    const at = this.#room(1);
    this.#buffer.writeInt8(value, at);
  }
  int16(value: number): void {
    const at = this.#room(2);
    this.#buffer.writeInt16BE(value, at);
  }
  int32(value: number): void {
    const at = this.#room(4);
    this.#buffer.writeInt32BE(value, at);
  }
  int64(value: bigint): void {
    const at = this.#room(8);
    this.#buffer.writeBigInt64BE(value, at);
  }

  /** The number of elements that follow, or the bytes of a text or of records; −1 for null. */
  length(value: number, hasShortLength = false): void {
    if (this.isFlexible) this.#varint(value + 1);
    else if (hasShortLength) this.int16(value);
    else this.int32(value);
  }

  bytes(value: Uint8Array): void {
    const at = this.#room(value.length);
    this.#buffer.set(value, at);
  }

  /** `bytes`: of the text in UTF-8. */
  text(value: string, bytes: number): void {
    this.length(bytes, true);
    const at = this.#room(bytes);
    this.#buffer.write(value, at, bytes);
  }

  /** Adds a piece without copying it: it must not change until the answer is sent. */
  piece(value: Buffer): void {
    this.#close();
    this.#pieces.push(value);
    this.#bytes += value.length;
  }

  /** No tagged field. */
  tags(): void {
    if (this.isFlexible) this.#varint(0);
  }

  /** Tagged fields of a flexible version, by ascending tags. */
  tagged(fields: readonly (readonly [tag: number, write: (writer: MessageWriter) => void])[]): void {
    this.#varint(fields.length);
    for (const [tag, write] of fields) {
      const inner = new MessageWriter(this.version, true);
      write(inner);
      const bytes = Buffer.concat(inner.finish()).subarray(4);
      this.#varint(tag);
      this.#varint(bytes.length);
      this.bytes(bytes);
    }
  }

  /** Returns the whole answer. Nothing may be written afterwards. */
  finish(): Buffer[] {
    this.#close();
    this.#first.writeUInt32BE(this.#bytes - 4, 0);
    return this.#pieces;
  }

  #varint(value: number): void {
    const at = this.#room(unsignedBytes(value));
    writeUnsigned(this.#buffer, value, at);
  }

  #close(): void {
    if (this.#end === this.#start) return;
    this.#pieces.push(this.#buffer.subarray(this.#start, this.#end));
    this.#bytes += this.#end - this.#start;
    this.#start = this.#end;
  }

  /** Call this before reading the buffer, because it may replace it. */
  #room(bytes: number): number {
    if (this.#end + bytes > this.#buffer.length) {
      this.#close();
      this.#buffer = Buffer.allocUnsafe(Math.max(2 * this.#buffer.length, bytes));
      this.#start = this.#end = 0;
    }
    const at = this.#end;
    this.#end += bytes;
    return at;
  }
}
