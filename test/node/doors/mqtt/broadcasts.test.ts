// Subscriptions of clean sessions: they get the messages of all nodes and protocols, and are no queue for anybody else.

import { describe, expect, it } from 'vitest';
import { defaultLimits, isOwnQueue } from '../../../../cluster/index.ts';
import { foreign } from '../../../support/door-world.ts';
import { MqttWorld } from '../../../support/mqtt-world.ts';

const queuesOf = (world: MqttWorld) => Array.from(world.cluster.node(1).cluster.metadata.queues(), ({ name }) => name);
const hubsOf = (world: MqttWorld) => queuesOf(world).filter((name) => name.startsWith('amq.broadcast.'));
const numbers = (count: number) => Array.from({ length: count }, (_, at) => `${at}`);

describe.each([true, false])('with a clean session %s', (clean) => {
  it('a message comes once, with the highest QoS that it and its subscriptions have', async () => {
    const world = await MqttWorld.start();
    const [listener, sender] = [await world.connect(2, { clientId: 'l', clean }), await world.connect(1)];
    await listener.subscribe('#', 0);
    await listener.subscribe(['a.b/+', '$s/yes', 'x/*']);
    for (const topic of ['a.b/c', 'a/b/c', '$s/no', '$s/yes', 'x/y', 'x/*', '/']) sender.publish(topic, 'm');
    sender.publish('a.b/d', 'm', { qos: 0 });
    expect(await listener.heard()).toEqual([
      'a.b/c m q1',
      'a/b/c m q0',
      '$s/yes m q1',
      'x/y m q0',
      'x/* m q1',
      '/ m q0',
      'a.b/d m q0',
    ]);
    await listener.unsubscribe('#', 'never');
    await listener.subscribe('x/*', 0);
    for (const topic of ['a/b/c', 'x/*']) sender.publish(topic, 'n');
    expect(await listener.heard()).toEqual(['x/* n q0']);
  });

  it('a message also comes once by the keys in CC and BCC, under the topic of its routing key', async () => {
    const world = await MqttWorld.start();
    const [listener, other] = [await world.connect(2, { clientId: 'l', clean }), world.other()];
    await listener.subscribe(['copy/#', 'hidden']);
    const headers = [
      { CC: ['copy.a', 'copy.b'] },
      {},
      { BCC: ['hidden'] },
      { CC: ['x'] },
      { CC: ['x'], BCC: ['copy'] },
    ];
    for (const [at, one] of headers.entries()) other.channel.publish(foreign('to', `${at}`, { headers: one }), at + 1);
    expect(await listener.heard()).toEqual(['to 0 q1', 'to 2 q1', 'to 4 q1']);
    await other.declare('dying', { arguments: { 'x-message-ttl': 1, 'x-dead-letter-exchange': 'amq.topic' } });
    other.channel.publish(foreign('dying', 'dead', { headers: { BCC: ['hidden'] } }, ''), 6);
    await world.run(2_000);
    expect(await listener.heard()).toEqual(['dying dead q1']);
  });

  it('a large message arrives whole, and in its place', async () => {
    const world = await MqttWorld.start();
    const [listener, sender] = [await world.connect(2, { clientId: 'l', clean }), await world.connect(1)];
    await listener.subscribe('t');
    const bodies = ['a', numbers(200_000).join(), 'b'];
    for (const body of bodies) sender.publish('t', body);
    await world.until(() => listener.messages.length === 3);
    expect(listener.bodies.map((body, at) => body === bodies[at])).toEqual([true, true, true]);
  });
});

