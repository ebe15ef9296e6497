// Checks ordered groups: each has one consumer at a time, and its messages come in order, whichever consumers get them. Pure.
// A consumer with a selector skips the messages that it does not match, and no others.
//
// Only channels that the broker never gave up count: others may see messages late, when their group has long gone to another consumer.

import type { Copy, Gathered, SeenDelivery } from './copies.ts';
import { type Lifetimes, mayTake, never } from './lifetimes.ts';
import type { ReportViolation } from './violations.ts';

interface Group {
  /** Deliveries that were not settled when a later one came. */
  held: SeenDelivery[];
  /** The latest sent message among those delivered so far, for each publishing channel. */
  readonly latest: Map<string, Copy>;
  /** The deliveries of messages with labels so far. */
  readonly labelled: { readonly copy: Copy; readonly delivery: SeenDelivery }[];
}

export function checkGroups({ copyAt, deliveryAt }: Gathered, lifetimes: Lifetimes, report: ReportViolation): void {
  const groups = new Map<string, Group>();
  for (const [place, copy] of copyAt) {
    const { message, queue } = copy;
    const delivery = deliveryAt.get(place)!;
    if (message.group === null || lifetimes.channels.get(delivery.channel)?.trusted !== true) continue;
    const key = `${queue} ${message.group}`;
    const group = groups.get(key) ?? { held: [], latest: new Map<string, Copy>(), labelled: [] };
    groups.set(key, group);
    const isHeld = ({ settled, channel }: SeenDelivery) =>
      settled > place && (lifetimes.channels.get(channel)?.end ?? never) > place;
    group.held = group.held.filter(isHeld);
    const other = group.held.find(({ consumer }) => consumer !== delivery.consumer);
    if (other !== undefined) {
      const text = `of group ${message.group} was delivered to ${delivery.consumer?.name} while ${other.consumer?.name} had an unacked message of the same group`;
      report('two holders', place, message.id, text);
    }
    if (delivery.consumer?.noAck !== true) group.held.push(delivery);
    if (message.label === null) checkPlace(copy, delivery, group, report);
    else checkSkipped(copy, delivery, group, report);
  }
}

/** First deliveries come in the order of publishing. */
function checkPlace(
  copy: Copy,
  { place, redelivered }: SeenDelivery,
  { latest }: Group,
  report: ReportViolation,
): void {
  const { message } = copy;
  if (redelivered || message.attempts > 1 || copy.isDeadLetter || copy.deliveries[0]?.place !== place) return;
  const before = latest.get(message.channel);
  if (before !== undefined && before.message.published > message.published) {
    const text = `of group ${message.group} was delivered after ${before.message.id}, though it was published first on the same channel`;
    report('order', place, message.id, text);
  } else latest.set(message.channel, copy);
}

/** While a message waited, for its first delivery or after a return, no consumer that could take it got a later message of its channel. */
function checkSkipped(copy: Copy, delivery: SeenDelivery, { labelled }: Group, report: ReportViolation): void {
  const { message } = copy;
  if (message.attempts > 1 || copy.isDeadLetter) return;
  const last = labelled.findLastIndex((one) => one.copy === copy);
  const returned = labelled[last]?.delivery;
  const overtaker = labelled.slice(last + 1).find(({ copy: later, delivery: { consumer, place } }) => {
    if (later.message.channel !== message.channel || later.message.published < message.published) return false;
    if (!mayTake(consumer, message.label)) return false;
    if (returned === undefined || returned.consumer !== consumer) return true;
    // The later message may have been in flight to the returning consumer, unless that consumer returned it afterwards.
    return later.deliveries.some(
      (before) => before.consumer === consumer && before.settled > returned.settled && before.settled < place,
    );
  });
  labelled.push({ copy, delivery });
  if (overtaker === undefined) return;
  const text = `of group ${message.group} waited while ${overtaker.delivery.consumer?.name}, which was eligible to receive it, got the later message ${overtaker.copy.message.id}`;
  report('order', delivery.place, message.id, text);
}
