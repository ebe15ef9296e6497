// A queue as a list with a left and a right end. PURE, without state.
//
//   the order of delivery:   higher priorities | returned messages | `Queue.list` | the fifo, due messages | lower priorities
//
// Publishes never enter `Queue.list`, and returns only if they have a place there (`../queue/list-places.ts`), so other queues pay nothing for lists.
// Before an operation, `gather` moves all ready messages there.
//
// Which end is the front: a push to an empty list goes to the back. If publishes have filled the list, a first pop takes from the front, and a first
// push keeps the usual front. Until then reads show the front on the left, and a trim decides for the left. Before state-machine version 36, every other
// operation decided for the usual front.
//
// Invariants: `Queue.list` is null or has elements. Once the front is decided, it stays until the queue is empty.

import type { Arguments } from '../metadata/topology-types.ts';
import { Delays } from '../queue/delays.ts';
import { type Element, Elements } from '../queue/elements.ts';
import { Fifo } from '../queue/fifo.ts';
import type { Queue, UngroupedFront } from '../queue/queue.ts';
import { standingOf } from '../queue/standing.ts';
import { parseArguments, type QueueTerms } from '../queue/terms.ts';
import { ListEnd } from './command.ts';
import type { ListHost } from './host.ts';

/** A value of `Queue.frontEnd`: the queue is in use as a list, but has only been read so far. */
export const undecidedFront = 3;

const hasListTerms = (terms: QueueTerms): boolean =>
  !terms.hasGroups && !terms.singleActive && terms.priorityMax === 0 && terms.messageTtl !== 0;

/** False for queues whose order or whose consumer a pop would not respect, or in which no element can wait. */
export const isFit = ({ terms, isGrouped, exclusive }: Queue): boolean =>
  hasListTerms(terms) && !isGrouped && exclusive === null;

/** The part of `isFit` that a node can tell from a queue's arguments. */
export const hasListArguments = (table: Arguments): boolean =>
  hasListTerms(parseArguments(JSON.stringify(table)).terms);

/** Returns the end that is the front, or 0 if no push or pop has decided that. */
export const decidedFront = ({ frontEnd }: Queue): number => (frontEnd === undecidedFront ? 0 : frontEnd);

/** Decides the front if that is open. */
const isFront = (queue: Queue, end: ListEnd): boolean =>
  (queue.frontEnd = decidedFront(queue) || queue.usualFrontEnd || ListEnd.left) === end;

/**
 * Like `isFront`, for an operation that is neither a push nor a pop. An open front stays open, so a read cannot change which element a worker pops
 * next. Such a list is read with its oldest element on the left, whatever its front was before.
 */
export function readsFromFront({ bounds }: ListHost, queue: Queue, end: ListEnd): boolean {
  if (!bounds.readsKeepFrontOpen) return isFront(queue, end);
  queue.frontEnd ||= undecidedFront;
  queue.isReadUndecided ||= queue.frontEnd === undecidedFront;
  return (decidedFront(queue) || ListEnd.left) === end;
}

/** False also while the ends are open. */
export const isBack = (queue: Queue, end: ListEnd): boolean =>
  (decidedFront(queue) || queue.usualFrontEnd || end) !== end;

export const decideFront = (queue: Queue, frontEnd: number): number =>
  decidedFront(queue) || (queue.frontEnd = queue.usualFrontEnd = frontEnd);

/** The front that a push at this end decides if the front is open. */
export const frontAfterPush = ({ usualFrontEnd }: Queue, end: ListEnd): number =>
  usualFrontEnd || (end === ListEnd.left ? ListEnd.right : ListEnd.left);

export const isGathered = ({ ready, list }: Queue): boolean => ready === (list?.length ?? 0);

/** Call it before a list changes. */
export function change(store: ListHost, queue: Queue): void {
  store.touch(queue);
  store.markDirty(queue);
  store.mix(queue.uid, 0x2545f491, queue.ready);
  store.lists.clients.disturb(queue);
  store.expiry.noteChange(queue);
}

