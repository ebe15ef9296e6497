// Adds the message of a publish to its queues. PURE, without state.

import { lifetimeOf, namedPriority, PublishFlag, publishLayout, ResultCode } from '../commands.ts';
import { type Extras, readExtras } from '../extras.ts';
import { exchangeOf, routingKeyOf, viewPublish } from '../message-view.ts';
import type { Arrival } from '../queue/arrivals.ts';
import { dueTime } from '../queue/delays.ts';
import { copyRejectionOf, overflowKey } from '../queue/deletion-markers.ts';
import { enqueueWithExtras } from '../queue/features.ts';
import { markerPrefix } from '../queue/last-values.ts';
import type { Queue } from '../queue/queue.ts';
import { setLastValue } from '../queue/retaining.ts';
import type { QueueStore } from '../queue/store.ts';
import type { NodeCommand } from './command-types.ts';
import { keepWill, publishOnce } from './sessions.ts';

/** Applies the publish at `at`, joined with its earlier parts if it has any. `add` puts the whole message into its queues. */
export function publish(command: NodeCommand, at: number, add = enqueue): ResultCode {
  const { store, header, index, view, ordinal } = command;
  if ((view.getUint8(at + publishLayout.flags) & PublishFlag.parts) === 0) return add(command, at, 0);
  const { parts } = store.messages;
  const bytesBefore = parts.join(header.id, index, ordinal);
  if (bytesBefore < 0) return ResultCode.refused;
  const code = add(command, at, bytesBefore);
  // From here on only queues and dead letters refer to the message.
  parts.release(index, ordinal);
  return code;
}

/** Adds the message of the publish at `at` to its queues, as its extras ask. The result is the message's place if it asked for that. */
function enqueue(command: NodeCommand, at: number, bytesBefore: number): ResultCode {
  const { store, index, payload, view, ordinal } = command;
  const flags = view.getUint8(at + publishLayout.extras);
  if (flags === 0 || !store.bounds.hasWorkFeatures)
    return enqueueMessage(store, view, at, index, ordinal, bytesBefore, null);
  const extras = readExtras(payload, viewPublish(payload, at).bodyEnd, flags);
  if (extras.receipt !== undefined || extras.will !== undefined || extras.lastValuesMax !== undefined) {
    const bytes = bytesBefore + view.getUint32(at + publishLayout.bodyBytes, true);
    if (extras.receipt !== undefined) return publishOnce(command, bytes, extras.receipt);
    if (extras.will !== undefined) return keepWill(command, at, bytes, extras);
    const queue = store.openQueue(view.getUint32(at + publishLayout.queues, true));
    // The restore would replace the value with an older one.
    if (queue?.terms.isHeld) return ResultCode.restoring;
    const values = extras.group > 0 ? queue?.lastValues : null;
    const rejection = values && copyRejectionOf(values, routingKeyOf(viewPublish(payload, at)), extras);
    return rejection ?? retain(command, at, bytes, extras.lastValuesMax!);
  }
  if (extras.keptIn > 0) return postpone(command, at, bytesBefore, extras);
  const offer: Offer = { extras, isTaken: false, repeatOf: null };
  const code = enqueueMessage(store, view, at, index, ordinal, bytesBefore, offer);
  if (code !== ResultCode.ok || !offer.extras.tellsPlace) return code;
  const { repeatOf } = offer;
  command.value = repeatOf?.index ?? index;
  command.extra = repeatOf?.ordinal ?? ordinal;
  return repeatOf === null ? ResultCode.placed : ResultCode.repeated;
}

/** Makes the message a last value of the first queue that it names. */
export function retain(command: NodeCommand, at: number, bytes: number, valuesMax: number): ResultCode {
  const { store, index, ordinal, payload, view } = command;
  if (!store.bounds.keepsLastValues) return ResultCode.refused;
  const queue = store.openQueue(view.getUint32(at + publishLayout.queues, true));
  if (queue === undefined) return ResultCode.noQueue;
  const message = viewPublish(payload, at);
  const lifetime = lifetimeOf(message.flags, view.getUint32(at + publishLayout.expiration, true));
  const until = lifetime < 0 || !store.bounds.hasSessions ? 0 : dueTime(store.now, lifetime);
  const value = { key: routingKeyOf(message), index, ordinal, bytes, until };
  const isSet =
    setLastValue(store, queue, value, valuesMax) ||
    (value.key.startsWith(markerPrefix) &&
      setLastValue(store, queue, { ...value, key: overflowKey }, Number.POSITIVE_INFINITY));
  return isSet ? ResultCode.ok : ResultCode.rejected;
}

