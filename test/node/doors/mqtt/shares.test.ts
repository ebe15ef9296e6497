// Shared subscriptions.

import { expect, it } from 'vitest';
import { MqttWorld } from '../../../support/mqtt-world.ts';

const filter = '$share/g/t/+';
const hasQueue = (world: MqttWorld) =>
  world.cluster.node(1).cluster.metadata.queue('/', 'mqtt-share-g/t/+') !== undefined;

it('give each message to one member of each group, and no retained one', async () => {
  const world = await MqttWorld.start();
  const [one, two, alone, sender] = [
    await world.connect5(1),
    await world.connect(2),
    await world.connect5(3),
    await world.connect(3),
  ];
  await sender.retain('t/old', 'retained');
  expect([await one.subscribe(filter, 2), await two.subscribe(filter, 0)]).toEqual([[1], [0]]);
  await alone.subscribe('$share/h/#', 1, { properties: { subscriptionIdentifier: 7 } });
  for (const body of 'abcd') sender.publish('t/x', body);
  sender.publish('$hidden', 'e');
  await world.run();
  expect([one.bodies.length, [...one.bodies, ...two.bodies].sort(), alone.bodies]).toEqual([
    2,
    [...'abcd'],
    [...'abcd'],
  ]);
  expect(alone.messages[0]?.properties).toEqual({ subscriptionIdentifier: 7 });
});

it('give another member what one has not acknowledged when its node dies', async () => {
  const world = await MqttWorld.start();
  const [first, second] = [await world.connect(1), await world.connect(2)];
  await first.subscribe(filter);
  first.acknowledges = false;
  second.publish('t/x', 'a');
  await world.until(() => first.messages.length === 1);
  await second.subscribe(filter);
  world.kill(1);
  await world.run(20_000);
  expect(await second.heard()).toEqual(['t/x a q1']);
});

it('keep messages for a lasting session, until its last member unsubscribes', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  const member = { clientId: 'c', clean: false };
  const [first, other] = [await world.connect(1, member), await world.connect5()];
  for (const one of [first, other]) await one.subscribe(filter);
  first.close();
  await world.run();
  expect(await other.unsubscribe(filter, '$share/h/t')).toMatchObject({ granted: [0, 0x11] });
  other.publish('t/x', 'a');
  other.publish('$share/g/t/x', 'not for the member');
  await world.run(60_000);
  const second = await world.connect(1, member);
  expect(await second.heard()).toEqual(['t/x a q1']);
  await second.unsubscribe(filter);
  expect(hasQueue(world)).toBe(false);
});

it('of clean sessions end soon after their last connection', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  const device = await world.connect();
  await device.subscribe(filter);
  await world.run(10_000);
  expect(hasQueue(world)).toBe(true);
  device.close();
  await world.run(6_000);
  expect(hasQueue(world)).toBe(false);
});

it('are refused without a group or a filter, and with No Local', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  const device = await world.connect5();
  expect(await device.subscribe(['$share/g', '$share//t', '$share/+/t', `$share/g/${'x'.repeat(245)}`])).toEqual([
    0x8f, 0x8f, 0x8f, 0x8f,
  ]);
  await device.subscribe(filter, 1, { nl: true });
  expect(device.goodbye).toBe(0x82);
});

it.each([true, false])('take the right to read their filter, also later, clean session %s', async (clean) => {
  const world = await MqttWorld.start({ nodes: 1 });
  const user = { user: 'u', vhost: '/' };
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  await world.change({ kind: 'setPermission', ...user, configure: '.*', write: '.*', read: '.*' });
  const allow = (read: string) =>
    world.change({ kind: 'setTopicPermission', ...user, exchange: 'amq.topic', write: '', read });
  await allow('^own\\.');
  const device = await world.connect(1, { clientId: 'c', clean, username: 'u', password: Buffer.from('u') });
  expect(await device.subscribe([filter, '$share/own/#', '$share/g/own/#'])).toEqual([0x80, 0x80, 1]);
  expect(hasQueue(world)).toBe(false);
  await allow('^other');
  await world.until(() => device.isClosed);
});

it.each(['joins beside a shorter one', 'was lengthened by its DISCONNECT'])(
  'last as long as a session that %s',
  async (how) => {
    const world = await MqttWorld.start();
    const session = (clientId: string, sessionExpiryInterval: number) => ({
      clientId,
      clean: false,
      properties: { sessionExpiryInterval },
    });
    const isLate = how.includes('DISCONNECT');
    const members = [
      await world.connect5(1, session('long', isLate ? 10 : 3_600)),
      await world.connect5(2, session('short', 10)),
    ];
    for (const member of members)
      member.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: filter, qos: 1 }] });
    await world.run(1_000);
    members[0]!.send({ cmd: 'disconnect', properties: { sessionExpiryInterval: 3_600 } });
    members[1]!.close();
    await world.run(1_000);
    (await world.connect(3)).publish('t/x', 'a');
    await world.run(15_000);
    expect(await (await world.connect5(3, session('long', 10))).heard()).toEqual(['t/x a q1']);
    // Exported definitions have the declared arguments.
    const { metadata } = world.cluster.node(1).cluster;
    for (const name of ['mqtt-share-g/t/+', 'mqtt-subscription-longqos1'])
      expect(metadata.queue('/', name)?.arguments['x-expires']).toBe(30 * 86_400_000);
  },
);

it('that are imported keep their time when a clean session joins', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  const other = world.other();
  for (const [name, routingKey] of [
    ['mqtt-share-g/t/+', 't.*'],
    ['mqtt-subscription-cqos1', '$share.g.t.*'],
  ] as const) {
    const queue = { name, durable: true, exclusive: false, autoDelete: false, arguments: { 'x-expires': 60_000 } };
    await other.ask((reply) => other.channel.declareQueue(queue, reply));
    const destination = { kind: 'queue', name } as const;
    await other.ask((reply) =>
      other.channel.bind({ source: 'amq.topic', destination, routingKey, arguments: {} }, reply),
    );
  }
  const clean = await world.connect();
  await clean.subscribe(filter);
  clean.close();
  await world.run(10_000);
  expect(hasQueue(world)).toBe(true);
});
