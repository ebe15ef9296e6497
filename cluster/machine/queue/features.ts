// What the extras of a publish mean for one of its queues, and the parts of a queue's state that only these features need. Since machine version 7.
// PURE.
//
// A queue without them has none of these parts, and its messages take the short way (`Arrivals.enqueue`).

import type { ByteReader, Steps } from '../bytes.ts';
import { type Sections, writtenAtOnceMax } from '../images.ts';
import { isOwnQueue } from '../own-queues.ts';
import type { Arrival } from './arrivals.ts';
import type { StoreBounds } from './bounds.ts';
import { Delays } from './delays.ts';
import { LastValues } from './last-values.ts';
import { MessageGroups } from './message-groups.ts';
import type { Consumer, Queue } from './queue.ts';
import { restoreRedrive } from './redrive.ts';
import { Repeats } from './repeats.ts';
import type { QueueStore } from './store.ts';
import { TimedLeases } from './timed-leases.ts';
import { Wills } from './wills.ts';

/** Ids of one queue that can count at the same time. More publishes are refused: to forget one early would let its repeat in. */
export const repeatsMax = 4 * 1024 * 1024;

export const repeatsMaxOf = ({ bounds }: QueueStore): number => bounds.repeatsMax ?? repeatsMax;

/** `repeat`: `queue.repeats` names the earlier message. */
export function enqueueWithExtras(store: QueueStore, queue: Queue, arrival: Arrival): 'taken' | 'refused' | 'repeat' {
  const { index, ordinal, bytes, expiration, priority, extras } = arrival;
  const group = queue.terms.hasGroups ? extras.group : 0;
  const enqueue = () => store.arrivals.enqueue(queue, index, ordinal, bytes, expiration, priority, extras.delay, group);
  if (extras.repeatKey === null || (store.bounds.broadcastsIgnoreIds && isOwnQueue(queue.name)))
    return enqueue() ? 'taken' : 'refused';
  const key = extras.repeatKey;
  store.touch(queue);
  queue.repeats?.forget(store.now, queue.terms.repeatWindow);
  if (queue.repeats?.has(key)) {
    store.fold(queue.uid);
    return 'repeat';
  }
  // A message that nobody would send again is taken without its id.
  if ((queue.repeats?.length ?? 0) >= repeatsMaxOf(store))
    return store.arrivals.takesAll && store.bounds.hasFanOuts && enqueue() ? 'taken' : 'refused';
  if (!enqueue()) return 'refused';
  const isFirst = queue.repeats === null;
  queue.repeats ??= new Repeats();
  queue.repeats.add(key, index, ordinal, store.now);
  if (isFirst) store.expiry.updateDue(queue);
  return 'taken';
}

const Part = {
  repeats: 1,
  delays: 2,
  groups: 4,
  timed: 8,
  redrive: 16,
  lastValues: 32,
  wills: 64,
  receipts: 128,
} as const;

/** True if the queue's structures for features are small enough to be written at once. */
export const areFeaturesSmall = ({ repeats, delays, groups, lastValues, wills }: Queue): boolean =>
  lastValues === null &&
  wills === null &&
  (repeats === null || repeats.length <= writtenAtOnceMax) &&
  (delays === null || delays.isSmall) &&
  (groups === null || groups.size <= writtenAtOnceMax);

export function captureFeatures(sections: Sections, queue: Queue, bounds: StoreBounds): void {
  const { repeats, delays, groups, timed, redrive, lastValues, wills, receipts } = queue;
  const hasGroups = groups !== null && groups.size > 0;
  sections.bytes.u8(
    (repeats !== null ? Part.repeats : 0) |
      (delays !== null ? Part.delays : 0) |
      (hasGroups ? Part.groups : 0) |
      (timed !== null ? Part.timed : 0) |
      (redrive !== null ? Part.redrive : 0) |
      (lastValues !== null ? Part.lastValues : 0) |
      (wills !== null ? Part.wills : 0) |
      (receipts !== null ? Part.receipts : 0),
  );
  repeats?.capture(sections);
  delays?.capture(sections);
  if (hasGroups) groups.capture(sections);
  timed?.capture(sections);
  redrive?.serialise(sections.bytes);
  lastValues?.capture(sections, bounds.hasSessions === true);
  wills?.capture(sections);
  if (receipts === null) return;
  sections.bytes.u32(receipts.size);
  for (const [number, value] of receipts) {
    sections.bytes.u32(number);
    // The value of a mark is a log index, which can exceed 32 bits.
    if (bounds.hasSessionMarks) sections.bytes.u64(value);
    else sections.bytes.u32(value);
  }
}

export function* restoreFeatures(reader: ByteReader, store: QueueStore, queue: Queue): Steps {
  const { live } = store.messages;
  const parts = reader.u8();
  if ((parts & Part.repeats) !== 0) {
    queue.repeats = new Repeats();
    yield* queue.repeats.restore(reader);
  }
  if ((parts & Part.delays) !== 0) {
    queue.delays = new Delays();
    yield* queue.delays.restore(reader, live);
    queue.bytes += queue.delays.totalBytes;
  }
  if ((parts & Part.groups) !== 0) {
    queue.groups = new MessageGroups(queue);
    yield* queue.groups.restore(reader, live);
    queue.bytes += queue.groups.totalBytes;
  }
  if ((parts & Part.timed) !== 0) {
    queue.timed = new TimedLeases(queue.uid);
    queue.bytes += yield* queue.timed.restore(reader, live);
    queue.unsettled += queue.timed.length;
    store.receivers.restored(queue);
  }
  if ((parts & Part.redrive) !== 0) queue.redrive = restoreRedrive(reader, queue);
  if ((parts & Part.lastValues) !== 0) {
    queue.lastValues = new LastValues();
    yield* queue.lastValues.restore(reader, live, store.bounds.hasSessions === true);
  }
  if ((parts & Part.wills) !== 0) {
    queue.wills = new Wills();
    yield* queue.wills.restore(reader, live);
  }
  if ((parts & Part.receipts) === 0) return;
  const readValue = () => (store.bounds.hasSessionMarks ? reader.u64() : reader.u32());
  queue.receipts = new Map(Array.from({ length: yield* reader.count(8) }, () => [reader.u32(), readValue()]));
}

/** Steps of `rejoinGroups` at a time. */
const rejoinedAtOnce = 1024;

/** The consumer's groups belong to it again, after its leases were restored. */
export function* rejoinGroups(consumer: Consumer): Steps {
  const { leases, queue } = consumer;
  const { groups } = queue;
  if (groups === null) return;
  let count = 0;
  for (let more = leases.seek(0); more; more = leases.advance()) {
    groups.rejoin(consumer, leases.index, leases.ordinal);
    if (++count % rejoinedAtOnce === 0) yield;
  }
}
