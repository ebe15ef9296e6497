// Topics and subscriptions under requests that repeat or race, imports, and other doors.

import { expect, it } from 'vitest';
import { snsOptions } from '../../../../support/http-world.ts';
import { api, bodies, metadata, publish, queueArn, raw, subscribe, topic, useWorld, world } from './world.ts';

useWorld();

const bindingsOf = (name: string) => [...metadata().bindingsFrom('/', name)];
const filtered = { FilterPolicy: '{"a":[1]}' };

it('takes a topic again with some of its tags, and not with others', async () => {
  const create = async (...keys: string[]) =>
    (await world.sns('CreateTopic', { Name: 'again', Tags: keys.map((Key) => ({ Key, Value: 'v' })) })).code;
  expect([await create('a', 'b'), await create('b'), await create('c')]).toEqual([null, null, 'InvalidParameter']);
});

it('leaves no binding of a request that has lost a race', async () => {
  const TopicArn = await topic('raced');
  const names = Array.from({ length: snsOptions.subscriptionsMax + 5 }, (_, i) => `raced-${i}`);
  await Promise.all(names.map((QueueName) => world.sqs('CreateQueue', { QueueName })));
  const ask = async (name: string, node: number, Attributes = {}) =>
    (await world.sns('Subscribe', { TopicArn, Protocol: 'sqs', Endpoint: queueArn(name), Attributes }, 1 + (node % 3)))
      .code;
  const codes = await Promise.all([ask(names[0]!, 0, filtered), ask(names[0]!, 1, raw)]);
  expect([codes.sort(), bindingsOf('raced').length]).toEqual([['InvalidParameter', null], 1]);
  const refused = (await Promise.all(names.map((name, i) => ask(name, i)))).filter(Boolean);
  expect(refused).toEqual(Array(5).fill('SubscriptionLimitExceeded'));
  expect(bindingsOf('raced')).toHaveLength(snsOptions.subscriptionsMax);
});

it('lets no other door make a subscription, or pass its filter', async () => {
  const TopicArn = await topic('guarded');
  await subscribe(TopicArn, 'choosy', filtered);
  const bind = (table: object) => api('POST', 'bindings/%2F/e/guarded/q/choosy', { routing_key: '', arguments: table });
  expect((await bind({ 'x-sns': '{}' })).body.reason).toContain('Subscribe');
  await bind({});
  await publish(TopicArn, 'm');
  expect(await bodies('choosy')).toEqual([]);
});

it("lets a topic's owner end the subscription of a foreign queue", async () => {
  const SubscriptionArn = await subscribe(await topic('owned'), 'intruder');
  const key = await world.addSqsUser('owner', [{ vhost: '/', configure: '^owned$', write: '', read: '^owned$' }]);
  expect((await world.sns('Unsubscribe', { SubscriptionArn }, 1, key)).code).toBeNull();
  expect(bindingsOf('owned')).toEqual([]);
});

it("imports a topic's attributes, and keeps present subscriptions and confirmations", async () => {
  await world.addSqsUser('hooks', [{ vhost: '/', configure: '', write: '', read: '.*' }]);
  const value = { topic: 'old', url: 'http://a.test/', user: 'hooks' };
  const TopicArn = await topic('old');
  const attributes = async () => (await world.sns('GetTopicAttributes', { TopicArn })).attributes;
  await world.sns('SetTopicAttributes', { TopicArn, AttributeName: 'DisplayName', AttributeValue: 'Old' });
  await subscribe(TopicArn, 'imported', raw);
  await api('PUT', 'parameters/push/%2F/p', { value: { ...value, pending: true } });
  const { body: definitions } = await api('GET', 'definitions/%2F?secrets=true');
  await api('DELETE', 'exchanges/%2F/old');
  await topic('old');
  expect(await attributes()).toMatchObject({ DisplayName: '' });
  await subscribe(TopicArn, 'imported', filtered);
  await api('PUT', 'parameters/push/%2F/p', { value });
  const before = bindingsOf('old');
  await api('POST', 'definitions/%2F', definitions);
  expect(await attributes()).toMatchObject({ DisplayName: 'Old', SubscriptionsPending: '0' });
  expect(bindingsOf('old')).toEqual(before);
});

it('refuses an address whose queue the virtual host has no room for', async () => {
  const key = await world.addSqsUser('late', [{ vhost: '/', configure: '', write: '', read: '.*' }], ['policymaker']);
  const TopicArn = await topic('crowded');
  await api('PUT', 'vhost-limits/%2F/max-queues', { value: 0 });
  const refused = await world.sns('Subscribe', { TopicArn, Protocol: 'http', Endpoint: 'http://a.test/' }, 1, key);
  await api('DELETE', 'vhost-limits/%2F/max-queues');
  expect((await world.sns('ListSubscriptionsByTopic', { TopicArn })).all('Endpoint')).toEqual([]);
  expect(refused.one('Message')).toContain('max-queues');
});
