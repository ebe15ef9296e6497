// Three nodes for the tests of one file, and short ways to topics, queues and their messages.

import { afterAll, beforeAll, vi } from 'vitest';
import { isInForce } from '../../../../../cluster/index.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

export let world: HttpWorld;
export const metadata = () => world.cluster.node(1).cluster.metadata;

export function useWorld(): void {
  beforeAll(async () => {
    world = await HttpWorld.start(3, 54);
    await vi.waitUntil(() => isInForce('snsSignatures', metadata().machineVersion));
    await world.addSqsUser('first', []);
  });
  afterAll(() => world.close());
}

export const raw = { RawMessageDelivery: 'true' };
export const queueArn = (name: string) => `arn:aws:sqs:eu-west-1:000000000000:${name}`;
export const text = (StringValue: string) => ({ DataType: 'String', StringValue });

export const topic = async (Name: string, Attributes = {}) =>
  (await world.sns('CreateTopic', { Name, Attributes })).one('TopicArn');

/** Makes the queue too. */
export async function subscribe(TopicArn: string, QueueName: string, Attributes = {}, ofQueue = {}): Promise<string> {
  await world.sqs('CreateQueue', { QueueName, Attributes: ofQueue });
  return (await world.sns('Subscribe', { TopicArn, Protocol: 'sqs', Endpoint: queueArn(QueueName), Attributes })).one(
    'SubscriptionArn',
  );
}

export const publish = (TopicArn: string, Message: string, more = {}, node = 2) =>
  world.sns('Publish', { TopicArn, Message, ...more }, node);

/** Takes all that is ready. */
export async function drain(QueueUrl: string) {
  const all = [];
  for (;;) {
    const wanted = { QueueUrl, MaxNumberOfMessages: 10, MessageAttributeNames: ['All'], AttributeNames: ['All'] };
    const { Messages = [], __type } = await world.sqs('ReceiveMessage', wanted, 3);
    if (__type !== undefined) throw new Error(`${QueueUrl}: ${__type}`);
    if (Messages.length === 0) return all;
    all.push(...Messages);
    const Entries = Messages.map(({ ReceiptHandle }: { ReceiptHandle: string }, Id: number) => ({
      Id: `${Id}`,
      ReceiptHandle,
    }));
    await world.sqs('DeleteMessageBatch', { QueueUrl, Entries }, 3);
  }
}

export const bodies = async (queue: string): Promise<string[]> => (await drain(queue)).map(({ Body }) => Body);

/** Calls the management API. */
export const api = (method: string, path: string, body?: unknown) => world.ask(method, `../../${path}`, body);
