// Keeps the source queue of a paused or blocked bridge from expiring. Such a bridge has no consumer, so `x-expires` would delete the queue together
// with the messages that wait for the bridge.
//
// State owned: when each queue is to be marked as used again.

import { ConsumeFlag, numberOf, type QueueRecord } from '../../cluster/index.ts';
import type { BridgeNode } from './ports.ts';

/** The broker numbers its consumers from 1. */
const consumer = 0;
/** Several uses fit into one expiry period, so that one late use does not lose the queue. */
const usesPerPeriod = 4;

export class IdleSources {
  readonly #node: BridgeNode;
  readonly #dueAt = new WeakMap<QueueRecord, number>();

  constructor(node: BridgeNode) {
    this.#node = node;
  }

  /** Call this regularly for each source whose bridge is not consuming. */
  keep(queue: QueueRecord): void {
    const { cluster, clock } = this.#node;
    // A rescued node lets no queue expire, and must stay as it is.
    if (cluster.backups.rescuedLogs !== null) return;
    const expires = numberOf(cluster.metadata.effectiveArguments(queue.uid)?.['x-expires']);
    if (expires === null || clock.now() < (this.#dueAt.get(queue) ?? Number.NEGATIVE_INFINITY)) return;
    this.#dueAt.set(queue, clock.now() + expires / usesPerPeriod);
    // A consumer without credit counts as a use. With this flag, cancelling it does not delete an auto-delete queue.
    const command = { consumer, queue: queue.uid, unsettledMax: 1, grantedTo: 0, priority: 0, tag: '' };
    const pipe = cluster.pipe(queue.shard);
    pipe.consume(this, { ...command, flags: ConsumeFlag.forwards }, () => {});
    pipe.cancel(this, consumer, 0, null);
  }
}
