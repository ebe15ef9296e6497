// What consumers have in common with getters: room for more, and their end.

import { CancelFlag, isInForce, restOrdinals, SettleOperation, settleRest } from '../../../cluster/index.ts';
import type { BrokerContext, Consumer } from '../context.ts';

/**
 * Records that a consumer has accepted `count` messages. Returns true if at least half of the consumer's limit is still free, so that the
 * acknowledgement may reach the machine a little later.
 */
export function hasRoomToSpare(consumer: Consumer, count: number, openNumber: number): boolean {
  consumer.accepted = consumer.acceptedIn === openNumber ? consumer.accepted + count : count;
  consumer.acceptedIn = openNumber;
  const { unsettledMax, outstanding, accepted } = consumer;
  return unsettledMax === 0 || (outstanding + accepted) * 2 <= unsettledMax;
}

/** Tells the shard how many messages the consumer may be leased. */
export function tellCredit({ cluster }: Pick<BrokerContext, 'cluster'>, consumer: Consumer): void {
  const { shard, number, unsettledMax, grantedTo, reserveMax } = consumer;
  cluster.pipe(shard).credit(number, unsettledMax, grantedTo, reserveMax);
}

/**
 * Returns all leases of a consumer from `first` on as if they had never been made, also those that are still on their way here, and ends its reserve.
 * Its next lease has a higher ordinal than any of them.
 */
export function returnRest(
  broker: Pick<BrokerContext, 'cluster' | 'options'>,
  consumer: Consumer,
  first: number,
): void {
  const { shard, number } = consumer;
  broker.cluster.pipe(shard).settle(SettleOperation.release, settleRest, number, first, 1);
  consumer.nextLease = first + restOrdinals;
  consumer.grantedTo = consumer.nextLease + broker.options.consumerWindow;
  consumer.reserveMax = 0;
  tellCredit(broker, consumer);
}

/**
 * Returns all leases that a consumer's client has not got, and leaves the consumer without credit. A cancel that follows hands the queue to other
 * consumers in order. False, and nothing is done, if the machine cannot do that for this consumer.
 */
export function returnUndelivered(broker: BrokerContext, consumer: Consumer): boolean {
  const { shard, number, getter, attached, grantedTo, deliveredTo } = consumer;
  if (getter || !attached || !isInForce('reserves', broker.cluster.metadata.machineVersion)) return false;
  broker.reserves.take(consumer);
  consumer.reserveMax = 0;
  consumer.nextLease = grantedTo + 1;
  // The first settlement moves the next ordinal beyond the grant, so that the messages of the second are not leased to this consumer again.
  for (const first of [grantedTo + 1, deliveredTo + 1])
    broker.cluster.pipe(shard).settle(SettleOperation.release, settleRest, number, first, 1);
  return true;
}

/** Ends a consumer in the machine, which returns its messages. */
export function dropConsumer(broker: BrokerContext, consumer: Consumer, then: (() => void) | null = null): void {
  broker.consumers.delete(consumer.number);
  const { shard, number, channel } = consumer;
  broker.cluster.pipe(shard).cancel(channel.session, number, CancelFlag.returnLeases, then);
}