/** Keeps a queue with `x-expires`. */
export function use(store: ListHost, queue: Queue | undefined): void {
  if (queue === undefined || queue.terms.expires < 0) return;
  store.touch(queue);
  store.expiry.noteUse(queue);
}

/** Moves all ready messages before the list into it, and `countMax` of those behind it. Returns how many it has moved. */
export function gather(store: ListHost, queue: Queue, countMax: number): number {
  change(store, queue);
  const list = queue.list ?? new Elements();
  const { length } = list;
  const before = new Elements();
  queue.list = null;
  while ((queue.ranks?.highest ?? 0) > queue.terms.rankUsual) before.add(takeFirst(store, queue, queue.ranks!));
  while (queue.returned?.length) before.add(takeFirst(store, queue, queue.returned));
  while (before.length > 0) list.add(before.take(false), true);
  for (let left = countMax; left > 0 && queue.ready > 0; left--)
    list.add(takeFirst(store, queue, queue.ungroupedFront));
  if (list.length > 0) queue.list = list;
  if (list.length > length && store.bounds.readsKeepFrontOpen) queue.isSharedList = true;
  return list.length - length;
}

function takeFirst({ expiry }: ListHost, queue: Queue, front: UngroupedFront): Element {
  const { index, ordinal, bytes } = front;
  const element = {
    index,
    ordinal,
    bytes,
    history: 0,
    standing: standingOf(queue.terms.rankUsual),
    hashLow: 0,
    hashHigh: 0,
  };
  if (front instanceof Delays) element.standing = expiry.noteDue(queue, index, ordinal, front.time, element.standing);
  else if (!(front instanceof Fifo)) [element.history, element.standing] = [front.history, front.standing];
  if (front === queue.ranks) queue.noteReady(index, ordinal);
  queue.shift(front);
  return element;
}

/** Adds an element that is new to the queue. Its time to live begins now. */
export function pushNew(store: ListHost, queue: Queue, element: Element, end: ListEnd): void {
  const { index, ordinal, bytes } = element;
  element.history = 0;
  element.standing = standingOf(queue.terms.rankUsual);
  // Another copy of the message may have left its expiration here.
  store.drops.forgetExpiration(queue, index, ordinal);
  if (queue.stamps !== null && index === store.entry) store.expiry.noteArrival(queue, index);
  else if (queue.stamps !== null)
    element.standing = store.expiry.noteLateArrival(queue, index, ordinal, element.standing);
  store.ledger.receive(queue);
  if (queue.isAbandoned) store.cancelAutoDelete(queue);
  queue.bytes += bytes;
  if (queue.ready + queue.reserved === 0) {
    queue.reopenFront();
    queue.usualFrontEnd = 0;
    queue.isSharedList = false;
  }
  decideFront(queue, frontAfterPush(queue, end));
  put(queue, element, end);
}

export function put(queue: Queue, element: Element, end: ListEnd): void {
  queue.noteReady(element.index, element.ordinal);
  (queue.list ??= new Elements()).add(element, isFront(queue, end));
}

/** There must be an element. The queue still counts its bytes, and knows when it expires. */
export function take(queue: Queue, end: ListEnd): Element {
  const list = queue.list!;
  if (list.length === 1) queue.list = null;
  const element = list.take(decideFront(queue, end) === end);
  // A place means nothing at another end, or in another list.
  if (element.hashLow === 0) element.hashHigh = 0;
  return element;
}

/** The size of what `take` would return; 0 if there is nothing. */
export function bytesAt(queue: Queue | undefined, end: number): number {
  let size = 0;
  queue?.list?.each((decidedFront(queue) || end) === end, 0, 1, ({ bytes }) => void (size = bytes));
  return size;
}

/** An element has left the queue for good. */
export function forget({ drops }: ListHost, queue: Queue, { index, ordinal, bytes }: Element): void {
  queue.bytes -= bytes;
  drops.forgetExpiration(queue, index, ordinal);
}