describe('broadcasts', () => {
  it('come from other protocols: publishes, transactions, dead letters and delaying exchanges', async () => {
    const world = await MqttWorld.start();
    const [listener, other] = [await world.connect(2), world.other()];
    await listener.subscribe('t/#');
    const { channel } = other;
    channel.publish(foreign('t.plain', 'm'), 1);
    channel.publish(foreign('t.transient', 'm', { contentType: 'x', headers: { a: 1 }, deliveryMode: 1 }), 2);
    await other.ask<void>((reply) => channel.commit([foreign('t.committed', 'm')], [], reply));
    expect(await listener.heard()).toEqual(['t/plain m q1', 't/transient m q0', 't/committed m q1']);
    const dead = { 'x-message-ttl': 1, 'x-dead-letter-exchange': 'amq.topic' };
    await other.declare('t.dead', { arguments: dead });
    await other.declare('t.kept', {
      arguments: { ...dead, 'x-dead-letter-strategy': 'at-least-once', 'x-overflow': 'reject-publish' },
    });
    const late = {
      name: 'late',
      type: 'x-delayed-message',
      durable: true,
      autoDelete: false,
      internal: false,
    } as const;
    await other.ask<void>((reply) =>
      channel.declareExchange({ ...late, arguments: { 'x-delayed-type': 'fanout' } }, reply),
    );
    await other.ask<void>((reply) =>
      channel.bind(
        { source: 'late', destination: { kind: 'exchange', name: 'amq.topic' }, routingKey: '', arguments: {} },
        reply,
      ),
    );
    for (const queue of ['t.dead', 't.kept']) other.publish(queue, 'm');
    channel.publish(foreign('t.late', 'm', { headers: { 'x-delay': 3_000 } }, 'late'), 9);
    await world.run(2_000);
    expect((await listener.heard()).sort()).toEqual(['t/dead m q1', 't/kept m q1']);
    await world.run(10_000);
    expect(await listener.heard()).toEqual(['t/late m q1']);
    const losses = world.brokers.flatMap(
      (broker) => broker?.cluster.ownQueues().flatMap((group) => group.losses()) ?? [],
    );
    expect(losses.filter(({ uid }) => uid === 0)).toEqual([]);
    // The subscriber is no queue for a dead letter that must reach one.
    expect(
      world.cluster
        .node(1)
        .cluster.measures()
        .queues.reduce((sum, { departing }) => sum + departing, 0),
    ).toBe(1);
  });

  it('are no route, count for no limit and in no total, and follow no policy', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-queues', value: 1 });
    const definition = { 'max-length': 0, expires: 10 };
    await world.change({
      kind: 'setPolicy',
      isOperator: false,
      vhost: '/',
      name: 'all',
      pattern: '^amq',
      applyTo: 'all',
      priority: 0,
      definition,
    });
    const [listener, other] = [await world.connect(), world.other()];
    await listener.subscribe('#');
    await other.declare('q');
    await listener.retain('t', 'm');
    await world.run(2_000);
    other.channel.publish(foreign('t', 'n'), 1);
    expect(world.cluster.node(1).cluster.metadata.route('/', 'amq.topic', 't', () => ({}))?.shards).toEqual([]);
    const own = queuesOf(world).filter(isOwnQueue);
    expect(own.map((name) => other.publish(name, 'planted').answer)).toEqual(['unroutable', 'unroutable']);
    await listener.subscribe('t');
    expect(await listener.heard()).toEqual(['t m q1', 't n q1', 't m q1 retain']);
    const { queues } = world.cluster.node(1).cluster.measures();
    const sum = (name: 'queues' | 'consumers' | 'lastValues') => queues.reduce((total, row) => total + row[name], 0);
    expect([sum('queues'), sum('consumers'), sum('lastValues'), world.brokers[1]!.consumerCount]).toEqual([1, 0, 1, 0]);
  });

  it('have one queue for a process, which goes with its last subscriber or its node', async () => {
    const world = await MqttWorld.start();
    const devices = [await world.connect(1), await world.connect(1), await world.connect(2)];
    for (const device of devices) await device.subscribe(['a', 'b']);
    expect(hubsOf(world)).toHaveLength(2);
    devices[0]!.close();
    await devices[1]!.unsubscribe('a', 'b');
    world.kill(2);
    await world.until(() => hubsOf(world).length === 0, 30_000);
    await devices[1]!.subscribe('a');
    devices[1]!.publish('a', 'again');
    expect(await devices[1]!.heard()).toEqual(['a again q1']);
  });

  it('pause a flood for a slow or silent process, whose subscribers get all of it', async () => {
    const world = await MqttWorld.start({
      limits: { pipe: { ...defaultLimits.pipe, batchBytesMax: 8_192, windowBytes: 32_768 } },
    });
    const [listener, sender] = [await world.connect(2), await world.connect(1)];
    await listener.subscribe('t');
    const flood = () => numbers(3_000).map((body) => sender.publish('t', body.padEnd(100)));
    flood();
    await world.until(() => listener.messages.length === 3_000 && sender.answers.length === 3_000);
    expect(listener.bodies.map((body) => body.trim())).toEqual(numbers(3_000));
    world.cluster.pause(2);
    flood();
    await world.run(2_000);
    expect(sender.answers.length).toBe(3_000);
    world.cluster.resume(2);
    await world.until(() => sender.answers.length === 6_000 && listener.messages.length === 6_000);
    expect(listener.isClosed).toBe(false);
  });

  describe.each([
    [
      'a PUBACK',
      async (world: MqttWorld) => {
        const sender = await world.connect(1);
        return () => {
          sender.publish('t', 'm');
          return () => sender.answers.length > 0;
        };
      },
    ],
    [
      'the commit of a transaction',
      async (world: MqttWorld) => {
        const other = world.other(1);
        return () => {
          let isCommitted = false;
          other.channel.commit([foreign('t', 'm')], [], ({ ok }) => void (isCommitted = ok));
          return () => isCommitted;
        };
      },
    ],
  ])('%s', (_what, prepare) => {
    it('waits for a paused process with subscribers, until that has the message', async () => {
      const world = await MqttWorld.start();
      const [listener, send] = [await world.connect(2), await prepare(world)];
      await listener.subscribe('t');
      world.cluster.pause(2);
      const isAnswered = send();
      await world.run(2_000);
      expect(isAnswered()).toBe(false);
      world.cluster.resume(2);
      await world.until(isAnswered);
      world.kill(1);
      expect([await listener.heard(), listener.isClosed]).toEqual([['t m q1'], false]);
    });

    it('stops waiting when that process is fenced, which disconnects its subscribers', async () => {
      const world = await MqttWorld.start();
      const [listener, send] = [await world.connect(2), await prepare(world)];
      await listener.subscribe('t');
      world.cluster.pause(2);
      await world.until(send(), 8_000);
      world.cluster.resume(2);
      await world.until(() => listener.isClosed);
    });
  });

  it('get a dead letter although the leader of its shard dies before the copy has arrived', async () => {
    const world = await MqttWorld.start({ nodes: 5 });
    const table = { 'x-dead-letter-exchange': 'amq.topic', 'x-dead-letter-routing-key': 't', 'x-message-ttl': 500 };
    await world.other(1).declare('q', { arguments: table });
    const { metadata } = world.cluster.node(1).cluster;
    const { shard } = metadata.queue('/', 'q')!;
    const leader = world.cluster.leaderOf(shard)!.node;
    const outsider = [1, 2, 3, 4, 5].find((node) => !metadata.replicas(shard).includes(node))!;
    const listener = await world.connect(outsider);
    await listener.subscribe('t');
    world.other(leader).publish('q', 'm');
    await world.run(200);
    world.cluster.network.partition(`n${leader}`, `n${outsider}`, 'drop');
    await world.run(500);
    world.kill(leader);
    await world.until(() => listener.messages.length > 0 || listener.isClosed);
    expect(listener.bodies).toEqual(['m']);
  });

  it('drop transient messages while the process is behind, and no others', async () => {
    const world = await MqttWorld.start({ nodes: 1, broker: { broadcastBacklogMax: 10 } });
    const device = await world.connect();
    await device.subscribe('t');
    for (const body of numbers(100)) device.publish('t', body, { qos: Number(body) % 2 === 0 ? 1 : 0 });
    await world.run();
    const received = [0, 1].map((qos) => device.messages.filter((message) => message.qos === qos).length);
    expect([...received, world.brokers[1]!.tallies.broadcastsDropped]).toEqual([5, 50, 45]);
  });
});

