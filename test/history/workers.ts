// Checks that consumers hold no more than their prefetch, whatever their nodes keep ready for them. For queues with the trait `workers`. Pure.
//
// A client cannot see which messages are on their way to a consumer, only how many can be. So these rules count: no more messages than the consumers'
// prefetch escape a purge or a get, pass an urgent message, or count as failed without a reason.

import type { Copy, Gathered, SeenDelivery } from './copies.ts';
import { countOf } from './count-of.ts';
import type { HistoryEvent } from './events.ts';
import { type Lifetimes, never, type QueueLifetime } from './lifetimes.ts';
import type { ReportViolation } from './violations.ts';

export function checkWorkers(
  events: readonly HistoryEvent[],
  { messages }: Gathered,
  lifetimes: Lifetimes,
  report: ReportViolation,
): void {
  for (const queue of lifetimes.queues.values()) {
    if (queue.traits.workers === undefined) continue;
    const copies = [...messages.values()]
      .flatMap((message) => message.copies)
      .filter((copy) => copy.queue === queue.name && copy.attempts === 1 && copy.deliveries.length > 0);
    checkEmptied(queue, copies, lifetimes, report);
    checkUrgent(queue, copies, report);
    checkFailures(queue, copies, events, report);
    if (queue.traits.workers === 'single') checkSuccessors(copies, report);
  }
}

/** The consumers that may have had messages at `place`. */
const holders = ({ consumers }: QueueLifetime, place: number) =>
  consumers.filter(({ begin, over }) => begin < place && over === never);
const sum = (numbers: readonly number[]) => numbers.reduce((total, number) => total + number, 0);
const isReturned = ({ settlement }: SeenDelivery) => settlement === 'requeue' || settlement === 'reject';

/** After a purge or an empty get, earlier messages come only if consumers had them. */
function checkEmptied(
  queue: QueueLifetime,
  copies: readonly Copy[],
  { invocations }: Lifetimes,
  report: ReportViolation,
) {
  for (const { operation, place, answer, answered } of invocations) {
    const isEmptied =
      (operation.kind === 'purge' && answer === 'ok') || (operation.kind === 'get' && answer === 'empty');
    if (!isEmptied || operation.queue !== queue.name) continue;
    const later = copies.filter(({ message, deliveries: [first] }) => {
      const isOfEarlierGet = first!.asked < answered && first!.consumer?.over !== never;
      return message.confirmed < place && first!.place > answered && !isOfEarlierGet;
    });
    const heldMax = sum(holders(queue, answered).map(({ prefetch }) => prefetch));
    if (later.length <= heldMax) continue;
    const text = `delivered ${countOf(later.length, 'earlier message')} after a ${operation.kind} had left or found it empty; its consumers could have prefetched at most ${heldMax}`;
    report(operation.kind === 'purge' ? 'back' : 'hidden', answered, queue.name, text);
  }
}

/** Once an urgent message is confirmed, the only consumer gets no more other messages before it than can be on their way. */
function checkUrgent(queue: QueueLifetime, copies: readonly Copy[], report: ReportViolation): void {
  for (const { message, deliveries } of copies) {
    if (message.priority === 0) continue;
    const { place, consumer } = deliveries[0]!;
    if (consumer === undefined || holders(queue, place).some((other) => other !== consumer)) continue;
    const passing = copies
      .filter((other) => other.message.priority < message.priority)
      .flatMap((other) => other.deliveries)
      .filter((other) => other.consumer === consumer && other.place > message.confirmed && other.place < place);
    if (passing.length > consumer.prefetch)
      report(
        'order',
        place,
        message.id,
        `had high priority, but ${countOf(passing.length, 'other message')} overtook it at ${consumer.name} after it was confirmed`,
      );
  }
}

/** A delivery fails if its client returns it, or if its consumer ends. */
function checkFailures(
  queue: QueueLifetime,
  copies: readonly Copy[],
  events: readonly HistoryEvent[],
  report: ReportViolation,
) {
  const failures = copies.map(({ deliveries }) => {
    const counts = deliveries
      .map(({ place }) => events[place]!)
      .map((event) => (event.kind === 'deliver' ? event.count : 0));
    return Math.max(0, Math.max(...counts) - deliveries.filter(isReturned).length);
  });
  const failedMax = sum(queue.consumers.map(({ prefetch }) => prefetch));
  if (sum(failures) <= failedMax) return;
  const text = `counted ${countOf(sum(failures), 'failed delivery', 'failed deliveries')} for closed consumers, which could have prefetched at most ${failedMax}`;
  report('overcounted', events.length, queue.name, text);
}

/** Each single active consumer gets the messages in order, also those of its predecessor. Messages that a client has returned have no fixed place. */
function checkSuccessors(copies: readonly Copy[], report: ReportViolation): void {
  const latest = new Map<string, Copy['message']>();
  const ordered = copies
    .filter(({ deliveries }) => !deliveries.some(isReturned))
    .flatMap(({ message, deliveries }) => deliveries.map(({ place, channel }) => ({ message, place, channel })))
    .sort((a, b) => a.place - b.place);
  for (const { message, place, channel } of ordered) {
    const key = `${channel} ${message.channel}`;
    const before = latest.get(key);
    if (before === undefined || before.published < message.published) latest.set(key, message);
    else
      report(
        'order',
        place,
        message.id,
        `was delivered to the single active consumer of ${channel} after ${before.id}`,
      );
  }
}
