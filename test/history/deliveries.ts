// Checks how each message in each queue ended: every message must end, and only once. Pure.
//
// A message has ended when a consumer acked it, or rejected it without a dead-letter queue, or got it without acknowledgements. AMQP does not answer
// an ack: on a channel that the broker gave up, it may or may not be applied. On a channel that was never given up (`trusted`) it is applied, and no
// other consumer may get that channel's messages.

import { type Copy, deadLetterChain, type Gathered, type SeenDelivery } from './copies.ts';
import { countOf } from './count-of.ts';
import type { HistoryEvent } from './events.ts';
import { type Lifetimes, never, type QueueLifetime } from './lifetimes.ts';
import type { ReportViolation } from './violations.ts';

export function checkDeliveries(
  { messages }: Gathered,
  lifetimes: Lifetimes,
  events: readonly HistoryEvent[],
  drained: boolean,
  report: ReportViolation,
): void {
  const emptiness = emptyGets(lifetimes);
  for (const { copies } of messages.values()) {
    for (const copy of copies) {
      checkHidden(copy, lifetimes, emptiness.get(copy.queue) ?? [], report);
      // If dead letters move in a circle, `circles.ts` follows the message through all its queues.
      if (!deadLetterChain(lifetimes, copy.queue).isCircle) checkHolders(copy, lifetimes, report);
      checkRemoved(copy, lifetimes, report);
    }
  }
  if (!drained) return;
  const lost = new Map<string, { readonly copy: Copy; readonly isLost: boolean }[]>();
  for (const { copies } of messages.values()) {
    for (const copy of copies) {
      if (copy.surePublish < 0) continue;
      const key = `${copy.queue} ${copy.message.channel}`;
      const row = lost.get(key);
      const one = { copy, isLost: isLost(copy, lifetimes, events.length) };
      if (row === undefined) lost.set(key, [one]);
      else row.push(one);
    }
  }
  for (const row of lost.values()) reportLost(row, events.length, report);
}

/** Losing a channel's newest messages suggests a bug in replication, the oldest ones in recovery. */
function reportLost(
  row: readonly { readonly copy: Copy; readonly isLost: boolean }[],
  end: number,
  report: ReportViolation,
): void {
  const firstKept = row.findIndex(({ isLost }) => !isLost);
  const lastKept = row.findLastIndex(({ isLost }) => !isLost);
  for (const [i, { copy, isLost }] of row.entries()) {
    if (!isLost) continue;
    const share = firstKept < 0 ? 'all' : i < firstKept ? 'the oldest' : i > lastKept ? 'the newest' : 'some';
    const { message, queue, deliveries } = copy;
    const how = deliveries.length > 0 ? 'was delivered, not settled, and never redelivered' : 'was never delivered';
    const text = `was confirmed in ${queue} and ${how} (channel ${message.channel} lost ${share} of its messages there)`;
    report('lost', end, message.id, text);
  }
}

function isLost(copy: Copy, lifetimes: Lifetimes, end: number): boolean {
  const { queue, message, surePublish, deliveries } = copy;
  const lifetime = lifetimes.queues.get(queue);
  if (lifetime === undefined || !lifetime.traits.lasting) return false;
  if (deliveries.some(isEnd) || isHeld(copy, lifetimes)) return false;
  if (mayBeRemoved(lifetime, surePublish)) return false;
  const isDiscarded = deliveries.some(({ settlement }) => settlement === 'discard');
  const mayDisappear = isDiscarded || lifetime.traits.drops || message.expires;
  if (!mayDisappear) return !mayBeConsumedUnseen(lifetime, surePublish);
  const to = lifetime.traits.deadLetterTo;
  if (to === null || lifetimes.queues.get(to)?.presence.isThere(surePublish, end) !== true) return false;
  return !isDeadLetterSafe(copy, to, lifetimes);
}

/** Whether the message is in the dead-letter queue, or was dropped there by the rules. */
function isDeadLetterSafe({ message, queue }: Copy, to: string, lifetimes: Lifetimes): boolean {
  const deadLetter = message.copies.find((copy) => copy.queue === to);
  if (deadLetterChain(lifetimes, queue).isCircle) return true;
  const lifetime = lifetimes.queues.get(to)!;
  // Messages that the dead-letter queue drops or forwards are not followed further.
  if (lifetime.traits.drops || lifetime.traits.deadLetterTo !== null || mayBeRemoved(lifetime, message.published))
    return true;
  if (mayBeConsumedUnseen(lifetime, message.published)) return true;
  if (deadLetter === undefined) return false;
  return (
    isHeld(deadLetter, lifetimes) || deadLetter.deliveries.some((one) => isEnd(one) || one.settlement === 'discard')
  );
}

