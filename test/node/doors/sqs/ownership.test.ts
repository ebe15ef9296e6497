// SQS and SNS reach only the object that a request names, and leave the objects of other protocols alone.

import { expect, it } from 'vitest';
import { api, metadata, queueArn, topic, useWorld, world } from './sns/world.ts';

useWorld();

const errorOf = async (operation: string, input: object) => (await world.sqs(operation, input)).__type?.split('#')[1];

it("does not resolve the account of a deleted or unknown virtual host to '/'", async () => {
  await api('PUT', 'vhosts/gone', {});
  const { uid } = metadata().vhost('gone')!;
  await api('DELETE', 'vhosts/gone');
  await world.sqs('CreateQueue', { QueueName: 'orders' });
  const TopicArn = await topic('news');
  for (const account of [uid, uid + 100].map((number) => `${number}`.padStart(12, '0'))) {
    const elsewhere = (arn: string) => arn.replace('000000000000', account);
    expect(await errorOf('DeleteQueue', { QueueUrl: `http://localhost/${account}/orders` })).toBe('QueueDoesNotExist');
    expect(await errorOf('GetQueueUrl', { QueueName: 'orders', QueueOwnerAWSAccountId: account })).toBe(
      'QueueDoesNotExist',
    );
    expect((await world.sns('DeleteTopic', { TopicArn: elsewhere(TopicArn) })).code).toBe('NotFound');
    const subscription = { TopicArn, Protocol: 'sqs', Endpoint: elsewhere(queueArn('orders')) };
    expect((await world.sns('Subscribe', subscription)).code).toBe('InvalidParameter');
  }
  expect(metadata().queue('/', 'orders')).toBeDefined();
  expect(metadata().exchange('/', 'news')).toBeDefined();
});

it('neither lists, changes, purges nor deletes streams and the subscriptions of other protocols', async () => {
  const names = ['events', 'mqtt-subscription-sensorqos1', 'mqtt-share-workers', 'stomp-subscription-a', 'durable'];
  await api('PUT', 'vhosts/mixed', {});
  const key = await world.addSqsUser('cleaner', [{ vhost: 'mixed', configure: '.*', write: '.*', read: '.*' }]);
  const sqs = (operation: string, input: object) => world.sqs(operation, input, 1, key);
  for (const name of [...names, 'jobs'])
    await api('PUT', `queues/mixed/${name}`, {
      durable: true,
      arguments: { 'x-queue-type': name === 'events' ? 'stream' : 'quorum' },
    });
  await api('POST', 'bindings/mixed/e/amq.topic/q/durable', { arguments: { 'x-jms-subscription': true } });

  expect((await sqs('ListQueues', {})).QueueUrls).toEqual([expect.stringMatching(/\/jobs$/)]);
  for (const QueueUrl of names) {
    for (const operation of ['DeleteQueue', 'PurgeQueue', 'SetQueueAttributes']) {
      const { __type } = await sqs(operation, { QueueUrl, Attributes: { MessageRetentionPeriod: '60' } });
      expect([QueueUrl, operation, __type]).toEqual([QueueUrl, operation, 'com.amazonaws.sqs#UnsupportedOperation']);
    }
    expect(metadata().queue('mixed', QueueUrl)).toBeDefined();
  }
  expect((await sqs('CreateQueue', { QueueName: 'events' })).message).toContain("'events' is a stream");
  expect(await sqs('SendMessage', { QueueUrl: 'events', MessageBody: 'appended' })).toHaveProperty('MessageId');
});

it("does not reach the broker's internal queues", async () => {
  const { cluster } = world.cluster.node(1);
  const home = { node: cluster.node, incarnation: cluster.incarnation };
  const queue = { vhost: '/', name: 'amq.retained', durable: true, autoDelete: false, exclusive: null, home };
  await new Promise((resolve) => cluster.changeMetadata({ kind: 'declareQueue', ...queue, arguments: {} }, resolve));
  expect(metadata().queue('/', queue.name)).toBeDefined();
  const Endpoint = queueArn(queue.name);
  const subscribed = await world.sns('Subscribe', { TopicArn: await topic('hidden'), Protocol: 'sqs', Endpoint });
  expect(subscribed.one('Message')).toContain("queue 'amq.retained' does not exist");
  for (const operation of ['ReceiveMessage', 'PurgeQueue', 'DeleteQueue'])
    expect(await errorOf(operation, { QueueUrl: queue.name })).toBe('QueueDoesNotExist');
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: Endpoint, maxReceiveCount: 1 });
  const created = await world.sqs('CreateQueue', { QueueName: 'redriven', Attributes: { RedrivePolicy } });
  expect(created.Message).toContain('Dead letter target does not exist');
});

it('neither lists nor deletes an exchange that is not an SNS topic', async () => {
  await api('PUT', 'exchanges/%2F/plain', { type: 'direct', durable: true });
  expect((await world.sns('ListTopics', {})).all('TopicArn').join()).not.toContain('plain');
  await world.sns('DeleteTopic', { TopicArn: 'arn:aws:sns:eu-west-1:000000000000:plain' });
  expect(metadata().exchange('/', 'plain')).toBeDefined();
});
