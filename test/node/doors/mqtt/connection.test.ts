// An MQTT connection: CONNECT, bad input, acknowledgements, pauses, wills.

import { generate, type Packet } from 'mqtt-packet';
import { describe, expect, it, vi } from 'vitest';
import { machineVersions, since } from '../../../../cluster/machine/versions.ts';
import type { Answers } from '../../../../cluster/questions/questions.ts';
import { MqttWorld } from '../../../support/mqtt-world.ts';

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex');
const login = (username: string, password = username) => ({ username, password: Buffer.from(password) });
const will = (more: object = {}) => ({
  will: { topic: 'w', payload: Buffer.from('gone'), qos: 1 as const, retain: false, ...more },
});
const mib = 1024 * 1024;

describe('CONNECT', () => {
  it('gets the return code of its refusal', async () => {
    const world = await MqttWorld.start({ nodes: 1, mqtt: { allowsAnonymous: false } });
    const codeOf = async (more: object) => {
      const device = await world.connect(1, more);
      await world.run();
      return [device.connack?.code, device.isClosed];
    };
    expect(await codeOf(login('guest'))).toEqual([0, false]);
    expect(await codeOf({ ...login('guest'), protocolId: 'MQIsdp', protocolVersion: 3, clientId: 'old' })).toEqual([
      0,
      false,
    ]);
    expect(await codeOf({ protocolVersion: 5 })).toEqual([0x87, true]);
    expect(await codeOf({ protocolVersion: 4, protocolId: 'MQIsdp' })).toEqual([1, true]);
    expect(await codeOf({ ...login('guest'), clientId: 'x'.repeat(234) })).toEqual([2, true]);
    expect(await codeOf({ ...login('guest'), clientId: 'x'.repeat(233), clean: false })).toEqual([0, false]);
    expect(await codeOf(login('guest', 'wrong'))).toEqual([4, true]);
    expect(await codeOf({})).toEqual([5, true]);
    expect(await codeOf(login('nowhere:guest', 'guest'))).toEqual([5, true]);
    const withoutId = world.socket().send(hex('10 0c 0004 4d515454 04 00 0000 0000'));
    await world.run();
    expect(withoutId.connack?.code).toBe(2);
    // MQTT 3.1 allows the flags of user name and password without their fields.
    const withoutFields = world.socket().send(hex('10 0f 0006 4d5149736470 03 c2 0000 0001 63'));
    await world.run();
    expect(withoutFields.connack?.code).toBe(5);
  });

  it('is refused until every node knows subscriptions', async () => {
    const { shard, metadata } = machineVersions;
    const older = since.subscriptions - 1;
    const world = await MqttWorld.start({
      nodes: 1,
      versions: { shard: shard.slice(0, older), metadata: metadata.slice(0, older) },
    });
    expect((await world.connect()).connack?.code).toBe(3);
    expect(world.warnings.join()).toContain('MQTT 3.1.1 is available once every node runs this release');
  });

  it('finds the virtual host in the user name, and keeps virtual hosts apart', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    await world.change({ kind: 'setVhost', name: 'team' });
    const [inside, outside] = [
      await world.connect(1, { ...login('team:guest', 'guest'), clientId: 'c' }),
      await world.connect(1, { clientId: 'c' }),
    ];
    await inside.retain('t', 'secret');
    for (const device of [inside, outside]) await device.subscribe('#');
    inside.publish('t', 'live');
    expect([await inside.heard(), await outside.heard()]).toEqual([['t secret q1 retain', 't live q1'], []]);
    expect([inside.isClosed, outside.isClosed]).toEqual([false, false]);
  });

  it('may be followed by packets at once, which keep their order', async () => {
    const world = await MqttWorld.start();
    const device = world.socket().send({ cmd: 'connect', clientId: 'c' }, { cmd: 'pingreq' });
    device.publish('t', 'before', { retain: true, qos: 0 });
    device.send({ cmd: 'subscribe', messageId: 9, subscriptions: [{ topic: 't', qos: 1 }] });
    device.publish('t', 'after');
    await world.run(500);
    expect(await device.heard()).toEqual(['t before q0 retain', 't after q1']);
    expect(device.answers.map(({ cmd }) => cmd)).toEqual(['pingresp', 'suback', 'puback']);
  });
});

