// What MQTT 5 adds: properties, reason codes, expiries, aliases, flow control and the options of subscriptions.

import { describe, expect, it } from 'vitest';
import { machineVersions, since } from '../../../../cluster/machine/versions.ts';
import type { ChannelEvents, Peeked, ReadRecords, StoredMessage } from '../../../../node/broker/api.ts';
import { readStored } from '../../../../node/message/stored.ts';
import { foreign } from '../../../support/door-world.ts';
import { MqttWorld } from '../../../support/mqtt-world.ts';

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex');
const session = (sessionExpiryInterval: number, clean = false) => ({
  clientId: 'c',
  clean,
  properties: { sessionExpiryInterval },
});
const kinds = [
  ['clean', {}],
  ['lasting', session(600)],
] as const;

async function withQueue(world: MqttWorld, name: string, terms: object = {}) {
  const other = world.other();
  const queue = { name, durable: true, exclusive: false, autoDelete: false, arguments: { ...terms } };
  await other.ask((reply) => other.channel.declareQueue(queue, reply));
  const destination = { kind: 'queue', name } as const;
  await other.ask((reply) =>
    other.channel.bind({ source: 'amq.topic', destination, routingKey: name, arguments: {} }, reply),
  );
  return other;
}

describe('CONNACK', () => {
  it('grants the session expiry that the client asks for, and 30 days to MQTT 3.1.1', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const device = await world.connect5(1, { ...session(90 * 86_400), clientId: 'five' });
    await world.connect(1, { clientId: 'three', clean: false });
    const { metadata } = world.cluster.node(1).cluster;
    const daysOf = (id: string) =>
      Number(metadata.effectiveArguments(metadata.queue('/', `mqtt-subscription-${id}qos1`)!.uid)?.['x-expires']) /
      86_400_000;
    expect([device.granted?.sessionExpiryInterval, daysOf('five'), daysOf('three')]).toEqual([undefined, 90, 30]);
  });

  it('tells what the node has chosen', async () => {
    const mqtt = { keepAliveSecondsMax: 60, receiveMax: 10, sessionExpirySecondsMax: 100, packetBytesMax: 5_000 };
    const world = await MqttWorld.start({ nodes: 1, mqtt });
    const device = await world.connect5(1, { keepalive: 120, properties: { sessionExpiryInterval: 0xffff_ffff } });
    expect(device.granted).toEqual({
      ...{
        sessionExpiryInterval: 100,
        receiveMaximum: 10,
        maximumPacketSize: 5_000,
        topicAliasMaximum: 16,
        serverKeepAlive: 60,
      },
      assignedClientIdentifier: expect.stringMatching(/^auto-/),
    });
    const again = await world.connect5(1, { ...session(100), clientId: device.granted!.assignedClientIdentifier! });
    expect([again.connack?.isPresent, device.goodbye]).toEqual([true, 0x8e]);
  });

  it('tells why it refuses, except for a login', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const refusal = async (more: object) => {
      const { connack, granted } = await world.connect5(1, more);
      return [connack?.code, granted?.reasonString];
    };
    expect(await refusal({ username: 'nobody', password: Buffer.from('x') })).toEqual([0x86, undefined]);
    expect(await refusal({ clientId: 'x'.repeat(234) })).toEqual([0x85, expect.stringContaining('233 bytes')]);
    expect(await refusal({ properties: { authenticationMethod: 'GS2-KRB5' } })).toEqual([
      0x8c,
      expect.stringContaining('OAUTH2-JWT'),
    ]);
    expect(await refusal({ will: { topic: 'x'.repeat(256), payload: 'm' } })).toEqual([
      0x90,
      expect.stringContaining('mqtt.topic.bytes.max'),
    ]);
    expect(await refusal({ properties: { receiveMaximum: 0 } })).toEqual([0x82, 'the receive maximum must not be 0']);
  });

  it('is refused until every node knows it, while MQTT 3.1.1 goes on', async () => {
    const [{ shard, metadata }, older] = [machineVersions, since.sessions - 1];
    const world = await MqttWorld.start({
      nodes: 1,
      versions: { shard: shard.slice(0, older), metadata: metadata.slice(0, older) },
    });
    await world.until(() => world.cluster.node(1).cluster.metadata.machineVersion === older);
    const refused = await world.connect5();
    expect([refused.connack?.code, refused.granted?.reasonString]).toEqual([
      0x84,
      expect.stringContaining('every node runs this release'),
    ]);
    const listener = await world.connect(1, { clientId: 'l', clean: false });
    expect(await listener.subscribe(['t', '$share/g/t'], 2)).toEqual([1, 0x80]);
    const sender = await world.connect(1, { clientId: 's', clean: false, will: { topic: 't', payload: 'gone' } });
    sender.publish('t', 'a', { qos: 2, retain: true });
    await world.until(() => sender.idsOf('pubcomp').length === 1);
    sender.close();
    expect(await listener.heard()).toEqual(['t a q1', 't gone q0']);
  });
});

