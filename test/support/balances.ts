// Reads message balances from a cluster in memory.

import type { Balance } from '../../cluster/index.ts';
import type { MemoryCluster } from './memory-cluster.ts';

/** The balance of a queue in the default virtual host, from the leader of its shard. */
export function balanceIn({ nodes }: MemoryCluster, name: string): Balance | null | undefined {
  const alive = nodes.filter(({ alive }) => alive).map(({ cluster }) => cluster);
  const { shard, uid } = alive[0]!.metadata.queue('/', name)!;
  const led = alive.flatMap((cluster) => cluster.ownQueues()).find(({ group }) => group === shard);
  return led?.balances.balanceOf(uid);
}