describe('bad input', () => {
  it('ends only its connection, and the log says why', async () => {
    const world = await MqttWorld.start({ nodes: 1, mqtt: { packetBytesMax: 2_000, subscriptionsMax: 2 } });
    const bystander = await world.connect();
    const publish = (topic: string) =>
      generate({ cmd: 'publish', topic, payload: '', qos: 0, dup: false, retain: false });
    const cases = [
      [generate({ cmd: 'connect', clientId: 'c' }), 'sent CONNECT'],
      [hex('36 05 0001 61 0001'), 'invalid QoS of 3'],
      [hex('32 05 0001 61 0000'), 'identifier is 0'],
      [hex('30 02 0009'), 'is truncated in its topic'],
      [hex('30 00'), 'is truncated in its topic'],
      [hex('30 01 00'), 'is truncated in its topic'],
      [hex('30 03 0001 ff'), 'not valid UTF-8'],
      [hex('30 03 0001 00'), 'control character'],
      [hex('30 02 0000'), 'is empty'],
      [publish('a/+'), 'contains a wildcard'],
      [publish('a'.repeat(256)), 'mqtt.topic.bytes.max'],
      [hex('30 d10f'), 'mqtt.packet.bytes.max'],
      [hex('30 ffffffff01'), 'longer than four bytes'],
      [hex('80 06 0001 0001 61 00'), 'has invalid flags (0)'],
      [hex('82 02 0001'), 'is truncated in the topic filter'],
      [hex('82 06 0001 0001 61 03'), 'options 0x3 are not valid'],
      [hex('82 08 0001 0003 232f61 00'), '# must be last'],
      [hex('40 01 00'), 'truncated in its packet identifier'],
      [hex('c0 01 00'), 'remaining length of 0, not 1'],
      [hex('40 03 0001 00'), 'bytes after its last field'],
      [hex('b0 02 0001'), 'sent UNSUBACK'],
      [hex('f0 00'), 'sent AUTH'],
      [hex('00 00'), 'type 0'],
    ] as const;
    for (const [bytes, reason] of cases) {
      const device = (await world.connect()).send(bytes);
      await world.until(() => device.isClosed);
      expect(world.warnings.at(-1)).toContain(reason);
    }
    const browser = world.socket().send(Buffer.from(`GET / HTTP/1.1\r\n${'x'.repeat(99)}`));
    await world.until(() => browser.isClosed);
    expect(await bystander.subscribe(['a', 'b'.repeat(256)])).toEqual([1, 0x80]);
    expect(await bystander.subscribe(['$share/g', 'a'])).toEqual([0x80, 1]);
    expect(await bystander.subscribe(['b', 'c'])).toEqual([1, 0x80]);
  });
});

describe('publishes', () => {
  it('are acknowledged in their order, and only once they are stored', async () => {
    const world = await MqttWorld.start();
    await (await world.connect(1, { clientId: 'c', clean: false })).subscribe('stored');
    const device = await world.connect();
    for (const node of [2, 3]) world.cluster.pause(node);
    for (const topic of ['nowhere', 'stored', 'nowhere']) device.publish(topic, '');
    await world.run(200);
    expect(device.idsOf('puback')).toEqual([1]);
    for (const node of [2, 3]) world.cluster.resume(node);
    await world.until(() => device.answers.length === 3);
    expect(device.idsOf('puback')).toEqual([1, 2, 3]);
  });

  it('that a queue refuses end the connection without an acknowledgement', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const other = world.other();
    await other.declare('q', { arguments: { 'x-max-length': 1, 'x-overflow': 'reject-publish' } });
    await other.ask<void>((reply) =>
      other.channel.bind(
        { source: 'amq.topic', destination: { kind: 'queue', name: 'q' }, routingKey: 't', arguments: {} },
        reply,
      ),
    );
    const device = await world.connect();
    for (const topic of ['t', 't', 'nowhere']) device.publish(topic, '');
    await world.until(() => device.isClosed);
    expect(device.idsOf('puback')).toEqual([1]);
  });

  it('of QoS 2 count once until their PUBREL', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const device = await world.connect();
    device.releases = false;
    expect(await device.subscribe('t', 2)).toEqual([2]);
    for (const body of ['a', 'a']) device.publish('t', body, { qos: 2, messageId: 5 });
    device.send({ cmd: 'pubrel', messageId: 5 }).publish('t', 'b', { qos: 2, messageId: 5 });
    expect(await device.heard()).toEqual(['t a q2', 't b q2']);
    expect([device.idsOf('pubrec'), device.idsOf('pubcomp')]).toEqual([[5, 5, 5], [5]]);
  });

  it('count also if their client disconnects without waiting', async () => {
    const world = await MqttWorld.start();
    const listener = await world.connect(2);
    await listener.subscribe('t');
    const device = await world.connect(1, will({ topic: 't' }));
    device.publish('t', 'a', { qos: 0, retain: true });
    device
      .send({ cmd: 'subscribe', messageId: 9, subscriptions: [{ topic: 'x', qos: 1 }] })
      .publish('t', 'b', { qos: 0 });
    device.send({ cmd: 'disconnect' }).close();
    expect(await listener.heard()).toEqual(['t a q0', 't b q0']);
    expect(world.listeners[1]!.clients.size).toBe(0);
  });
});

