// Where and as whom a push runs, and how it follows changes.

import { expect, it } from 'vitest';
import { KeySealer } from '../../../node/access/access-keys.ts';
import type { Answer } from '../../../node/bridges/ports.ts';
import { secretPushFields } from '../../../node/bridges/pushes/definition.ts';
import { seal } from '../../../node/bridges/sealed.ts';
import { RecordingBulkhead } from '../../support/bulkhead.ts';
import { answer, numbers, PushWorld } from '../../support/push-world.ts';

const sources = [{}, { 'x-queue-type': 'stream' }];

it('leaves a function its whole time when the runner dies, and goes on elsewhere', async () => {
  const world = await PushWorld.start({}, { nodes: 3 });
  world.milliseconds = ({ text }) => (text === 'slow' ? 14_000 : 5);
  await world.define({ timeout: 15 });
  await world.publish(['slow']);
  await world.run(100);
  world.memory.crash(world.seen[0]!.node);
  await world.run(8_000);
  await world.publish(['next']);
  await world.until(() => world.seen.length === 3);
  expect(world.texts).toEqual(['slow', 'next', 'slow']);
  expect(world.seen[2]!.at - world.seen[0]!.at).toBeGreaterThan(15_000);
});

it.each([
  { 'x-delivery-limit': 0 },
  {
    'x-sqs': JSON.stringify({
      attributes: {
        RedrivePolicy: JSON.stringify({ deadLetterTargetArn: 'arn:aws:sqs:r:0:dead', maxReceiveCount: 1 }),
      },
    }),
  },
])("does not count its node's death as a failed delivery: %j", async (table) => {
  const world = await PushWorld.start(table, { nodes: 3 });
  await world.client().declare('dead');
  world.milliseconds = () => 1_000;
  await world.define({ timeout: 2 });
  await world.publish(['good']);
  await world.until(() => world.seen.length === 1);
  world.memory.crash(world.seen[0]!.node);
  await world.run(30_000);
  expect(world.texts).toEqual(['good', 'good']);
});

it('runs a queue that is not durable', async () => {
  const world = await PushWorld.start({}, { nodes: 3 });
  await world.client().declare('v', { durable: false });
  await world.publish(['a'], {}, 'v');
  await world.define({ queue: 'v' });
  await world.run(100);
  expect(world.texts).toEqual(['a']);
});

it.each(sources)("follows its user's permission, and ends with the user: %j", async (source) => {
  const world = await PushWorld.start(source);
  await world.define();
  await world.allow('^other$');
  await world.publish(['a']);
  await world.run(1_000);
  expect([world.texts, world.status()?.reason]).toEqual([[], "user 'ann' does not have permission to read from 'q'"]);
  await world.allow('.*');
  await world.until(() => world.status()?.delivered === 1, 1_000);
  await world.change({ kind: 'deleteUser', uid: world.cluster.metadata.access.user('ann')!.uid });
  await world.change({ kind: 'setUser', name: 'ann', tags: [] });
  await world.allow('.*');
  await world.publish(['b']);
  await world.run(1_000);
  expect([world.texts, world.status()?.reason]).toEqual([['a'], "user 'ann' was deleted"]);
});

it.each(sources)('waits for a deleted queue, whose successor has other ids: %j', async (source) => {
  const world = await PushWorld.start(source);
  const client = world.client();
  await world.publish(['a']);
  await world.define();
  await client.ask((reply) => client.channel.deleteQueue('q', false, false, reply));
  await world.run(1_000);
  expect(world.status()).toMatchObject({ state: 'blocked', reason: "queue or stream 'q' does not exist" });
  await client.declare('q', { arguments: source });
  await world.publish(['b']);
  await world.run(1_000);
  expect(new Set(world.seen.map(({ headers }) => headers['webhook-id'])).size).toBe(2);
});

