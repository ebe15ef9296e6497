// Scenarios of events for sessions: results that their own replica skipped or a dead node should have sent (A1), the order of deliveries and replies
// during slow reads (B7), and leased messages that no client has seen (B10).

import { describe, expect, test } from 'vitest';
import { defaultLimits } from '../../cluster/index.ts';
import { replicasOf } from '../../cluster/machine/groups.ts';
import type { Got, Outcome } from '../../node/broker/api.ts';
import type { Broker } from '../../node/broker/broker.ts';
import { BrokerClient, createBroker, textOf } from '../support/broker-client.ts';
import { followersOf, groupOf } from '../support/machines.ts';
import { MemoryCluster, type MemoryNode, statusOf } from '../support/memory-cluster.ts';

const smallLog = {
  ...defaultLimits.log,
  fileBytesMax: 4096,
  cacheBytesMax: 2048,
  keptBytesMax: 0,
  pressureBytes: 16_384,
};

async function started(count: number, seed: number, limits = {}, consumerWindow = 1000) {
  const cluster = new MemoryCluster(count, seed, { shards: 1, ...limits });
  await cluster.start();
  await cluster.clock.run(500);
  const clients = cluster.nodes.map((row) => new BrokerClient(createBroker(row, cluster, consumerWindow), cluster));
  return { cluster, client: (node: number) => clients[node - 1]! };
}

/** Stores the result of one operation when it comes. */
function keep<T>(start: (reply: (outcome: Outcome<T>) => void) => void): { value: Outcome<T> | undefined } {
  const kept: { value: Outcome<T> | undefined } = { value: undefined };
  start((outcome) => {
    kept.value = outcome;
  });
  return kept;
}

/** This node can send, but receives nothing. */
function deafen(cluster: MemoryCluster, node: number): void {
  for (const other of cluster.nodes) if (other.node !== node) cluster.network.cut(`n${other.node}`, `n${node}`, 'drop');
}

const bodyOf = (got: { value: Outcome<Got | null> | undefined }): string | null =>
  got.value?.ok && got.value.value !== null ? textOf(got.value.value.message) : null;

/** Queues prepared for an answer of every kind. */
async function furnish(cluster: MemoryCluster, through: BrokerClient, listener: BrokerClient) {
  for (const name of ['q', 'purged', 'full', 'sealed', 'gone']) await through.declare(name);
  const bodies: Record<string, string[]> = { q: ['first', 'second'], purged: ['a', 'b', 'c'], full: ['x'] };
  for (const [name, texts] of Object.entries(bodies)) for (const text of texts) through.publish(name, text);
  expect(await cluster.until(() => through.confirmed.length === 6, 2_000)).toBe(true);
  return listener.consume('gone');
}

/** One operation of every kind whose answer is more than "ok", from a client that receives nothing for now. */
function askAll({ channel }: BrokerClient) {
  return {
    got: keep<Got | null>((reply) => channel.get('q', false, reply)),
    none: keep<Got | null>((reply) => channel.get('sealed', false, reply)),
    purged: keep<{ readonly messages: number }>((reply) => channel.purgeQueue('purged', reply)),
    kept: keep<{ readonly messages: number }>((reply) => channel.deleteQueue('full', false, true, reply)),
  };
}

function expectAnswers(asked: ReturnType<typeof askAll>): void {
  expect(bodyOf(asked.got)).toBe('first');
  expect(asked.none.value).toEqual({ ok: true, value: null });
  expect(asked.purged.value).toEqual({ ok: true, value: { messages: 3 } });
  expect(asked.kept.value).toMatchObject({ ok: false, error: { code: 'precondition-failed' } });
}