/** The exchange keeps the message for its delay. */
function postpone(command: NodeCommand, at: number, bytesBefore: number, extras: Extras): ResultCode {
  const { store, index, ordinal, view } = command;
  if (!store.bounds.postpones) return ResultCode.refused;
  const bytes = bytesBefore + view.getUint32(at + publishLayout.bodyBytes, true);
  store.messages.postpone(dueTime(store.now, extras.delay), index, ordinal, bytes, extras.keptIn);
  if (!extras.tellsPlace) return ResultCode.ok;
  command.value = index;
  command.extra = ordinal;
  return ResultCode.placed;
}

/** The extras of a publish; whether a queue has taken it; and the earlier message that it repeats, if none has. */
interface Offer {
  readonly extras: Extras;
  isTaken: boolean;
  repeatOf: { readonly index: number; readonly ordinal: number } | null;
}

/**
 * Adds the message of the publish at `at` to its queues. `bytesBefore`: bytes of the body in earlier parts. The result is ok if at least one queue
 * has the message and none refused it.
 */
export function enqueueMessage(
  store: QueueStore,
  view: DataView,
  at: number,
  index: number,
  ordinal: number,
  bytesBefore: number,
  offer: Offer | null = null,
): ResultCode {
  const flags = view.getUint8(at + publishLayout.flags);
  const bytes = bytesBefore + view.getUint32(at + publishLayout.bodyBytes, true);
  const expiration = lifetimeOf(flags, view.getUint32(at + publishLayout.expiration, true));
  const priority = namedPriority(flags, view.getUint8(at + publishLayout.priority));
  const start = at + publishLayout.queues;
  const end = start + 4 * view.getUint16(at + publishLayout.queueCount, true);
  let isRouted = false;
  let isRefused = false;
  for (let uidAt = start; uidAt < end; uidAt += 4) {
    const queue = store.openQueue(view.getUint32(uidAt, true));
    if (queue === undefined) continue;
    isRouted = true;
    if (queue.isAbandoned) keepIfAddressed(store, queue, view, at);
    const isAccepted =
      offer === null
        ? store.arrivals.enqueue(queue, index, ordinal, bytes, expiration, priority)
        : accepts(store, queue, { index, ordinal, bytes, expiration, priority, extras: offer.extras }, offer);
    if (!isAccepted) isRefused = true;
  }
  if (isRefused) return ResultCode.rejected;
  return isRouted ? ResultCode.ok : ResultCode.noQueue;
}

/** Adds the message of the publish at `at` to one queue. False if that is deleted or refuses it: then its sender keeps the message. */
export function enqueueKept(
  { store, index, payload, view, ordinal }: NodeCommand,
  at: number,
  bytesBefore: number,
  uid: number,
): boolean {
  const queue = store.openQueue(uid);
  if (queue === undefined) return false;
  if (queue.isAbandoned) keepIfAddressed(store, queue, view, at);
  const { flags, bodyStart, bodyEnd } = viewPublish(payload, at);
  const expiration = lifetimeOf(flags, view.getUint32(at + publishLayout.expiration, true));
  const priority = namedPriority(flags, view.getUint8(at + publishLayout.priority));
  const extras = readExtras(payload, bodyEnd, view.getUint8(at + publishLayout.extras));
  const bytes = bytesBefore + bodyEnd - bodyStart;
  store.arrivals.isKept = true;
  const outcome = enqueueWithExtras(store, queue, { index, ordinal, bytes, expiration, priority, extras });
  store.arrivals.isKept = false;
  return outcome !== 'refused';
}

/**
 * Cancels a pending auto-delete if a message names the queue. Had the queue been deleted at once, the sender could have got its message back or
 * created the queue again. Messages that come through a binding do not count, or an abandoned subscription would fill the disk.
 */
function keepIfAddressed(store: QueueStore, queue: Queue, view: DataView, at: number): void {
  const message = viewPublish(Buffer.from(view.buffer, view.byteOffset, view.byteLength), at);
  if (exchangeOf(message) === '') store.cancelAutoDelete(queue);
}

/** Offers the message to one of its queues. False if that refuses it. */
function accepts(store: QueueStore, queue: Queue, arrival: Arrival, offer: Offer): boolean {
  const outcome = enqueueWithExtras(store, queue, arrival);
  if (outcome === 'taken') {
    offer.isTaken = true;
    offer.repeatOf = null;
  } else if (outcome === 'repeat' && !offer.isTaken)
    offer.repeatOf ??= { index: queue.repeats!.index, ordinal: queue.repeats!.ordinal };
  return outcome !== 'refused';
}
