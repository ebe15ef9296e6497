// How long a returned message waits until its next delivery, by the queue's arguments `x-delayed-retry-…`. Since machine version 7. PURE.

import { acquiredCountOf, deliveryCountMax } from './standing.ts';

/** Which returns are delayed: failures, or returns that count as none, or both. */
const retryTypes = ['all', 'failed', 'returned'] as const;
type RetryType = (typeof retryTypes)[number];

export interface RetryTerms {
  readonly type: RetryType;
  /** Shortest delay in milliseconds. */
  readonly min: number;
  /** Longest delay in milliseconds. */
  readonly max: number;
  /** Each further return multiplies the delay by this number; 0: each failure adds the minimum to it, as in RabbitMQ. */
  readonly multiplier: number;
}

/** A multiplied delay without `x-delayed-retry-max` grows up to a year. */
const growthMax = 31_536_000_000;

/** Null if the queue delays no retries. Counts below 0 are absent. */
export function retryTermsOf(type: unknown, min: number, max: number, multiplier: number): RetryTerms | null {
  const known = retryTypes.find((each) => each === type);
  if (known === undefined || min < 1) return null;
  const usual = multiplier < 1 ? min : growthMax;
  return { type: known, min, max: max < 1 ? usual : max, multiplier: Math.max(0, multiplier) };
}

/** Milliseconds; 0: the message is ready at once. `history` and `standing`: after the return. */
export function retryDelay(terms: RetryTerms, failed: boolean, history: number, standing: number): number {
  const { type, min, max, multiplier } = terms;
  if (type === (failed ? 'returned' : 'failed')) return 0;
  if (multiplier === 0) return Math.min(min * Math.max(1, history & deliveryCountMax), max);
  let delay = min;
  // The delay is multiplied step by step, because engines may round a power differently.
  if (multiplier > 1)
    for (let left = acquiredCountOf(history, standing); left > 1 && delay < max; left--) delay *= multiplier;
  return Math.min(delay, max);
}
