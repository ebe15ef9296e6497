// Lets a few tasks run at a time; the others wait in order. Readers of streams take turns at the disk: the process's threads also write and sync the log.

export class Turns {
  readonly #max: number;
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(max: number) {
    this.#max = max;
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    // The one that ends hands its turn over, so the count stays.
    if (this.#running < this.#max) this.#running++;
    else await new Promise<void>((resolve) => void this.#waiting.push(resolve));
    try {
      return await task();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}

/** One task at a time for each path, in the order of the calls: the disk may finish its operations in any order. */
export class TurnsByPath {
  /** Resolves when the latest task of a path has ended. */
  readonly #latest = new Map<string, Promise<void>>();

  /** Waits for the turn. Call the result to end it. */
  async take(path: string): Promise<() => void> {
    const before = this.#latest.get(path);
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    this.#latest.set(path, ended);
    await before;
    return () => {
      if (this.#latest.get(path) === ended) this.#latest.delete(path);
      end();
    };
  }

  async run(path: string, task: () => Promise<void>): Promise<void> {
    const end = await this.take(path);
    await task().finally(end);
  }
}
