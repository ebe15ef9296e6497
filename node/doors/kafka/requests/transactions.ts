// Begins, extends and ends transactions. Each request is for the node that coordinates its id; others answer with 16.

import type { ProducerState } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Participant, TransactionalProducer } from '../../../broker/transactions/api.ts';
import { producerNumber, producerText } from '../../../message/kafka-batch/producer.ts';
import { EndConnection, type HandlerOf, type KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import * as refuse from '../refusals.ts';
import { noPause } from '../schemas/api.ts';
import type { initProducerId } from '../schemas/records.ts';
import {
  type addOffsetsToTxn,
  type addPartitionsToTxn,
  type endTxn,
  ownEpochSince,
  type txnOffsetCommit,
} from '../schemas/transactions.ts';
import { idRefusal, refusalOf, reportRefusal, writeRefusalOf } from '../transactions/problems.ts';
import { commitOffsets } from './group-offsets.ts';
import { errorOf } from './groups.ts';
import { mapTopics } from './lists.ts';

/** The first versions with error 90. */
const fencedSince = { initProducerId: 4, others: 2 };
/** The first version of TxnOffsetCommit with error 120. */
const abortableSince = 4;
const tooManyOffsets =
  'the transaction has too many offsets to commit: commit fewer, or raise the limits kafka.transaction.partitions.max and kafka.transaction.rows.max';

const producerOf = (id: string, producerId: bigint, epoch: number): TransactionalProducer => ({
  id,
  producer: producerText(producerId),
  epoch,
});

const granted = ({ producer, epoch }: ProducerState) => ({
  throttleTimeMs: noPause,
  errorCode: ErrorCode.none,
  producerId: producerNumber(producer),
  producerEpoch: epoch,
});

export const answerInitProducerId: HandlerOf<typeof initProducerId> = async (client, request, version) => {
  const { transactionalId: id, transactionTimeoutMs: timeout, producerId, producerEpoch: epoch } = request;
  if (id === null)
    return {
      throttleTimeMs: noPause,
      errorCode: ErrorCode.none,
      producerId: client.topics.newProducer(),
      producerEpoch: 0,
    };
  const refused = idRefusal(client, id);
  if (refused !== null) return refuse.withoutProducer(refused);
  if ((producerId === -1n) !== (epoch === -1)) return refuse.withoutProducer({ errorCode: ErrorCode.invalidRequest });
  const limits = client.options.transactions;
  if (timeout <= 0 || timeout > limits.millisecondsMax) {
    const allowed = `1 to ${limits.millisecondsMax} (kafka.transaction.milliseconds.max)`;
    reportRefusal(client, id, `transaction.timeout.ms is ${timeout}, but must be from ${allowed}`);
    return refuse.withoutProducer({ errorCode: ErrorCode.invalidTransactionTimeout });
  }
  const held = producerId === -1n ? null : { producer: producerText(producerId), epoch };
  const begun = await client.transactions.init(id, timeout, held, limits);
  if (typeof begun !== 'string') return granted(begun);
  return refuse.withoutProducer(refusalOf(client, id, begun, version >= fencedSince.initProducerId));
};

async function add(
  client: KafkaClient,
  producer: TransactionalProducer,
  participants: readonly Participant[],
  version: number,
): Promise<ErrorCode> {
  const problem = await client.steps.add(producer, participants);
  return problem === null
    ? ErrorCode.none
    : refusalOf(client, producer.id, problem, version >= fencedSince.others).errorCode;
}

export const answerAddPartitions: HandlerOf<typeof addPartitionsToTxn> = async (client, request, version) => {
  const { v3AndBelowTransactionalId: id, v3AndBelowTopics: topics } = request;
  const refused = idRefusal(client, id);
  if (refused !== null) return refuse.addPartitionsToTxn(request, refused);
  const found = await mapTopics(client, topics, 'write', ({ partitions }, topic) =>
    partitions.map((number) =>
      topic instanceof BrokerError ? codeOf(topic) : (topic.partitions[number] ?? ErrorCode.unknownTopicOrPartition),
    ),
  );
  const all = found.flat();
  const producer = producerOf(id, request.v3AndBelowProducerId, request.v3AndBelowProducerEpoch);
  const error = all.every((one) => typeof one !== 'number')
    ? await add(client, producer, all, version)
    : ErrorCode.operationNotAttempted;
  const resultsByTopicV3AndBelow = topics.map(({ name, partitions }, at) => ({
    name,
    resultsByPartition: found[at]!.map((one, i) => ({
      partitionIndex: partitions[i]!,
      partitionErrorCode: typeof one === 'number' ? one : error,
    })),
  }));
  return { throttleTimeMs: noPause, resultsByTopicV3AndBelow };
};

/** The slot of a consumer group, for a transaction with this id. */
async function participantFor(client: KafkaClient, id: string, group: string): Promise<Participant | ErrorCode> {
  const refused = idRefusal(client, id);
  if (refused !== null) return refused.errorCode;
  if (client.topics.groupRefusal(group) !== null) return ErrorCode.groupAuthorizationFailed;
  const slot = await client.coordinator.slotOf(client.vhost, group);
  return slot === null || slot === 'no-room'
    ? ErrorCode.coordinatorNotAvailable
    : { uid: slot.stream, group: slot.group };
}

export const answerAddOffsets: HandlerOf<typeof addOffsetsToTxn> = async (client, request, version) => {
  const producer = producerOf(request.transactionalId, request.producerId, request.producerEpoch);
  const slot = await participantFor(client, producer.id, request.groupId);
  const errorCode = typeof slot === 'number' ? slot : await add(client, producer, [slot], version);
  return { throttleTimeMs: noPause, errorCode };
};

/** This request is for the coordinator of the group. */
export const answerTxnOffsetCommit: HandlerOf<typeof txnOffsetCommit> = async (client, request, version) => {
  const owner = producerOf(request.transactionalId, request.producerId, request.producerEpoch);
  const slot = await participantFor(client, owner.id, request.groupId);
  if (typeof slot === 'number') return refuse.txnOffsetCommit(request, { errorCode: slot, errorMessage: '' });
  const { rowsMax, partitionsMax: offsetsMax } = client.options.transactions;
  const transaction = { producer: owner.producer, epoch: owner.epoch, rowsMax, offsetsMax };
  const answer = await client.steps.write(owner, slot, version >= ownEpochSince.txnOffsetCommit, () =>
    commitOffsets(client, request, transaction),
  );
  if (typeof answer !== 'string') {
    if (answer.topics.some(({ partitions }) => partitions.some(({ errorCode }) => errorCode === errorOf.full)))
      reportRefusal(client, owner.id, tooManyOffsets);
    return answer;
  }
  const refusal = writeRefusalOf(
    client,
    owner.id,
    answer,
    ErrorCode.coordinatorNotAvailable,
    version >= abortableSince,
  );
  return refuse.txnOffsetCommit(request, refusal);
};

export const answerEndTxn: HandlerOf<typeof endTxn> = async (client, request, version) => {
  const producer = producerOf(request.transactionalId, request.producerId, request.producerEpoch);
  const refused = idRefusal(client, producer.id);
  if (refused !== null) return refuse.withoutProducer(refused);
  const ended = await (version >= ownEpochSince.endTxn
    ? client.transactions.end(producer, request.committed, null)
    : client.steps.end(producer, request.committed));
  if (ended === 'late')
    throw new EndConnection(
      `an EndTxn request for '${producer.id}' was not applied, because it may be a delayed request that belongs to an earlier transaction. The client can retry the request on a new connection`,
    );
  if (typeof ended !== 'string') return granted(ended);
  return refuse.withoutProducer(refusalOf(client, producer.id, ended, version >= fencedSince.others));
};
