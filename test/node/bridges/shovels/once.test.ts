// Each message arrives once and in order, whatever its source and its size, and whenever a node dies.

import { describe, expect, it, vi } from 'vitest';
import { PlaceFlag } from '../../../../cluster/index.ts';
import { Cursor } from '../../../../node/bridges/shovels/cursor.ts';
import { consumerOf } from '../../../../node/bridges/shovels/definition.ts';
import { numbers } from '../../../support/push-world.ts';
import { fromFirst, type ShovelWorld, startShovels, stream } from '../../../support/shovel-world.ts';

const small = { nodes: 3, windowBytes: 4_096 };
const killRunner = ({ memory, queue }: ShovelWorld) => memory.kill(memory.leaderOf(queue('q')!.shard)!.node);

describe.each([
  ['a queue', { 'x-queue-type': 'quorum', 'x-delivery-limit': 0 }, {}],
  ['a stream', stream, fromFirst],
])('a shovel from %s', (_, source, fields) => {
  it.each(['near', 'far'])('passes small and large bodies to the %s queue', async (target) => {
    const world = await startShovels(source);
    const bodies = [...numbers(2_500), 'a'.repeat(600_000), 'b'.repeat(300_000), '', ...numbers(5)];
    await world.publish(bodies);
    await world.shovel({ ...fields, 'dest-queue': target });
    expect((await world.bodies(target)).join() === bodies.join()).toBe(true);
    expect(world.status()).toMatchObject({ state: 'running', delivered: bodies.length, inFlight: 0, skipped: 0 });
  });

  it.each([0, 1, 2, 3, 5])(
    'gives two queues each message once when its node dies (%i ms into the work)',
    async (delay) => {
      const world = await startShovels(source, {}, small);
      for (const name of ['near', 'far']) await world.bind('amq.fanout', name);
      await world.publish(numbers(2_000));
      await world.shovel({ ...fields, 'dest-exchange': 'amq.fanout', 'src-prefetch-count': 100 });
      await world.until(() => world.state('far').ready > 0);
      await world.run(delay);
      expect(world.state('far').ready).toBeLessThan(2_000);
      killRunner(world);
      await world.until(() => world.state('far').ready >= 2_000);
      for (const name of ['near', 'far']) expect(await world.bodies(name)).toEqual(numbers(2_000));
    },
  );

  it.each([1_500, 'queue-length'] as const)('deletes itself after %s, through a pause and a death', async (limit) => {
    const world = await startShovels(source, {}, small);
    await world.publish(numbers(1_500));
    await world.shovel({ ...fields, 'src-delete-after': limit, 'src-prefetch-count': 2 });
    await world.until(() => world.state('far').ready > 0);
    await world.store({ ...world.stored()!, paused: true });
    await world.publish(numbers(100, 1_500));
    await world.run(500);
    const { ready } = world.state('far');
    await world.store({ ...world.stored()!, paused: false });
    await world.until(() => world.state('far').ready > ready);
    expect(world.state('far').ready).toBeLessThan(1_500);
    killRunner(world);
    await world.until(() => world.parameter() === undefined);
    expect(await world.bodies('far')).toEqual(numbers(1_500));
    if (source !== stream) expect(await world.bodies('q')).toEqual(numbers(100, 1_500));
  });

  it('declares its queue in another virtual host, and fills it', async () => {
    const world = await startShovels(source);
    await world.change({ kind: 'setVhost', name: 'a/b' });
    await world.publish(numbers(3));
    await world.shovel({ ...fields, 'dest-uri': 'amqp:///a%2Fb', 'dest-queue-args': { 'x-max-length': 7 } });
    await world.run(300);
    expect(world.status()).toMatchObject({
      state: 'blocked',
      reason: "user 'ann' does not have permission to use vhost 'a/b'",
    });
    await world.permit({ vhost: 'a/b' });
    expect(await world.bodies('far', 'a/b')).toEqual(numbers(3));
    expect(world.queue('far', 'a/b')).toMatchObject({ durable: true, arguments: { 'x-max-length': 7 } });
  });
});

it('takes messages through a stream and a queue that is not durable', async () => {
  const world = await startShovels({}, {}, { nodes: 3 });
  await world.client().declare('memory', { durable: false });
  await world.publish(numbers(50));
  await world.shovel({ 'dest-queue': 'log', 'dest-queue-args': stream });
  await world.shovel({ 'src-queue': 'log', 'src-predeclared': true, ...fromFirst, 'dest-queue': 'memory' }, 'second');
  await world.shovel({ 'src-queue': 'memory' }, 'third');
  expect(await world.bodies('far')).toEqual(numbers(50));
});

