// The open and ending transactions in the slots that this node leads, as operators see them. Stateless.

import type { Cluster, Transaction } from '../../../cluster/index.ts';
import { slotsOf } from '../consumer-groups/store.ts';
import { describeId } from './slots.ts';

export interface Unfinished {
  readonly vhost: string;
  readonly transaction: Transaction;
  readonly state: 'open' | 'committing' | 'aborting';
  /** When it got this state, in milliseconds since 1970. */
  readonly since: number;
}

/** The oldest one comes first. Ids without an unfinished transaction are not visited. */
export function ownTransactions(cluster: Cluster, vhosts: Iterable<string> = cluster.metadata.vhosts()): Unfinished[] {
  const found: Unfinished[] = [];
  for (const vhost of vhosts)
    for (const slot of slotsOf(cluster, vhost))
      for (const transaction of cluster.producerTables(slot.group, slot.stream)?.slot?.transactions.values() ?? []) {
        const row = describeId(cluster, slot, transaction.id);
        if (typeof row === 'string') break;
        const state = row.commits === null ? 'open' : row.commits ? 'committing' : 'aborting';
        found.push({ vhost, transaction, state, since: state === 'open' ? transaction.beganAt : row.changedAt });
      }
  return found.sort((a, b) => a.transaction.beganAt - b.transaction.beganAt);
}
