// Describes transactions and producers, for Kafka's tools.

import { BrokerError } from '../../../base/errors.ts';
import type { DescribedId, DescribedProducer } from '../../../broker/transactions/api.ts';
import { producerNumber } from '../../../message/kafka-batch/producer.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import * as refuse from '../refusals.ts';
import { noPause } from '../schemas/api.ts';
import type { describeProducers, describeTransactions, listTransactions } from '../schemas/transactions.ts';
import { idRefusal } from '../transactions/problems.ts';
import { mapTopics } from './lists.ts';

/** No id is in the last two here. */
const states = 'Empty Ongoing PrepareCommit PrepareAbort CompleteCommit CompleteAbort Dead PrepareEpochFence'.split(
  ' ',
);

export const answerListTransactions: HandlerOf<typeof listTransactions> = async (client, request) => {
  const { transactions } = client;
  const ids = transactions.ids();
  if (ids === null)
    return refuse.listTransactions(request, { errorCode: ErrorCode.coordinatorLoadInProgress, errorMessage: '' });
  const [wantedStates, wantedProducers] = [new Set(request.stateFilters), new Set(request.producerIdFilters)];
  const before = client.wall() - request.durationFilter;
  const rows = await client.turns.map(ids, (id) => {
    const found = transactions.describe(id);
    if (typeof found === 'string' || !transactions.sees(id)) return [];
    const producerId = producerNumber(found.producer);
    const isWanted =
      (wantedStates.size === 0 || wantedStates.has(found.state)) &&
      (wantedProducers.size === 0 || wantedProducers.has(producerId)) &&
      (request.durationFilter < 0 || (found.transaction?.beganAt ?? before) < before);
    return isWanted ? [{ transactionalId: id, producerId, transactionState: found.state }] : [];
  });
  return {
    throttleTimeMs: noPause,
    errorCode: ErrorCode.none,
    unknownStateFilters: request.stateFilters.filter((state) => !states.includes(state)),
    transactionStates: rows.flat(),
  };
};

export const answerDescribeTransactions: HandlerOf<typeof describeTransactions> = async (client, request) => {
  const transactionStates = await client.turns.map(request.transactionalIds, (id) => {
    const refused = idRefusal(client, id);
    if (refused !== null) return refuse.undescribed(id, refused.errorCode);
    const found = client.transactions.describe(id);
    if (typeof found !== 'string') return describe(client, found);
    return refuse.undescribed(
      id,
      found === 'unknown-producer' ? ErrorCode.transactionalIdNotFound : ErrorCode.notCoordinator,
    );
  });
  return { throttleTimeMs: noPause, transactionStates };
};

function describe(client: KafkaClient, { id, state, timeout, producer, epoch, transaction }: DescribedId) {
  const topics = new Map<string, number[]>();
  for (const uid of transaction?.streams ?? []) {
    const place = client.topics.placeOf(uid);
    if (place === null) continue;
    if (!topics.has(place.topic)) topics.set(place.topic, []);
    topics.get(place.topic)!.push(place.partition);
  }
  return {
    errorCode: ErrorCode.none,
    transactionalId: id,
    transactionState: state,
    transactionTimeoutMs: timeout,
    transactionStartTimeMs: transaction?.beganAt ?? -1,
    producerId: producerNumber(producer),
    producerEpoch: epoch,
    topics: Array.from(topics, ([topic, partitions]) => ({ topic, partitions })),
  };
}

export const answerDescribeProducers: HandlerOf<typeof describeProducers> = async (client, request) => {
  let left = client.options.requestItemsMax;
  const topics = await mapTopics(client, request.topics, 'read', async ({ name, partitionIndexes }, topic) => ({
    name,
    partitions: await client.turns.map(partitionIndexes, (partitionIndex) => {
      const answer = (errorCode: ErrorCode, found: readonly DescribedProducer[] = []) => {
        return { partitionIndex, errorCode, errorMessage: null, activeProducers: found.map(activeProducer) };
      };
      if (topic instanceof BrokerError) return answer(codeOf(topic));
      const place = topic.partitions[partitionIndex];
      if (place === undefined) return answer(ErrorCode.unknownTopicOrPartition);
      const producers = client.transactions.producers(place, left);
      left -= producers?.length ?? 0;
      return producers === null ? answer(ErrorCode.notLeader) : answer(ErrorCode.none, producers);
    }),
  }));
  return { throttleTimeMs: noPause, topics };
};

const activeProducer = ({ producer, epoch, lastSequence, lastTime, first }: DescribedProducer) => ({
  producerId: producerNumber(producer),
  producerEpoch: epoch,
  lastSequence,
  lastTimestamp: lastTime,
  coordinatorEpoch: -1,
  currentTxnStartOffset: first,
});
