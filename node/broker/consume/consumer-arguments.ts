// Arguments of a consumer: their allowed values, their effect, and why a queue refuses them.

import {
  type ArgumentValue,
  isInForce,
  type MetadataView,
  notYetInForce,
  type QueueRecord,
  ResultCode,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { jmsSelector, selectorLimitsMax } from '../../message/filters/selector.ts';
import type { ConsumeRequest } from '../api.ts';
import type { BrokerContext } from '../context.ts';
import { checkCount, checkInteger } from '../topology/argument-values.ts';
import { misplacedArgument } from '../topology/arguments.ts';
import { noQueue, unavailable } from '../topology/topology.ts';

export interface ConsumerTerms {
  readonly priority: number;
  /** Longest time that the consumer may keep a message; 0: no limit. */
  readonly timeoutMilliseconds: number;
}

const timeoutName = 'x-consumer-timeout';
const priorityMax = 0x7fff_ffff;

export function consumerTerms(
  broker: BrokerContext,
  queue: QueueRecord,
  {
    arguments: table,
    streamFeature,
    selector,
    isBrowser,
  }: Pick<ConsumeRequest, 'arguments' | 'streamFeature' | 'selector' | 'isBrowser'>,
): ConsumerTerms | BrokerError {
  const { 'x-priority': priority = 0, [timeoutName]: timeout } = table;
  const what = `queue '${queue.name}' in vhost '${queue.vhost}'`;
  const invalid = (name: string, problem: string | null) =>
    problem === null ? null : new BrokerError('precondition-failed', `invalid arg '${name}' for ${what}: ${problem}`);
  const error =
    invalid('x-priority', checkInteger(priority)) ??
    invalid(timeoutName, timeout === undefined ? null : checkCount(timeout));
  if (error !== null) return error;
  if (streamFeature !== undefined)
    return new BrokerError(
      'not-implemented',
      `${what} is not a stream, and only streams support ${streamFeature}`,
      'channel',
    );
  const { metadata } = broker.cluster;
  if (selector !== undefined && isBrowser !== true && !isInForce('selectors', metadata.machineVersion))
    return new BrokerError('not-implemented', notYetInForce('selectors', `a selector on ${what}`, metadata), 'channel');
  const problem = selector === undefined ? null : selectorProblem(metadata, queue, selector);
  if (problem !== null)
    return new BrokerError('precondition-failed', `cannot use this selector on ${what}: ${problem}`);
  // A consumer that expects a stream's old messages would wait forever.
  if (table['x-stream-offset'] !== undefined) return misplacedArgument('x-stream-offset', what, queue.arguments);
  return {
    // Priorities beyond 32 bits count as the highest or the lowest.
    priority: Math.max(-priorityMax - 1, Math.min(priorityMax, numberOf(priority))),
    timeoutMilliseconds: timeout === undefined ? queueTimeout(broker, queue) : numberOf(timeout),
  };
}

/** Returns why a valid selector would give wrong results on this queue, or null. */
function selectorProblem(metadata: MetadataView, { uid }: QueueRecord, selector: string): string | null {
  if (metadata.effectiveArguments(uid)?.['x-message-ttl'] === 0)
    return 'with a message TTL of 0, every message expires before the selector is evaluated. Raise the TTL';
  // Only a selector that mentions the field needs to be compiled again.
  const compiled = selector.includes('JMSXDeliveryCount') ? jmsSelector(selector, selectorLimitsMax) : null;
  return typeof compiled === 'object' && compiled?.readsDeliveryCount
    ? 'selectors cannot read the JMSXDeliveryCount of requeued messages. To limit retries, use x-delivery-limit and a dead-letter queue'
    : null;
}

/** Why the queue's shard has not taken a consumer. `code`: its answer; null: none has come. */
export function consumeRefusal(
  { options }: BrokerContext,
  queue: QueueRecord,
  { selector }: ConsumeRequest,
  code: ResultCode | null,
): BrokerError {
  const what = `queue '${queue.name}' in vhost '${queue.vhost}'`;
  if (code === ResultCode.exclusive) return new BrokerError('access-refused', `${what} in exclusive use`);
  if (code === ResultCode.noQueue) return noQueue(queue.vhost, queue.name);
  if (code === ResultCode.rejected) {
    const text = `${what} has ${options.selectingMax} consumers with a selector, which is the limit: close some, or raise selector.consumers.max`;
    return new BrokerError('precondition-failed', text);
  }
  if (code === ResultCode.inUse) {
    const text = `the Raft group that stores ${what} has reached its size limit for selectors (${options.selectingBytesMax} bytes per vhost, ${2 * options.selectingBytesMax} bytes in total): close consumers with long selectors, or raise selector.shard.bytes.max`;
    return new BrokerError('precondition-failed', text);
  }
  if (code !== ResultCode.refused) return unavailable(queue);
  const reason =
    selector === undefined
      ? 'is a stream or has ordered groups (x-message-groups), so it cannot store a persistent session'
      : 'has a single active consumer, so it does not support selectors: declare a queue without x-single-active-consumer';
  return new BrokerError('precondition-failed', `${what} ${reason}`);
}

/** Longest time that a consumer without a timeout of its own may keep messages of a queue, in milliseconds; 0: no limit. */
export function queueTimeout(broker: BrokerContext, queue: QueueRecord): number {
  const declared = broker.cluster.metadata.effectiveArguments(queue.uid) ?? queue.arguments;
  const timeout = declared[timeoutName];
  if (timeout !== undefined) return numberOf(timeout);
  // The setting must not end consumers whose queue is deleted with them: its messages would be lost.
  const isLasting = queue.durable && !queue.autoDelete && queue.exclusive === null;
  return isLasting ? broker.options.consumerTimeoutMilliseconds : 0;
}

/** The value of an integer argument, which may have 64 bits. */
const numberOf = (value: ArgumentValue): number =>
  typeof value === 'object' && value !== null && 'int64' in value ? Number(value.int64) : (value as number);