describe('a slow subscriber', () => {
  const mqtt = { socketBufferBytesMax: 1_000, subscriberBytesMax: 10_000, prefetch: 3 };

  it('gets what has waited, within its window, and misses QoS 0 beyond its bound', async () => {
    const world = await MqttWorld.start({ nodes: 1, mqtt });
    const [slow, sender] = [await world.connect(), await world.connect()];
    await slow.subscribe('t');
    slow.acknowledges = false;
    for (const body of numbers(10)) sender.publish('t', body);
    for (const body of numbers(200)) sender.publish('t', body.padEnd(100), { qos: 0 });
    await world.run();
    expect(slow.bodies).toEqual(numbers(3));
    slow.acknowledges = true;
    for (const { messageId } of slow.messages) slow.send({ cmd: 'puback', messageId: messageId! });
    await world.run();
    const kept = 200 - world.brokers[1]!.tallies.broadcastsDropped;
    expect([kept, slow.bodies.map((body) => body.trim())]).toEqual([95, [...numbers(10), ...numbers(95)]]);
  });

  it.each([
    ['mqtt.subscriber.bytes.max', {}],
    ['mqtt.subscribers.bytes.max', { subscriberBytesMax: 1e6, subscribersBytesMax: 5_000 }],
  ])('with QoS 1 is disconnected at %s, and holds up nobody', async (setting, more) => {
    const world = await MqttWorld.start({ nodes: 1, mqtt: { ...mqtt, prefetch: 1_000, ...more } });
    const [slow, quick] = [await world.connect(), await world.connect()];
    for (const device of [slow, quick]) await device.subscribe('t');
    slow.stopReading();
    for (const body of numbers(200)) {
      quick.publish('t', body.padEnd(100));
      await world.run(2);
    }
    expect([slow.isClosed, (await quick.heard()).length]).toEqual([true, 200]);
    expect(world.warnings.join()).toContain(setting);
  });

  it('is not disconnected because others wait for the same large messages', async () => {
    const world = await MqttWorld.start({ nodes: 1, mqtt: { subscribersBytesMax: 2_500_000 } });
    const publisher = await world.connect();
    const devices = [await world.connect(), await world.connect(), await world.connect()];
    for (const device of devices) await device.subscribe('t');
    for (const device of devices) device.stopReading();
    for (const body of 'abc') publisher.publish('t', body.repeat(1e6));
    await world.run();
    for (const device of devices) device.readAgain();
    for (const device of devices) expect((await device.heard()).length).toBe(3);
  });
});
