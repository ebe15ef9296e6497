// Bodies in parts: the parts of each pipe that wait for their message, and the parts of each message. PURE.
//
// Invariants:
//   - A pipe has waiting parts of at most one message, or of one fan-out. They begin with a first part, and are dropped when the pipe ends.
//   - A message with parts is stored here as long as it has references: from queues, dead letters and outbox rows.
//   - The entry of each part is counted as live once while the part waits, and once for each of its messages that is stored here.

import type { ByteReader, ByteWriter, Steps } from '../bytes.ts';
import { unknownBytes } from '../images.ts';
import type { LiveCounts } from './live.ts';

/** Maximum of parts of one message: enough for a body of 1 GiB. */
export const partsPerMessageMax = 4096;

/** Where a part is stored. */
export interface PartPlace {
  readonly index: number;
  readonly ordinal: number;
}

interface Pieces {
  readonly places: PartPlace[];
  bytes: number;
}

interface Whole {
  readonly ordinal: number;
  readonly places: readonly PartPlace[];
  references: number;
}

const none: readonly PartPlace[] = [];

export class Parts {
  readonly #live: LiveCounts;
  /** Waiting parts, by node. */
  readonly #waiting = new Map<number, Pieces>();
  /** Messages with parts, by entry, because few entries have any. */
  readonly #wholes = new Map<number, Whole[]>();

  constructor(live: LiveCounts) {
    this.#live = live;
  }

  /** True if there are no parts, so that changes of messages need not look here. A plain field, because it is read for every message. */
  isEmpty = true;

  /** A part arrived in the pipe of `node`. If its first part is missing, or if there are too many, it is ignored: the message will be refused. */
  add(node: number, first: boolean, index: number, ordinal: number, bytes: number): void {
    if (first) this.drop(node);
    let pieces = this.#waiting.get(node);
    if (pieces === undefined) {
      if (!first) return;
      this.#waiting.set(node, (pieces = { places: [], bytes: 0 }));
    }
    if (pieces.places.length === partsPerMessageMax) {
      this.drop(node);
      return;
    }
    pieces.places.push({ index, ordinal });
    pieces.bytes += bytes;
    this.#live.add(index);
  }

  areWaiting(node: number): boolean {
    return this.#waiting.has(node);
  }

  /** Drops the waiting parts in the pipe of `node`. */
  drop(node: number): void {
    const pieces = this.#waiting.get(node);
    if (pieces === undefined) return;
    this.#waiting.delete(node);
    this.#free(pieces.places);
  }

  /**
   * Joins the waiting parts in the pipe of `node` to the message (index, ordinal), with one reference for the caller. Returns their bytes; -1 if no
   * parts are waiting.
   */
  join(node: number, index: number, ordinal: number): number {
    const pieces = this.#waiting.get(node);
    if (pieces === undefined) return -1;
    this.#waiting.delete(node);
    this.#put(index, { ordinal, places: pieces.places, references: 1 });
    return pieces.bytes;
  }

  /** Whether exactly so many parts and bytes wait in the pipe of `node`. */
  areExactly(node: number, count: number, bytes: number): boolean {
    const pieces = this.#waiting.get(node);
    return pieces?.places.length === count && pieces.bytes === bytes;
  }

  /** As `join`, for the waiting parts [first, first + count). They go on waiting, so other messages can begin with them too. */
  share(node: number, first: number, count: number, index: number, ordinal: number): void {
    const places = this.#waiting.get(node)!.places.slice(first, first + count);
    for (const place of places) this.#live.add(place.index);
    this.#put(index, { ordinal, places, references: 1 });
  }

  /** Adds a reference to the message. */
  retain(index: number, ordinal: number): void {
    const whole = this.#find(index, ordinal);
    if (whole !== undefined) whole.references++;
  }

  /** Removes a reference to the message. */
  release(index: number, ordinal: number): void {
    const whole = this.#find(index, ordinal);
    if (whole === undefined || --whole.references > 0) return;
    this.#free(whole.places);
    const wholes = this.#wholes.get(index)!;
    if (wholes.length === 1) this.#wholes.delete(index);
    else wholes.splice(wholes.indexOf(whole), 1);
    this.isEmpty = this.#wholes.size === 0;
  }

  /** The earlier parts of a message, in order; empty for a message without parts. */
  of(index: number, ordinal: number): readonly PartPlace[] {
    return this.#find(index, ordinal)?.places ?? none;
  }

  /** Number of references to a message with parts; 0 if it has none. */
  references(index: number, ordinal: number): number {
    return this.#find(index, ordinal)?.references ?? 0;
  }

  /** All messages with parts. */
  *messages(): Generator<PartPlace> {
    for (const [index, wholes] of this.#wholes) for (const { ordinal } of wholes) yield { index, ordinal };
  }

  serialise(writer: ByteWriter): void {
    writer.u32(this.#waiting.size);
    for (const [node, { places, bytes }] of [...this.#waiting].sort(([a], [b]) => a - b)) {
      writer.u32(node);
      writer.u64(bytes);
      serialisePlaces(writer, places);
    }
    writer.u32(this.#wholes.size);
    for (const [index, wholes] of [...this.#wholes].sort(([a], [b]) => a - b)) {
      writer.u64(index);
      writer.u32(wholes.length);
      for (const { ordinal, references, places } of [...wholes].sort((a, b) => a.ordinal - b.ordinal)) {
        writer.u32(ordinal);
        writer.u32(references);
        serialisePlaces(writer, places);
      }
    }
  }

  /** Writes the place of each part, as often as it counts as live. */
  writeReferences(writer: ByteWriter): void {
    for (const { places } of this.#waiting.values())
      for (const { index, ordinal } of places) writer.reference(index, ordinal, unknownBytes);
    for (const wholes of this.#wholes.values())
      for (const { places } of wholes)
        for (const { index, ordinal } of places) writer.reference(index, ordinal, unknownBytes);
  }

  /** Restores into an empty object, and counts the parts as live. */
  *restore(reader: ByteReader): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      const [node, bytes] = [reader.u32(), reader.u64()];
      this.#waiting.set(node, { bytes, places: this.#restorePlaces(reader) });
    }
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      const index = reader.u64();
      for (let wholes = reader.u32(); wholes > 0; wholes--) {
        const [ordinal, references] = [reader.u32(), reader.u32()];
        this.#put(index, { ordinal, references, places: this.#restorePlaces(reader) });
      }
    }
  }

  #restorePlaces(reader: ByteReader): PartPlace[] {
    const places: PartPlace[] = [];
    for (let count = reader.u32(); count > 0; count--) {
      const index = reader.u64();
      places.push({ index, ordinal: reader.u32() });
      this.#live.add(index);
    }
    return places;
  }

  #find(index: number, ordinal: number): Whole | undefined {
    return this.#wholes.get(index)?.find((whole) => whole.ordinal === ordinal);
  }

  #put(index: number, whole: Whole): void {
    const wholes = this.#wholes.get(index);
    if (wholes === undefined) this.#wholes.set(index, [whole]);
    else wholes.push(whole);
    this.isEmpty = false;
  }

  #free(places: readonly PartPlace[]): void {
    for (const { index } of places) this.#live.remove(index);
  }
}

function serialisePlaces(writer: ByteWriter, places: readonly PartPlace[]): void {
  writer.u32(places.length);
  for (const { index, ordinal } of places) {
    writer.u64(index);
    writer.u32(ordinal);
  }
}
