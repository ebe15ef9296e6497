// A subscription outlives its queue, and ends only when it is unsubscribed or its topic is deleted.

import { expect, it } from 'vitest';
import { isPassing } from '../../../../../node/broker/topology/list-queues.ts';
import { api, bodies, metadata, publish, queueArn, raw, subscribe, topic, useWorld, world } from './world.ts';

useWorld();

const create = (QueueName: string) => world.sqs('CreateQueue', { QueueName });
const remove = (QueueUrl: string) => world.sqs('DeleteQueue', { QueueUrl });
const endpoints = async (TopicArn: string) =>
  (await world.sns('ListSubscriptionsByTopic', { TopicArn })).all('Endpoint');

it('delivers to the dead-letter queue while the queue is missing, and then to the new queue', async () => {
  const TopicArn = await topic('orders');
  await create('dead');
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: queueArn('dead') });
  for (const name of ['billing', 'shipping']) {
    await subscribe(TopicArn, name, { ...raw, RedrivePolicy });
    await api('DELETE', `queues/%2F/${name}`);
  }
  await publish(TopicArn, 'second');
  await create('billing');
  await publish(TopicArn, 'third');
  expect((await api('GET', 'findings')).body.findings).toMatchObject([
    { kind: 'sns-queue-missing', object: { name: 'shipping' } },
  ]);
  expect([await bodies('dead'), await bodies('billing')]).toEqual([['second', 'second', 'third'], ['third']]);
});

it('changes and ends a subscription without a queue, for users who may write to that queue', async () => {
  const TopicArn = await topic('changing');
  const SubscriptionArn = await subscribe(TopicArn, 'changing');
  await remove('changing');
  const change = { SubscriptionArn, AttributeName: 'RawMessageDelivery', AttributeValue: 'true' };
  const stranger = await world.addSqsUser('stranger', [{ vhost: '/', configure: '', write: '', read: '.*' }]);
  for (const operation of ['SetSubscriptionAttributes', 'Unsubscribe'])
    expect((await world.sns(operation, change, 1, stranger)).code).toBe('AuthorizationError');
  expect((await world.sns('SetSubscriptionAttributes', change)).code).toBeNull();
  await create('changing');
  await publish(TopicArn, 'plain');
  expect(await bodies('changing')).toEqual(['plain']);
  await world.sns('Unsubscribe', { SubscriptionArn });
  expect(await endpoints(TopicArn)).toEqual([]);
});

it('keeps the latest attributes, and binds the new queue when it subscribes again', async () => {
  const TopicArn = await topic('again');
  const SubscriptionArn = await subscribe(TopicArn, 'again');
  const change = { SubscriptionArn, AttributeName: 'RawMessageDelivery', AttributeValue: 'true' };
  await world.sns('SetSubscriptionAttributes', change);
  await remove('again');
  expect(await subscribe(TopicArn, 'again', raw)).toBe(SubscriptionArn);
  expect([...metadata().bindingsFrom('/', 'again')]).toMatchObject([{ routingKey: '' }]);
});

it.each<[string, (TopicArn: string, SubscriptionArn: string, name: string) => Promise<unknown>]>([
  ['Unsubscribe', (_, SubscriptionArn) => world.sns('Unsubscribe', { SubscriptionArn })],
  ['DeleteTopic', (TopicArn) => world.sns('DeleteTopic', { TopicArn })],
  ['exchange-deletion', (_topic, _subscription, name) => api('DELETE', `exchanges/%2F/${name}`)],
  [
    'unbind',
    async (_topic, _subscription, name) => {
      const path = `bindings/%2F/e/${name}/q/${name}`;
      const [{ properties_key }] = (await api('GET', path)).body;
      await api('DELETE', `${path}/${encodeURIComponent(properties_key)}`);
    },
  ],
])('leaves no subscription after %s', async (name, end) => {
  const TopicArn = await topic(name);
  await end(TopicArn, await subscribe(TopicArn, name), name);
  await remove(name);
  expect(await endpoints(await topic(name))).toEqual([]);
});

it('records a subscription that exists only as a binding, as release 0.3 stored it', async () => {
  const TopicArn = await topic('earlier');
  const notes = JSON.stringify({ revision: 0, endpoint: queueArn('earlier'), attributes: raw });
  const bindings = [{ source: 'earlier', destination: 'earlier', routing_key: '', arguments: { 'x-sns': notes } }];
  await api('POST', 'definitions/%2F', { queues: [{ name: 'earlier' }], bindings });
  await Promise.all([1, 2, 3].map((node) => publish(TopicArn, 'first', {}, node)));
  await remove('earlier');
  expect(await endpoints(TopicArn)).toEqual([queueArn('earlier')]);
});

it('does not let a policymaker subscribe a queue through the parameter', async () => {
  const { status } = await api('PUT', 'parameters/sns-subscription/%2F/any', { value: {} });
  expect(status).toBe(400);
});

it.each(['CreateQueue', 'SetQueueAttributes', 'Subscribe'])(
  'keeps an idle Redis list that %s names as a dead-letter queue',
  async (operation) => {
    const [list, name] = [`list-${operation}`, `source-${operation}`];
    const table = { 'x-redis-list': true, 'x-redis-idle': 60_000 };
    const { cluster } = world.cluster.node(1);
    const home = { node: cluster.node, incarnation: cluster.incarnation };
    const declaration = { vhost: '/', name: list, durable: true, autoDelete: false, exclusive: null, home, shard: 1 };
    await new Promise((done) =>
      cluster.changeMetadata({ kind: 'declareQueue', ...declaration, arguments: table }, done),
    );
    const isTemporary = () => isPassing(metadata(), metadata().queue('/', list)!);
    expect(isTemporary()).toBe(true);
    const Attributes = { RedrivePolicy: JSON.stringify({ deadLetterTargetArn: queueArn(list), maxReceiveCount: 1 }) };
    if (operation === 'SetQueueAttributes') await world.sqs('CreateQueue', { QueueName: name });
    if (operation === 'Subscribe') await subscribe(await topic(name), name, Attributes);
    else await world.sqs(operation, { QueueName: name, QueueUrl: name, Attributes });
    expect(isTemporary()).toBe(false);
  },
);
