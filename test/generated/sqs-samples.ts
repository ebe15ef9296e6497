// A valid request for each operation of Amazon SQS, in both protocols. An operation without a row here gets the fields of all others.

import { needs } from '../../node/doors/sqs/rights.ts';
import { operations } from '../../node/doors/sqs/service.ts';
import type { Sample } from './http-samples.ts';
import { encoded, type WireRequest } from './http-wire.ts';
import { Embedded, type Fields, isBranch, jsonOf } from './json-trees.ts';

/** Calls an operation, and returns its output. */
export type Call = (operation: string, input: Fields) => Promise<Fields>;

const urlOf = (name: string) => `http://127.0.0.1/000000000000/${name}`;
export const arnOf = (name: string) => `arn:aws:sqs:eu-west-1:000000000000:${name}`;

const attributes = {
  ...{ VisibilityTimeout: '30', MessageRetentionPeriod: '600', SqsManagedSseEnabled: 'true', KmsMasterKeyId: '' },
  Policy: new Embedded({ Statement: [{ Sid: 'first' }] }),
  RedrivePolicy: new Embedded({ deadLetterTargetArn: arnOf('sqs-dead'), maxReceiveCount: 1 }),
  RedriveAllowPolicy: new Embedded({ redrivePermission: 'byQueue', sourceQueueArns: [arnOf('sqs-work')] }),
};
const message = {
  MessageBody: 'text',
  DelaySeconds: 0,
  MessageAttributes: {
    a: { DataType: 'Number', StringValue: '1' },
    'x-delay': { DataType: 'Binary', BinaryValue: 'AAAA' },
  },
  MessageSystemAttributes: { AWSTraceHeader: { DataType: 'String', StringValue: 'trace' } },
};

/** The inputs of `CreateQueue` for the queues that the samples name. */
export const sqsQueues: readonly Fields[] = [
  { QueueName: 'sqs-dead' },
  { QueueName: 'sqs-work' },
  { QueueName: 'sqs-source', Attributes: { RedrivePolicy: attributes.RedrivePolicy } },
  { QueueName: 'sqs-set' },
  { QueueName: 'sqs.fifo', Attributes: { FifoQueue: 'true' } },
];

let made = 0;

async function lease(call: Call): Promise<Fields> {
  const QueueUrl = urlOf('sqs-work');
  await call('SendMessage', { QueueUrl, MessageBody: 'leased' });
  const { Messages } = await call('ReceiveMessage', { QueueUrl });
  return { ReceiptHandle: Object(Messages)[0]?.ReceiptHandle ?? 'none', VisibilityTimeout: 0 };
}
const leases = async (call: Call) => ({ Entries: [{ Id: 'a', ...(await lease(call)) }] });

async function newQueue(call: Call, more: Fields = {}): Promise<Fields> {
  const QueueName = `sqs-${++made}`;
  await call('CreateQueue', { QueueName, ...more });
  return { QueueUrl: urlOf(QueueName) };
}

const fifo = { QueueUrl: urlOf('sqs.fifo') };
const inGroup = () => ({ ...message, MessageGroupId: `${++made}`, MessageDeduplicationId: `${made}` });
const wanted = {
  MaxNumberOfMessages: 10,
  VisibilityTimeout: 0,
  AttributeNames: ['All'],
  MessageAttributeNames: ['a.*'],
};
const toSet = { QueueUrl: urlOf('sqs-set') };

