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