describe('A1: results', () => {
  test('that its own replica skipped by a snapshot reach a session: gets, counts, refusals, returns, cancels', async () => {
    const { cluster, client } = await started(3, 220, {
      snapshotEveryEntries: 40,
      inflightMessagesMax: 8,
      log: smallLog,
    });
    const [awayRow, otherRow] = followersOf(cluster, 1) as [MemoryNode, MemoryNode];
    const [away, other] = [client(awayRow.node), client(otherRow.node)];
    const consumer = await furnish(cluster, other, away);
    const heard = groupOf(awayRow, 1).applied;
    deafen(cluster, awayRow.node);
    // The leader sends this much without an answer; the replica gets the rest by a snapshot.
    for (let i = 0; i < 20; i++) {
      other.publish('full', `${i}`);
      await cluster.clock.run(4);
    }
    const asked = askAll(away);
    await cluster.clock.run(10);
    // Both queues are sealed, and deleted for the other nodes.
    for (const name of ['sealed', 'gone']) void keep((reply) => other.channel.deleteQueue(name, false, false, reply));
    await cluster.clock.run(10);
    away.publish('q', 'third');
    away.publish('sealed', 'nobody takes it', true);
    await cluster.clock.run(10);
    const answered = groupOf(otherRow, 1).applied;
    for (let i = 0; i < 150; i++) {
      other.publish('full', `${i}`);
      await cluster.clock.run(4);
    }
    expect(groupOf(awayRow, 1).applied).toBe(heard);
    expect(asked.got.value).toBeUndefined();
    cluster.network.heal();
    expect(await cluster.until(() => bodyOf(asked.got) !== null && away.confirmed.length === 2, 5_000)).toBe(true);
    expect(groupOf(awayRow, 1).snapshotIndex).toBeGreaterThanOrEqual(answered);
    expectAnswers(asked);
    expect(away.returned).toEqual(['nobody takes it']);
    expect(await cluster.until(() => away.cancelled.length > 0, 1_000)).toBe(true);
    expect([away.cancelled, away.nacked, away.shutdowns]).toEqual([[consumer], [], 0]);
    // The consumer that got the message holds it, and no other.
    expect(statusOf(otherRow, { shard: 1, uid: cluster.node(1).cluster.metadata.queue('/', 'q')!.uid })).toMatchObject({
      ready: 2,
      unsettled: 1,
    });
  });

  test('that a node should have sent before it died reach a session through another node', async () => {
    const { cluster, client } = await started(5, 221, { replication: 3 });
    const replicas = replicasOf(1, [1, 2, 3, 4, 5], 3);
    const leader = cluster.leaderOf(1)!;
    const awayRow = cluster.nodes.find(({ node }) => !replicas.includes(node) && node !== cluster.leaderOf(0)!.node)!;
    const otherRow = cluster.nodes.find((row) => replicas.includes(row.node) && row !== leader)!;
    const [away, other] = [client(awayRow.node), client(otherRow.node)];
    const consumer = await furnish(cluster, other, away);
    deafen(cluster, awayRow.node);
    const asked = askAll(away);
    await cluster.clock.run(10);
    for (const name of ['sealed', 'gone']) void keep((reply) => other.channel.deleteQueue(name, false, false, reply));
    await cluster.clock.run(10);
    away.publish('sealed', 'nobody takes it', true);
    await cluster.clock.run(10);
    expect([asked.got.value, away.confirmed]).toEqual([undefined, []]);
    const uid = cluster.node(1).cluster.metadata.queue('/', 'q')!.uid;
    expect(statusOf(otherRow, { shard: 1, uid })).toMatchObject({ ready: 1, unsettled: 1 });
    cluster.crash(leader.node);
    cluster.network.heal();
    expect(await cluster.until(() => bodyOf(asked.got) !== null && away.confirmed.length === 1, 5_000)).toBe(true);
    expectAnswers(asked);
    expect(away.returned).toEqual(['nobody takes it']);
    expect(await cluster.until(() => away.cancelled.length > 0, 1_000)).toBe(true);
    expect([away.cancelled, away.nacked, away.shutdowns]).toEqual([[consumer], [], 0]);
    expect(statusOf(otherRow, { shard: 1, uid })).toMatchObject({ ready: 1, unsettled: 1 });
  });
});

