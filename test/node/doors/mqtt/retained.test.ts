// Retained messages: every node knows them, and a subscriber misses none.

import { generate } from 'mqtt-packet';
import { describe, expect, it, vi } from 'vitest';
import { broadcastPrefix, defaultLimits, retainedQueue } from '../../../../cluster/index.ts';
import { MqttWorld } from '../../../support/mqtt-world.ts';

describe('retained messages', () => {
  it('that were published before a subscription do not follow it, though their copies are slow', async () => {
    const world = await MqttWorld.start();
    const [sender, earlier, listener] = [await world.connect(1), await world.connect(2), await world.connect(2)];
    await earlier.subscribe('t');
    const { cluster } = world.cluster.node(1);
    const hub = [...cluster.metadata.queues()].find(({ name }) => name.startsWith(broadcastPrefix))!;
    // The pipe to the subscribers' process sends nothing for a moment.
    const flush = vi.spyOn(cluster.pipe(hub.shard), 'flush').mockImplementation(() => {});
    for (const body of ['old', 'new']) sender.publish('t', body, { retain: true });
    await world.run();
    world.cluster.clock.after(100, () => {
      flush.mockRestore();
      cluster.pipe(hub.shard).flush();
    });
    await listener.subscribe('t');
    await world.run(200);
    expect([await listener.heard(), earlier.bodies]).toEqual([['t new q1 retain'], ['old', 'new']]);
  });

  it('are replaced and deleted, and come with each subscription, also at nodes without a replica', async () => {
    const world = await MqttWorld.start({ nodes: 5 });
    const sender = await world.connect();
    for (const [topic, body] of [
      ['a/b', 'old'],
      ['a/b', 'new'],
      ['a/c', 'gone'],
      ['a/c', ''],
      ['$s/b', 'special'],
    ] as const)
      await sender.retain(topic, body);
    sender.publish('a', 'transient', { qos: 0, retain: true });
    sender.publish('a/b', 'not retained');
    await world.run();
    for (const node of [1, 2, 3, 4, 5]) {
      const listener = await world.connect(node, { clientId: `l${node}`, clean: node % 2 === 0 });
      await listener.subscribe('#');
      expect((await listener.heard()).sort()).toEqual(['a transient q0 retain', 'a/b new q1 retain']);
      await listener.subscribe(['+/b', '$s/#'], 0);
      expect(await listener.heard()).toEqual(['a/b new q0 retain', '$s/b special q0 retain']);
    }
  });

  it('come again at any node until a persistent session has acknowledged them', async () => {
    const world = await MqttWorld.start();
    const sender = await world.connect(2);
    for (const topic of ['done', 'open/a', 'open/b', 'plain']) await sender.retain(topic, 'm');
    const session = { clientId: 'd', clean: false };
    const first = await world.connect(1, session);
    await first.subscribe(['done', 'empty']);
    await first.subscribe('plain', 0);
    await world.run();
    first.acknowledges = false;
    await first.subscribe('open/+');
    expect((await first.heard()).length).toBe(4);
    world.kill(1);
    const second = await world.connect(2, session);
    expect(await second.heard()).toEqual(['open/a m q1 retain dup', 'open/b m q1 retain dup']);
    await world.run();
    second.close();
    expect(await (await world.connect(3, session)).heard()).toEqual([]);
  });

  it.each([
    ['both are acknowledged', 2, {}, []],
    ['both are acknowledged, and the session expiry changes', 2, { properties: { sessionExpiryInterval: 30 } }, []],
    ['only one is acknowledged', 1, {}, ['t/a m q1 retain dup', 't/b m q1 retain dup']],
  ])('count as acknowledged when DISCONNECT is in the same chunk: %s', async (_name, count, goodbye, resent) => {
    const world = await MqttWorld.start();
    const sender = await world.connect(2);
    for (const topic of ['t/a', 't/b']) await sender.retain(topic, 'm');
    const session = { clientId: 'd', clean: false, properties: { sessionExpiryInterval: 60 } };
    const first = await world.connect5(1, session);
    first.acknowledges = false;
    await first.subscribe('t/+');
    await world.run();
    const acks = first.messages.slice(0, count).map(({ messageId = 0 }) => generate({ cmd: 'puback', messageId }));
    first.send(Buffer.concat([...acks, generate({ cmd: 'disconnect', ...goodbye }, { protocolVersion: 5 })]));
    expect(await (await world.connect5(2, session)).heard()).toEqual(resent);
  });

  describe('of a persistent session that has not acknowledged them', () => {
    const session = { clientId: 'd', clean: false };

    /** The session is offline, and has received `t/a` and `t/b`. */
    async function interrupted(qos: 1 | 2 = 1) {
      const world = await MqttWorld.start();
      const sender = await world.connect(2);
      for (const topic of ['t/a', 't/b']) await sender.retain(topic, 'v1');
      const first = await world.connect(1, session);
      first.acknowledges = false;
      await first.subscribe('t/#', qos);
      expect(await first.heard()).toEqual(['t/a v1 q1 retain', 't/b v1 q1 retain']);
      first.close();
      await world.run();
      /** Resumes the session, and acknowledges nothing. */
      const resumeSilently = async () => {
        const device = world.socket(3);
        device.acknowledges = false;
        device.send({ cmd: 'connect', keepalive: 0, ...session });
        await world.until(() => device.connack !== null);
        return device;
      };
      return { world, sender, resumeSilently };
    }

    it('do not overtake older messages in the queue, however often the session resumes', async () => {
      const { world, sender, resumeSilently } = await interrupted();
      for (const body of ['v2', 'v3', 'v4']) await sender.retain('t/a', body);
      const second = await resumeSilently();
      expect(await second.heard()).toEqual(['t/b v1 q1 retain dup', 't/a v2 q1', 't/a v3 q1', 't/a v4 q1']);
      await second.subscribe('t/#');
      expect(await second.heard()).toEqual(['t/b v1 q1 retain', 't/a v4 q1 retain']);
      second.close();
      expect(await (await world.connect(2, session)).heard()).toEqual([
        't/b v1 q1 retain dup',
        ...['v2', 'v3', 'v4'].map((body) => `t/a ${body} q1 dup`),
      ]);
    });

    it('do not include a QoS 2 message that waits in the queue', async () => {
      const { world, sender } = await interrupted(2);
      sender.publish('t/c', 'once', { qos: 2, retain: true });
      await world.until(() => sender.idsOf('pubcomp').length === 1);
      expect(await (await world.connect(3, session)).heard()).toEqual([
        't/a v1 q1 retain dup',
        't/b v1 q1 retain dup',
        't/c once q2',
      ]);
    });

    it('include those that were stored between an UNSUBSCRIBE and the next SUBSCRIBE', async () => {
      const { world, sender, resumeSilently } = await interrupted();
      const second = await resumeSilently();
      await second.unsubscribe('t/#');
      await sender.retain('t/a', 'v2');
      await second.subscribe('t/#');
      second.close();
      expect(await (await world.connect(2, session)).heard()).toEqual(['t/b v1 q1 retain dup', 't/a v2 q1 retain dup']);
    });

    it('do not come from a queue of retained messages that is newer than the subscription', async () => {
      const { world, sender } = await interrupted();
      const other = world.other();
      await other.ask((reply) => other.channel.deleteQueue(retainedQueue, false, false, reply));
      for (const body of ['v2', 'v3']) await sender.retain('t/a', body);
      expect(await (await world.connect(3, session)).heard()).toEqual(['t/a v2 q1', 't/a v3 q1']);
    });
  });

  it('on later pages do not overtake older messages in the queue of a persistent session', async () => {
    const world = await MqttWorld.start({ mqtt: { socketBufferBytesMax: 2_000, prefetch: 50 } });
    const [sender, listener] = [await world.connect(1), await world.connect(2, { clientId: 'l', clean: false })];
    for (let at = 0; at < 1_500; at++) sender.publish(`t/${at}`, 'v1', { retain: true });
    await world.until(() => sender.answers.length === 1_500);
    listener.acknowledges = false;
    await listener.subscribe('t/+');
    for (const body of ['v2', 'v3']) await sender.retain('t/999', body);
    listener.acknowledges = true;
    for (const { messageId } of listener.messages) listener.send({ cmd: 'puback', messageId: messageId! });
    await world.until(() => listener.messages.length > 1_500);
    expect((await listener.heard()).filter((line) => line.startsWith('t/999 '))).toEqual([
      't/999 v2 q1',
      't/999 v3 q1',
    ]);
  });

  it('survive a power loss of all nodes, large ones too', async () => {
    const world = await MqttWorld.start();
    const large = 'x'.repeat(600_000);
    await (await world.connect()).retain('t', large);
    for (const node of [1, 2, 3]) world.kill(node);
    await world.cluster.restart(1);
    await world.restart(2);
    const listener = await world.connect(2);
    await listener.subscribe('t');
    await world.run();
    expect(listener.bodies.map((body) => body === large)).toEqual([true]);
  });

  it.each([true, false])('reach a subscription that begins while they are stored, clean session %s', async (clean) => {
    // A full pipe makes the store slower than the subscription at another node.
    const world = await MqttWorld.start({
      limits: { pipe: { ...defaultLimits.pipe, batchBytesMax: 200, batchesInFlightMax: 1 } },
    });
    const [sender, listener] = [await world.connect(1), await world.connect(2, { clientId: 'l', clean })];
    await listener.subscribe('first');
    for (let at = 0; at < 400; at++) sender.publish(`t/${at}`, 'm', { retain: true });
    await world.until(() => sender.answers.length > 20);
    await listener.subscribe('t/#');
    expect(sender.answers.length).toBeLessThan(400);
    await world.until(() => sender.answers.length === 400);
    await world.run();
    expect(new Set(listener.messages.map(({ topic }) => topic)).size).toBe(400);
  });

  it('come page by page, before newer messages, while their client publishes', async () => {
    const world = await MqttWorld.start({ mqtt: { socketBufferBytesMax: 2_000, prefetch: 50 } });
    const [sender, listener] = [await world.connect(1), await world.connect(2)];
    for (let at = 0; at < 3_000; at++) sender.publish(`t/${at}`, 'old', { retain: true });
    await world.until(() => sender.answers.length === 3_000);
    listener.acknowledges = false;
    await listener.subscribe('t/+');
    await listener.retain('t/0', 'new');
    await listener.retain('t/999', 'new');
    expect(listener.messages).toHaveLength(50);
    listener.acknowledges = true;
    for (const { messageId } of listener.messages) listener.send({ cmd: 'puback', messageId: messageId! });
    await world.until(() => listener.messages.length === 3_002);
    expect(new Set(listener.messages.map(({ topic }) => topic)).size).toBe(3_000);
    expect((await listener.heard()).slice(-2)).toEqual(['t/0 new q1', 't/999 new q1']);
  });

  it('have a limit: new topics are refused with every QoS, and known topics go on', async () => {
    const world = await MqttWorld.start({ nodes: 1, broker: { retainedMax: 1 } });
    const [listener, sender] = [await world.connect(), await world.connect()];
    await listener.subscribe('#');
    await sender.retain('a', '1');
    const hasty = await world.connect();
    hasty.publish('b', '2', { qos: 0, retain: true });
    await sender.retain('a', '3');
    await sender.retain('c', '4');
    expect([hasty.isClosed, sender.isClosed, sender.idsOf('puback')]).toEqual([true, true, [1, 2]]);
    expect(await listener.heard()).toEqual(['a 1 q1', 'a 3 q1']);
    expect(world.warnings.filter((line) => line.includes('retained.messages.max'))).toHaveLength(2);
  });

  it('go with their queue, which comes back', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const [device, other] = [await world.connect(), world.other()];
    await device.retain('a', 'old');
    const remove = (ifEmpty: boolean) =>
      other.ask((reply) => other.channel.deleteQueue(retainedQueue, false, ifEmpty, reply));
    await expect(remove(true)).rejects.toThrow('not empty');
    expect([await other.get(retainedQueue), (await other.state(retainedQueue)).messages]).toEqual([null, 1]);
    expect(await remove(false)).toEqual({ messages: 1 });
    await device.retain('b', 'new');
    await device.subscribe('#');
    expect(await device.heard()).toEqual(['b new q1 retain']);
  });
});
