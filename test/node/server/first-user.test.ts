// What a new cluster begins with: its first user, and the virtual host that the settings name.

import { expect, it } from 'vitest';
import { readConfig } from '../../../node/config/sources.ts';
import { chooseFirstUser, proposeFirstUser } from '../../../node/server/first-user.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { quietLog } from '../doors/amqp/harness.ts';

it('a new cluster has the virtual host of the settings, and its first user may do everything in it', async () => {
  const environment = { RABBITMQ_DEFAULT_USER: 'shop', RABBITMQ_DEFAULT_PASS: 'own', RABBITMQ_DEFAULT_VHOST: 'orders' };
  const read = readConfig({ flags: [], environment });
  if (!read.ok) throw new Error(read.error);
  const cluster = new MemoryCluster(1, 1);
  await cluster.start();
  const first = chooseFirstUser(read.config, '/nowhere', true);
  for (const node of cluster.nodes) proposeFirstUser(node.cluster, cluster.clock, first, read.config, quietLog);
  const { metadata } = cluster.node(1).cluster;
  // A hash of the password takes real time, the cluster's clock does not.
  await expect
    .poll(
      async () => {
        await cluster.until(() => false, 500);
        return [...metadata.access.permissions({ user: 'shop' })].map(({ vhost }) => vhost);
      },
      { timeout: 60_000 },
    )
    .toEqual(['/', 'orders']);
  expect([...metadata.vhosts()]).toEqual(['/', 'orders']);
});
