// Checks that no message is delivered before its time: after the delay that its publisher asked for, and that its queue demands of retries. Pure.

import type { Gathered } from './copies.ts';
import type { HistoryEvent } from './events.ts';
import type { ReportViolation } from './violations.ts';

/** Clocks that follow each other may run this much faster than the time of the history. */
const leastPart = 0.9;
/** A node that has just started knows the time by messages that may have come so late; then it catches up, in one leap. In milliseconds. */
const leapMax = 500;
const isEarly = (after: number, wanted: number) => after < wanted * leastPart - leapMax;

export function checkDelays(events: readonly HistoryEvent[], { messages }: Gathered, report: ReportViolation): void {
  const retries = new Map<string, number>();
  for (const event of events)
    if (event.kind === 'invoke' && event.operation.kind === 'declare')
      retries.set(event.operation.queue, event.operation.retryMilliseconds ?? 0);
  const passed = (from: number, to: number) => events[to]!.at - events[from]!.at;
  for (const { id, published, delay, attempts, copies } of messages.values())
    for (const { queue, deliveries } of copies) {
      const retry = retries.get(queue) ?? 0;
      for (const [i, { place }] of deliveries.entries()) {
        const after = passed(published, place);
        if (isEarly(after, delay))
          report('early', place, id, `was delivered ${after} ms after it was published with a delay of ${delay} ms`);
        const before = deliveries[i - 1];
        const isReturned = before?.settlement === 'requeue' || before?.settlement === 'reject';
        // If the message was sent twice, the queue may have it twice.
        if (!isReturned || attempts > 1) continue;
        // A client whose node is cut off does not know that its message was taken back.
        if (before.settled > place) continue;
        const since = passed(before.settled, place);
        if (isEarly(since, retry))
          report(
            'early',
            place,
            id,
            `was redelivered ${since} ms after it was requeued, though ${queue} has a retry delay of ${retry} ms`,
          );
      }
    }
}
