// The rights that SNS takes, and subscriptions of HTTP addresses as far as the door makes them. No push runs here.

import { beforeAll, expect, it } from 'vitest';
import type { AccessKeyPair } from '../../../../support/sign-request.ts';
import { api, bodies, metadata, publish, queueArn, raw, subscribe, topic, useWorld, world } from './world.ts';

useWorld();

const keys: Record<string, AccessKeyPair> = {};
const as = (user: string, operation: string, input: object) => world.sns(operation, input, 2, keys[user]);
const queuesOf = (name: string) =>
  [...metadata().queues()].map((queue) => queue.name).filter((one) => one.endsWith(`.${name}`));
const pushOf = async (name: string) =>
  (await api('GET', 'parameters/push')).body.find(({ value }: { value: { topic: string } }) => value.topic === name);

beforeAll(async () => {
  const users = {
    stranger: ['^none$', '^none$', '^none$'],
    maker: ['^t', '', ''],
    sender: ['', '^t', ''],
    reader: ['', '^own$', '^t'],
    all: ['.*', '.*', '.*'],
    hooks: ['', '', '^t', 'policymaker'],
    rival: ['', '', '^t', 'policymaker'],
  } as const;
  for (const [name, [configure, write, read, ...tags]] of Object.entries(users))
    keys[name] = await world.addSqsUser(name, [{ vhost: '/', configure, write, read }], tags);
});

it('allows each operation to the users with its right, and notes refusals', async () => {
  const TopicArn = await topic('t');
  const [SubscriptionArn, foreign] = [await subscribe(TopicArn, 'own'), await subscribe(TopicArn, 'foreign')];
  const makeRaw = { AttributeName: 'RawMessageDelivery', AttributeValue: 'true' };
  const redrive = {
    AttributeName: 'RedrivePolicy',
    AttributeValue: JSON.stringify({ deadLetterTargetArn: queueArn('foreign') }),
  };
  for (const [operation, input, wanted] of [
    ['CreateTopic', { Name: 't' }, 'sender reader maker'],
    ['CreateTopic', { Name: 't2' }, 'maker'],
    ['GetTopicAttributes', { TopicArn }, 'sender reader maker'],
    ['SetTopicAttributes', { TopicArn, AttributeName: 'DisplayName', AttributeValue: 'T' }, 'maker'],
    ['TagResource', { ResourceArn: TopicArn, Tags: [{ Key: 'a', Value: 'b' }] }, 'maker'],
    ['Publish', { TopicArn, Message: 'm' }, 'sender'],
    ['Subscribe', { TopicArn, Protocol: 'sqs', Endpoint: queueArn('own') }, 'reader'],
    ['Subscribe', { TopicArn, Protocol: 'sqs', Endpoint: queueArn('foreign') }, ''],
    ['Subscribe', { TopicArn, Protocol: 'http', Endpoint: 'http://a.test/' }, ''],
    ['SetSubscriptionAttributes', { SubscriptionArn, ...makeRaw }, 'reader'],
    ['SetSubscriptionAttributes', { SubscriptionArn, ...redrive }, ''],
    ['SetSubscriptionAttributes', { SubscriptionArn: foreign, ...makeRaw }, ''],
    ['Unsubscribe', { SubscriptionArn: foreign }, ''],
    ['Unsubscribe', { SubscriptionArn }, 'reader'],
    ['DeleteTopic', { TopicArn }, 'maker'],
  ] as const)
    for (const user of ['stranger', 'sender', 'reader', 'maker']) {
      world.audit.length = 0;
      const { code } = await as(user, operation, input);
      const isNoted = world.audit.some(({ event }) => event === 'refused');
      expect([code, isNoted], `${user} ${operation}`).toEqual(
        wanted.includes(user) ? [null, false] : ['AuthorizationError', true],
      );
    }
  expect((await as('stranger', 'ListTopics', {})).all('TopicArn')).toEqual([]);
  expect((await as('sender', 'ListTopics', {})).all('TopicArn')).toEqual([`${TopicArn}2`]);
  expect(metadata().parameters.parameter('/', 'sns', 't')).toBeUndefined();
});

it('keeps all tags that requests to several nodes set at once', async () => {
  const ResourceArn = await topic('tagged');
  await Promise.all(
    [1, 2, 3].map((node) => world.sns('TagResource', { ResourceArn, Tags: [{ Key: node, Value: '' }] }, node)),
  );
  expect((await world.sns('ListTagsForResource', { ResourceArn })).all('Key').sort()).toEqual(['1', '2', '3']);
});