describe('a client that waits for no answer', () => {
  const subscribe = (topic: string): Packet => ({ cmd: 'subscribe', messageId: 9, subscriptions: [{ topic, qos: 1 }] });

  it.each([true, false])('loses no publish from before its CONNACK, clean session %s', async (clean) => {
    const world = await MqttWorld.start();
    const listener = await world.connect(2);
    await listener.subscribe('t');
    const closed = vi.spyOn(world.brokers[1]!, 'sessionClosed');
    const bodies = ['a', 'b'.repeat(300_000), 'c'];
    for (const body of bodies) {
      const device = world.socket().send({ cmd: 'connect', clientId: 'c', clean, ...will({ topic: 't' }) });
      device.publish('t', body, { qos: 0 });
      device.send({ cmd: 'disconnect' }).close();
      await world.run(body.length > 1 ? 200 : 0);
    }
    await world.run(500);
    expect(listener.bodies.map(({ length }) => length)).toEqual(bodies.map(({ length }) => length));
    expect([world.warnings, closed.mock.calls.length]).toEqual([[], 3]);
  });

  it('still changes the subscriptions of its lasting session, and takes none of its messages', async () => {
    const world = await MqttWorld.start();
    const [lasting, sender] = [{ clientId: 'c', clean: false }, await world.connect(2)];
    const visit = async (...packets: Packet[]) => {
      world
        .socket()
        .send({ cmd: 'connect', ...lasting }, ...packets, { cmd: 'disconnect' })
        .close();
      await world.run(500);
      for (const topic of 'abc') sender.publish(topic, '', { qos: 0 });
      await world.run();
    };
    await visit(...[...'abc'].map(subscribe));
    await visit(...[...'ab'].map((topic): Packet => ({ cmd: 'unsubscribe', messageId: 9, unsubscriptions: [topic] })));
    expect((await (await world.connect(3, lasting)).heard()).join()).toBe('a  q0,b  q0,c  q0,c  q0');
  });

  it.each([1, 2])('loses nothing to its own successor at node %i', async (node) => {
    const world = await MqttWorld.start();
    const listener = await world.connect(3);
    await listener.subscribe(['t', 'w']);
    const first = await world.connect(1, { clientId: 'c', clean: false, ...will() });
    first.send(...[...'xyz'].map(subscribe)).publish('t', 'last');
    first.send({ cmd: 'disconnect' });
    const second = await world.connect(node, { clientId: 'c', clean: false });
    expect([await listener.heard(), first.isClosed, second.isClosed]).toEqual([['t last q1'], true, false]);
  });

  it('is held to its rate limit', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const listener = await world.connect();
    await listener.subscribe('t');
    await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-messages-per-second', value: 10 });
    const device = world.socket().send({ cmd: 'connect', clientId: 'c' });
    for (let at = 0; at < 60; at++) device.publish('t', '', { qos: 0 });
    device.close();
    await world.run(1_000);
    expect(listener.messages.length).toBeLessThan(30);
    await world.until(() => listener.messages.length === 60);
  });

  it.each([true, false])('has its will published before its successor begins, clean session %s', async (clean) => {
    const short = { takeoverMilliseconds: 100 };
    const world = await MqttWorld.start({ mqtt: short, broker: short });
    const listener = await world.connect(1);
    await listener.subscribe('w');
    const first = await world.connect(1, { clientId: 'c', clean, ...will() });
    first.send(...Array.from({ length: 400 }, (_, at) => subscribe(`${at}`))).close();
    const second = await world.connect(1, { clientId: 'c', clean });
    second.publish('w', 'here');
    await world.run(2_000);
    expect(listener.bodies).toEqual(['gone', 'here']);
    expect(world.warnings.map((text) => text.includes('takeover.milliseconds'))).toEqual(clean ? [] : [true]);
  });

  /** A password that is not cached is checked in the background. */
  function delayNextLogin(world: MqttWorld, milliseconds: number): void {
    const broker = world.brokers[1]!;
    const login = broker.login.bind(broker);
    vi.spyOn(broker, 'login').mockImplementationOnce((...given) => {
      world.cluster.clock.after(milliseconds, () => login(...given));
      return () => {};
    });
  }

  it('ends a lasting session by a clean one, but not that of a connection which has overtaken its login', async () => {
    const world = await MqttWorld.start();
    const found: unknown[] = [];
    const resume = async () => {
      const device = await world.connect(2, { clientId: 'c', clean: false });
      found.push(device.connack?.isPresent);
      device.close();
    };
    await resume();
    for (const isSlow of [false, true]) {
      if (isSlow) delayNextLogin(world, 300);
      world.socket().send({ cmd: 'connect', clientId: 'c' }, { cmd: 'disconnect' }).close();
      await world.run();
      await resume();
      await world.run(500);
    }
    await resume();
    expect(found).toEqual([false, false, true, true]);
  });

  it('deletes no session that is in use at a node which it could not ask', async () => {
    const world = await MqttWorld.start();
    const unanswered = new Promise<Answers>((done) =>
      world.cluster.clock.after(500, () => done({ answers: [], missing: [] })),
    );
    vi.spyOn(world.cluster.node(1).cluster, 'ask').mockReturnValue(unanswered);
    vi.spyOn(world.cluster.node(2).cluster, 'ask').mockResolvedValue({ answers: [], missing: [] });
    world.socket().send({ cmd: 'connect', clientId: 'c' }, { cmd: 'disconnect' }).close();
    const successor = await world.connect(2, { clientId: 'c', clean: false });
    await world.run(1_000);
    expect([successor.isClosed, world.warnings]).toEqual([false, []]);
  });

  it.each([[[1]], [[2]], [[1, 1]], [[2, 1]], [[1, 2]]])(
    'publishes nothing after its successors at nodes %j',
    async (nodes) => {
      const world = await MqttWorld.start();
      const listener = await world.connect(3);
      await listener.subscribe('t');
      await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-messages-per-second', value: 10 });
      delayNextLogin(world, 10);
      const first = world.socket().send({ cmd: 'connect', clientId: 'c' });
      for (let at = 0; at < 60; at++) first.publish('t', 'old', { qos: 0 });
      first.close();
      for (const node of nodes.slice(0, -1)) {
        await world.run();
        world.socket(node).send({ cmd: 'connect', clientId: 'c' });
      }
      await world.run();
      (await world.connect(nodes.at(-1), { clientId: 'c' })).publish('t', 'new');
      await world.run(10_000);
      expect([listener.bodies[0], listener.bodies.at(-1)]).toEqual(['old', 'new']);
    },
  );

  it('is kept within a bound for all such clients', async () => {
    const world = await MqttWorld.start({ mqtt: { assemblyBytesMax: 100_000 } });
    for (let at = 0; at < 4; at++) {
      const device = world.socket().send({ cmd: 'connect', clientId: `c${at}` });
      device.publish('t', Buffer.alloc(30_000));
      device.close();
    }
    await world.run(500);
    expect(world.warnings.map((text) => text.includes('mqtt.assembly.bytes.max'))).toEqual([true, true]);
  });
});

