// Numbers that change together with a forward, by name (`shard/forwards.ts`). Since machine version 28. PURE.
//
// State owned: the cursors, in the order of their last use. Nobody deletes one: the table is larger than the live ones need, and drops the oldest.

import type { ByteReader, Steps } from '../bytes.ts';
import { ListImage, type Sections } from '../images.ts';

/** A shovel has three at most, and a cluster 20,000 bridges. */
export const cursorsMax = 65_536;

export class Cursors {
  readonly #values = new Map<string, number>();

  /** Returns 0 for an unknown name. */
  get(name: string): number {
    return this.#values.get(name) ?? 0;
  }

  all(): Iterable<readonly [name: string, value: number]> {
    return this.#values;
  }

  set(name: string, value: number): void {
    this.#values.delete(name);
    if (value > 0) this.#values.set(name, value);
    if (this.#values.size > cursorsMax) this.#values.delete(this.#values.keys().next().value!);
  }

  capture(sections: Sections): void {
    sections.bytes.u32(this.#values.size);
    const image = new ListImage([...this.#values], (writer, [name, value]) => {
      writer.text(name);
      writer.u64(value);
    });
    sections.add(image);
  }

  *restore(reader: ByteReader): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      this.#values.set(reader.text(), reader.u64());
    }
  }
}
