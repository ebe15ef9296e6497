// Where the cluster's shovels send the messages of their queues, and which exchanges lead to those queues.
//
// State owned: the shovels of one reading of the definitions, and those exchanges, until the topology changes.

import type { MetadataView } from '../../../cluster/index.ts';
import type { Onward } from './definition.ts';

const none: readonly Onward[] = [];
const idOf = (vhost: string, exchange: string) => `${vhost.length} ${vhost}${exchange}`;

export class Onwards {
  readonly #cluster: { readonly metadata: MetadataView };
  /** By the uid of the queue that is read. */
  readonly #byQueue = new Map<number, Onward[]>();
  #feeders: { readonly version: number; readonly ids: ReadonlySet<string> } | null = null;

  constructor(cluster: { readonly metadata: MetadataView }) {
    this.#cluster = cluster;
  }

  add(uid: number, onward: Onward): void {
    if (!this.#byQueue.has(uid)) this.#byQueue.set(uid, []);
    this.#byQueue.get(uid)!.push(onward);
    this.#feeders = null;
  }

  from(uid: number): readonly Onward[] {
    return this.#byQueue.get(uid) ?? none;
  }

  /** False if no message, with whatever key and headers, gets from the exchange to a shovel. */
  isFedBy(vhost: string, exchange: string): boolean {
    const version = this.#cluster.metadata.topologyVersion;
    if (this.#feeders?.version !== version) this.#feeders = { version, ids: this.#findFeeders() };
    return this.#feeders.ids.has(idOf(vhost, exchange));
  }

  /** Goes backwards from the shovels' queues, so the bindings of other queues cost nothing. */
  #findFeeders(): Set<string> {
    const { metadata } = this.#cluster;
    const byAlternate = new Map<string, string[]>();
    for (const { vhost, name } of metadata.exchanges()) {
      const alternate = metadata.policies.alternateOf(vhost, name);
      if (alternate === undefined) continue;
      const id = idOf(vhost, alternate);
      if (!byAlternate.has(id)) byAlternate.set(id, []);
      byAlternate.get(id)!.push(name);
    }
    const found = new Map<string, readonly [vhost: string, name: string]>();
    const add = (vhost: string, name: string) => found.set(idOf(vhost, name), [vhost, name]);
    for (const uid of this.#byQueue.keys()) {
      const queue = metadata.queueByUid(uid);
      if (queue === undefined) continue;
      add(queue.vhost, '');
      for (const { source } of metadata.bindingsTo(queue.vhost, 'queue', queue.name)) add(queue.vhost, source);
    }
    // The loop also visits the exchanges that are added meanwhile.
    for (const [id, [vhost, name]] of found) {
      for (const { source } of metadata.bindingsTo(vhost, 'exchange', name)) add(vhost, source);
      for (const source of byAlternate.get(id) ?? []) add(vhost, source);
    }
    return new Set(found.keys());
  }
}
