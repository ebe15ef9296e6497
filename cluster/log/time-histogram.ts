// Counts durations by their length. For writes and confirms, which are measured all the time.
//
// State owned: one count per bucket, and the sum. Invariant: `add` allocates nothing; the buckets never change.

const bucketMilliseconds: readonly number[] = [
  0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000,
];

/** The readable part of a histogram. */
export interface Durations {
  /** Upper bounds of the buckets, in milliseconds, each included in its bucket. One more bucket holds all longer durations. */
  readonly bounds: readonly number[];
  /** Number of durations in each bucket, not cumulative. */
  readonly counts: ArrayLike<number>;
  readonly totalMilliseconds: number;
}

export class TimeHistogram implements Durations {
  readonly bounds = bucketMilliseconds;
  readonly counts = new Float64Array(bucketMilliseconds.length + 1);
  totalMilliseconds = 0;

  add(milliseconds: number): void {
    let bucket = 0;
    while (bucket < bucketMilliseconds.length && milliseconds > bucketMilliseconds[bucket]!) bucket++;
    this.counts[bucket]!++;
    this.totalMilliseconds += milliseconds;
  }
}
