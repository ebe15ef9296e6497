// Transactions, from the client's frames to the machines of several shards.

import { beforeEach, describe, expect, test, vi } from 'vitest';
import { machineVersions } from '../../../../cluster/machine/versions.ts';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import { publicationOf } from '../../../../node/message/outgoing.ts';
import { AmqpWorld, declareQueue, get, headers, type Speaker } from '../../../support/amqp-world.ts';
import { BrokerClient, createBroker } from '../../../support/broker-client.ts';
import { consume } from '../../doors/amqp/harness.ts';

const select: Method = { kind: 'tx.select' };
const commit: Method = { kind: 'tx.commit' };
const rollback: Method = { kind: 'tx.rollback' };
const ack = (deliveryTag: number, multiple = false): Method => ({ kind: 'basic.ack', deliveryTag, multiple });

let world: AmqpWorld;
let client: Speaker;
let other: Speaker;
async function start(versions = machineVersions) {
  world = await AmqpWorld.start(3, 51, versions);
  client = world.connect(1);
  other = world.connect(2);
  await client.send(select, declareQueue('a'), declareQueue('b'), declareQueue('c'));
}
beforeEach(() => start());

/** Returns the queues' ready messages as another node sees them, within a tick. */
const ready = async () => {
  await world.run(100);
  const methods = await other.send(...['a', 'b', 'c'].map((name) => declareQueue(name)));
  return methods.map((method) => (method as { messageCount: number }).messageCount);
};

