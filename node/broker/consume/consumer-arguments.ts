// Arguments of a consumer: their allowed values, and their effect.

import type { ArgumentValue, QueueRecord } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { ConsumeRequest } from '../api.ts';
import type { BrokerContext } from '../context.ts';
import { checkCount, checkInteger } from '../topology/argument-values.ts';
import { misplacedArgument } from '../topology/arguments.ts';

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
    selects,
    isBrowser,
  }: Pick<ConsumeRequest, 'arguments' | 'streamFeature' | 'selects' | 'isBrowser'>,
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
      `${what} is no stream, and only streams have ${streamFeature}`,
      'channel',
    );
  if (selects !== undefined && isBrowser !== true) {
    const text = `a consumer of ${what} cannot have a selector yet: subscribe to a topic with it, or use a queue for each kind of message`;
    return new BrokerError('not-implemented', text, 'channel');
  }
  // A consumer that expects a stream's old messages would wait forever.
  if (table['x-stream-offset'] !== undefined) return misplacedArgument('x-stream-offset', what, queue.arguments);
  return {
    // Priorities beyond 32 bits count as the highest or the lowest.
    priority: Math.max(-priorityMax - 1, Math.min(priorityMax, numberOf(priority))),
    timeoutMilliseconds: timeout === undefined ? queueTimeout(broker, queue) : numberOf(timeout),
  };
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
