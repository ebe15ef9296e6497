// Policies and encryption attributes are enforced or rejected, and a long poll ends with its access key.

import { expect, it, onTestFinished, vi } from 'vitest';
import { RequestClient } from '../../../../node/broker/client.ts';
import { noteForwarded } from '../../../../node/doors/http-kit/client-address.ts';
import { checkPolicy } from '../../../../node/doors/sqs/access-policy.ts';
import { isSecure } from '../../../../node/doors/sqs/origin.ts';
import { api, bodies, metadata, publish, topic, useWorld, world } from './sns/world.ts';

useWorld();

const everything = [{ vhost: '/', configure: '.*', write: '.*', read: '.*' }];
const Condition = { Bool: { 'aws:SecureTransport': 'false' } };
const policy = (more: object) =>
  JSON.stringify({ Statement: [{ Effect: 'Deny', Principal: '*', Action: 'sqs:*', Condition, ...more }] });
const errorIn = (output: { __type?: string }) => output.__type?.split('#')[1];

it.each([
  { Condition: undefined },
  { Condition: { ...Condition, StringEquals: { 'aws:SourceVpc': 'vpc-1' } } },
  { Condition: { Bool: { 'aws:SecureTransport': 'true' } } },
  { Principal: { AWS: 'arn:aws:iam::123456789012:root' } },
  { Action: undefined, NotAction: 'sqs:SendMessage' },
])('rejects a Deny statement that it would not enforce: %j', async (more) => {
  const Attributes = { Policy: policy(more) };
  expect(errorIn(await world.sqs('CreateQueue', { QueueName: 'denied', Attributes }))).toBe('InvalidAttributeValue');
  expect((await world.sns('CreateTopic', { Name: 'denied', Attributes })).code).toBe('InvalidParameter');
  const change = { TopicArn: await topic('open'), AttributeName: 'Policy', AttributeValue: Attributes.Policy };
  expect((await world.sns('SetTopicAttributes', change)).code).toBe('InvalidParameter');
});

it('denies the listed actions without TLS, and lets an administrator remove the policy', async () => {
  const [user, root] = [
    await world.addSqsUser('plain', everything),
    await world.addSqsUser('root', everything, ['administrator']),
  ];
  const Policy = policy({ Action: ['SQS:Send*', 'sqs:SetQueueAttributes'], Resource: 'arn:aws:sqs:*:*:sec*' });
  const { QueueUrl } = await world.sqs('CreateQueue', { QueueName: 'secret', Attributes: { Policy } });
  const send = { QueueUrl, Entries: [{ Id: '1', MessageBody: 'salary' }] };
  expect((await world.sqs('SendMessageBatch', send)).Message).toContain('denies SendMessageBatch without TLS');
  expect(await bodies(QueueUrl)).toEqual([]);
  const removal = { QueueUrl, Attributes: { Policy: '' } };
  expect(errorIn(await world.sqs('SetQueueAttributes', removal, 1, user))).toBe('AccessDeniedException');
  expect(await world.sqs('SetQueueAttributes', removal, 1, root)).toEqual({});
  expect((await world.sqs('SendMessageBatch', send)).Successful).toHaveLength(1);

  const TopicArn = await topic('secret', { Policy: policy({ Action: 'sns:Publish' }) });
  expect((await publish(TopicArn, 'salary')).code).toBe('AuthorizationError');
});

it('counts a request as secure if it came by TLS, or a trusted proxy says so', () => {
  const request = (socket: object, trustsProxy: boolean) => {
    const headers = { 'x-forwarded-proto': 'https', 'x-forwarded-for': '192.0.2.7' };
    const made = { headers, socket: { remoteAddress: '192.0.2.1', ...socket } } as never;
    noteForwarded(made, (address) => trustsProxy && address === '192.0.2.1');
    return made;
  };
  const requests = [request({ encrypted: true }, false), request({}, true), request({}, false)];
  expect(requests.map(isSecure)).toEqual([true, true, false]);
  const principal = { user: 'ann', uid: 1, tags: [] };
  const check = (isSecure: boolean) => () =>
    checkPolicy({ isSecure, principal }, 'sqs', 'SendMessage', 'secret', { Policy: policy({}) });
  expect(check(true)).not.toThrow();
  expect(check(false)).toThrow('without TLS');
});

it('rejects KMS keys, and reports whether the disk is encrypted', async () => {
  const kms = { KmsMasterKeyId: 'alias/aws/sqs' };
  expect((await world.sqs('CreateQueue', { QueueName: 'kms', Attributes: kms })).message).toContain('encryption.key');
  expect((await world.sns('CreateTopic', { Name: 'kms', Attributes: kms })).one('Message')).toContain('encryption.key');

  const Attributes = { SqsManagedSseEnabled: 'true', KmsMasterKeyId: '', KmsDataKeyReusePeriodSeconds: '300' };
  for (let round = 0; round < 2; round++)
    expect(await world.sqs('CreateQueue', { QueueName: 'managed', Attributes })).toHaveProperty('QueueUrl');
  const read = async (node: number) =>
    (await world.sqs('GetQueueAttributes', { QueueUrl: 'managed', AttributeNames: ['SqsManagedSseEnabled'] }, node))
      .Attributes;
  expect(await read(1)).toEqual({ SqsManagedSseEnabled: 'false' });
  const { cluster } = world.cluster.node(2);
  const encrypted = { ...cluster.status(), encryption: { isOn: true, filesLeft: 0 } };
  const status = vi.spyOn(cluster, 'status').mockReturnValue(encrypted);
  onTestFinished(() => status.mockRestore());
  expect(await read(2)).toEqual({ SqsManagedSseEnabled: 'true' });
});

