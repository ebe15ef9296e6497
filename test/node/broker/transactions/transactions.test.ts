// Kafka's transactions beside the rest of the broker: other readers, rights, a full disk, a lost slot.

import { expect, test, vi } from 'vitest';
import type { StreamStart, StreamStatus } from '../../../../cluster/index.ts';
import { Store } from '../../../../cluster/log/store.ts';
import type { ReadRecords } from '../../../../node/broker/api.ts';
import { ownTransactions } from '../../../../node/broker/transactions/unfinished.ts';
import {
  describeProducers,
  describeTransactions,
  listTransactions,
} from '../../../../node/doors/kafka/schemas/transactions.ts';
import { bodyOf } from '../../../../node/message/stored.ts';
import { kafkaIn } from '../../../support/kafka-doors.ts';
import { RedisWorld } from '../../../support/redis-world.ts';

async function begin() {
  const world = await RedisWorld.start();
  const kafka = await kafkaIn(world);
  await kafka.makeTopic('t');
  const producer = kafka.producer('id', 2);
  expect(await producer.init(20_000)).toBe(0);
  const other = world.other(2);
  const read = async (from: StreamStart = 'first') => {
    await world.run();
    const request = { queue: 't-0', from, count: 100, bytesMax: 1e6, propertiesBytesMax: 1e4, waitMilliseconds: 0 };
    const { records, next } = await other.ask<ReadRecords>((reply) => other.connection.readRecords(request, reply));
    return [...records.map(({ offset, message }) => `${bodyOf(message)}@${offset}`), next];
  };
  return { world, kafka, producer, other, read };
}

test('a reader by HTTP gets committed records only, wherever it begins', async () => {
  const { producer, other, read } = await begin();
  for (const [value, commits] of [
    ['no', false],
    ['yes', true],
    ['no', false],
  ] as const) {
    await producer.send('t', 0, value);
    await producer.end(commits);
  }
  await producer.send('t', 0, 'open');
  for (const from of ['first', 'last', 1, { time: 1 }] as const) expect(await read(from)).toEqual(['yes@2', 6]);
  other.publish('t-0', 'plain');
  expect([await read('next'), await read(7), await read('last')]).toEqual([[6], [7], ['yes@2', 6]]);
  await producer.end(true);
  expect([await read(3), await read('last')]).toEqual([
    ['open@6', 'plain@7', 9],
    ['plain@7', 9],
  ]);
});

test('a consumer waits behind an open transaction, and its stored place passes the markers', async () => {
  const { world, producer, other } = await begin();
  const request = {
    queue: 't-0',
    tag: 'r',
    prefetch: 1,
    noAck: false,
    exclusive: false,
    arguments: { 'x-stream-offset': 'first', 'x-stream-automatic-offset-tracking': true },
  };
  await other.ask((reply) => other.channel.consume(request, reply));
  await producer.send('t', 0, 'no');
  await producer.end(false);
  await producer.send('t', 0, 'yes');
  await world.run(1_000);
  expect(other.bodies).toEqual([]);
  await producer.end(true);
  await world.run();
  expect(other.bodies).toEqual(['yes']);
  other.acceptAll();
  await world.run(3_000);
  const { cluster } = world.cluster.node(1);
  const { shard, uid } = cluster.metadata.queue('/', 't-0')!;
  const status = await new Promise<StreamStatus | undefined>((done) => cluster.streamStatus(shard, uid, done));
  expect(status).toMatchObject({ next: 4, places: { r: 4 } });
});

test("transactions and Redis's readers refuse each other, and a blocked reader hears of it", async () => {
  const { world, producer } = await begin();
  const redis = world.connect();
  await redis.ask('XGROUP CREATE t-0 g 0');
  expect([await producer.send('t', 0, 'a'), await producer.end(false)]).toEqual([44, 0]);
  expect(await redis.all('XLEN t-0', 'XGROUP DESTROY t-0 g')).toEqual([0, 1]);
  redis.send('XREAD BLOCK 0 STREAMS t-0 $');
  await world.run();
  expect([await producer.send('t', 0, 'a'), await producer.end(false)]).toEqual([0, 0]);
  await world.run();
  const refusal = expect.stringMatching(/WRONGTYPE.*Kafka transactions/);
  expect([redis.replies.shift(), await redis.ask('XRANGE t-0 - +')]).toEqual([refusal, refusal]);
});

test('a transaction commits while the disks are full', async () => {
  const { world, producer, read } = await begin();
  await producer.send('t', 0, 'a');
  for (const { disk } of world.cluster.nodes) {
    disk.put('filler', Buffer.alloc(40e6));
    disk.capacity = disk.usedBytes() + 400_000;
  }
  await world.until(() => world.cluster.nodes.every(({ cluster }) => cluster.status().disk.room === 'full'));
  expect(await producer.end(true)).toBe(0);
  expect(await read()).toEqual(['a@0', 2]);
});