describe('a session', () => {
  it('lasts as long as its last CONNECT or DISCONNECT has asked, within the policies', async () => {
    const world = await MqttWorld.start();
    const isPresentAfter = async (milliseconds: number, next: number) => {
      await world.run(milliseconds);
      const device = await world.connect5(2, session(next));
      return { device, isPresent: device.connack?.isPresent };
    };
    (await world.connect5(1, session(2))).close();
    let step = await isPresentAfter(1_500, 100);
    step.device.close();
    expect(step.isPresent).toBe(true);
    step = await isPresentAfter(50_000, 100);
    step.device.send({ cmd: 'disconnect', properties: { sessionExpiryInterval: 1 } });
    expect(step.isPresent).toBe(true);
    step = await isPresentAfter(1_500, 100);
    expect(step.isPresent).toBe(false);
    expect((await isPresentAfter(0, 0)).isPresent).toBe(true);
    expect((await isPresentAfter(0, 100)).isPresent).toBe(false);
    const policy = {
      name: 'p',
      pattern: '^mqtt-',
      applyTo: 'queues',
      priority: 0,
      definition: { expires: 5_000 },
    } as const;
    await world.change({ kind: 'setPolicy', vhost: '/', isOperator: false, ...policy });
    (await isPresentAfter(1_000, 200)).device.close();
    expect((await isPresentAfter(6_000, 0)).isPresent).toBe(false);
  });

  it('lasts the whole time once a client of MQTT 3.1.1 has resumed it', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    await world.connect5(1, session(5));
    (await world.connect(1, { clientId: 'c', clean: false })).close();
    await world.run(8_000);
    expect((await world.connect5(1, session(5))).connack?.isPresent).toBe(true);
  });

  it('that is resumed gets no message that has expired meanwhile, and PUBREL for one of QoS 2', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const [first, sender] = [await world.connect5(1, session(60)), await world.connect5()];
    await first.subscribe('t', 2);
    first.acknowledges = false;
    for (const qos of [1, 2] as const) sender.publish('t', 'late', { qos, properties: { messageExpiryInterval: 2 } });
    sender.publish('t', 'lasting');
    await world.run(3_000);
    const second = await world.connect5(1, session(60));
    expect([await second.heard(), second.idsOf('pubrel')]).toEqual([['t lasting q1 dup'], [2]]);
  });

  it('gets the time of a client that leaves before its CONNACK, unless that shortens an earlier one', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const { metadata } = world.cluster.node(1).cluster;
    const expiries: unknown[] = [];
    for (const seconds of [5, 3_600, 10]) {
      const subscribe = { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 't', qos: 1 as const }] } as const;
      world
        .socket(1, 5)
        .send(
          { cmd: 'connect', protocolVersion: 5, ...session(seconds) },
          { ...subscribe, subscriptions: [...subscribe.subscriptions] },
        )
        .close();
      await world.run(1_000);
      expiries.push(metadata.effectiveArguments(metadata.queue('/', 'mqtt-subscription-cqos1')!.uid)?.['x-expires']);
    }
    expect(expiries).toEqual([5_000, 3_600_000, 3_600_000]);
  });

  it('begins anew with Clean Start, and cannot be made lasting by DISCONNECT', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    await (await world.connect5(1, session(60))).subscribe('t');
    const second = await world.connect5(1, session(60, true));
    second.publish('t', 'm');
    expect([second.connack?.isPresent, await second.heard(), second.reasonsOf('puback')]).toEqual([false, [], [0x10]]);
    expect((await world.connect5(1, session(60))).connack?.isPresent).toBe(true);
    const clean = (await world.connect5()).send({ cmd: 'disconnect', properties: { sessionExpiryInterval: 5 } });
    await world.until(() => clean.isClosed);
    expect(clean.goodbye).toBe(0x82);
  });
});

