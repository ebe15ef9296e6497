// Publishes to a headers exchange yield to other clients when their routing takes long.

import { expect, it, vi } from 'vitest';
import { RedisWorld } from '../../../support/redis-world.ts';

const kinds = ['publishes', 'a transaction', 'a transaction that routes each publish'];
it.each(kinds)('routes one slow message of %s per turn, and keeps the order', async (kind) => {
  const world = await RedisWorld.start({ nodes: 1 });
  const client = world.other();
  await client.declare('q');
  const binding = {
    source: 'amq.headers',
    destination: { kind: 'queue', name: 'q' },
    routingKey: '',
    arguments: {},
  } as const;
  await client.ask((reply) => client.channel.bind(binding, reply));
  await client.consume('q');
  const { cluster, clock } = world.brokers[1]!;
  const [now, route] = [clock.now.bind(clock), cluster.metadata.route.bind(cluster.metadata)];
  let routed = 0;
  vi.spyOn(clock, 'now').mockImplementation(() => now() + 30 * routed);
  vi.spyOn(cluster.metadata, 'route').mockImplementation((...given) => {
    routed++;
    return route(...given);
  });
  const exchange = 'amq.headers';
  const key = Buffer.from([exchange.length, ...Buffer.from(exchange), 0]);
  const publication = { exchange, routingKey: '', key, mandatory: false, route: null };
  const message = { publication, properties: Buffer.alloc(2), bodyBytes: 1, traits: null };
  const requests = [...'abc'].map((body) => ({ ...message, body: [Buffer.from(body)] }));
  if (kind === 'publishes') for (const request of requests) client.channel.publish(request, 0);
  else {
    const routes = client.channel.newTransactionRoutes();
    if (kind !== 'a transaction') for (const request of requests) routes.remember(request);
    client.channel.commit(requests, [], () => {}, routes);
  }
  expect(routed).toBe(1);
  await world.run();
  expect([routed, client.bodies]).toEqual([3, [...'abc']]);
});
