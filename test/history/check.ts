// Checks a history: compares a broker's promises with what its clients saw. Pure.
//
// Only certain violations count: an operation without an answer may have happened, at any later time, or not; so may a publish. A history that
// some correct broker could have produced has no violation. The rules, and their files :
//   here             single events: answers that contradict the state, wrong returns, missing answers, leftover messages
//   `deliveries.ts`  every confirmed message ends; a message that one consumer holds or has settled goes to no other; there are no more first
//                    deliveries than attempts; purge and delete remove the right messages, and no others
//   `leases.ts`      a message that is leased for a time has one holder until then
//   `order.ts`       first deliveries come in the order of the queue
//   `workers.ts`     a consumer holds no more than its prefetch, as far as purges, gets, priorities, successors and counts can tell
//   `delays.ts`      no message comes before its time
//   `groups.ts`      an ordered group has one consumer at a time, and its messages come in order, whichever consumers get them
//   `copies.ts`      every delivered message was sent, and is unchanged
//   `transactions.ts`  a transaction happens as a whole or not at all, and settles its messages once
//   `circles.ts`     dead letters that return to their queue are there again, and once

import { checkCircles } from './circles.ts';
import { type Attempt, type Gathered, gatherCopies, isReached } from './copies.ts';
import { countOf } from './count-of.ts';
import { checkDelays } from './delays.ts';
import { checkDeliveries, checkPurges } from './deliveries.ts';
import type { HistoryEvent } from './events.ts';
import { checkGroups } from './groups.ts';
import { checkLeases } from './leases.ts';
import { type Invocation, type Lifetimes, never, readLifetimes } from './lifetimes.ts';
import { checkOrder } from './order.ts';
import { checkTransactions } from './transactions.ts';
import type { ReportViolation, Violation, ViolationKind } from './violations.ts';
import { checkWorkers } from './workers.ts';

export interface Counts {
  readonly events: number;
  readonly published: number;
  readonly confirmed: number;
  readonly refused: number;
  /** Publishes without an answer. */
  readonly unknown: number;
  readonly returned: number;
  readonly deliveries: number;
  /** Distinct messages that were delivered. */
  readonly delivered: number;
  readonly redelivered: number;
  /** Deliveries after an ack of the same message was sent: allowed for abandoned channels. */
  readonly afterAck: number;
  readonly operations: number;
}

export interface Verdict {
  readonly ok: boolean;
  /** The violations, in the order of their places. */
  readonly violations: readonly Violation[];
  readonly counts: Counts;
}

/** `drained`: all queues were emptied at the end, so a missing message is lost and a remaining one is wrong. */
export function checkHistory(
  events: readonly HistoryEvent[],
  { drained = true }: { readonly drained?: boolean } = {},
): Verdict {
  const violations: Violation[] = [];
  const report = (kind: ViolationKind, place: number, subject: string, text: string) =>
    violations.push({ kind, place, subject, text });
  const lifetimes = readLifetimes(events);
  const gathered = gatherCopies(events, lifetimes, report);
  checkDeliveries(gathered, lifetimes, events, drained, report);
  if (drained) checkPurges(gathered, lifetimes, events.length, report);
  checkOrder(events, gathered, lifetimes, report);
  checkWorkers(events, gathered, lifetimes, report);
  checkLeases(gathered, report);
  checkDelays(events, gathered, report);
  checkGroups(gathered, lifetimes, report);
  checkTransactions(gathered, lifetimes, events.length, drained, report);
  checkCircles(gathered, lifetimes, events.length, drained, report);
  for (const attempt of gathered.attempts.values()) checkAttempt(attempt, lifetimes, drained, events.length, report);
  for (const invocation of lifetimes.invocations)
    checkInvocation(invocation, lifetimes, drained, events.length, report);
  checkEvents(events, drained, report);
  violations.sort((left, right) => left.place - right.place);
  return { ok: violations.length === 0, violations, counts: countEvents(events, gathered) };
}

function checkAttempt(
  attempt: Attempt,
  lifetimes: Lifetimes,
  drained: boolean,
  end: number,
  report: ReportViolation,
): void {
  const { place, event, message, outcome, answered, returned } = attempt;
  const { id, targets, mandatory, confirms, channel } = event;
  if (returned !== never) {
    const reached = targets.find((target) => isReached(lifetimes, target, place, returned));
    if (reached !== undefined)
      report('unroutable', returned, id, `was returned as unroutable though queue ${reached.queue} existed`);
    if (answered < returned)
      report('late return', returned, id, 'was returned after the broker had confirmed or rejected it');
    const delivered = message.copies.find((copy) => copy.deliveries.length > 0);
    if (message.attempts === 1 && delivered !== undefined)
      report('unroutable', returned, id, `was returned as unroutable and also delivered from ${delivered.queue}`);
  } else if (outcome === 'confirmed' && mandatory) {
    const isGone = ({ queue, binding }: { queue: string; binding: string | null }) =>
      (binding === null ? lifetimes.queues.get(queue)?.presence : lifetimes.bindings.get(binding))?.isGone(
        place,
        answered,
      ) ?? true;
    if (targets.every(isGone))
      report('unreturned', answered, id, 'was mandatory and confirmed, but not returned though no queue existed');
  }
  if (drained && confirms && outcome === null && isOpen(lifetimes, channel))
    report('unanswered', end, id, `got no response though channel ${channel} stayed open`);
}

