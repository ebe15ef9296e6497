// Amazon SQS with queues of a cluster in memory. `sqs.test.ts` has the protocols alone, `test/interop/sqs` the real clients.

import { createHash } from 'node:crypto';
import { afterAll, beforeAll, expect, it, type MockInstance, onTestFinished, vi } from 'vitest';
import { RequestClient } from '../../../../node/broker/client.ts';
import { balanceIn } from '../../../support/balances.ts';
import { BrokerClient } from '../../../support/broker-client.ts';
import { HttpWorld } from '../../../support/http-world.ts';

let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(3, 21);
});
afterAll(() => world.close());

const created = async (QueueName: string, Attributes = {}): Promise<string> =>
  (await world.sqs('CreateQueue', { QueueName, Attributes })).QueueUrl;
const bodies = ({ Messages = [] }: { readonly Messages?: readonly { readonly Body: string }[] }) =>
  Messages.map(({ Body }) => Body);

it('a purge takes messages in flight too, and they never come again', async () => {
  const QueueUrl = await created('purged');
  for (const MessageBody of ['in flight', 'waiting']) await world.sqs('SendMessage', { QueueUrl, MessageBody });
  const first = await world.sqs('ReceiveMessage', { QueueUrl, VisibilityTimeout: 1 }, 2);
  expect(bodies(first)).toEqual(['in flight']);
  expect(await world.sqs('PurgeQueue', { QueueUrl }, 3)).toEqual({});
  const AttributeNames = ['All'];
  const { Attributes } = await world.sqs('GetQueueAttributes', { QueueUrl, AttributeNames }, 3);
  expect(Attributes).toMatchObject({ ApproximateNumberOfMessages: '0', ApproximateNumberOfMessagesNotVisible: '0' });
  expect(await world.sqs('ReceiveMessage', { QueueUrl, WaitTimeSeconds: 3 })).toEqual({});
  const [{ ReceiptHandle }] = first.Messages;
  expect(await world.sqs('DeleteMessage', { QueueUrl, ReceiptHandle })).toEqual({});
});

it('a receive with the attempt id of an earlier one gets the same messages, from any node, until one was deleted', async () => {
  const QueueUrl = await created('attempts.fifo', { FifoQueue: 'true', ContentBasedDeduplication: 'true' });
  for (const MessageBody of ['a1', 'a2', 'b1'])
    await world.sqs('SendMessage', { QueueUrl, MessageBody, MessageGroupId: MessageBody[0] });
  const wanted = {
    QueueUrl,
    MaxNumberOfMessages: 2,
    AttributeNames: ['ApproximateReceiveCount'],
    VisibilityTimeout: 60,
  };
  const receive = (ReceiveRequestAttemptId: string, node: number, more = {}) =>
    world.sqs('ReceiveMessage', { ...wanted, ...more, ReceiveRequestAttemptId }, node);
  const first = await receive('one', 1);
  expect(bodies(first)).toEqual(['a1', 'a2']);
  const again = await receive('one', 2);
  expect(again).toEqual(first);
  expect(again.Messages[0].Attributes.ApproximateReceiveCount).toBe('1');
  expect(bodies(await receive('two', 2))).toEqual(['b1']);
  expect((await receive('one', 3, { VisibilityTimeout: 50 })).Message).toContain('different parameters');
  await world.sqs('DeleteMessage', { QueueUrl, ReceiptHandle: again.Messages[0].ReceiptHandle });
  expect((await receive('one', 3)).Message).toContain('has been deleted');
});

it('an attempt id whose messages are visible again counts as a new one', async () => {
  const QueueUrl = await created('late.fifo', { FifoQueue: 'true', ContentBasedDeduplication: 'true' });
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'a', MessageGroupId: 'a' });
  const wanted = { QueueUrl, ReceiveRequestAttemptId: 'one', VisibilityTimeout: 1, AttributeNames: ['All'] };
  await world.sqs('ReceiveMessage', wanted);
  const next = await world.sqs('ReceiveMessage', { QueueUrl, WaitTimeSeconds: 5, VisibilityTimeout: 0 });
  expect(bodies(next)).toEqual(['a']);
  const { Messages } = await world.sqs('ReceiveMessage', { ...wanted, WaitTimeSeconds: 5 }, 2);
  expect(Messages).toMatchObject([{ Body: 'a', Attributes: { ApproximateReceiveCount: '3' } }]);
});

