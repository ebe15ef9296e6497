// Pushes of streams: order, tries, and the reader's place.

import { expect, it } from 'vitest';
import { PlaceFlag } from '../../../cluster/index.ts';
import type { Topic } from '../../../node/broker/topics/api.ts';
import { type KafkaRecord, writeBatch } from '../../../node/message/kafka-batch/batch.ts';
import { answer, failing, numbers, PushWorld, timedOut } from '../../support/push-world.ts';

const stream = { 'x-queue-type': 'stream' };

it('sends one request at a time, and repeats nothing after a pause', async () => {
  const world = await PushWorld.start(stream);
  await world.publish(numbers(200));
  await world.define();
  await world.define({ paused: true });
  expect(world.seen.length).toSatisfy((count: number) => count > 0 && count < 200);
  await world.define();
  await world.run(3_000);
  expect([world.texts, world.inFlightMax]).toEqual([numbers(200), 1]);
});

it.each([
  ['next', ['3']],
  [2, ['2', '3']],
] as const)('begins at the offset %s', async (offset, texts) => {
  const world = await PushWorld.start(stream);
  await world.publish(numbers(3));
  await world.define({ offset });
  await world.publish(['3']);
  await world.run(200);
  expect(world.texts).toEqual(texts);
});

it('sends failed records alone, and then to the dead-letter queue', async () => {
  const world = await PushWorld.start(stream);
  world.handler = (request) => (world.seen.length === 1 ? answer(500) : failing(request, '1'));
  await world.publish(numbers(5));
  await world.define({ format: 'lambda', batch: 3, tries: 3, 'dead-letter-queue': 'dead' });
  await world.run(5_000);
  expect([world.texts, await world.drain('dead')]).toEqual([['0,1,2', '0', '1', '1', '2', '3,4'], ['1']]);
});

it('counts no outage as a try', async () => {
  const world = await PushWorld.start(stream);
  world.handler = () => answer(world.seen.length < 4 ? 503 : 200);
  await world.publish(['a', 'b']);
  await world.define({ tries: 1, 'dead-letter-queue': 'dead' });
  await world.run(2_000);
  expect([world.texts.join(''), await world.drain('dead')]).toEqual(['aaaab', []]);
});

it.each([
  [undefined, /offset 0 failed on every attempt \(status 500\)$/],
  ['missing', /the queue does not exist/],
  ['full', /the queue is full/],
  ['q', /a stream cannot be used as the dead-letter queue/],
  ['forbidden', /refused for user 'ann'/],
])('stays at a record that the dead-letter queue %s does not take', async (queue, reason) => {
  const world = await PushWorld.start(stream);
  await world.client().declare('full', { arguments: { 'x-max-length': 1, 'x-overflow': 'reject-publish' } });
  await world.publish(numbers(3), {}, 'full');
  if (queue === 'forbidden') await world.allow('.*', '');
  world.handler = () => answer(500);
  await world.publish(['a', 'b']);
  await world.define({ tries: 1, ...(queue !== undefined && { 'dead-letter-queue': queue }) });
  await world.run(2_000);
  expect(world.status()).toMatchObject({ state: 'blocked', reason: expect.stringMatching(reason) });
  world.handler = () => answer(200);
  await world.run(2_000);
  expect([world.texts.join(''), world.status()?.state]).toEqual(['aaab', 'running']);
});

it('goes on at the unanswered record after the death of its node', async () => {
  const world = await PushWorld.start(stream, { nodes: 3 });
  world.milliseconds = ({ text, node }) => (text === '2' && node === world.seen[0]!.node ? 20_000 : 5);
  await world.publish(numbers(5));
  await world.define();
  await world.run(2_000);
  world.memory.crash(world.seen[0]!.node);
  await world.until(() => world.texts.includes('4'), 10_000);
  expect(world.texts.join('')).toBe('012234');
});

it('counts the records that retention has removed before their turn', async () => {
  const world = await PushWorld.start({ ...stream, 'x-max-age': '1s' });
  await world.define();
  await world.define({ paused: true });
  await world.publish(numbers(5));
  await world.run(20_000);
  await world.define();
  await world.publish(['new']);
  await world.run(200);
  expect([world.texts, world.status()?.skipped]).toEqual([['new'], 5]);
});

it('moves to another node without a repeat, once its request has ended', async () => {
  const world = await PushWorld.start(stream, { nodes: 3 });
  await world.run(15_000);
  world.milliseconds = ({ node }) => (node === world.seen[0]!.node ? 8_000 : 5);
  await world.publish(numbers(4));
  await world.define();
  world.memory.node(world.seen[0]!.node).cluster.drain(true);
  await world.run(10_000);
  await world.define({ timeout: 20 });
  await world.run(1_000);
  expect([world.texts.join(''), world.inFlightMax]).toEqual(['0123', 1]);
  expect(world.seen[1]!.node).not.toBe(world.seen[0]!.node);
});