test.each(['has lost it', 'is deleted'])('a partition aborts a transaction whose slot %s', async (fate) => {
  const { world, producer, other, read } = await begin();
  await producer.send('t', 0, 'orphan');
  other.publish('t-0', 'plain');
  const { group, stream } = world.brokers[1]!.consumerGroups.knownSlotOf('/', 'id')!;
  await world.run();
  if (fate === 'is deleted')
    world.cluster.node(1).cluster.changeMetadata({ kind: 'deleteQueue', uid: stream }, () => {});
  else for (const { cluster } of world.cluster.nodes) cluster.producerTables(group, stream)!.slot!.close();
  await world.run(15_000);
  expect(await read()).toEqual([0]);
  await world.run(20_000);
  expect(await read()).toEqual(['plain@1', 3]);
});

test.each([1, 2] as const)(
  'each step of version %i takes the rights on its id, its topic and its group',
  async (version) => {
    const { world, kafka, producer, read } = await begin();
    await world.change({ kind: 'setUser', name: 'ann', tags: [] });
    await world.change({
      kind: 'setPermission',
      user: 'ann',
      vhost: '/',
      configure: '',
      write: '^own$',
      read: '^own$',
    });
    await producer.send('t', 0, 'a');
    const { producerId, producerEpoch } = producer;
    const thief = Object.assign(kafka.producer('id', version, 'ann'), { producerId, producerEpoch });
    const steps = [
      () => thief.init(),
      () => thief.add('t', 0),
      () => thief.produce('t', 0, ['x']),
      () => thief.sendOffset('own', 't', 1),
      () => thief.end(false),
    ];
    for (const step of steps) expect(await step()).toBe(53);
    const speaker = thief.at(await thief.coordinator());
    expect((await speaker.ask(describeTransactions, 0, { transactionalIds: ['id'] }))!.transactionStates).toMatchObject(
      [{ errorCode: 53 }],
    );
    expect(
      (await speaker.ask(listTransactions, 1, { stateFilters: [], producerIdFilters: [], durationFilter: -1 }))!
        .transactionStates,
    ).toEqual([]);
    expect(
      (await speaker.ask(describeProducers, 0, { topics: [{ name: 't', partitionIndexes: [0] }] }))!.topics[0]!
        .partitions,
    ).toMatchObject([{ errorCode: 29 }]);
    const own = kafka.producer('own', version, 'ann');
    expect([
      await own.init(),
      await own.send('t', 0, 'x'),
      await own.sendOffset('g', 't', 1),
      await own.sendOffset('own', 't', 1),
    ]).toEqual([0, 29, 30, 29]);
    expect([await Object.assign(own, { producerId, producerEpoch }).end(false), await producer.end(true)]).toEqual([
      49, 0,
    ]);
    expect(await read()).toEqual(['a@0', 2]);
  },
);

test('a transaction counts as open since its beginning, not since its last partition', async () => {
  const { world, producer } = await begin();
  await producer.send('t', 0, 'a');
  await world.run(5_000);
  await producer.sendOffset('g', 't', 1);
  const [open] = world.cluster.nodes.flatMap(({ cluster }) => ownTransactions(cluster));
  expect(open!.since).toBe(open!.transaction.beganAt);
});

test("a read in flight gets no record of its stream's first transaction", async () => {
  const { world, producer, other } = await begin();
  other.publish('t-0', 'plain');
  await world.run();
  const { cluster } = world.cluster.node(1);
  const { shard, uid } = cluster.metadata.queue('/', 't-0')!;
  const { read } = Store.prototype;
  let resume = () => {};
  const slow = vi.spyOn(Store.prototype, 'read').mockImplementation(function (this: Store, ...asked) {
    resume = () => read.apply(this, asked);
  });
  const answer = new Promise((done) => cluster.readStream(shard, uid, 0, 1e6, () => true, done));
  slow.mockRestore();
  await producer.send('t', 0, 'open');
  resume();
  await world.run();
  expect(await answer).toMatchObject({ records: [{ offset: 0 }], next: 1 });
});

test.each([1, 2] as const)(
  'a node that does not know the slots yet lets a producer of version %i retry',
  async (version) => {
    const kafka = await kafkaIn(await RedisWorld.start({ nodes: 1 }));
    await kafka.makeTopic('t');
    const producer = Object.assign(kafka.producer('id', version), { producerId: 1n, producerEpoch: 0 });
    expect(await producer.produce('t', 0, ['a'])).toBe(19);
  },
);

test('a consumer with an instance id commits to a group that it has not joined', async () => {
  const { producer } = await begin();
  const assigned = { generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: 'pod-1' };
  expect(await producer.sendOffset('g', 't', 1, assigned)).toBe(0);
});