it('stays blocked, without flickering, while a consumer has the queue for itself', async () => {
  const world = await PushWorld.start();
  const client = world.client();
  const request = { queue: 'q', tag: 'c', noAck: true, exclusive: true, prefetch: 0, arguments: {} };
  await client.ask((reply) => client.channel.consume(request, reply));
  await world.define();
  const { since } = world.status()!;
  await world.run(3_000);
  expect(world.status()).toMatchObject({ state: 'blocked', since, reason: expect.stringMatching(/exclusive use/) });
  client.close();
  await world.until(() => world.status()?.state === 'running');
});

it('lets requests end before a change, unless the address changes', async () => {
  const world = await PushWorld.start({ 'x-delivery-limit': 0 });
  world.milliseconds = () => 2_000;
  await world.publish(numbers(2));
  await world.define({ concurrency: 1 });
  await world.define({ concurrency: 1, timeout: 9 });
  await world.until(() => world.seen.length === 2);
  await world.define({ url: 'http://other.test/' });
  expect(world.seen.map(({ text, url }) => `${text} ${url.host}`)).toEqual([
    '0 target.test',
    '1 target.test',
    '1 other.test',
  ]);
  expect(world.inFlightMax).toBe(1);
});

it('waits for requests when its node stops, and returns late ones uncounted', async () => {
  const world = await PushWorld.start({ 'x-delivery-limit': 0 });
  world.milliseconds = ({ text }) => Number(text);
  await world.publish(['1000', '20000', '1']);
  await world.define({ concurrency: 2 });
  let isStopped = false;
  void world.bridges[1]!.stop().then(() => (isStopped = true));
  await world.until(() => isStopped, 3_200);
  expect(await world.drain('q')).toEqual(['20000', '1']);
});

it('runs no value that an earlier release has stored, however well it is sealed', async () => {
  const world = await PushWorld.start();
  const definition = { queue: 'q', url: 'http://target.test/', user: 'ann' };
  const userUid = world.cluster.metadata.access.user('ann')!.uid;
  const sealed = (name: string, secret: string) =>
    seal(new KeySealer(secret), { vhost: '/', component: 'push', name }, { definition, userUid }, secretPushFields);
  const { isChecked: _, ...forged } = sealed('forged', '');
  await world.change(forged);
  await world.change(sealed('foreign', 'another secret'));
  await world.publish(['a']);
  await world.run(500);
  expect([world.texts, world.status('forged'), world.status('foreign')?.state]).toEqual([[], undefined, 'blocked']);
  expect(JSON.stringify(forged)).not.toContain('target.test');
});

it('begins again after an exception, and loses no message', async () => {
  const bulkhead = new RecordingBulkhead();
  const world = await PushWorld.start({}, { bulkhead });
  world.handler = () => (world.seen.length === 1 ? (null as unknown as Answer) : answer(200));
  await world.publish(['a']);
  await world.define({ timeout: 1 });
  await world.until(() => world.depth === 0);
  expect([world.texts, bulkhead.count, bulkhead.messages.fatal]).toEqual([['a', 'a'], 1, []]);
});

it.each([{ autoDelete: true }, { arguments: { 'x-expires': 20_000 } }])(
  'keeps a queue with %j through an outage',
  async (more) => {
    const world = await PushWorld.start();
    await world.client().declare('v', more);
    world.handler = () => (world.seen.length === 1 ? answer(503, '', { 'retry-after': '60' }) : answer(200));
    await world.publish(['a'], {}, 'v');
    await world.define({ queue: 'v' });
    await world.run(61_000);
    expect(world.texts).toEqual(['a', 'a']);
  },
);

it.each([false, true])('keeps the source of a paused push from expiring (auto-delete: %s)', async (autoDelete) => {
  const world = await PushWorld.start();
  await world.client().declare('v', { autoDelete, arguments: { 'x-expires': 5_000 } });
  await world.publish(['a'], {}, 'v');
  await world.define({ queue: 'v', paused: true });
  await world.run(20_000);
  await world.define({ queue: 'v' });
  await world.run(1_000);
  expect(world.texts).toEqual(['a']);
});
