// A commit needs the permissions of its publishes, also if the messages were routed earlier.

import { expect, it } from 'vitest';
import { BrokerClient } from '../../../support/broker-client.ts';
import { foreign } from '../../../support/door-world.ts';
import { RedisWorld } from '../../../support/redis-world.ts';

it('fails a commit if the user has lost the write permission since the publish', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const allow = (write: string) =>
    world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '', write, read: '' });
  await world.other().declare('q');
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  await allow('.*');
  const broker = world.brokers[1]!;
  const { uid } = broker.cluster.metadata.access.user('u')!;
  const client = new BrokerClient(broker, world.cluster, { user: 'u', uid, tags: [] });
  const [request, routes] = [foreign('q', 'body', {}, ''), client.channel.newTransactionRoutes()];
  expect(routes.remember(request)).toBeNull();
  await allow('^other$');
  const outcome = await new Promise((resolve) => client.channel.commit([request], [], resolve, routes));
  expect(outcome).toMatchObject({ ok: false, error: { code: 'access-refused' } });
});
