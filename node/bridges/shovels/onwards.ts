// Where the cluster's shovels send the messages of their queues, and which exchanges lead to those queues.
//
// State owned: the shovels of one reading of the definitions, and those exchanges, until the topology changes.

import type { MetadataView } from '../../../cluster/index.ts';
import { addTo } from '../lists.ts';
import type { Onward } from './definition.ts';

/** Exchanges and bindings that are read after a change of the topology, which may come with each message. The result only saves work. */
const recordsMax = 8_192;

const none: readonly Onward[] = [];
const idOf = (vhost: string, exchange: string) => `${vhost.length} ${vhost}${exchange}`;

export class Onwards {
  readonly #cluster: { readonly metadata: MetadataView };
  /** By the uid of the queue that is read. */
  readonly #byQueue = new Map<number, Onward[]>();
  #feeders: { readonly version: number; readonly ids: ReadonlySet<string> | null } | null = null;

  constructor(cluster: { readonly metadata: MetadataView }) {
    this.#cluster = cluster;
  }

  add(uid: number, onward: Onward): void {
    addTo(this.#byQueue, uid, onward);
    this.#feeders = null;
  }

  from(uid: number): readonly Onward[] {
    return this.#byQueue.get(uid) ?? none;
  }

  /** False only if no message, with whatever key and headers, gets from the exchange to a shovel. */
  mayBeFedBy(vhost: string, exchange: string): boolean {
    if (exchange === '') return true;
    const version = this.#cluster.metadata.topologyVersion;
    if (this.#feeders?.version !== version) this.#feeders = { version, ids: this.#findFeeders() };
    return this.#feeders.ids?.has(idOf(vhost, exchange)) ?? true;
  }

  /** Goes backwards from the shovels' queues, so the bindings of other queues cost nothing. Null beyond `recordsMax`. */
  #findFeeders(): Set<string> | null {
    const { metadata } = this.#cluster;
    let left = recordsMax;
    const byAlternate = new Map<string, string[]>();
    for (const { vhost, name } of metadata.exchanges()) {
      if (--left < 0) return null;
      const alternate = metadata.policies.alternateOf(vhost, name);
      if (alternate !== undefined) addTo(byAlternate, idOf(vhost, alternate), name);
    }
    const found = new Map<string, readonly [vhost: string, name: string]>();
    const add = (vhost: string, name: string) => found.set(idOf(vhost, name), [vhost, name]);
    const addSources = (vhost: string, kind: 'queue' | 'exchange', name: string) => {
      for (const { source } of metadata.bindingsTo(vhost, kind, name)) {
        if (--left < 0) return;
        add(vhost, source);
      }
    };
    for (const uid of this.#byQueue.keys()) {
      const queue = metadata.queueByUid(uid);
      if (queue === undefined) continue;
      add(queue.vhost, '');
      addSources(queue.vhost, 'queue', queue.name);
    }
    // The loop also visits the exchanges that are added meanwhile.
    for (const [id, [vhost, name]] of found) {
      addSources(vhost, 'exchange', name);
      for (const source of byAlternate.get(id) ?? []) add(vhost, source);
    }
    return left < 0 ? null : new Set(found.keys());
  }
}
