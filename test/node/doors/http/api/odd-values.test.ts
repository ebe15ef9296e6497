// Values that JSON allows and JavaScript trips over are refused, or stored so that every door can name them.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { bindingKey } from '../../../../../node/doors/http/api/objects.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(1, 21);
  for (const queue of ['orders', 'other']) await world.ask('PUT', queue, { durable: true });
});
afterAll(() => world.close());

const noText = { toString: 0 };
const api = (method: string, path: string, body?: unknown) => world.ask(method, `../../${path}`, body);
const QueueUrl = 'orders';

it.each([
  ['POST', 'queues/%2F/orders/get', { count: noText }, 400],
  ['POST', 'queues/%2F/orders/get', { truncate: [noText] }, 400],
  ['POST', 'queues/%2F/orders/move', { to: noText }, 404],
  ['PUT', 'stream/super-streams/%2F/parts', { partitions: noText }, 400],
  ['PUT', 'vhosts/shop', { default_queue_type: noText }, 400],
  ['POST', 'definitions/%2F', { queues: [{ name: noText }] }, 400],
  ['POST', 'definitions/%2F', { exchanges: [{ name: noText }] }, 400],
])('%s %s refuses the object in %j', async (method, path, body, status) => {
  expect((await api(method, path, body)).status).toBe(status);
});

it('a message whose header x-death has objects in place of texts can be moved', async () => {
  const death = { queue: 'other', reason: noText, exchange: noText, time: noText, 'routing-keys': [noText] };
  const messages = [{ payload: 'dead', properties: { headers: { 'x-death': [death] } } }];
  await world.ask('POST', 'orders/messages?batch=true', { messages });
  expect((await world.ask('POST', 'orders/move', {})).body).toEqual({ moved: 1 });
});

it.each([
  ['ReceiveMessage', { MaxNumberOfMessages: noText }],
  ['SetQueueAttributes', { Attributes: { VisibilityTimeout: noText } }],
  ['SetQueueAttributes', { Attributes: { RedrivePolicy: 'null' } }],
  ['SetQueueAttributes', { Attributes: { RedrivePolicy: JSON.stringify({ maxReceiveCount: noText }) } }],
  ['SendMessage', { MessageBody: 'a', MessageSystemAttributes: { AWSTraceHeader: { StringValue: 1 } } }],
])('SQS refuses %s with %j', async (operation, input) => {
  expect((await world.sqs(operation, { QueueUrl, ...input })).__type).toMatch(/#Invalid/);
});

it('SQS refuses only the entry of a batch whose body is an object', async () => {
  const Entries = [noText, 'text'].map((MessageBody, at) => ({ Id: `${at}`, MessageBody }));
  const answer = await world.sqs('SendMessageBatch', { QueueUrl, Entries });
  expect(answer).toMatchObject({ Failed: [{ Id: '0' }], Successful: [{ Id: '1' }] });
});

it.each([
  [{ attributes: null, tags: null, createdAt: noText }],
  [{ attributes: { RedrivePolicy: '{', Policy: '{', VisibilityTimeout: 'x', DelaySeconds: noText } }],
  [{ attributes: { RedrivePolicy: '{"deadLetterTargetArn":"x","maxReceiveCount":1}' } }],
])('SQS ignores the invalid notes %j that another door has stored', async (notes) => {
  await world.ask('DELETE', 'noted');
  await world.ask('PUT', 'noted', { durable: true, arguments: { 'x-sqs': JSON.stringify(notes) } });
  const { Attributes } = await world.sqs('GetQueueAttributes', { QueueUrl: 'noted', AttributeNames: ['All'] });
  expect(Attributes).toMatchObject({ VisibilityTimeout: '30', DelaySeconds: '0', CreatedTimestamp: '0' });
  expect(await world.sqs('ListDeadLetterSourceQueues', { QueueUrl })).toEqual({});
});

it('a lone surrogate in a name is stored as U+FFFD, so that paths can name it', async () => {
  const bindings = [{ source: 'amq.topic', destination: 'a\ud800', routing_key: '\udc00' }];
  expect((await api('POST', 'definitions/%2F', { queues: [{ name: 'a\ud800' }], bindings })).status).toBe(200);
  expect((await api('GET', 'bindings/%2F/e/amq.topic/q/a\ufffd')).body).toMatchObject([{ routing_key: '\ufffd' }]);
  expect((await world.sqs('ListQueues', { QueueNamePrefix: 'a' })).QueueUrls[0]).toMatch(/\/a%EF%BF%BD$/);
});

it('a binding that an earlier release has stored with a lone surrogate has a key', () => {
  const destination = { kind: 'queue', name: 'orders' } as const;
  expect(bindingKey({ vhost: '/', source: 'a', destination, routingKey: '\ud800', arguments: {} })).toBe('%EF%BF%BD');
});

it.each(['null', '{"Statement":[null]}'])('SQS adds a permission to the policy %s', async (Policy) => {
  const key = await world.addSqsUser('owner', [{ vhost: '/', configure: '.*', write: '.*', read: '.*' }]);
  const Attributes = { Policy };
  expect(await world.sqs('SetQueueAttributes', { QueueUrl, Attributes }, 1, key)).toEqual({});
  const permission = { QueueUrl, Label: 'a', AWSAccountIds: ['1'], Actions: ['SendMessage'] };
  expect(await world.sqs('AddPermission', permission, 1, key)).toEqual({});
});