describe('a transaction', () => {
  test('publishes nothing before its commit, and nothing after its rollback', async () => {
    for (const queue of ['a', 'b', 'c', 'a']) await client.publish('', queue, `for ${queue}`);
    expect(await ready()).toEqual([0, 0, 0]);
    expect(await client.send(commit)).toEqual([{ kind: 'tx.commit-ok' }]);
    expect(await ready()).toEqual([2, 1, 1]);
    await client.publish('', 'a', 'lost');
    expect(await client.send(rollback)).toEqual([{ kind: 'tx.rollback-ok' }]);
    expect(await client.send(commit)).toEqual([{ kind: 'tx.commit-ok' }]);
    expect(await ready()).toEqual([2, 1, 1]);
  });

  test('returns mandatory messages without a queue before it answers', async () => {
    await client.publish('', 'nowhere', 'lost', '0000', true);
    await client.publish('amq.fanout', '', 'lost too', '0000', true);
    expect(client.messages()).toEqual([]);
    client.client.send(1, commit);
    const frames: string[] = [];
    for (let i = 0; i < 20; i++) {
      await world.cluster.clock.run(5);
      for (const item of client.client.take()) if ('method' in item) frames.push(item.method.kind);
    }
    expect(frames).toEqual(['basic.return', 'basic.return', 'tx.commit-ok']);
  });

  test('settles with its commit; after a rollback messages can be settled again', async () => {
    for (const body of ['1', '2', '3', '4']) await other.publish('', 'a', body);
    await client.send(consume('a', 'c'));
    expect(client.bodies()).toEqual(['1', '2', '3', '4']);
    await client.send(ack(2, true), rollback, ack(3), ack(2, true));
    await client.send({ kind: 'basic.nack', deliveryTag: 4, multiple: false, requeue: true });
    await world.run(50);
    expect(client.messages()).toEqual([]);
    expect(await client.send(commit)).toEqual([{ kind: 'tx.commit-ok' }]);
    expect(client.messages()).toMatchObject([{ method: { redelivered: true, deliveryTag: 5 }, body: '4' }]);
    // A tag that waits for its commit cannot be settled a second time.
    expect(await client.send(ack(5), ack(5))).toMatchObject([
      { kind: 'channel.close', replyCode: 406, replyText: 'PRECONDITION_FAILED - unknown delivery tag 5' },
    ]);
    await world.run(50);
    expect(await other.send(get('a'))).toEqual([]);
    expect(other.bodies()).toEqual(['4']);
  });

  test('settles what a cancelled consumer still holds, and leaves the rest of it to a later one', async () => {
    for (const body of ['1', '2', '3']) await other.publish('', 'a', body);
    await client.send({ kind: 'basic.qos', prefetchSize: 0, prefetchCount: 3, global: false }, consume('a', 'c'));
    await client.send({ kind: 'basic.cancel', consumerTag: 'c', nowait: false });
    expect(client.bodies()).toEqual(['1', '2', '3']);
    expect(await client.send(ack(2), commit)).toEqual([{ kind: 'tx.commit-ok' }]);
    await client.publish('', 'b', 'result');
    expect(await client.send(ack(1), ack(3), commit)).toEqual([{ kind: 'tx.commit-ok' }]);
    expect(await ready()).toEqual([0, 1, 0]);
  });

  test('that a full queue refuses returns what a cancelled consumer held', async () => {
    const names = Array.from({ length: 12 }, (_, i) => `full ${i}`);
    await other.send(...names.map((name) => declareQueue(name, { 'x-max-length': 0, 'x-overflow': 'reject-publish' })));
    const shardOf = (name: string) => world.cluster.node(1).cluster.metadata.queue('/', name)!.shard;
    const full = names.find((name) => shardOf(name) === shardOf('a'))!;
    await other.publish('', 'a', '1');
    await client.send(consume('a', 'c'));
    await client.send({ kind: 'basic.cancel', consumerTag: 'c', nowait: false });
    await client.publish('', full, 'result');
    expect(await client.send(ack(1), commit)).toMatchObject([
      { replyText: 'PRECONDITION_FAILED - nothing was committed: a queue is full and rejected a message' },
    ]);
    expect(await ready()).toEqual([1, 0, 0]);
  });

  test('that is refused names deduplication ids as a cause, if it has any', async () => {
    const shard = machineVersions.shard.map((bounds) => ({ ...bounds, repeatsMax: 1 }));
    const speaker = (await AmqpWorld.start(1, 52, { ...machineVersions, shard })).connect();
    await speaker.send(select, declareQueue('a'));
    for (const id of ['1', '2']) await speaker.publish('', 'a', id, headers({ 'x-deduplication-id': id }));
    expect(await speaker.send(commit)).toMatchObject([
      { replyCode: 406, replyText: expect.stringMatching(/nothing was committed.*x-deduplication-window/) },
    ]);
  });

  test('is one batch in each shard: settlements and publishes together', async () => {
    await other.publish('', 'a', 'in');
    await client.send(get('a', false));
    const { shard } = world.cluster.node(1).cluster.metadata.queue('/', 'a')!;
    const pipe = world.cluster.node(1).cluster.pipe(shard);
    for (let i = 0; i < 300; i++) await client.publish('', 'a', 'x'.repeat(1000));
    await client.send(ack(1));
    client.client.send(1, commit);
    expect(pipe.unappliedBytes).toBeGreaterThan(300_000);
    const before = world.cluster
      .node(1)
      .cluster.status()
      .groups.find(({ group }) => group === shard)!.lastIndex;
    await world.run(60);
    const { lastIndex } = world.cluster
      .node(1)
      .cluster.status()
      .groups.find(({ group }) => group === shard)!;
    expect(lastIndex - before).toBe(1);
    expect((await ready())[0]).toBe(300);
  });

  test('happens as a whole over several shards, or not at all', async () => {
    const third = world.connect(3);
    await other.send(declareQueue('d'));
    await third.send(declareQueue('e'));
    const { metadata } = world.cluster.node(1).cluster;
    expect(new Set(['a', 'd', 'e'].map((name) => metadata.queue('/', name)!.shard)).size).toBe(3);
    const counts = async () => {
      const methods = await third.send(...['a', 'd', 'e'].map((name) => declareQueue(name)));
      return methods.map((method) => (method as { messageCount: number }).messageCount);
    };
    await other.publish('', 'a', 'in');
    await client.send(get('a', false));
    for (const queue of ['d', 'e', 'd', 'a']) await client.publish('', queue, `for ${queue}`);
    // All messages of a transaction have arrived when the client hears of its commit.
    expect(await client.send(ack(1), commit)).toEqual([{ kind: 'tx.commit-ok' }]);
    expect(await counts()).toEqual([1, 2, 1]);
    await other.send(get('d'));
    expect(other.messages()).toMatchObject([{ method: { exchange: '', routingKey: 'd' }, body: 'for d' }]);

    await client.send(get('a', false));
    await client.publish('', 'd', 'for a deleted job');
    await client.send(ack(2));
    await other.send({ kind: 'queue.delete', ticket: 0, queue: 'a', ifUnused: false, ifEmpty: false, nowait: false });
    expect(await client.send(commit)).toEqual([{ kind: 'tx.commit-ok' }]);
    expect((await third.send(declareQueue('d'))).at(-1)).toMatchObject({ messageCount: 2 });
  });

  test('is answered only when a slow shard has its messages, so that the next one cannot overtake them', async () => {
    await other.send(declareQueue('d'));
    await other.publish('', 'a', 'job');
    await client.send(get('a', false), ack(1));
    await client.publish('', 'd', 'first');
    const { shard } = world.cluster.node(1).cluster.metadata.queue('/', 'd')!;
    const { node } = world.cluster.leaderOf(shard)!;
    world.cluster.pause(node);
    const answers = await client.send(commit);
    await world.run(200);
    expect([...answers, ...client.methods()]).toEqual([]);
    world.cluster.resume(node);
    await world.run(1_000);
    expect(client.methods()).toEqual([{ kind: 'tx.commit-ok' }]);
    expect(await client.send(declareQueue('d'))).toMatchObject([{ messageCount: 1 }]);
  });

  test('refuses a missing exchange at once', async () => {
    await client.publish('absent', 'k', 'x');
    expect(client.methods()).toMatchObject([{ kind: 'channel.close', replyCode: 404, classId: 60, methodId: 40 }]);
  });

  test('is dropped with its channel', async () => {
    await client.publish('', 'a', 'x');
    await client.send({ kind: 'channel.close', replyCode: 200, replyText: '', classId: 0, methodId: 0 });
    await client.send({ kind: 'channel.open', reserved1: '' }, select, commit);
    expect((await ready())[0]).toBe(0);
  });
});

