// Publishes to a headers exchange yield to other clients when their routing takes long.

import { expect, it, vi } from 'vitest';
import { RedisWorld } from '../../../support/redis-world.ts';

it('routes one slow message per turn, and keeps the order of the messages', async () => {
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
  for (const body of 'abc')
    client.channel.publish(
      { publication, properties: Buffer.alloc(2), body: [Buffer.from(body)], bodyBytes: 1, traits: null },
      0,
    );
  expect(routed).toBe(1);
  await world.run();
  expect([routed, client.bodies]).toEqual([3, [...'abc']]);
});
