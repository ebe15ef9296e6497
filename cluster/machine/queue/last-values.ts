// The latest message of each routing key, which a queue keeps beside its other messages and gives to no consumer. Since machine version 21. PURE.
//
// State owned: a row for each key, in the order of arrival; the same keys in ascending order, for searches; the times of those that expire.
//
// Invariant: rows never change, so a list of them is an image.

import type { ByteReader, Steps } from '../bytes.ts';
import { ListImage, type Sections } from '../images.ts';
import type { PipeId } from '../machine.ts';
import type { LiveCounts } from '../messages/live.ts';
import { Deadlines, SortedKeys } from './sorted-keys.ts';

export interface LastValue {
  readonly key: string;
  readonly index: number;
  readonly ordinal: number;
  /** Bytes of the body. */
  readonly bytes: number;
  /** The stamp at which it expires; 0: never. Since machine version 22. */
  readonly until: number;
}

/** Asks a replica for a page. */
export interface LastValueSearch {
  readonly group: number;
  readonly uid: number;
  readonly pattern: string;
  readonly from: string;
  readonly bytesMax: number;
  /** A batch of the asking node: a replica that has applied it is recent enough. */
  readonly after: PipeId & { readonly sequence: number };
}

export interface LastValuePage {
  readonly values: readonly LastValue[];
  /** The key at which the next page begins; null: there is none. */
  readonly next: string | null;
  /** The last entry that the replica has applied. Absent in the answer of a node with an earlier release. */
  readonly appliedIndex?: number;
}

/** How the keys of the broker's own markers begin. No MQTT topic or filter can have a null character. */
export const markerPrefix = '$\0.';

/** Keys that one page looks at, whether they match or not. */
const keysPerPageMax = 1_024;

export class LastValues {
  readonly #rows = new Map<string, LastValue>();
  readonly #keys = new SortedKeys();
  readonly #deadlines = new Deadlines();
  #markers = 0;

  /** Infinity: no value expires. */
  get due(): number {
    return this.#deadlines.time;
  }

  /** There must be one. */
  get firstToExpire(): LastValue {
    return this.#rows.get(this.#deadlines.key)!;
  }

  get size(): number {
    return this.#rows.size;
  }

  /** Returns the number of values that share a limit with this key. Markers and clients' messages have a limit each. */
  countLike(key: string): number {
    return key.startsWith(markerPrefix) ? this.#markers : this.size - this.#markers;
  }

  has(key: string): boolean {
    return this.#rows.has(key);
  }

  get(key: string): LastValue | undefined {
    return this.#rows.get(key);
  }

  /** Returns the row that is replaced. */
  set(row: LastValue): LastValue | undefined {
    const old = this.#take(row.key);
    if (old === undefined) this.#keys.add(row.key);
    if (row.key.startsWith(markerPrefix)) this.#markers++;
    this.#rows.set(row.key, row);
    if (row.until > 0) this.#deadlines.add(row.until, row.key);
    return old;
  }

  delete(key: string): LastValue | undefined {
    const old = this.#take(key);
    if (old !== undefined) this.#keys.delete(key);
    return old;
  }

  #take(key: string): LastValue | undefined {
    const old = this.#rows.get(key);
    if (old === undefined) return undefined;
    this.#rows.delete(key);
    if (old.until > 0) this.#deadlines.delete(old.until, key);
    if (key.startsWith(markerPrefix)) this.#markers--;
    return old;
  }

  /** In the order in which they were set. */
  rows(): Iterable<LastValue> {
    return this.#rows.values();
  }

  /**
   * Returns the values from the key `from` on that match a pattern of a topic exchange, until they have `bytesMax`. `#` counts only as the pattern's last
   * word.
   */
  page(pattern: string, from: string, bytesMax: number): LastValuePage {
    const words = pattern.split('.');
    const values: LastValue[] = [];
    let bytes = 0;
    let key = this.#keys.ceiling(from);
    for (let left = keysPerPageMax; key !== null && left > 0 && bytes < bytesMax; left--) {
      const candidate = candidateFrom(key, words);
      if (candidate === key) {
        values.push(this.#rows.get(key)!);
        bytes += values.at(-1)!.bytes;
      }
      key = candidate === null ? null : this.#keys.ceiling(candidate === key ? `${key}\0` : candidate);
    }
    return { values, next: key };
  }

  /** `hasTimes`: from machine version 22 on. */
  capture(sections: Sections, hasTimes: boolean): void {
    sections.bytes.u32(this.size);
    const image = new ListImage([...this.rows()], (writer, { key, index, ordinal, bytes, until }) => {
      writer.reference(index, ordinal, bytes);
      writer.text(key);
      if (hasTimes) writer.u64(until);
    });
    sections.add(image);
  }

  captureReferences(sections: Sections): void {
    sections.add(new ListImage([...this.rows()], (writer, row) => writer.reference(row.index, row.ordinal, row.bytes)));
  }

  /** Restores into an empty object, and counts each message as live. */
  *restore(reader: ByteReader, live: LiveCounts, hasTimes: boolean): Steps {
    for (let left = reader.u32(); left > 0; left--) {
      if (reader.isTired) yield;
      reader.reference();
      const { index, ordinal, bytes } = reader;
      this.set({ key: reader.text(), index, ordinal, bytes, until: hasTimes ? reader.u64() : 0 });
      live.add(index);
    }
  }
}

/**
 * Returns `key` if it matches. Otherwise a greater text before which no further key matches, or null if none does at all. So a search skips the keys
 * below a word that does not match: in the order of texts `/` follows `.`.
 */
function candidateFrom(key: string, pattern: readonly string[]): string | null {
  let start = 0;
  for (const [at, wanted] of pattern.entries()) {
    if (wanted === '#' && at === pattern.length - 1) return key;
    if (start > key.length) return `${key}\0`;
    const dot = key.indexOf('.', start);
    const end = dot < 0 ? key.length : dot;
    if (wanted !== '*' && wanted !== key.slice(start, end)) {
      const first = key.slice(0, start) + wanted;
      if (key < first) return first;
      if (key < `${first}.`) return `${first}.`;
      return start === 0 ? null : `${key.slice(0, start - 1)}/`;
    }
    start = end + 1;
  }
  return start > key.length ? key : `${key.slice(0, start - 1)}/`;
}
