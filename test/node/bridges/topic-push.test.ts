// The push of a subscription to a topic of SNS.

import { expect, it } from 'vitest';
import { encodeProperties } from '../../../node/message/fields.ts';
import { answer, PushWorld } from '../../support/push-world.ts';

const queue = 'amq.sns.0123456789abcdef.t';
const attributes = JSON.stringify({
  RedrivePolicy: '{"deadLetterTargetArn":"arn:aws:sqs:r:0:dead"}',
  DeliveryPolicy: '{"healthyRetryPolicy":{"numRetries":2}}',
});

async function start() {
  const world = await PushWorld.start();
  const flags = { durable: true, autoDelete: false, internal: false };
  await world.change({
    kind: 'declareExchange',
    vhost: '/',
    name: 't',
    type: 'direct',
    ...flags,
    arguments: { 'x-sns': '{}' },
  });
  await world.define({ topic: 't', format: 'sns', queue, attributes });
  await world.until(() => world.status()?.state === 'running');
  const publish = (body: string) => {
    const properties = encodeProperties({ headers: { 'x-sqs-request': '{"x-amz-sns-message-id":"1"}' } });
    const queues = [world.cluster.metadata.queue('/', queue)!.uid];
    const copies = [{ queues, properties, head: Buffer.from(body), tail: Buffer.alloc(0) }];
    world.client().channel.fanOut({ exchange: 't', bytes: 1, isOrdered: false, copies }, () => {});
  };
  return { world, publish };
}

it('makes a dead letter after the retries, and sends nothing that has bypassed the topic', async () => {
  const { world, publish } = await start();
  world.handler = ({ text }) => answer(text === 'bad' ? 500 : 200);
  for (const body of ['good', 'bad']) publish(body);
  await world.publish(['forged'], {}, queue);
  await world.run(10_000);
  expect(world.texts).toEqual(['good', 'bad', 'bad', 'bad']);
  expect(world.seen[0]!.headers).toMatchObject({ 'x-amz-sns-message-id': '1' });
  expect((await world.drain('dead')).sort()).toEqual(['bad', 'forged']);
});

it.each([
  [{ defaultHealthyRetryPolicy: { numRetries: 0 } }, 3],
  [{ defaultHealthyRetryPolicy: { numRetries: 0 }, disableSubscriptionOverrides: true }, 1],
  [{ defaultHealthyRetryPolicy: { numRetries: -1 }, disableSubscriptionOverrides: true }, 3],
])("follows a change of the topic's DeliveryPolicy to %j", async (http, tries) => {
  const { world, publish } = await start();
  world.handler = () => answer(500);
  const value = { attributes: { DeliveryPolicy: JSON.stringify({ http }) } };
  await world.change({ kind: 'setParameter', vhost: '/', component: 'sns', name: 't', value });
  await world.run(1_000);
  publish('bad');
  await world.run(10_000);
  expect([world.texts.length, await world.drain('dead')]).toEqual([tries, ['bad']]);
});

it.each([
  ['^other$', '.*', "does not have permission to read from exchange 't'"],
  ['.*', '^other$', "does not have permission to write to queue 'dead'"],
])('waits while its user may read %s and write %s', async (read, write, reason) => {
  const { world, publish } = await start();
  await world.allow(read, write);
  await world.run(500);
  publish('m');
  await world.run(3_000);
  expect([world.texts, world.status()?.reason]).toEqual([[], expect.stringContaining(reason)]);
  await world.allow('.*');
  await world.until(() => world.texts.length === 1);
});

it('leaves no empty queue behind', async () => {
  const { world } = await start();
  await world.change({ kind: 'clearParameter', vhost: '/', component: 'push', name: 'p' });
  await world.run(60_000);
  expect(world.cluster.metadata.queue('/', queue)).toBeUndefined();
});
