// Bodies in parts: the parts of each pipe that wait for their record, and the parts of the records in the open range. PURE.
//
// Invariant: a pipe has waiting parts of at most one record. They begin with a first part, and are dropped when the pipe ends or they get too many.

import { crc32 } from '../../checksums/sums.ts';
import type { ByteReader, ByteWriter } from '../bytes.ts';
import type { PartPlace } from '../messages/parts.ts';
import type { Piece } from './extents.ts';

/** The parts of one body before its last. */
export interface BodyStart {
  readonly places: readonly PartPlace[];
  readonly bytes: number;
  /** CRC-32 of all of them. */
  readonly sum: number;
  /** Where their bytes are; null: that is not known. Not part of the state. */
  readonly pieces: readonly Piece[] | null;
}

export class RecordParts {
  readonly #bytesMax: number;
  readonly #waiting = new Map<number, BodyStart>();
  /** By the entry of their record, then by its ordinal. */
  #joined = new Map<number, Map<number, BodyStart>>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Index of the first entry with a waiting part; infinite: none waits. */
  get waitingFrom(): number {
    let from = Number.POSITIVE_INFINITY;
    for (const { places } of this.#waiting.values()) from = Math.min(from, places[0]!.index);
    return from;
  }

  /** `at`: of the content in the payload of its entry. */
  add(node: number, isFirst: boolean, place: PartPlace, content: Buffer, at: number): void {
    const before = isFirst ? { places: [], bytes: 0, sum: 0, pieces: [] } : this.#waiting.get(node);
    if (before === undefined) return;
    const bytes = before.bytes + content.length;
    if (bytes > this.#bytesMax) return this.drop(node);
    const pieces = before.pieces && [...before.pieces, { entry: place.index, at, length: content.length }];
    this.#waiting.set(node, { places: [...before.places, place], bytes, sum: crc32(content, before.sum), pieces });
  }

  drop(node: number): void {
    this.#waiting.delete(node);
  }

  /** Takes the waiting parts of a pipe; undefined: there are none. */
  take(node: number): BodyStart | undefined {
    const start = this.#waiting.get(node);
    this.#waiting.delete(node);
    return start;
  }

  /** A stream has the record at this place, whose body begins like this. */
  join(index: number, ordinal: number, start: BodyStart): void {
    let joined = this.#joined.get(index);
    if (joined === undefined) this.#joined.set(index, (joined = new Map()));
    joined.set(ordinal, start);
  }

  get joined(): JoinedParts {
    return this.#joined;
  }

  /** The range is closed: returns the parts of its records, and keeps only those that wait. */
  close(): JoinedParts {
    const joined = this.#joined;
    this.#joined = new Map();
    return joined;
  }

  serialise(writer: ByteWriter): void {
    writer.u32(this.#waiting.size);
    for (const [node, start] of [...this.#waiting].sort(([a], [b]) => a - b)) {
      writer.u32(node);
      serialiseStart(writer, start);
    }
    writer.u32(this.#joined.size);
    for (const [index, joined] of this.#joined) {
      writer.u64(index);
      writer.u32(joined.size);
      for (const [ordinal, start] of joined) {
        writer.u32(ordinal);
        serialiseStart(writer, start);
      }
    }
  }

  restore(reader: ByteReader): void {
    for (let count = reader.u32(); count > 0; count--) {
      const node = reader.u32();
      this.#waiting.set(node, restoreStart(reader));
    }
    for (let count = reader.u32(); count > 0; count--) {
      const index = reader.u64();
      for (let joined = reader.u32(); joined > 0; joined--) {
        const ordinal = reader.u32();
        this.join(index, ordinal, restoreStart(reader));
      }
    }
  }
}

export type JoinedParts = ReadonlyMap<number, ReadonlyMap<number, BodyStart>>;

function serialiseStart(writer: ByteWriter, { places, bytes, sum }: BodyStart): void {
  writer.u32(bytes);
  writer.u32(sum);
  writer.u32(places.length);
  for (const { index, ordinal } of places) {
    writer.u64(index);
    writer.u32(ordinal);
  }
}

function restoreStart(reader: ByteReader): BodyStart {
  const [bytes, sum] = [reader.u32(), reader.u32()];
  const places = Array.from({ length: reader.u32() }, () => ({ index: reader.u64(), ordinal: reader.u32() }));
  return { places, bytes, sum, pieces: null };
}
