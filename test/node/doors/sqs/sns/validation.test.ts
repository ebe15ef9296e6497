// Input that Amazon SNS rejects.

import { expect, it } from 'vitest';
import { bodies, publish, queueArn, subscribe, topic, useWorld, world } from './world.ts';

useWorld();

it("a topic's MaximumMessageSize decides which messages are too long", async () => {
  const [large, small] = [
    await topic('large', { MaximumMessageSize: '1048576' }),
    await topic('small', { MaximumMessageSize: '1024' }),
  ];
  await subscribe(large, 'large');
  const sizes = [
    [large, 1_000_000],
    [large, 1_048_577],
    [small, 1024],
    [small, 1025],
    [await topic('usual'), 262_145],
  ] as const;
  const statuses = [];
  for (const [arn, size] of sizes) statuses.push((await publish(arn, 'x'.repeat(size))).status);
  expect(statuses).toEqual([200, 400, 200, 400, 400]);
  expect(JSON.parse((await bodies('large'))[0]!).Message).toHaveLength(1_000_000);
  const address = await world.sns('Subscribe', { TopicArn: large, Protocol: 'http', Endpoint: 'http://127.0.0.1:1/' });
  expect(address.one('Message')).toContain('must be queues');
});

it('invalid attributes and actions get status 400', async () => {
  const TopicArn = await topic('strict');
  const SubscriptionArn = await subscribe(
    await topic('strict.fifo', { FifoTopic: 'true' }),
    'strict.fifo',
    {},
    { FifoQueue: 'true' },
  );
  await world.sqs('CreateQueue', { QueueName: 'plain' });
  const withAttribute = (name: string, DataType: string) =>
    publish(TopicArn, 'm', { MessageAttributes: { [name]: { DataType, StringValue: '1' } } });
  const ofTopic = (AttributeName: string, AttributeValue: string) =>
    world.sns('SetTopicAttributes', { TopicArn, AttributeName, AttributeValue });
  const ofSubscription = (AttributeName: string, AttributeValue: string) =>
    world.sns('SetSubscriptionAttributes', { SubscriptionArn, AttributeName, AttributeValue });
  const permit = (action: string) =>
    world.sns('AddPermission', { TopicArn, Label: action, AWSAccountId: ['000000000000'], ActionName: [action] });
  const invalid = await Promise.all([
    ...['.a', 'a.', 'a..b'].map((name) => withAttribute(name, 'String')),
    withAttribute('a', 'Number.'),
    ...['1023', '1048577', '2e3'].map((size) => ofTopic('MaximumMessageSize', size)),
    ofTopic('SignatureVersion', '3'),
    ofTopic('TracingConfig', 'On'),
    ofTopic('SQSSuccessFeedbackSampleRate', '101'),
    ofTopic('FifoTopic', 'false'),
    ofSubscription('RawMessageDelivery', ''),
    ofSubscription('RedrivePolicy', JSON.stringify({ deadLetterTargetArn: queueArn('plain') })),
    permit('Dance'),
  ]);
  expect(invalid.map(({ status }) => status)).toEqual(invalid.map(() => 400));
  const valid = [
    await withAttribute('a.b', 'Number.int'),
    await ofTopic('TracingConfig', 'Active'),
    await permit('Publish'),
  ];
  expect(valid.map(({ status }) => status)).toEqual([200, 200, 200]);
});
