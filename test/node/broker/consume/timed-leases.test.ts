// Messages that clients without a connection receive for a time: who gets them, what that writes, and handles that outlive nodes.

import { beforeEach, describe, expect, it } from 'vitest';
import { machineVersions, since } from '../../../../cluster/machine/versions.ts';
import type { LeasedMessage, ReceiveRequest } from '../../../../node/broker/api.ts';
import { RequestClient } from '../../../../node/broker/client.ts';
import { readHandle, writeHandle } from '../../../../node/broker/consume/handles.ts';
import { BrokerClient, createBroker, textOf } from '../../../support/broker-client.ts';
import { MemoryCluster } from '../../../support/memory-cluster.ts';

const info = {
  principal: { user: 'guest', uid: null, tags: [] },
  vhost: '/',
  protocol: 'test',
  remoteAddress: '127.0.0.1',
  clientProperties: {},
};
const request: ReceiveRequest = {
  queue: 'work',
  count: 3,
  bytesMax: 1_000_000,
  waitMilliseconds: 0,
  leaseMilliseconds: 30_000,
};

let cluster: MemoryCluster;
let clients: RequestClient[];
let amqp: BrokerClient;

async function begin(count: number, prepare: (made: MemoryCluster) => void = () => {}): Promise<void> {
  cluster = new MemoryCluster(count, 17);
  prepare(cluster);
  await cluster.start();
  const brokers = cluster.nodes.map((row) => createBroker(row, cluster));
  clients = brokers.map((broker) => new RequestClient(broker, info));
  amqp = new BrokerClient(brokers[0]!, cluster);
  await amqp.declare('work');
  await amqp.declare('other');
}

/** Lets the cluster work until the promise is settled. */
async function done<T>(promise: Promise<T>, milliseconds = 60_000): Promise<T> {
  let isDone = false;
  promise
    .finally(() => {
      isDone = true;
    })
    .catch(() => {});
  if (!(await cluster.until(() => isDone, milliseconds))) throw new Error('no answer in time');
  return promise;
}

const send = (...bodies: string[]) =>
  done(
    Promise.all(
      bodies.map((body) =>
        clients[0]!.publish({
          exchange: '',
          routingKey: 'work',
          mandatory: true,
          properties: {},
          body: Buffer.from(body),
        }),
      ),
    ),
  );
const take = (further: Partial<ReceiveRequest> = {}, client = clients[0]!) =>
  done(client.receive({ ...request, ...further }));
const bodies = (messages: readonly LeasedMessage[]) => messages.map(({ message }) => textOf(message));
const shardOf = (queue: string) => cluster.node(1).cluster.metadata.queue('/', queue)!.shard;
/** Entries in the log of the queue's shard. */
const entries = () =>
  Math.max(
    ...cluster.nodes
      .filter(({ alive }) => alive)
      .map((row) => row.cluster.status().groups.find(({ group }) => group === shardOf('work'))?.lastIndex ?? 0),
  );
const named = ({ handle }: LeasedMessage, isAnyReceive = false) => ({ queue: 'work', handle, isAnyReceive });

