// Settles messages that an AMQP 1.0 consumer has declared undeliverable on its link. No state.
//
// With a dead-letter exchange they become dead letters, as in RabbitMQ. Without one they must not be destroyed: a failed message of a durable JMS queue
// goes to the queue `NAME.DLQ`, as in ActiveMQ, and any other message returns after a delay.

import {
  defaultDeadLetterSuffix,
  isInForce,
  type QueueRecord,
  SettleOperation,
  settleDeferred,
  settleDiverted,
  settleFailed,
} from '../../../cluster/index.ts';
import { noted } from '../auditing.ts';
import type { Consumer, SessionContext } from '../context.ts';
import { declareQueue } from '../topology/topology.ts';

export function settleUndeliverable(
  session: SessionContext,
  consumer: Consumer,
  isFailed: boolean,
  first: number,
  count: number,
): void {
  const { cluster } = session.broker;
  const { metadata } = cluster;
  const settle = (operation: SettleOperation, flags: number) =>
    cluster.pipe(consumer.shard).settle(operation, flags, consumer.number, first, count);
  const hasExchange = metadata.effectiveArguments(consumer.queue)?.['x-dead-letter-exchange'] !== undefined;
  if (hasExchange || !isInForce('undeliverable', metadata.machineVersion))
    return settle(SettleOperation.discard, settleFailed);
  const queue = metadata.queueByUid(consumer.queue);
  if (isFailed && queue !== undefined && prepareDeadLetterQueue(session, queue))
    return settle(SettleOperation.requeue, settleDiverted);
  settle(SettleOperation.requeue, settleDeferred | (isFailed ? settleFailed : 0));
}

/** Returns false if the queue has no default dead-letter queue that this user may fill. Declares a missing one: the dead letters wait for it. */
function prepareDeadLetterQueue(session: SessionContext, queue: QueueRecord): boolean {
  const { rights, broker, vhost } = session;
  const name = queue.name + defaultDeadLetterSuffix;
  const isDurableJms = queue.arguments['x-queue-type'] === 'jms' && queue.durable && queue.exclusive === null;
  const isNameValid =
    !queue.name.endsWith(defaultDeadLetterSuffix) && !name.startsWith('amq.') && Buffer.byteLength(name) <= 255;
  if (!isDurableJms || queue.autoDelete || !isNameValid || !rights.has('write', 'queue', name)) return false;
  if (broker.cluster.metadata.queue(vhost, name) !== undefined) return true;
  if (!rights.has('configure', 'queue', name)) return false;
  const declaration = {
    name,
    durable: true,
    exclusive: false,
    autoDelete: false,
    arguments: { 'x-queue-type': 'jms' },
  };
  broker.tallies.queuesDeclared++;
  declareQueue(
    session,
    declaration,
    noted(session, 'declareQueue', name, () => {}),
  );
  return true;
}
