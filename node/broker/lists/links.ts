// The clients that this process has in the lists of all shards, and the sessions that wait there.
//
// State owned: the links by their numbers, those with news in this turn, and the waiting sessions with one timer for all.

import { CancelFlag, type Clock, type Cluster, type NewLease } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { Link } from './link.ts';
import { Polls } from './polls.ts';

interface Owner {
  readonly cluster: Cluster;
  readonly clock: Clock;
  newConsumerNumber(): number;
}

export interface Waiter {
  /** Queues have come or gone. One of those that the session waits for may be in another shard now. */
  review(): void;
}

const reviewMilliseconds = 200;
/** Keys that a session may watch or wait for, however many the others have; also those of a pop from several shards. */
export const ownKeysMax = 8;
/** Timers cannot be longer than some 24 days. */
export const timerMillisecondsMax = 86_400_000;

export const tooManyWait = ({ waitingMax }: { readonly waitingMax: number }): BrokerError =>
  new BrokerError(
    'too-many-requests',
    `the Warren process that serves this connection has reached the limit of ${waitingMax} blocked clients (redis.waiting.max)`,
  );

export const tooManyKeys = ({ watchedMax }: { readonly watchedMax: number }): BrokerError =>
  new BrokerError(
    'too-many-requests',
    `the clients connected to one Warren process can watch or block on at most ${watchedMax} keys in total (redis.watched.keys.max)`,
  );

export class Links {
  /** Keys that all sessions watch or wait for. Each takes memory on every replica. */
  watchedKeys = 0;
  readonly polls: Polls;
  readonly #owner: Owner;
  readonly #links = new Map<number, Link>();
  readonly #dirty = new Set<Link>();
  readonly #waiters = new Set<Waiter>();
  #isReviewing = false;
  #lastTurn = 0;

  constructor(owner: Owner) {
    this.#owner = owner;
    this.polls = new Polls(owner);
  }

  open(shard: number, goOn: () => void): Link {
    const link = new Link(this.#owner.cluster, shard, this.#owner.newConsumerNumber(), goOn);
    this.#links.set(link.number, link);
    return link;
  }

  /** Ends the client in its shard, where its unsent elements return. */
  close(link: Link, source: object, done: (() => void) | null): void {
    link.settle();
    link.isClosed = true;
    if (this.#links.delete(link.number)) link.pipe.cancel(source, link.number, CancelFlag.returnLeases, done);
    else done?.();
  }

  /** This incarnation has ended. */
  clear(): void {
    for (const link of this.#links.values()) link.isClosed = true;
    this.#links.clear();
    this.#waiters.clear();
    this.polls.clear();
  }

  /** False if the lease is no answer of lists. */
  leased(lease: NewLease): boolean {
    const link = this.#links.get(lease.consumer);
    if (link === undefined) return false;
    link.leased(lease);
    this.#dirty.add(link);
    return true;
  }

  markDirty(link: Link): void {
    this.#dirty.add(link);
  }

  nextLease(number: number): number | undefined {
    return this.#links.get(number)?.nextLease;
  }

  *of(shard: number): Generator<{ readonly consumer: number; readonly nextLease: number }> {
    for (const link of this.#links.values())
      if (link.shard === shard) yield { consumer: link.number, nextLease: link.nextLease };
  }

  turnEnded(): void {
    if (this.#dirty.size === 0) return;
    const links = [...this.#dirty];
    this.#dirty.clear();
    for (const link of links) link.goOn();
  }

  get waiting(): number {
    return this.#waiters.size;
  }

  /** Returns a number that orders waiting commands: a lower one has waited longer. */
  nextTurn(): number {
    return ++this.#lastTurn;
  }

  beginWait(waiter: Waiter): void {
    this.#waiters.add(waiter);
    if (!this.#isReviewing) this.#reviewLater();
  }

  endWait(waiter: Waiter): void {
    this.#waiters.delete(waiter);
  }

  #reviewLater(): void {
    const { cluster, clock } = this.#owner;
    const { topologyVersion } = cluster.metadata;
    this.#isReviewing = this.#waiters.size > 0;
    if (!this.#isReviewing) return;
    clock.after(reviewMilliseconds, () => {
      if (cluster.metadata.topologyVersion !== topologyVersion)
        for (const waiter of [...this.#waiters]) waiter.review();
      this.#reviewLater();
    });
  }
}