it('gives an address messages once it has its token confirmed, and keeps both from other users', async () => {
  const TopicArn = await topic('t-hook');
  const wanted = { TopicArn, Protocol: 'https', Endpoint: 'https://ann:secret@a.test/in?secret', Attributes: raw };
  expect((await as('hooks', 'Subscribe', { ...wanted, Endpoint: 'https://refused.test' })).one('Message')).toBe(
    'Invalid parameter: Endpoint: it is not allowed',
  );
  expect((await as('hooks', 'Subscribe', wanted)).one('SubscriptionArn')).toBe('pending confirmation');
  await publish(TopicArn, 'early');
  const [queue = ''] = queuesOf('t-hook');
  expect((await world.sqs('ReceiveMessage', { QueueUrl: queue }, 1, keys.all)).__type).toContain('AccessDenied');
  expect(`${(await world.sqs('ListQueues', {})).QueueUrls}`).not.toContain(queue);
  const [first, ...others] = await bodies(queue);
  const { SubscribeURL, Token } = JSON.parse(first!);
  expect(others).toEqual([]);
  expect(JSON.stringify(await pushOf('t-hook'))).not.toMatch(new RegExp(`secret|${Token}`));
  expect((await fetch(SubscribeURL.replace(Token, '0'.repeat(64)))).status).toBe(400);
  expect((await fetch(SubscribeURL)).status).toBe(200);
  const SubscriptionArn = (await as('hooks', 'ConfirmSubscription', { TopicArn, Token })).one('SubscriptionArn');
  await publish(TopicArn, 'late');
  expect(await bodies(queue)).toEqual(['late']);

  const endpoint = async (user: string) => (await as(user, 'ListSubscriptionsByTopic', { TopicArn })).one('Endpoint');
  expect([await endpoint('hooks'), await endpoint('rival')]).toEqual([
    'https://ann:****@a.test/in?secret',
    'https://a.test/****',
  ]);
  const change = { SubscriptionArn, AttributeName: 'FilterPolicy', AttributeValue: '{"a":[1]}' };
  expect((await as('rival', 'SetSubscriptionAttributes', change)).status).toBe(403);
  expect((await as('rival', 'Unsubscribe', { SubscriptionArn })).status).toBe(403);
  expect((await fetch(`${world.urls[0]}/?Action=Unsubscribe&SubscriptionArn=${SubscriptionArn}`)).status).toBe(403);
  await as('hooks', 'Unsubscribe', { SubscriptionArn });
  expect([queuesOf('t-hook'), await pushOf('t-hook')]).toEqual([[], undefined]);
});

it('gives a push a new queue with a new topic, whichever queue its definition names', async () => {
  const [first] = [await topic('t-first'), await topic('t-second')];
  const value = { topic: 't-first', url: 'http://a.test/', user: 'hooks' };
  await api('PUT', 'parameters/push/%2F/p', { value });
  await publish(first, 'm');
  const { queue } = (await pushOf('t-first')).value;
  await api('PUT', 'parameters/push/%2F/p', { value: { ...value, concurrency: 2 } });
  expect((await pushOf('t-first')).value).toMatchObject({ queue, concurrency: 2 });
  await api('PUT', 'parameters/push/%2F/p', { value: { ...value, topic: 't-second', queue } });
  expect((await pushOf('t-second')).value.queue).not.toBe(queue);
  expect(await bodies(queue)).toHaveLength(1);
});

it('imports a topic with its changes and subscriptions', async () => {
  const TopicArn = await topic('t-kept');
  await world.sns('SetTopicAttributes', { TopicArn, AttributeName: 'DisplayName', AttributeValue: 'Kept' });
  await subscribe(TopicArn, 'kept', raw);
  await api('PUT', 'parameters/push/%2F/kept', { value: { topic: 't-kept', url: 'http://a.test/', user: 'hooks' } });
  const { body: definitions } = await api('GET', 'definitions/%2F?secrets=true');
  await world.sns('DeleteTopic', { TopicArn });
  expect(await pushOf('t-kept')).toBeUndefined();
  expect((await api('POST', 'definitions/%2F', definitions)).status).toBeLessThan(300);
  expect((await world.sns('GetTopicAttributes', { TopicArn })).attributes).toMatchObject({
    DisplayName: 'Kept',
    SubscriptionsConfirmed: '2',
  });
  await publish(TopicArn, 'm');
  expect([await bodies('kept'), (await bodies(queuesOf('t-kept')[0]!)).length]).toEqual([['m'], 1]);
});
