// Waits until the hubs have the messages of one session. After that no later message can overtake them, and no later subscription gets them.
//
// State owned: the messages of this turn, which share one wait.

import type { Route } from '../../../cluster/index.ts';
import type { SessionContext } from '../context.ts';
import type { Census } from './census.ts';

/** `isCutOff`: a process has not taken them, and this one hears no majority. The copies are then likely to end with its incarnation. */
type Done = (isCutOff: boolean) => void;

export class Copies {
  readonly #session: SessionContext;
  readonly #census: Census;
  #open: { readonly hubs: Route['shards']; readonly waiting: Done[] } | null = null;

  constructor(session: SessionContext, census: Census) {
    this.#census = census;
    this.#session = session;
  }

  /** Call it after the publish. No message waits for a process that has taken nothing for `broadcastMilliseconds`. */
  whenArrived(hubs: Route['shards'], done: Done): void {
    if (this.#open === null || !isSame(this.#open.hubs, hubs)) {
      const open = (this.#open = { hubs, waiting: [] });
      this.#session.broker.clock.soon(() => this.#await(open.hubs, open.waiting));
    }
    this.#open.waiting.push(done);
  }

  #await(hubs: Route['shards'], waiting: Done[]): void {
    const { cluster, clock, options } = this.#session.broker;
    if (this.#open?.waiting === waiting) this.#open = null;
    const all = hubs
      .filter(({ queues }) => cluster.metadata.queueByUid(queues[0]!) !== undefined)
      .map(({ shard }) => cluster.pipe(shard));
    const pipes = all.filter((pipe) => pipe.unappliedMilliseconds < options.broadcastMilliseconds);
    const tell = (isCutOff: boolean) => {
      for (const done of waiting.splice(0)) done(isCutOff);
    };
    const end = () => {
      timer.cancel();
      left = 0;
      if (taken < all.length) this.#census.hearsMajority((hears) => tell(!hears));
      // A hub of this process passes the messages on at the end of this turn.
      else clock.nextTurn(() => tell(false));
    };
    const timer = clock.after(options.broadcastMilliseconds, end);
    let [left, taken] = [pipes.length + 1, 0];
    const oneIsDone = (result: object | null) => {
      if (result !== null) taken++;
      if (--left === 0) end();
    };
    for (const pipe of pipes) pipe.whenApplied(this.#session, oneIsDone);
    oneIsDone(null);
  }
}

const isSame = (one: Route['shards'], other: Route['shards']): boolean =>
  one === other || (one.length === other.length && one.every(({ shard }, at) => shard === other[at]!.shard));
