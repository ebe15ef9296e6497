// The drain of a workload waits for every message that its judge would call lost or left over.

import { expect, it } from 'vitest';
import { Consumer } from '../../chaos/consumer.ts';
import { Workload } from '../../chaos/workload.ts';
import { useCluster } from '../e2e/support.ts';
import { checkHistory, History } from '../history.ts';
import { askApi } from '../interop/migration.ts';
import { startHttpProxy } from '../support/http-proxy.ts';

const cluster = useCluster({ nodes: 1 });

it('waits for a dead letter that was leased by a receive whose answer got lost', async () => {
  const { url, http } = cluster().nodes[0]!;
  const history = new History(() => performance.now());
  const load = { publishers: 1, consumers: 0, rate: 50, retry: true, requeueEvery: 0, features: ['dlx'] } as const;
  const workload = await Workload.start({ urls: [url], queues: ['jobs'], run: 'run', ...load }, history);
  const how = { prefetch: 0, requeueEvery: 0, rejectEvery: 0, discardEvery: 1, heartbeatSeconds: 10 };
  const consumer = new Consumer({ name: 'discarding', url, node: 1, queue: 'jobs', ...how }, history);
  await expect.poll(() => history.delivered).toBeGreaterThan(0);
  await workload.stopPublishing();
  await expect.poll(() => history.awaited).toBe(0);
  await consumer.stop();

  const { value } = await askApi(http, 'POST', 'queues/%2F/run-dead/receive', { wait_seconds: 20, lease_seconds: 5 });
  expect(value.messages).toHaveLength(1);
  await workload.finish();
  expect(checkHistory(history.events).violations).toEqual([]);
});

it('waits for a delivered message whose ack by HTTP got lost', async () => {
  const { url, http } = cluster().nodes[0]!;
  const history = new History(() => performance.now());
  const way = await startHttpProxy(http, (path) => (path.endsWith('/ack') ? { status: 200, body: '{}' } : 'pass'));
  const load = { publishers: 1, consumers: 0, rate: 50, retry: true, requeueEvery: 0 };
  const addresses = { urls: [url], https: [way.http] };
  const workload = await Workload.start({ ...addresses, queues: ['leased'], run: 'lease', ...load }, history);
  await expect.poll(() => history.delivered).toBeGreaterThan(0);
  await workload.stopPublishing();
  await expect.poll(() => history.awaited).toBe(0);

  await workload.finish();
  expect(checkHistory(history.events).violations).toEqual([]);
  const { value } = await askApi(http, 'POST', 'queues/%2F/leased/receive', { wait_seconds: 5 });
  expect(value.messages).toEqual([]);
});
