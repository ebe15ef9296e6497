// Messages that move the replicas and the leaders of partitions. PURE.

import { distinctPartitions } from '../wire/repeats.ts';
import { array, boolean, int8, int16, int32, nullableArray, nullableText, since, struct, text } from '../wire/types.ts';
import { api } from './api.ts';

const outcome = { errorCode: int16, errorMessage: nullableText };

export const electLeaders = api(
  43,
  [0, 2],
  2,
  struct({
    electionType: since(1, int8, 0),
    topicPartitions: distinctPartitions(
      nullableArray(struct({ topic: text, partitions: array(int32) })),
      ({ topic }) => topic,
      'partitions',
      (index) => index,
    ),
    timeoutMs: int32,
  }),
  struct({
    throttleTimeMs: int32,
    errorCode: since(1, int16, 0),
    replicaElectionResults: array(
      struct({ topic: text, partitionResult: array(struct({ partitionId: int32, ...outcome })) }),
    ),
  }),
);

export const alterPartitionReassignments = api(
  45,
  [0, 1],
  0,
  struct({
    timeoutMs: int32,
    allowReplicationFactorChange: since(1, boolean, true),
    topics: array(
      struct({ name: text, partitions: array(struct({ partitionIndex: int32, replicas: nullableArray(int32) })) }),
    ),
  }),
  struct({
    throttleTimeMs: int32,
    allowReplicationFactorChange: since(1, boolean, true),
    errorCode: int16,
    errorMessage: nullableText,
    responses: array(struct({ name: text, partitions: array(struct({ partitionIndex: int32, ...outcome })) })),
  }),
);

const moving = struct({
  partitionIndex: int32,
  replicas: array(int32),
  addingReplicas: array(int32),
  removingReplicas: array(int32),
});

export const listPartitionReassignments = api(
  46,
  [0, 0],
  0,
  struct({
    timeoutMs: int32,
    topics: distinctPartitions(
      nullableArray(struct({ name: text, partitionIndexes: array(int32) })),
      ({ name }) => name,
      'partitionIndexes',
      (index) => index,
    ),
  }),
  struct({
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableText,
    topics: array(struct({ name: text, partitions: array(moving) })),
  }),
);
