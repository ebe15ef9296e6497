// Drops the wills that their users may no longer publish, if no connection does that: the will waits for its delay, or its node is down.
//
// Each node checks the wills in its own replicas, so that the check does not depend on one node. A repeated `revoke` changes nothing.
//
// State owned: the version of the permissions that was checked last, and the check in progress.

import { broadcastExchange, type Clock, type Cluster, retainedQueue } from '../../../cluster/index.ts';
import { keyOf } from '../../message/mqtt-topics.ts';
import type { SessionContext } from '../context.ts';
import { Rights } from '../rights.ts';

/** `index`: the metadata entry that the will's node had applied. A node that is behind this index may not know the user yet. */
type Author = readonly [user: string, uid: number, clientId: string, index: number];

const willsPerTurn = 200;

/** Describes the user of a session for `WillPermissions`. Null: the user's permissions are not in the metadata, as with a token. */
export function authorOf({ info: { principal, topics }, broker }: SessionContext): string | null {
  const { user, uid, grant } = principal;
  if (uid === null || grant !== undefined) return null;
  return JSON.stringify([user, uid, topics?.clientId ?? '', broker.cluster.metadata.appliedIndex] satisfies Author);
}

export class WillPermissions {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  #checkedVersion = -1;
  #isChecking = false;

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  /** Starts a check if users or permissions have changed since the last one. */
  follow(): void {
    const { version } = this.#cluster.metadata.access;
    if (version === this.#checkedVersion || this.#isChecking || !this.#cluster.isReady) return;
    this.#checkedVersion = version;
    this.#isChecking = true;
    this.#resume(this.#check());
  }

  #resume(steps: Generator<void>): void {
    for (let count = 0; count < willsPerTurn; count++) {
      if (!this.#cluster.isReady) this.#checkedVersion = -1;
      if (this.#cluster.isReady && steps.next().done !== true) continue;
      this.#isChecking = false;
      return this.follow();
    }
    this.#clock.after(0, () => this.#resume(steps));
  }

  *#check(): Generator<void> {
    const cluster = this.#cluster;
    for (const { name: vhost } of [...cluster.metadata.vhostRecords()]) {
      const queue = cluster.metadata.queue(vhost, retainedQueue);
      if (queue === undefined) continue;
      const wills = cluster.wills(queue.shard, queue.uid);
      const unattended = wills.filter(({ due, node }) => due > 0 || !cluster.isUp(node));
      for (const { name, index, ordinal, key, author } of unattended) {
        if (author !== undefined && !this.#mayPublish(JSON.parse(author), vhost, key))
          cluster.pipe(queue.shard).session(this, { kind: 'revoke', queue: queue.uid, name, index, ordinal }, () => {});
        yield;
      }
    }
  }

  #mayPublish([user, uid, clientId, index]: Author, vhost: string, routingKey: string): boolean {
    const { metadata } = this.#cluster;
    if (metadata.appliedIndex < index) return true;
    const rights = new Rights(() => metadata.access, { user, uid, tags: [] }, vhost, undefined, { clientId, keyOf });
    return (
      rights.has('write', 'exchange', broadcastExchange) &&
      rights.topicRefusal('write', broadcastExchange, routingKey) === null
    );
  }
}