type Input = (call: Call) => Fields | Promise<Fields>;
const inputs: { readonly [operation: string]: readonly Input[] } = {
  CreateQueue: [() => ({ QueueName: `sqs-${++made}`, Attributes: attributes, tags: { a: 'b' } })],
  GetQueueUrl: [() => ({ QueueOwnerAWSAccountId: '000000000000' })],
  ListQueues: [() => ({ QueueNamePrefix: '', MaxResults: 1000, NextToken: 'a' })],
  ListDeadLetterSourceQueues: [() => ({ QueueUrl: urlOf('sqs-dead') })],
  DeleteQueue: [(call) => newQueue(call)],
  PurgeQueue: [() => toSet],
  GetQueueAttributes: [() => ({ ...toSet, AttributeNames: ['All'] })],
  SetQueueAttributes: [() => ({ ...toSet, Attributes: attributes })],
  TagQueue: [() => ({ ...toSet, Tags: { a: 'b' } })],
  UntagQueue: [() => ({ ...toSet, TagKeys: ['a'] })],
  ListQueueTags: [() => toSet],
  AddPermission: [() => ({ ...toSet, Label: `${++made}`, AWSAccountIds: ['1'], Actions: ['SendMessage'] })],
  RemovePermission: [
    async (call) => {
      await call('SetQueueAttributes', { ...toSet, Attributes: { Policy: attributes.Policy } });
      return { ...toSet, Label: 'first' };
    },
  ],
  SendMessage: [() => message, () => ({ ...fifo, ...inGroup() })],
  SendMessageBatch: [() => ({ Entries: [{ Id: 'a', ...message }] })],
  ReceiveMessage: [
    () => ({ ...wanted, WaitTimeSeconds: 0, MessageSystemAttributeNames: ['All'] }),
    () => ({ ...fifo, ...wanted, ReceiveRequestAttemptId: `${++made}` }),
  ],
  DeleteMessage: [lease],
  DeleteMessageBatch: [leases],
  ChangeMessageVisibility: [lease],
  ChangeMessageVisibilityBatch: [leases],
  StartMessageMoveTask: [() => ({ DestinationArn: arnOf('sqs-work'), MaxNumberOfMessagesPerSecond: 1 })],
  ListMessageMoveTasks: [() => ({ MaxResults: 1 })],
  CancelMessageMoveTask: [() => ({ TaskHandle: Buffer.from('1 1').toString('base64url') })],
};
const allFields: Input = () => ({ ...message, ...wanted, Attributes: attributes, Tags: { a: 'b' }, Label: 'first' });

const queueFields = { QueueUrl: urlOf('sqs-work'), QueueName: 'sqs-work', SourceArn: arnOf('sqs-dead') };

export const jsonRequest = (operation: string, input: unknown): WireRequest => ({
  method: 'POST',
  target: '/',
  headers: { 'content-type': 'application/x-amz-json-1.0', 'x-amz-target': `AmazonSQS.${operation}` },
  body: Buffer.from(jsonOf(input)),
});

/** Returns the parameters of the Query protocol: `Tags: {a: 'b'}` becomes `Tag.1.Name=a` and `Tag.1.Value=b`. */
function parametersOf(operation: string, prefix: string, value: unknown): string[] {
  if (value === undefined) return [];
  if (!isBranch(value) || value instanceof Embedded) return [`${prefix.slice(0, -1)}=${encoded(value)}`];
  return Object.entries(value).flatMap(([name, field]) => {
    if (!isBranch(field) || !name.endsWith('s')) return parametersOf(operation, `${prefix}${encoded(name)}.`, field);
    const single =
      { Entries: `${operation}RequestEntry`, Actions: 'ActionName', tags: 'Tag' }[name] ?? name.slice(0, -1);
    const items = Array.isArray(field) ? field : Object.entries(field).map(([Name, Value]) => ({ Name, Value }));
    return items.flatMap((item, at) => parametersOf(operation, `${prefix}${single}.${at + 1}.`, item));
  });
}

const queryRequest = (operation: string, input: unknown): WireRequest => ({
  method: 'POST',
  target: '/',
  headers: { 'content-type': 'application/x-www-form-urlencoded' },
  body: Buffer.from([`Action=${operation}`, ...parametersOf(operation, '', input)].join('&')),
});

export function sqsSamples(call: Call): Sample[] {
  return Object.keys(operations).flatMap((operation) =>
    (inputs[operation] ?? [allFields]).flatMap((input) =>
      Object.entries({ JSON: jsonRequest, Query: queryRequest }).map(([protocol, request]) => ({
        name: `${operation} by ${protocol}`,
        async tree() {
          const field = needs[operation]?.[0];
          return { body: { ...(field === undefined ? {} : { [field]: queueFields[field] }), ...(await input(call)) } };
        },
        wire: ({ body }: Fields) => request(operation, body),
      })),
    ),
  );
}
