// Delays that double with each failure. PURE.

import type { Random } from '../../cluster/index.ts';

/** Returns whole milliseconds, from 1 on. They are up to a quarter shorter by chance, so that what has failed together is not tried together. */
export function backoff(random: Random, earlierFailures: number, min: number, max: number): number {
  const full = Math.ceil(Math.min(max, min * 2 ** earlierFailures));
  return full - random.integer(Math.ceil(full / 4));
}
