// Messages of AMQP 1.0 with every section and each kind of body, as dead letters in a queue. Later releases must deliver the same bytes.

import { deepStrictEqual } from 'node:assert';
import { createAmqpServer } from '../../node/doors/amqp/server.ts';
import { Script } from '../support/amqp10-world.ts';
import type { DoorWorld } from '../support/door-world.ts';
import type { Place } from './sessions.ts';
import { causeSnapshots } from './shovels-scene.ts';

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex');
/** Durable, priority 7, and the annotation `x-a`. */
const head = hex('005370 c00402 41 5007 005372 c10802 a303782d61 5405');
const tails = ['005377 a102 6869', '005375 a00168 005375 a00169', '005376 c0020141'].map((body) =>
  hex(`005373 c00401 a1016d 005374 c10502 a1016b 41 ${body} 005378 c10502 a30166 42`),
);

export async function connect(world: DoorWorld): Promise<Script> {
  const [, accept] = await world.openDoor(1, (node) => createAmqpServer({ heartbeatSeconds: 0 }, node));
  return world.attach(new Script(world, 1), accept).open();
}

export async function writeMessages(world: DoorWorld, place: Place): Promise<void> {
  const client = await connect(world);
  await client.fill(place);
  const expiring = { 'x-message-ttl': 1, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': place };
  await client.fill(
    `${place}.first`,
    tails.map((tail) => Buffer.concat([head, tail])),
    expiring,
  );
  await world.run(2_000);
  if (place === 'snapshot') await causeSnapshots(world);
}

export async function checkMessages(world: DoorWorld, place: Place): Promise<void> {
  const deliveries = await (await (await connect(world)).receiver(place)).drain();
  deepStrictEqual(
    deliveries.map(({ bytes, durable, priority, message_annotations: annotations }, i) => [
      bytes.subarray(-tails[i]!.length),
      [durable, priority, annotations!['x-a'], annotations!['x-opt-deaths'][0].queue],
    ]),
    tails.map((tail) => [tail, [true, 7, 5, `${place}.first`]]),
  );
}
