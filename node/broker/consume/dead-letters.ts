// Dead letters in flight after a channel's rejections. A rejection has no answer, and its dead letter needs three entries and two hops.
//
// A client that rejects and then reads the dead-letter queue on the same channel expects to find the message there, as with a broker that does both
// in one process. So an answer that would say "empty" waits until this node's replicas have sent their dead letters, but only briefly.
//
// State owned: the shards that may have dead letters of this channel in flight, and the timer of the waiting answers. Invariant: the same rejections
// delay an answer only once. So a shard that always has dead letters in flight costs one short wait for each rejection.

import type { Timer } from '../../../cluster/index.ts';
import type { Consumer, SessionContext } from '../context.ts';

/** Milliseconds between two checks. */
const lookMilliseconds = 2;

export class DeadLetters {
  readonly #session: Pick<SessionContext, 'broker'>;
  readonly #shards = new Set<number>();
  /** Answers that wait, all for the same dead letters. */
  #waiting: (() => void)[] = [];
  #timer: Timer | null = null;
  #closed = false;

  constructor(session: Pick<SessionContext, 'broker'>) {
    this.#session = session;
  }

  get mayBeInFlight(): boolean {
    return this.#shards.size > 0 || this.#waiting.length > 0;
  }

  /** Messages of this consumer's queue were rejected or discarded. */
  rejected({ shard, queue }: Consumer): void {
    if (this.#shards.has(shard)) return;
    const terms = this.#session.broker.cluster.metadata.effectiveArguments(queue);
    if (terms?.['x-dead-letter-exchange'] !== undefined) this.#shards.add(shard);
  }

  /**
   * Calls `done` when the dead letters have arrived, or after `lettersMilliseconds`; never after the channel has closed. No message is rejected while
   * an answer waits.
   */
  whenDelivered(done: () => void): void {
    this.#waiting.push(done);
    if (this.#waiting.length > 1) return;
    const shards = [...this.#shards];
    this.#shards.clear();
    const { cluster, clock, options } = this.#session.broker;
    const until = clock.now() + options.lettersMilliseconds;
    let unapplied = shards.length;
    const look = () => {
      if (this.#closed) return;
      const mayWait = clock.now() < until;
      if (mayWait && (unapplied > 0 || shards.some((shard) => cluster.owesLetters(shard))))
        this.#timer = clock.after(lookMilliseconds, look);
      else this.#answerWaiting();
    };
    for (const shard of shards) cluster.pipe(shard).whenApplied(this.#session, () => unapplied--);
    look();
  }

  #answerWaiting(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const done of waiting) done();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#timer = null;
  }
}
