// Prepares the lists of a transaction, and finds what keeps it from being carried out whole. Nothing that it changes shows to a client. PURE, without state.
//
// The numbers here are rules of machine version 23. Work is counted in elements that a search looks at: a few nanoseconds each.

import type { Element } from '../queue/elements.ts';
import type { Queue } from '../queue/queue.ts';
import { mustPurgeWait } from '../queue/reserves.ts';
import { type LearnedHash, ListNote, type ListOperation, unhashedMax } from './command.ts';
import { gather, isFit, isGathered } from './ends.ts';
import { elementWork, type Run, spanOf } from './operations.ts';

/** A note for the whole transaction, and the elements that follow it. */
export type Obstacle = readonly [note: ListNote, number?: number, elements?: readonly Element[]];

/** A transaction of this much work is carried out also by an entry that has done enough. */
const lightWorkMax = 4_096;
/** The work of a transaction beside that of its largest operation. */
const transactionWorkMax = 64 * 1024 * 1024;
/** Returned messages and those with priorities cannot be gathered in steps. */
const gatheredAtOnceMax = 1024 * 1024;
/** The position of an element is found in steps of so many. */
const skippedAtOnce = 256;

const again: Obstacle = [ListNote.again];

export function obstacleTo(
  run: Run,
  operations: readonly ListOperation[],
  hashes: readonly LearnedHash[],
): Obstacle | null {
  let searches = false;
  for (const [kind, keys] of operations) {
    searches ||= kind === 'remove' || kind === 'find';
    const target = kind === 'push' || kind === 'move' ? keys[keys.length - 1]! : -1;
    if (target >= 0 && run.queues[target] === undefined) return again;
    for (const key of keys) {
      const obstacle = prepare(run, kind, key);
      if (obstacle !== null) return obstacle;
    }
  }
  if (operations[0]?.[0] === 'check' && isDisturbed(run)) return [ListNote.aborted];
  return excessOf(run, operations) ?? (searches ? learn(run, operations, hashes) : null);
}

function prepare({ store, queues }: Run, kind: ListOperation[0], key: number): Obstacle | null {
  const queue = queues[key];
  if (queue === undefined) return null;
  if (kind !== 'length' && !isFit(queue)) return [ListNote.unfit, key];
  store.touch(queue);
  if (kind === 'pop' || kind === 'move') store.expiry.noteUse(queue);
  if (!store.expiry.isFresh(queue) || queue.leaving !== null) return again;
  if (kind === 'delete') return mustPurgeWait(store, queue) ? again : null;
  if (kind === 'length' || isGathered(queue)) return null;
  if ((queue.returned?.length ?? 0) + (queue.ranks?.length ?? 0) > gatheredAtOnceMax) return [ListNote.tooMuch];
  const { lists } = store;
  if (lists.workLeft <= 0) return again;
  lists.spend(elementWork * gather(store, queue, Math.ceil(lists.workLeft / elementWork)));
  return isGathered(queue) ? null : again;
}

/** A watch has gathered its list. So what other protocols have added is outside of it, and what they have taken is missing there. */
function isDisturbed({ store, client }: Run): boolean {
  return (
    client.isDisturbed ||
    client.watches.some((watch) => {
      const queue = store.lists.names.find(watch);
      return queue === undefined ? watch.length > 0 : queue.ready !== watch.length || !isGathered(queue);
    })
  );
}

/** Judges by the most work that the operations can be. */
function excessOf({ store, queues, room }: Run, operations: readonly ListOperation[]): Obstacle | null {
  let [added, elements, sum, largest] = [0, 0, 0, 0];
  for (const operation of operations) {
    if (operation[0] === 'push' || operation[0] === 'pushIfThere') added += operation[3];
    else if (operation[0] === 'move') added++;
    else if (operation[0] === 'pop') elements += operation[3];
    else if (operation[0] === 'range' || operation[0] === 'remove' || operation[0] === 'find') {
      const length = (queues[operation[1][0]!]?.ready ?? 0) + added;
      if (operation[0] === 'range') elements += spanOf(length, operation[2], operation[3])[1];
      const work = operation[0] === 'range' ? Math.floor(length / skippedAtOnce) : length;
      sum += work;
      largest = Math.max(largest, work);
    }
  }
  if (sum - largest > transactionWorkMax) return [ListNote.tooMuch];
  return store.lists.workLeft <= 0 && sum + elementWork * Math.min(room, elements) > lightWorkMax ? again : null;
}

/** Stores the hashes, and finds the elements whose hashes the searches still need. */
function learn(
  { store, queues }: Run,
  operations: readonly ListOperation[],
  hashes: readonly LearnedHash[],
): Obstacle | null {
  const sizes = new Set<number>();
  const searched = new Set<Queue | undefined>();
  for (const operation of operations.toReversed()) {
    const [kind, [key = -1, target = -1]] = operation;
    if (operation[0] === 'remove' || operation[0] === 'find') sizes.add(operation[4]);
    else if (kind !== 'move' || !searched.has(queues[target])) continue;
    searched.add(queues[key]);
  }
  const known = new Map(hashes.map((hash) => [`${hash[0]} ${hash[1]}`, hash]));
  const wanted: Element[] = [];
  for (const queue of searched) {
    if (!queue?.list?.unhashed) continue;
    store.lists.spend(queue.ready);
    let left = hashes.length;
    queue.list.eachUnhashed(sizes, (element) => {
      const hash = known.get(`${element.index} ${element.ordinal}`);
      if (hash !== undefined) [, , element.hashLow, element.hashHigh] = hash;
      else if (wanted.length < unhashedMax) wanted.push(element);
      else return left-- > 0;
      return true;
    });
  }
  const hasCaughtUp = hashes.length > 0 && hashes.length < unhashedMax && wanted.length < unhashedMax;
  return wanted.length === 0 || hasCaughtUp ? null : [ListNote.unhashed, wanted.length, wanted];
}
