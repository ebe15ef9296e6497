// The operations of SQS that move messages out of a dead-letter queue. The queue's shard does it (`consume/redrive.ts`). Stateless.

import type { RedriveStatus } from '../../../cluster/index.ts';
import type { QueueName } from '../../broker/topology/redrive-policy.ts';
import type { Operation, SqsContext } from './context.ts';
import { invalid, SqsError } from './errors.ts';
import type { Output } from './protocol.ts';
import { isSourceOf } from './queue-operations.ts';
import type { SqsQueue } from './queues.ts';
import { numberIn, textIn, textOrNone } from './values.ts';

const perSecondMax = 500;
const states = { running: 'RUNNING', done: 'COMPLETED', cancelled: 'CANCELLED', failed: 'FAILED' } as const;

export const moveOperations: { readonly [name: string]: Operation } = {
  async StartMessageMoveTask(context, caller, input, named) {
    const queue = existing(context, named, 'SourceArn');
    const { vhost, name } = queue.record;
    if (![...context.queues.list(vhost, '')].some((other) => isSourceOf(context, other, queue)))
      throw invalid('Source queue must be configured as a Dead Letter Queue.');
    const target = textOrNone(input, 'DestinationArn');
    const to = target === null ? null : existing(context, context.queues.nameInArn(target), 'DestinationArn').record;
    if (to !== null && to.vhost !== vhost)
      throw invalid(`Value ${target} for parameter DestinationArn is invalid. Reason: Must be of the same account.`);
    const perSecond = numberIn(input, 'MaxNumberOfMessagesPerSecond', 1, perSecondMax) ?? perSecondMax;
    await context.admin.as(caller, vhost, (client) =>
      client.ask<void>((channel, reply) => channel.redriveQueue(name, to?.name ?? null, perSecond, reply)),
    );
    const task = await redriveOf(context, queue);
    if (task === null)
      throw new SqsError(
        'ServiceUnavailable',
        'The move task has started, but its status could not be read. Call ListMessageMoveTasks to check the task.',
      );
    return { TaskHandle: handleOf(queue, task) };
  },

  async ListMessageMoveTasks(context, _caller, input, named) {
    const arn = textIn(input, 'SourceArn');
    numberIn(input, 'MaxResults', 1, 10);
    const queue = existing(context, named, 'SourceArn');
    const task = await redriveOf(context, queue);
    if (task === null) return { Results: [] };
    const { state, to, perSecond, total, moved, startedAt } = task;
    const described: Output = {
      ...(state === 'running' ? { TaskHandle: handleOf(queue, task) } : {}),
      Status: states[state],
      SourceArn: arn,
      ...(to === null ? {} : { DestinationArn: arn.slice(0, arn.lastIndexOf(':') + 1) + to }),
      // The highest rate also stands for a request without a rate.
      ...(perSecond === perSecondMax ? {} : { MaxNumberOfMessagesPerSecond: perSecond }),
      ApproximateNumberOfMessagesMoved: moved,
      ApproximateNumberOfMessagesToMove: total,
      ...(state === 'failed' ? { FailureReason: 'CouldNotDetermineMessageSource' } : {}),
      StartedTimestamp: startedAt,
    };
    return { Results: [described] };
  },

  async CancelMessageMoveTask(context, caller, input) {
    const [uid, startedAt] = Buffer.from(textIn(input, 'TaskHandle'), 'base64url').toString().split(' ').map(Number);
    if (!Number.isSafeInteger(uid) || !Number.isSafeInteger(startedAt))
      throw invalid('Value for parameter TaskHandle is invalid.');
    const record = context.admin.metadata.queueByUid(uid!);
    const queue = record === undefined ? null : context.queues.describe(record);
    const task = queue === null ? null : await redriveOf(context, queue);
    if (queue === null || task?.state !== 'running' || task.startedAt !== startedAt)
      throw new SqsError('ResourceNotFoundException', 'Task does not exist.');
    const { vhost, name } = queue.record;
    await context.admin.as(caller, vhost, (client) =>
      client.ask<void>((channel, reply) => channel.cancelRedrive(name, reply)),
    );
    return { ApproximateNumberOfMessagesMoved: (await redriveOf(context, queue))?.moved ?? task.moved };
  },
};

function existing(context: SqsContext, named: QueueName, parameter: string): SqsQueue {
  try {
    return context.queues.find(named);
  } catch {
    throw new SqsError(
      'ResourceNotFoundException',
      `The resource that you specified for the ${parameter} parameter doesn't exist.`,
    );
  }
}

const handleOf = ({ record }: SqsQueue, { startedAt }: RedriveStatus): string =>
  Buffer.from(`${record.uid} ${startedAt}`).toString('base64url');

/** The redrive of a queue, running or the last one. Null: there was none, or the queue does not answer. */
const redriveOf = async ({ admin }: SqsContext, { record }: SqsQueue): Promise<RedriveStatus | null> =>
  (await admin.queueStatus(record))?.redrive ?? null;