export const isEnd = ({ settlement, consumer }: SeenDelivery): boolean =>
  settlement === 'ack' || consumer?.noAck === true;

/** Whether a consumer holds the message, on a channel that is open. */
export function isHeld({ deliveries }: Copy, lifetimes: Lifetimes): boolean {
  const last = deliveries.at(-1);
  return last !== undefined && last.settlement === null && lifetimes.channels.get(last.channel)?.end === never;
}

/** Whether a purge, or the deletion of the queue, may have removed what was published at `place`. */
export function mayBeRemoved({ purges, deletes }: QueueLifetime, place: number): boolean {
  return purges.some(({ to }) => to > place) || deletes.some(({ to }) => to > place);
}

/** Whether a consumer without acknowledgements may have been sent the message, and have ended before it arrived. */
function mayBeConsumedUnseen({ consumers }: QueueLifetime, place: number): boolean {
  return consumers.some(({ noAck, stopping, over }) => noAck && stopping !== never && over > place);
}

/**
 * Checks that a message has one holder at a time, and none once it is settled. For a message that was published twice, checks only the number of
 * first deliveries.
 */
function checkHolders(
  { queue, message, attempts, deliveries }: Copy,
  lifetimes: Lifetimes,
  report: ReportViolation,
): void {
  let first = 0;
  for (const [i, delivery] of deliveries.entries()) {
    if (!delivery.redelivered && ++first === attempts + 1) {
      const text = `was published to ${queue} ${countOf(attempts, 'time')}, but delivered ${countOf(first, 'time')} without the redelivered flag`;
      report('duplicate', delivery.place, message.id, text);
    }
    const before = deliveries[i - 1];
    if (before === undefined || attempts > 1) continue;
    const channel = lifetimes.channels.get(before.channel);
    if (channel?.trusted !== true) continue;
    // The delivery may have been in flight for a long time from a node that was given up, and have been sent before the other one.
    if (lifetimes.channels.get(delivery.channel)?.trusted !== true && delivery.asked < before.place) continue;
    const settlement = before.settled < delivery.place ? before.settlement : null;
    if (settlement === 'requeue' || settlement === 'reject') continue;
    if (settlement !== null || before.consumer?.noAck === true)
      report(
        'back',
        delivery.place,
        message.id,
        `was delivered from ${queue} after channel ${before.channel} had settled it`,
      );
    else if (delivery.place < channel.end)
      report(
        'two holders',
        delivery.place,
        message.id,
        `was delivered to channel ${delivery.channel} while it was unacked on channel ${before.channel}`,
      );
  }
}

/** Gets that found nothing, for each queue whose messages do not disappear unseen; in the order of their requests. */
function emptyGets({
  queues,
  invocations,
}: Lifetimes): Map<string, { readonly place: number; readonly answered: number }[]> {
  const gets = new Map<string, { readonly place: number; readonly answered: number }[]>();
  for (const { operation, place, answer, answered } of invocations) {
    if (operation.kind !== 'get' || answer !== 'empty') continue;
    const lifetime = queues.get(operation.queue);
    if (
      lifetime?.traits.lasting !== true ||
      lifetime.traits.drops ||
      lifetime.purges.length > 0 ||
      lifetime.deletes.length > 0
    )
      continue;
    const known = gets.get(operation.queue);
    if (known === undefined) gets.set(operation.queue, [{ place, answered }]);
    else known.push({ place, answered });
  }
  return gets;
}

