// Images: parts of the state at the beginning of a snapshot, written later, piece by piece. PURE.
//
// An image refers to the chunks of a structure instead of copying them. So it costs at most a few steps per chunk; for a fifo with millions of
// messages, a few in all. The structure keeps the image valid: it never changes the part of a chunk that an image holds. (`leases.ts` and
// `returned.ts` copy a shared chunk before writing; `fifo.ts` writes only after existing words or to copies, and its pool takes no chunk back during a snapshot.)

import type { ByteWriter } from './bytes.ts';

/** Structures with up to this many messages are written to the snapshot at once, because to create an image would take longer. */
export const writtenAtOnceMax = 128;

/** Rows of a chunk written at a time, because chunks are large. */
export const rowsPerStep = 1024;

/** Stands for the size of a message in a reference: only the message's queues know it. */
export const unknownBytes = 0xffff_ffff;

export interface Image {
  /** Writes more, at least something, until the writer has `bytesMax` bytes. True if that was all. */
  write(writer: ByteWriter, bytesMax: number): boolean;
}

/** Rows that never change, in a list of their own. */
export class ListImage<Row> implements Image {
  readonly #rows: readonly Row[];
  readonly #writeRow: (writer: ByteWriter, row: Row) => void;
  #at = 0;

  constructor(rows: readonly Row[], writeRow: (writer: ByteWriter, row: Row) => void) {
    this.#rows = rows;
    this.#writeRow = writeRow;
  }

  write(writer: ByteWriter, bytesMax: number): boolean {
    while (this.#at < this.#rows.length && writer.length < bytesMax) this.#writeRow(writer, this.#rows[this.#at++]!);
    return this.#at === this.#rows.length;
  }
}

/** The part of a chunk that an image needs. Numbers in `words` may be relative to `base`. */
export interface Rows {
  readonly words: Uint32Array;
  readonly base: number;
}

/** Writes the rows of a chunk from word `from` to before word `to`. */
export type WriteRows = (writer: ByteWriter, chunk: Rows, from: number, to: number) => void;

/** The rows of some chunks, in order. */
export class ChunkImage implements Image {
  readonly #writeRows: WriteRows;
  readonly #stepWords: number;
  readonly #chunks: Rows[] = [];
  /** Two numbers for each chunk: the first word not written yet, and the end of its words. */
  readonly #bounds: number[] = [];
  #at = 0;

  /** Without `wordsPerRow`, rows have different lengths and chunks are written whole. */
  constructor(writeRows: WriteRows, wordsPerRow = Number.POSITIVE_INFINITY) {
    this.#writeRows = writeRows;
    this.#stepWords = rowsPerStep * wordsPerRow;
  }

  add(chunk: Rows, from: number, to: number): void {
    this.#chunks.push(chunk);
    this.#bounds.push(from, to);
  }

  write(writer: ByteWriter, bytesMax: number): boolean {
    while (this.#at < this.#chunks.length) {
      if (writer.length >= bytesMax) return false;
      const at = this.#at;
      const from = this.#bounds[2 * at]!;
      const end = this.#bounds[2 * at + 1]!;
      const to = Math.min(from + this.#stepWords, end);
      this.#writeRows(writer, this.#chunks[at]!, from, to);
      this.#bounds[2 * at] = to;
      if (to === end) this.#at++;
    }
    return true;
  }
}

/** Gathers small values, which are written to `bytes` at once, with images of large structures between them. */
export class Sections implements Image {
  /** The buffer that all sections of a snapshot share, so that a small queue needs none of its own. Only one section may be open at a time. */
  readonly bytes: ByteWriter;
  readonly #parts: (Uint8Array | Image)[] = [];
  #at = 0;

  constructor(bytes: ByteWriter) {
    this.bytes = bytes;
  }

  add(image: Image): void {
    this.close();
    this.#parts.push(image);
  }

  /** Call this after everything was added. */
  close(): void {
    for (const piece of this.bytes.pieces()) this.#parts.push(piece);
  }

  write(writer: ByteWriter, bytesMax: number): boolean {
    for (; this.#at < this.#parts.length; this.#at++) {
      if (writer.length >= bytesMax) return false;
      const part = this.#parts[this.#at]!;
      if (part instanceof Uint8Array) writer.bytes(part);
      else if (!part.write(writer, bytesMax)) return false;
    }
    return true;
  }
}
