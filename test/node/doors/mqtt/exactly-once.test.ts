// QoS 2 across connections and nodes, in both directions.

import { describe, expect, it } from 'vitest';
import { type Device, MqttWorld } from '../../../support/mqtt-world.ts';

const lasting = (clientId: string) => ({ clientId, clean: false });
const once = (messageId: number, more: object = {}) => ({ qos: 2 as const, messageId, ...more });
const shown = ({ messages }: Device) =>
  messages.map(({ payload, messageId, qos, dup }) => `${payload} q${qos} #${messageId}${dup ? ' dup' : ''}`);
const ends = ['closes', 'is taken over', 'loses its node'];

async function end(world: MqttWorld, device: Device, how: string): Promise<void> {
  if (how === 'closes') device.close();
  if (how === 'loses its node') world.kill(device.node);
  if (how !== 'is taken over') await world.run(15_000);
}

describe('a publisher with a lasting session', () => {
  it.each(ends)('that %s before its PUBREL can repeat its message, which arrives once', async (how) => {
    const world = await MqttWorld.start();
    const listeners = [await world.connect(2, lasting('listener')), await world.connect(3)];
    for (const listener of listeners) await listener.subscribe('t', 2);
    const first = await world.connect(1, lasting('sender'));
    first.releases = false;
    first.publish('t', 'a', once(5));
    first.publish('t', 'b', once(6));
    await world.run();
    await end(world, first, how);
    const second = await world.connect(2, lasting('sender'));
    second.publish('t', 'a', once(5, { dup: true }));
    second.send({ cmd: 'pubrel', messageId: 6 });
    await world.until(() => second.idsOf('pubcomp').length === 2);
    second.publish('t', 'a', once(5));
    for (const listener of listeners) expect(await listener.heard()).toEqual(['t a q2', 't b q2', 't a q2']);
  });

  it('that repeats a retained message replaces no newer one', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const [first, other] = [await world.connect(1, lasting('sender')), await world.connect()];
    first.releases = false;
    first.publish('t', 'old', once(1, { retain: true }));
    await world.run();
    await other.retain('t', 'new');
    const second = await world.connect(1, lasting('sender'));
    for (const [at, topic] of ['t', 'u'].entries()) second.publish(topic, 'old', once(at + 1, { retain: true }));
    await world.until(() => second.idsOf('pubcomp').length === 2);
    await other.subscribe('+');
    expect((await other.heard()).sort()).toEqual(['t new q1 retain', 'u old q1 retain']);
  });

  it('that has forgotten its identifiers loses no new message', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const listener = await world.connect();
    await listener.subscribe('t', 2);
    for (const body of ['old', 'new']) {
      const sender = await world.connect(1, lasting('sender'));
      sender.releases = false;
      sender.publish('t', body, once(1));
      await world.until(() => sender.idsOf('pubrec').length === 1);
    }
    expect(await listener.heard()).toEqual(['t old q2', 't new q2']);
  });

  it('gets its PUBCOMP once a full queue has room, and its large message whole', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const other = world.other();
    const terms = { 'x-max-length': 1, 'x-overflow': 'reject-publish' };
    await other.ask((reply) =>
      other.channel.declareQueue(
        { name: 'q', durable: true, exclusive: false, autoDelete: false, arguments: terms },
        reply,
      ),
    );
    const destination = { kind: 'queue', name: 'q' } as const;
    await other.ask((reply) =>
      other.channel.bind({ source: 'amq.topic', destination, routingKey: 't', arguments: {} }, reply),
    );
    const sender = await world.connect(1, lasting('sender'));
    sender.publish('t', 'a', once(1));
    await world.until(() => sender.idsOf('pubcomp').length === 1);
    sender.publish('t', Buffer.alloc(600_000, 'b'), once(2));
    await world.run(3_000);
    expect([sender.idsOf('pubrec'), sender.idsOf('pubcomp')]).toEqual([[1, 2], [1]]);
    await other.consume('q', { noAck: true });
    await world.until(() => sender.idsOf('pubcomp').length === 2);
    expect(other.bodies).toEqual(['a', 'b'.repeat(600_000)]);
  });

  it.each([1, 2, 3])('has its will published after its last message, at node %i', async (node) => {
    const world = await MqttWorld.start({ seed: node });
    const listener = await world.connect5(3, { ...lasting('listener'), properties: { sessionExpiryInterval: 60 } });
    await listener.subscribe('t', 2);
    const will = { topic: 't', payload: 'gone', qos: 2 } as const;
    const sender = await world.connect5(node, {
      ...lasting('sender'),
      properties: { sessionExpiryInterval: 60 },
      will,
    });
    sender.releases = false;
    for (let id = 1; id <= 600; id++)
      sender.publish('t', 'm', once(id, { properties: { userProperties: { 'x-death': 'odd' } } }));
    await world.until(() => sender.idsOf('pubrec').length === 600);
    sender.close();
    await world.until(() => listener.messages.length === 601);
    expect([listener.bodies.indexOf('gone'), listener.messages[0]?.qos]).toEqual([600, 2]);
  });

  it('publishes nothing through a node that has missed its takeover', async () => {
    const world = await MqttWorld.start();
    const listener = await world.connect(3, lasting('listener'));
    await listener.subscribe('t', 2);
    const first = await world.connect(1, lasting('sender'));
    world.cluster.pause(1);
    const second = await world.connect(2, lasting('sender'));
    second.publish('t', 'a', once(1));
    await world.until(() => second.idsOf('pubcomp').length === 1);
    first.publish('t', 'a', once(1));
    world.cluster.resume(1);
    await world.until(() => first.isClosed);
    await world.run(5_000);
    expect([await listener.heard(), first.answers]).toEqual([['t a q2'], []]);
  });
});

