// Drops messages from queues: expired or rejected ones, and those of a queue that is too long. A dropped message becomes a dead letter if its queue
// has a dead-letter exchange. PURE.
//
// State owned: how many messages the present entry may still drop from queues that are too long.

import type { LetterReason } from '../messages/letters.ts';
import type { StoreBounds } from './bounds.ts';
import type { Delays } from './delays.ts';
import type { QueueHost } from './host.ts';
import { removalOf } from './ledger.ts';
import { takePlace } from './list-places.ts';
import type { Queue } from './queue.ts';

export class Drops {
  readonly #host: QueueHost;
  /** How many messages the present entry may still drop as it serves queues that are too long. Drops by publishes are not counted. */
  #left = 0;

  constructor(host: QueueHost) {
    this.#host = host;
  }

  /** An entry begins. */
  begin(): void {
    this.#left = this.#max;
  }

  /** Messages that the present entry has dropped as it served queues that were too long. */
  get work(): number {
    return this.#max - this.#left;
  }

  get #max(): number {
    return this.#host.allowed(this.#host.bounds.debtPerEntryMax);
  }

  /** Drops messages of a queue that is about to be served. False if it is still too long: later entries must drop the rest. */
  shorten(queue: Queue): boolean {
    this.#left -= this.trim(queue, this.#left);
    return !queue.isTooLong;
  }

  /**
   * Drops a message that has left the queue. If the queue has a dead-letter exchange, the message becomes a dead letter and stays live. The ledger
   * then counts it later, when its fate is known. `bytes`: of its body.
   */
  dropMessage(queue: Queue, index: number, ordinal: number, reason: LetterReason, bytes: number): void {
    const { messages, ledger, bounds } = this.#host;
    if (queue.policy === null) {
      messages.release(index, ordinal);
      ledger.remove(queue, removalOf[reason]);
    } else if (keepsLetters(queue, bounds)) {
      messages.letters.keep(queue.policy, index, ordinal, reason, bytes);
    } else {
      messages.letters.push(queue.policy, index, ordinal, reason);
    }
    this.#host.mix(ordinal, 0xc2b2ae35, index);
  }

  /** Drops the first ready message, or that of another `front`. The message may become a dead letter, as in `dropMessage`. */
  dropFirst(queue: Queue, reason: LetterReason, front = queue.front): void {
    const { index, ordinal, bytes } = front;
    queue.shift(front);
    this.dropTaken(queue, index, ordinal, bytes, reason);
  }

  /** Drops messages from the front of a queue that is too long, at most `dropsMax`. The rest is dropped when the queue is next served. */
  trim(queue: Queue, dropsMax: number): number {
    let drops = 0;
    for (; queue.isTooLong; drops++) {
      if (drops === dropsMax) {
        this.#host.markDirty(queue);
        break;
      }
      if (queue.ready > 0) this.dropFirst(queue, 'maxlen');
      else this.#dropNextDelayed(queue, queue.delays!);
    }
    return drops;
  }

  /** A message that was leased has left the queue for good. */
  forget(queue: Queue, index: number, ordinal: number): void {
    const { expirations, groups, listPlaces } = queue;
    if (listPlaces !== null) takePlace(queue, index, ordinal);
    if (expirations !== null) expirations.remove(index, ordinal);
    if (groups !== null) groups.settle(index, ordinal);
  }

  /** Called after messages have left: drops entries that a purge left behind, together with the last message. */
  tidyExpirations(queue: Queue): void {
    const { expirations } = queue;
    if (expirations !== null && (expirations.length === 0 || isIdle(queue))) queue.expirations = null;
  }

  /** A message has left the queue: the queue no longer needs to know when it expires. */
  forgetExpiration(queue: Queue, index: number, ordinal: number): void {
    if (queue.expirations === null) return;
    queue.expirations.remove(index, ordinal);
    this.tidyExpirations(queue);
  }

  /** Drops a message that was taken from its place in the queue. */
  dropTaken(queue: Queue, index: number, ordinal: number, bytes: number, reason: LetterReason): void {
    queue.bytes -= bytes;
    this.forgetExpiration(queue, index, ordinal);
    this.dropMessage(queue, index, ordinal, reason, bytes);
    // The next message of its group may go to a consumer that the dropped one had to wait for.
    if (queue.isBlocked) this.#host.markDirty(queue);
  }

  /** The queue is too long, and none of its messages is ready: drops the one that is due next. */
  #dropNextDelayed(queue: Queue, delays: Delays): void {
    const { index, ordinal, value } = delays.takeNext();
    if (delays.isEmpty) queue.delays = null;
    queue.groups?.settle(index, ordinal);
    this.dropTaken(queue, index, ordinal, value, 'maxlen');
  }
}

const keepsLetters = ({ terms }: Queue, bounds: StoreBounds): boolean =>
  terms.keepsLetters && bounds.keepsLetters && (bounds.keepsLettersAlways || terms.overflow === 'reject-publish');

/** True if the queue has no message of any kind. */
const isIdle = ({ ready, unsettled, delays }: Queue): boolean => ready + unsettled === 0 && delays === null;
