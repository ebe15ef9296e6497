// Prepares the lists of a transaction, and finds what keeps it from being carried out whole. Nothing that it changes shows to a client. PURE, without state.
//
// The numbers here are rules of machine version 23. Work is counted in elements that a search looks at: a few nanoseconds each.

import type { Element } from '../queue/elements.ts';
import type { Queue } from '../queue/queue.ts';
import { mustPurgeWait } from '../queue/reserves.ts';
import { ambiguityOf } from './ambiguity.ts';
import { isOfLock, isOfTimeout, type LearnedHash, ListNote, type ListOperation, unhashedMax } from './command.ts';
import { bytesAt, gather, isBack, isFit, isGathered, use } from './ends.ts';
import { dropExpired } from './expired.ts';
import type { Run } from './host.ts';
import { isLocked } from './locking.ts';
import { elementWork, isTooLong, type Search, searchWork, seekWork, spanOf } from './operations.ts';
import { expireIfDue } from './timeouts.ts';

/** A note for the whole transaction, and the elements that follow it. */
export type Obstacle = readonly [note: ListNote, number?: number, elements?: readonly Element[]];

/** A transaction of this much work is carried out also by an entry that has done enough. */
const lightWorkMax = 4_096;
/** The work of a transaction beside that of its largest operation. */
const transactionWorkMax = 64 * 1024 * 1024;
/** Returned messages and those with priorities cannot be gathered in steps. */
const gatheredAtOnceMax = 1024 * 1024;

const again: Obstacle = [ListNote.again];

export function obstacleTo(
  run: Run,
  operations: readonly ListOperation[],
  hashes: readonly LearnedHash[],
): Obstacle | null {
  let searches = false;
  for (const [kind, keys] of operations)
    if (kind === 'pop' || kind === 'move') for (const key of keys) use(run.store, run.queues[key]);
  for (const operation of operations) {
    const [kind, keys] = operation;
    searches ||= kind === 'remove' || kind === 'find';
    const target = kind === 'push' || kind === 'move' ? keys[keys.length - 1]! : -1;
    if (target >= 0 && run.queues[target] === undefined) return again;
    for (const key of keys) {
      const obstacle = prepare(run, operation, key);
      if (obstacle !== null) return obstacle;
    }
  }
  if (operations[0]?.[0] === 'check' && isDisturbed(run)) return [ListNote.aborted];
  return (
    ambiguityOf(run, operations) ??
    (run.isChecked ? fullnessOf(run, operations) : null) ??
    excessOf(run, operations) ??
    (searches ? learn(run, operations, hashes) : null) ??
    // Last, because its work would make the checks above put the transaction off in every entry.
    (dropExpired(run, operations) ? null : again)
  );
}

function prepare({ store, keys, queues }: Run, operation: ListOperation, key: number): Obstacle | null {
  const [kind] = operation;
  const queue = queues[key];
  if (kind === 'lockNames') return store.lists.workLeft <= 0 ? again : null;
  const isOfAnyKey = kind === 'delete' || kind === 'watch' || isOfLock(operation) || isOfTimeout(operation);
  if (!isOfAnyKey && isLocked(store, keys[key]!)) return [ListNote.isLock, key];
  if (queue === undefined) return null;
  const onlyCounts = kind === 'length' || kind === 'timeout' || isOfLock(operation);
  if (!onlyCounts && !isFit(queue)) return [ListNote.unfit, key];
  store.touch(queue);
  if (store.bounds.recordsPolls && (kind === 'pop' || kind === 'move')) queue.isPolled = true;
  // A busy entry may not have reached this queue among those that are due.
  expireIfDue(store, queue);
  if (!store.expiry.isFresh(queue) || queue.leaving !== null) return again;
  if (onlyCounts) return null;
  if (queue.reserved > 0 && !onlyAppends(operation, key, queue) && mustPurgeWait(store, queue)) return again;
  if (kind === 'delete' || isOfTimeout(operation) || isGathered(queue)) return null;
  if ((queue.returned?.length ?? 0) + (queue.ranks?.length ?? 0) > gatheredAtOnceMax) return [ListNote.tooMuch];
  const { lists } = store;
  if (lists.workLeft <= 0) return again;
  lists.spend(elementWork * gather(store, queue, Math.ceil(lists.workLeft / elementWork)));
  return isGathered(queue) ? null : again;
}

