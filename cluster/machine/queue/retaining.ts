// The rules for the messages that a queue keeps beside its own: last values (`last-values.ts`) and wills (`wills.ts`). PURE, without state.

import { Removal } from '../balance.ts';
import { dueTime } from './delays.ts';
import type { QueueHost } from './host.ts';
import { type LastValue, LastValues } from './last-values.ts';
import type { Queue } from './queue.ts';
import { type Will, Wills } from './wills.ts';

export const exceedsLastValues = ({ lastValues }: Queue, key: string, bytes: number, valuesMax: number): boolean =>
  bytes > 0 && (lastValues?.countLike(key) ?? 0) >= valuesMax && lastValues?.has(key) !== true;

/** An empty body deletes the last value. False if the queue has `valuesMax` others. `deletion`: how a deleted value counts. */
export function setLastValue(
  host: QueueHost,
  queue: Queue,
  value: LastValue,
  valuesMax: number,
  deletion: Removal = Removal.removed_by_client,
): boolean {
  const { key, index, ordinal, bytes } = value;
  if (exceedsLastValues(queue, key, bytes, valuesMax)) return false;
  const values = queue.lastValues ?? new LastValues();
  host.touch(queue);
  host.mix(queue.uid, 0x2c1b3c6d, bytes);
  if (bytes > 0) {
    host.messages.retain(index, ordinal);
    host.ledger.receive(queue);
  }
  const old = bytes > 0 ? values.set(value) : values.delete(key);
  if (old !== undefined) {
    host.messages.release(old.index, old.ordinal);
    host.ledger.remove(queue, bytes > 0 ? Removal.compacted : deletion);
  }
  queue.lastValues = values.size === 0 ? null : values;
  if (value.until > 0) host.expiry.updateDue(queue);
  return true;
}

/** The name under which a will is awaited while it is on its way. */
export const willName = ({ uid }: Queue, name: string): string => `${uid} will ${name}`;

/** Adds a will, or changes one. */
export function setWill(host: QueueHost, queue: Queue, will: Will): void {
  host.touch(queue);
  host.mix(queue.uid, 0x297a2d39, will.due);
  (queue.wills ??= new Wills()).set(will);
  if (will.due > 0) host.expiry.updateDue(queue);
}

export function dropWill(host: QueueHost, queue: Queue, { name, index, ordinal }: Will): void {
  host.touch(queue);
  host.fold(index);
  host.messages.release(index, ordinal);
  queue.wills!.delete(name);
  if (queue.wills!.size === 0) queue.wills = null;
}

/** A full queue drops its copy: a fleet that comes and goes must not pile up wills before it. */
export function publishWill(host: QueueHost, queue: Queue, will: Will): void {
  const { name, key, index, ordinal, bytes, lastValuesMax, lifetime } = will;
  const until = lifetime === 0 ? 0 : dueTime(host.now, lifetime);
  const valuesMax = host.bounds.checksWillsEarly ? Number.POSITIVE_INFINITY : lastValuesMax;
  if (lastValuesMax > 0) setLastValue(host, queue, { key, index, ordinal, bytes, until }, valuesMax);
  host.messages.sendAwaited(willName(queue, name), queue.vhost, index, ordinal, null);
  dropWill(host, queue, will);
}

/** The connections of a node have ended. */
export function orphanWills(host: QueueHost, queue: Queue, node: number): void {
  for (const will of queue.wills?.rows() ?? [])
    if (will.node === node && will.due === 0) setWill(host, queue, { ...will, due: dueTime(host.now, will.delay) });
}

/** Drops one expired last value, or publishes one will. One of them must be due. */
export function takeRetainedDue(host: QueueHost, queue: Queue): void {
  const { lastValues, wills } = queue;
  if (lastValues !== null && lastValues.due <= host.now)
    setLastValue(host, queue, { ...lastValues.firstToExpire, bytes: 0, until: 0 }, 0, Removal.removed_by_retention);
  else publishWill(host, queue, wills!.first);
}