const arnOf = async (QueueUrl: string) =>
  (await world.sqs('GetQueueAttributes', { QueueUrl, AttributeNames: ['QueueArn'] })).Attributes.QueueArn;
const redriveTo = (deadLetterTargetArn: string) => ({
  RedrivePolicy: JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 1 }),
});

it('attributes named like headers of the broker do not act, and one message does not hide the others', async () => {
  const QueueUrl = await created('attributes');
  const text = (StringValue: string) => ({ DataType: 'String', StringValue });
  const attributes: object[] = [
    { 'x-deduplication-id': text('7') },
    { 'x-deduplication-id': text('7') },
    { 'x-delay': text('600000') },
    { CC: text('elsewhere') },
    { constructor: text('Brabham') },
  ];
  for (const [i, MessageAttributes] of attributes.entries())
    await world.sqs('SendMessage', { QueueUrl, MessageBody: `${i}`, MessageAttributes });
  const wanted = { QueueUrl, MaxNumberOfMessages: 10, MessageAttributeNames: ['All'] };
  const { Messages } = await world.sqs('ReceiveMessage', wanted, 2);
  expect(Messages.map((each: { MessageAttributes: object }) => each.MessageAttributes)).toEqual(attributes);
});

it('a message that was received too often goes to the dead-letter queue with its id, receives and first time', async () => {
  const letters = await created('letters');
  const QueueUrl = await created('work', redriveTo(await arnOf(letters)));
  const MessageAttributes = { carrier: { DataType: 'String', StringValue: 'rail' } };
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'fails', MessageAttributes });
  const wanted = { VisibilityTimeout: 1, WaitTimeSeconds: 5, AttributeNames: ['All'], MessageAttributeNames: ['All'] };
  const [first] = (await world.sqs('ReceiveMessage', { QueueUrl, ...wanted })).Messages;
  expect(await world.sqs('ReceiveMessage', { QueueUrl, ...wanted }, 2)).toEqual({});
  const [dead] = (await world.sqs('ReceiveMessage', { QueueUrl: letters, ...wanted }, 3)).Messages;
  const { ApproximateFirstReceiveTimestamp, SentTimestamp } = first.Attributes;
  expect(dead).toMatchObject({ Body: 'fails', MessageId: first.MessageId, MessageAttributes });
  expect(dead.Attributes).toMatchObject({
    ApproximateReceiveCount: '2',
    ApproximateFirstReceiveTimestamp,
    SentTimestamp,
    DeadLetterQueueSourceArn: await arnOf(QueueUrl),
  });
  expect(balanceIn(world.cluster, 'work')?.removed).toMatchObject({ acknowledged: 0, dead_lettered: 1 });
});

it('a dead letter that is replayed, and fails again, is a dead letter again', async () => {
  const letters = await created('again-letters');
  const QueueUrl = await created('again', redriveTo(await arnOf(letters)));
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'fails' });
  const found = async () => (await world.ask('GET', 'again-letters/find')).body.matches;
  for (let deaths = 1; deaths <= 2; deaths++) {
    expect(bodies(await world.sqs('ReceiveMessage', { QueueUrl, VisibilityTimeout: 0 }))).toEqual(['fails']);
    await expect
      .poll(async () => (await world.sqs('ReceiveMessage', { QueueUrl })) && found(), { timeout: 20_000 })
      .toHaveLength(1);
    const ids = [(await found())[0].id];
    expect((await world.ask('POST', 'again-letters/replay', { ids })).body).toEqual({ moved: ids, not_moved: [] });
  }
});

