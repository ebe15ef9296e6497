// Topics and subscriptions under requests that repeat or race, imports, and other doors.

import { expect, it, vi } from 'vitest';
import { RequestClient } from '../../../../../node/broker/client.ts';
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

it('rejects the import of a subscription with an invalid filter', async () => {
  await topic('edited');
  const bindings = ['{"a":[1]}', '{"a":1}', { a: [1] }].map((FilterPolicy, at) => ({
    ...{ source: 'edited', destination: `edited-${at}`, routing_key: `${at}` },
    arguments: { 'x-sns': JSON.stringify({ attributes: { FilterPolicy } }) },
  }));
  const queues = bindings.map(({ destination }) => ({ name: destination }));
  const { body } = await api('POST', 'definitions/%2F', { queues, bindings });
  expect(body.reason).toMatch(/bindings\[1\].*FilterPolicy.*bindings\[2\].*a string/);
  await api('POST', 'definitions/%2F?skip=unsupported', { queues, bindings });
  expect(bindingsOf('edited').map(({ destination }) => destination.name)).toEqual(['edited-0']);
});

it.each([
  ['invalid', '{"a":1}', 'InvalidParameter'],
  ['object', { a: [1] }, null],
])('passes no unselected message through a stored %s filter', async (name, FilterPolicy, code) => {
  const TopicArn = await topic(name);
  await world.sqs('CreateQueue', { QueueName: name });
  const binding = {
    ...{ vhost: '/', source: name, destination: { kind: 'queue', name } as const, routingKey: 'id' },
    arguments: { 'x-sns': JSON.stringify({ attributes: { FilterPolicy } }) },
  };
  await new Promise((done) => world.cluster.node(1).cluster.changeMetadata({ kind: 'bind', ...binding }, done));
  expect((await publish(TopicArn, 'unselected', {}, 1)).code).toBe(code);
  const SubscriptionArn = (await world.sns('ListSubscriptionsByTopic', { TopicArn })).one('SubscriptionArn');
  await world.sns('SetSubscriptionAttributes', { SubscriptionArn, AttributeName: 'FilterPolicy', AttributeValue: '' });
  await publish(TopicArn, 'wanted');
  expect((await bodies(name)).map((body) => JSON.parse(body).Message)).toEqual(['wanted']);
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

const hook = (TopicArn: string, Attributes = {}) => ({
  TopicArn,
  Protocol: 'http',
  Endpoint: 'http://a.test/',
  Attributes,
});
const hooksUser = (name: string) =>
  world.addSqsUser(name, [{ vhost: '/', configure: '', write: '', read: '.*' }], ['policymaker']);

it("uses a topic's DeliveryPolicy as the default of its HTTP subscriptions", async () => {
  const policyOf = (numRetries: number) =>
    JSON.stringify({
      http: { defaultHealthyRetryPolicy: { numRetries }, defaultRequestPolicy: { headerContentType: 'text/csv' } },
    });
  const invalid = { Name: 'defaults', Attributes: { DeliveryPolicy: policyOf(101) } };
  expect((await world.sns('CreateTopic', invalid)).code).toBe('InvalidParameter');
  const TopicArn = await topic('defaults', { DeliveryPolicy: policyOf(4) });
  await hooksUser('defaults');
  const path = 'parameters/push/%2F/defaults';
  await api('PUT', path, { value: { topic: 'defaults', url: 'http://a.test/', user: 'defaults' } });
  const SubscriptionArn = (await world.sns('ListSubscriptionsByTopic', { TopicArn })).one('SubscriptionArn');
  for (const answer of [
    await world.sns('GetTopicAttributes', { TopicArn }),
    await world.sns('GetSubscriptionAttributes', { SubscriptionArn }),
  ])
    expect(answer.attributes.EffectiveDeliveryPolicy).toContain('"numRetries":4');
  await publish(TopicArn, 'a,b');
  const { queue } = (await api('GET', path)).body.value;
  const [{ properties }] = (await world.ask('POST', `${queue}/get`, { count: 1, ackmode: 'ack_requeue_true' })).body;
  expect(JSON.parse(properties.headers['x-sqs-request'])).toMatchObject({ 'content-type': 'text/csv' });
});

it('lets no request replace a subscription of an address that it has not seen', async () => {
  const [TopicArn, key] = [await topic('twice'), await hooksUser('twice')];
  const answers = await Promise.all(
    [1, 2, 3].map((node) => world.sns('Subscribe', hook(TopicArn, { FilterPolicy: `{"a":[${node}]}` }), node, key)),
  );
  expect(answers.map(({ code }) => code).sort()).toEqual(['InvalidParameter', 'InvalidParameter', null]);
  expect(world.audit.filter(({ event, user }) => event === 'definePush' && user === 'twice')).toHaveLength(1);
});

it('leaves no address subscribed to a topic that is deleted at the same moment', async () => {
  const key = await hooksUser('deleted');
  for (const node of [1, 2, 3]) {
    const TopicArn = await topic('deleted');
    await Promise.all([world.sns('DeleteTopic', { TopicArn }), world.sns('Subscribe', hook(TopicArn), node, key)]);
    expect(JSON.stringify([...metadata().parameters.parameters()])).not.toContain('sns.deleted');
  }
});

it('makes the queue of a stored push beyond the limit of its virtual host', async () => {
  const TopicArn = await topic('beyond');
  await hooksUser('beyond');
  await api('PUT', 'parameters/push/%2F/beyond', { value: { topic: 'beyond', url: 'http://a.test/', user: 'beyond' } });
  await api('PUT', 'vhost-limits/%2F/max-queues', { value: 0 });
  const { code } = await publish(TopicArn, 'm');
  await api('DELETE', 'vhost-limits/%2F/max-queues');
  expect(code).toBeNull();
  expect(await bodies((await api('GET', 'parameters/push/%2F/beyond')).body.value.queue)).toHaveLength(1);
});

it('answers many requests for the same change', async () => {
  const change = {
    SubscriptionArn: await subscribe(await topic('herd'), 'herd'),
    AttributeName: 'RawMessageDelivery',
    AttributeValue: 'true',
  };
  const answers = await Promise.all(
    Array.from({ length: 30 }, (_, i) => world.sns('SetSubscriptionAttributes', change, 1 + (i % 3))),
  );
  expect([answers.filter(({ code }) => code !== null).length, bindingsOf('herd').length]).toEqual([0, 1]);
});

it('leaves out a full exclusive queue, which nobody else could unbind', async () => {
  const TopicArn = await topic('vetoed');
  await subscribe(TopicArn, 'served', raw);
  const principal = { user: 'guest', uid: null, tags: [] };
  const client = new RequestClient(world.brokers[0]!, {
    principal,
    vhost: '/',
    protocol: 'test',
    remoteAddress: '',
    clientProperties: {},
  });
  const table = { 'x-max-length': 1, 'x-overflow': 'reject-publish' };
  await client.ask((channel, reply) =>
    channel.declareQueue({ name: 'veto', durable: false, exclusive: true, autoDelete: false, arguments: table }, reply),
  );
  await client.ask<void>((channel, reply) =>
    channel.bind(
      { source: 'vetoed', destination: { kind: 'queue', name: 'veto' }, routingKey: '', arguments: {} },
      reply,
    ),
  );
  for (const message of 'ab') await publish(TopicArn, message);
  expect(await bodies('served')).toEqual(['a', 'b']);
  expect(await client.get('veto', 2, 100, 'accept')).toHaveLength(1);
});

/** The next change of the metadata by node 3 is sent after `before`, and answered after `after`. */
function delayChange(before: () => Promise<unknown>, after = async (): Promise<unknown> => null): void {
  const { cluster } = world.cluster.node(3);
  const spy = vi.spyOn(cluster, 'changeMetadata').mockImplementation((command, reply) => {
    spy.mockRestore();
    void before().then(() => cluster.changeMetadata(command, (result) => void after().then(() => reply(result))));
  });
}

it('ends no newer subscription of an address by a late request', async () => {
  const [TopicArn, key] = [await topic('renewed'), await hooksUser('renewed')];
  const again = () => world.sns('Subscribe', { ...hook(TopicArn), ReturnSubscriptionArn: true }, 1, key);
  const SubscriptionArn = (await again()).one('SubscriptionArn');
  delayChange(() => world.sns('Unsubscribe', { SubscriptionArn }).then(again));
  await world.sns('Unsubscribe', { SubscriptionArn }, 3);
  expect((await world.sns('GetSubscriptionAttributes', { SubscriptionArn })).code).toBeNull();
});

it('defines a push though another one has come and gone meanwhile', async () => {
  await Promise.all([topic('passing'), hooksUser('passing')]);
  const [path, value] = ['parameters/push/%2F/passing', { topic: 'passing', url: 'http://a.test/', user: 'passing' }];
  delayChange(
    () => api('PUT', path, { value }),
    () => api('DELETE', path),
  );
  expect((await world.ask('PUT', `../../${path}`, { value }, {}, 3)).status).toBe(201);
});

it('counts the queues that pushes do not have yet for the limit', async () => {
  await Promise.all([topic('counted'), hooksUser('counted')]);
  const value = { topic: 'counted', url: 'http://a.test/', user: 'counted' };
  await api('PUT', 'vhost-limits/%2F/max-queues', { value: [...metadata().queues()].length + 1 });
  await api('PUT', 'parameters/push/%2F/first', { value });
  const { body } = await api('PUT', 'parameters/push/%2F/second', { value });
  await api('DELETE', 'vhost-limits/%2F/max-queues');
  expect(body.reason).toContain('max-queues');
});
