// How many items one question to other processes can hold. PURE.

/** Returns the first items whose JSON takes at most `bytesMax` as a list, and at least one. `told`: what the question holds of an item. */
export function firstThatFit<T>(items: Iterable<T>, bytesMax: number, told = (item: T): unknown => item): T[] {
  const first: T[] = [];
  let bytes = 0;
  for (const item of items) {
    bytes += Buffer.byteLength(JSON.stringify(told(item))) + 1;
    if (bytes > bytesMax && first.length > 0) break;
    first.push(item);
  }
  return first;
}
