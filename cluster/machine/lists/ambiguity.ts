// Finds operations by index that could make a worker remove messages of other protocols which it has not read. PURE, without state.
//
// In Redis, the producer chooses the end at which it pushes. A publish of another protocol names no end, so the list's users decide where it goes
// (`ends.ts`), and their decision can be the opposite of what one worker expects.

import { ListEnd, ListNote, type ListOperation } from './command.ts';
import { decidedFront, frontAfterPush } from './ends.ts';
import type { Run } from './host.ts';
import { spanOf } from './operations.ts';

const usesIndexes = ([kind]: ListOperation): boolean => kind === 'range' || kind === 'trim';

/** Returns the note that rejects the whole transaction, with the key's index; or null. */
export function ambiguityOf(
  { store, queues }: Run,
  operations: readonly ListOperation[],
): readonly [ListNote, number] | null {
  if (!store.bounds.readsKeepFrontOpen || !operations.some(usesIndexes)) return null;
  /** By key: the fronts that earlier operations of the transaction will have decided. */
  const fronts = new Map<number, number>();
  /** The keys that the transaction has read since their fronts were decided. No publish can come between such a read and a trim. */
  const read = new Set<number>();
  for (const operation of operations) {
    const [kind, keys, first = 0, last = 0] = operation;
    for (const [position, key] of keys.entries()) {
      const queue = queues[key];
      if (queue === undefined) continue;
      const front = decidedFront(queue) || (fronts.get(key) ?? 0);
      const pops = kind === 'pop' || (kind === 'move' && position === 0);
      if (front === 0 && (pops || kind === 'push' || kind === 'pushIfThere' || kind === 'move')) {
        fronts.set(key, pops ? first : frontAfterPush(queue, (kind === 'move' ? last : first) as ListEnd));
        read.delete(key);
      }
      if (!usesIndexes(operation)) continue;
      const [skipped, kept] = spanOf(queue.ready, first, last);
      // A worker that pairs with LPUSH expects the oldest element on the right, and one that pairs with RPUSH expects the newest.
      const usesRightEnd = kind === 'range' ? first < 0 : (first < 0 || last !== -1) && kept < queue.ready;
      if (front === 0 && usesRightEnd && queue.ready > 1) return [ListNote.noEnds, key];
      if (kind === 'range') read.add(key);
      // `LTRIM key 1 0` empties a list without counting from either end.
      if (front === 0 || !queue.isSharedList || read.has(key) || (first > last && last >= 0)) continue;
      if (front === ListEnd.right ? skipped > 0 : skipped + kept < queue.ready) return [ListNote.trimsBack, key];
    }
  }
  return null;
}
