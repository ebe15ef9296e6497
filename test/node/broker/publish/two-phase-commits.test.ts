// A transaction of any size and placement happens completely or not at all, whenever its node or its channel ends.

import { describe, expect, test, vi } from 'vitest';
import { defaultLimits } from '../../../../cluster/index.ts';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import { AmqpWorld, declareQueue, get, headers } from '../../../support/amqp-world.ts';
import { MemoryCluster, statusOf } from '../../../support/memory-cluster.ts';
import { consume, publishFrames } from '../../doors/amqp/harness.ts';

const commit: Method = { kind: 'tx.commit' };
const committed = [{ kind: 'tx.commit-ok' }];
const closed = { 'x-max-length': 0, 'x-overflow': 'reject-publish' };
const stream = { 'x-queue-type': 'stream' };

async function start() {
  const world = await AmqpWorld.start(3, 53);
  const row = world.cluster.node(1);
  const recordOf = (name: string) => row.cluster.metadata.queue('/', name)!;
  const status = (name: string) => statusOf(row, recordOf(name))!;
  return { world, row, recordOf, status };
}

describe.each<[string, { jobs: number; results: number; bytes: number; out?: Record<string, string> }]>([
  ['a body in parts', { jobs: 1, results: 1, bytes: 600_000 }],
  ['more than an entry holds', { jobs: 1, results: 12, bytes: 100_000 }],
  ['jobs of three shards', { jobs: 3, results: 2, bytes: 10 }],
  ['jobs of three shards, and large results for a stream', { jobs: 3, results: 2, bytes: 300_000, out: stream }],
  ['no job, and results for a stream and a queue', { jobs: 0, results: 2, bytes: 300_000, out: stream }],
])('a transaction with %s', (_, { jobs, results, bytes, out = {} }) => {
  /** A worker of node 3 has just sent its commit. The last of its messages goes to the queue `note`. */
  async function committing(note = {}) {
    const { world, recordOf, status } = await start();
    const inputs = ['a', 'b', 'c'].slice(0, jobs);
    const worker = world.connect(3);
    await world.connect(2).send(declareQueue('out', out), declareQueue('note', note));
    await world.run(out === stream ? 3_000 : 0);
    await worker.send({ kind: 'tx.select' });
    for (const [i, name] of inputs.entries()) {
      const other = world.connect(1 + i);
      await other.send(declareQueue(name));
      await other.publish('', name, 'job');
      await worker.send(get(name, false));
    }
    expect(new Set(inputs.map((name) => recordOf(name).shard)).size).toBe(jobs);
    if (jobs > 0) await worker.send({ kind: 'basic.ack', deliveryTag: jobs, multiple: true });
    for (let i = 0; i < results; i++) worker.client.bytes(publishFrames(1, '', 'out', Buffer.alloc(bytes)));
    await worker.publish('', 'note', 'done');
    worker.client.send(1, commit);
    const sum = (names: string[], field: 'ready' | 'unsettled') =>
      names.reduce((n, name) => n + status(name)[field], 0);
    const state = () => [sum(inputs, 'ready'), sum(['out', 'note'], 'ready'), sum(inputs, 'unsettled')];
    return { world, worker, state };
  }
  const [all, nothing] = [`${[0, results + 1, 0]}`, `${[jobs, 0, 0]}`];

  test('is answered when all of it is done', async () => {
    const { world, worker, state } = await committing();
    await world.run(1_000);
    expect([worker.methods(), `${state()}`]).toEqual([committed, all]);
  });

  test('does nothing if a queue is full', async () => {
    const { world, worker, state } = await committing(closed);
    await world.run(1_000);
    const replyText = expect.stringContaining('nothing was committed');
    expect([worker.methods(), `${state()}`]).toMatchObject([[{ replyCode: 406, replyText }], nothing]);
  });

  test('is atomic whenever its node dies', async () => {
    const seen = new Set<string>();
    for (let waited = 0, isAnswered = false; !isAnswered; waited += 2) {
      const { world, worker, state } = await committing();
      await world.run(waited);
      isAnswered = worker.methods().length > 0;
      world.cluster.kill(3);
      await world.cluster.clock.run(20_000);
      seen.add(`${state()}`);
    }
    expect([...seen]).toEqual([nothing, all]);
  });

  test('commits if its connection ends after the request', async () => {
    const { world, worker, state } = await committing();
    worker.client.send(0, { kind: 'connection.close', replyCode: 200, replyText: '', classId: 0, methodId: 0 });
    await world.run(2_000);
    expect(`${state()}`).toBe(all);
  });
});

