// Collects the publishes and deliveries of every message in every queue from a history. Pure.
//
// A copy is one message in one queue. All attempts to publish a message under one id share its copies: a client cannot tell which attempts were
// stored, and each may have been stored once.

import type { HistoryEvent, LeaseAnswer, LeaseChange, Settlement } from './events.ts';
import { type ConsumerLifetime, type Lifetimes, never, type QueueLifetime } from './lifetimes.ts';

export interface SeenDelivery {
  readonly place: number;
  readonly channel: string;
  readonly consumer: ConsumerLifetime | undefined;
  readonly redelivered: boolean;
  /** Place of the request: of its get, or of the start of its consumer. */
  readonly asked: number;
  /** How the client settled the delivery. Null: the client did not settle it. */
  settlement: Settlement | null;
  settled: number;
  /** How often the message was received, as in the event; null: it was not leased for a time. */
  readonly receives: number | null;
  /** Requests to settle or extend the delivery's lease for a time. */
  readonly changes: SeenChange[];
}

export interface SeenChange {
  readonly place: number;
  readonly change: LeaseChange;
  answer: LeaseAnswer | null;
  answered: number;
}

export interface Copy {
  readonly message: Message;
  readonly queue: string;
  /** The message was not published to this queue, but may arrive as a dead letter from its other queues. */
  readonly isDeadLetter: boolean;
  /** How often the message may have been stored here; infinite if dead letters may return to a queue where they were. */
  attempts: number;
  /** The last confirmed publish during which the queue certainly existed; -1: none. */
  surePublish: number;
  readonly deliveries: SeenDelivery[];
}

export interface Message {
  readonly id: string;
  readonly channel: string;
  readonly priority: number;
  /** The message's delay in milliseconds; 0: none. */
  readonly delay: number;
  /** The message's ordered group; null: none. */
  readonly group: string | null;
  /** The value that selectors test; null: none. */
  readonly label: string | null;
  expires: boolean;
  /** The message was published in a transaction: it may arrive late, and behind later messages. */
  readonly inTransaction: boolean;
  readonly travels: boolean;
  attempts: number;
  /** Place of the first attempt. */
  readonly published: number;
  /** Place of the first confirm; `never`: none. */
  confirmed: number;
  /** Place of the last confirm; -1: none. */
  lastConfirmed: number;
  /** Attempts without a confirm: they may still be stored later. */
  open: number;
  readonly copies: Copy[];
}

/** One publish, with the answers that the client got. */
export interface Attempt {
  readonly place: number;
  readonly message: Message;
  readonly event: Extract<HistoryEvent, { kind: 'publish' }>;
  outcome: 'confirmed' | 'refused' | 'unknown' | null;
  answered: number;
  returned: number;
}

export interface Gathered {
  readonly messages: ReadonlyMap<string, Message>;
  readonly attempts: ReadonlyMap<number, Attempt>;
  /** Copies by the place of their delivery. Excludes deliveries of unknown messages. */
  readonly copyAt: ReadonlyMap<number, Copy>;
  readonly deliveryAt: ReadonlyMap<number, SeenDelivery>;
}

export type Report = (
  kind: 'phantom' | 'corrupt' | 'flag' | 'nonsense',
  place: number,
  id: string,
  text: string,
) => void;

export function gatherCopies(events: readonly HistoryEvent[], lifetimes: Lifetimes, report: Report): Gathered {
  const messages = new Map<string, Message>();
  const attempts = new Map<number, Attempt>();
  const copyAt = new Map<number, Copy>();
  const deliveryAt = new Map<number, SeenDelivery>();
  const changeAt = new Map<number, SeenChange>();
  const asked = new Map<string, number>();
  for (let place = 0; place < events.length; place++) {
    const event = events[place]!;
    switch (event.kind) {
      case 'invoke': {
        const { operation } = event;
        if (operation.kind === 'get' || operation.kind === 'consume') asked.set(operation.consumer, place);
        break;
      }
      case 'publish':
        attempts.set(place, addAttempt(messages, event, place));
        break;
      case 'outcome': {
        const attempt = attempts.get(event.publish)!;
        if (attempt.outcome !== null) report('nonsense', place, attempt.message.id, 'got two responses to one publish');
        attempt.outcome = event.outcome;
        attempt.answered = place;
        if (event.outcome === 'confirmed') addConfirm(attempt, lifetimes, place);
        break;
      }
      case 'returned':
        attempts.get(event.publish)!.returned = place;
        break;
      case 'deliver': {
        const copy = findCopy(messages, lifetimes, event.id, event.queue);
        if (!event.intact)
          report(
            'corrupt',
            place,
            event.id,
            `was delivered from ${event.queue} with a changed body or changed properties`,
          );
        if (!event.redelivered && event.count > 0)
          report(
            'flag',
            place,
            event.id,
            `was delivered with delivery count ${event.count} but without the redelivered flag`,
          );
        if (copy === null) {
          const why = messages.has(event.id) ? 'never published to it' : 'never published';
          report('phantom', place, event.id, `was delivered from ${event.queue} but ${why}`);
          break;
        }
        const { channel, redelivered } = event;
        const consumer = lifetimes.consumers.get(event.consumer);
        const since = asked.get(event.consumer) ?? -1;
        const { receives = null } = event;
        const open = { settlement: null, settled: never, changes: [] };
        const delivery = { place, channel, consumer, redelivered, asked: since, receives, ...open };
        copy.deliveries.push(delivery);
        copyAt.set(place, copy);
        deliveryAt.set(place, delivery);
        break;
      }
      case 'settle': {
        const delivery = deliveryAt.get(event.deliver);
        if (delivery === undefined || delivery.settlement !== null) break;
        delivery.settlement = event.settlement;
        delivery.settled = place;
        break;
      }
      case 'change': {
        const delivery = deliveryAt.get(event.deliver);
        const change = { place, change: event.change, answer: null, answered: never };
        delivery?.changes.push(change);
        changeAt.set(place, change);
        if (delivery === undefined || event.change !== 'accept') break;
        // A request without an answer may or may not be applied, like an ack.
        delivery.settlement = 'ack';
        delivery.settled = place;
        break;
      }
      case 'changed': {
        const change = changeAt.get(event.change)!;
        change.answer = event.answer;
        change.answered = place;
        const asked = events[event.change] as Extract<HistoryEvent, { kind: 'change' }>;
        const delivery = deliveryAt.get(asked.deliver);
        if (event.answer === 'lost' && delivery !== undefined) delivery.settlement = null;
        break;
      }
      default:
        break;
    }
  }
  // A dead letter may arrive as often as it was published to its sources, even after the first one arrived.
  for (const { copies } of messages.values())
    for (const copy of copies) if (copy.isDeadLetter) copy.attempts = deadLetterAttempts(copies, lifetimes, copy.queue);
  return { messages, attempts, copyAt, deliveryAt };
}

