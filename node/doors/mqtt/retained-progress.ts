// Remembers which subscriptions of a persistent session have retained messages that the client has not acknowledged yet.
//
// Retained messages do not pass through the session's queue. So the session's shard keeps a mark for each such subscription, from before the SUBACK until
// the last PUBACK. A resumed session reads the retained messages of marked subscriptions again (MQTT 3.1.1, section 4.4).
//
// A mark holds a *cutoff*: the position of the retained messages just after the subscription began. Messages that were stored later are in the
// session's queue. Reading them again would duplicate them, and would let them overtake older messages in that queue.
//
// PURE. State owned: the marks that this connection knows, and the packet identifiers of retained messages in flight.

import type { Reply } from '../../broker/api.ts';
import type { RetainedMark } from '../../broker/subscriptions/api.ts';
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

  /** Calls `done` with the cutoffs of the patterns that an earlier connection has left marked. */
  findMarked(patterns: readonly string[], done: (cutoffs: ReadonlyMap<string, number>) => void): void {
    const cutoffs = new Map<string, number>();
    const search = (left: readonly string[]): void => {
      if (left.length === 0) return done(cutoffs);
      const note = (found: RetainedMark | null) => {
        if (found === null) return done(cutoffs);
        this.#marks.add(left[found.at]!);
        cutoffs.set(left[found.at]!, found.cutoff);
        search(left.slice(found.at + 1));
      };
      this.#client.subscriber.findMark(this.#consumer, left, this.#then(note));
    };
    search(patterns);
  }

  /** Calls `done` when the marks are on a majority's disks. An existing mark keeps its cutoff, because the queue has all messages since then. */
  mark(patterns: readonly string[], cutoff: number, done: () => void): void {
    this.#isAllSent = false;
    const marks = patterns.filter((mark) => !this.#marks.has(mark));
    if (marks.length === 0) return done();
    for (const mark of marks) this.#marks.add(mark);
    this.#client.subscriber.mark(this.#consumer, marks, cutoff, this.#then(done));
  }

  unmark(patterns: Iterable<string>): void {
    const marks = [...patterns].filter((mark) => this.#marks.delete(mark));
    if (marks.length === 0) return;
    this.#client.subscriber.unmark(
      this.#consumer,
      marks,
      this.#then(() => {}),
    );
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
    if (this.#isAllSent && this.#marks.size > 0 && this.packetIds.size === 0) this.unmark(this.#marks);
  }

  #then<T>(next: (value: T) => void): Reply<T> {
    return (outcome) => (outcome.ok ? next(outcome.value) : this.#client.fail(outcome.error));
  }
}
