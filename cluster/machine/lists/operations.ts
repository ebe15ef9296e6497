// Carries out and answers the operations of a transaction. `obstacles.ts` has made sure that each of them can be. PURE, without state.

import { Removal } from '../balance.ts';
import type { Element, Fingerprint } from '../queue/elements.ts';
import type { Queue } from '../queue/queue.ts';
import { isOfLock, isOfTimeout, ListEnd, ListNote, type ListOperation } from './command.ts';
import { bytesAt, change, decideFront, forget, pushNew, put, readsFromFront, take } from './ends.ts';
import type { ListHost, Run } from './host.ts';
import type { Key } from './keys.ts';
import { carryOutOnLock, isLocked, replaceLock } from './locking.ts';
import { carryOutOnTimeout, clearTimeoutOf } from './timeouts.ts';

/** To copy or move an element takes as long as to look at so many in a search. */
export const elementWork = 16;
/** To find a position in a list of this length, chunk by chunk. */
export const seekWork = (length: number): number => Math.floor(length / 256);
/** With so many unsettled answers in a shard, a client gets elements only up to `answersOwn` of its own. Rules of machine version 23. */
const answersTotalMax = 4 * 1024 * 1024;
const answersOwn = 4_096;

export function carryOut(run: Run, operation: ListOperation): void {
  if (isOfLock(operation)) return carryOutOnLock(run, operation);
  if (isOfTimeout(operation)) return carryOutOnTimeout(run, operation);
  const { store, client, keys, queues } = run;
  const key = operation[1][0] ?? -1;
  const queue = key < 0 ? undefined : queues[key];
  const length = queue?.ready ?? 0;
  switch (operation[0]) {
    case 'push':
      return push(run, queue!, operation[2], operation[3]);
    case 'pushIfThere':
      if (length > 0) return push(run, queue!, operation[2], operation[3]);
      store.debt.addElements(client.values.cut(true, operation[3]));
      break;
    case 'pop':
      return pop(run, operation[1], operation[2], operation[3]);
    case 'move':
      if (length === 0) return client.answers.note(ListNote.empty);
      return move(run, queue!, queues[operation[1][1]!]!, operation[2], operation[3]);
    case 'range':
      return range(run, queue, spanOf(length, operation[2], operation[3]));
    case 'trim':
      if (length > 0) trim(store, queue!, spanOf(length, operation[2], operation[3]));
      break;
    case 'remove':
      if (length > 0) return remove(run, queue!, operation);
      break;
    case 'find':
      return find(run, queue, operation);
    case 'delete':
      return deleteKey(run, keys[key]!, queue);
    case 'watch':
      store.lists.clients.watch(client, {
        ...keys[key]!,
        length,
        ...(isLocked(store, keys[key]!) && { isLocked: true }),
      });
      break;
    case 'check':
      store.lists.clients.unwatch(client);
      break;
    case 'length':
      return client.answers.note(ListNote.number, length + (queue?.reserved ?? 0));
    default:
      operation satisfies never;
  }
  client.answers.note(ListNote.number, length);
}

function deleteKey({ store, client }: Run, key: Key, queue: Queue | undefined): void {
  const [length, wasLocked] = [queue?.ready ?? 0, isLocked(store, key)];
  if (wasLocked) replaceLock(store, key, null);
  if (queue !== undefined && (length > 0 || queue.delays !== null)) {
    change(store, queue);
    store.purge(queue);
  }
  clearTimeoutOf(store, queue);
  client.answers.note(ListNote.number, wasLocked ? 1 : length);
}

/** Elements [skip, skip + count), from the left. */
type Span = readonly [skip: number, count: number];

export function spanOf(length: number, first: number, last: number): Span {
  const skip = Math.min(length, first < 0 ? Math.max(0, length + first) : first);
  return [skip, Math.max(0, Math.min(length, (last < 0 ? length + last : last) + 1) - skip)];
}

export function isTooLong({ store, client, elementsMax }: Run, count: number): boolean {
  const isCrowded = store.lists.clients.total.rows + count > answersTotalMax;
  return count > elementsMax || (isCrowded && count > 1 && client.answers.rows.length + count > answersOwn);
}

/** Counts elements of an answer. If there is no room for them it answers that, and returns false. */
function reserve(run: Run, count: number): boolean {
  const hasRoom = run.isChecked || !isTooLong(run, count);
  if (hasRoom) run.store.lists.spend(count * elementWork);
  else run.client.answers.note(ListNote.tooLong);
  return hasRoom;
}

export function copy({ store, client }: Run, element: Element): void {
  store.messages.retain(element.index, element.ordinal);
  client.answers.copy(element);
}

function push({ store, client, isChecked }: Run, queue: Queue, end: ListEnd, count: number): void {
  const { values, answers } = client;
  let total = 0;
  if (queue.terms.isLimited) values.each(true, 0, count, ({ bytes }) => void (total += bytes));
  if (!isChecked && queue.refuses(total, count)) {
    store.touch(queue);
    for (let left = count; left > 0; left--) {
      const { index, ordinal, bytes } = values.take(true);
      if (queue.terms.overflow === 'reject-publish') store.messages.release(index, ordinal);
      else {
        store.ledger.receive(queue);
        store.drops.dropMessage(queue, index, ordinal, 'maxlen', bytes);
      }
    }
    return answers.note(ListNote.full);
  }
  change(store, queue);
  for (let left = count; left > 0; left--) pushNew(store, queue, values.take(true), end);
  shorten(store, queue, count);
  answers.note(ListNote.number, queue.ready + queue.reserved);
}

