// The sessions of this process that wait for lists of several shards. No shard can serve such a wait, so the process looks at the queues from time to
// time, which takes no entry. It wakes one session for each ready message, in the order of their coming.
//
// State owned: the sessions by their keys, and one timer for all.

import type { Clock, Cluster } from '../../../cluster/index.ts';

export interface Poller {
  /** From `Links.nextTurn`. A session that was woken in vain keeps its turn. */
  readonly turn: number;
  readonly vhost: string;
  readonly keys: readonly string[];
  /** Tells the queue's shard that the queue is in use. */
  use(name: string): void;
  /** The wait has ended: the session tries its lists again. */
  wake(): void;
}

interface PolledKey {
  readonly name: string;
  /** Not empty while the key is polled. */
  readonly pollers: Set<Poller>;
  usedAt: number;
  isAsking: boolean;
}

const pollMilliseconds = 100;
/** Further keys wait for the next poll. */
const keysPerPollMax = 1_024;
/** A queue with `x-expires` is told of its use so many times within that time. */
const usesPerExpiry = 4;

const idOf = (vhost: string, name: string): string => `${vhost.length} ${vhost}${name}`;

export class Polls {
  readonly #owner: { readonly cluster: Cluster; readonly clock: Clock };
  /** In the order of their next poll. */
  readonly #keys = new Map<string, PolledKey>();
  #hasTimer = false;

  constructor(owner: { readonly cluster: Cluster; readonly clock: Clock }) {
    this.#owner = owner;
  }

  /** The session has just used its queues. */
  add(poller: Poller): void {
    const usedAt = this.#owner.clock.now();
    for (const name of poller.keys) {
      const id = idOf(poller.vhost, name);
      const key = this.#keys.get(id) ?? { name, pollers: new Set<Poller>(), usedAt, isAsking: false };
      key.pollers.add(poller);
      this.#keys.set(id, key);
    }
    if (!this.#hasTimer) this.#pollLater();
  }

  /** False if the session was not waiting here. */
  delete(poller: Poller): boolean {
    let wasThere = false;
    for (const name of poller.keys) {
      const id = idOf(poller.vhost, name);
      const pollers = this.#keys.get(id)?.pollers;
      if (!pollers?.delete(poller)) continue;
      wasThere = true;
      if (pollers.size === 0) this.#keys.delete(id);
    }
    return wasThere;
  }

  clear(): void {
    for (const { pollers } of this.#keys.values()) pollers.clear();
    this.#keys.clear();
  }

  #pollLater(): void {
    this.#hasTimer = this.#keys.size > 0;
    if (!this.#hasTimer) return;
    this.#owner.clock.after(pollMilliseconds, () => {
      let left = Math.min(this.#keys.size, keysPerPollMax);
      for (const [id, key] of this.#keys) {
        if (left-- === 0) break;
        this.#keys.delete(id);
        this.#keys.set(id, key);
        if (!key.isAsking) this.#poll(key);
      }
      this.#pollLater();
    });
  }

  #poll(key: PolledKey): void {
    const { cluster, clock } = this.#owner;
    const [first] = key.pollers;
    const queue = cluster.metadata.queue(first!.vhost, key.name);
    if (queue === undefined) return;
    const expires = cluster.metadata.effectiveArguments(queue.uid)?.['x-expires'];
    if (typeof expires === 'number' && clock.now() >= key.usedAt + expires / usesPerExpiry) {
      key.usedAt = clock.now();
      first!.use(key.name);
    }
    key.isAsking = true;
    cluster.queueStatus(queue.shard, queue.uid, (status) => {
      key.isAsking = false;
      // Without a status one session finds out what is wrong.
      const count = status?.ready ?? 1;
      if (count === 0) return;
      for (const poller of [...key.pollers].sort((a, b) => a.turn - b.turn).slice(0, count))
        if (this.delete(poller)) poller.wake();
    });
  }
}
