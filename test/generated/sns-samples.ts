// A valid request for each operation of Amazon SNS, and for the push of a topic. An operation without a row here gets only a topic.

import { snsOperations } from '../../node/doors/sqs/sns/service.ts';
import type { Subscriber } from '../interop/sqs/subscriber.ts';
import type { Sample } from './http-samples.ts';
import { encoded, type WireRequest } from './http-wire.ts';
import { Embedded, type Fields, isBranch, textOf } from './json-trees.ts';
import { type Call, arnOf as queueArn } from './sqs-samples.ts';

const arnOf = (name: string) => `arn:aws:sns:eu-west-1:000000000000:${name}`;
const news = { TopicArn: arnOf('sns-news') };
const fifo = { TopicArn: arnOf('sns.fifo') };
const toSet = { TopicArn: arnOf('sns-set') };
const resource = { ResourceArn: toSet.TopicArn };

const Tags = [{ Key: 'a', Value: 'b' }];
const Policy = new Embedded({ Statement: [{ Sid: 'first' }] });
const filter = {
  a: [{ numeric: ['>', 0, '<=', 9] }, { exists: false }],
  $or: [{ b: [{ 'anything-but': { prefix: 'x' } }, { cidr: '127.0.0.0/8' }] }, { c: ['x', { wildcard: 'a*b' }] }],
};
const subscriptionAttributes = {
  RawMessageDelivery: 'true',
  FilterPolicy: new Embedded(filter),
  RedrivePolicy: new Embedded({ deadLetterTargetArn: queueArn('sqs-dead') }),
  DeliveryPolicy: new Embedded({
    healthyRetryPolicy: { numRetries: 1, minDelayTarget: 1, maxDelayTarget: 2 },
    throttlePolicy: { maxReceivesPerSecond: 100 },
    requestPolicy: { headerContentType: 'application/json' },
  }),
};
const byBody = { FilterPolicyScope: 'MessageBody', FilterPolicy: new Embedded({ order: filter }) };
const message = {
  Message: new Embedded({ order: { a: 1, b: ['text'] } }),
  Subject: 'subject',
  MessageAttributes: {
    a: { DataType: 'Number', StringValue: '1' },
    b: { DataType: 'String.Array', StringValue: new Embedded(['text', 1]) },
    'x-delay': { DataType: 'Binary', BinaryValue: 'AAAA' },
  },
};

const ofQueue = (name: string, Attributes = {}) => ({ Protocol: 'sqs', Endpoint: queueArn(name), Attributes });
const ofAddress = ({ host }: Subscriber, Attributes = {}) => ({
  Protocol: 'http',
  Endpoint: `http://user:password@${host}/`,
  Attributes,
  ReturnSubscriptionArn: true,
});

/** The calls that make the topics and subscriptions that the samples name. */
export const snsPreparations = (target: Subscriber): readonly (readonly [string, Fields])[] => [
  ['CreateTopic', { Name: 'sns-news' }],
  ['CreateTopic', { Name: 'sns-set' }],
  ['CreateTopic', { Name: 'sns.fifo', Attributes: { FifoTopic: 'true' } }],
  ['Subscribe', { ...news, ...ofQueue('sqs-work', subscriptionAttributes) }],
  ['Subscribe', { ...news, ...ofQueue('sqs-source', byBody) }],
  ['Subscribe', { ...news, ...ofAddress(target), Endpoint: `http://${target.host}/news` }],
  ['Subscribe', { ...fifo, ...ofQueue('sqs.fifo') }],
];

let made = 0;

type Input = (call: Call, target: Subscriber) => Fields | Promise<Fields>;

const newTopic = (call: Call) => call('CreateTopic', { Name: `sns-${++made}` });
const confirmation: Input = async (_, target) => ({
  ...news,
  Token: JSON.parse((await target.requests('/news', 1))[0]!.body).Token,
});
/** One input for the subscription of a queue, and one for that of an address. */
const subscribed = (more: Fields = {}): Input[] => [
  async (call) => ({ ...(await call('Subscribe', { ...toSet, ...ofQueue('sqs-work') })), ...more }),
  async (call, target) => ({ ...(await call('Subscribe', { ...toSet, ...ofAddress(target) })), ...more }),
];

