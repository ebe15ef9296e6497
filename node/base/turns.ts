// Splits long work of the management API into short turns of the event loop: clients, peers and /health are served between any two of them.
//
//   for (const queue of queues) {
//     if (turns.isOver) await turns.next();
//     …
//   }
//
// State owned: the end of the current turn, and waiting work. Invariant: all requests together get one turn at a time, however many there are.

export class Turns {
  readonly #milliseconds: number;
  readonly #waiting: (() => void)[] = [];
  #endsAt = 0;

  constructor(milliseconds: number) {
    this.#milliseconds = milliseconds;
  }

  get isOver(): boolean {
    return performance.now() >= this.#endsAt;
  }

  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      if (this.#waiting.length === 1) setImmediate(() => this.#begin());
    });
  }

  #begin(): void {
    this.#endsAt = performance.now() + this.#milliseconds;
    this.#waiting.shift()!();
    if (this.#waiting.length > 0) setImmediate(() => this.#begin());
  }
}

/** Small steps between two looks at the clock. */
const stepsPerLook = 256;

/** Collects the matching items in turns. */
export async function collect<T>(items: Iterable<T>, fits: (item: T) => boolean, turns: Turns): Promise<T[]> {
  const found: T[] = [];
  let steps = 0;
  for (const item of items) {
    if (++steps % stepsPerLook === 0 && turns.isOver) await turns.next();
    if (fits(item)) found.push(item);
  }
  return found;
}

/** Like `flatMap`, in turns. */
export async function flatMapInTurns<T, R>(
  items: Iterable<T>,
  map: (item: T) => R | readonly R[],
  turns: Turns,
): Promise<R[]> {
  const mapped: R[] = [];
  for (const item of items) {
    if (turns.isOver) await turns.next();
    const result = map(item);
    if (Array.isArray(result)) for (const one of result) mapped.push(one);
    else mapped.push(result as R);
  }
  return mapped;
}

/** Starts an operation for each item, in order and in turns, and waits for all of them. */
export async function settleInTurns<T, R>(
  items: readonly T[],
  run: (item: T) => Promise<R>,
  turns: Turns,
): Promise<PromiseSettledResult<R>[]> {
  const running: Promise<PromiseSettledResult<R>[]>[] = [];
  for (const item of items) {
    if (turns.isOver) await turns.next();
    running.push(Promise.allSettled([run(item)]));
  }
  return (await Promise.all(running)).flat();
}

/** Length of the runs that are sorted at once: a fraction of a turn. */
const runLength = 1024;

/** Sorts a list in turns; equal items keep their order. */
export async function sortInTurns<T>(items: readonly T[], compare: (a: T, b: T) => number, turns: Turns): Promise<T[]> {
  let runs: T[][] = [];
  for (let at = 0; at < items.length; at += runLength) {
    if (turns.isOver) await turns.next();
    runs.push(items.slice(at, at + runLength).sort(compare));
  }
  while (runs.length > 1) {
    const merged: T[][] = [];
    for (let at = 0; at < runs.length; at += 2) {
      const [left, right] = [runs[at]!, runs[at + 1]];
      merged.push(right === undefined ? left : await merge(left, right, compare, turns));
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

async function merge<T>(
  left: readonly T[],
  right: readonly T[],
  compare: (a: T, b: T) => number,
  turns: Turns,
): Promise<T[]> {
  const merged: T[] = [];
  for (let i = 0, j = 0; i < left.length || j < right.length;) {
    if (merged.length % stepsPerLook === 0 && turns.isOver) await turns.next();
    const takesLeft = j === right.length || (i < left.length && compare(left[i]!, right[j]!) <= 0);
    merged.push(takesLeft ? left[i++]! : right[j++]!);
  }
  return merged;
}