describe('a transaction', () => {
  test.each(['a', 'b', 'ab'])('commits although the queues of its jobs are deleted: %s', async (deleted) => {
    const { world, status } = await start();
    const [worker, other] = [world.connect(1), world.connect(2)];
    await worker.send(declareQueue('a'), declareQueue('out'));
    await other.send(declareQueue('b'));
    for (const name of ['a', 'b']) await other.publish('', name, 'job');
    await worker.send({ kind: 'tx.select' }, get('a', false), get('b', false));
    await worker.send({ kind: 'basic.ack', deliveryTag: 2, multiple: true });
    await worker.publish('', 'out', 'result');
    for (const queue of deleted)
      await other.send({ kind: 'queue.delete', ticket: 0, queue, ifUnused: false, ifEmpty: false, nowait: false });
    expect(await worker.send(commit)).toEqual(committed);
    await world.run(1_000);
    const left = ['a', 'b', 'out'].filter((name) => !deleted.includes(name)).map(status);
    expect(left.reduce((sum, { ready, unsettled }) => sum + ready + unsettled, 0)).toBe(1);
    expect(status('out').ready).toBe(1);
  });

  test('is not answered, and holds its jobs, while the leader of a participant is paused', async () => {
    const { world, recordOf, status } = await start();
    const [worker, other] = [world.connect(1), world.connect(2)];
    await worker.send(declareQueue('a'));
    await other.send(declareQueue('b'));
    for (const name of ['a', 'b']) await other.publish('', name, 'job');
    await worker.send({ kind: 'tx.select' }, get('a', false), get('b', false));
    await worker.send({ kind: 'basic.ack', deliveryTag: 2, multiple: true });
    world.cluster.pause(world.cluster.leaderOf(recordOf('b').shard)!.cluster.node);
    expect(await worker.send(commit)).toEqual([]);
    expect([status('a').unsettled, status('b').unsettled]).toEqual([1, 1]);
    await world.run(5_000);
    expect([worker.methods(), status('a').unsettled, status('b').unsettled]).toEqual([committed, 0, 0]);
  });

  test('keeps the order for the successor of a single active consumer whose node dies before the decision', async () => {
    const { world, recordOf } = await start();
    const [worker, standby] = [world.connect(3), world.connect(1)];
    const queues = ['a', 'b'];
    for (const [i, name] of queues.entries()) {
      await world.connect(1 + i).send(declareQueue(name, { 'x-single-active-consumer': true }));
      for (const n of [1, 2, 3]) await standby.publish('', name, `${name}${n}`);
    }
    const consumes = queues.map((name) => consume(name, name));
    await worker.send({ kind: 'basic.qos', prefetchSize: 0, prefetchCount: 1, global: false }, ...consumes);
    await standby.send(...consumes);
    await worker.send({ kind: 'tx.select' }, { kind: 'basic.ack', deliveryTag: 2, multiple: true });
    for (const name of queues)
      vi.spyOn(world.cluster.node(3).cluster.pipe(recordOf(name).shard), 'atomically').mockImplementation(() => {});
    expect(await worker.send(commit)).toEqual([]);
    world.cluster.kill(3);
    await world.cluster.clock.run(20_000);
    await world.run();
    const bodies = standby.bodies();
    expect(queues.flatMap((name) => bodies.filter((body) => body[0] === name)).join('')).toBe('a1a2a3b1b2b3');
  });

  test('is aborted if its staged messages fill the disk, which ends the alarm', async () => {
    const mib = 2 ** 20;
    const cluster = new MemoryCluster(3, 53, {
      disk: { freeBytesMin: 16 * mib, reserveBytes: mib, checkMilliseconds: 100 },
      log: { ...defaultLimits.log, fileBytesMax: 2 * mib },
    });
    const world = await AmqpWorld.on(cluster);
    const client = world.connect(1);
    await client.send(declareQueue('q'), { kind: 'tx.select' });
    for (const { disk } of cluster.nodes) {
      disk.put('filler', Buffer.alloc(120 * mib));
      disk.capacity = disk.usedBytes() + 40 * mib;
    }
    await world.run(200);
    for (let i = 0; i < 400; i++) client.client.bytes(publishFrames(1, '', 'q', Buffer.alloc(120_000)));
    client.client.send(1, commit);
    await world.run(10_000);
    const replyText = expect.stringContaining('nothing was committed: a large transaction needs twice its size');
    expect(client.methods()).toContainEqual(expect.objectContaining({ replyText }));
    expect(cluster.nodes.map((row) => row.cluster.alarm)).toEqual([null, null, null]);
  });

  test('acknowledges more messages than one entry may settle', async () => {
    const { world, status } = await start();
    const worker = world.connect(1);
    await worker.send(declareQueue('a'), declareQueue('out'));
    const frames = publishFrames(1, '', 'a', Buffer.from('j'));
    for (let i = 0; i < 70; i++) worker.client.bytes(Buffer.concat(Array(1_000).fill(frames)));
    await world.run(500);
    await worker.send({ kind: 'tx.select' }, consume('a', 'c'));
    await world.run(2_000);
    expect(worker.messages().length).toBe(70_000);
    await worker.publish('', 'out', 'result');
    worker.client.send(1, { kind: 'basic.ack', deliveryTag: 70_000, multiple: true });
    worker.client.send(1, commit);
    await world.run(2_000);
    expect([worker.methods(), status('a').unsettled, status('out').ready]).toEqual([committed, 0, 1]);
  });

  test('acknowledges a job of an exclusive queue only if it commits', async () => {
    for (const [options, answer, left] of [
      [{}, committed, 0],
      [closed, [{ replyCode: 406 }], 1],
    ] as const) {
      const { world, status } = await start();
      const worker = world.connect(1);
      await worker.send(declareQueue('in', {}, { exclusive: true, durable: false }), declareQueue('out', options));
      await worker.publish('', 'in', 'job');
      await worker.send({ kind: 'tx.select' }, get('in', false), {
        kind: 'basic.ack',
        deliveryTag: 1,
        multiple: false,
      });
      await worker.publish('', 'out', 'result');
      worker.client.send(1, commit);
      await world.run(500);
      expect(worker.methods()).toMatchObject(answer);
      expect([status('in').ready + status('in').unsettled, status('out').ready]).toEqual([left, 1 - left]);
    }
  });

  test('keeps the order and the delays of staged messages', async () => {
    const { world } = await start();
    const [client, other] = [world.connect(1), world.connect(2)];
    const exchange = { ticket: 0, exchange: 'later', nowait: false };
    const flags = { passive: false, durable: true, autoDelete: false, internal: false };
    const table = { 'x-delayed-type': 'fanout' };
    await other.send(
      declareQueue('q'),
      { kind: 'exchange.declare', ...exchange, ...flags, type: 'x-delayed-message', arguments: table },
      { kind: 'queue.bind', ...exchange, queue: 'q', routingKey: '', arguments: {} },
    );
    await client.send({ kind: 'tx.select' });
    await client.publish('later', '', 'kept by the exchange', headers({ 'x-delay': 4_000 }));
    await client.publish('', 'q', 'kept by the queue', headers({ 'x-delay': 2_000 }));
    const bodies = ['1', '2'.repeat(300_000), '3'];
    for (const body of bodies) client.client.bytes(publishFrames(1, '', 'q', Buffer.from(body)));
    client.client.send(1, commit);
    await other.send({ ...consume('q', 'c'), noAck: true } as Method);
    const bodiesAfter = async (milliseconds: number) => world.run(milliseconds).then(() => other.bodies());
    expect(await bodiesAfter(1_000)).toEqual(bodies);
    expect([await bodiesAfter(2_000), await bodiesAfter(2_000)]).toEqual([
      ['kept by the queue'],
      ['kept by the exchange'],
    ]);
  });

  test.each([
    ['two queues', {}, {}, false],
    ['a queue and a stream', stream, {}, true],
    ['two queues, with a deduplication id', {}, { 'x-deduplication-id': 'once' }, true],
  ])('stores a staged message in %s', async (_, table, extra, mayBeRejected) => {
    const { world, row, status } = await start();
    const client = world.connect(1);
    await client.send(declareQueue('a'), declareQueue('b', table));
    await world.run(3_000);
    const commands = [1, 2, 3].map((shard) => vi.spyOn(row.cluster.pipe(shard), 'twoPhase'));
    await client.send({ kind: 'tx.select' });
    await client.publish('', 'a', 'x'.repeat(600_000), headers({ CC: ['b'], ...extra }));
    await client.publish('', 'a', 'y'.repeat(600_000));
    client.client.send(1, commit);
    await world.run(2_000);
    expect([client.methods().at(-1), status('a').ready, status('b').ready]).toEqual([...committed, 2, 1]);
    const sent = commands.flatMap(({ mock }) => mock.calls.map(([, command]) => command));
    expect(sent).toContainEqual(expect.objectContaining({ following: 1, mayBeRejected }));
  });

  test('does not overtake a large message that its channel has published before', async () => {
    const { world } = await start();
    const [client, other] = [world.connect(1), world.connect(2)];
    await client.send(declareQueue('near'));
    await other.send(declareQueue('far'), { ...consume('far', 'c'), noAck: true } as Method);
    client.client.bytes(publishFrames(1, '', 'far', Buffer.alloc(4_000_000, '1')));
    client.client.send(1, { kind: 'tx.select' });
    for (const queue of ['near', 'far']) client.client.bytes(publishFrames(1, '', queue, Buffer.from('2')));
    client.client.send(1, commit);
    await world.run(2_000);
    expect([other.bodies().map((body) => body[0]), client.methods().at(-1)]).toEqual([['1', '2'], ...committed]);
  });

  test('is rejected if a message is too large for its stream', async () => {
    const { world, status } = await start();
    const client = world.connect(1);
    await client.send(declareQueue('q'), declareQueue('s', stream));
    await world.run(3_000);
    await client.send({ kind: 'tx.select' });
    await client.publish('', 'q', 'note');
    client.client.bytes(publishFrames(1, '', 's', Buffer.alloc(17 * 2 ** 20)));
    const replyText = expect.stringContaining('nothing was committed: a stream accepts');
    expect(await client.send(commit)).toMatchObject([{ replyText }]);
    expect(status('q').ready).toBe(0);
  });
});
