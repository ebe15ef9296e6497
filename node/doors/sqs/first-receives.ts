// Remembers when messages were first received. Workers use this time to see how long a job has been tried.
//
// The node that delivered a message remembers the time, and other nodes ask it when they deliver the message again. These times are not replicated:
// if that node has died, the time at which the message was sent is used instead.
//
// State owned: the times of messages that were received here and not deleted here, the last `timesMax`.

import type { Administration } from '../../broker/admin/administration.ts';
import type { LeasedMessage } from '../../broker/api.ts';
import { readHandle } from '../../broker/consume/handles.ts';

const question = 'sqs first receive';
/** Maximum of remembered times, which take some 10 MB. */
const timesMax = 100_000;
/** Timeout for the answers of the other nodes. */
const askMilliseconds = 200;

type Received = Pick<LeasedMessage, 'handle' | 'receives'>;

export class FirstReceives {
  readonly #admin: Pick<Administration, 'ask' | 'answer'>;
  readonly #wall: () => number;
  /** Milliseconds since 1970 by message, oldest first. */
  readonly #times = new Map<string, number>();

  constructor(admin: Pick<Administration, 'ask' | 'answer'>, wall: () => number) {
    this.#admin = admin;
    this.#wall = wall;
    admin.answer(question, (keys) => (keys as string[]).map((key) => this.#times.get(key) ?? null));
  }

  /** Returns the time of each message, in their order; null: no node knows it. */
  async of(messages: readonly Received[]): Promise<readonly (number | null)[]> {
    const keys = messages.map(({ handle }) => keyOf(handle));
    for (const [i, { receives }] of messages.entries()) if (receives === 1) this.#keep(keys[i]!, this.#wall());
    const unknown = keys.filter((key) => !this.#times.has(key));
    if (unknown.length > 0) await this.#ask(unknown);
    return keys.map((key) => this.#times.get(key) ?? null);
  }

  /** Remembers messages that are received for the first time. */
  note(messages: readonly Received[]): void {
    for (const { handle, receives } of messages) if (receives === 1) this.#keep(keyOf(handle), this.#wall());
  }

  /** The message of this handle was deleted. */
  forget(handle: string): void {
    this.#times.delete(keyOf(handle));
  }

  async #ask(keys: readonly string[]): Promise<void> {
    const { answers } = await this.#admin.ask(question, keys, { milliseconds: askMilliseconds });
    for (const [i, key] of keys.entries()) {
      const times = answers
        .map(({ value }) => (value as (number | null)[])[i])
        .filter((time) => typeof time === 'number');
      if (times.length > 0) this.#keep(key, Math.min(...times));
    }
  }

  #keep(key: string, time: number): void {
    this.#times.set(key, time);
    if (this.#times.size > timesMax) this.#times.delete(this.#times.keys().next().value!);
  }
}

/** Names a message, whichever receive the handle is of. */
function keyOf(handle: string): string {
  const message = readHandle(handle);
  return message === null ? '' : `${message.queue} ${message.index} ${message.ordinal}`;
}
