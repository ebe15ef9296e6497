// Finds operations that could make a worker remove messages of other protocols which it has not read. PURE, without state.
//
// In Redis, the producer chooses the end at which it pushes. A publish of another protocol names no end, so the list's users decide where it goes
// (`ends.ts`), and their decision can be the opposite of what one worker expects.

import { ListEnd, ListNote, type ListOperation } from './command.ts';
import { decidedFront, frontAfterPush } from './ends.ts';
import type { Run } from './host.ts';
import { spanOf } from './operations.ts';

type ByIndex = Extract<ListOperation, { 0: 'range' | 'trim' }>;
const usesIndexes = (operation: ListOperation): operation is ByIndex =>
  operation[0] === 'range' || operation[0] === 'trim';

/** The end from which the operation takes elements; 0 if it takes none. */
const poppedEnd = (operation: ListOperation): number =>
  operation[0] === 'move' || (operation[0] === 'pop' && operation[3] !== 0) ? operation[2] : 0;

/** The operation's first key. A pop skips empty lists; -1 if all of them are empty. */
const sourceOf = ({ queues }: Run, [kind, keys]: ListOperation): number =>
  (kind === 'pop' ? keys.find((key) => queues[key]?.ready) : keys[0]) ?? -1;

/** Returns the note that rejects the whole transaction, with the key's index; or null. */
export function ambiguityOf(run: Run, operations: readonly ListOperation[]): readonly [ListNote, number] | null {
  const popsAfterRead = (operation: ListOperation) =>
    poppedEnd(operation) === ListEnd.left && run.queues[sourceOf(run, operation)]?.isReadUndecided === true;
  if (!run.store.bounds.readsKeepFrontOpen || !(operations.some(usesIndexes) || operations.some(popsAfterRead)))
    return null;
  /** By key: the front that an earlier operation of the transaction will have decided, and the last operation. */
  const [fronts, previous] = [new Map<number, number>(), new Map<number, ListOperation>()];
  for (const operation of operations) {
    const key = sourceOf(run, operation);
    const queue = run.queues[key];
    const front = (queue && decidedFront(queue)) || fronts.get(key);
    if (front === ListEnd.right && popsAfterRead(operation) && queue!.ready > 1) return [ListNote.reversed, key];
    if (queue !== undefined && usesIndexes(operation) && !empties(operation)) {
      if (front === undefined) {
        if (usesRightEnd(operation, queue.ready)) return [ListNote.noEnds, key];
      } else if (queue.isSharedList && queue.ready > 0 && trimsUnreadBack(operation, front, previous.get(key)))
        return [ListNote.trimsBack, key];
    }
    for (const [decided, front] of frontsDecidedBy(run, operation)) fronts.getOrInsert(decided, front);
    for (const used of operation[1]) previous.set(used, operation);
  }
  return null;
}

/** `LTRIM key 1 0` empties a list without counting from either end. */
const empties = ([kind, , first, last]: ByIndex): boolean => kind === 'trim' && first > last && last >= 0;

/** A worker that pairs with LPUSH expects the oldest element on the right, and one that pairs with RPUSH expects the newest. */
function usesRightEnd([kind, , first, last]: ByIndex, length: number): boolean {
  if (length < 2) return false;
  return kind === 'range' ? first < 0 : (first < 0 || last !== -1) && spanOf(length, first, last)[1] < length;
}

/** True for a trim that can remove elements at the back, unless the transaction has just read them: no publish can come between. */
function trimsUnreadBack([kind, , first, last]: ByIndex, front: number, previous: ListOperation | undefined): boolean {
  if (kind !== 'trim') return false;
  const [readFirst, readLast] = previous?.[0] === 'range' ? [previous[2], previous[3]] : [];
  if (readFirst === 0 && readLast === -1) return false;
  if (front === ListEnd.right) return first !== 0 && !(readFirst === 0 && first > 0 && readLast! >= first - 1);
  return last !== -1 && !(readLast === -1 && last < 0 && readFirst! <= last + 1);
}

/** The keys whose fronts the operation decides if they are open, each with that front. */
function frontsDecidedBy(run: Run, operation: ListOperation): (readonly [key: number, front: number])[] {
  const { queues } = run;
  const [source, end] = [sourceOf(run, operation), poppedEnd(operation)];
  const pushed = (key: number, at: ListEnd) =>
    queues[key] === undefined ? [] : [[key, frontAfterPush(queues[key], at)] as const];
  if (operation[0] === 'push' || operation[0] === 'pushIfThere') return pushed(source, operation[2]);
  const popped = end !== 0 && queues[source]?.ready ? [[source, end] as const] : [];
  return operation[0] === 'move' ? [...popped, ...pushed(operation[1][1]!, operation[3])] : popped;
}
