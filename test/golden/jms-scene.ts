// A queue of JMS with priorities and a group, a durable subscription with a selector, and an exchange of RabbitMQ's client for JMS.

import { deepStrictEqual } from 'node:assert';
import { bodies } from '../support/amqp10-world.ts';
import type { DoorWorld } from '../support/door-world.ts';
import { numbered, sourceOf } from '../support/jms-script.ts';
import { connect } from './amqp10-scene.ts';
import type { Place } from './sessions.ts';
import { causeSnapshots } from './shovels-scene.ts';

const subscriptionOf = (place: Place) => sourceOf(`topic://${place}`, { durable: true, selector: 'n > 1' });

export async function writeJms(world: DoorWorld, place: Place): Promise<void> {
  const client = await connect(world);
  const queue = await client.sender(`queue://${place}`);
  const ranks = [{ priority: 1 }, { priority: 0, group_id: 'g' }, { priority: 9, group_id: 'g' }, { priority: 9 }];
  for (const [n, rank] of ranks.entries()) await queue.publish(numbered(n, rank));
  await (await client.receiver(subscriptionOf(place), { name: place })).detach(false);
  const topic = await client.sender(`topic://${place}`);
  for (const n of [1, 2]) await topic.publish(numbered(n));
  await client.fill(`${place}.selected`);
  await client.manage(`PUT /exchanges/${place}`, { type: 'x-jms-topic' });
  const table = { rjms_erlang_selector: `{'=',{'ident',<<"n">>},3}.` };
  await client.manage('POST /bindings', {
    source: place,
    destination_queue: `${place}.selected`,
    binding_key: '',
    arguments: table,
  });
  if (place === 'snapshot') await causeSnapshots(world);
}

export async function checkJms(world: DoorWorld, place: Place): Promise<void> {
  const client = await connect(world);
  for (const address of [`topic://${place}`, `/exchanges/${place}`]) {
    const link = await client.sender(address);
    for (const n of [0, 3]) await link.publish(numbered(n));
  }
  const read = async (source: Parameters<typeof client.receiver>[0], name: string) =>
    bodies(await (await client.receiver(source, { name })).drain());
  deepStrictEqual(
    [await read(place, 'queue'), await read(subscriptionOf(place), place), await read(`${place}.selected`, 'selected')],
    [['3', '1', '2', '0'], ['2', '3'], ['3']],
  );
}
