// A set of bindings that usually has only one, which is stored without a Set: 100,000 Sets would take 20 MB, and most of the time of a restart. PURE.
//
// Invariant: an entry is added once, and removed only while it is present. Anything else is a bug, and throws.

/** One entry or several. An empty bucket is undefined. */
export type Bucket<T> = T | Set<T>;

export function addTo<T extends object>(bucket: Bucket<T> | undefined, entry: T): Bucket<T> {
  if (bucket === undefined) return entry;
  if (bucket instanceof Set) {
    assert(!bucket.has(entry));
    return bucket.add(entry);
  }
  assert(bucket !== entry);
  return new Set([bucket, entry]);
}

/** The bucket without the entry; undefined once it is empty. */
export function removeFrom<T extends object>(bucket: Bucket<T> | undefined, entry: T): Bucket<T> | undefined {
  if (bucket instanceof Set) {
    assert(bucket.delete(entry));
    return bucket.size === 0 ? undefined : bucket;
  }
  assert(bucket === entry);
  return undefined;
}

export function appendTo<T extends object>(bucket: Bucket<T> | undefined, into: T[]): void {
  if (bucket instanceof Set) for (const entry of bucket) into.push(entry);
  else if (bucket !== undefined) into.push(bucket);
}

function assert(condition: boolean): asserts condition {
  if (!condition) throw new Error('a routing entry was added twice, or removed without having been added');
}
