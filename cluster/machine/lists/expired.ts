// Drops the expired elements that a transaction could return. Since machine version 36. PURE, without state.
//
// A queue drops expired messages at its front, which is the only place where a consumer can get one. A list is also read at its back and in its middle.
// Only the elements within reach of the transaction are checked, so the cost follows the size of the reply and not the length of the list.

import type { Queue } from '../queue/queue.ts';
import { ListEnd, type ListOperation } from './command.ts';
import { change, decidedFront, readsFromFront } from './ends.ts';
import type { ListHost, Run } from './host.ts';
import { elementWork, seekWork, spanOf } from './operations.ts';

/** A drop can create a dead letter, so it counts as this many copies of an element. */
const dropWork = 8 * elementWork;
/** This many elements are dropped even by an entry without work left, so that every entry makes progress. */
const dropsMin = 1_024;

/** The elements that an operation returns, counted from the front or from the back. */
type Reach = readonly [fromFront: boolean, skip: number, count: number];

/** The lists must be gathered. Returns false if the next entry must continue. */
export function dropExpired(run: Run, operations: readonly ListOperation[]): boolean {
  const { store, queues } = run;
  if (!store.bounds.dropsExpiredElements) return true;
  for (const [, keys] of operations)
    if (keys.some((key) => canExpire(queues[key]))) {
      // A drop brings further elements within reach. The margin grows, so that a long run of expired elements takes few passes.
      for (let margin = 0; dropWithin(run, operations, margin); margin = 2 * margin + 1)
        if (store.lists.workLeft <= 0) return false;
      return true;
    }
  return true;
}

const canExpire = (queue: Queue | undefined): queue is Queue =>
  queue !== undefined && queue.list !== null && (queue.stamps !== null || queue.expirations !== null);

/** Returns true if it has found an expired element. */
function dropWithin(run: Run, operations: readonly ListOperation[], margin: number): boolean {
  /** By key: how far the earlier operations can have moved an element. */
  const shifts: number[] = [];
  let hasFound = false;
  for (const operation of operations)
    for (const key of operation[1]) {
      const queue = run.queues[key];
      if (!canExpire(queue)) continue;
      const shift = shifts[key] ?? 0;
      shifts[key] = shift + shiftBy(operation, queue.ready + shift, shift);
      const reach = reachOf(run, operation, key, queue);
      if (reach === null) continue;
      const [fromFront, skip, count] = reach;
      const first = Math.max(0, skip - shift - margin);
      const length = skip + count + shift + margin - first;
      // An earlier operation can decide which end is the front.
      for (const end of shift > 0 && decidedFront(queue) === 0 ? [true, false] : [fromFront])
        hasFound = dropIn(run.store, queue, [end, first, length]) || hasFound;
    }
  return hasFound;
}

/** The most elements that an operation adds to a list, or removes from it. */
function shiftBy(operation: ListOperation, lengthMax: number, shift: number): number {
  const [kind, , first = 0, second = 0] = operation;
  if (kind === 'push' || kind === 'pushIfThere' || kind === 'pop') return second;
  if (kind === 'remove') return second || lengthMax;
  if (kind === 'trim') return shift > 0 ? lengthMax : lengthMax - spanOf(lengthMax, first, second)[1];
  return kind === 'move' ? 1 : 0;
}

function reachOf(
  { store, queues, elementsMax }: Run,
  operation: ListOperation,
  key: number,
  queue: Queue,
): Reach | null {
  const isFront = (end: ListEnd) => (decidedFront(queue) || end) === end;
  if (operation[0] === 'pop') return [isFront(operation[2]), 0, Math.min(operation[3], elementsMax)];
  if (operation[0] === 'move') return queues[operation[1][0]!] === queues[key] ? [isFront(operation[2]), 0, 1] : null;
  if (operation[0] !== 'range') return null;
  const [skip, count] = spanOf(queue.ready, operation[2], operation[3]);
  return [readsFromFront(store, queue, ListEnd.left), skip, Math.min(count, elementsMax)];
}

/** Returns true if it has found an expired element. It drops only as many as the entry has work left for. */
function dropIn(store: ListHost, queue: Queue, [fromFront, skip, count]: Reach): boolean {
  const { list } = queue;
  if (list === null) return false;
  const dropsMax = Math.max(dropsMin, store.lists.workLeft / dropWork);
  const positions: number[] = [];
  let distance = skip;
  list.each(fromFront, skip, count, (element) => {
    if (positions.length < dropsMax && store.expiry.hasExpired(queue, element, element.standing, 0))
      positions.push(fromFront ? distance : list.length - 1 - distance);
    distance++;
  });
  store.lists.spend(seekWork(skip) + elementWork * (distance - skip));
  if (positions.length === 0) return false;
  change(store, queue);
  store.lists.spend(seekWork(list.length) + dropWork * positions.length);
  list.remove(fromFront ? positions : positions.reverse(), ({ index, ordinal, bytes }) =>
    store.drops.dropTaken(queue, index, ordinal, bytes, 'expired'),
  );
  if (list.length === 0) queue.list = null;
  return true;
}
