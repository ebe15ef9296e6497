// What the queues of a topic get.

import { expect, it, onTestFinished } from 'vitest';
import { BrokerClient } from '../../../../support/broker-client.ts';
import { callSns } from '../../../../support/sns-client.ts';
import {
  api,
  bodies,
  drain,
  metadata,
  publish,
  queueArn,
  raw,
  subscribe,
  text,
  topic,
  useWorld,
  world,
} from './world.ts';

useWorld();

it('gives each queue the envelope or the raw message, if its filter passes', async () => {
  const TopicArn = await topic('forms');
  const arn = await subscribe(TopicArn, 'wrapped');
  await subscribe(TopicArn, 'raw', raw);
  await subscribe(TopicArn, 'red', { ...raw, FilterPolicy: '{"colour":["red"]}' });
  await subscribe(TopicArn, 'big', {
    ...raw,
    FilterPolicyScope: 'MessageBody',
    FilterPolicy: '{"n":[{"numeric":[">",5]}]}',
  });
  await subscribe(TopicArn, 'late', raw, { DelaySeconds: '900' });
  const MessageAttributes = { colour: text('red'), CC: text('other'), 'x-delay': text('99999') };
  const MessageId = (await publish(TopicArn, '{"n":1}', { Subject: 'ü', MessageAttributes })).one('MessageId');
  await publish(TopicArn, '{"default":"no","sqs":"{\\"n\\":6}"}', { MessageStructure: 'json' });
  expect((await bodies('wrapped')).map((body) => JSON.parse(body))).toMatchObject([
    {
      ...{ Type: 'Notification', MessageId, TopicArn, Subject: 'ü', Message: '{"n":1}' },
      MessageAttributes: { colour: { Type: 'String', Value: 'red' } },
      UnsubscribeURL: `${world.urls[1]}/?Action=Unsubscribe&SubscriptionArn=${arn}`,
    },
    { Message: '{"n":6}' },
  ]);
  expect(await drain('raw')).toMatchObject([{ Body: '{"n":1}', MessageAttributes }, { Body: '{"n":6}' }]);
  expect([await bodies('red'), await bodies('big'), await bodies('late')]).toEqual([['{"n":1}'], ['{"n":6}'], []]);
});

it('gives the largest message to queues of all shards, though no entry holds its copies', async () => {
  const TopicArn = await topic('large');
  const names = Array.from({ length: 10 }, (_, i) => `large-${i}`);
  for (const [i, name] of names.entries()) await subscribe(TopicArn, name, i < 6 ? {} : raw);
  expect(new Set(names.map((name) => metadata().queue('/', name)!.shard)).size).toBeGreaterThan(1);
  const message = '"ä\n'.repeat(65_536);
  expect((await publish(TopicArn, `${message}!`)).one('Message')).toContain('MaximumMessageSize is 262144 bytes');
  const answers = await Promise.all([1, 2, 3].map(() => publish(TopicArn, message)));
  expect(answers.map(({ code }) => code)).toEqual([null, null, null]);
  for (const [i, name] of names.entries())
    expect((await bodies(name)).map((body) => (i < 6 ? JSON.parse(body).Message : body) === message)).toEqual([
      true,
      true,
      true,
    ]);

  // Raw copies share their attributes only if their queues have the same delay.
  for (const [i, QueueUrl] of names.slice(6).entries())
    await world.sqs('SetQueueAttributes', { QueueUrl, Attributes: { DelaySeconds: `${i}` } });
  const refused = await publish(TopicArn, 'm', { MessageAttributes: { a: text('a'.repeat(250_000)) } });
  expect(refused.one('Message')).toContain('nothing was published');
  for (const name of names) expect(await bodies(name)).toEqual([]);
});

it('reaches no queue while one is full', async () => {
  const TopicArn = await topic('limited');
  await world.ask('PUT', 'small', { durable: true, arguments: { 'x-max-length': 1, 'x-overflow': 'reject-publish' } });
  for (const name of ['wide', 'small']) await subscribe(TopicArn, name, raw);
  await publish(TopicArn, 'first');
  const refused = await publish(TopicArn, 'second');
  expect([refused.status, refused.one('Message')]).toEqual([503, "nothing was published: queue 'small' is full"]);
  expect([await bodies('wide'), await bodies('small')]).toEqual([['first'], ['first']]);
});

it('keeps the order of a FIFO topic, and drops only its own repeats', async () => {
  const fifo = { FifoTopic: 'true', ContentBasedDeduplication: 'true' };
  const [TopicArn, other] = [await topic('a.fifo', fifo), await topic('b.fifo', fifo)];
  const arns = [];
  for (const one of [TopicArn, other]) arns.push(await subscribe(one, 'ordered.fifo', raw, { FifoQueue: 'true' }));
  expect(arns[0]!.split(':')[6]).not.toBe(arns[1]!.split(':')[6]);
  await subscribe(TopicArn, 'standard', raw);
  const texts = ['1', 'x'.repeat(200_000), '1', '3'];
  const PublishBatchRequestEntries = texts.map((Message, Id) => ({ Id, Message, MessageGroupId: 'g' }));
  const numbers = (await world.sns('PublishBatch', { TopicArn, PublishBatchRequestEntries })).all('SequenceNumber');
  expect([...new Set(numbers)].sort()).toEqual(numbers);
  expect(numbers).toHaveLength(4);
  await publish(other, '1', { MessageGroupId: 'g' });
  await publish(other, '5', { MessageGroupId: 'g', MessageDeduplicationId: 'five' });
  const got = await drain('ordered.fifo');
  expect(got.map(({ Body }) => Body[0])).toEqual([...'1x315']);
  expect(got[4].Attributes).toMatchObject({ MessageGroupId: 'g', MessageDeduplicationId: 'five' });
  expect(await bodies('standard')).toHaveLength(3);
  expect((await publish(TopicArn, 'm')).one('Message')).toContain('MessageGroupId');
});

