// Lists by key. PURE.

export function addTo<Key, T>(lists: Map<Key, T[]>, key: Key, item: T): void {
  if (!lists.has(key)) lists.set(key, []);
  lists.get(key)!.push(item);
}
