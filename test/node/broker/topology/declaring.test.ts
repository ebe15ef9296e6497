// What an application does at its start: it declares over one channel, mostly objects that exist.

import { describe, expect, test } from 'vitest';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import { AmqpWorld, declareQueue, get, type Speaker } from '../../../support/amqp-world.ts';

const declareExchange = (exchange: string, more: Partial<Method> = {}): Method =>
  ({
    kind: 'exchange.declare',
    ticket: 0,
    exchange,
    type: 'topic',
    passive: false,
    durable: true,
    autoDelete: false,
    internal: false,
    nowait: false,
    arguments: {},
    ...more,
  }) as Method;
const bindQueue = (queue: string, exchange: string, routingKey = 'k'): Method =>
  ({ kind: 'queue.bind', ticket: 0, queue, exchange, routingKey, nowait: false, arguments: {} }) as Method;
const passive = (queue: string) => declareQueue(queue, {}, { passive: true } as Partial<Method>);

/** Number of entries of all groups, on the most advanced replicas. */
const entries = ({ cluster }: AmqpWorld) => {
  const last = new Map<number, number>();
  for (const node of cluster.nodes)
    for (const { group, lastIndex } of node.cluster.status().groups)
      last.set(group, Math.max(last.get(group) ?? 0, lastIndex));
  return [...last.values()].reduce((sum, index) => sum + index, 0);
};
const kinds = (methods: readonly Method[]) => methods.map(({ kind }) => kind);
const counts = (methods: readonly Method[]) =>
  methods.map((method) => (method.kind === 'queue.declare-ok' ? method.messageCount : method.kind));

describe('an existing queue, exchange or binding', () => {
  test('is redeclared without an entry, at every node', async () => {
    const world = await AmqpWorld.start(3, 700);
    const queues = ['a', 'b', 'c', 'd'];
    const all = [declareExchange('x'), ...queues.flatMap((name) => [declareQueue(name), bindQueue(name, 'x')])];
    const first = world.connect(1);
    expect(kinds(await first.send(...all))).toHaveLength(all.length);
    await world.run(500);
    const before = entries(world);
    for (const node of [1, 2, 3]) {
      const speaker = world.connect(node);
      const answers = kinds(await speaker.send(...all, ...queues.map(passive)));
      expect(answers.filter((kind) => kind === 'queue.declare-ok')).toHaveLength(2 * queues.length);
      expect(answers).toHaveLength(all.length + queues.length);
    }
    expect(entries(world)).toBe(before);
  });

  test('is counted with all messages confirmed before, by any publisher, at any node', async () => {
    const world = await AmqpWorld.start(3, 701);
    const speakers = [1, 2, 3].map((node) => world.connect(node)) as [Speaker, Speaker, Speaker];
    await speakers[0].send(declareQueue('q'));
    for (const speaker of speakers) await speaker.send({ kind: 'confirm.select', nowait: false });
    await world.run(500);
    let published = 0;
    for (let round = 0; round < 20; round++) {
      const publisher = speakers[round % 3]!;
      const asker = speakers[(round + 1 + (round % 2)) % 3]!;
      await publisher.publish('', 'q', 'm');
      published++;
      expect(kinds(publisher.methods())).toEqual(['basic.ack']);
      // The counts are asked for at once, and once more while nothing is in flight.
      expect(counts(await asker.send(passive('q'), declareQueue('q')))).toEqual([published, published]);
    }
  });
});

describe('a leader', () => {
  test('that was replaced does not report its old state', async () => {
    const world = await AmqpWorld.start(3, 707);
    const { cluster } = world;
    const setup = world.connect(1);
    await setup.send(declareQueue('q'), { kind: 'confirm.select', nowait: false });
    await world.run(500);
    const { shard } = cluster.node(1).cluster.metadata.queue('/', 'q')!;
    const old = cluster.leaderOf(shard)!;
    const asker = world.connect(old.node);
    expect(counts(await asker.send(passive('q'), passive('q')))).toEqual([0, 0]);
    // The leader's followers no longer hear it, and elect another leader, which accepts a message. The old one still has its metadata lease.
    const others = cluster.nodes.filter((row) => row !== old);
    for (const { node } of others) cluster.network.partition(`n${old.node}`, `n${node}`, 'drop');
    const publisher = world.connect(others[0]!.node);
    await publisher.send({ kind: 'confirm.select', nowait: false });
    await publisher.publish('', 'q', 'm');
    let wasConfirmed = false;
    for (let waited = 0; waited < 5_000 && !wasConfirmed; waited += 40) {
      asker.client.send(1, passive('q'));
      await world.run(20);
      // A question asked before the message was confirmed may have either answer.
      asker.methods();
      await world.run(20);
      wasConfirmed = kinds(publisher.methods()).includes('basic.ack');
    }
    expect(wasConfirmed).toBe(true);
    const stale = counts(await asker.send(passive('q'))).filter((count) => count === 0);
    expect(stale).toEqual([]);
    cluster.network.heal();
    await world.run(10_000);
    expect(counts(asker.methods()).at(-1)).toBe(1);
  });
});