it('a dead message leaves its queue, even if its lease ends before its letter is stored', async () => {
  const arn = await arnOf(await created('brief-letters'));
  const QueueUrl = await created('brief', redriveTo(arn));
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'fails' });
  await world.sqs('ReceiveMessage', { QueueUrl, VisibilityTimeout: 0 });
  const { settleLease } = RequestClient.prototype;
  const late: MockInstance = vi.spyOn(RequestClient.prototype, 'settleLease').mockImplementation(async function (
    this: RequestClient,
    ...given
  ) {
    await new Promise((resolve) => setTimeout(resolve, 300));
    if (late.mock.calls.length > 3) throw new Error('the receive goes round');
    return settleLease.apply(this, given);
  });
  onTestFinished(() => late.mockRestore());
  expect(await world.sqs('ReceiveMessage', { QueueUrl, VisibilityTimeout: 0 })).toEqual({});
  expect(late).toHaveBeenCalledOnce();
});

it('a receive ends if the dead-letter queue refuses a message whose lease is short', async () => {
  const full = { 'x-max-length': 0, 'x-overflow': 'reject-publish' };
  await world.ask('PUT', 'no-room', { durable: true, arguments: full });
  const { QueueUrl: letters } = await world.sqs('GetQueueUrl', { QueueName: 'no-room' });
  const QueueUrl = await created('refused', redriveTo(await arnOf(letters)));
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'fails' });
  await world.sqs('ReceiveMessage', { QueueUrl, VisibilityTimeout: 0 });
  const { receive } = RequestClient.prototype;
  const late: MockInstance = vi.spyOn(RequestClient.prototype, 'receive').mockImplementation(async function (
    this: RequestClient,
    ...given
  ) {
    await new Promise((resolve) => setTimeout(resolve, 300));
    return late.mock.calls.length > 5 ? [] : receive.apply(this, given);
  });
  onTestFinished(() => late.mockRestore());
  expect(await world.sqs('ReceiveMessage', { QueueUrl, VisibilityTimeout: 0 })).toEqual({});
  expect(late.mock.calls.length).toBeLessThanOrEqual(2);
});

it('a move chooses dead letters by the queue that they came from', async () => {
  const QueueUrl = await created('chosen', redriveTo(await arnOf(await created('chosen-letters'))));
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'fails' });
  await world.sqs('ReceiveMessage', { QueueUrl, VisibilityTimeout: 0 });
  await world.sqs('ReceiveMessage', { QueueUrl, WaitTimeSeconds: 2 });
  expect((await world.ask('POST', 'chosen-letters/move', { from_queue: 'other' })).body).toEqual({ moved: 0 });
  expect((await world.ask('POST', 'chosen-letters/move', { from_queue: 'chosen' })).body).toEqual({ moved: 1 });
});

it('the time of the first receive stays, whichever node gives the message', async () => {
  const QueueUrl = await created('first-times');
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'job' });
  await new Promise((resolve) => setTimeout(resolve, 100));
  const times = [];
  for (const node of [1, 2, 3]) {
    const wanted = { QueueUrl, VisibilityTimeout: 1, WaitTimeSeconds: 5, AttributeNames: ['All'] };
    const { Messages } = await world.sqs('ReceiveMessage', wanted, node);
    const { ApproximateFirstReceiveTimestamp, SentTimestamp } = Messages[0].Attributes;
    times.push(ApproximateFirstReceiveTimestamp);
    expect(Number(ApproximateFirstReceiveTimestamp)).toBeGreaterThan(Number(SentTimestamp));
  }
  expect(new Set(times).size).toBe(1);
});

it('a queue whose dead-letter queue was deleted goes on to give all its messages', async () => {
  const letters = await created('deleted-letters');
  const QueueUrl = await created('orphan', redriveTo(await arnOf(letters)));
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'fails' });
  await world.sqs('ReceiveMessage', { QueueUrl, VisibilityTimeout: 0 });
  await world.sqs('DeleteQueue', { QueueUrl: letters });
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'healthy' });
  const received = await world.sqs('ReceiveMessage', { QueueUrl, MaxNumberOfMessages: 10 });
  expect(bodies(received).sort()).toEqual(['fails', 'healthy']);
});

it('a user who may read a queue needs no right on its dead-letter queue', async () => {
  const letters = await created('others-letters');
  const QueueUrl = await created('others-work', redriveTo(await arnOf(letters)));
  const reader = await world.addSqsUser('worker', [
    { vhost: '/', configure: '^$', write: '^$', read: '^others-work$' },
  ]);
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'fails' });
  await world.sqs('ReceiveMessage', { QueueUrl, VisibilityTimeout: 0 }, 1, reader);
  expect(await world.sqs('ReceiveMessage', { QueueUrl }, 1, reader)).toEqual({});
  expect(bodies(await world.sqs('ReceiveMessage', { QueueUrl: letters }))).toEqual(['fails']);
});

