// Checks dead letters that return to the queue in which they died: by a redrive, or because that queue is where the dead letters of the other one go.
// Pure.
//
// Such a message is in one queue of the circle at a time, and comes to the next one only by a death. So it cannot arrive anywhere more often than it
// was published and has died, no consumer gets it while another one holds it, and it ends with one ack. Nothing is said of circles whose queues may
// drop messages: their deaths are not seen.

import { type Copy, deadLetterChain, type Gathered, type Message } from './copies.ts';
import { countOf } from './count-of.ts';
import { isEnd, isHeld, mayBeRemoved } from './deliveries.ts';
import { type Lifetimes, never } from './lifetimes.ts';
import type { ReportViolation } from './violations.ts';

export function checkCircles(
  { messages }: Gathered,
  lifetimes: Lifetimes,
  end: number,
  drained: boolean,
  report: ReportViolation,
): void {
  const circles = new Set([...lifetimes.queues.keys()].filter((queue) => isCertain(lifetimes, queue)));
  if (circles.size === 0) return;
  for (const message of messages.values()) {
    const copies = message.copies.filter(({ queue }) => circles.has(queue));
    if (message.attempts !== 1 || copies.length === 0 || copies.length < message.copies.length) continue;
    checkArrivals(message, copies, report);
    checkHolders(message, copies, lifetimes, report);
    const isLost = copies.every((copy) => !copy.deliveries.some(isEnd) && !isHeld(copy, lifetimes));
    if (drained && message.confirmed !== never && isLost)
      report(
        'lost',
        end,
        message.id,
        `is in none of the queues ${copies.map(({ queue }) => queue)}, and was never acked`,
      );
  }
}

/** Whether the queue is in a circle of which every death and every end is seen. */
function isCertain(lifetimes: Lifetimes, queue: string): boolean {
  const { ends, isCircle } = deadLetterChain(lifetimes, queue);
  return (
    isCircle &&
    ends.includes(queue) &&
    ends.every((name) => {
      const lifetime = lifetimes.queues.get(name);
      if (lifetime === undefined || !lifetime.traits.lasting || lifetime.traits.drops) return false;
      return !mayBeRemoved(lifetime, -1) && !lifetime.consumers.some(({ noAck }) => noAck);
    })
  );
}

function checkArrivals({ id }: Message, copies: readonly Copy[], report: ReportViolation): void {
  const deaths = copies.flatMap(({ deliveries }) => deliveries).filter(({ settlement }) => settlement === 'discard');
  for (const { queue, isDeadLetter, deliveries } of copies) {
    const most = deaths.length + (isDeadLetter ? 0 : 1);
    const first = deliveries.filter(({ redelivered }) => !redelivered);
    if (first.length > most)
      report(
        'duplicate',
        first[most]!.place,
        id,
        `was dead-lettered ${countOf(deaths.length, 'time')}, but arrived in ${queue} ${countOf(first.length, 'time')}`,
      );
  }
}

function checkHolders({ id }: Message, copies: readonly Copy[], lifetimes: Lifetimes, report: ReportViolation): void {
  const deliveries = copies
    .flatMap((copy) => copy.deliveries.map((delivery) => ({ ...delivery, queue: copy.queue })))
    .sort((left, right) => left.place - right.place);
  for (const [i, delivery] of deliveries.entries()) {
    const before = deliveries[i - 1];
    const channel = before && lifetimes.channels.get(before.channel);
    if (before === undefined || channel?.trusted !== true) continue;
    // The delivery may have been in flight for a long time from a node that was given up.
    if (lifetimes.channels.get(delivery.channel)?.trusted !== true && delivery.asked < before.place) continue;
    const settlement = before.settled < delivery.place ? before.settlement : null;
    if (settlement === 'ack')
      report(
        'back',
        delivery.place,
        id,
        `was delivered from ${delivery.queue} after it had been acked in ${before.queue}`,
      );
    else if (settlement === null && delivery.place < channel.end)
      report(
        'two holders',
        delivery.place,
        id,
        `was delivered from ${delivery.queue} while it was unacked on channel ${before.channel}`,
      );
  }
}
