// Checks leases for a time: a message has one holder until the lease ends, and none once it was accepted. Pure.
//
// Receives of a message are numbered. While one holds, the next does not begin: a later one proves that the earlier ended. No clock is needed.

import type { Copy, Gathered, SeenDelivery } from './copies.ts';
import type { ReportViolation } from './violations.ts';

export function checkLeases({ messages }: Gathered, report: ReportViolation): void {
  for (const { copies } of messages.values())
    for (const copy of copies) {
      // A message that was published more than once is left out: its deliveries do not tell which copy they brought.
      if (copy.attempts === 1) for (const delivery of copy.deliveries) checkLease(copy, delivery, report);
    }
}

function checkLease({ message, queue, deliveries }: Copy, lease: SeenDelivery, report: ReportViolation): void {
  const { receives, changes, place } = lease;
  if (receives === null) return;
  const twin = deliveries.find((other) => other !== lease && other.receives === receives && other.place > place);
  if (twin !== undefined)
    report(
      'two holders',
      twin.place,
      message.id,
      `was delivered from ${queue} to two clients with the same receive count (${receives})`,
    );
  for (const { place: asked, change, answer, answered } of changes) {
    if (answer !== 'done') continue;
    const later = deliveries.find(
      (other) =>
        (other.receives !== null && other.receives > receives && (change === 'accept' || other.place < asked)) ||
        (other.receives === null && change === 'accept' && other.place > answered),
    );
    if (later === undefined) continue;
    const text = `was delivered from ${queue} though it was leased to receive ${receives}, whose "${change}" request succeeded`;
    report(change === 'accept' && later.place > answered ? 'back' : 'two holders', later.place, message.id, text);
  }
}
