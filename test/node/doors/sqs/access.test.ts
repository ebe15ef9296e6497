// Rights of users by Amazon SQS: on queues, without an access key, and what is refused to web pages and proxies.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { isInForce } from '../../../../cluster/index.ts';
import { redriveRefusal } from '../../../../node/broker/topology/redrive-policy.ts';
import { isLocalProgram } from '../../../../node/doors/sqs/local-programs.ts';
import { originOf } from '../../../../node/doors/sqs/origin.ts';
import { needs } from '../../../../node/doors/sqs/rights.ts';
import { operations } from '../../../../node/doors/sqs/service.ts';
import { HttpWorld } from '../../../support/http-world.ts';
import type { AccessKeyPair } from '../../../support/sign-request.ts';

it('each operation has a row in the table of rights', () => {
  expect(Object.keys(needs).sort()).toEqual(Object.keys(operations).sort());
});

describe('a user', () => {
  let world: HttpWorld;
  let url: string;
  let keys: { readonly [name in 'sender' | 'owner' | 'reader' | 'stranger']: AccessKeyPair };
  const arn = (name: string) => `arn:aws:sqs:eu-west-1:000000000000:${name}`;
  const redriveTo = (name: string) => ({
    RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arn(name), maxReceiveCount: 1 }),
  });

  beforeAll(async () => {
    world = await HttpWorld.start(1, 31);
    const { metadata } = world.cluster.node(1).cluster;
    await vi.waitUntil(() => isInForce('tenants', metadata.machineVersion));
    const rights = (configure: string, write: string, read: string) => [{ vhost: '/', configure, write, read }];
    keys = {
      sender: await world.addSqsUser('sender', rights('^own', '^(orders|own|amq\\.default)', '^own')),
      owner: await world.addSqsUser('owner', rights('^orders$', '^none$', '^orders$')),
      reader: await world.addSqsUser('reader', rights('^none$', '^none$', '^orders$')),
      stranger: await world.addSqsUser('stranger', []),
    };
    url = (await world.sqs('CreateQueue', { QueueName: 'orders' })).QueueUrl;
    for (const QueueName of ['own', 'letters']) await world.sqs('CreateQueue', { QueueName });
  });
  afterAll(() => world.close());

  const errorOf = async (operation: string, input: object, by: keyof typeof keys) => {
    world.audit.length = 0;
    const { __type = 'none' } = await world.sqs(operation, input, 1, keys[by]);
    const error = `${__type}`.split('#').at(-1);
    // Each refusal has its line in the audit log.
    const line = { user: by, remoteAddress: expect.stringContaining('127.0.0.1'), details: { operation } };
    const noted = world.audit.filter(({ event }) => event === 'refused');
    expect(noted).toMatchObject(error === 'AccessDeniedException' ? [line] : []);
    return error;
  };

  it('needs configure on a queue to change it', async () => {
    const changes = [
      ['SetQueueAttributes', { QueueUrl: url, Attributes: { VisibilityTimeout: '5' } }],
      ['TagQueue', { QueueUrl: url, Tags: { a: 'b' } }],
      ['UntagQueue', { QueueUrl: url, TagKeys: ['a'] }],
      ['AddPermission', { QueueUrl: url, Label: 'a', AWSAccountIds: ['1'], Actions: ['*'] }],
      ['RemovePermission', { QueueUrl: url, Label: 'a' }],
    ] as const;
    for (const [operation, input] of changes) {
      for (const by of ['sender', 'reader', 'stranger'] as const)
        expect([operation, by, await errorOf(operation, input, by)]).toEqual([operation, by, 'AccessDeniedException']);
      expect([operation, await errorOf(operation, input, 'owner')]).toEqual([operation, 'none']);
    }
  });

  it('names no account for dead letters that a later virtual host could get', async () => {
    const policyOf = (account: string) => ({
      RedrivePolicy: JSON.stringify({ deadLetterTargetArn: `arn:aws:sqs:r:${account}:own`, maxReceiveCount: 1 }),
    });
    const { QueueUrl } = await world.sqs('CreateQueue', { QueueName: 'own-early' });
    const set = (account: string) =>
      errorOf('SetQueueAttributes', { QueueUrl, Attributes: policyOf(account) }, 'sender');
    expect(await set('000000000007')).toBe('AccessDeniedException');
    expect(await set('123456789012')).toBe('none');

    const { metadata } = world.cluster.node(1).cluster;
    const principal = { user: 'sender', uid: metadata.access.user('sender')!.uid, tags: [] };
    const byAnotherDoor = (account: string) =>
      redriveRefusal(metadata, principal, { vhost: '/', name: 'own-early' }, { attributes: policyOf(account) });
    expect(byAnotherDoor('000000000007')?.message).toContain(
      'the account 000000000007 in the ARN of the dead-letter queue does not match',
    );
    expect(byAnotherDoor('000000000000')).toBeNull();
  });

  it('sends the dead letters of a queue only where he may write, and only if he may read it', async () => {
    const set = (by: keyof typeof keys, Attributes: object) =>
      errorOf('SetQueueAttributes', { QueueUrl: url, Attributes }, by);
    expect(await set('sender', redriveTo('own'))).toBe('AccessDeniedException');
    expect(await set('owner', redriveTo('letters'))).toBe('AccessDeniedException');
    expect(await errorOf('CreateQueue', { QueueName: 'own-2', Attributes: redriveTo('letters') }, 'sender')).toBe(
      'AccessDeniedException',
    );
    expect(await errorOf('CreateQueue', { QueueName: 'own-2', Attributes: redriveTo('own') }, 'sender')).toBe('none');
  });

  it('learns nothing of queues on which he has no right, not even whether they exist', async () => {
    const calls = (name: string) =>
      [
        ['GetQueueUrl', { QueueName: name }],
        ['GetQueueAttributes', { QueueUrl: name, AttributeNames: ['All'] }],
        ['ListQueueTags', { QueueUrl: name }],
        ['ListDeadLetterSourceQueues', { QueueUrl: name }],
        ['ListMessageMoveTasks', { SourceArn: arn(name) }],
        ['StartMessageMoveTask', { SourceArn: arn(name) }],
        ['ReceiveMessage', { QueueUrl: name }],
        ['PurgeQueue', { QueueUrl: name }],
        ['DeleteQueue', { QueueUrl: name }],
        ['SendMessage', { QueueUrl: name, MessageBody: 'x' }],
      ] as const;
    for (const name of ['orders', 'absent'])
      for (const [operation, input] of calls(name))
        expect([operation, await errorOf(operation, input, 'stranger')]).toEqual([operation, 'AccessDeniedException']);
    const listed = async (by: keyof typeof keys) => {
      const { QueueUrls = [] } = await world.sqs('ListQueues', {}, 1, keys[by]);
      return QueueUrls.map((each: string) => each.split('/').at(-1));
    };
    expect(await listed('stranger')).toEqual([]);
    expect(await listed('reader')).toEqual(['orders']);
  });

  it('names his queue once: a second name in the request does not count', async () => {
    const input = { SourceArn: arn('letters'), QueueUrl: 'orders', QueueName: 'orders' };
    expect(await errorOf('StartMessageMoveTask', input, 'reader')).toBe('AccessDeniedException');
  });

  it('may send, receive and look as far as his rights go', async () => {
    expect(await errorOf('SendMessage', { QueueUrl: url, MessageBody: 'x' }, 'sender')).toBe('none');
    expect(await errorOf('ReceiveMessage', { QueueUrl: url }, 'sender')).toBe('AccessDeniedException');
    expect(await errorOf('SendMessage', { QueueUrl: url, MessageBody: 'x' }, 'reader')).toBe('AccessDeniedException');
    expect(await errorOf('ReceiveMessage', { QueueUrl: url }, 'reader')).toBe('none');
    expect(await errorOf('CreateQueue', { QueueName: 'orders' }, 'reader')).toBe('none');
  });

  it('has his messages counted like those of all protocols', async () => {
    const { tallies } = world.brokers[0]!;
    const http = tallies.trafficOf('HTTP');
    const counts = () => [http.sizes[0]!, http.confirmed, tallies.deliveries().all, tallies.settled.accept];
    const before = counts();
    await errorOf('SendMessage', { QueueUrl: 'own', MessageBody: 'x' }, 'sender');
    const { Messages } = await world.sqs('ReceiveMessage', { QueueUrl: 'own', WaitTimeSeconds: 5 }, 1, keys.sender);
    await errorOf('DeleteMessage', { QueueUrl: 'own', ReceiptHandle: Messages[0].ReceiptHandle }, 'sender');
    expect(counts()).toEqual(before.map((count) => count + 1));
  });

  it('is refused before the body of the request is read for its meaning', async () => {
    const response = await fetch(world.urls[0]!, {
      method: 'POST',
      headers: {
        'content-type': 'application/x-www-form-urlencoded',
        authorization: 'AWS4-HMAC-SHA256 Credential=a/1/2/3/aws4_request, SignedHeaders=host, Signature=0',
        via: 'proxy',
      },
      body: `Action=ListQueues${'&a'.repeat(100_000)}`,
    });
    expect([response.status, (await response.text()).match(/<Code>(\w+)/)?.[1]]).toEqual([403, 'InvalidClientTokenId']);
  });
});

