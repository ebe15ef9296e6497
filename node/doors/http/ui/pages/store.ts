// A value outside of the elements. Elements that show it are drawn again when it changes.

import { useLayoutEffect, useState } from 'preact/hooks';

export class Store<T> {
  readonly #listeners = new Set<() => void>();
  #value: T;

  constructor(value: T) {
    this.#value = value;
  }

  get value(): T {
    return this.#value;
  }

  set(value: T): void {
    if (Object.is(value, this.#value)) return;
    this.#value = value;
    for (const listener of [...this.#listeners]) listener();
  }

  /** Calls `listener` after each change. Returns a function that ends this. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

/** Returns the value, and draws the calling element again when it changes. */
export function useStore<T>(store: Store<T>): T {
  const [, draw] = useState(0);
  const shown = store.value;
  useLayoutEffect(() => {
    const changed = () => draw((times) => times + 1);
    // The value may have changed since this element was drawn.
    if (!Object.is(store.value, shown)) changed();
    return store.subscribe(changed);
  }, [store]);
  return shown;
}