it('messages received with a visibility timeout of 0 are visible when the answer comes', async () => {
  const QueueUrl = await created('looked-at');
  for (const MessageBody of ['1', '2', '3']) await world.sqs('SendMessage', { QueueUrl, MessageBody });
  for (let round = 0; round < 5; round++) {
    const look = await world.sqs('ReceiveMessage', { QueueUrl, MaxNumberOfMessages: 10, VisibilityTimeout: 0 });
    expect(look.Messages).toHaveLength(3);
    const { Attributes } = await world.sqs('GetQueueAttributes', { QueueUrl, AttributeNames: ['All'] });
    expect(Attributes.ApproximateNumberOfMessages).toBe('3');
  }
});

it('a receive from a FIFO queue takes one group first, so that the next one finds another', async () => {
  const QueueUrl = await created('groups.fifo', { FifoQueue: 'true', ContentBasedDeduplication: 'true' });
  for (const MessageBody of ['a1', 'b1', 'a2', 'b2', 'a3', 'b3'])
    await world.sqs('SendMessage', { QueueUrl, MessageBody, MessageGroupId: MessageBody[0] });
  const wanted = { QueueUrl, MaxNumberOfMessages: 3, MessageAttributeNames: ['All'] };
  const receive = (node: number) => world.sqs('ReceiveMessage', wanted, node);
  expect([bodies(await receive(1)), bodies(await receive(2))]).toEqual([
    ['a1', 'a2', 'a3'],
    ['b1', 'b2', 'b3'],
  ]);
});

it('a FIFO message has the attributes that it was sent with, and no others', async () => {
  const QueueUrl = await created('plain.fifo', { FifoQueue: 'true', ContentBasedDeduplication: 'true' });
  await world.sqs('SendMessage', { QueueUrl, MessageBody: 'a', MessageGroupId: 'a' });
  const { Messages } = await world.sqs('ReceiveMessage', { QueueUrl, MessageAttributeNames: ['All'] });
  expect(Messages[0]).not.toHaveProperty('MessageAttributes');
});

const form = (body: string) => ({
  method: 'POST',
  headers: {
    'content-type': 'application/x-www-form-urlencoded',
    authorization: 'AWS4-HMAC-SHA256 Credential=a/1/2/3/aws4_request, Signature=0',
  },
  body,
});

