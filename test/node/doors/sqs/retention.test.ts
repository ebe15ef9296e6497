// MessageRetentionPeriod applies to the messages that are already waiting.

import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { isInForce } from '../../../../cluster/index.ts';
import { machineVersions, since } from '../../../../cluster/machine/versions.ts';
import { HttpWorld } from '../../../support/http-world.ts';

const speed = 200;
let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(1, 61, {}, speed);
  await vi.waitUntil(() => isInForce('queueRetention', world.cluster.node(1).cluster.metadata.machineVersion));
  await world.addSqsUser('first', []);
});
afterAll(() => world.close());

const retention = (seconds: number) => ({ Attributes: { MessageRetentionPeriod: `${seconds}` } });

async function pass(seconds: number, { cluster: { clock } } = world): Promise<void> {
  const until = clock.now() + seconds * 1000;
  await vi.waitUntil(() => clock.now() > until, { timeout: 60_000 });
}

const count = async (QueueUrl: string, where = world) =>
  (await where.sqs('GetQueueAttributes', { QueueUrl, AttributeNames: ['All'] })).Attributes.ApproximateNumberOfMessages;

it('keeps waiting messages after an increase, and drops them after a decrease', async () => {
  const periods = { raised: [60, 3_600], lowered: [3_600, 60], unchanged: [60, 60] } as const;
  for (const [name, [before, after]] of Object.entries(periods)) {
    await world.sqs('CreateQueue', { QueueName: name, ...retention(before) });
    await world.sqs('SendMessage', { QueueUrl: name, MessageBody: 'order' });
    await world.sqs('SetQueueAttributes', { QueueUrl: name, ...retention(after) });
  }
  await pass(65);
  expect([await count('raised'), await count('lowered'), await count('unchanged')]).toEqual(['1', '0', '0']);
});

it('applies the retention period of an imported queue, and lets AMQP clients declare it unchanged', async () => {
  const notes = JSON.stringify({ attributes: retention(90).Attributes });
  const declaration = { durable: true, arguments: { 'x-sqs': notes } };
  await world.ask('PUT', 'imported', declaration);
  await world.sqs('SendMessage', { QueueUrl: 'imported', MessageBody: 'order' });
  const { metadata } = world.cluster.node(1).cluster;
  expect(metadata.effectiveArguments(metadata.queue('/', 'imported')!.uid)).toMatchObject({ 'x-message-ttl': 90_000 });
  expect((await world.ask('PUT', 'imported', declaration)).status).toBe(204);
});

it("sets no expiry in another protocol's queue, and never raises its declared TTL", async () => {
  const { metadata } = world.cluster.node(1).cluster;
  const ttlOf = (name: string) => metadata.effectiveArguments(metadata.queue('/', name)!.uid)!['x-message-ttl'];
  await world.ask('PUT', 'plain', { durable: true });
  await world.sqs('SendMessage', { QueueUrl: 'plain', MessageBody: 'order' });
  const [{ properties }] = (await world.ask('POST', 'plain/get', { count: 1, ackmode: 'ack_requeue_true' })).body;
  expect([properties.expiration, ttlOf('plain')]).toEqual([undefined, undefined]);
  await world.ask('PUT', 'brief', { durable: true, arguments: { 'x-message-ttl': 5_000 } });
  await world.sqs('SetQueueAttributes', { QueueUrl: 'brief', ...retention(60) });
  expect(ttlOf('brief')).toBe(5_000);
});

it('still expires messages while an upgrade is held', async ({ onTestFinished }) => {
  const before = since.queueRetention - 1;
  const versions = {
    shard: machineVersions.shard.slice(0, before),
    metadata: machineVersions.metadata.slice(0, before),
  };
  const held = await HttpWorld.start(1, 62, {}, speed, versions);
  onTestFinished(() => held.close());
  await vi.waitUntil(() => held.cluster.node(1).cluster.metadata.machineVersion === before);
  await held.sqs('CreateQueue', { QueueName: 'held', ...retention(60) });
  await held.sqs('SendMessage', { QueueUrl: 'held', MessageBody: 'order' });
  expect(await count('held', held)).toBe('1');
  await pass(65, held);
  expect(await count('held', held)).toBe('0');
});
