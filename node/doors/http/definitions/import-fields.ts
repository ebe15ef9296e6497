// Finds misspelt fields in definitions: `routingKey` instead of `routing_key` would silently give an empty routing key. Unknown fields that resemble no known
// one are ignored, because exports of tools have many; but not in `topics`, which only Warren writes.

import { nearest } from '../../../base/nearest.ts';
import { Definitions } from '../../../http-answers/index.ts';

const fields: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  Object.entries(Definitions.entries).map(([section, { wrapped }]) => [
    section,
    wrapped.type === 'array' ? Object.keys(wrapped.item.entries) : [],
  ]),
);

export class FieldNames {
  readonly #known: readonly string[];
  readonly #isStrict: boolean;
  /** For each unknown name, the known name that is probably meant, or null. Cached, because all items of a long list have the same names. */
  readonly #meant = new Map<string, string | null>();

  /** `section`: the items' section in definitions. */
  constructor(section: string) {
    this.#known = fields[section] ?? [];
    this.#isStrict = section === 'topics';
  }

  /** Returns the problem of an item's names, or null. */
  problemOf(item: { readonly [name: string]: unknown }): string | null {
    for (const name of Object.keys(item)) {
      if (this.#known.includes(name)) continue;
      let meant = this.#meant.get(name);
      if (meant === undefined) this.#meant.set(name, (meant = nearest(name.toLowerCase(), this.#known)));
      if (meant !== null && !Object.hasOwn(item, meant)) return `'${name}' is unknown: did you mean ${meant}?`;
      if (this.#isStrict) return `'${name}' is unknown: the valid fields are ${this.#known.join(', ')}`;
    }
    return null;
  }
}
