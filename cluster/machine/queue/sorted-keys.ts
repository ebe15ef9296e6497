// A set of texts in ascending order, in short arrays, so that a change moves few of them. PURE.

import { countWhile } from '../bisection.ts';

/** A longer array is split in halves. */
const chunkLengthMax = 512;

export class SortedKeys {
  /** No chunk is empty. */
  readonly #chunks: string[][] = [];

  /** The key must not be in the set. */
  add(key: string): void {
    const at = Math.min(this.#chunkFor(key), this.#chunks.length - 1);
    const chunk = this.#chunks[at];
    if (chunk === undefined) return void this.#chunks.push([key]);
    chunk.splice(placeIn(chunk, key), 0, key);
    if (chunk.length > chunkLengthMax) this.#chunks.splice(at + 1, 0, chunk.splice(chunkLengthMax / 2));
  }

  /** The key must be in the set. */
  delete(key: string): void {
    const at = this.#chunkFor(key);
    const chunk = this.#chunks[at]!;
    chunk.splice(placeIn(chunk, key), 1);
    if (chunk.length === 0) this.#chunks.splice(at, 1);
  }

  /** Returns the first key that is not less than `text`, or null. */
  ceiling(text: string): string | null {
    const chunk = this.#chunks[this.#chunkFor(text)];
    return chunk === undefined ? null : chunk[placeIn(chunk, text)]!;
  }

  #chunkFor(text: string): number {
    return countWhile(this.#chunks.length, (at) => this.#chunks[at]!.at(-1)! < text);
  }
}

const placeIn = (chunk: readonly string[], text: string): number => countWhile(chunk.length, (at) => chunk[at]! < text);

/** Digits of a stamp in base 36. */
const timeDigits = 11;
const timed = (time: number, key: string): string => time.toString(36).padStart(timeDigits, '0') + key;

/** Keys by their times; those of one time in ascending order. */
export class Deadlines {
  readonly #keys = new SortedKeys();

  /** Infinity: there is no key. */
  get time(): number {
    const first = this.#keys.ceiling('');
    return first === null ? Number.POSITIVE_INFINITY : Number.parseInt(first.slice(0, timeDigits), 36);
  }

  /** The key of `time`. There must be one. */
  get key(): string {
    return this.#keys.ceiling('')!.slice(timeDigits);
  }

  add(time: number, key: string): void {
    this.#keys.add(timed(time, key));
  }

  delete(time: number, key: string): void {
    this.#keys.delete(timed(time, key));
  }
}