it('still opens and changes a queue and a topic with attributes that are now rejected', async () => {
  const attributes = { KmsMasterKeyId: 'key', Policy: policy({ Action: '*:Purge*', Condition: undefined }) };
  const notes = JSON.stringify({ attributes });
  await api('PUT', 'queues/%2F/stored', { durable: true, arguments: { 'x-sqs': notes } });
  await api('PUT', 'exchanges/%2F/stored', { type: 'direct', durable: true, arguments: { 'x-sns': notes } });
  expect(await world.sqs('SetQueueAttributes', { QueueUrl: 'stored', Attributes: { DelaySeconds: '1' } })).toEqual({});
  const TopicArn = await topic('stored');
  const change = { TopicArn, AttributeName: 'DisplayName', AttributeValue: 'Stored' };
  expect((await world.sns('SetTopicAttributes', change)).code).toBeNull();
  const { Attributes } = await world.sqs('GetQueueAttributes', { QueueUrl: 'stored', AttributeNames: ['All'] });
  for (const shown of [Attributes, (await world.sns('GetTopicAttributes', { TopicArn })).attributes])
    expect([shown.Policy, shown.KmsMasterKeyId]).toEqual([attributes.Policy, undefined]);
});

it.each([
  ['always', { Action: ['sqs:SendMessage', 'sns:Publish'], Condition: undefined }],
  ['by-vpc', { Action: ['sqs:Send*', 'sns:Pub*'], Condition: { StringNotEquals: { 'aws:SourceVpc': 'vpc-1' } } }],
  ['by-not-action', { Action: undefined, NotAction: ['*:Get*', 'sqs:ReceiveMessage'], Condition: undefined }],
])('applies a stored Deny statement to every caller until an administrator replaces it: %s', async (name, more) => {
  const root = await world.addSqsUser(`root-${name}`, everything, ['administrator']);
  const attributes = { Policy: policy(more) };
  const notes = JSON.stringify({ attributes });
  await api('PUT', `queues/%2F/${name}`, { durable: true, arguments: { 'x-sqs': notes } });
  await api('PUT', `exchanges/%2F/${name}`, { type: 'direct', durable: true, arguments: { 'x-sns': notes } });
  const [send, TopicArn] = [{ QueueUrl: name, MessageBody: 'salary' }, `arn:aws:sns:eu-west-1:000000000000:${name}`];
  expect((await world.sqs('SendMessage', send)).Message).toContain('applies to every caller');
  expect((await publish(TopicArn, 'salary')).code).toBe('AuthorizationError');
  expect(await bodies(name)).toEqual([]);
  const overTls = { isSecure: true, principal: { user: 'ann', uid: 1, tags: [] } };
  expect(() => checkPolicy(overTls, 'sqs', 'SendMessage', name, attributes)).toThrow('denies SendMessage');

  await world.sqs('SetQueueAttributes', { QueueUrl: name, Attributes: { Policy: '' } }, 1, root);
  await world.sns('SetTopicAttributes', { TopicArn, AttributeName: 'Policy', AttributeValue: '{}' }, 1, root);
  expect(await world.sqs('SendMessage', send)).toHaveProperty('MessageId');
  expect((await publish(TopicArn, 'salary')).code).toBeNull();
});

it.each([
  ['key', 'UnrecognizedClientException'],
  ['permission', 'AccessDeniedException'],
])('gives a long poll no message after its %s was removed', async (lost, error) => {
  const name = `without-${lost}`;
  const key = await world.addSqsUser(name, everything);
  const { QueueUrl } = await world.sqs('CreateQueue', { QueueName: name });
  const receive = vi.spyOn(RequestClient.prototype, 'receive');
  onTestFinished(() => receive.mockRestore());
  const poll = world.sqs('ReceiveMessage', { QueueUrl, WaitTimeSeconds: 20 }, 2, key);
  await vi.waitUntil(() => receive.mock.calls.length > 0);
  if (lost === 'key') await api('DELETE', `users/${name}/access-keys/${key.id}`);
  else await api('PUT', `permissions/%2F/${name}`, { configure: '', write: '', read: '' });
  expect(metadata().access.userByAccessKey(key.id) === undefined).toBe(lost === 'key');
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'salary' });
  expect(errorIn(await poll)).toBe(error);
  const wanted = { QueueUrl, WaitTimeSeconds: 5, AttributeNames: ['ApproximateReceiveCount'] };
  expect((await world.sqs('ReceiveMessage', wanted)).Messages).toMatchObject([
    { Body: 'salary', Attributes: { ApproximateReceiveCount: '1' } },
  ]);
});