const method = (kind: string, fields: object) => ({ kind, ticket: 0, arguments: {}, ...fields }) as Method;
const bind = (queue: string) => method('queue.bind', { queue, exchange: 'x', routingKey: 'key' });
const unbind = (queue: string) => method('queue.unbind', { queue, exchange: 'x', routingKey: 'key' });

describe.each(['direct', 'headers'])('a transaction whose %s exchange changes before the commit', (type) => {
  const declareExchange = method('exchange.declare', { exchange: 'x', type, durable: true });
  const deleteExchange = method('exchange.delete', { exchange: 'x' });
  const deleteA = method('queue.delete', { queue: 'a' });

  test.each([
    ['reaches a queue that was unbound', [unbind('a')], [2, 0, 0]],
    ['reaches the queues of a deleted exchange', [deleteExchange], [2, 0, 0]],
    ['does not reach a further queue that was bound', [bind('b')], [2, 0, 0]],
    ['reaches the old queue, and not the new one', [unbind('a'), bind('b')], [2, 0, 0]],
    ['reaches a queue once that was bound again', [unbind('a'), bind('a')], [2, 0, 0]],
    ['does not reach a new queue with the name of a deleted one', [deleteA, declareQueue('a'), bind('c')], [0, 0, 2]],
  ])('%s', async (_name, changes, expected) => {
    await client.send(declareExchange, bind('a'));
    for (const body of ['1', '2']) await client.publish('x', 'key', body, '0000', true);
    await other.send(...changes);
    expect(await client.send(commit)).toEqual([{ kind: 'tx.commit-ok' }]);
    expect(client.messages()).toEqual([]);
    expect(await ready()).toEqual(expected);
  });

  test('does not give the old route to a message that was published after the change', async () => {
    await client.send(declareExchange, bind('a'));
    await client.publish('x', 'key', 'before');
    await client.send(unbind('a'), bind('b'));
    await client.publish('x', 'key', 'after');
    expect(await client.send(commit)).toEqual([{ kind: 'tx.commit-ok' }]);
    expect(await ready()).toEqual([1, 1, 0]);
  });

  test('routes a message at the commit if it had no queue when it was published', async () => {
    await client.send(declareExchange);
    await client.publish('x', 'key', 'early');
    expect(await client.send(bind('a'), commit)).toMatchObject([{}, { kind: 'tx.commit-ok' }]);
    expect(await ready()).toEqual([1, 0, 0]);
  });

  test('returns a mandatory message whose only queue was deleted', async () => {
    await client.send(declareExchange, bind('a'));
    await client.publish('x', 'key', 'returned', '0000', true);
    await other.send(deleteA);
    await client.send(commit);
    expect(client.messages()).toMatchObject([{ method: { kind: 'basic.return' }, body: 'returned' }]);
  });
});

