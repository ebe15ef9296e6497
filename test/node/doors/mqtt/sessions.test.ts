// Lasting sessions, one connection for a client id, and the rights of subscribers.

import { describe, expect, it, vi } from 'vitest';
import { type Device, MqttWorld } from '../../../support/mqtt-world.ts';

const lasting = { clientId: 'c', clean: false };
const queue = 'mqtt-subscription-cqos1';
const shown = ({ messages }: Device) =>
  messages.map(({ payload, messageId, dup }) => `${payload} #${messageId}${dup ? ' dup' : ''}`);

describe('a lasting session', () => {
  it.each(['closes', 'is taken over', 'loses its node'])(
    'that %s gets its open messages again elsewhere, with their identifiers, before later ones',
    async (end) => {
      const world = await MqttWorld.start({ mqtt: { prefetch: 3 } });
      const [first, sender] = [await world.connect(1, lasting), await world.connect(3)];
      expect(first.connack).toEqual({ code: 0, isPresent: false });
      await first.subscribe('t');
      first.acknowledges = false;
      for (const body of 'abcde') sender.publish('t', body);
      await world.run();
      first.send({ cmd: 'puback', messageId: 2 });
      await world.run();
      expect(shown(first)).toEqual(['a #1', 'b #2', 'c #3', 'd #4']);
      if (end === 'closes') first.close();
      if (end === 'loses its node') world.kill(1);
      if (end !== 'is taken over') await world.run(15_000);
      const second = await world.connect(2, lasting);
      expect([second.connack, first.isClosed]).toEqual([{ code: 0, isPresent: true }, true]);
      await world.run();
      expect(shown(second)).toEqual(['a #1 dup', 'c #3 dup', 'd #4 dup', 'e #5']);
      expect(await (await world.connect(3, lasting)).heard()).toEqual([]);
    },
  );

  it('is taken from a node that cannot be asked, whose acknowledgements then count no more', async () => {
    const world = await MqttWorld.start();
    const first = await world.connect(1, lasting);
    await first.subscribe('t');
    first.acknowledges = false;
    first.publish('t', 'a');
    await world.run();
    world.cluster.pause(1);
    first.send({ cmd: 'puback', messageId: 1 });
    const second = world.socket(2).send({ cmd: 'connect', ...lasting });
    second.acknowledges = false;
    await world.until(() => second.messages.length === 1);
    world.cluster.resume(1);
    await world.until(() => first.isClosed);
    await world.run(2_000);
    expect([second.isClosed, await (await world.connect(3, lasting)).heard()]).toEqual([false, ['t a q1 dup']]);
  });

  it('keeps the QoS of its subscriptions, and sends QoS 0 at most once', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const [first, sender] = [await world.connect(1, lasting), await world.connect()];
    await first.subscribe(['zero', 'one']);
    await first.subscribe('zero', 0);
    first.close();
    await world.run();
    for (const topic of ['zero', 'one']) sender.publish(topic, 'm');
    expect(await (await world.connect(1, lasting)).heard()).toEqual(['zero m q0', 'one m q1']);
    expect(await (await world.connect(1, lasting)).heard()).toEqual([]);
    expect([...world.cluster.node(1).cluster.metadata.bindingsTo('/', 'queue', queue)]).toHaveLength(2);
  });

  it('loses no confirmed message of a subscription with QoS 0 in a connection that has stalled', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const [first, sender] = [await world.connect(1, lasting), await world.connect()];
    await first.subscribe('t', 0);
    first.stopReading();
    for (let at = 0; at < 300; at++) sender.publish('t', `${at}`.padEnd(10_000));
    await world.run(500);
    const second = await world.connect(1, lasting);
    await world.run(500);
    first.readAgain();
    expect(second.messages.length).toBeGreaterThan(100);
    expect([...first.bodies, ...second.bodies].map(Number)).toEqual(Array.from({ length: 300 }, (_, at) => at));
  });

  it('reads its bindings once for a packet, and leaves turns to others between packets', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const [device, bystander] = [await world.connect(1, lasting), await world.connect()];
    const filters = Array.from({ length: 50 }, (_, at) => `t/${at}`);
    await device.subscribe(filters);
    const read = vi.spyOn(world.cluster.node(1).cluster.metadata, 'bindingsTo');
    await device.subscribe(filters, 0);
    await device.unsubscribe(...filters);
    expect(read).toHaveBeenCalledTimes(2);
    for (let at = 1; at <= 100; at++) device.send({ cmd: 'unsubscribe', messageId: at, unsubscriptions: filters });
    let readBefore = 0;
    const { onData } = bystander.socket;
    bystander.socket.onData = (chunk) => {
      readBefore = read.mock.calls.length;
      onData(chunk);
    };
    bystander.send({ cmd: 'pingreq' });
    await world.until(() => device.idsOf('unsuback').length === 101);
    expect(readBefore).toBe(3);
  });

  it('uses no packet identifier twice', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const device = await world.connect(1, lasting);
    await device.subscribe('t');
    device.acknowledges = false;
    device.publish('t', 'kept');
    await world.run();
    device.acknowledges = true;
    for (let at = 0; at < 33_000; at++) device.publish('t', '');
    await world.until(() => device.messages.length >= 32_768);
    await world.run();
    expect(device.messages).toHaveLength(32_768);
    device.send({ cmd: 'puback', messageId: 1 });
    await world.until(() => device.messages.length === 33_001);
  });

  it('ends with a clean session, its expiry or its queue', async () => {
    const world = await MqttWorld.start({ mqtt: { sessionExpirySeconds: 5 } });
    const first = await world.connect(1, lasting);
    await world.run(8_000);
    expect(first.isClosed).toBe(false);
    const clean = await world.connect(2, { clientId: 'c' });
    const second = await world.connect(3, lasting);
    second.close();
    await world.run(6_000);
    const third = await world.connect(1, lasting);
    expect([clean, second, third].map(({ connack }) => connack?.isPresent)).toEqual([false, false, false]);
    const other = world.other(2);
    await other.ask((reply) => other.channel.deleteQueue(queue, false, false, reply));
    await world.run();
    expect([first, clean, third].map(({ isClosed }) => isClosed)).toEqual([true, true, true]);
  });
});