describe.each(kinds)('a %s session', (_kind, terms) => {
  const connect = (world: MqttWorld, properties: object = {}) =>
    world.connect5(1, { ...terms, properties: { ...('properties' in terms && terms.properties), ...properties } });

  it('gets the properties of a message as they were sent, with the identifiers of its subscriptions', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const [device, older, sender] = [await connect(world), await world.connect(), await world.connect5()];
    await device.subscribe('t', 0, { properties: { subscriptionIdentifier: 200 } });
    await device.subscribe('+', 1, { properties: { subscriptionIdentifier: 3 } });
    await older.subscribe('t');
    const properties = {
      ...{ payloadFormatIndicator: true, contentType: 'a/b', responseTopic: 'r/1', correlationData: hex('00ff') },
      userProperties: { b: ['1', '3'], a: '2', CC: 'x' },
    };
    sender.publish('t', 'm', { properties: { ...properties, topicAlias: 1 } });
    await world.run();
    const { subscriptionIdentifier, ...others } = device.messages[0]!.properties!;
    expect([others, [subscriptionIdentifier].flat().sort()]).toEqual([properties, [200, 3]]);
    for (const one of [device, older]) expect(await one.heard()).toEqual(['t m q1']);
  });

  it('follows No Local, Retain As Published and Retain Handling', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    let device = await connect(world);
    const sender = await world.connect();
    await sender.retain('t', 'old');
    await device.subscribe('t', 1, { rh: 2 });
    await device.subscribe('t', 1, { rh: 1, nl: true, rap: true });
    await device.subscribe('u/#', 1, { nl: true });
    await device.subscribe('u/both', 0);
    if ('clientId' in terms) device = await connect(world);
    for (const topic of ['t', 'u/one', 'u/both']) device.publish(topic, 'own');
    await world.run();
    await sender.retain('t', 'new');
    await device.subscribe('+', 1, { rh: 1 });
    expect(await device.heard()).toEqual(['u/both own q0', 't new q1 retain', 't new q1 retain']);
  });

  it('gets no more than its Receive Maximum at a time, nothing beyond its packet size, and nothing that has expired meanwhile', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const [device, sender] = [
      await connect(world, { receiveMaximum: 2, maximumPacketSize: 100 }),
      await world.connect5(),
    ];
    await device.subscribe('t');
    device.acknowledges = false;
    for (const body of ['a', 'x'.repeat(100), 'b']) sender.publish('t', body);
    sender.publish('t', 'short', { properties: { messageExpiryInterval: 2 } });
    sender.publish('t', 'long', { properties: { messageExpiryInterval: 60 } });
    await world.run(5_000);
    expect(device.bodies).toEqual(['a', 'b']);
    device.send({ cmd: 'puback', messageId: device.messages[0]!.messageId!, reasonCode: 0x80 });
    await world.run();
    expect([device.bodies, device.messages[2]?.properties]).toEqual([
      ['a', 'b', 'long'],
      { messageExpiryInterval: expect.closeTo(55.5, -0.1) },
    ]);
  });

  it('gets as many topic aliases as it takes', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const device = await connect(world, { topicAliasMaximum: 1 });
    await device.subscribe('#');
    device.publish('a', '1', { properties: { topicAlias: 2 } });
    device.publish('b', '2');
    device.publish('', '3', { properties: { topicAlias: 2 } });
    await world.run();
    expect(device.messages.map(({ topic, properties }) => [topic, properties?.topicAlias])).toEqual([
      ['a', 1],
      ['b', undefined],
      ['', 1],
    ]);
  });
});