describe('the routes of a transaction', () => {
  const declare = (type: string, table = {}) =>
    method('exchange.declare', { exchange: 'x', type, durable: true, arguments: table });

  test('store each message once if a hash exchange gets a further queue', async () => {
    await client.send(declare('x-modulus-hash'), bind('a'), bind('b'));
    for (let key = 0; key < 30; key++) await client.publish('x', `key ${key}`, 'body');
    await client.send(bind('c'), commit);
    expect((await ready()).reduce((sum, count) => sum + count)).toBe(30);
  });

  test('return a mandatory delayed message whose queue was unbound', async () => {
    await client.send(declare('x-delayed-message', { 'x-delayed-type': 'direct' }), bind('a'));
    await client.publish('x', 'key', 'returned', headers({ 'x-delay': 500 }), true);
    await client.send(unbind('a'), commit);
    expect(client.bodies()).toEqual(['returned']);
  });

  test('may have at most 16 million copies', async () => {
    const names = Array.from({ length: 1_000 }, (_, i) => `wide ${i}`);
    await client.send(declare('fanout'), ...names.flatMap((name) => [declareQueue(name), bind(name)]));
    await world.run(30_000);
    const { channel } = new BrokerClient(createBroker(world.cluster.node(1), world.cluster), world.cluster);
    const publication = publicationOf('x', '', false);
    const message = { publication, properties: Buffer.alloc(2), body: [], bodyBytes: 0, traits: null };
    const reply = vi.fn();
    channel.commit(new Array(16_001).fill(message), [], reply);
    const detail = expect.stringMatching(/^nothing was committed: .*16000000 copies/);
    expect(reply).toHaveBeenCalledWith({ ok: false, error: expect.objectContaining({ detail }) });
  });

  test('keep one copy of a route that many routing keys share', async () => {
    const names = Array.from({ length: 20 }, (_, i) => `wide ${i}`);
    const bindAll = (queue: string) => method('queue.bind', { queue, exchange: 'amq.topic', routingKey: '#' });
    await client.send(...names.flatMap((name) => [declareQueue(name), bindAll(name)]));
    const routes = new BrokerClient(
      createBroker(world.cluster.node(1), world.cluster),
      world.cluster,
    ).channel.newTransactionRoutes();
    const bytesAfter = (key: string) => {
      const message = { properties: Buffer.alloc(2), body: [], bodyBytes: 0, traits: null };
      const publication = publicationOf('amq.topic', key, false);
      routes.remember({ ...message, publication });
      // The transaction keeps the publication, whose cache would hold another copy.
      expect(publication.route).toBeNull();
      return routes.bytes;
    };
    const first = bytesAfter('one');
    expect([first > 0, bytesAfter('two')]).toEqual([true, first]);
  });
});

