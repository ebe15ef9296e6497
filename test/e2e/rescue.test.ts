// The manual's rescue: the last node of a cluster gives its messages to a new one.

import { expect, test } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { drain, startMigrate } from '../interop/migration.ts';
import { useCluster } from './support.ts';

const fresh = useCluster({ nodes: 1 });

test('a node that was not the first of its cluster is rescued', async ({ onTestFinished }) => {
  let environment = {};
  const old = await LocalCluster.start({ launchOf: () => ({ flags: [], environment }) });
  onTestFinished(() => old.stop('SIGKILL'));
  const [first, survivor, third] = old.nodes;
  // Without the third node, each confirm needs the survivor's disk.
  await third!.kill();
  const bodies = Array.from({ length: 50 }, (_, i) => `${i}`);
  const connection = await openConnection(survivor!.url, 10);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue('orders', { durable: true });
  for (const body of bodies) channel.sendToQueue('orders', Buffer.from(body), { persistent: true });
  await channel.waitForConfirms();
  await connection.close();
  await Promise.all([first!.kill(), survivor!.kill()]);

  environment = { WARREN_CLUSTER_RESCUE: 'accept-loss' };
  survivor!.start();
  await old.waitHealthy([survivor!]);
  const { http, url } = fresh().nodes[0]!;
  expect(await startMigrate(survivor!.http, http, ['--once']).ended).toMatchObject({ code: 0 });
  expect((await drain(url, 'orders')).map(String)).toEqual(bodies);
});
