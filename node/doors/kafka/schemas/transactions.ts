// Messages of transactions. PURE.

import { distinct, distinctPartitions } from '../wire/repeats.ts';
import {
  array,
  boolean,
  id64,
  int16,
  int32,
  int64,
  nullableText,
  since,
  struct,
  type Type,
  text,
} from '../wire/types.ts';
import { api } from './api.ts';

/** From these versions on each transaction has an epoch of its own (`transaction.version` 2). */
export const ownEpochSince = { produce: 12, endTxn: 5, txnOffsetCommit: 5 } as const;

const outcome = { throttleTimeMs: int32, errorCode: int16 };
const ofProducer = { producerId: id64, producerEpoch: int16 };
const topicsOf = <P>(partition: Type<P>) => array(struct({ name: text, partitions: array(partition) }));

/** Later versions are for brokers. */
export const addPartitionsToTxn = api(
  24,
  [0, 3],
  3,
  struct({
    v3AndBelowTransactionalId: text,
    v3AndBelowProducerId: id64,
    v3AndBelowProducerEpoch: int16,
    v3AndBelowTopics: distinctPartitions(topicsOf(int32), ({ name }) => name, 'partitions', Number),
  }),
  struct({
    throttleTimeMs: int32,
    resultsByTopicV3AndBelow: array(
      struct({ name: text, resultsByPartition: array(struct({ partitionIndex: int32, partitionErrorCode: int16 })) }),
    ),
  }),
);

export const addOffsetsToTxn = api(
  25,
  [0, 4],
  3,
  struct({ transactionalId: text, ...ofProducer, groupId: text }),
  struct(outcome),
);

export const endTxn = api(
  26,
  [0, 5],
  3,
  struct({ transactionalId: text, ...ofProducer, committed: boolean }),
  struct({ ...outcome, producerId: since(5, id64, -1n), producerEpoch: since(5, int16, -1) }),
);

export const txnOffsetCommit = api(
  28,
  [0, 5],
  3,
  struct({
    transactionalId: text,
    groupId: text,
    ...ofProducer,
    generationIdOrMemberEpoch: since(3, int32, -1),
    memberId: since(3, text, ''),
    groupInstanceId: since(3, nullableText, null),
    topics: topicsOf(
      struct({
        partitionIndex: int32,
        committedOffset: int64,
        committedLeaderEpoch: since(2, int32, -1),
        committedMetadata: nullableText,
      }),
    ),
  }),
  struct({ throttleTimeMs: int32, topics: topicsOf(struct({ partitionIndex: int32, errorCode: int16 })) }),
);

export const describeProducers = api(
  61,
  [0, 0],
  0,
  struct({
    topics: distinctPartitions(
      array(struct({ name: text, partitionIndexes: array(int32) })),
      ({ name }) => name,
      'partitionIndexes',
      Number,
    ),
  }),
  struct({
    throttleTimeMs: int32,
    topics: topicsOf(
      struct({
        partitionIndex: int32,
        errorCode: int16,
        errorMessage: nullableText,
        activeProducers: array(
          struct({
            producerId: id64,
            producerEpoch: int32,
            lastSequence: int32,
            lastTimestamp: int64,
            coordinatorEpoch: int32,
            currentTxnStartOffset: int64,
          }),
        ),
      }),
    ),
  }),
);

export const describeTransactions = api(
  65,
  [0, 0],
  0,
  struct({ transactionalIds: distinct(array(text)) }),
  struct({
    throttleTimeMs: int32,
    transactionStates: array(
      struct({
        errorCode: int16,
        transactionalId: text,
        transactionState: text,
        transactionTimeoutMs: int32,
        transactionStartTimeMs: int64,
        ...ofProducer,
        topics: array(struct({ topic: text, partitions: array(int32) })),
      }),
    ),
  }),
);

export const listTransactions = api(
  66,
  [0, 1],
  0,
  struct({ stateFilters: distinct(array(text)), producerIdFilters: array(id64), durationFilter: since(1, int64, -1) }),
  struct({
    ...outcome,
    unknownStateFilters: array(text),
    transactionStates: array(struct({ transactionalId: text, producerId: id64, transactionState: text })),
  }),
);
