// What streams refuse. Their records stay where they are, so nothing can take, return or delete single ones.

import { isStream, type MetadataView, type QueueRecord } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';

/** Returns the error for an operation that works with queues only, or null. */
export function streamRefusal(metadata: MetadataView, queue: QueueRecord, operation: string): BrokerError | null {
  if (!isStream(metadata, queue.shard)) return null;
  // Clients parse RabbitMQ's text for AMQP methods.
  if (operation === 'basic.get' || operation === 'queue.purge') return notForStreams(queue, operation);
  const text = `queue '${queue.name}' in vhost '${queue.vhost}' is a stream, and streams do not support ${operation}`;
  return new BrokerError('not-implemented', text);
}

/** RabbitMQ's text. */
export const notForStreams = ({ vhost, name }: Pick<QueueRecord, 'vhost' | 'name'>, operation: string): BrokerError =>
  new BrokerError('not-implemented', `${operation} not supported by stream queues queue '${name}' in vhost '${vhost}'`);

/** The error for clients that lease messages for a time, which RabbitMQ does not know. */
export const notReceived = ({ vhost, name }: Pick<QueueRecord, 'vhost' | 'name'>): BrokerError =>
  new BrokerError(
    'not-implemented',
    `queue '${name}' in vhost '${vhost}' is a stream: read its records by offset instead of receiving them`,
  );
