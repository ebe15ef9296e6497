// Maps of counts that have no entry for a count of 0. PURE.

/** Adds `by`, which may be negative, to the count of a key. */
export function addToCount<Key>(counts: Map<Key, number>, key: Key, by: number): void {
  const count = (counts.get(key) ?? 0) + by;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}
