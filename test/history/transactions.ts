// Checks that transactions happen as a whole or not at all. Pure.
//
// A transaction has happened if its commit was confirmed, or if one of its messages exists: then all of them must exist, and the messages that it
// acked must never come again, nor be acked by a second one. If none has happened, the acked messages are still there.
//
// A message is published at most once in a transaction, so that its deliveries show what became of that transaction.

import type { Copy, Gathered } from './copies.ts';
import { isHeld, mayBeRemoved } from './deliveries.ts';
import { type Invocation, type Lifetimes, never, type QueueLifetime } from './lifetimes.ts';
import type { ReportViolation } from './violations.ts';

/** What transactions did with one message that they acked. */
interface Input {
  /** Number of these transactions that have happened. */
  happened: number;
  /** The place by which the first of these transactions had happened. */
  knownAt: number;
}

export function checkTransactions(
  { attempts, copyAt }: Gathered,
  lifetimes: Lifetimes,
  end: number,
  drained: boolean,
  report: ReportViolation,
): void {
  const inputs = new Map<Copy, Input>();
  /** Deliveries that a transaction acked. */
  const acked = new Set<number>();
  const committed = new Set<number>();
  for (const invocation of lifetimes.invocations) {
    const { operation } = invocation;
    if (operation.kind !== 'commit') continue;
    const results = operation.publishes.flatMap((place) => attempts.get(place)!.message.copies);
    const isRefused = invocation.answer === 'refused' || invocation.answer === 'missing';
    if (!isRefused) for (const place of operation.publishes) committed.add(place);
    const knownAt = happenedBy(invocation, results);
    if (drained && !isRefused && knownAt !== never) checkWhole(results, lifetimes, end, report);
    for (const place of operation.deliveries) {
      acked.add(place);
      const copy = copyAt.get(place);
      if (copy === undefined) continue;
      const input = inputs.get(copy) ?? { happened: 0, knownAt: never };
      inputs.set(copy, input);
      if (knownAt === never) continue;
      input.happened++;
      input.knownAt = Math.min(input.knownAt, knownAt);
    }
  }
  for (const [place, { message, event }] of attempts) {
    if (event.inTransaction !== true || committed.has(place)) continue;
    const first = firstDelivery(message.copies);
    if (first !== never)
      report('uncommitted', first, message.id, 'was delivered though its transaction was not committed');
  }
  for (const [copy, input] of inputs) checkInput(copy, input, acked, lifetimes, end, drained, report);
}

/** The place by which the transaction had happened, as far as its client and the consumers of its messages know; `never`: it has not. */
function happenedBy({ answer, answered }: Invocation, results: readonly Copy[]): number {
  return Math.min(answer === 'ok' ? answered : never, firstDelivery(results));
}

const firstDelivery = (copies: readonly Copy[]): number =>
  Math.min(never, ...copies.map(({ deliveries }) => deliveries[0]?.place ?? never));

function checkWhole(results: readonly Copy[], { queues }: Lifetimes, end: number, report: ReportViolation): void {
  const missing = results.filter(({ queue, deliveries }) => deliveries.length === 0 && keepsAll(queues.get(queue)));
  for (const { message, queue } of missing)
    report('torn', end, message.id, `never arrived in ${queue}, though its transaction was committed`);
}

/** Whether every message of this queue is shown to a client before it may disappear. */
function keepsAll(queue: QueueLifetime | undefined): boolean {
  if (queue === undefined || !queue.traits.lasting || queue.traits.drops) return false;
  return !mayBeRemoved(queue, -1) && !queue.consumers.some(({ noAck }) => noAck);
}

function checkInput(
  copy: Copy,
  { happened, knownAt }: Input,
  acked: ReadonlySet<number>,
  lifetimes: Lifetimes,
  end: number,
  drained: boolean,
  report: ReportViolation,
): void {
  const { message, queue, attempts, deliveries, surePublish } = copy;
  if (happened > attempts)
    report(
      'duplicate',
      knownAt,
      message.id,
      `was acked in ${queue} by ${happened} transactions, all of which were committed`,
    );
  if (attempts > 1) return;
  // A consumer that began earlier may have had the message in flight for a long time.
  const again = deliveries.find(({ asked }) => asked > knownAt);
  if (again !== undefined)
    report('back', again.place, message.id, `was delivered from ${queue} after a transaction had acked it`);
  if (!drained || happened > 0 || surePublish < 0 || !keepsAll(lifetimes.queues.get(queue))) return;
  const hasEnded = deliveries.some(({ place, settlement }) => settlement === 'ack' && !acked.has(place));
  if (!hasEnded && !isHeld(copy, lifetimes))
    report('lost', end, message.id, `is missing from ${queue}, though no committed transaction acked it`);
}