/** Reads of messages that are not in memory take a while, each a different one. */
function slowReads(cluster: MemoryCluster, { cluster: node }: MemoryNode, millisecondsMax: number): void {
  const { readMessages } = node;
  node.payload = () => null;
  node.readMessages = (shard, entry, ordinals, isWanted, done) =>
    readMessages.call(node, shard, entry, ordinals, isWanted, (views) => {
      cluster.clock.after(cluster.random.integer(millisecondsMax), () => done(views));
    });
}

describe('B7: slow reads', () => {
  test('keep the order of deliveries to a consumer, and of a later cancel', async () => {
    const { cluster, client } = await started(3, 222);
    const row = cluster.node(2);
    slowReads(cluster, row, 20);
    const [publisher, reader] = [client(1), client(2)];
    await publisher.declare('q');
    for (let i = 0; i < 60; i++) {
      publisher.publish('q', `${i}`);
      if (i % 3 === 0) await cluster.clock.run(2);
    }
    expect(await cluster.until(() => publisher.confirmed.length === 60, 2_000)).toBe(true);
    const consumer = await reader.consume('q');
    expect(await cluster.until(() => reader.delivered.length >= 30, 5_000)).toBe(true);
    const cancelled = keep<void>((reply) => reader.channel.cancel(consumer, reply));
    expect(await cluster.until(() => cancelled.value !== undefined, 2_000)).toBe(true);
    const count = reader.delivered.length;
    expect(count).toBeLessThan(60);
    // Pending reads end, and have no effect.
    await cluster.clock.run(500);
    expect(reader.bodies).toEqual(Array.from({ length: count }, (_, i) => `${i}`));
    // Messages that were never shown returned as if they had never left.
    await publisher.consume('q');
    expect(await cluster.until(() => publisher.delivered.length === 60 - count, 5_000)).toBe(true);
    expect(publisher.bodies).toEqual(Array.from({ length: 60 - count }, (_, i) => `${count + i}`));
    expect(publisher.delivered.some(({ redelivered, deliveryCount }) => redelivered || deliveryCount > 0)).toBe(false);
  });

  test('drop leases that have ended meanwhile: no message of a deleted queue, and none twice', async () => {
    const { cluster, client } = await started(3, 223);
    slowReads(cluster, cluster.node(2), 30);
    const [publisher, reader] = [client(1), client(2)];
    await publisher.declare('q');
    await publisher.declare('other');
    for (let i = 0; i < 20; i++) publisher.publish('q', `${i}`);
    for (let i = 0; i < 20; i++) publisher.publish('other', `other ${i}`);
    expect(await cluster.until(() => publisher.confirmed.length === 40, 2_000)).toBe(true);
    const consumer = await reader.consume('q');
    await reader.consume('other');
    await cluster.clock.run(1);
    void keep((reply) => publisher.channel.deleteQueue('q', false, false, reply));
    expect(await cluster.until(() => reader.cancelled.includes(consumer), 2_000)).toBe(true);
    const heard = reader.delivered.length;
    expect(await cluster.until(() => reader.delivered.length >= 20, 5_000)).toBe(true);
    await cluster.clock.run(200);
    expect(reader.bodies.slice(heard).filter((body) => !body.startsWith('other'))).toEqual([]);
    const others = reader.bodies.filter((body) => body.startsWith('other'));
    expect(others).toEqual(Array.from({ length: 20 }, (_, i) => `other ${i}`));
  });

  test('delay no other channel', async () => {
    const { cluster, client } = await started(3, 224);
    const row = cluster.node(2);
    const [publisher, slow] = [client(1), client(2)];
    await publisher.declare('q');
    await publisher.declare('quick');
    for (let i = 0; i < 10; i++) publisher.publish('q', `${i}`);
    expect(await cluster.until(() => publisher.confirmed.length === 10, 2_000)).toBe(true);
    const { readMessages, payload } = row.cluster;
    row.cluster.payload = () => null;
    row.cluster.readMessages = () => {};
    await slow.consume('q');
    await cluster.clock.run(100);
    expect(slow.delivered).toEqual([]);
    row.cluster.payload = payload;
    row.cluster.readMessages = readMessages;
    const quick = new BrokerClient(slow.connection.broker as Broker, cluster);
    await quick.consume('quick');
    publisher.publish('quick', 'now');
    expect(await cluster.until(() => quick.bodies.includes('now'), 10)).toBe(true);
  });
});