it('a retained message expires, and leaves room for another one', async () => {
  const world = await MqttWorld.start({ nodes: 1, broker: { retainedMax: 1 } });
  const device = await world.connect5();
  device.publish('a', 'm', { retain: true, properties: { messageExpiryInterval: 10 } });
  await device.retain('b', 'refused');
  await world.run(4_000);
  await device.subscribe('#');
  await world.run();
  expect(device.messages.splice(0).map(({ properties }) => properties)).toEqual([{ messageExpiryInterval: 6 }]);
  await world.run(6_000);
  await device.unsubscribe('#');
  await device.retain('b', 'taken');
  await device.subscribe('#');
  expect([await device.heard(), device.reasonsOf('puback')]).toEqual([['b taken q1 retain'], [0x10, 0x97, 0]]);
});

it('a refused message gets its reason code, and the connection goes on', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  await withQueue(world, 'full', { 'x-max-length': 1, 'x-overflow': 'reject-publish' });
  const user = { user: 'u', vhost: '/' };
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  await world.change({ kind: 'setPermission', ...user, configure: '', write: '.*', read: '.*' });
  await world.change({ kind: 'setTopicPermission', ...user, exchange: 'amq.topic', write: '^(full|free)$', read: '' });
  const device = await world.connect5(1, { username: 'u', password: Buffer.from('u') });
  for (const topic of ['full', 'full', 'secret', 'x'.repeat(256), 'free']) device.publish(topic, 'm');
  device.publish('secret', 'm', { retain: true });
  device.publish('secret', 'm', { qos: 2, messageId: 50 });
  device.send({ cmd: 'pubrel', messageId: 50 });
  expect(await device.subscribe('t')).toEqual([0x87]);
  await world.run();
  expect(device.reasonsOf('puback')).toEqual([0, 0x97, 0x87, 0x90, 0x10, 0x87]);
  expect([device.reasonsOf('pubrec'), device.isClosed]).toEqual([[0x87], false]);
});

it('bad input gets DISCONNECT with its reason', async () => {
  const world = await MqttWorld.start({
    nodes: 1,
    mqtt: { receiveMax: 1, packetBytesMax: 2_000, propertiesBytesMax: 20 },
  });
  const cases: [Buffer, number, string][] = [
    [hex('30 07 0001 74 03 23 0000'), 0x94, 'mqtt.aliases.max'],
    [hex('30 06 0000 03 23 0001'), 0x82, 'has not been mapped to a topic'],
    [hex('30 06 0001 74 02 0b 01'), 0x81, '0xb is not allowed'],
    [hex('30 08 0001 74 04 0101 0101'), 0x82, 'payload format appears more than once'],
    [hex('30 08 0001 74 04 08 0001 23'), 0x82, 'response topic'],
    [hex('30 07 0001 74 03 26 0005'), 0x81, 'user property'],
    [hex('30 04 0001 74 15'), 0x95, 'mqtt.properties.bytes.max'],
    [hex('30 ff7f'), 0x95, 'mqtt.packet.bytes.max'],
    [hex('34 06 0001 74 0001 00 34 06 0001 74 0002 00'), 0x93, 'mqtt.receive.max'],
    [hex('f0 02 19 00'), 0x82, 'AUTH'],
  ];
  for (const [bytes, reasonCode, text] of cases) {
    const device = (await world.connect5()).send(bytes);
    await world.until(() => device.isClosed);
    expect(device.answers.at(-1)).toMatchObject({
      cmd: 'disconnect',
      reasonCode,
      properties: { reasonString: expect.stringContaining(text) },
    });
  }
});

