// What clients of AMQP 1.0 ask of the metadata: whether a link has a target, and what `/management` tells of queues and bindings. Stateless.

import { isStream } from '../../../cluster/index.ts';
import type { QueueOperation } from '../../access/operations.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Arguments, Binding, Outcome, QueueDescription } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { bindingRefusal, noQueue, queueFor } from './topology.ts';

/** A publisher needs no right for the queue, which may also be another connection's exclusive one. */
export const missingQueue = ({ broker, vhost }: SessionContext, name: string): BrokerError | null =>
  broker.cluster.metadata.queue(vhost, name) === undefined ? noQueue(vhost, name) : null;

export function describeQueue({ broker: { cluster }, vhost }: SessionContext, name: string): QueueDescription | null {
  const { metadata } = cluster;
  const queue = metadata.queue(vhost, name);
  if (queue === undefined) return null;
  const { durable, autoDelete, shard, home, arguments: table } = queue;
  const nameOf = (node: number) => metadata.member(node)?.name;
  return {
    ...{ name, durable, autoDelete, exclusive: queue.exclusive !== null, arguments: table },
    type: isStream(metadata, shard) ? 'stream' : table['x-queue-type'] === 'quorum' ? 'quorum' : 'classic',
    leader: nameOf(home?.node ?? cluster.leaderOf(shard)),
    replicas: metadata.replicas(shard).flatMap((node) => nameOf(node) ?? []),
  };
}

export function boundArguments(session: SessionContext, binding: Binding): Outcome<readonly Arguments[]> {
  const error = bindingRefusal(session, binding);
  if (error !== null) return { ok: false, error };
  const { source, destination, routingKey } = binding;
  const all = [...session.broker.cluster.metadata.bindingsTo(session.vhost, destination.kind, destination.name)];
  const found = all.filter((one) => one.source === source && one.routingKey === routingKey);
  return { ok: true, value: found.map((one) => one.arguments) };
}

export function bindingsOf(
  session: SessionContext,
  name: string,
  purpose: QueueOperation,
): Outcome<readonly Binding[]> {
  const queue = queueFor(session, purpose, name);
  if (queue instanceof BrokerError) return { ok: false, error: queue };
  return { ok: true, value: [...session.broker.cluster.metadata.bindingsTo(session.vhost, 'queue', name)] };
}
