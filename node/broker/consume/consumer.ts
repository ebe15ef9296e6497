// What consumers have in common with getters: their beginning, room for more, and their end.

import {
  CancelFlag,
  isInForce,
  type QueueRecord,
  RemoveFlag,
  ResultCode,
  restOrdinals,
  SettleOperation,
  settleRest,
} from '../../../cluster/index.ts';
import type { BrokerContext, ChannelContext, Consumer, SessionContext } from '../context.ts';

export type Terms = Pick<Consumer, 'noAck' | 'prefetch' | 'unsettledMax' | 'grantedTo'> &
  Partial<Pick<Consumer, 'getter' | 'isLasting' | 'credit' | 'hasSelector'>>;

/** Makes a consumer of this node. The caller tells the machine. */
export function newConsumer(
  broker: BrokerContext,
  channel: ChannelContext,
  queue: QueueRecord,
  terms: Terms,
): Consumer {
  const { noAck, prefetch, unsettledMax, grantedTo, getter = false, isLasting = false, credit = null } = terms;
  const consumer: Consumer = {
    number: broker.newConsumerNumber(),
    shard: queue.shard,
    queue: queue.uid,
    autoDelete: queue.autoDelete,
    tellsFailures: credit !== null || queue.arguments['x-queue-type'] === 'quorum',
    channel,
    noAck,
    prefetch,
    unsettledMax,
    reserveMax: 0,
    reserve: null,
    credit,
    getter,
    isLasting,
    forwards: false,
    hasSelector: terms.hasSelector === true,
    tally: broker.tallies.newConsumer(channel.traffic, queue.uid, noAck),
    nextLease: 0,
    // The ordinals of a lasting consumer continue those of its predecessor.
    grantedTo: getter || isLasting ? Number.MAX_SAFE_INTEGER : grantedTo,
    deliveredTo: 0,
    lined: 0,
    outstanding: 0,
    accepted: 0,
    acceptedIn: 0,
    polling: false,
    unseen: 0,
    autoSettleFirst: 0,
    autoSettleCount: 0,
    attached: false,
    cancelling: false,
    cancelled: false,
  };
  broker.consumers.set(consumer.number, consumer);
  return consumer;
}

/** Settles the messages that were written to a consumer without acknowledgements. */
export function autoSettle({ cluster }: Pick<BrokerContext, 'cluster'>, consumer: Consumer): void {
  const { shard, number, autoSettleFirst, autoSettleCount, unsettledMax } = consumer;
  if (autoSettleCount === 0) return;
  cluster.pipe(shard).settle(SettleOperation.accept, 0, number, autoSettleFirst, autoSettleCount, unsettledMax === 0);
  consumer.autoSettleCount = 0;
}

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

/** As `BrokerChannel.setPrefetch`. */
export function changePrefetch(broker: BrokerContext, consumer: Consumer, prefetch: number): void {
  if (consumer.cancelling || consumer.prefetch === prefetch) return;
  // Messages that were read ahead would otherwise wait for a settlement.
  broker.reserves.release(consumer);
  consumer.prefetch = consumer.unsettledMax = prefetch;
  tellCredit(broker, consumer);
}

/** If this was the queue's last consumer, its shard has sealed the queue. Calls `done` after the metadata has deleted the queue. */
export function finishAutoDelete(
  broker: BrokerContext,
  session: SessionContext,
  { shard, queue: uid }: Consumer,
  done: () => void,
): void {
  const { cluster } = broker;
  cluster.pipe(shard).remove(session, uid, RemoveFlag.ifUnused | RemoveFlag.automatic, (result) => {
    if (result === null || result.code === ResultCode.inUse) done();
    else {
      broker.tallies.queueDeleted(null);
      cluster.changeMetadata({ kind: 'deleteQueue', uid }, done);
    }
  });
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

/** `CancelFlag.outage` if a consumer that ends now was probably ended by this node's failure, and not by its client; otherwise 0. */
export function outageFlag({ isStopping, cluster }: BrokerContext, shard: number): number {
  return isStopping || !cluster.isFresh || cluster.pipe(shard).isStalled ? CancelFlag.outage : 0;
}

/** Ends a consumer in the machine, which returns its messages, or keeps those of a lasting one. */
export function dropConsumer(broker: BrokerContext, consumer: Consumer, then: (() => void) | null = null): void {
  broker.consumers.delete(consumer.number);
  const { shard, number, channel } = consumer;
  const flags = CancelFlag.returnLeases | outageFlag(broker, shard);
  broker.cluster.pipe(shard).cancel(channel.session, number, flags, then);
}
