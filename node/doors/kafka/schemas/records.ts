// Messages about records: produce, fetch, offsets, and what producers need. PURE.

import { distinctPartitions } from '../wire/repeats.ts';
import {
  array,
  id64,
  int8,
  int16,
  int32,
  int64,
  nullableArray,
  nullableBytes,
  nullableText,
  records,
  since,
  struct,
  text,
  time64,
  until,
  uuid,
} from '../wire/types.ts';
import { api, noPause } from './api.ts';

/** Versions below 3 carry formats that Kafka itself refuses since 4.0. They are named because librdkafka compresses nothing otherwise. */
export const produceSince = 3;

export const produce = api(
  0,
  [0, 12],
  9,
  struct({
    transactionalId: since(produceSince, nullableText, null),
    acks: int16,
    timeoutMs: int32,
    topicData: array(struct({ name: text, partitionData: array(struct({ index: int32, records: nullableBytes })) })),
  }),
  struct({
    responses: array(
      struct({
        name: text,
        partitionResponses: array(
          struct({
            index: int32,
            errorCode: int16,
            baseOffset: int64,
            logAppendTimeMs: since(2, int64, -1),
            logStartOffset: since(5, int64, -1),
            recordErrors: since(8, array(struct({ batchIndex: int32, batchIndexErrorMessage: nullableText })), []),
            errorMessage: since(8, nullableText, null),
          }),
        ),
      }),
    ),
    throttleTimeMs: since(1, int32, noPause),
  }),
);

/** The `isolationLevel` of a client that reads committed records only. */
export const readCommitted = 1;

export const fetchByIdSince = 13;
const fetchedTopic = { topic: until(fetchByIdSince - 1, text, ''), topicId: since(fetchByIdSince, uuid, undefined) };

export const fetchRecords = api(
  1,
  [4, 13],
  12,
  struct({
    replicaId: int32,
    maxWaitMs: int32,
    minBytes: int32,
    maxBytes: int32,
    isolationLevel: int8,
    sessionId: since(7, int32, 0),
    sessionEpoch: since(7, int32, -1),
    topics: distinctPartitions(
      array(
        struct({
          ...fetchedTopic,
          partitions: array(
            struct({
              partition: int32,
              currentLeaderEpoch: since(9, int32, -1),
              fetchOffset: int64,
              lastFetchedEpoch: since(12, int32, -1),
              logStartOffset: since(5, int64, -1),
              partitionMaxBytes: int32,
            }),
          ),
        }),
      ),
      ({ topicId, topic }) => topicId ?? topic,
      'partitions',
      ({ partition }) => partition,
    ),
    forgottenTopicsData: since(7, array(struct({ ...fetchedTopic, partitions: array(int32) })), []),
    rackId: since(11, text, ''),
  }),
  struct({
    throttleTimeMs: int32,
    errorCode: since(7, int16, 0),
    sessionId: since(7, int32, 0),
    responses: array(
      struct({
        ...fetchedTopic,
        partitions: array(
          struct({
            partitionIndex: int32,
            errorCode: int16,
            highWatermark: int64,
            lastStableOffset: int64,
            logStartOffset: since(5, int64, -1),
            abortedTransactions: nullableArray(struct({ producerId: id64, firstOffset: int64 })),
            preferredReadReplica: since(11, int32, -1),
            records,
          }),
        ),
      }),
    ),
  }),
);

export const listOffsets = api(
  2,
  [1, 7],
  6,
  struct({
    replicaId: int32,
    isolationLevel: since(2, int8, 0),
    topics: distinctPartitions(
      array(
        struct({
          name: text,
          partitions: array(
            struct({ partitionIndex: int32, currentLeaderEpoch: since(4, int32, -1), timestamp: int64 }),
          ),
        }),
      ),
      ({ name }) => name,
      'partitions',
      ({ partitionIndex }) => partitionIndex,
    ),
  }),
  struct({
    throttleTimeMs: since(2, int32, noPause),
    topics: array(
      struct({
        name: text,
        partitions: array(
          struct({
            partitionIndex: int32,
            errorCode: int16,
            timestamp: time64,
            offset: int64,
            leaderEpoch: since(4, int32, -1),
          }),
        ),
      }),
    ),
  }),
);

export const initProducerId = api(
  22,
  [0, 5],
  2,
  struct({
    transactionalId: nullableText,
    transactionTimeoutMs: int32,
    producerId: since(3, id64, -1n),
    producerEpoch: since(3, int16, -1),
  }),
  struct({ throttleTimeMs: int32, errorCode: int16, producerId: id64, producerEpoch: int16 }),
);

export const deleteRecords = api(
  21,
  [0, 2],
  2,
  struct({
    topics: distinctPartitions(
      array(struct({ name: text, partitions: array(struct({ partitionIndex: int32, offset: int64 })) })),
      ({ name }) => name,
      'partitions',
      ({ partitionIndex }) => partitionIndex,
    ),
    timeoutMs: int32,
  }),
  struct({
    throttleTimeMs: int32,
    topics: array(
      struct({
        name: text,
        partitions: array(struct({ partitionIndex: int32, lowWatermark: int64, errorCode: int16 })),
      }),
    ),
  }),
);