describe.each([true, false])('with a clean session %s', (clean) => {
  it('one of the connections that claim a client id at once stays', async () => {
    const world = await MqttWorld.start();
    const devices = [1, 2, 3, 2].map((node) => world.socket(node).send({ cmd: 'connect', clientId: 'c', clean }));
    await world.run(3_000);
    expect(devices.filter(({ isClosed }) => !isClosed).map(({ connack }) => connack?.code)).toEqual([0]);
  });

  it('a client at the limit of its user can replace its own connection, and add none', async () => {
    const world = await MqttWorld.start();
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '.*', write: '.*', read: '.*' });
    await world.change({ kind: 'setUserLimit', user: 'u', name: 'max-connections', value: 1 });
    const devices: Device[] = [];
    for (const [node, clientId] of [
      [1, 'c'],
      [1, 'c'],
      [2, 'c'],
      [3, 'other'],
      [2, ''],
    ] as const) {
      await world.run(1_100);
      devices.push(
        await world.connect(node, {
          username: 'u',
          password: Buffer.from('u'),
          clientId,
          clean: clean || clientId === '',
        }),
      );
    }
    await world.run();
    expect(devices.map(({ connack }) => connack?.code)).toEqual([0, 0, 0, 5, 5]);
    expect(devices.map(({ isClosed }) => isClosed)).toEqual([true, true, false, true, true]);
    expect(world.cluster.node(1).cluster.metadata.queue('/', 'mqtt-subscription-otherqos1')).toBeUndefined();
  });
});

