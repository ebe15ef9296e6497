// Begins, continues and ends the redrives of queues (`redrive.ts`). PURE.

import type { Policy } from '../messages/letters.ts';
import type { MessageStore } from '../messages/store.ts';
import type { Ledger } from './ledger.ts';
import type { Queue } from './queue.ts';
import { Redrive, type RedriveState, underwayMax } from './redrive.ts';

/** Messages that may leave with one entry. */
const movesPerEntryMax = 1_024;

/** What redrives need from the store of queues. */
export interface RedriveHost {
  readonly now: number;
  readonly messages: MessageStore;
  readonly ledger: Ledger;
  readonly expiry: { updateDue(queue: Queue): void };
  openQueue(uid: number): Queue | undefined;
  /** The queue is about to change. */
  touch(queue: Queue): void;
  markDirty(queue: Queue): void;
  fold(value: number): void;
  mix(value: number, factor: number, addend: number): void;
  readonly drops: { forgetExpiration(queue: Queue, index: number, ordinal: number): void };
}

/** Begins a redrive; false if one is running. */
export function beginRedrive(store: RedriveHost, queue: Queue, to: string | null, perSecond: number): boolean {
  if (queue.redrive?.state === 'running') return false;
  store.touch(queue);
  store.fold(queue.uid);
  queue.redrive = new Redrive(queue, to, perSecond, queue.ready, store.now);
  if (queue.ready === 0) end(store, queue.redrive, 'done');
  store.expiry.updateDue(queue);
  return true;
}

/** Cancels the queue's redrive. False if none is running. */
export function cancelRedrive(store: RedriveHost, queue: Queue): boolean {
  if (queue.redrive?.state !== 'running') return false;
  store.touch(queue);
  store.fold(queue.uid);
  end(store, queue.redrive, 'cancelled');
  return true;
}

function end({ messages }: RedriveHost, redrive: Redrive, state: RedriveState): void {
  redrive.state = state;
  messages.letters.retire(redrive.policy);
}

/** Lets the messages leave whose time has come. The queue must be fresh. */
export function continueRedrive(store: RedriveHost, queue: Queue, redrive: Redrive): void {
  if (redrive.state !== 'running' || queue.leaving !== null) return;
  const due = 1 + Math.floor(((store.now - redrive.startedAt) * redrive.perSecond) / 1000) - redrive.moved;
  const room = Math.min(movesPerEntryMax, underwayMax - redrive.policy.kept, redrive.total - redrive.moved);
  for (let left = Math.min(due, room); left > 0 && queue.ready > 0; left--) {
    redriveFirst(store, queue, redrive.policy);
    redrive.moved++;
  }
  if (redrive.moved === redrive.total || queue.ready === 0) end(store, redrive, 'done');
}

/** The first ready message leaves the queue, to be delivered to another one. */
function redriveFirst(store: RedriveHost, queue: Queue, policy: Policy): void {
  const { front } = queue;
  const { index, ordinal, bytes } = front;
  queue.shift(front);
  queue.bytes -= bytes;
  store.drops.forgetExpiration(queue, index, ordinal);
  store.messages.letters.keep(policy, index, ordinal, 'rejected', bytes);
  store.mix(ordinal, 0xc2b2ae35, index);
  if (queue.isBlocked) store.markDirty(queue);
}

/** A message had no queue to go to: it is ready again. False if its queue was deleted. */
export function takeBack(store: RedriveHost, policy: Policy, index: number, ordinal: number, bytes: number): boolean {
  const queue = store.openQueue(policy.terms.uid);
  if (queue === undefined) return false;
  store.touch(queue);
  store.messages.retain(index, ordinal);
  // A shovel's message has already counted as moved. The others were present all along.
  if (policy.terms.kind === 'forwarded') store.ledger.receive(queue);
  queue.bytes += bytes;
  queue.giveBack(index, ordinal, bytes, 0, 0);
  store.markDirty(queue);
  const { redrive } = queue;
  if (redrive === null || redrive.policy.id !== policy.id) return true;
  redrive.moved--;
  if (redrive.state === 'running') end(store, redrive, 'failed');
  return true;
}
