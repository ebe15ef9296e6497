// Messages of transactions and of leader epochs, which Warren lacks, as far as a refusal needs them. PURE.

import {
  array,
  id64,
  int16,
  int32,
  int64,
  nullableText,
  since,
  struct,
  type Type,
  text,
  until,
  uuid,
} from '../wire/types.ts';
import { api, noPause } from './api.ts';

/** A request whose content does not matter. */
export const unread: Type<null> = { read: () => null, write: () => {} };

const outcome = { throttleTimeMs: int32, errorCode: int16 };

const epochsOf = <P>(partition: Type<P>) => array(struct({ topic: text, partitions: array(partition) }));

export const offsetForLeaderEpoch = api(
  23,
  [0, 4],
  4,
  struct({
    replicaId: since(3, int32, -1),
    topics: epochsOf(struct({ partition: int32, currentLeaderEpoch: since(2, int32, -1), leaderEpoch: int32 })),
  }),
  struct({
    throttleTimeMs: since(2, int32, noPause),
    topics: epochsOf(
      struct({ errorCode: int16, partition: int32, leaderEpoch: since(1, int32, -1), endOffset: int64 }),
    ),
  }),
);

export const addPartitionsToTxn = api(
  24,
  [0, 3],
  3,
  struct({
    v3AndBelowTransactionalId: text,
    v3AndBelowProducerId: id64,
    v3AndBelowProducerEpoch: int16,
    v3AndBelowTopics: array(struct({ name: text, partitions: array(int32) })),
  }),
  struct({
    throttleTimeMs: int32,
    resultsByTopicV3AndBelow: array(
      struct({ name: text, resultsByPartition: array(struct({ partitionIndex: int32, partitionErrorCode: int16 })) }),
    ),
  }),
);
export const addOffsetsToTxn = api(25, [0, 4], 3, unread, struct(outcome));
export const endTxn = api(
  26,
  [0, 5],
  3,
  unread,
  struct({ ...outcome, producerId: since(5, id64, -1n), producerEpoch: since(5, int16, -1) }),
);
const committedOf = <P>(partition: Type<P>) =>
  array(struct({ name: until(5, text, ''), topicId: since(6, uuid, undefined), partitions: array(partition) }));
export const txnOffsetCommit = api(
  28,
  [0, 6],
  3,
  struct({
    transactionalId: text,
    groupId: text,
    producerId: id64,
    producerEpoch: int16,
    generationIdOrMemberEpoch: since(3, int32, -1),
    memberId: since(3, text, ''),
    groupInstanceId: since(3, nullableText, null),
    topics: committedOf(
      struct({
        partitionIndex: int32,
        committedOffset: int64,
        committedLeaderEpoch: since(2, int32, -1),
        committedMetadata: nullableText,
      }),
    ),
  }),
  struct({ throttleTimeMs: int32, topics: committedOf(struct({ partitionIndex: int32, errorCode: int16 })) }),
);
