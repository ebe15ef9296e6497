// The calls of one connection that have no reply yet. Writes their replies in order, as the broker answers their requests. PURE.
//
// State owned: the calls, and how far the first one is answered. Invariant: the first call waits for the broker, unless replies are being written.

import { BrokerError } from '../../base/errors.ts';
import type { ListEvents, ListRequest } from '../../broker/lists/api.ts';
import type { StoredMessage } from '../../message/types.ts';
import { errorText, Refusal } from './errors.ts';
import type { Call } from './service.ts';
import type { ReplyWriter } from './writer.ts';

const lasting = new Set<ListRequest['kind']>(['push', 'pushIfThere', 'move', 'trim', 'remove', 'delete']);

export interface RepliesOwner {
  readonly writer: ReplyWriter;
  readonly canTake: boolean;
  /** The broker has answered a call. */
  replied(call: Call): void;
}

export class Replies implements ListEvents {
  /** Set when a popped element is written. */
  hasPopped = false;
  readonly #owner: RepliesOwner;
  #calls: Call[] = [];
  #first = 0;
  /** Of the first call: its answered requests, those with more than 0, an error of one, and the items that must follow. */
  #answered = 0;
  #positive = 0;
  #error: BrokerError | null = null;
  #items = 0;
  /** Calls before this one write nothing. */
  #silentUntil = 0;

  constructor(owner: RepliesOwner) {
    this.#owner = owner;
  }

  get isEmpty(): boolean {
    return this.#calls.length === 0;
  }
  get canTake(): boolean {
    return this.#owner.canTake;
  }
  /** The first call may be waiting for an element. */
  get isWaiting(): boolean {
    return this.#calls[this.#first]?.waitMilliseconds !== undefined && this.#items === 0;
  }

  /** True if a call before the first wait has an effect that lasts without its client. */
  get hasChanges(): boolean {
    for (const { requests, waitMilliseconds } of this.#calls.slice(this.#first)) {
      if (waitMilliseconds !== undefined) return false;
      if (requests.some(({ kind }) => lasting.has(kind))) return true;
    }
    return false;
  }

  add(call: Call): void {
    if (this.#calls.push(call) === 1) this.#writeLocal();
  }

  answered(answer: number | null | BrokerError, items: number, list: number): void {
    const call = this.#calls[this.#first]!;
    const { writer } = this.#owner;
    if (answer instanceof BrokerError) this.#error ??= answer;
    else if (answer) this.#positive++;
    if (++this.#answered < call.requests.length) return;
    const outcome = this.#error ?? (call.requests.length > 1 ? this.#positive : answer);
    if (this.#first >= this.#silentUntil) {
      if (!(outcome instanceof BrokerError)) call.reply(writer, outcome, list);
      else if (call.fail === undefined) writer.error(errorText(outcome));
      else call.fail(outcome);
    }
    if (typeof outcome !== 'number' && call.covers !== undefined) this.#silentUntil = this.#first + 1 + call.covers;
    this.#items = items;
    if (items === 0) this.#next(call);
  }

  item(item: StoredMessage | number): void {
    const call = this.#calls[this.#first]!;
    if (typeof item === 'number') this.#owner.writer.value(item);
    else this.#owner.writer.body(item);
    this.hasPopped ||= call.requests[0]!.kind === 'pop';
    if (--this.#items === 0) this.#next(call);
  }

  #next(call: Call): void {
    this.#answered = this.#positive = 0;
    this.#error = null;
    this.#first++;
    this.#writeLocal();
    this.#owner.replied(call);
  }

  #writeLocal(): void {
    const { writer } = this.#owner;
    for (; this.#first < this.#calls.length; this.#first++) {
      const call = this.#calls[this.#first]!;
      if (call.requests.length > 0) return;
      try {
        if (this.#first >= this.#silentUntil) call.reply(writer, null, 0);
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
        writer.error(error.message);
      }
    }
    this.#calls = [];
    this.#first = this.#silentUntil = 0;
  }
}
