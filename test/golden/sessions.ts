// The features of machine version 22 in the golden data folders, written and checked by clients of MQTT: identifiers of QoS 2 in both directions, wills,
// retained messages that expire, properties of MQTT 5, and a session whose expiry has changed. Each is there twice: in the snapshots, and in the log behind them.

import { deepStrictEqual } from 'node:assert';
import type { MqttWorld } from '../support/mqtt-world.ts';
import { openedAfter, openedLater } from './scene.ts';

export const sessionsSince = 15;
/** Sessions last as long as their clients ask. */
export const mqtt = { sessionExpirySeconds: 0 };
export const places = ['snapshot', 'log'] as const;
export type Place = (typeof places)[number];

/** Ends between the two starts of the cluster that opens the folders. */
const betweenSeconds = (openedAfter + openedLater) / 2_000;
const properties = { contentType: 'text/plain', responseTopic: 'answers', userProperties: { colour: 'green' } };
const lasting = (place: Place, name: string, sessionExpiryInterval = 4 * betweenSeconds) => ({
  clientId: `${place}-${name}`,
  clean: false,
  properties: { sessionExpiryInterval },
});
const willOf = (topic: string, willDelayInterval: number) =>
  ({ topic, payload: 'gone', qos: 1, retain: true, properties: { willDelayInterval } }) as const;

/** Leaves clients connected to `node`. */
export async function writeSessions(world: MqttWorld, node: number, place: Place): Promise<void> {
  const reader = await world.connect5(node, lasting(place, 'reader'));
  await reader.subscribe(`${place}/once`, 2);
  reader.acknowledges = false;
  const sender = await world.connect5(node, { ...lasting(place, 'sender'), will: willOf(`${place}/kept/will`, 0) });
  sender.releases = false;
  sender.publish(`${place}/once`, 'answered', { qos: 2, messageId: 5 });
  sender.publish(`${place}/once`, 'open', { qos: 2, messageId: 6, properties });
  const expiring = { retain: true, properties: { messageExpiryInterval: betweenSeconds } };
  sender.publish(`${place}/kept/expiring`, 'here', expiring);
  await world.until(() => reader.messages.length === 2 && sender.answers.length === 3);
  reader.send({ cmd: 'pubrec', messageId: 1 });
  await world.until(() => reader.idsOf('pubrel').length === 1);

  await world.connect5(node, lasting(place, 'away', 60));
  const will = willOf(`${place}/kept/delayed`, betweenSeconds);
  (await world.connect5(node, { ...lasting(place, 'away'), will })).close();
  await world.run();
}

async function retained(world: MqttWorld, place: Place): Promise<string[]> {
  const device = await world.connect5(2);
  await device.subscribe(`${place}/kept/+`);
  return (await device.heard()).sort();
}

/** Throws unless the sessions continue where they were, at `openedAfter`. */
export async function checkSessions(world: MqttWorld, place: Place): Promise<void> {
  const sender = await world.connect5(1, lasting(place, 'sender'));
  sender.publish(`${place}/once`, 'answered', { qos: 2, messageId: 5, dup: true });
  sender.send({ cmd: 'pubrel', messageId: 6 });
  await world.until(() => sender.idsOf('pubcomp').length === 2);
  const reader = await world.connect5(2, lasting(place, 'reader'));
  await world.run(1_000);
  deepStrictEqual(reader.idsOf('pubrel'), [1, 2]);
  deepStrictEqual(structuredClone(reader.messages[0]?.properties), properties);
  deepStrictEqual(await reader.heard(), [`${place}/once open q2 dup`]);
  deepStrictEqual(await retained(world, place), [
    `${place}/kept/expiring here q1 retain`,
    `${place}/kept/will gone q1 retain`,
  ]);
}

/** Throws unless the retained message has expired, the delayed will has come, and the lengthened session is still there, at `openedLater`. */
export async function checkSessionsLater(world: MqttWorld, place: Place): Promise<void> {
  deepStrictEqual(await retained(world, place), [
    `${place}/kept/delayed gone q1 retain`,
    `${place}/kept/will gone q1 retain`,
  ]);
  deepStrictEqual((await world.connect5(1, lasting(place, 'away'))).connack, { code: 0, isPresent: true });
}
