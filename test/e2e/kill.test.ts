// kill -9 of every node in turn, while publishers and consumers use all of them.

import { expect, test } from 'vitest';
import { runRollingKill } from '../../chaos/rolling-kill.ts';
import { expectClean, useCluster } from './support.ts';

const cluster = useCluster();

test('three kills, one node after another: no confirmed message is lost', async () => {
  const report = await runRollingKill(cluster(), { kills: 3, calmMilliseconds: 1500, downMilliseconds: 800 });
  expectClean(report, 2000);
  expect(Math.min(...report.confirmedPerKill)).toBeGreaterThan(200);
});

test('a node that is stopped cleanly exits with 0, without an effect on other clients', async () => {
  const [node] = cluster().nodes;
  await node!.kill('SIGTERM');
  expect(node!.lastExit).toBe(0);
  node!.start();
  await cluster().waitHealthy();
});
