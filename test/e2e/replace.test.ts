// A node that replaces a lost one is ready only when it has its replicas: a rollout may then stop the next node.

import { expect, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { publishTo, useCluster } from './support.ts';

const cluster = useCluster({ settings: { shards: '12' } });

test('once the new node is ready, the next one may stop', async () => {
  const [first, second, lost] = cluster().nodes;
  const queues = Array.from({ length: 24 }, (_, number) => `q${number}`);
  await publishTo(first!, queues);
  await lost!.kill();
  const joining = { 'cluster.join': `127.0.0.1:${first!.peerPort}`, 'cluster.replaces': lost!.name };
  const added = cluster().add(4, await freePorts(3), joining);
  added.start();
  const isReady = () => fetch(`${added.http}/health/ready`).then(({ ok }) => ok);
  await expect.poll(isReady, { timeout: 90_000, interval: 10 }).toBe(true);
  const { placements } = (await (await fetch(`${added.http}/cluster`)).json()) as {
    placements: { voters: number[] }[];
  };
  expect(placements.filter(({ voters }) => !voters.includes(4))).toEqual([]);
  await second!.kill();
  await publishTo(added, queues);
});
