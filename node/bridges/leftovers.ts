// Removes the own queues that no bridge has any more. They are unbound at once, and deleted when they are empty, so no message is lost with its bridge.
// The leader of the metadata does this, before it declares a shovel's next queue: no message gets into both.
//
// State owned: the names that definitions have, the queues without one, and the times of the next looks.

import { metadataGroup, type QueueRecord, RemoveFlag } from '../../cluster/index.ts';
import { isBridgeQueue } from '../broker/names.ts';
import type { BridgeNode } from './ports.ts';

const nothing = () => {};

export class Leftovers {
  readonly #node: BridgeNode;
  #owned: ReadonlySet<unknown> = new Set();
  #left: QueueRecord[] = [];
  #isChanged = false;
  #searchAt = Number.NEGATIVE_INFINITY;
  #removeAt = Number.NEGATIVE_INFINITY;

  constructor(node: BridgeNode) {
    this.#node = node;
  }

  /** The metadata has changed. `owned`: the own queues of all definitions, also of those that this node cannot unseal. */
  follow(owned: ReadonlySet<unknown>): void {
    if ([...this.#owned].some((name) => !owned.has(name))) this.#searchAt = Number.NEGATIVE_INFINITY;
    this.#owned = owned;
    this.#isChanged = true;
  }

  review(): void {
    const { cluster, clock, options } = this.#node;
    if (cluster.ledTerm(metadataGroup) === 0) return;
    const now = clock.now();
    // A search reads all queues. Without a deletion it finds only those that were declared too late, or imported.
    if (this.#isChanged && now >= this.#searchAt) {
      this.#isChanged = false;
      this.#searchAt = now + options.probeMillisecondsMax;
      this.#removeAt = now;
      this.#left = [];
      for (const queue of cluster.metadata.queues())
        if (isBridgeQueue(queue.name) && !this.#owned.has(queue.name)) this.#left.push(queue);
    }
    if (this.#left.length === 0 || now < this.#removeAt) return;
    this.#removeAt = now + options.patienceMilliseconds;
    for (const queue of this.#left) this.#remove(queue);
  }

  #remove({ vhost, name, shard, uid }: QueueRecord): void {
    const { cluster } = this.#node;
    if (this.#owned.has(name) || cluster.metadata.queueByUid(uid) === undefined) return;
    // A restore defines the bridge once the queue has its messages.
    if (cluster.metadata.holdOf(uid) !== null) return;
    const [binding] = cluster.metadata.bindingsTo(vhost, 'queue', name);
    if (binding !== undefined) return cluster.changeMetadata({ kind: 'unbind', ...binding }, nothing);
    cluster.queueStatus(shard, uid, (status) => {
      if (status === undefined || cluster.metadata.queueByUid(uid) === undefined) return;
      const { ready, unsettled, consumers, delayed = 0, departing = 0 } = status;
      if (ready + unsettled + consumers + delayed + departing === 0)
        cluster.pipe(shard).remove(this, uid, RemoveFlag.ifEmpty | RemoveFlag.ifUnused, nothing);
    });
  }
}