it('misses and doubles nothing while requests to all nodes change the subscription', async () => {
  const TopicArn = await topic('changing');
  const SubscriptionArn = await subscribe(TopicArn, 'changed', raw);
  let [isOver, count] = [false, 0];
  const publishing = (async () => {
    while (!isOver) await publish(TopicArn, `${count++}`, { MessageAttributes: { a: text('b') } }, 1 + (count % 3));
  })();
  for (let round = 0; round < 6; round++) {
    const wanted = {
      FilterPolicy: `{"a":["b",${round}]}`,
      SubscriptionRoleArn: `r${round}`,
      DeliveryPolicy: `{"a":${round}}`,
    };
    await Promise.all(
      Object.entries(wanted).map(([AttributeName, AttributeValue], i) =>
        world.sns('SetSubscriptionAttributes', { SubscriptionArn, AttributeName, AttributeValue }, i + 1),
      ),
    );
    expect((await world.sns('GetSubscriptionAttributes', { SubscriptionArn })).attributes).toMatchObject(wanted);
  }
  isOver = true;
  await publishing;
  expect(await bodies('changed')).toEqual(Array.from({ length: count }, (_, i) => `${i}`));
  expect([...metadata().bindingsFrom('/', 'changing')]).toHaveLength(1);
});

it('shares the empty key with other protocols', async () => {
  const TopicArn = await topic('shared');
  await subscribe(TopicArn, 'takes-all', raw);
  await subscribe(TopicArn, 'wants-envelope');
  await world.ask('PUT', 'bound', { durable: true });
  await api('POST', 'bindings/%2F/e/shared/q/bound', { routing_key: '' });
  await publish(TopicArn, 'by SNS');
  await api('POST', 'exchanges/%2F/shared/publish', {
    routing_key: '',
    payload: 'by API',
    payload_encoding: 'string',
    properties: {},
  });
  for (const name of ['takes-all', 'bound']) expect(await bodies(name)).toEqual(['by SNS', 'by API']);
  expect(await bodies('wants-envelope')).toHaveLength(1);
});

it('refuses a subscription without a queue', async () => {
  const TopicArn = await topic('ending');
  const refused = await world.sns('Subscribe', { TopicArn, Protocol: 'sqs', Endpoint: queueArn('deleted') });
  expect(refused.one('Message')).toContain("queue 'deleted' does not exist");
});

it('passes on the trace, has the fields of a signature, and leaves out settings for SMS', async () => {
  const TopicArn = await topic('traced');
  await subscribe(TopicArn, 'traced');
  const input = { TopicArn, Message: 'm', MessageAttributes: { 'AWS.SNS.SMS.SenderID': text('shop') } };
  await callSns(world.urls[0]!, 'Publish', input, undefined, 0, { 'x-amzn-trace-id': 'Root=1-2' });
  const [{ Body, Attributes }] = await drain('traced');
  expect(Attributes.AWSTraceHeader).toBe('Root=1-2');
  expect(Object.keys(JSON.parse(Body)).join(' ')).toBe(
    'Type MessageId TopicArn Message Timestamp SignatureVersion Signature SigningCertURL UnsubscribeURL',
  );
});

it('reaches a subscriber without a queue behind a bound topic exchange', async () => {
  const TopicArn = await topic('broadcast');
  await api('POST', 'bindings/%2F/e/broadcast/e/amq.topic', { routing_key: '' });
  const heard: string[] = [];
  const { connection } = new BrokerClient(world.brokers[2]!, world.cluster);
  onTestFinished(() => connection.close());
  const opened = connection.openSubscriber({
    broadcast: ({ payload, bodyStart, bodyEnd }) => heard.push(payload.toString('utf8', bodyStart, bodyEnd)) > 0,
  });
  if (!opened.ok) throw opened.error;
  expect(await new Promise((reply) => opened.value.subscribe('#', reply))).toMatchObject({ ok: true });
  await publish(TopicArn, 'for all');
  await expect.poll(() => heard).toEqual(['for all']);
});

it('applies the selectors of queues behind a bound topic exchange', async () => {
  const TopicArn = await topic('selected');
  await world.sqs('CreateQueue', { QueueName: 'only-red' });
  await api('POST', 'bindings/%2F/e/selected/e/amq.topic', { routing_key: '' });
  const selector = { 'x-jms-selector': "colour = 'red'" };
  await api('POST', 'bindings/%2F/e/amq.topic/q/only-red', { routing_key: '#', arguments: selector });
  for (const colour of ['red', 'blue'])
    await publish(TopicArn, colour, { MessageAttributes: { colour: text(colour) } });
  expect(await bodies('only-red')).toEqual(['red']);
});