const inputs: { readonly [operation: string]: readonly Input[] } = {
  CreateTopic: [() => ({ Name: `sns-${++made}`, Attributes: { DisplayName: 'name', Policy }, Tags })],
  DeleteTopic: [newTopic],
  ListTopics: [() => ({ NextToken: 'a' })],
  SetTopicAttributes: [() => ({ ...toSet, AttributeName: 'Policy', AttributeValue: Policy })],
  TagResource: [() => ({ ...resource, Tags })],
  UntagResource: [() => ({ ...resource, TagKeys: ['a'] })],
  ListTagsForResource: [() => resource],
  AddPermission: [() => ({ ...toSet, Label: `${++made}`, AWSAccountId: ['1'], ActionName: ['Publish'] })],
  RemovePermission: [() => ({ ...toSet, Label: 'first' })],
  Subscribe: [
    async (call) => ({ ...(await newTopic(call)), ...ofQueue('sqs-work', byBody) }),
    async (call, target) => ({ ...(await newTopic(call)), ...ofAddress(target, subscriptionAttributes) }),
  ],
  ConfirmSubscription: [confirmation],
  Unsubscribe: subscribed(),
  GetSubscriptionAttributes: subscribed(),
  SetSubscriptionAttributes: subscribed({ AttributeName: 'FilterPolicy', AttributeValue: new Embedded(filter) }),
  ListSubscriptions: [() => ({ NextToken: 'a' })],
  Publish: [
    () => ({ ...news, ...message }),
    () => ({ ...toSet, ...message }),
    () => ({ ...fifo, ...message, MessageGroupId: `${++made}`, MessageDeduplicationId: `${made}` }),
    () => ({ TargetArn: news.TopicArn, MessageStructure: 'json', Message: new Embedded({ default: 'a', sqs: 'b' }) }),
  ],
  PublishBatch: [() => ({ ...news, PublishBatchRequestEntries: [{ Id: 'a', ...message }] })],
};

/** Returns the parameters of the Query protocol: lists become `.member.N`, and attributes `.entry.N`. */
function parametersOf(prefix: string, value: unknown): string[] {
  if (value === undefined) return [];
  if (!isBranch(value) || value instanceof Embedded) return [`${prefix.slice(0, -1)}=${encoded(value)}`];
  return Object.entries(value).flatMap(([key, item], at) => {
    if (Array.isArray(value)) return parametersOf(`${prefix}member.${at + 1}.`, item);
    if (!prefix.endsWith('Attributes.')) return parametersOf(`${prefix}${encoded(key)}.`, item);
    const entry = prefix === 'Attributes.' ? { key, value: item } : { Name: key, Value: item };
    return parametersOf(`${prefix}entry.${at + 1}.`, entry);
  });
}

export const snsRequest = (operation: string, input: unknown): WireRequest => ({
  method: 'POST',
  target: '/',
  service: 'sns',
  headers: { 'content-type': 'application/x-www-form-urlencoded' },
  body: Buffer.from([`Action=${operation}`, ...parametersOf('', input)].join('&')),
});

function pushSample({ host }: Subscriber, method: string, target: string, wrap: (push: unknown) => Fields): Sample {
  const attributes = new Embedded(subscriptionAttributes);
  return {
    name: `${method} ${target}`,
    tree: () => ({ body: { topic: 'sns-set', url: `http://${host}/`, attributes, pending: false } }),
    wire: ({ body }) => ({
      method,
      target,
      headers: { 'content-type': 'application/json' },
      body: Buffer.from(textOf(wrap(body))),
    }),
  };
}

export const snsSamples = (call: Call, target: Subscriber): Sample[] => [
  ...Object.keys(snsOperations).flatMap((operation) =>
    (inputs[operation] ?? [() => toSet]).map((input) => ({
      name: operation,
      tree: async () => ({ body: await input(call, target) }),
      wire: ({ body }: Fields) => snsRequest(operation, body),
    })),
  ),
  {
    name: 'GET SubscribeURL',
    tree: async () => ({ query: await confirmation(call, target) }),
    wire: ({ query }) => ({
      method: 'GET',
      target: `/?${snsRequest('ConfirmSubscription', query).body}`,
      headers: {},
      body: Buffer.alloc(0),
    }),
  },
  pushSample(target, 'PUT', '/api/parameters/push/%2F/of-topic', (value) => ({ value })),
  pushSample(target, 'POST', '/api/definitions', (value) => ({
    parameters: [{ vhost: '/', component: 'push', name: 'imported', value }],
  })),
];
