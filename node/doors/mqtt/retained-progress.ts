// Remembers which subscriptions of a persistent session have retained messages that the client has not acknowledged yet.
//
// Retained messages do not pass through the session's queue. So the session's shard keeps a mark for each such subscription, from before the SUBACK until
// the last PUBACK. A resumed session reads the retained messages of marked subscriptions again (MQTT 3.1.1, section 4.4).
//
// PURE. State owned: the marks that this connection knows, and the packet identifiers of retained messages in flight.

import type { Reply } from '../../broker/api.ts';
import type { Client } from './service.ts';

export class RetainedProgress {
  readonly packetIds = new Set<number>();
  readonly #client: Client;
  readonly #consumer: number;
  readonly #marks = new Set<string>();
  #isAllSent = false;

  /** `consumer`: the consumer of the session's queue. */
  constructor(client: Client, consumer: number) {
    this.#client = client;
    this.#consumer = consumer;
  }

  /** Calls `done` with those of the patterns that an earlier connection has left marked. */
  findMarked(patterns: readonly string[], done: (marked: readonly string[]) => void): void {
    if (patterns.length === 0) return done([]);
    const decide = (isAnyMarked: boolean) => {
      if (!isAnyMarked) return done([]);
      if (patterns.length === 1) {
        this.#marks.add(patterns[0]!);
        return done(patterns);
      }
      const half = patterns.length >> 1;
      this.findMarked(patterns.slice(0, half), (first) =>
        this.findMarked(patterns.slice(half), (second) => done([...first, ...second])),
      );
    };
    this.#client.subscriber.hasMark(this.#consumer, patterns, this.#then(decide));
  }

  /** Calls `done` when the marks are on a majority's disks. */
  mark(patterns: readonly string[], done: () => void): void {
    this.#isAllSent = false;
    const marks = patterns.filter((mark) => !this.#marks.has(mark));
    if (marks.length === 0) return done();
    for (const mark of marks) this.#marks.add(mark);
    this.#client.subscriber.mark(this.#consumer, marks, this.#then(done));
  }

  allSent(): void {
    this.#isAllSent = true;
    this.#unmarkIfDone();
  }

  /** Removes the marks at once after the last PUBACK, because the next packet may close the connection. */
  acknowledged(packetId: number): void {
    if (this.packetIds.delete(packetId)) this.#unmarkIfDone();
  }

  #unmarkIfDone(): void {
    if (!this.#isAllSent || this.#marks.size === 0 || this.packetIds.size > 0) return;
    this.#client.subscriber.unmark(
      this.#consumer,
      [...this.#marks],
      this.#then(() => {}),
    );
    this.#marks.clear();
  }

  #then<T>(next: (value: T) => void): Reply<T> {
    return (outcome) => (outcome.ok ? next(outcome.value) : this.#client.fail(outcome.error));
  }
}