it('a node that stops says so', async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  const device = await world.connect5();
  void world.listeners[1]!.close();
  await world.until(() => device.isClosed);
  expect(device.goodbye).toBe(0x8b);
});

it("a bridge of Mosquitto's gets none of its own messages, and RETAIN as it was published", async () => {
  const world = await MqttWorld.start({ nodes: 1 });
  const [bridge, sender] = [await world.connect(1, { bridgeMode: true } as object), await world.connect()];
  await bridge.subscribe('#');
  await bridge.retain('t', 'own');
  await sender.retain('t', 'other');
  expect(await bridge.heard()).toEqual(['t other q1 retain']);
});

describe('other protocols', () => {
  const properties = {
    ...{ contentType: 'a/b', responseTopic: 'r/1.x', correlationData: Buffer.from('id'), messageExpiryInterval: 60 },
    userProperties: { a: ['1', '2'], CC: 'other' },
  };
  const headers = { a: '1', 'x-reply-to-topic': 'r.1/x' };
  const converted = { contentType: 'a/b', correlationId: 'id', expiration: '60000', deliveryMode: 2, headers };

  it('get its properties as their own: by a consumer, a get, a look, a stream and as a dead letter', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const other = await withQueue(world, 'q');
    await withQueue(world, 'stream', { 'x-queue-type': 'stream' });
    await withQueue(world, 'dying', {
      'x-max-length': 0,
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': 'q',
    });
    const device = await world.connect5();
    for (const topic of ['q', 'q', 'stream', 'dying']) device.publish(topic, 'm', { properties });
    await world.run(500);
    const looked = await other.ask<readonly Peeked[]>((reply) => other.channel.peekQueue('q', 3, 1e6, reply));
    const request = { queue: 'stream', from: 'first', count: 1, bytesMax: 1e6, waitMilliseconds: 0 } as const;
    const { records } = await other.ask<ReadRecords>((reply) => other.connection.readRecords(request, reply));
    const got = await other.get('q');
    const delivered: { message: StoredMessage }[] = [];
    const deliver = (_consumer: number, _ordinal: number, message: StoredMessage) => void delivered.push({ message });
    const channel = other.connection.openChannel({ deliver, canDeliver: true, room: 9 } as unknown as ChannelEvents);
    channel.consume({ queue: 'q', tag: 'c', noAck: true, exclusive: false, prefetch: 0, arguments: {} }, () => {});
    await world.run();
    for (const { message } of [looked[0]!, records[0]!, got!, delivered[0]!]) {
      expect(message.payload[message.propertiesStart + 1]! & 1).toBe(0);
      expect(readStored(message).properties).toEqual(converted);
    }
    expect(readStored(looked[2]!.message).properties).toMatchObject({
      contentType: 'a/b',
      headers: { ...headers, 'x-first-death-queue': 'dying' },
    });
  });

  it('give it theirs, without those that a client would take for malformed', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const device = await world.connect5();
    await device.subscribe('t');
    const more = { n: 5, yes: true, list: ['x'], line: 'a\nb', 'x-correlation-id': { bytes: 'AP8=' } };
    world.other().channel.publish(foreign('t', 'm', { ...converted, headers: { ...headers, ...more } }), 0);
    await world.run();
    expect(device.messages[0]?.properties).toEqual({
      ...properties,
      correlationData: hex('00ff'),
      userProperties: { a: '1', n: '5', yes: 'true' },
    });
  });
});