function addAttempt(
  messages: Map<string, Message>,
  event: Extract<HistoryEvent, { kind: 'publish' }>,
  place: number,
): Attempt {
  let message = messages.get(event.id);
  if (message === undefined) {
    const { id, channel, priority = 0, delay = 0, group = null, inTransaction = false, travels = false } = event;
    const fresh = {
      attempts: 0,
      published: place,
      confirmed: never,
      lastConfirmed: -1,
      open: 0,
      expires: false,
      copies: [],
    };
    message = { id, channel, priority, delay, group, label: event.label ?? null, inTransaction, travels, ...fresh };
    messages.set(id, message);
  }
  message.attempts++;
  message.open++;
  if (event.expires === true) message.expires = true;
  for (let i = 0; i < event.targets.length; i++) {
    const { queue } = event.targets[i]!;
    // Two bindings of one queue give one copy.
    if (event.targets.findIndex((target) => target.queue === queue) < i) continue;
    let copy = message.copies.find((one) => one.queue === queue);
    if (copy === undefined) {
      copy = { message, queue, isDeadLetter: false, attempts: 0, surePublish: -1, deliveries: [] };
      message.copies.push(copy);
    }
    copy.attempts = event.deduplicates === true ? 1 : copy.attempts + 1;
  }
  return { place, message, event, outcome: null, answered: never, returned: never };
}

function addConfirm(attempt: Attempt, lifetimes: Lifetimes, place: number): void {
  const { message, event } = attempt;
  message.open--;
  message.confirmed = Math.min(message.confirmed, place);
  message.lastConfirmed = place;
  if (attempt.returned !== never) return;
  for (const copy of message.copies) {
    const isSure = event.targets.some(
      (target) => target.queue === copy.queue && isReached(lifetimes, target, attempt.place, place),
    );
    if (isSure) copy.surePublish = Math.max(copy.surePublish, attempt.place);
  }
}

/** Whether this target certainly existed from the publish to its answer. */
export function isReached(
  { queues, bindings }: Lifetimes,
  { queue, binding }: { readonly queue: string; readonly binding: string | null },
  from: number,
  to: number,
): boolean {
  const presence = binding === null ? queues.get(queue)?.presence : bindings.get(binding);
  return presence?.isThere(from, to) === true;
}

/** Finds the copy of a message in a queue. Null: no message with this id can be there. */
function findCopy(
  messages: ReadonlyMap<string, Message>,
  lifetimes: Lifetimes,
  id: string,
  queue: string,
): Copy | null {
  const message = messages.get(id);
  if (message === undefined) return null;
  const known = message.copies.find((copy) => copy.queue === queue);
  if (known !== undefined) return known;
  const attempts = deadLetterAttempts(message.copies, lifetimes, queue);
  if (attempts === 0) return null;
  const copy: Copy = { message, queue, isDeadLetter: true, attempts, surePublish: -1, deliveries: [] };
  message.copies.push(copy);
  return copy;
}

/** How many dead letters may reach a queue that got none of these publishes directly. */
function deadLetterAttempts(copies: readonly Copy[], lifetimes: Lifetimes, queue: string): number {
  let attempts = 0;
  for (const copy of copies) {
    if (copy.isDeadLetter) continue;
    const { ends, isCircle } = deadLetterChain(lifetimes, copy.queue);
    if (ends.includes(queue)) attempts += isCircle ? never : copy.attempts;
  }
  return attempts;
}

const chainMax = 16;

/** Yields the queues that dead letters of a queue reach, one after another. */
export function deadLetterChain(
  { queues }: Lifetimes,
  queue: string,
): { readonly ends: readonly string[]; readonly isCircle: boolean } {
  const ends: string[] = [];
  let at: QueueLifetime | undefined = queues.get(queue);
  for (let i = 0; i < chainMax; i++) {
    const to = at?.traits.deadLetterTo ?? null;
    if (to === null) return { ends, isCircle: false };
    if (to === queue || ends.includes(to)) return { ends: [...ends, to], isCircle: true };
    ends.push(to);
    at = queues.get(to);
  }
  return { ends, isCircle: true };
}