describe('rights', () => {
  async function start(read = '^own\\.{client_id}(\\.|$)') {
    const world = await MqttWorld.start({ nodes: 1 });
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '.*', write: '.*', read: '.*' });
    const allow = (pattern: string) =>
      world.change({
        kind: 'setTopicPermission',
        user: 'u',
        vhost: '/',
        exchange: 'amq.topic',
        write: '^own',
        read: pattern,
      });
    await allow(read);
    const connect = (more: object) => world.connect(1, { username: 'u', password: Buffer.from('u'), ...more });
    return { world, allow, connect };
  }

  it.each([true, false])('decide each filter and its retained messages, clean session %s', async (clean) => {
    const { world, connect } = await start();
    for (const topic of ['own/a.b/x', 'own/other/x']) await (await world.connect()).retain(topic, 'm');
    const device = await connect({ clientId: 'a.b', clean });
    expect(await device.subscribe(['own/a.b/#', 'own/other/#', '#'])).toEqual([1, 0x80, 0x80]);
    expect(await device.heard()).toEqual(['own/a.b/x m q1 retain']);
    for (const clientId of ['+', '#', 'other/x'])
      expect(await (await connect({ clientId, clean })).subscribe(`own/${clientId}`)).toEqual([0x80]);
  });

  it('take the name of a user as one level', async () => {
    const { world } = await start();
    const codes: unknown[] = [];
    for (const user of ['u.doe', 'u/doe']) {
      const [vhost, rule] = ['/', '^own\\.{username}\\.'];
      await world.change({ kind: 'setUser', name: user, tags: [] });
      await world.change({ kind: 'setPermission', user, vhost, configure: '.*', write: '.*', read: '.*' });
      await world.change({ kind: 'setTopicPermission', user, vhost, exchange: 'amq.topic', write: rule, read: rule });
      const device = await world.connect(1, { username: user, password: Buffer.from(user) });
      codes.push(await device.subscribe(['own/u.doe/#', 'own/u/doe/#']));
    }
    expect(codes).toEqual([
      [1, 0x80],
      [0x80, 0x80],
    ]);
  });

  it('decide publishes, retained ones and wills', async () => {
    const { world, connect } = await start();
    const listener = await world.connect();
    for (const retain of [false, true]) {
      const device = await connect({});
      device.publish('foreign', 'm', { retain });
      await world.until(() => device.isClosed);
      expect(device.answers).toEqual([]);
    }
    expect((await connect({ will: { topic: 'foreign', payload: 'm' } })).connack?.code).toBe(5);
    await listener.subscribe('#');
    expect(await listener.heard()).toEqual([]);
  });

  it.each([true, false])('end a connection when they are withdrawn, clean session %s', async (clean) => {
    const { world, allow, connect } = await start('^(a|b)$');
    const devices = [await connect({ clientId: 'a', clean }), await connect({ clientId: 'b', clean })];
    for (const [at, device] of devices.entries()) await device.subscribe('ab'[at]!);
    await allow('^b$');
    await world.run();
    expect(devices.map(({ isClosed }) => isClosed)).toEqual([true, false]);
  });

  it('keep a user from a session with topics that it may not read', async () => {
    const { world, connect } = await start();
    const owner = await world.connect(1, lasting);
    await owner.subscribe('secret');
    expect([(await connect(lasting)).connack?.code, owner.isClosed]).toEqual([5, false]);
  });

  it('for the exchange suffice for a clean session', async () => {
    const { world, connect } = await start('.*');
    const topic = '^amq\\.topic$';
    await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '', write: topic, read: topic });
    const device = await connect({ clientId: 'free' });
    await device.retain('own', 'm');
    await device.subscribe('own');
    expect(await device.heard()).toEqual(['own m q1 retain']);
    expect((await connect(lasting)).connack?.code).toBe(5);
    const owner = await world.connect(1, lasting);
    expect([(await connect({ clientId: 'c' })).connack?.code, owner.isClosed]).toEqual([5, false]);
  });
});
