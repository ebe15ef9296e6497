// What the key of a request on entries names: whether the user may use it, its stream, and how a new one is made. No state.

import {
  isInForce,
  isStream,
  notYetInForce,
  partitionName,
  type QueueRecord,
  redisOwnedArgument,
  redisStreamArgument,
} from '../../../cluster/index.ts';
import type { QueueOperation } from '../../access/operations.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import { noted } from '../auditing.ts';
import type { SessionContext } from '../context.ts';
import { foreignStreamError, isRedisStream, namesStream, reservedKey, wrongType } from '../lists/keys.ts';
import { declareQueue } from '../topology/topology.ts';
import type { EntryUse } from './api.ts';

/** Other protocols can only read a stream with `read`, so to remove its records takes more. */
const operations: Readonly<Record<Exclude<EntryUse, 'add'>, QueueOperation>> = {
  trim: 'declare and delete queues',
  remove: 'declare and delete queues',
  delete: 'declare and delete queues',
  read: 'receive messages',
  see: 'ask for one queue',
};

export function refusalOf(session: SessionContext, key: string, use: EntryUse): BrokerError | null {
  const { rights } = session;
  return (
    reservedKey([key]) ??
    (use === 'add'
      ? rights.refusal('publish messages', 'exchange', '')
      : rights.refusal(operations[use], 'queue', key)) ??
    (use === 'remove' ? removalError(session, key) : null)
  );
}

/** Other protocols still read a deleted entry for a while, so entries of their streams cannot be deleted. */
function removalError(session: SessionContext, key: string): BrokerError | null {
  const { metadata } = session.broker.cluster;
  if (!isInForce('deletedEntries', metadata.machineVersion))
    return new BrokerError(
      'unavailable',
      notYetInForce('deletedEntries', 'deleting individual stream entries', metadata),
    );
  if (!namesStream(session, key) || isRedisStream(session, metadata.queue(session.vhost, key)!)) return null;
  return new BrokerError(
    'precondition-failed',
    `cannot delete individual entries from stream '${key}', because clients of other protocols may read it. Only streams with the argument ${redisStreamArgument} allow this, and topic partitions never do. Acknowledge with XACK, and remove old entries with XTRIM`,
  );
}

/** Null: there is none. */
export function findStream(session: SessionContext, key: string, use: EntryUse): QueueRecord | BrokerError | null {
  const { metadata } = session.broker.cluster;
  if (!isInForce('entries', metadata.machineVersion))
    return new BrokerError('unavailable', notYetInForce('entries', 'a Redis stream', metadata));
  const refused = session.lateRefusal() ?? refusalOf(session, key, use);
  const queue = metadata.queue(session.vhost, key);
  if (refused !== null || queue === undefined) return refused;
  if (!isStream(metadata, queue.shard))
    return wrongType(key, 'a queue, or a recently emptied list: use another key for the stream');
  return (use === 'delete' ? foreignStreamError(session, key) : null) ?? queue;
}

export function makeStream(session: SessionContext, name: string, reply: Reply<unknown>): void {
  // The new stream would be hidden behind the topic, so Kafka clients would never see its entries.
  if (session.broker.cluster.metadata.topics.inPartitions(session.vhost, name) !== undefined) {
    const error = wrongType(
      name,
      `a partitioned topic: use the key of a partition, such as '${partitionName(name, '0')}'`,
    );
    return reply({ ok: false, error });
  }
  // A node of an earlier release would not remove the marker when another protocol declares the stream.
  const isOwned = isInForce('flushes', session.broker.cluster.metadata.machineVersion);
  const table = {
    'x-queue-type': 'stream',
    [redisStreamArgument]: true,
    ...(isOwned && { [redisOwnedArgument]: true }),
  };
  const declaration = { name, durable: true, exclusive: false, autoDelete: false, arguments: table };
  session.broker.tallies.queuesDeclared++;
  declareQueue(session, { ...declaration, isRedisStream: true }, noted(session, 'declareQueue', name, reply));
}
