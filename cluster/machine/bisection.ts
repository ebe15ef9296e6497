// Binary search over the numbers from 0 on. PURE, without state.

/** Returns how many of the numbers below `end` pass the test. Those that do must be the lowest. */
export function countWhile(end: number, test: (at: number) => boolean): number {
  let [low, high] = [0, end];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (test(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
