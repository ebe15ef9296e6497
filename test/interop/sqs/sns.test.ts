// Amazon's SDKs and command line with a cluster as their SNS. One node takes the changes, another the publishes, and the third serves the queues.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { snsOperations } from '../../../node/doors/sqs/sns/service.ts';
import type { AccessKeyPair } from '../../support/sign-request.ts';
import { uniqueName } from '../brokers.ts';
import { cacheFolder, isMissing, python, source, useHarness } from '../programs.ts';
import { awsEnvironment } from './aws-environment.ts';
import { useSubscriber } from './subscriber.ts';

const subscriber = await useSubscriber();
const harness = useHarness({ settings: { 'bridges.allow': 'loopback' } });

async function api(method: string, path: string, body?: object): Promise<string> {
  const headers = { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' };
  const response = await fetch(`${harness().http[0]}/api/${path}`, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return text;
}

async function createUser(user: string, tags: string): Promise<AccessKeyPair> {
  await api('PUT', `users/${user}`, { password_hash: '', tags });
  await api('PUT', `permissions/%2F/${user}`, { configure: '.*', write: '.*', read: '.*' });
  return JSON.parse(await api('POST', `users/${user}/access-keys`));
}

let key: AccessKeyPair;
beforeAll(async () => {
  key = await createUser('shop', 'policymaker');
  // The programs inherit it.
  for (const [name, value] of Object.entries(awsEnvironment(harness().http[0]!, key))) vi.stubEnv(name, value);
});
afterAll(() => void vi.unstubAllEnvs());

const powertools = (...args: string[]) => ({ command: join(cacheFolder, 'handlers/bin/python'), args });
const lacksPowertools = isMissing('Powertools', powertools('-c', 'import aws_lambda_powertools'));

const sdkFile = join(cacheFolder, 'sqs', 'x.js');
const load = createRequire(sdkFile);
const finding = `require('node:module').createRequire(${JSON.stringify(sdkFile)}).resolve('@aws-sdk/client-sns')`;
const lacksSdk = isMissing('SDK for JavaScript', { command: process.execPath, args: ['-e', finding] });

const sdk = () => load('@aws-sdk/client-sns');
const optionsFor = (node: number, { id, secret }: AccessKeyPair) => ({
  endpoint: harness().http[node],
  region: 'eu-west-1',
  credentials: { accessKeyId: id, secretAccessKey: secret },
});
const sns = (node = 0, pair = key) => new (sdk().SNS)(optionsFor(node, pair));
const sqs = () => new (load('@aws-sdk/client-sqs').SQS)(optionsFor(2, key));

/** The topic of the current test. */
let TopicArn: string;
const createTopic = async () => void ({ TopicArn } = await sns().createTopic({ Name: uniqueName('topic') }));
const publish = (Message: string, more = {}) => sns(1).publish({ TopicArn, Message, ...more });
const raw = { RawMessageDelivery: 'true' };
const text = '<é & "😀">+';

async function createQueue() {
  const isFifo = TopicArn.endsWith('.fifo');
  const name = uniqueName('queue') + (isFifo ? '.fifo' : '');
  const { QueueUrl } = await sqs().createQueue({ QueueName: name, Attributes: isFifo ? { FifoQueue: 'true' } : {} });
  const { Attributes } = await sqs().getQueueAttributes({ QueueUrl, AttributeNames: ['QueueArn'] });
  /** Takes the first message. */
  const receive = async () => {
    const all = { MessageAttributeNames: ['All'], MessageSystemAttributeNames: ['All'] };
    const { Messages = [] } = await sqs().receiveMessage({ QueueUrl, WaitTimeSeconds: 20, ...all });
    expect(Messages).toHaveLength(1);
    await sqs().deleteMessage({ QueueUrl, ReceiptHandle: Messages[0].ReceiptHandle });
    return Messages[0];
  };
  return { name, arn: Attributes.QueueArn, receive };
}

async function subscribeQueue(Attributes = {}) {
  const queue = await createQueue();
  const { SubscriptionArn } = await sns().subscribe({ TopicArn, Protocol: 'sqs', Endpoint: queue.arn, Attributes });
  return { ...queue, SubscriptionArn };
}

describe.skipIf(lacksSdk)('topics, by the SDK for JavaScript', () => {
  beforeEach(createTopic);

  test('a topic keeps its attributes, permissions and tags until it is deleted', async () => {
    const attributes = async () => (await sns(1).getTopicAttributes({ TopicArn })).Attributes;
    await sns().setTopicAttributes({ TopicArn, AttributeName: 'DisplayName', AttributeValue: text });
    await sns().addPermission({ TopicArn, Label: 'friends', AWSAccountId: ['111122223333'], ActionName: ['Publish'] });
    expect(await attributes()).toMatchObject({ DisplayName: text, Policy: expect.stringContaining('friends') });
    await sns().removePermission({ TopicArn, Label: 'friends' });
    expect((await attributes()).Policy).not.toContain('friends');
    const [ResourceArn, Tags] = [TopicArn, ['old', 'new'].map((Key) => ({ Key, Value: text }))];
    await sns().tagResource({ ResourceArn, Tags });
    await sns().untagResource({ ResourceArn, TagKeys: ['old'] });
    expect((await sns(1).listTagsForResource({ ResourceArn })).Tags).toEqual(Tags.slice(1));
    await sns().deleteTopic({ TopicArn });
    await expect(attributes()).rejects.toBeInstanceOf(sdk().NotFoundException);
  });

  test('each refusal has its class', async () => {
    const numbers = (length: number) => Array.from({ length }, (_, i) => `${i}`);
    const batch = (ids: string[], Message = 'a') =>
      sns().publishBatch({ TopicArn, PublishBatchRequestEntries: ids.map((Id) => ({ Id, Message })) });
    const untagged = sns(0, await createUser('untagged', ''));
    const refusals = {
      InvalidParameter: () => publish(''),
      InvalidParameterValue: () => publish('a', { MessageAttributes: { a: { DataType: 'Number', StringValue: 'x' } } }),
      AuthorizationError: () =>
        untagged.subscribe({ TopicArn, Protocol: 'http', Endpoint: `http://${subscriber.host}` }),
      ResourceNotFound: () => sns().listTagsForResource({ ResourceArn: `${TopicArn}-absent` }),
      TagLimitExceeded: () =>
        sns().tagResource({ ResourceArn: TopicArn, Tags: numbers(51).map((Key) => ({ Key, Value: 'a' })) }),
      EmptyBatchRequest: () => batch([]),
      TooManyEntriesInBatchRequest: () => batch(numbers(11)),
      BatchEntryIdsNotDistinct: () => batch(['a', 'a']),
      InvalidBatchEntryId: () => batch(['a b']),
      BatchRequestTooLong: () => batch(['a', 'b'], 'x'.repeat(140_000)),
    };
    for (const [name, call] of Object.entries(refusals))
      await expect(call(), name).rejects.toBeInstanceOf(sdk()[`${name}Exception`]);
    const forger = sns(0, { ...key, secret: 'wrong' });
    await expect(forger.listTopics({})).rejects.toMatchObject({ name: 'SignatureDoesNotMatch' });
  });

  test('paginators list each topic and subscription once', async () => {
    const [client, queues] = [sns(), sqs()];
    const create = async (Name: string) => {
      await queues.createQueue({ QueueName: Name });
      const Endpoint = `arn:aws:sqs:eu-west-1:000000000000:${Name}`;
      return {
        ...(await client.createTopic({ Name })),
        ...(await client.subscribe({ TopicArn, Protocol: 'sqs', Endpoint })),
      };
    };
    const made = await Promise.all(Array.from({ length: 101 }, (_, i) => create(`page-${i}`)));
    for (const [list, item] of [
      ['Topics', 'Topic'],
      ['Subscriptions', 'Subscription'],
      ['SubscriptionsByTopic', 'Subscription'],
    ]) {
      const pages = [];
      for await (const page of sdk()[`paginateList${list}`]({ client: sns(1) }, { TopicArn }))
        pages.push(page[`${item}s`]);
      expect(pages, list).toHaveLength(2);
      const arns = pages.flat().map((one) => one[`${item}Arn`]);
      expect(arns).toEqual([...new Set(arns)]);
      expect(arns).toEqual(expect.arrayContaining(made.map((one) => one[`${item}Arn`])));
    }
  });
});

describe.skipIf(lacksSdk)('queues, by the SDK for JavaScript', () => {
  beforeEach(createTopic);

  test('a message arrives raw and in an envelope', async () => {
    const [plain, wrapped] = [await subscribeQueue(raw), await subscribeQueue()];
    const MessageAttributes = { key: { DataType: 'Binary', BinaryValue: Uint8Array.of(0, 255) } };
    const { MessageId } = await publish(text, { Subject: 'news', MessageAttributes });
    expect(await plain.receive()).toMatchObject({ Body: text, MessageAttributes });
    expect(JSON.parse((await wrapped.receive()).Body)).toMatchObject({
      ...{ Type: 'Notification', MessageId, TopicArn, Subject: 'news', Message: text },
      MessageAttributes: { key: { Type: 'Binary', Value: 'AP8=' } },
    });
  });

  test.skipIf(lacksPowertools)('Powertools unwraps the message from the event of a pushed queue', async () => {
    const { name } = await subscribeQueue();
    await publish(JSON.stringify({ text }));
    const value = { queue: name, url: `http://${subscriber.host}/function`, format: 'lambda' };
    await api('PUT', 'parameters/push/%2F/function', { value });
    const [event] = await subscriber.requests('/function', 1);
    const script = `import json, sys
from aws_lambda_powertools.utilities.parser import envelopes, parse
print(json.dumps(parse(json.loads(sys.argv[1]), dict, envelopes.SnsSqsEnvelope)))`;
    const printed = await harness()
      .start(powertools('-c', script, event!.body))
      .finished();
    expect(JSON.parse(printed.join(''))).toEqual([{ text }]);
  });

  test('a filter on the body counts until it is removed', async () => {
    const filter = { FilterPolicyScope: 'MessageBody', FilterPolicy: '{"file":{"name":[{"suffix":".png"}]}}' };
    const { SubscriptionArn, receive } = await subscribeQueue({ ...raw, ...filter });
    expect((await sns(1).getSubscriptionAttributes({ SubscriptionArn })).Attributes).toMatchObject(filter);
    for (const name of ['notes.txt', 'cat.png']) await publish(JSON.stringify({ file: { name } }));
    expect((await receive()).Body).toContain('cat.png');
    await sns().setSubscriptionAttributes({ SubscriptionArn, AttributeName: 'FilterPolicy', AttributeValue: '{}' });
    await publish('any');
    expect((await receive()).Body).toBe('any');
  });

  test('a FIFO topic keeps the order of a batch, and drops its repeat', async () => {
    ({ TopicArn } = await sns().createTopic({ Name: 'orders.fifo', Attributes: { FifoTopic: 'true' } }));
    const { receive } = await subscribeQueue(raw);
    const inGroup = (id: string) => ({ MessageGroupId: 'g', MessageDeduplicationId: id });
    const entries = [...'abac'].map((Message, i) => ({ Id: `${i}`, Message, ...inGroup(Message) }));
    expect(await sns(1).publishBatch({ TopicArn, PublishBatchRequestEntries: entries })).toMatchObject({
      Successful: entries.map(({ Id }) => ({ Id, SequenceNumber: expect.stringMatching(/^\d{20}$/) })),
      Failed: [],
    });
    for (const Body of 'abc') expect(await receive()).toMatchObject({ Body, Attributes: inGroup(Body) });
  });
});

/** `request(n)` waits for the n-th request after the confirmation. */
async function subscribeAddress(Attributes = {}, login = '') {
  const path = `/${uniqueName('hook')}?a=b`;
  const Endpoint = `http://${login}${subscriber.host}${path}`;
  const { SubscriptionArn } = await sns().subscribe({ TopicArn, Protocol: 'http', Endpoint, Attributes });
  expect(SubscriptionArn).toBe('pending confirmation');
  const request = async (number: number) => (await subscriber.requests(path, number + 1))[number]!;
  const { Token, SubscribeURL } = JSON.parse((await request(0)).body);
  return { request, SubscribeURL, confirm: () => sns(2).confirmSubscription({ TopicArn, Token }) };
}

describe.skipIf(lacksSdk)('HTTP addresses, by the SDK for JavaScript', () => {
  beforeEach(createTopic);
  const subscriptions = async () => (await sns(1).listSubscriptionsByTopic({ TopicArn })).Subscriptions;

  test('messages begin with the visit of the SubscribeURL, and have the headers of SNS', async () => {
    const { request, SubscribeURL } = await subscribeAddress();
    expect((await request(0)).headers['x-amz-sns-message-type']).toBe('SubscriptionConfirmation');
    expect(await subscriptions()).toMatchObject([{ SubscriptionArn: 'PendingConfirmation' }]);
    await publish('early');
    expect(new URL(SubscribeURL).origin).toBe(harness().http[0]);
    const answer = await (await fetch(SubscribeURL)).text();
    const [{ SubscriptionArn }] = await subscriptions();
    expect(answer).toContain(`<SubscriptionArn>${SubscriptionArn}<`);
    const { MessageId } = await publish(text);
    const { headers, body } = await request(1);
    expect(JSON.parse(body)).toMatchObject({ Type: 'Notification', MessageId, TopicArn, Message: text });
    expect(headers).toMatchObject({
      'content-type': 'text/plain; charset=UTF-8',
      'x-amz-sns-message-type': 'Notification',
      'x-amz-sns-message-id': MessageId,
      'x-amz-sns-topic-arn': TopicArn,
      'x-amz-sns-subscription-arn': SubscriptionArn,
    });
    await sns().unsubscribe({ SubscriptionArn });
    expect(await subscriptions()).toEqual([]);
  });

  test('a raw message comes with the user and password of its address, which lists hide', async () => {
    const DeliveryPolicy = JSON.stringify({ requestPolicy: { headerContentType: 'application/xml' } });
    const { request, confirm } = await subscribeAddress({ ...raw, DeliveryPolicy }, 'ann:p%40ss@');
    const { SubscriptionArn } = await confirm();
    await publish(text);
    const authorization = `Basic ${btoa('ann:p@ss')}`;
    expect((await request(0)).headers).toMatchObject({ authorization });
    const headers = { authorization, 'content-type': 'application/xml', 'x-amz-sns-rawdelivery': 'true' };
    expect(await request(1)).toMatchObject({ body: text, headers });
    expect(await subscriptions()).toMatchObject([{ SubscriptionArn, Endpoint: expect.stringContaining('ann:****@') }]);
  });

  test('a failed message is retried, and then goes to the queue of the RedrivePolicy', async () => {
    const dead = await createQueue();
    const { request, confirm } = await subscribeAddress({
      ...raw,
      DeliveryPolicy: JSON.stringify({ healthyRetryPolicy: { numRetries: 1, minDelayTarget: 1, maxDelayTarget: 1 } }),
      RedrivePolicy: JSON.stringify({ deadLetterTargetArn: dead.arn }),
    });
    await confirm();
    const { MessageId } = await publish('fail');
    expect((await dead.receive()).Body).toBe('fail');
    await publish('next');
    const tried = { body: 'fail', headers: { 'x-amz-sns-message-id': MessageId } };
    expect(await Promise.all([1, 2, 3].map(request))).toMatchObject([tried, tried, { body: 'next' }]);
  });
});

test.skipIf(lacksPowertools)('the SDK for Python uses every operation', async () => {
  const round = powertools(source('python/sns_round.py'), harness().http.join(), uniqueName('round'));
  expect(await harness().start(round).finished()).toEqual(Object.keys(snsOperations).sort());
});

test.skipIf(lacksSdk || isMissing('Python', python('-c', 'import awscli')))('the command line publishes', async () => {
  await createTopic();
  const { receive } = await subscribeQueue();
  const flags = ['--endpoint-url', harness().http[1]!, '--output', 'text'];
  const aws = python('-m', 'awscli', ...flags, 'sns', 'publish', '--topic-arn', TopicArn, '--message', 'hello');
  const [MessageId] = await harness().start(aws).finished();
  expect(JSON.parse((await receive()).Body)).toMatchObject({ MessageId, Message: 'hello' });
});