it('large messages of AMQP clients come whole, with the right checksum, by both protocols', async () => {
  const QueueUrl = await created('large');
  const client = new BrokerClient(world.brokers[0]!, world.cluster);
  const text = 'aü€😀"<&\n'.repeat(60_000);
  const broken = Buffer.alloc(700_001, Buffer.from([0x61, 0xff, 0xc3]));
  for (const [body, content] of [
    [text, text],
    [broken, broken.toString('utf8')],
  ] as const) {
    const sum = createHash('md5').update(content).digest('hex');
    for (const isXml of [false, true]) {
      const { tag } = client.publish('large', body);
      await vi.waitUntil(() => client.confirmed.includes(tag));
      if (isXml) {
        const answer = await fetch(
          world.urls[0]!,
          form(`Action=ReceiveMessage&QueueUrl=${encodeURIComponent(QueueUrl)}`),
        );
        const xml = await answer.text();
        const escaped = content.replace(/["<&]/g, (each) => `&#x${each.charCodeAt(0).toString(16)};`);
        expect([xml.includes(`<MD5OfBody>${sum}</MD5OfBody>`), xml.includes(`<Body>${escaped}</Body>`)]).toEqual([
          true,
          true,
        ]);
      } else {
        const { Messages } = await world.sqs('ReceiveMessage', { QueueUrl });
        expect([Messages[0].MD5OfBody, Messages[0].Body === content]).toEqual([sum, true]);
      }
    }
  }
});

it('a message with control characters does not break the XML of the others', async () => {
  const QueueUrl = await created('controls');
  const client = new BrokerClient(world.brokers[0]!, world.cluster);
  const { tag } = client.publish('controls', 'a\u0000b');
  await vi.waitUntil(() => client.confirmed.includes(tag));
  const xml = await (await fetch(world.urls[0]!, form(`Action=ReceiveMessage&QueueUrl=${QueueUrl}`))).text();
  const sum = createHash('md5').update('a\ufffdb').digest('hex');
  expect(xml).toContain(`<MD5OfBody>${sum}</MD5OfBody><Body>a\ufffdb</Body>`);
});

it('the attributes of a batch count toward its size', async () => {
  const QueueUrl = await created('batches');
  const attribute = { a: { DataType: 'String', StringValue: 'v' } };
  const send = (bytes: number) =>
    world.sqs('SendMessageBatch', {
      QueueUrl,
      Entries: [{ Id: '1', MessageBody: 'x'.repeat(bytes), MessageAttributes: attribute }],
    });
  // Name, type and value have 8 bytes.
  expect((await send(1_048_576 - 7)).message).toContain('You have sent 1048577 bytes');
  expect(await send(1_048_576 - 8)).toHaveProperty('Successful');
});

it('each message of a batch has its own headers and delay, and those of the request', async () => {
  const QueueUrl = await created('mixed');
  const MessageAttributes = { a: { DataType: 'String', StringValue: 'v' } };
  const { Successful } = await world.sqs('SendMessageBatch', {
    QueueUrl,
    Entries: [
      { Id: '1', MessageBody: 'plain' },
      { Id: '2', MessageBody: 'late', DelaySeconds: 2 },
      { Id: '3', MessageBody: 'with an attribute', MessageAttributes },
      { Id: '4', MessageBody: 'plain too' },
    ],
  });
  expect(Successful).toHaveLength(4);
  const wanted = { QueueUrl, MaxNumberOfMessages: 10, AttributeNames: ['All'], MessageAttributeNames: ['All'] };
  const now = await world.sqs('ReceiveMessage', wanted);
  expect(bodies(now)).toEqual(['plain', 'with an attribute', 'plain too']);
  expect(now.Messages.map((message: object) => 'MessageAttributes' in message)).toEqual([false, true, false]);
  expect(now.Messages[1].MessageAttributes).toEqual(MessageAttributes);
  const late = await world.sqs('ReceiveMessage', { ...wanted, WaitTimeSeconds: 5 });
  expect(bodies(late)).toEqual(['late']);
  for (const { Attributes } of [...now.Messages, ...late.Messages]) {
    expect(Attributes.SenderId).toBe('guest');
    expect(Attributes.SentTimestamp).toBe(now.Messages[0].Attributes.SentTimestamp);
  }
});

it("DelaySeconds 0 lifts the delay of a standard queue, and not a FIFO queue's", async () => {
  const delayedIn = async (QueueUrl: string, more = {}) => {
    await world.sqs('SendMessage', { QueueUrl, MessageBody: 'x', DelaySeconds: 0, ...more });
    const { Attributes } = await world.sqs('GetQueueAttributes', { QueueUrl, AttributeNames: ['All'] });
    return [Attributes.ApproximateNumberOfMessages, Attributes.ApproximateNumberOfMessagesDelayed];
  };
  expect(await delayedIn(await created('slow', { DelaySeconds: '900' }))).toEqual(['1', '0']);
  const fifo = await created('slow.fifo', { DelaySeconds: '900', FifoQueue: 'true' });
  expect(await delayedIn(fifo, { MessageGroupId: 'a', MessageDeduplicationId: '1' })).toEqual(['0', '1']);
});

it('a move task names what is missing', async () => {
  const letters = await created('moved-letters');
  const SourceArn = await arnOf(letters);
  await created('moved-work', redriveTo(SourceArn));
  const start = (DestinationArn: string) => world.sqs('StartMessageMoveTask', { SourceArn, DestinationArn });
  expect((await start(SourceArn.replace('moved-letters', 'absent'))).message).toContain('DestinationArn');
  expect((await world.sqs('CancelMessageMoveTask', { TaskHandle: 'none' })).Message).toContain('TaskHandle is invalid');
});
