// A consumer with transactions: takes some messages, processes them, and commits that together with their acks. State owned: its channel, the taken
// messages, and whether a commit is pending.

import { since } from '../../cluster/machine/versions.ts';
import type { Actor } from './actor.ts';
import type { Received, Session } from './session.ts';
import type { WorkloadContext } from './workload.ts';

export interface WorkerOptions {
  /** The worker takes messages from the further queues once transactions across shards are atomic. */
  readonly queues: readonly string[];
  /** Queues for results that are never full, and so keep the order of a transaction. */
  readonly ordered: readonly string[];
  /** Called on each new channel, before it consumes. */
  prepare(session: Session, start: () => void): void;
  /** Publishes the results of one message. `mayBeLarge`: a transaction of any size is atomic. */
  process(session: Session, mayBeLarge: boolean): void;
}

const prefetch = 6;

export class Worker {
  readonly #context: WorkloadContext;
  readonly #options: WorkerOptions;
  readonly #actor: Actor;
  #session: Session | null = null;
  #taken: Received[] = [];
  #isCommitting = false;
  #isPaused = false;

  constructor(context: WorkloadContext, options: WorkerOptions) {
    this.#context = context;
    this.#options = options;
    this.#actor = context.actor('w', {
      opened: () => this.#begin(),
      lost: () => {
        this.#session = null;
        this.#isCommitting = false;
      },
    });
  }

  get isIdle(): boolean {
    return !this.#isCommitting;
  }

  pause(): void {
    this.#isPaused = true;
  }

  stop(): void {
    this.#session?.close();
    this.#session = null;
  }

  #begin(): void {
    if (this.#isPaused) return;
    const session: Session = this.#actor.openSession({
      received: (received) => {
        if (this.#taken.push(received) === 1) this.#workLater(session);
      },
      ended: () => this.#reopen(session),
    });
    this.#session = session;
    this.#taken = [];
    this.#isCommitting = false;
    session.transact();
    this.#options.prepare(session, () => {
      if (this.#session !== session || !session.isOpen) return;
      session.prefetch(prefetch);
      const isAtomic = this.#context.world.hasNewFeatures(this.#actor.node, since.twoPhaseCommits);
      for (const queue of this.#options.queues.slice(0, isAtomic ? undefined : 1)) session.consume(queue);
    });
  }

  #reopen(session: Session): void {
    if (this.#session !== session) return;
    session.close();
    this.#session = null;
    this.#isCommitting = false;
    // A queue for results may be full for a while.
    this.#actor.after(this.#context.between(20, 3_000), () => {
      if (this.#session === null) this.#begin();
    });
  }

  #workLater(session: Session): void {
    this.#context.world.clock.after(this.#context.between(0, 200), () => this.#work(session));
  }

  #work(session: Session): void {
    const context = this.#context;
    const mayWork = this.#session === session && session.isOpen && !this.#isPaused && !this.#isCommitting;
    if (!mayWork || this.#taken.length === 0) return;
    // An older version would commit each shard on its own.
    if (!context.world.hasNewFeatures(this.#actor.node)) return this.#workLater(session);
    context.operations++;
    const count = context.between(1, Math.min(3, this.#taken.length));
    const publish = () => {
      for (const received of this.#taken.slice(0, count)) {
        this.#options.process(session, context.world.hasNewFeatures(this.#actor.node, since.twoPhaseCommits));
        session.settle(received.deliveryTag, 'ack');
      }
    };
    publish();
    if (context.oneIn(15)) {
      session.rollback();
      publish();
    }
    // The worker ends before the commit, or while that is on its way; most often if the commit may span shards.
    const drops = context.oneIn(count > 1 ? 3 : 20);
    if (drops && context.oneIn(4)) return this.#drop(session);
    this.#isCommitting = true;
    this.#taken.splice(0, count);
    const keepsOrder = context.world.hasNewFeatures(this.#actor.node, since.carriedRoutes);
    session.commit(keepsOrder ? this.#options.ordered : [], () => {
      if (this.#session !== session) return;
      this.#isCommitting = false;
      if (this.#taken.length > 0) this.#workLater(session);
    });
    if (drops) context.world.clock.after(context.between(0, 5), () => this.#drop(session));
  }

  #drop(session: Session): void {
    if (this.#session !== session) return;
    if (this.#context.oneIn(2)) this.#reopen(session);
    else this.#actor.drop();
  }
}
