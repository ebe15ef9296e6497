// Results that were computed before, for a limited number of keys. PURE.

export class Memo<K, V> {
  readonly #max: number;
  readonly #results = new Map<K, V>();

  /** Once there are more than `max` keys, all are forgotten. */
  constructor(max: number) {
    this.#max = max;
  }

  /** Returns the result for this key, made now if it is not known. `make` must not return undefined. */
  get(key: K, make: (key: K) => V): V {
    let result = this.#results.get(key);
    if (result !== undefined) return result;
    result = make(key);
    if (this.#results.size >= this.#max) this.#results.clear();
    this.#results.set(key, result);
    return result;
  }

  clear(): void {
    this.#results.clear();
  }
}