function checkInvocation(
  invocation: Invocation,
  lifetimes: Lifetimes,
  drained: boolean,
  end: number,
  report: ReportViolation,
): void {
  const { operation, place, answer, answered, channel } = invocation;
  if (drained && answer === null && isOpen(lifetimes, channel))
    report('unanswered', end, subjectOf(invocation), `got no response though channel ${channel} stayed open`);
  if (answered === never || !('queue' in operation)) return;
  const presence = lifetimes.queues.get(operation.queue)?.presence;
  if (presence === undefined) return;
  const subject = operation.queue;
  if (answer === 'missing' && presence.isThere(place, answered))
    report('existence', answered, subject, `existed, but ${operation.kind} failed with "no such queue"`);
  const needsIt = operation.kind !== 'declare' && operation.kind !== 'delete' && operation.kind !== 'unbind';
  if (needsIt && (answer === 'ok' || answer === 'empty') && presence.isGone(place, answered))
    report('existence', answered, subject, `did not exist, but ${operation.kind} succeeded`);
}

/** The channel stayed open to the end: its requests had enough time for an answer. */
function isOpen({ channels }: Lifetimes, name: string): boolean {
  const channel = channels.get(name);
  return channel?.trusted === true && channel.end === never;
}

function subjectOf({ operation }: Invocation): string {
  if (operation.kind === 'other') return operation.name;
  if (operation.kind === 'commit') return `commit of ${countOf(operation.publishes.length, 'publish', 'publishes')}`;
  return `${operation.kind} ${'queue' in operation ? operation.queue : operation.consumer}`;
}

/** Checks single events. */
function checkEvents(events: readonly HistoryEvent[], drained: boolean, report: ReportViolation): void {
  const left = new Map<string, { node: number; messages: number }>();
  for (const [place, event] of events.entries()) {
    if (event.kind === 'nonsense') report('nonsense', place, event.channel, event.what);
    if (event.kind !== 'left' || !drained || event.messages === null) continue;
    const { queue, node, messages } = event;
    if (messages > 0)
      report(
        'leftover',
        place,
        queue,
        `still has ${countOf(messages, 'message')} after the drain, according to node ${node}`,
      );
    const other = left.get(queue);
    if (other === undefined) left.set(queue, { node, messages });
    else if (other.messages !== messages)
      report(
        'divergent',
        place,
        queue,
        `has ${countOf(messages, 'message')} according to node ${node}, but ${other.messages} according to node ${other.node}`,
      );
  }
}

function countEvents(events: readonly HistoryEvent[], { attempts, copyAt, messages }: Gathered): Counts {
  const outcomes = { confirmed: 0, refused: 0, unknown: 0 };
  let returned = 0;
  for (const attempt of attempts.values()) {
    outcomes[attempt.outcome ?? 'unknown']++;
    if (attempt.returned !== never) returned++;
  }
  let [deliveries, redelivered, afterAck, operations] = [0, 0, 0, 0];
  for (const [place, event] of events.entries()) {
    if (event.kind === 'invoke') operations++;
    if (event.kind !== 'deliver') continue;
    deliveries++;
    if (event.redelivered) redelivered++;
    const acked = copyAt
      .get(place)
      ?.deliveries.some(({ settlement, settled }) => settlement === 'ack' && settled < place);
    if (acked === true) afterAck++;
  }
  let delivered = 0;
  for (const { copies } of messages.values()) if (copies.some((copy) => copy.deliveries.length > 0)) delivered++;
  const sums = { deliveries, delivered, redelivered, afterAck, operations };
  return { events: events.length, published: attempts.size, ...outcomes, returned, ...sums };
}

const shownPerKind = 10;

/** Explains the result for people: the counts, and each kind of violation with its first cases. */
export function explain({ ok, violations, counts }: Verdict): string {
  const lines = [
    `${ok ? 'clean' : countOf(violations.length, 'violation')}: ${countOf(counts.published, 'publish', 'publishes')} (${counts.confirmed} confirmed, ` +
      `${counts.refused} rejected, ${counts.unknown} unknown, ${counts.returned} returned), ` +
      `${countOf(counts.delivered, 'message')} delivered in ${countOf(counts.deliveries, 'delivery', 'deliveries')} ` +
      `(${counts.redelivered} flagged as redelivered, ${counts.afterAck} after an ack), ${countOf(counts.operations, 'other operation')}`,
  ];
  for (const kind of new Set(violations.map((violation) => violation.kind))) {
    const cases = violations.filter((violation) => violation.kind === kind);
    lines.push(`${kind}: ${cases.length}`);
    for (const { place, subject, text } of cases.slice(0, shownPerKind))
      lines.push(`  ${subject} ${text} (event ${place})`);
    if (cases.length > shownPerKind) lines.push(`  and ${cases.length - shownPerKind} more`);
  }
  return lines.join('\n');
}