describe('B10: a leased message that was never shown', () => {
  test('counts as no delivery, whoever had it: a consumer without room, a cancelled one, a closed channel', async () => {
    const { cluster, client } = await started(3, 225, {}, 20);
    const [publisher, hoarder, last] = [client(1), client(2), client(3)];
    await publisher.declare('q');
    for (let i = 0; i < 30; i++) publisher.publish('q', `${i}`);
    expect(await cluster.until(() => publisher.confirmed.length === 30, 2_000)).toBe(true);
    hoarder.canDeliver = false;
    const queue = cluster.node(1).cluster.metadata.queue('/', 'q')!;
    const out = () => statusOf(cluster.node(1), queue)!.unsettled;
    const first = await hoarder.consume('q');
    // The consumer gets no more than its window, however many messages there are.
    expect(await cluster.until(() => out() === 20, 1_000)).toBe(true);
    await cluster.clock.run(500);
    expect(out()).toBe(20);
    await hoarder.ask<void>((reply) => hoarder.channel.cancel(first, reply));
    hoarder.canDeliver = true;
    hoarder.channel.deliveriesResumed();
    expect(await cluster.until(() => out() === 0, 1_000)).toBe(true);
    hoarder.canDeliver = false;
    await hoarder.consume('q', { prefetch: 5 });
    expect(await cluster.until(() => out() === 5, 1_000)).toBe(true);
    hoarder.close();
    expect(await cluster.until(() => out() === 0, 1_000)).toBe(true);
    await last.consume('q', { noAck: true });
    expect(await cluster.until(() => last.delivered.length === 30, 5_000)).toBe(true);
    expect(last.bodies).toEqual(Array.from({ length: 30 }, (_, i) => `${i}`));
    expect(last.delivered.some(({ redelivered, deliveryCount }) => redelivered || deliveryCount > 0)).toBe(false);
  });
});

describe('A12: a consumer that reads nothing', () => {
  for (const noAck of [true, false])
    test(`${noAck ? 'without' : 'with'} acknowledgements holds a window of messages, and others get the rest`, async () => {
      const { cluster, client } = await started(3, 226, {}, 20);
      const [publisher, stuck, other] = [client(1), client(2), client(3)];
      await publisher.declare('q');
      stuck.canDeliver = false;
      await stuck.consume('q', { noAck });
      for (let i = 0; i < 200; i++) publisher.publish('q', `${i}`);
      expect(await cluster.until(() => publisher.confirmed.length === 200, 2_000)).toBe(true);
      await cluster.clock.run(200);
      const queue = cluster.node(1).cluster.metadata.queue('/', 'q')!;
      expect(statusOf(cluster.node(1), queue)).toMatchObject({ ready: 180, unsettled: 20 });
      await other.consume('q', { noAck: true });
      expect(await cluster.until(() => other.delivered.length === 180, 2_000)).toBe(true);
      await cluster.clock.run(50);
      // A delivery without acknowledgement is settled when the socket has taken it, and not before.
      expect(statusOf(cluster.node(1), queue)).toMatchObject({ unsettled: 20 });
      stuck.canDeliver = true;
      stuck.channel.deliveriesResumed();
      const left = noAck ? 0 : 20;
      expect(await cluster.until(() => statusOf(cluster.node(1), queue)!.unsettled === left, 1_000)).toBe(true);
      expect([...stuck.bodies, ...other.bodies]).toEqual(Array.from({ length: 200 }, (_, i) => `${i}`));
    });
});
