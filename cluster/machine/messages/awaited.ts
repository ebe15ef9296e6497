// Messages of sessions that are on their way to their queues, by names that nodes can ask for (`shard/sessions.ts`). Since machine version 22. PURE.
//
// State owned: for each such message its name, and how many of its letters and copies are left; how many messages each name has.

import type { ByteReader, Steps } from '../bytes.ts';
import { addToCount } from '../counts.ts';
import { ListImage, type Sections } from '../images.ts';

interface Row {
  readonly name: string;
  readonly left: number;
}

const keyOf = (index: number, ordinal: number): string => `${index} ${ordinal}`;

export class Awaited {
  /** Rows never change, and keep their order. */
  readonly #rows = new Map<string, Row>();
  readonly #names = new Map<string, number>();

  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** The message is one letter so far. */
  add(name: string, index: number, ordinal: number): void {
    this.#put(keyOf(index, ordinal), { name, left: 1 });
  }

  /** Has no effect for other messages. */
  change(index: number, ordinal: number, by: number): void {
    if (this.#rows.size === 0) return;
    const key = keyOf(index, ordinal);
    const row = this.#rows.get(key);
    if (row === undefined) return;
    const { name, left } = row;
    if (left + by > 0) return void this.#rows.set(key, { name, left: left + by });
    this.#rows.delete(key);
    addToCount(this.#names, name, -1);
  }

  #put(key: string, row: Row): void {
    this.#rows.set(key, row);
    addToCount(this.#names, row.name, 1);
  }

  capture(sections: Sections): void {
    sections.bytes.u32(this.#rows.size);
    const image = new ListImage([...this.#rows], (writer, [key, { name, left }]) => {
      writer.text(key);
      writer.text(name);
      writer.u32(left);
    });
    sections.add(image);
  }

  *restore(reader: ByteReader): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      this.#put(reader.text(), { name: reader.text(), left: reader.u32() });
    }
  }
}