describe('a transaction that is larger in the log than for its consumers', () => {
  async function commitAll(count: number, propertiesOf: (i: number) => string): Promise<void> {
    for (let i = 0; i < count; i++) await client.publish('', 'a', 'x', propertiesOf(i));
    expect(await client.send(commit)).toEqual([{ kind: 'tx.commit-ok' }]);
    expect((await ready())[0]).toBe(count);
  }

  test('is committed with many hidden keys', () =>
    commitAll(300, () => headers({ BCC: Array(15).fill('k'.repeat(200)) })));

  test('is committed with the headers that the broker adds', () => {
    const withId = (i: number) =>
      headers({ 'x-deduplication-id': `${1000 + i}`, 'x-group-id': 'g'.repeat(200), more: 'm'.repeat(500) });
    // As many as fit into one entry by the broker's estimate.
    return commitAll(Math.floor((768 * 1024) / (withId(0).length / 2 + 68)), withId);
  });
});

describe('until version 36, a transaction with a message for queues of several shards', () => {
  const binding = (queue: string) => ({ ticket: 0, queue, exchange: 'amq.fanout', routingKey: '', arguments: {} });
  const bind = (queue: string): Method => ({ kind: 'queue.bind', ...binding(queue), nowait: false });
  beforeEach(async () => {
    await start({ shard: machineVersions.shard.slice(0, 35), metadata: machineVersions.metadata.slice(0, 35) });
    await other.send(declareQueue('d', { 'x-max-length': 2, 'x-overflow': 'reject-publish' }));
    for (const queue of ['a', 'd']) await other.send(bind(queue));
  });

  test('is refused by a full queue for which it has a message of its own', async () => {
    for (const body of ['1', '2', '3']) await other.publish('', 'd', body);
    await client.send(get('d', false), ack(1));
    await other.publish('', 'd', '4');
    for (const exchange of ['amq.fanout', '']) await client.publish(exchange, 'd', 'refused');
    expect(await client.send(commit)).toMatchObject([{ kind: 'channel.close', replyCode: 406 }]);
  });

  test('gives a message whose only queue is deleted to the queues that are bound then', async () => {
    await other.send({ kind: 'queue.unbind', ...binding('a') });
    await other.publish('', 'a', 'job');
    await client.send(get('a', false), ack(1));
    for (const body of ['1', '2', '3']) await client.publish('amq.fanout', '', body);
    await client.send(commit);
    await other.send(bind('b'));
    await other.send({ kind: 'queue.delete', ticket: 0, queue: 'd', ifUnused: false, ifEmpty: false, nowait: false });
    await world.run(5_000);
    expect(await ready()).toEqual([0, 1, 0]);
  });

  test('keeps a message for its only queue if that is unbound while it is full', async () => {
    await other.send({ kind: 'queue.unbind', ...binding('a') });
    await other.publish('', 'a', 'job');
    await client.send(get('a', false), ack(1));
    for (const body of ['1', '2', '3']) await client.publish('amq.fanout', '', body);
    await client.send(commit);
    await other.send({ kind: 'queue.unbind', ...binding('d') });
    await other.send(get('d'));
    await world.run(5_000);
    await other.send(consume('d', 'c'));
    expect(other.bodies()).toEqual(['1', '2', '3']);
  });

  test.each(['deleted', 'unbound'])('doubles nothing if a queue that it waits for is %s', async (what) => {
    for (const body of ['1', '2', '3']) await client.publish('amq.fanout', '', body);
    await client.send(commit);
    await world.run(100);
    if (what === 'unbound') await other.send({ kind: 'queue.unbind', ...binding('d') }, get('d'));
    else
      await other.send({ kind: 'queue.delete', ticket: 0, queue: 'd', ifUnused: false, ifEmpty: false, nowait: false });
    await world.run(5_000);
    expect((await ready())[0]).toBe(3);
    if (what === 'unbound') await other.send(consume('d', 'c'));
    expect(other.bodies()).toEqual(what === 'unbound' ? ['1', '2', '3'] : []);
  });
});