/** If somebody waits, the queue drops its excess only after it has served them. */
function shorten({ lists, drops }: ListHost, queue: Queue, added: number): void {
  if (queue.isTooLong && queue.nextWaiting() === null && !lists.isAwaited(queue)) drops.trim(queue, added);
}

function pop(run: Run, keys: readonly number[], end: ListEnd, countMax: number): void {
  const { store, client, queues } = run;
  const place = keys.findIndex((key) => queues[key]?.ready);
  if (place < 0) return client.answers.note(ListNote.empty);
  const queue = queues[keys[place]!]!;
  const count = Math.min(countMax, queue.ready);
  if (!reserve(run, count)) return;
  client.answers.note(ListNote.popped, place);
  client.answers.note(ListNote.elements, count);
  if (count > 0) change(store, queue);
  queue.unsettled += count;
  for (let left = count; left > 0; left--) client.answers.popped(take(queue, end), queue.uid, end);
}

function move(run: Run, source: Queue, target: Queue, from: ListEnd, to: ListEnd): void {
  const { store, client } = run;
  if (!run.isChecked && source !== target && target.refuses(bytesAt(source, from)))
    return client.answers.note(ListNote.full);
  change(store, source);
  change(store, target);
  const element = take(source, from);
  client.answers.note(ListNote.elements, 1);
  copy(run, element);
  if (source === target) return put(source, element, to);
  store.ledger.remove(source, Removal.moved);
  forget(store, source, element);
  pushNew(store, target, element, to);
  shorten(store, target, 1);
}

function range(run: Run, queue: Queue | undefined, [skip, count]: Span): void {
  if (!reserve(run, count)) return;
  run.store.lists.spend(seekWork(skip));
  run.client.answers.note(ListNote.elements, count);
  queue?.list?.each(readsFromFront(run.store, queue, ListEnd.left), skip, count, (element) => copy(run, element));
}

function trim(store: ListHost, queue: Queue, [skip, count]: Span): void {
  change(store, queue);
  const list = queue.list!;
  const isLeftFront = readsFromFront(store, queue, ListEnd.left);
  // The client has counted from the left. A later push must not reverse the list between that client's next read and trim.
  if (count < list.length) decideFront(queue, ListEnd.left);
  const parts = [list.cut(isLeftFront, skip), list.cut(!isLeftFront, list.length - count)];
  if (count === 0) queue.list = null;
  for (const part of parts) {
    store.lists.spend(part.length);
    store.ledger.remove(queue, Removal.removed_by_client, part.length);
    if (queue.expirations === null) queue.bytes -= part.totalBytes;
    else part.each(true, 0, part.length, (element) => forget(store, queue, element));
    store.debt.addElements(part);
  }
}

export type Search = Extract<ListOperation, { 0: 'remove' | 'find' }>;

/** For a search that looks at so many elements. A match that it skips takes three times as long as another element. */
export const searchWork = ([, , , , , , , skip = 0]: Search, elements: number): number =>
  elements + 2 * Math.min(skip, elements);

/** Returns how far from the end of the search its matches are, `countMax` at most. */
function search(store: ListHost, queue: Queue | undefined, operation: Search, countMax: number): number[] {
  const [, , from, count, bytes, hashLow, hashHigh, skip = 0, lengthMax = 0] = operation;
  const list = queue?.list;
  const distances: number[] = [];
  if (list === undefined || list === null) return distances;
  const value: Fingerprint = [bytes, hashLow, hashHigh];
  const wanted = Math.min(count || countMax, countMax);
  const found = (distance: number) => distances.push(distance) < wanted;
  const seen = list.search(readsFromFront(store, queue!, from), value, skip, lengthMax || list.length, found);
  store.lists.spend(searchWork(operation, seen));
  return distances;
}

function remove({ store, client }: Run, queue: Queue, operation: Search): void {
  const list = queue.list!;
  const distances = search(store, queue, operation, list.length);
  client.answers.note(ListNote.number, distances.length);
  if (distances.length === 0) return;
  change(store, queue);
  store.lists.spend(distances.length * elementWork + seekWork(list.length));
  store.ledger.remove(queue, Removal.removed_by_client, distances.length);
  const positions = readsFromFront(store, queue, operation[2])
    ? distances
    : distances.map((far) => list.length - 1 - far).reverse();
  list.remove(positions, (element) => {
    forget(store, queue, element);
    store.messages.release(element.index, element.ordinal);
  });
  if (list.length === 0) queue.list = null;
}

function find(run: Run, queue: Queue | undefined, operation: Search): void {
  const distances = search(run.store, queue, operation, run.elementsMax + 1);
  if (!reserve(run, distances.length)) return;
  const { answers } = run.client;
  answers.note(ListNote.positions, distances.length);
  for (const far of distances)
    answers.note(ListNote.number, operation[2] === ListEnd.left ? far : queue!.ready - 1 - far);
}