describe('a publisher that a disk alarm stops', () => {
  it('gets its PINGRESP, also behind a full backlog, and loses nothing', async () => {
    const world = await MqttWorld.start({
      limits: { disk: { freeBytesMin: 4 * mib, reserveBytes: mib, checkMilliseconds: 100 } },
    });
    const [listener, device] = [
      await world.connect(1, { clientId: 'l', clean: false }),
      await world.connect(1, { keepalive: 6 }),
    ];
    await listener.subscribe('t');
    const { disk } = world.cluster.node(2);
    disk.put('filler', Buffer.alloc(40 * mib));
    disk.capacity = disk.usedBytes() + 2 * mib;
    await world.until(() => world.cluster.node(1).cluster.alarm !== null);
    const bodies = Array.from({ length: 2_000 }, (_, at) => `${at}`);
    for (const body of bodies.slice(0, 3)) device.publish('t', body, { retain: body !== '2' });
    device.send({ cmd: 'pingreq' });
    await world.run();
    expect(device.answers.map(({ cmd }) => cmd)).toEqual(['pingresp']);
    for (const body of bodies.slice(3)) device.publish('t', body);
    await world.run(12_000);
    expect([device.isClosed, device.idsOf('puback'), device.idsOf('pingresp').length > 6]).toEqual([false, [], true]);
    disk.capacity = disk.usedBytes() + 100 * mib;
    await world.until(() => listener.messages.length === bodies.length);
    expect(listener.bodies).toEqual(bodies);
  });

  it('goes on receiving the messages of its session', async () => {
    const world = await MqttWorld.start({
      limits: { disk: { freeBytesMin: 4 * mib, reserveBytes: mib, checkMilliseconds: 100 } },
      mqtt: { prefetch: 2 },
    });
    const away = await world.connect(1, { clientId: 'd', clean: false });
    await away.subscribe('t');
    away.close();
    const sender = await world.connect(2);
    for (let at = 0; at < 200; at++) sender.publish('t', `${at}`);
    await world.until(() => sender.idsOf('puback').length === 200);
    const { disk } = world.cluster.node(2);
    disk.put('filler', Buffer.alloc(40 * mib));
    disk.capacity = disk.usedBytes() + 2 * mib;
    await world.until(() => world.cluster.node(1).cluster.alarm !== null);
    const device = await world.connect(1, { clientId: 'd', clean: false });
    device.publish('t', 'held');
    await world.run(10_000);
    expect([device.messages.length, device.idsOf('puback')]).toEqual([200, []]);
  });
});

