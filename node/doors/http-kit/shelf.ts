// Caches filtered and sorted lists, for clients that page through them or request them again each second.
//
// State owned: the latest few lists. A list is rebuilt when its records have changed, but so rarely that this takes at most a hundredth of the time: a
// list of 100,000 records may be some seconds old.

const listsMax = 16;
const millisecondsMax = 10_000;
const costFactor = 100;

interface Kept {
  readonly value: Promise<unknown>;
  readonly version: number;
  readonly at: number;
  milliseconds: number;
}

export class Shelf {
  readonly #version: () => number;
  readonly #freshMilliseconds: number;
  readonly #lists = new Map<string, Kept>();

  /** `version` changes with the records. The values they are sorted by may change without it, so a list is valid for `freshMilliseconds`. */
  constructor(version: () => number, freshMilliseconds: number) {
    this.#version = version;
    this.#freshMilliseconds = freshMilliseconds;
  }

  /** A part of the cache with keys of its own. */
  of(name: string): Pick<Shelf, 'get'> {
    return { get: (key, make) => this.get(`${name}\0${key}`, make) };
  }

  get<T>(key: string, make: () => Promise<T>): Promise<T> {
    const now = performance.now();
    const known = this.#lists.get(key);
    const version = this.#version();
    if (known !== undefined) {
      const cheapMilliseconds = Math.min(millisecondsMax, known.milliseconds * costFactor);
      const goodMilliseconds =
        known.version === version ? Math.max(this.#freshMilliseconds, cheapMilliseconds) : cheapMilliseconds;
      if (now - known.at < goodMilliseconds) return known.value as Promise<T>;
      this.#lists.delete(key);
    }
    const kept: Kept = { value: make(), version, at: now, milliseconds: 0 };
    this.#lists.set(key, kept);
    if (this.#lists.size > listsMax) this.#lists.delete(this.#lists.keys().next().value!);
    kept.value.then(
      () => {
        kept.milliseconds = performance.now() - now;
      },
      () => this.#lists.delete(key),
    );
    return kept.value as Promise<T>;
  }
}
