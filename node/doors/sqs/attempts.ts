// Remembers the answers to receives with a ReceiveRequestAttemptId, from FIFO queues. A client that lost the answer repeats the request with the same
// id, and gets the same messages.
//
// This node reports the attempt to every other node before it answers the client. So the client can retry at any node, even if this one has died.
// Attempts are not replicated: a node that was down or slow treats the retry as a new request. Then the groups stay hidden until the visibility
// timeout, in order.
//
// State owned: the attempts of the last five minutes, at most `attemptsMax`.

import type { Administration } from '../../broker/admin/administration.ts';

export interface Attempt {
  /** The queue's name and the client's id for this attempt. */
  readonly key: string;
  /** Handles of the received messages, in order. */
  readonly handles: readonly string[];
  /** The largest number of messages that the client wanted. */
  readonly count: number;
  /** How long the messages are hidden from other clients. */
  readonly leaseMilliseconds: number;
}

const question = 'sqs attempt';
const keptMilliseconds = 300_000;
/** Maximum of remembered attempts, which take some 10 MB. */
const attemptsMax = 10_000;
/** Longest wait for the other nodes. */
const tellMilliseconds = 200;

export class Attempts {
  readonly #admin: Pick<Administration, 'ask' | 'answer'>;
  readonly #wall: () => number;
  /** Remembered attempts, the oldest first. */
  readonly #attempts = new Map<string, { readonly attempt: Attempt; readonly until: number }>();

  constructor(admin: Pick<Administration, 'ask' | 'answer'>, wall: () => number) {
    this.#admin = admin;
    this.#wall = wall;
    admin.answer(question, (attempt) => this.#keep(attempt as Attempt));
  }

  find(key: string): Attempt | null {
    const found = this.#attempts.get(key);
    return found === undefined || found.until <= this.#wall() ? null : found.attempt;
  }

  forget(key: string): void {
    this.#attempts.delete(key);
  }

  /** Resolves when the nodes know of the attempt, this one included. Nodes that do not answer in time may not know of it. */
  async tell(attempt: Attempt): Promise<void> {
    await this.#admin.ask(question, attempt, { milliseconds: tellMilliseconds });
  }

  #keep(attempt: Attempt): void {
    const now = this.#wall();
    this.#attempts.delete(attempt.key);
    this.#attempts.set(attempt.key, { attempt, until: now + keptMilliseconds });
    for (const [key, { until }] of this.#attempts) {
      if (until > now && this.#attempts.size <= attemptsMax) return;
      this.#attempts.delete(key);
    }
  }
}