describe('a subscriber with a lasting session', () => {
  it.each(ends)('that %s gets PUBREL for what it has answered, and the rest again', async (how) => {
    const world = await MqttWorld.start();
    const [first, sender] = [await world.connect(1, lasting('c')), await world.connect(3)];
    await first.subscribe('t', 2);
    first.acknowledges = false;
    for (const [at, body] of [...'abc'].entries()) sender.publish('t', body, once(at + 1));
    await world.run();
    first.send({ cmd: 'pubrec', messageId: 1 }, { cmd: 'pubrec', messageId: 2 });
    await world.run();
    first.send({ cmd: 'pubcomp', messageId: 1 });
    await world.run();
    expect([shown(first), first.idsOf('pubrel')]).toEqual([
      ['a q2 #1', 'b q2 #2', 'c q2 #3'],
      [1, 2],
    ]);
    await end(world, first, how);
    // A PUBREC before the repeated message must not be answered: the client would take that message for a new one.
    const second = world
      .socket(2)
      .send({ cmd: 'connect', keepalive: 0, ...lasting('c') }, { cmd: 'pubrec', messageId: 9 });
    await world.until(() => second.idsOf('pubrel').length === 2);
    await world.run();
    expect([shown(second), second.idsOf('pubrel')]).toEqual([['c q2 #3 dup'], [2, 3]]);
    const third = await world.connect(3, lasting('c'));
    expect([await third.heard(), third.answers]).toEqual([[], []]);
  });

  it.each(['unsubscribes', 'lowers its QoS'])('that %s gets an open message again with QoS 2', async (how) => {
    const world = await MqttWorld.start({ nodes: 1 });
    const first = await world.connect(1, lasting('c'));
    await first.subscribe('t', 2);
    await first.subscribe('#', 1);
    first.acknowledges = false;
    first.publish('t', 'a', once(9));
    first.publish('u', 'other', once(11));
    await world.until(() => first.messages.length === 2);
    await (how === 'unsubscribes' ? first.unsubscribe('t') : first.subscribe('t', 0));
    first.publish('t', 'b', once(10));
    await world.run();
    const second = await world.connect(1, lasting('c'));
    await world.run();
    expect([shown(first), shown(second)]).toEqual([
      ['a q2 #1', 'other q1 #2', 'b q1 #3'],
      ['a q2 #1 dup', 'other q1 #2 dup', 'b q1 #3 dup'],
    ]);
  });

  it.each(['22222', '22'])(
    'that lowers its QoS while it resumes gets all open messages with QoS 2, also after it has read %s',
    async (read) => {
      const world = await MqttWorld.start({ nodes: 1 });
      const first = await world.connect(1, lasting('c'));
      await first.subscribe('t', 2);
      first.acknowledges = false;
      for (let id = 1; id <= 5; id++) first.publish('t', Buffer.alloc(100_000), once(id));
      await world.until(() => first.messages.length === 5);
      const second = Object.assign(world.socket(), { acknowledges: false });
      second.stopReading();
      second.send(
        { cmd: 'connect', ...lasting('c') },
        { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 't', qos: 1 }] },
      );
      await world.run(500);
      if (read.length === 5) second.readAgain();
      await world.run(500);
      const third = await world.connect(1, lasting('c'));
      second.readAgain();
      await world.run(500);
      expect([second, third].map(({ messages }) => messages.map(({ qos }) => qos).join(''))).toEqual([read, '22222']);
    },
  );

  it('gets each message with the lower QoS of publish and subscription, and retained ones with QoS 1 at most', async () => {
    const world = await MqttWorld.start({ nodes: 1 });
    const [device, clean, sender] = [
      await world.connect(1, lasting('c')),
      await world.connect(),
      await world.connect(),
    ];
    sender.publish('two', 'kept', once(9, { retain: true }));
    await world.run();
    for (const one of [device, clean]) await one.subscribe('two', 2);
    await device.subscribe('one', 1);
    for (const topic of ['one', 'two'])
      for (const qos of [0, 1, 2] as const) sender.publish(topic, qos.toString(), { qos });
    expect(await device.heard()).toEqual([
      'two kept q1 retain',
      'one 0 q0',
      'one 1 q1',
      'one 2 q1',
      'two 0 q0',
      'two 1 q1',
      'two 2 q2',
    ]);
    expect(await clean.heard()).toEqual(['two kept q2 retain', 'two 0 q0', 'two 1 q1', 'two 2 q2']);
  });
});