describe('without a valid access key', () => {
  const visit = (headers: object, remoteAddress = '127.0.0.1', httpVersion = '1.1') => ({
    headers: { host: '127.0.0.1:15672', ...headers },
    socket: { remoteAddress },
    httpVersion,
  });
  const sdk = { authorization: 'AWS4-HMAC-SHA256 Credential=any', 'user-agent': 'Boto3/1.34' };

  it.each([
    ['an SDK with any key', visit(sdk)],
    ['an SDK without a key', visit({ 'x-amz-target': 'AmazonSQS.ListQueues' })],
    ['localhost by its name', visit({ ...sdk, host: 'localhost:15672' })],
  ])('%s counts as a local program', (_, given) => {
    expect(isLocalProgram(given, false)).toBe(true);
  });

  it.each([
    ['another machine', visit(sdk, '10.0.0.9')],
    ['a name that anybody can point at this machine', visit({ ...sdk, host: 'shop.example' })],
    ['what a proxy forwarded', visit({ ...sdk, 'x-forwarded-for': '10.0.0.9' })],
    ['what a proxy forwarded in the standard words', visit({ ...sdk, forwarded: 'for=10.0.0.9' })],
    ['a proxy that adds no headers', visit(sdk, '127.0.0.1', '1.0')],
    ['a page of another site', visit({ ...sdk, origin: 'https://shop.example' })],
    ['a picture in a page', visit({ 'sec-fetch-site': 'cross-site' })],
    ['a link that somebody clicked', visit({ 'sec-fetch-site': 'none' })],
    ['a request that an old browser could send', visit({ 'user-agent': 'Mozilla/5.0' })],
  ])('%s does not', (_, given) => {
    expect([isLocalProgram(given, false), isLocalProgram(given, true)]).toEqual([false, false]);
  });
});

it('queue URLs begin with the address that the client has used, also behind a proxy', () => {
  const host = '10.0.0.1:15672';
  const seen = (headers: object, socket = {}) => originOf({ headers: { host, ...headers }, socket });
  expect([
    seen({}),
    seen({}, { encrypted: true }),
    seen({ 'x-forwarded-proto': 'https', host: 'queues.example' }),
    seen({ 'x-forwarded-proto': 'https, http', 'x-forwarded-host': 'queues.example, inner' }),
    seen({ forwarded: 'for=1.2.3.4;proto=https;host="queues.example:8443", for=10.0.0.2' }),
    seen({ 'x-forwarded-host': 'a/b?<c>' }),
  ]).toEqual([
    'http://10.0.0.1:15672',
    'https://10.0.0.1:15672',
    'https://queues.example',
    'https://queues.example',
    'https://queues.example:8443',
    'http://10.0.0.1:15672',
  ]);
});
