// The timeouts of keys, as Redis's EXPIRE sets them. Since state-machine version 36. PURE, without state.
//
// A list's timeout ends when the list becomes empty. Nothing checks that when a message leaves, because every delivery would pay for it. Instead, the
// timeout of an empty list is ignored, and the next new message removes it (`Queue.reopenFront`). A message that returns to the empty list, such as a
// popped element that never reached its client, is therefore under the timeout again, unless DEL or PERSIST came first.
//
// Invariant: a queue with a timeout has a `frontEnd`. So it fills no reserves, and a publish that finds it empty calls `reopenFront`.

import { Removal } from '../balance.ts';
import type { Queue } from '../queue/queue.ts';
import { ExpireFlag, ListNote, type TimeoutOperation } from './command.ts';
import { change, undecidedFront } from './ends.ts';
import type { ListHost, Run } from './host.ts';
import { replaceLock } from './locking.ts';

const never = Number.POSITIVE_INFINITY;

export function carryOutOnTimeout(run: Run, [kind, [place], milliseconds, flags]: TimeoutOperation): void {
  const { store, client, keys, queues } = run;
  const [{ answers }, key, queue] = [client, keys[place!]!, queues[place!]];
  const lock = store.lists.locks.find(key, store.now);
  if (lock === undefined && !(queue && queue.ready + queue.reserved)) {
    if (kind === 'persist') clearTimeoutOf(store, queue);
    return answers.note(ListNote.empty);
  }
  const present = (lock?.until ?? queue!.listExpiresAt) || never;
  const origin = (flags & ExpireFlag.absolute) === 0 ? store.now : 0;
  if (kind === 'timeout') return answers.wideNumber(present === never ? 0 : Math.max(1, present - origin));
  const wanted = kind === 'persist' ? never : origin + milliseconds;
  const isChanged = kind === 'persist' ? present !== never : meetsConditions(flags, present, wanted);
  answers.note(ListNote.number, Number(isChanged));
  if (!isChanged) return;
  if (lock !== undefined)
    return replaceLock(store, key, wanted <= store.now ? null : { ...lock, until: wanted === never ? 0 : wanted });
  setTimeoutOf(store, queue!, wanted);
  expireIfDue(store, queue!);
}

function meetsConditions(flags: number, present: number, wanted: number): boolean {
  const has = (flag: number) => (flags & flag) !== 0;
  if (has(present === never ? ExpireFlag.ifTimed : ExpireFlag.ifUntimed)) return false;
  return !(has(ExpireFlag.ifLater) && wanted <= present) && !(has(ExpireFlag.ifEarlier) && wanted >= present);
}

/** `time`: milliseconds since 1970; Infinity removes the timeout. */
export function setTimeoutOf(store: ListHost, queue: Queue, time: number): void {
  change(store, queue);
  queue.listExpiresAt = time === never ? 0 : Math.max(time, store.now);
  queue.frontEnd ||= undecidedFront;
  store.fold(queue.listExpiresAt);
  store.expiry.updateDue(queue);
}

/** Also for an empty list, whose timeout would apply again to a message that returns. */
export function clearTimeoutOf(store: ListHost, queue: Queue | undefined): void {
  if (queue !== undefined && queue.listExpiresAt !== 0) setTimeoutOf(store, queue, never);
}

/** Empties the list like DEL if its timeout has passed. A restore in progress holds the timeout back. */
export function expireIfDue(store: ListHost, queue: Queue): void {
  if (queue.listExpiresAt === 0 || queue.listExpiresAt > store.now || queue.terms.isHeld) return;
  store.touch(queue);
  queue.listExpiresAt = 0;
  if (queue.ready === 0) return;
  change(store, queue);
  store.purge(queue, Removal.expired);
}
