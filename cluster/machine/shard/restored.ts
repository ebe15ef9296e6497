// Takes the messages of a backup, each once and in order. Since machine version 34. PURE, without state.
//
// A cursor counts the messages that a series has brought to a queue. A message counts only at its own position, so a node can resend any of them.

import {
  hasParts,
  lifetimeOf,
  namedPriority,
  publishLayout,
  publishOffset,
  type RestoredHead,
  ResultCode,
  readGroupStream,
  readJson,
  readRestored,
} from '../commands.ts';
import { readExtras } from '../extras.ts';
import { ListEnd } from '../lists/command.ts';
import { setTimeoutOf } from '../lists/timeouts.ts';
import { routingKeyOf, viewPublish } from '../message-view.ts';
import { dueTime } from '../queue/delays.ts';
import { repeatsMaxOf } from '../queue/features.ts';
import { Repeats } from '../queue/repeats.ts';
import { parseRestoreStep } from '../streams/restoration.ts';
import type { NodeCommand } from './command-types.ts';
import { publish, retain } from './publishes.ts';

/** `queue` 0: the delayed messages that exchanges keep. */
export const restoreCursor = (series: number, queue: number): string => `restore ${series} ${queue}`;

export function applyRestored(command: NodeCommand): ResultCode {
  const { store, header, payload, view, at } = command;
  if (!store.bounds.takesRestored) return ResultCode.refused;
  const head = readRestored(payload, at);
  const publishAt = publishOffset(payload, at);
  const { cursors, parts } = store.messages;
  const cursor = restoreCursor(head.series, view.getUint32(publishAt + publishLayout.queues, true));
  command.value = cursors.get(cursor);
  if (command.value !== head.after) {
    if (hasParts(payload, at)) parts.drop(header.id);
    return ResultCode.outOfOrder;
  }
  const code = publish(command, publishAt, (_, __, bytesBefore) => add(command, publishAt, bytesBefore, head));
  if (code === ResultCode.ok) cursors.set(cursor, head.after + 1);
  return code;
}

/** Adds the deduplication ids or the list timeout of a backup to a queue that its restore holds. No queue is held before machine version 36. */
export function applyRestoredState({ store, payload, at }: NodeCommand): ResultCode {
  const queue = store.openQueue(readGroupStream(payload, at));
  const step = parseRestoreStep(readJson(payload, at));
  if (queue?.terms.isHeld !== true) return ResultCode.refused;
  if (step?.kind === 'timeout') {
    setTimeoutOf(store, queue, store.now + step.milliseconds);
    return ResultCode.ok;
  }
  if (step?.kind !== 'ids') return ResultCode.refused;
  store.touch(queue);
  store.fold(queue.uid);
  (queue.repeats ??= new Repeats()).addRows(step.rows, store.now, repeatsMaxOf(store));
  if (queue.repeats.length === 0) queue.repeats = null;
  store.expiry.updateDue(queue);
  return ResultCode.ok;
}

function add(command: NodeCommand, at: number, bytesBefore: number, { time, wasOut, ends }: RestoredHead): ResultCode {
  const { store, index, ordinal, payload, view } = command;
  const { flags, bodyStart, bodyEnd } = viewPublish(payload, at);
  const bytes = bytesBefore + bodyEnd - bodyStart;
  const delay = Math.max(0, time - store.now);
  const extras = { ...readExtras(payload, bodyEnd, view.getUint8(at + publishLayout.extras)), delay };
  const queue = store.openQueue(view.getUint32(at + publishLayout.queues, true));
  if (extras.lastValuesMax !== undefined) {
    // A will that was published during the restore is newer.
    const isOutdated = queue?.terms.isHeld && queue.lastValues?.has(routingKeyOf(viewPublish(payload, at)));
    return isOutdated ? ResultCode.ok : retain(command, at, bytes, extras.lastValuesMax);
  }
  if (extras.keptIn > 0) {
    store.messages.postpone(dueTime(store.now, delay), index, ordinal, bytes, extras.keptIn);
    return ResultCode.ok;
  }
  if (queue === undefined) return ResultCode.noQueue;
  const expiration = lifetimeOf(flags, view.getUint32(at + publishLayout.expiration, true));
  const priority = namedPriority(flags, view.getUint8(at + publishLayout.priority));
  const [frontEnd, usualFrontEnd] = [endOf(ends & 3), endOf(ends >> 2)];
  store.touch(queue);
  if (queue.ready === 0) queue.listExpiresAt = 0;
  if (queue.ready + queue.reserved === 0 && frontEnd + usualFrontEnd > 0)
    Object.assign(queue, { frontEnd, usualFrontEnd });
  store.lists.clients.disturb(queue);
  store.arrivals.restore(queue, { index, ordinal, bytes, expiration, priority, extras }, wasOut, frontEnd > 0);
  return ResultCode.ok;
}

const endOf = (value: number): number => (value === ListEnd.left || value === ListEnd.right ? value : 0);
