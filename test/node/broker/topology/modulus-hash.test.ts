// The exchange type x-modulus-hash, from a client's declaration to the queues.

import { expect, test } from 'vitest';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import { AmqpWorld, declareQueue, get } from '../../../support/amqp-world.ts';

const declare: Method = {
  kind: 'exchange.declare',
  ticket: 0,
  exchange: 'shares',
  type: 'x-modulus-hash',
  passive: false,
  durable: true,
  autoDelete: false,
  internal: false,
  nowait: false,
  arguments: {},
};
const bind = (queue: string): Method => ({
  kind: 'queue.bind',
  ticket: 0,
  queue,
  exchange: 'shares',
  routingKey: '',
  nowait: false,
  arguments: {},
});

test('an exchange of type x-modulus-hash gives each message to one queue', async () => {
  const world = await AmqpWorld.start(3, 63);
  await world.run(200);
  const client = world.connect(1);
  const queues = ['one', 'two'];
  await client.send(declare, ...queues.map((queue) => declareQueue(queue)), ...queues.map(bind));
  const bodies = Array.from({ length: 20 }, (_, i) => `${i}`);
  for (const body of bodies) await client.publish('shares', body, body);
  const got: string[][] = [];
  for (const queue of queues) {
    await client.send(...bodies.map(() => get(queue)));
    got.push(client.bodies());
  }
  expect(got.flat().sort()).toEqual([...bodies].sort());
  for (const share of got) expect(share.length).toBeGreaterThan(2);
});
