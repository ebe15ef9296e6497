// The totals of the overview for a user who sees only some virtual hosts. They are sums over queues, because nodes keep no history per virtual host.

import { isStream } from '../../../../cluster/index.ts';
import { collect } from '../../../base/turns.ts';
import { isHidden } from '../../../broker/hidden-queues.ts';
import { queueCounts } from '../../../broker/tallies.ts';
import type { Overview } from '../../../http-answers/index.ts';
import { messagesIn } from '../../../observe/statistics/counts.ts';
import type { Context } from './context.ts';
import { queueStats } from './figures.ts';

export type Totals = Pick<
  Overview,
  'message_stats' | 'churn_rates' | 'queue_totals' | 'object_totals' | 'stream_count'
>;

export async function tenantTotals(context: Context, isVisible: (vhost: string) => boolean): Promise<Totals> {
  const { admin, statistics, turns } = context;
  const { metadata } = admin;
  const { missing, hasAllShards } = await statistics.objects();
  const queues = await collect(metadata.queues(), (queue) => isVisible(queue.vhost) && !isHidden(queue), turns);
  const named = await collect(metadata.exchanges(), ({ vhost, name }) => isVisible(vhost) && name !== '', turns);
  const traffic = { counts: queueCounts.map(() => 0), rates: queueCounts.map(() => 0) };
  const sums = { ready: 0, unacknowledged: 0, delayed: 0, departing: 0 };
  let [consumers, streams] = [0, 0];
  for (const queue of queues) {
    if (turns.isOver) await turns.next();
    const { counts, rates } = statistics.queue(queue.uid);
    for (let at = 0; at < queueCounts.length; at++) {
      traffic.counts[at]! += counts[at]!;
      traffic.rates[at]! += rates[at]!;
    }
    const depth = statistics.depth(queue);
    consumers += depth?.consumers ?? 0;
    // As in the cluster's totals, the records of streams do not count as queued messages.
    if (isStream(metadata, queue.shard)) streams++;
    else
      for (const name of ['ready', 'unacknowledged', 'delayed', 'departing'] as const) sums[name] += depth?.[name] ?? 0;
  }
  const queueTotals = {
    messages: messagesIn(sums),
    messages_ready: sums.ready,
    messages_unacknowledged: sums.unacknowledged,
    messages_delayed: sums.delayed,
    messages_dlx: sums.departing,
  };
  const defaultExchanges = [...metadata.vhostRecords()].filter(({ name }) => isVisible(name)).length;
  return {
    message_stats: queueStats(traffic, missing.length === 0),
    churn_rates: {},
    queue_totals: hasAllShards ? queueTotals : {},
    object_totals: { consumers, queues: queues.length, exchanges: named.length + defaultExchanges },
    stream_count: streams,
  };
}