describe('a will', () => {
  it('is published at every end but DISCONNECT: after a loss, a silence and bad input', async () => {
    const world = await MqttWorld.start();
    const listener = await world.connect(2);
    await listener.subscribe('w');
    (await world.connect(1, will())).send({ cmd: 'disconnect' });
    expect(await listener.heard()).toEqual([]);
    (await world.connect(1, will())).close();
    expect(await listener.heard()).toEqual(['w gone q1']);
    (await world.connect(1, will({ qos: 0 }))).send(hex('f000'));
    expect(await listener.heard()).toEqual(['w gone q0']);
    await world.connect(1, { ...will(), keepalive: 6 });
    await world.run(8_800);
    expect(await listener.heard()).toEqual([]);
    await world.run(1_100);
    expect(await listener.heard()).toEqual(['w gone q1']);
  });

  it('is published also if the message before it cannot be retained', async () => {
    const world = await MqttWorld.start({ broker: { retainedMax: 1 } });
    const listener = await world.connect(2);
    await listener.subscribe(['w', 'new']);
    await listener.retain('w', 'here');
    expect(await listener.heard()).toEqual(['w here q1']);
    const device = await world.connect(1, will({ retain: true }));
    device.publish('new', 'refused', { retain: true });
    device.close();
    expect(await listener.heard()).toEqual(['w gone q1']);
  });

  it('of a connection that is taken over is retained before its successor publishes', async () => {
    const world = await MqttWorld.start();
    const terms = { clientId: 'c', ...will({ retain: true }) };
    for (const node of [1, 2, 2]) await (await world.connect(node, terms)).retain('w', 'here');
    const listener = await world.connect(3);
    await world.run();
    await listener.subscribe('w');
    expect(await listener.heard()).toEqual(['w here q1 retain']);
  });
});

it.each([0x40, 0x50, 0x62, 0x70])(
  'an acknowledgement of type %i with the packet identifier 0 closes the connection',
  async (first) => {
    const world = await MqttWorld.start({ nodes: 1 });
    const device = (await world.connect()).send(Buffer.of(first, 2, 0, 0));
    await world.until(() => device.isClosed);
    expect(device.answers).toEqual([]);
  },
);

it('an anonymous client logs in with the configured user and password', async () => {
  const codes = [];
  for (const password of ['sensor', 'wrong']) {
    const world = await MqttWorld.start({ nodes: 1, mqtt: { anonymous: { user: 'sensor', password } } });
    await world.change({ kind: 'setUser', name: 'sensor', password: null, tags: [] });
    await world.change({ kind: 'setPermission', user: 'sensor', vhost: '/', configure: '', write: '.*', read: '' });
    codes.push((await world.connect()).connack?.code);
  }
  expect(codes).toEqual([0, 5]);
});