describe('on one node', () => {
  beforeEach(() => begin(1));

  it('receives what is there, in order, and settles it by handle', async () => {
    await send('a', 'b', 'c', 'd');
    const first = await take();
    expect(bodies(first)).toEqual(['a', 'b', 'c']);
    expect(first[0]).toMatchObject({ redelivered: false, failures: 0, receives: 1, place: { ordinal: 0 } });
    expect(bodies(await take())).toEqual(['d']);
    expect(await take()).toEqual([]);
    const [a, b, c] = first as [LeasedMessage, LeasedMessage, LeasedMessage];
    const before = entries();
    const results = [a, b].map((message) => clients[0]!.settleLease(named(message), 'accept'));
    expect(await done(Promise.all([...results, clients[0]!.settleLease(named(c), 'requeue')]))).toEqual([
      'done',
      'done',
      'done',
    ]);
    expect(entries()).toBe(before + 1);
    expect(await done(clients[0]!.settleLease(named(a), 'accept'))).toBe('gone');
    expect(await done(clients[0]!.extendLease(named(c), 1_000))).toBe('lost');
    expect(await take()).toMatchObject([{ receives: 2, failures: 0, redelivered: true }]);
    expect(await done(clients[0]!.settleLease(named(c, true), 'accept'))).toBe('done');
  });

  it('waits for the first message, and asks again without writing anything', async () => {
    expect(await take({ waitMilliseconds: 1_000 })).toEqual([]);
    const before = entries();
    for (let i = 0; i < 5; i++) expect(await take({ waitMilliseconds: 1_000 })).toEqual([]);
    for (let i = 0; i < 5; i++) expect(await take()).toEqual([]);
    expect(entries()).toBe(before);
    const waiting = [1, 2].map(() => clients[0]!.receive({ ...request, waitMilliseconds: 20_000 }));
    await send('a');
    await send('b');
    expect((await done(Promise.all(waiting), 5_000)).map(bodies)).toEqual([['a'], ['b']]);
  });

  it('returns messages when their time is over, unless it was extended', async () => {
    await send('a', 'b');
    const [a, b] = (await take({ leaseMilliseconds: 5_000 })) as [LeasedMessage, LeasedMessage];
    await cluster.clock.run(4_000);
    expect(await done(clients[0]!.extendLease(named(a), 10_000))).toBe('done');
    const again = await take({ waitMilliseconds: 20_000 });
    expect(bodies(again)).toEqual(['b']);
    expect(again).toMatchObject([{ redelivered: true, failures: 1, receives: 2 }]);
    expect(await done(clients[0]!.settleLease(named(b), 'accept'))).toBe('lost');
    expect(await done(clients[0]!.extendLease(named(a), 0))).toBe('done');
    expect(bodies(await take())).toEqual(['a']);
  });

  it('gives no messages to a client that hung up', async () => {
    const hangUp = new AbortController();
    const waiting = clients[0]!.receive({ ...request, waitMilliseconds: 20_000 }, hangUp.signal);
    await cluster.clock.run(100);
    hangUp.abort();
    expect(await waiting).toEqual([]);
    await send('a');
    await cluster.clock.run(100);
    await amqp.consume('work');
    expect(await cluster.until(() => amqp.delivered.length === 1, 1_000)).toBe(true);
    expect(amqp.delivered).toMatchObject([{ body: 'a', redelivered: false }]);
  });

  it('stops at the size that the client wants, and leaves the rest untouched', async () => {
    await send('first', 'second', 'third');
    expect(bodies(await take({ bytesMax: 6 }))).toEqual(['first', 'second']);
    expect(await take()).toMatchObject([{ redelivered: false, receives: 1 }]);
  });

  it('refuses handles that are none, damaged, or of another queue', async () => {
    await send('a');
    const [{ handle }] = (await take()) as [LeasedMessage];
    const damaged = `${handle.startsWith('A') ? 'B' : 'A'}${handle.slice(1)}`;
    for (const text of ['', 'nonsense', damaged, `${handle}A`])
      await expect(done(clients[0]!.settleLease({ queue: 'work', handle: text }, 'accept'))).rejects.toThrow(
        'handle is invalid',
      );
    await expect(done(clients[0]!.settleLease({ queue: 'other', handle }, 'accept'))).rejects.toThrow(
      "does not belong to queue 'other'",
    );
    await expect(done(clients[0]!.settleLease({ queue: 'none', handle }, 'accept'))).rejects.toThrow("no queue 'none'");
    const largest = { queue: 2 ** 32 - 1, index: 2 ** 48 - 1, ordinal: 2 ** 16 - 1, receives: 2 ** 22 };
    expect(readHandle(writeHandle(largest))).toEqual(largest);
  });

  it('tells waiting clients that their queue is deleted, and refuses what cannot be', async () => {
    const waiting = clients[0]!.receive({ ...request, waitMilliseconds: 20_000 });
    await cluster.clock.run(100);
    await done(clients[0]!.ask((channel, reply) => channel.deleteQueue('work', false, false, reply)));
    await expect(done(waiting, 1_000)).rejects.toThrow("no queue 'work'");
    for (const wrong of [{ count: 0 }, { count: 1_001 }, { leaseMilliseconds: 0 }, { leaseMilliseconds: 43_200_001 }])
      await expect(take({ queue: 'other', ...wrong })).rejects.toThrow('PRECONDITION_FAILED');
    const single = { name: 'single', durable: true, exclusive: false, autoDelete: false };
    const declaration = { ...single, arguments: { 'x-single-active-consumer': true } };
    await done(clients[0]!.ask((channel, reply) => channel.declareQueue(declaration, reply)));
    await expect(take({ queue: 'single' })).rejects.toThrow('uses x-single-active-consumer');
  });

  it('an unused receiver leaves its queue', async () => {
    await take({ waitMilliseconds: 10 });
    const consumers = () =>
      clients[0]!.ask<{ consumers: number }>((channel, reply) => channel.checkQueue('work', reply));
    expect(await done(consumers())).toMatchObject({ consumers: 1 });
    await cluster.clock.run(6_000);
    expect(await done(consumers())).toMatchObject({ consumers: 0 });
    await send('a');
    expect(bodies(await take({ waitMilliseconds: 10 }))).toEqual(['a']);
  });
});

it('is refused until every node knows it', async () => {
  const before = since.workFeatures - 1;
  await begin(1, (made) => {
    made.machineVersions = {
      shard: machineVersions.shard.slice(0, before),
      metadata: machineVersions.metadata.slice(0, before),
    };
  });
  await expect(take()).rejects.toThrow('once every node runs this release (not yet upgraded: n1)');
});

it('leases outlive the leader of their shard and the node that received them', async () => {
  await begin(3);
  await send('a', 'b', 'c');
  const leader = cluster.leaderOf(shardOf('work'))!.node;
  const other = clients.findIndex((_, i) => i + 1 !== leader);
  const [a, b, c] = (await take({ leaseMilliseconds: 3_000 }, clients[leader - 1])) as [
    LeasedMessage,
    LeasedMessage,
    LeasedMessage,
  ];
  await cluster.clock.run(2_500);
  cluster.kill(leader);
  // The time of the leases ends while there is no leader.
  const settled = [clients[other]!.extendLease(named(a), 60_000), clients[other]!.settleLease(named(b), 'accept')];
  expect(await done(Promise.all(settled))).toEqual(['done', 'done']);
  const again = await take({ waitMilliseconds: 60_000 }, clients[other]);
  expect(bodies(again)).toEqual(['c']);
  expect(await done(clients[other]!.settleLease(named(c), 'accept'))).toBe('lost');
  expect(await done(clients[other]!.settleLease(named(a), 'accept'))).toBe('done');
});
