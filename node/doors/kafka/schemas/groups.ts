// Messages of consumer groups. PURE.

import { distinct, distinctPartitions } from '../wire/repeats.ts';
import {
  array,
  between,
  boolean,
  bytes,
  int16,
  int32,
  int64,
  nullableArray,
  nullableText,
  since,
  struct,
  text,
  until,
} from '../wire/types.ts';
import { api, never, noPause, operationsUnknown } from './api.ts';

const withInstance = (first: number) => since(first, nullableText, null);

export const joinGroup = api(
  11,
  [0, 9],
  6,
  struct({
    groupId: text,
    sessionTimeoutMs: int32,
    rebalanceTimeoutMs: since(1, int32, -1),
    memberId: text,
    groupInstanceId: withInstance(5),
    protocolType: text,
    protocols: array(struct({ name: text, metadata: bytes })),
    reason: since(8, nullableText, null),
  }),
  struct({
    throttleTimeMs: since(2, int32, noPause),
    errorCode: int16,
    generationId: int32,
    protocolType: since(7, nullableText, null),
    protocolName: nullableText,
    leader: text,
    skipAssignment: since(9, boolean, false),
    memberId: text,
    members: array(struct({ memberId: text, groupInstanceId: withInstance(5), metadata: bytes })),
  }),
);

export const syncGroup = api(
  14,
  [0, 5],
  4,
  struct({
    groupId: text,
    generationId: int32,
    memberId: text,
    groupInstanceId: withInstance(3),
    protocolType: since(5, nullableText, null),
    protocolName: since(5, nullableText, null),
    assignments: array(struct({ memberId: text, assignment: bytes })),
  }),
  struct({
    throttleTimeMs: since(1, int32, noPause),
    errorCode: int16,
    protocolType: since(5, nullableText, null),
    protocolName: since(5, nullableText, null),
    assignment: bytes,
  }),
);

export const heartbeat = api(
  12,
  [0, 4],
  4,
  struct({ groupId: text, generationId: int32, memberId: text, groupInstanceId: withInstance(3) }),
  struct({ throttleTimeMs: since(1, int32, noPause), errorCode: int16 }),
);

export const leaveGroup = api(
  13,
  [0, 5],
  4,
  struct({
    groupId: text,
    memberId: until(2, text, ''),
    members: since(
      3,
      array(struct({ memberId: text, groupInstanceId: nullableText, reason: since(5, nullableText, null) })),
      [],
    ),
  }),
  struct({
    throttleTimeMs: since(1, int32, noPause),
    errorCode: int16,
    members: since(3, array(struct({ memberId: text, groupInstanceId: nullableText, errorCode: int16 })), []),
  }),
);

/** The first version of OffsetCommit and OffsetFetch for members with the consumer protocol. */
export const memberEpochsSince = 9;

export const offsetCommit = api(
  8,
  [2, 9],
  8,
  struct({
    groupId: text,
    generationIdOrMemberEpoch: int32,
    memberId: text,
    groupInstanceId: withInstance(7),
    retentionTimeMs: between(2, 4, int64, -1),
    topics: array(
      struct({
        name: text,
        partitions: array(
          struct({
            partitionIndex: int32,
            committedOffset: int64,
            committedLeaderEpoch: since(6, int32, -1),
            committedMetadata: nullableText,
          }),
        ),
      }),
    ),
  }),
  struct({
    throttleTimeMs: since(3, int32, noPause),
    topics: array(struct({ name: text, partitions: array(struct({ partitionIndex: int32, errorCode: int16 })) })),
  }),
);

const committed = array(
  struct({
    name: text,
    partitions: array(
      struct({
        partitionIndex: int32,
        committedOffset: int64,
        committedLeaderEpoch: since(5, int32, -1),
        metadata: nullableText,
        errorCode: int16,
      }),
    ),
  }),
);
const askedTopics = distinctPartitions(
  nullableArray(struct({ name: text, partitionIndexes: array(int32) })),
  ({ name }) => name,
  'partitionIndexes',
  (index) => index,
);

export const offsetFetch = api(
  9,
  [1, 9],
  6,
  struct({
    groupId: until(7, text, ''),
    topics: until(7, askedTopics, null),
    groups: since(
      8,
      distinct(
        array(
          struct({
            groupId: text,
            memberId: since(9, nullableText, null),
            memberEpoch: since(9, int32, -1),
            topics: askedTopics,
          }),
        ),
        ({ groupId }) => groupId,
      ),
      [],
    ),
    requireStable: since(7, boolean, false),
  }),
  struct({
    throttleTimeMs: since(3, int32, noPause),
    topics: until(7, committed, []),
    errorCode: between(2, 7, int16, 0),
    groups: since(8, array(struct({ groupId: text, topics: committed, errorCode: int16 })), []),
  }),
);

export const describeErrorsSince = 6;

export const describeGroups = api(
  15,
  [0, 6],
  5,
  struct({ groups: distinct(array(text)), includeAuthorizedOperations: since(3, boolean, false) }),
  struct({
    throttleTimeMs: since(1, int32, noPause),
    groups: array(
      struct({
        errorCode: int16,
        errorMessage: since(describeErrorsSince, nullableText, null),
        groupId: text,
        groupState: text,
        protocolType: text,
        protocolData: text,
        members: array(
          struct({
            memberId: text,
            groupInstanceId: withInstance(4),
            clientId: text,
            clientHost: text,
            memberMetadata: bytes,
            memberAssignment: bytes,
          }),
        ),
        authorizedOperations: since(3, int32, operationsUnknown),
      }),
    ),
  }),
);

export const listGroups = api(
  16,
  [0, 5],
  3,
  struct({ statesFilter: since(4, array(text), []), typesFilter: since(5, array(text), []) }),
  struct({
    throttleTimeMs: since(1, int32, noPause),
    errorCode: int16,
    groups: array(
      struct({ groupId: text, protocolType: text, groupState: since(4, text, ''), groupType: since(5, text, '') }),
    ),
  }),
);

export const deleteGroups = api(
  42,
  [0, 2],
  2,
  struct({ groupsNames: distinct(array(text)) }),
  struct({ throttleTimeMs: int32, results: array(struct({ groupId: text, errorCode: int16 })) }),
);

export const offsetDelete = api(
  47,
  [0, 0],
  never,
  struct({ groupId: text, topics: array(struct({ name: text, partitions: array(int32) })) }),
  struct({
    errorCode: int16,
    throttleTimeMs: int32,
    topics: array(struct({ name: text, partitions: array(struct({ partitionIndex: int32, errorCode: int16 })) })),
  }),
);
