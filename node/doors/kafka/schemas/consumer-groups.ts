// Messages of groups with the consumer protocol (KIP-848). PURE.

import { distinct } from '../wire/repeats.ts';
import {
  array,
  boolean,
  int8,
  int16,
  int32,
  nullable,
  nullableArray,
  nullableText,
  since,
  struct,
  text,
  uuid,
} from '../wire/types.ts';
import { api } from './api.ts';

const partitionsById = struct({ topicId: uuid, partitions: array(int32) });

export const consumerGroupHeartbeat = api(
  68,
  [0, 1],
  0,
  struct({
    groupId: text,
    memberId: text,
    memberEpoch: int32,
    instanceId: nullableText,
    rackId: nullableText,
    rebalanceTimeoutMs: int32,
    subscribedTopicNames: distinct(nullableArray(text)),
    subscribedTopicRegex: since(1, nullableText, null),
    serverAssignor: nullableText,
    topicPartitions: nullableArray(partitionsById),
  }),
  struct({
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableText,
    memberId: nullableText,
    memberEpoch: int32,
    heartbeatIntervalMs: int32,
    assignment: nullable(struct({ topicPartitions: array(partitionsById) })),
  }),
);

const assignment = struct({
  topicPartitions: array(struct({ topicId: uuid, topicName: text, partitions: array(int32) })),
});

export const consumerGroupDescribe = api(
  69,
  [0, 1],
  0,
  struct({ groupIds: distinct(array(text)), includeAuthorizedOperations: boolean }),
  struct({
    throttleTimeMs: int32,
    groups: array(
      struct({
        errorCode: int16,
        errorMessage: nullableText,
        groupId: text,
        groupState: text,
        groupEpoch: int32,
        assignmentEpoch: int32,
        assignorName: text,
        members: array(
          struct({
            memberId: text,
            instanceId: nullableText,
            rackId: nullableText,
            memberEpoch: int32,
            clientId: text,
            clientHost: text,
            subscribedTopicNames: array(text),
            subscribedTopicRegex: nullableText,
            assignment,
            targetAssignment: assignment,
            memberType: since(1, int8, -1),
          }),
        ),
        authorizedOperations: int32,
      }),
    ),
  }),
);