it('begins at the end of a stream, and goes on at its place when it is defined again', async () => {
  const world = await startShovels(stream);
  await world.publish(['old']);
  await world.shovel();
  await world.until(() => world.status()?.state === 'running');
  await world.publish(['a']);
  await world.remove();
  await world.run(300);
  await world.publish(['b']);
  await world.shovel(fromFirst);
  expect(await world.bodies('far')).toEqual(['a', 'b']);
});

it('passes on the messages of ordered groups', async () => {
  const grouped = { 'x-message-groups': true };
  const world = await startShovels(grouped, grouped);
  await world.publish(numbers(20), { headers: { 'x-group-id': 'g' } });
  await world.shovel();
  await world.until(() => world.depth === 0);
  await world.run(200);
  const first = world.client();
  expect(await first.get('far', false)).not.toBeNull();
  expect(await world.client().get('far')).toBeNull();
  first.close();
  expect(await world.bodies('far')).toEqual(numbers(20));
});

it('ends at once for the length of an empty queue, and leaves a queue that deletes itself', async () => {
  const world = await startShovels();
  await world.client().declare('brief', { autoDelete: true });
  await world.shovel({ 'src-queue': 'brief', 'src-delete-after': 'queue-length' });
  await world.until(() => world.parameter() === undefined, 500);
  await world.run(1_000);
  expect(world.queue('brief')).toBeDefined();
});

it("counts for the queue's length what a dead runner holds", async () => {
  const world = await startShovels({}, {}, { nodes: 3 });
  await world.publish(numbers(200));
  const { shard, uid } = world.queue('q')!;
  const leader = world.memory.leaderOf(shard)!;
  await world.shovel({ 'src-delete-after': 'queue-length' });
  let consumers = 0;
  await world.until(() => {
    leader.cluster.queueStatus(shard, uid, (status) => (consumers = status!.consumers));
    return consumers > 0;
  });
  world.memory.kill(leader.node);
  await world.until(() => world.parameter() === undefined);
  expect(await world.bodies('far')).toEqual(numbers(200));
});

it('knows where it began when its offset was deleted', async () => {
  const world = await startShovels(stream);
  await world.shovel();
  await world.until(() => world.status()?.state === 'running');
  await world.shovel({ paused: true });
  await world.run(300);
  await world.publish(numbers(3));
  const { shard, uid } = world.queue('q')!;
  const reader = Buffer.from(consumerOf({ vhost: '/', name: world.status()!.name }, '/'));
  world.cluster.pipe(shard).place(world, uid, reader, 0, PlaceFlag.remove);
  await world.shovel();
  expect(await world.bodies('far')).toEqual(numbers(3));
});

it('copies a whole stream for its length', async () => {
  const world = await startShovels(stream);
  await world.publish(numbers(3));
  await world.shovel({ 'src-delete-after': 'queue-length' });
  expect(await world.bodies('far')).toEqual(numbers(3));
});

it.each([
  [1, 1],
  [8, 2],
])('begins for the offset %i at %i, in a stream of two records', async (offset, first) => {
  const world = await startShovels(stream);
  await world.publish(numbers(2));
  await world.shovel({ 'src-consumer-args': { 'x-stream-offset': offset } });
  await world.until(() => world.status()?.state === 'running');
  await world.publish(numbers(10, 2));
  expect(await world.bodies('far')).toEqual(numbers(12).slice(first));
});

it('waits for a deleted stream, and reads the new one from its beginning', async () => {
  const world = await startShovels(stream);
  await world.shovel();
  await world.change({ kind: 'deleteQueue', uid: world.queue('q')!.uid });
  await world.run(3_000);
  await world.shovel({ paused: true });
  await world.client().declare('q', { arguments: stream });
  await world.publish(numbers(3));
  await world.shovel();
  expect(await world.bodies('far')).toEqual(numbers(3));
});

it('gets its next message with the commit of the last one', async () => {
  const world = await startShovels();
  await world.publish(numbers(200));
  await world.shovel({ 'dest-queue': 'near', 'src-prefetch-count': 1 });
  await world.run(1_000);
  expect(world.state('near').ready).toBe(200);
});

it("takes the queue's length from no runner that was replaced", async () => {
  const world = await startShovels();
  await world.publish(numbers(20));
  const rival = {
    queue: 'q',
    tag: 'shovel.p',
    noAck: false,
    exclusive: false,
    prefetch: 5,
    arguments: {},
    forwards: true,
  };
  const spy = vi.spyOn(Cursor.prototype, 'read').mockImplementation(function (this: Cursor, done) {
    spy.mockRestore();
    world.client().channel.consume(rival, () => {});
    this.read(done);
  });
  await world.shovel({ 'src-delete-after': 'queue-length' });
  expect(await world.bodies('far')).toEqual(numbers(20));
});
