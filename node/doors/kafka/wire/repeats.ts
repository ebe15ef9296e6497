// Lists of requests that are read without their repeats. A few bytes name a topic or a group, and each repeat would cost its whole answer again. PURE.

import type { Type } from './types.ts';

const filtered = <List extends readonly unknown[] | null>(
  list: Type<List>,
  filter: (entries: readonly NonNullable<List>[number][]) => unknown,
): Type<List> => ({
  ...list,
  read: (reader) => {
    const entries = list.read(reader);
    return entries === null ? entries : (filter(entries) as List);
  },
});

/** Returns false if the set had the key already. */
const addNew = <Key>(seen: Set<Key>, key: Key): boolean => seen.size < seen.add(key).size;

/** Keeps the first entry of each key. */
export const distinct = <List extends readonly unknown[] | null>(
  list: Type<List>,
  keyOf: (entry: NonNullable<List>[number]) => unknown = (entry) => entry,
): Type<List> =>
  filtered(list, (entries) => {
    const seen = new Set<unknown>();
    return entries.filter((entry) => addNew(seen, keyOf(entry)));
  });

type EntryOf<List> = List extends readonly (infer Entry)[] ? Entry : never;

/**
 * Keeps the first entry of each partition. A topic may come again with other partitions: Java orders a Fetch by partitions. `field`: the topic's list of
 * partitions.
 */
export const distinctPartitions = <
  List extends readonly object[] | null,
  Field extends keyof NonNullable<List>[number],
>(
  list: Type<List>,
  keyOf: (topic: NonNullable<List>[number]) => string,
  field: Field,
  indexOf: (partition: EntryOf<NonNullable<List>[number][Field]>) => number,
): Type<List> =>
  filtered(list, (topics) => {
    const seenOf = new Map<string, Set<number>>();
    return topics.flatMap((topic) => {
      const key = keyOf(topic);
      const isRepeat = seenOf.has(key);
      const seen = seenOf.get(key) ?? new Set<number>();
      seenOf.set(key, seen);
      const partitions = (topic[field] as readonly never[]).filter((one) => addNew(seen, indexOf(one)));
      return isRepeat && partitions.length === 0 ? [] : [{ ...topic, [field]: partitions }];
    });
  });