it('makes dead letters that do not expire', async () => {
  const world = await PushWorld.start(stream);
  world.handler = () => answer(500);
  await world.publish(['a'], { expiration: '500' });
  await world.define({ tries: 1, 'dead-letter-queue': 'dead' });
  await world.run(2_000);
  expect(await world.drain('dead')).toEqual(['a']);
});

it('halves batches that take too long', async () => {
  const world = await PushWorld.start(stream);
  world.handler = ({ records }) => (records.length > 7 ? timedOut : answer(200));
  await world.publish(numbers(40));
  await world.define({ format: 'lambda' });
  await world.until(() => world.status()?.delivered === 40);
  expect(world.seen.length).toBeLessThan(16);
});

it('reads ahead only while its process has memory for that, which a paused push gives back', async () => {
  const world = await PushWorld.start(stream, { bytesMax: 20_000 });
  world.handler = () => answer(429, '', { 'retry-after': '100' });
  await world.publish(numbers(20), { headers: { large: 'x'.repeat(2_000) } });
  await world.define({ format: 'lambda' });
  await world.define({ format: 'lambda' }, 'second');
  await world.define({ paused: true });
  await world.define({ format: 'lambda' }, 'third');
  expect(world.seen.map(({ records }) => records.length)).toEqual([5, 1, 4]);
});

it('keeps its place when a runner that was cut off stores an earlier one', async () => {
  const world = await PushWorld.start(stream);
  await world.publish(numbers(4));
  await world.define();
  await world.define({ paused: true });
  const { shard, uid } = world.cluster.metadata.queue('/', 'q')!;
  const replay = async (offset: number, flags: number) => {
    world.cluster.storeStreamPlace(shard, uid, 'push.p', offset, flags);
    await world.run(1_500);
    await world.define();
    await world.define({ paused: true });
    return world.texts.join('');
  };
  expect([await replay(1, PlaceFlag.onward), await replay(2, 0)]).toEqual(['0123', '012323']);
});

function produce(world: PushWorld, count: number, headers: KafkaRecord['headers'] = []): void {
  const { topics } = world.client().connection;
  const records = numbers(count).map((text) => ({ time: 0, key: null, value: Buffer.from(text), headers }));
  topics.append((topics.find('q', 'write') as Topic).partitions[0]!, writeBatch(records, 0), count, () => {});
}

it("unpacks Kafka's batches for many pushes over several turns", async () => {
  const world = await PushWorld.start(stream);
  for (const name of numbers(12)) await world.define({ format: 'lambda', batch: 1_000 }, name);
  const { clock } = world.memory;
  clock.nextTurn = (task) => void clock.after(200, task);
  world.milliseconds = () => 20_000;
  produce(world, 2_000);
  await world.until(() => world.seen.length === 12, 2_000);
  expect(world.gaps.flatMap((gap, at) => (gap > 100 ? at + 1 : []))).toEqual([5, 10]);
});

it('leaves out a huge header of Kafka, and makes a dead letter despite a header CC', async () => {
  const world = await PushWorld.start(stream);
  world.handler = () => answer(500);
  produce(world, 1, [
    ['huge', Buffer.alloc(200_000, 1)],
    ['CC', Buffer.from('x')],
  ]);
  await world.define({ format: 'lambda', tries: 1, 'dead-letter-queue': 'dead' });
  expect(await world.drain('dead')).toEqual(['0']);
  expect(`${world.seen[0]!.body}`).toMatch(/x-kafka-problem":"headers omitted.*: huge"/);
});

it('stores its place behind a dead letter that is on its way at a stop', async () => {
  const world = await PushWorld.start(stream);
  world.handler = () => {
    world.memory.clock.soon(() => void world.bridges[1]!.stop());
    return answer(500);
  };
  await world.publish(['a']);
  await world.define({ tries: 1, 'dead-letter-queue': 'dead' });
  await world.run(500);
  world.bridges[1]!.start();
  await world.define({ tries: 1, 'dead-letter-queue': 'dead' });
  expect(await world.drain('dead')).toEqual(['a']);
});

it('does not wait for the request of another push after a move', async () => {
  const world = await PushWorld.start(stream, { nodes: 3 });
  await world.run(15_000);
  world.milliseconds = () => 20_000;
  await world.publish(['a']);
  await world.define();
  world.memory.node(world.seen[0]!.node).cluster.drain(true);
  await world.run(3_000);
  await world.define({}, 'other');
  await world.run(200);
  expect([world.status()?.state, world.status('other')?.state]).toEqual(['starting', 'running']);
});

it('lets the large dead letters of several pushes take turns', async () => {
  const world = await PushWorld.start(stream, { bytesMax: 32_000 });
  world.handler = () => answer(500);
  for (const name of numbers(3)) await world.define({ tries: 1, 'dead-letter-queue': 'dead' }, name);
  await world.publish(['x'.repeat(2_000)]);
  await world.run(60);
  expect([world.seen.length, (await world.client().state('dead')).messages]).toEqual([3, 1]);
  await world.run(1_000);
  expect([world.seen.length, (await world.drain('dead')).length]).toEqual([3, 3]);
});
