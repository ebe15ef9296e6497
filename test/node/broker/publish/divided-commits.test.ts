// Until version 36 is in force, a transaction that one entry cannot hold acknowledges a job only after its results are stored.

import { describe, expect, test } from 'vitest';
import { machineVersions } from '../../../../cluster/machine/versions.ts';
import { AmqpWorld, declareQueue, get } from '../../../support/amqp-world.ts';
import { statusOf } from '../../../support/memory-cluster.ts';
import { consume, publishFrames } from '../../doors/amqp/harness.ts';

const version35 = { shard: machineVersions.shard.slice(0, 35), metadata: machineVersions.metadata.slice(0, 35) };

describe.each([
  ['a body in parts', 1, 1, 2_000_000],
  ['more than an entry holds', 1, 20, 200_000],
  ['jobs of two shards', 2, 1, 10],
])('a transaction with %s', (_, jobs, results, bytes) => {
  /** A worker of node 3 has just sent its commit. */
  async function committing(terms = {}) {
    const world = await AmqpWorld.start(3, 53, version35);
    const inputs = ['a', 'b'].slice(0, jobs);
    const worker = world.connect(3);
    await worker.send(declareQueue('out', terms), { kind: 'tx.select' });
    for (const [i, name] of inputs.entries()) {
      const other = world.connect(1 + i);
      await other.send(declareQueue(name));
      await other.publish('', name, 'job');
      await worker.send(get(name, false));
    }
    await worker.send({ kind: 'basic.ack', deliveryTag: jobs, multiple: true });
    for (let i = 0; i < results; i++) worker.client.bytes(publishFrames(1, '', 'out', Buffer.alloc(bytes)));
    await world.run();
    worker.client.send(1, { kind: 'tx.commit' });
    const row = world.cluster.node(1);
    const count = (name: string) => {
      const { ready, unsettled } = statusOf(row, row.cluster.metadata.queue('/', name)!)!;
      return ready + unsettled;
    };
    return {
      world,
      worker,
      jobsLeft: () => inputs.reduce((sum, name) => sum + count(name), 0),
      stored: () => count('out'),
    };
  }

  test('is answered when all of it is done', async () => {
    const { world, worker, jobsLeft, stored } = await committing();
    await world.run(1_000);
    expect([worker.methods(), jobsLeft(), stored()]).toEqual([[{ kind: 'tx.commit-ok' }], 0, results]);
  });

  test('has stored its results if its node dies once a job is gone', async () => {
    const { world, jobsLeft, stored } = await committing();
    for (let waited = 0; waited < 1_000 && jobsLeft() === jobs; waited++) await world.cluster.clock.run(1);
    world.cluster.kill(3);
    await world.cluster.clock.run(20_000);
    expect([jobsLeft() < jobs, stored()]).toEqual([true, results]);
  });

  test('keeps its jobs if a result is refused', async () => {
    const { world, worker, jobsLeft } = await committing({ 'x-max-length': 0, 'x-overflow': 'reject-publish' });
    await world.run(1_000);
    expect([worker.methods(), jobsLeft()]).toMatchObject([[{ replyCode: 406 }], jobs]);
  });
});

describe('a transaction with a job of an exclusive queue', () => {
  const exclusive = { exclusive: true, durable: false };
  async function prepared(terms = {}, more = {}) {
    const world = await AmqpWorld.start(3, 54, version35);
    const worker = world.connect(1);
    await worker.send(declareQueue('in', {}, exclusive), declareQueue('out', terms, more));
    await worker.publish('', 'in', 'job');
    await worker.send({ kind: 'tx.select' }, consume('in', 'worker'));
    await worker.send({ kind: 'basic.ack', deliveryTag: 1, multiple: false });
    await worker.publish('', 'out', 'result');
    return { world, worker, row: world.cluster.node(1) };
  }

  test('keeps the job if another exclusive queue refuses the result', async () => {
    const { worker, row } = await prepared({ 'x-max-length': 0, 'x-overflow': 'reject-publish' }, exclusive);
    expect(await worker.send({ kind: 'tx.commit' })).toMatchObject([{ replyCode: 406 }]);
    expect(statusOf(row, row.cluster.metadata.queue('/', 'in')!)?.ready).toBe(1);
  });

  test('is answered if that queue is deleted between the steps', async () => {
    const { world, worker, row } = await prepared();
    const { metadata } = row.cluster;
    const pipe = row.cluster.pipe(metadata.queue('/', 'out')!.shard);
    const atomically = pipe.atomically.bind(pipe);
    let answer = () => {};
    pipe.atomically = (source, add, done) =>
      atomically(source, add, (result) => {
        answer = () => done(result);
      });
    await worker.send({ kind: 'tx.commit' });
    row.cluster.changeMetadata({ kind: 'deleteQueue', uid: metadata.queue('/', 'in')!.uid }, () => {});
    await world.run(1_000);
    answer();
    await world.run(1_000);
    expect(worker.methods()).toContainEqual({ kind: 'tx.commit-ok' });
  });
});
