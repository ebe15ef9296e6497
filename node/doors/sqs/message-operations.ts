// The operations of SQS on messages: send, receive, delete, change their visibility, one or in batches. Stateless.

import { BrokerError } from '../../base/errors.ts';
import type { LeaseOutcome } from '../../broker/api.ts';
import type { RequestClient } from '../../broker/client.ts';
import { eachOf, readBatch } from './batches.ts';
import type { Caller, Operation, SqsContext } from './context.ts';
import { invalid, missing, SqsError } from './errors.ts';
import type { Input } from './protocol.ts';
import type { SqsQueue } from './queues.ts';
import { receive } from './receiving.ts';
import { bytesOf, readMessage, requireGroup, senderFor } from './sending.ts';
import { numberIn, textIn } from './values.ts';

const batchBytesMax = 1_048_576;
const visibilityMax = 43_200;
export const messageOperations: { readonly [name: string]: Operation } = {
  async SendMessage(context, caller, input, named) {
    const queue = context.queues.find(named);
    return senderFor(context, caller, queue)(readMessage(queue, input));
  },

  async SendMessageBatch(context, caller, input, named) {
    const queue = context.queues.find(named);
    const entries = readBatch(input, 'SendMessage');
    if (queue.isFifo) for (const entry of entries) requireGroup(queue, entry);
    const bytes = entries.reduce((sum, entry) => sum + bytesOf(entry), 0);
    if (bytes > batchBytesMax)
      throw new SqsError(
        'BatchRequestTooLong',
        `Batch requests cannot be longer than ${batchBytesMax} bytes. You have sent ${bytes} bytes.`,
      );
    const send = senderFor(context, caller, queue);
    return eachOf(entries, (entry) => send(readMessage(queue, entry)));
  },

  async ReceiveMessage(context, caller, input, named) {
    return { Messages: await receive(context, caller, context.queues.find(named), input, visibilityMax) };
  },

  async DeleteMessage(context, caller, input, named) {
    const queue = context.queues.find(named);
    await remove(context, caller, queue, input);
    return {};
  },

  async DeleteMessageBatch(context, caller, input, named) {
    const queue = context.queues.find(named);
    return eachOf(readBatch(input, 'DeleteMessage'), async (entry) => {
      await remove(context, caller, queue, entry);
      return {};
    });
  },

  async ChangeMessageVisibility(context, caller, input, named) {
    const queue = context.queues.find(named);
    await show(context, caller, queue, input, (reason) => invalid(reason));
    return {};
  },

  async ChangeMessageVisibilityBatch(context, caller, input, named) {
    const queue = context.queues.find(named);
    return eachOf(readBatch(input, 'ChangeMessageVisibility'), async (entry) => {
      await show(context, caller, queue, entry, (reason) => new SqsError('ReceiptHandleIsInvalid', reason));
      return {};
    });
  },
};

// -- settling --

const using = <T>(
  { clients }: SqsContext,
  { principal }: Caller,
  { record }: SqsQueue,
  run: (client: RequestClient) => Promise<T>,
): Promise<T> => clients.use(principal, record.vhost, record.name, run);

const leaseOf = (queue: SqsQueue, input: Input) => ({
  queue: queue.record.name,
  handle: textIn(input, 'ReceiptHandle'),
  isAnyReceive: !queue.isFifo,
});

const badHandle =
  (handle: string) =>
  (error: unknown): never => {
    if (error instanceof BrokerError && error.code === 'precondition-failed')
      throw new SqsError(
        'ReceiptHandleIsInvalid',
        `The input receipt handle "${handle}" is not a valid receipt handle.`,
      );
    throw error;
  };

const refusedHandle = (handle: string, reason: string) =>
  `Value ${handle} for parameter ReceiptHandle is invalid. Reason: ${reason}.`;
const expired = 'The receipt handle has expired';

async function remove(context: SqsContext, caller: Caller, queue: SqsQueue, input: Input): Promise<void> {
  const lease = leaseOf(queue, input);
  const outcome = await using(context, caller, queue, (client) => client.settleLease(lease, 'accept')).catch(
    badHandle(lease.handle),
  );
  context.firstReceives.forget(lease.handle);
  // Deleting a deleted message succeeds.
  if (outcome === 'lost' && queue.isFifo) throw invalid(refusedHandle(lease.handle, expired));
}

async function show(
  context: SqsContext,
  caller: Caller,
  queue: SqsQueue,
  input: Input,
  refuse: (reason: string) => SqsError,
): Promise<void> {
  const lease = leaseOf(queue, input);
  const seconds = numberIn(input, 'VisibilityTimeout', 0, visibilityMax);
  if (seconds === null) throw missing('VisibilityTimeout');
  const outcome: LeaseOutcome = await using(context, caller, queue, (client) =>
    client.extendLease(lease, seconds * 1000),
  ).catch(badHandle(lease.handle));
  if (outcome === 'gone')
    throw refuse(
      refusedHandle(lease.handle, 'Message does not exist or is not available for visibility timeout change'),
    );
  if (outcome === 'lost') throw refuse(refusedHandle(lease.handle, expired));
}
