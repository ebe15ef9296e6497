// Keeps reserves from being noticed. Since machine version 12. PURE, without state.
//
// A reserve is what a quick worker was leased beyond its prefetch. Only the worker's node knows which of these messages it has delivered, so the
// machine never takes them back. It stops filling a queue's reserves instead: a quick worker uses up its reserve within two commits, and a late
// worker's node returns it. Requests that must see every waiting message are answered `returning` meanwhile, and their nodes repeat them.

import type { QueueHost } from './host.ts';
import type { Queue } from './queue.ts';

/** Reserves stay empty for this long after a request has waited for them, so that its repetition finds none. */
export const requestPauseMilliseconds = 3_000;
/** Reserves stay empty for this long after an urgent message, because more of them are likely. */
export const urgentPauseMilliseconds = 3_600_000;

/** True if a purge must wait, because messages that no client has seen may come back. */
export function mustPurgeWait(host: QueueHost, queue: Queue): boolean {
  if (!host.bounds.hidesReserves) return false;
  if (queue.reserved > 0) pause(host, queue, requestPauseMilliseconds);
  return queue.reserved > 0 || queue.leaving !== null;
}

/** True if a get must wait, because the first message may be in a reserve. For a node that may be dead it waits only if nothing else is ready. */
export function mustGetWait(host: QueueHost, queue: Queue): boolean {
  if (!host.bounds.hidesReserves || queue.reserved === 0) return false;
  pause(host, queue, requestPauseMilliseconds);
  return queue.ready === 0 || queue.attached.some(({ reserved, owner }) => reserved > 0 && !owner.suspended);
}

/** A message has arrived that comes before those in reserves: their nodes are told to return them. `delay`: the message's own. */
export function recallReserves(host: QueueHost, queue: Queue, delay: number): void {
  if (!host.bounds.hidesReserves) return;
  const { reserved, reservesPausedUntil } = queue;
  const wereRecalled = reservesPausedUntil > host.now + requestPauseMilliseconds;
  pause(host, queue, delay + urgentPauseMilliseconds);
  if (reserved === 0 || wereRecalled) return;
  for (const consumer of queue.attachedSorted())
    if (consumer.reserved > 0) consumer.owner.sink?.reserveRecalled(consumer.number);
}

/** Ends a pause that is over. A queue with declared priorities, or that refuses messages by its bytes, stays paused. Call this before serving. */
export function reviewPause({ bounds, now }: QueueHost, queue: Queue): void {
  if (!bounds.hidesReserves) return;
  const { priorityMax, bytesMax, overflow } = queue.terms;
  if (priorityMax > 0 || (bytesMax >= 0 && overflow !== 'drop-head')) queue.reservesPausedUntil ||= 1;
  else if (queue.reservesPausedUntil <= now) queue.reservesPausedUntil = 0;
}

function pause(host: QueueHost, queue: Queue, milliseconds: number): void {
  host.touch(queue);
  queue.reservesPausedUntil = Math.max(queue.reservesPausedUntil, host.now + milliseconds);
}