describe('a new queue', () => {
  test('needs one entry: its shard learns of it with other entries, or with the first message', async () => {
    const world = await AmqpWorld.start(3, 706);
    const speaker = world.connect(1);
    await world.run(500);
    const before = entries(world);
    for (let i = 0; i < 30; i++) {
      speaker.client.send(1, declareQueue(`q${i}`));
      for (let answers: Method[] = []; answers.length === 0; answers = speaker.methods()) await world.run(1);
    }
    expect(entries(world) - before).toBeLessThan(45);
    await speaker.publish('', 'q29', 'at once');
    await speaker.send(get('q29'));
    expect(speaker.bodies()).toEqual(['at once']);
  });
});

describe('declarations that are sent without waiting', () => {
  const names = Array.from({ length: 100 }, (_, i) => `q${i}`);

  test('share entries, and are answered in order', async () => {
    const world = await AmqpWorld.start(3, 702);
    const speaker = world.connect(2);
    await world.run(500);
    const before = entries(world);
    const all = [declareExchange('x'), ...names.flatMap((name) => [declareQueue(name), bindQueue(name, 'x', name)])];
    const answers = await speaker.send(...all);
    expect(kinds(answers)).toEqual(all.map(({ kind }) => `${kind}-ok`));
    expect(answers.flatMap((answer) => (answer.kind === 'queue.declare-ok' ? [answer.queue] : []))).toEqual(names);
    // One entry for the exchange and the queues, one for the bindings; and one for each shard with new queues.
    expect(entries(world) - before).toBeLessThan(12);
    await speaker.publish('x', 'q99', 'last');
    await speaker.send(get('q99'));
    expect(speaker.bodies()).toEqual(['last']);
  });

  test('end at the one that fails: earlier ones are answered, later ones are not executed', async () => {
    const world = await AmqpWorld.start(3, 703);
    await world.connect(1).send(declareQueue('old'));
    const speaker = world.connect(2);
    const transient = { durable: false } as Partial<Method>;
    const answers = await speaker.send(
      declareQueue('a'),
      declareExchange('x'),
      passive('a'),
      declareQueue('old', {}, transient),
      declareQueue('b'),
      bindQueue('a', 'x'),
    );
    expect(kinds(answers)).toEqual(['queue.declare-ok', 'exchange.declare-ok', 'queue.declare-ok', 'channel.close']);
    expect(answers.at(-1)).toMatchObject({ replyCode: 406, classId: 50, methodId: 10 });
    expect(await world.connect(3).send(passive('b'))).toMatchObject([{ replyCode: 404 }]);
  });

  test('see the results of earlier ones', async () => {
    const world = await AmqpWorld.start(3, 704);
    const again = await world.connect(1).send(declareQueue('q'), declareQueue('q', { 'x-max-length': 1 }));
    expect(kinds(again)).toEqual(['queue.declare-ok', 'channel.close']);
    const unnamed = await world.connect(1).send(declareQueue(''), bindQueue('', 'amq.topic', ''), passive('gone'));
    expect(kinds(unnamed)).toEqual(['queue.declare-ok', 'queue.bind-ok', 'channel.close']);
    const missing = await world.connect(1).send(declareExchange('x'), bindQueue('q', 'y'), bindQueue('q', 'x'));
    expect(kinds(missing)).toEqual(['exchange.declare-ok', 'channel.close']);
  });

  test('take effect before any later method', async () => {
    const world = await AmqpWorld.start(3, 705);
    const speaker = world.connect(3);
    speaker.client.send(1, declareQueue('a'), declareQueue('b'));
    await speaker.publish('', 'b', 'at once');
    const answers = await speaker.send(get('b'), declareQueue('c'), passive('a'));
    expect(kinds(answers)).toEqual(Array(4).fill('queue.declare-ok'));
    expect(speaker.bodies()).toEqual(['at once']);
  });
});
