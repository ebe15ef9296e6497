// Kills one node after another (kill -9) under load. Each restarts before the next one dies. Then drains the queues and checks the history.

import { setTimeout as sleep } from 'node:timers/promises';
import { checkHistory, History, type Verdict } from '../test/history.ts';
import type { DrainReport } from './load.ts';
import type { LocalCluster } from './local-cluster.ts';
import { Workload } from './workload.ts';

export interface RollingKillOptions {
  readonly kills: number;
  /** Time without faults before each kill. */
  readonly calmMilliseconds: number;
  /** Time before a killed node restarts. */
  readonly downMilliseconds: number;
  readonly onProgress?: (line: string) => void;
}

export interface RollingKillReport extends DrainReport {
  readonly verdict: Verdict;
  /** Confirms between the kills, which show that the cluster kept working. */
  readonly confirmedPerKill: readonly number[];
}

export async function runRollingKill(cluster: LocalCluster, options: RollingKillOptions): Promise<RollingKillReport> {
  const history = new History(() => performance.now());
  const run = `kill-${Date.now().toString(36)}`;
  const queues = [`${run}-a`, `${run}-b`, `${run}-c`];
  const load = { publishers: cluster.nodes.length + 1, consumers: cluster.nodes.length, rate: 250 };
  const workload = await Workload.start(
    {
      urls: cluster.urls,
      https: cluster.nodes.map(({ http }) => http),
      queues,
      run,
      ...load,
      retry: true,
      requeueEvery: 101,
    },
    history,
  );
  const confirmedPerKill: number[] = [];
  let before = 0;
  for (let kill = 0; kill < options.kills; kill++) {
    await sleep(options.calmMilliseconds);
    const node = cluster.nodes[kill % cluster.nodes.length]!;
    await node.kill();
    await sleep(options.downMilliseconds);
    node.start();
    await cluster.waitHealthy();
    const confirmed = history.confirmed - before;
    before = history.confirmed;
    confirmedPerKill.push(confirmed);
    options.onProgress?.(
      `kill ${kill + 1}/${options.kills}: ${node.name} is back; ${confirmed} confirmed since the last kill, ` +
        `${history.awaited} not delivered yet`,
    );
  }
  await sleep(options.calmMilliseconds);
  // The killed node is dead: no channel outlives its node.
  history.calm();
  const drained = await workload.finish();
  return { ...drained, verdict: checkHistory(history.events), confirmedPerKill };
}
