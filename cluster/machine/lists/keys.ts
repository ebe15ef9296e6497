// Finds queues, and the clients that wait for them or watch them, by virtual host and name. A client can name a queue that does not exist yet. PURE.
//
// No part of a snapshot: all of it follows from the queues and the clients.

import type { Queue } from '../queue/queue.ts';

export interface Key {
  readonly vhost: string;
  readonly name: string;
}

class ByKey<T> {
  readonly #vhosts = new Map<string, Map<string, T>>();

  get({ vhost, name }: Key): T | undefined {
    return this.#vhosts.size === 0 ? undefined : this.#vhosts.get(vhost)?.get(name);
  }

  set({ vhost, name }: Key, value: T): void {
    this.#vhosts.set(vhost, (this.#vhosts.get(vhost) ?? new Map<string, T>()).set(name, value));
  }

  delete({ vhost, name }: Key): void {
    const names = this.#vhosts.get(vhost);
    if (names?.delete(name) && names.size === 0) this.#vhosts.delete(vhost);
  }
}

/** For each key, members in the order of their adding. */
export class Members<T> {
  readonly #sets = new ByKey<Set<T>>();

  /** Undefined: there are none. */
  of(key: Key): ReadonlySet<T> | undefined {
    return this.#sets.get(key);
  }

  add(key: Key, member: T): void {
    this.#sets.set(key, (this.#sets.get(key) ?? new Set<T>()).add(member));
  }

  delete(key: Key, member: T): void {
    const set = this.#sets.get(key);
    if (set?.delete(member) && set.size === 0) this.#sets.delete(key);
  }
}

export class QueueNames {
  readonly #queues = new ByKey<Queue>();

  /** Undefined also for a queue that is being deleted. */
  find(key: Key): Queue | undefined {
    const queue = this.#queues.get(key);
    return queue?.sealed ? undefined : queue;
  }

  /** The metadata has deleted an earlier queue with this key. */
  add(queue: Queue): void {
    this.#queues.set(queue, queue);
  }

  delete(queue: Queue): void {
    this.#queues.delete(queue);
  }
}
