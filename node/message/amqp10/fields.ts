// The fields of a composite value, by their places. A field of the wrong type throws a `DecodeError` with its name. PURE.

import { DecodeError } from './decoder.ts';
import { type Entry, entriesOf, itemsOf, numberOf, textOf, typeOf, type Value } from './values.ts';

export const uintMax = 0xffff_ffff;

/** Fields that are null or absent are undefined, false or empty. */
export class Fields {
  /** The name of the composite type, such as `attach`. */
  readonly kind: string;
  readonly #values: readonly Value[];

  constructor(kind: string, list: Value) {
    if (!Array.isArray(list)) throw new DecodeError(`'${kind}' must be a list, but is of type ${typeOf(list)}`);
    this.kind = kind;
    this.#values = list;
  }

  value(place: number): Value {
    return this.#values[place] ?? null;
  }

  flag(place: number, name: string): boolean {
    const value = this.value(place) ?? false;
    return typeof value === 'boolean' ? value : this.#wrong(name, 'a boolean');
  }

  number(place: number, name: string, max = uintMax): number | undefined {
    const value = this.value(place);
    if (value === null) return undefined;
    const number = numberOf(value) ?? -1;
    return Number.isInteger(number) && number >= 0 && number <= max
      ? number
      : this.#wrong(name, `an integer from 0 to ${max}`);
  }

  /** A `uint` that the specification marks as mandatory. */
  required(place: number, name: string): number {
    return this.number(place, name) ?? this.#wrong(name, 'present');
  }

  text(place: number, name: string): string | undefined {
    const value = this.value(place);
    return value === null ? undefined : (textOf(value) ?? this.#wrong(name, 'a string or a symbol'));
  }

  binary(place: number, name: string): Buffer | undefined {
    const value = this.value(place);
    return value === null ? undefined : Buffer.isBuffer(value) ? value : this.#wrong(name, 'a binary value');
  }

  map(place: number, name: string): readonly Entry[] {
    const value = this.value(place);
    return value === null ? [] : (entriesOf(value) ?? this.#wrong(name, 'a map'));
  }

  /** One symbol, or an array of them. */
  symbols(place: number, name: string): readonly string[] {
    const value = this.value(place) ?? [];
    return (itemsOf(value) ?? [value]).map((item) => textOf(item) ?? this.#wrong(name, 'symbols'));
  }

  #wrong(name: string, rule: string): never {
    throw new DecodeError(`the field '${name}' of '${this.kind}' must be ${rule}`);
  }
}
