// Messages that clients without a connection hold while the leader of their shard gets a kill -9: by HTTP, with the requests of Amazon SQS.

import { expect, test } from 'vitest';
import type { LocalNode } from '../../chaos/local-cluster.ts';
import { useCluster } from './support.ts';

interface Message {
  readonly Body: string;
  readonly ReceiptHandle: string;
  readonly Attributes: { readonly ApproximateReceiveCount: string };
}

const cluster = useCluster();
/** The lease holds when no node dies: it is longer than the test takes. */
const longSeconds = 600;

/** Repeats the request until a node answers, as clients do after a status of 5xx. */
async function ask(node: LocalNode, operation: string, input: object): Promise<Record<string, unknown>> {
  for (let tries = 0; ; tries++) {
    const response = await fetch(`${node.http}/`, {
      method: 'POST',
      headers: { 'content-type': 'application/x-amz-json-1.0', 'x-amz-target': `AmazonSQS.${operation}` },
      body: JSON.stringify(input),
    });
    const text = await response.text();
    if (response.ok) return text === '' ? {} : JSON.parse(text);
    if (response.status < 500 || tries === 20) throw new Error(`${operation}: ${response.status} ${text}`);
    await new Promise((resolve) => setTimeout(resolve, 250));
  }
}

test('kill -9 of a leader: handles work at the other nodes, and nobody else gets their messages', async () => {
  const [first] = cluster().nodes;
  const leader = await cluster().leader(first!);
  const other = cluster().nodes.find((node) => node !== leader)!;
  // A new queue belongs to a shard that its node leads.
  const { QueueUrl } = await ask(leader, 'CreateQueue', { QueueName: 'held' });
  const names = ['done', 'kept', 'given back'];
  for (const MessageBody of names) await ask(leader, 'SendMessage', { QueueUrl, MessageBody });
  const receive = async (node: LocalNode, VisibilityTimeout: number, WaitTimeSeconds: number) => {
    const request = { QueueUrl, MaxNumberOfMessages: 10, VisibilityTimeout, WaitTimeSeconds };
    const wanted = { MessageSystemAttributeNames: ['ApproximateReceiveCount'] };
    return ((await ask(node, 'ReceiveMessage', { ...request, ...wanted })).Messages ?? []) as Message[];
  };
  const held = await receive(leader, longSeconds, 5);
  expect(held.map(({ Body }) => Body)).toEqual(names);

  await leader.kill();
  const [done, , given] = held;
  await ask(other, 'DeleteMessage', { QueueUrl, ReceiptHandle: done!.ReceiptHandle });
  await ask(other, 'ChangeMessageVisibility', {
    QueueUrl,
    ReceiptHandle: given!.ReceiptHandle,
    VisibilityTimeout: 0,
  });
  const again = await receive(other, longSeconds, 10);
  expect(again.map(({ Body, Attributes }) => [Body, Attributes.ApproximateReceiveCount])).toEqual([
    ['given back', '2'],
  ]);
  expect(await receive(other, longSeconds, 1)).toEqual([]);
  leader.start();
  await cluster().waitHealthy();
  await ask(leader, 'DeleteMessage', { QueueUrl, ReceiptHandle: held[1]!.ReceiptHandle });
  const { Attributes } = await ask(leader, 'GetQueueAttributes', { QueueUrl, AttributeNames: ['All'] });
  expect(Attributes).toMatchObject({
    ApproximateNumberOfMessages: '0',
    ApproximateNumberOfMessagesNotVisible: '1',
  });
});