/** A get must find a message that was confirmed before the request, and delivered to no consumer before the answer. */
function checkHidden(
  { queue, message, surePublish, isDeadLetter, deliveries }: Copy,
  lifetimes: Lifetimes,
  gets: readonly { readonly place: number; readonly answered: number }[],
  report: ReportViolation,
): void {
  const [first] = deliveries;
  if (gets.length === 0 || first === undefined || first.redelivered || isDeadLetter || message.expires) return;
  if (surePublish < 0 || message.attempts > 1 || message.inTransaction) return;
  // A get does not find the messages of another consumer's groups.
  if (message.group !== null) return;
  const late = firstBehind(gets, message.confirmed);
  if (late === undefined || late.answered >= first.asked) return;
  const mayHold = lifetimes.queues
    .get(queue)!
    .consumers.some(
      ({ name, begin, over }) => name !== first.consumer?.name && begin < late.answered && over > message.published,
    );
  if (!mayHold) report('hidden', late.answered, message.id, `was in ${queue} when a get reported that queue as empty`);
}

function firstBehind<T extends { readonly place: number }>(rows: readonly T[], place: number): T | undefined {
  let low = 0;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (rows[middle]!.place <= place) low = middle + 1;
    else high = middle;
  }
  return rows[low];
}

/** Messages in a queue before its deletion, or before a purge while no other consumer could hold them, must never come again. */
function checkRemoved(
  { queue, message, isDeadLetter, deliveries }: Copy,
  lifetimes: Lifetimes,
  report: ReportViolation,
) {
  const lifetime = lifetimes.queues.get(queue);
  if (lifetime === undefined || isDeadLetter || message.open > 0) return;
  for (const { from, to } of lifetime.deletes) {
    if (to === never || message.lastConfirmed > from) continue;
    // A node that does not know the queue yet also answers "ok", because the declaration has not been answered yet.
    if (!lifetime.presence.isThere(message.lastConfirmed, from)) continue;
    const late = deliveries.find(({ consumer }) => consumer !== undefined && consumer.begin > to);
    if (late === undefined) continue;
    report(
      'back',
      late.place,
      message.id,
      `was delivered from ${queue} after the deletion of that queue had removed it`,
    );
    return;
  }
  const firstConsumed = Math.min(never, ...lifetime.consumers.map(({ begin }) => begin));
  for (const { from, to } of lifetime.purges) {
    if (to === never || message.lastConfirmed > from || firstConsumed < to || deliveries.length === 0) continue;
    report('back', deliveries[0]!.place, message.id, `was delivered from ${queue} after a purge had removed it`);
    return;
  }
  const late = deliveries.find((delivery, i) => i > 0 && wasPurgedBetween(deliveries[i - 1]!, delivery, lifetime));
  if (late !== undefined && message.attempts === 1)
    report('back', late.place, message.id, `was delivered from ${queue} after it had been requeued and then purged`);
}

/** The message was returned, and then purged on the same channel, before the next consumer started, while no other could hold it unseen. */
function wasPurgedBetween(before: SeenDelivery, after: SeenDelivery, { purges, consumers }: QueueLifetime): boolean {
  if (before.settlement !== 'requeue' && before.settlement !== 'reject') return false;
  return purges.some(
    ({ from, to, channel }) =>
      channel === before.channel &&
      from > before.settled &&
      to < after.asked &&
      !consumers.some(({ begin, over }) => begin < to && over > before.settled),
  );
}

/** A purge removes as many messages as it reports: no more confirmed ones may be missing. */
export function checkPurges({ messages }: Gathered, lifetimes: Lifetimes, end: number, report: ReportViolation): void {
  const removed = new Map<string, number>();
  for (const { copies, expires } of messages.values()) {
    for (const { queue, surePublish, deliveries } of copies) {
      if (expires || surePublish < 0 || deliveries.length > 0) continue;
      const lifetime = lifetimes.queues.get(queue);
      if (lifetime !== undefined && mayBeRemoved(lifetime, surePublish))
        removed.set(queue, (removed.get(queue) ?? 0) + 1);
    }
  }
  for (const { name, traits, purges, deletes, consumers } of lifetimes.queues.values()) {
    if (!traits.lasting || traits.drops || purges.length === 0 || deletes.length > 0) continue;
    if (purges.some(({ messages }) => messages === null) || consumers.some(({ noAck }) => noAck)) continue;
    const reported = purges.reduce((sum, purge) => sum + purge.messages!, 0);
    const missing = removed.get(name) ?? 0;
    if (missing > reported)
      report(
        'purge',
        end,
        name,
        `reported ${countOf(reported, 'purged message')}, but ${countOf(missing, 'message')} disappeared`,
      );
  }
}