/** True if the operation only adds at the back of this list, so the messages in reserves need not return to its front. */
function onlyAppends(operation: ListOperation, key: number, queue: Queue): boolean {
  if (operation[0] === 'push') return isBack(queue, operation[2]);
  return operation[0] === 'move' && operation[1][0] !== key && isBack(queue, operation[3]);
}

/** A watch has gathered its list. So what other protocols have added is outside of it, and what they have taken is missing there. */
function isDisturbed({ store, client }: Run): boolean {
  return (
    client.isDisturbed ||
    client.watches.some((watch) => {
      const queue = store.lists.names.find(watch);
      if (watch.isLocked && !isLocked(store, watch)) return true;
      return queue === undefined ? watch.length > 0 : queue.ready !== watch.length || !isGathered(queue);
    })
  );
}

/** Finds a queue that would refuse what the operations may add. What they remove does not count, and a move counts like the first from its end. */
function fullnessOf({ client, queues }: Run, operations: readonly ListOperation[]): Obstacle | null {
  const sums = new Map<number, { messages: number; bytes: number }>();
  let values = 0;
  for (const [kind, keys, end = 0, number = 0] of operations) {
    const pushed = kind === 'push' || kind === 'pushIfThere' ? number : 0;
    const key = keys.at(-1)!;
    values += pushed;
    if ((pushed === 0 && (kind !== 'move' || keys[0] === key)) || !queues[key]?.terms.isLimited) continue;
    const sum = sums.get(key) ?? { messages: 0, bytes: 0 };
    sums.set(key, sum);
    sum.messages += pushed || 1;
    if (kind === 'move') sum.bytes += bytesAt(queues[keys[0]!], end);
    client.values.each(true, values - pushed, pushed, ({ bytes }) => void (sum.bytes += bytes));
    if (queues[key].refuses(sum.bytes, sum.messages)) return [ListNote.full, key];
  }
  return null;
}

/** Judges by the most work that the operations can be, and by their longest answers. */
function excessOf(run: Run, operations: readonly ListOperation[]): Obstacle | null {
  /** By key: what the operations so far may have added. */
  const added: number[] = [];
  let [elements, sum, largest] = [0, 0, 0];
  for (const operation of operations) {
    const [kind, keys, , number = 0] = operation;
    if (kind === 'push' || kind === 'pushIfThere' || kind === 'move') {
      if (run.isChecked) added[keys.at(-1)!] = (added[keys.at(-1)!] ?? 0) + (kind === 'move' ? 1 : number);
      continue;
    }
    let length = 0;
    for (const key of keys) length = Math.max(length, (run.queues[key]?.ready ?? 0) + (added[key] ?? 0));
    const work =
      kind === 'remove' || kind === 'find'
        ? searchWork(operation as Search, length)
        : kind === 'range'
          ? seekWork(length)
          : 0;
    elements += longestAnswer(operation, length);
    sum += work;
    largest = Math.max(largest, work);
  }
  if (sum - largest > transactionWorkMax) return [ListNote.tooMuch];
  if (run.isChecked && isTooLong(run, elements)) return [ListNote.tooLong];
  return run.store.lists.workLeft <= 0 && sum + elementWork * elements > lightWorkMax ? again : null;
}

/** For a list of at most this length. */
function longestAnswer([kind, , first = 0, second = 0]: ListOperation, length: number): number {
  if (kind === 'pop' || kind === 'find') return Math.min(length, second || length);
  if (kind !== 'range') return 0;
  return first < 0 && second >= 0 ? Math.min(length, -first, second + 1) : spanOf(length, first, second)[1];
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
  const unhashed = [...searched].flatMap((queue) => (queue?.list?.unhashed ? queue.list : []));
  const work = unhashed.reduce((sum, { length }) => sum + length, 0);
  // `excessOf` has not counted the sources of moves.
  if (store.lists.workLeft <= 0 && work > lightWorkMax) return again;
  store.lists.spend(work);
  const known = new Map(hashes.map((hash) => [`${hash[0]} ${hash[1]}`, hash]));
  const wanted: Element[] = [];
  for (const list of unhashed) {
    let left = hashes.length;
    list.eachUnhashed(sizes, (element) => {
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
