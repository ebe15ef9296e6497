// The answer to a request that has failed as a whole: the same error for everything that it names. PURE.
//
// Null: no answer can carry the error, so the connection ends instead.

import type { ErrorCode } from './errors.ts';
import type * as acls from './schemas/acls.ts';
import { type Api, noPause, operationsUnknown } from './schemas/api.ts';
import type * as connecting from './schemas/connecting.ts';
import { ofBrokers } from './schemas/connecting.ts';
import type * as consumerGroups from './schemas/consumer-groups.ts';
import type * as groups from './schemas/groups.ts';
import type * as records from './schemas/records.ts';
import type * as replicas from './schemas/replicas.ts';
import type * as topics from './schemas/topics.ts';
import type * as transactions from './schemas/transactions.ts';

export interface Refusal {
  readonly errorCode: ErrorCode;
  readonly errorMessage: string;
}

export type RefuserOf<A> =
  A extends Api<infer Request, infer Answer> ? (request: Request, refusal: Refusal) => Answer | null : never;

const throttleTimeMs = noPause;
const nothing = Buffer.alloc(0);
const nowhere = { nodeId: -1, host: '', port: -1 };

interface AskedTopic {
  readonly name: string;
  readonly topicId?: string | undefined;
  readonly partitions: readonly { readonly partitionIndex: number }[];
}

/** Gives each partition of the request these fields. */
export const forPartitions = <Fields extends object>(asked: readonly AskedTopic[], fields: Fields) =>
  asked.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...fields })),
  }));

/** Works as `forPartitions` for a request that lists only the indexes of its partitions. */
export const forIndexes = <Fields extends object>(
  asked: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[],
  fields: Fields,
) =>
  asked.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, ...fields })),
  }));

// ---- records

export const produce: RefuserOf<typeof records.produce> = ({ acks, topicData }, refusal) => {
  if (acks === 0) return null;
  const fields = { ...refusal, baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1, recordErrors: [] };
  const responses = topicData.map(({ name, partitionData }) => ({
    name,
    partitionResponses: partitionData.map(({ index }) => ({ index, ...fields })),
  }));
  return { throttleTimeMs, responses };
};
export const fetchRecords: RefuserOf<typeof records.fetchRecords> = (request, { errorCode }) => {
  const offsets = { highWatermark: -1, lastStableOffset: -1, logStartOffset: -1 };
  const fields = { errorCode, ...offsets, abortedTransactions: null, preferredReadReplica: -1, records: [] };
  const responses = request.topics.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map(({ partition }) => ({ partitionIndex: partition, ...fields })),
  }));
  return { throttleTimeMs, errorCode, sessionId: 0, responses };
};
export const listOffsets: RefuserOf<typeof records.listOffsets> = (request, { errorCode }) => ({
  throttleTimeMs,
  topics: forPartitions(request.topics, { errorCode, timestamp: -1, offset: -1, leaderEpoch: -1 }),
});
export const deleteRecords: RefuserOf<typeof records.deleteRecords> = (request, { errorCode }) => ({
  throttleTimeMs,
  topics: forPartitions(request.topics, { errorCode, lowWatermark: -1 }),
});

// ---- transactions

export const withoutProducer = ({ errorCode }: Pick<Refusal, 'errorCode'>) => ({
  throttleTimeMs,
  errorCode,
  producerId: -1n,
  producerEpoch: -1,
});
export const initProducerId: RefuserOf<typeof records.initProducerId> = (_, refusal) => withoutProducer(refusal);
export const endTxn: RefuserOf<typeof transactions.endTxn> = (_, refusal) => withoutProducer(refusal);
export const addOffsetsToTxn: RefuserOf<typeof transactions.addOffsetsToTxn> = (_, { errorCode }) => ({
  throttleTimeMs,
  errorCode,
});
export const addPartitionsToTxn: RefuserOf<typeof transactions.addPartitionsToTxn> = (request, { errorCode }) => ({
  throttleTimeMs,
  resultsByTopicV3AndBelow: request.v3AndBelowTopics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode: errorCode })),
  })),
});
export const txnOffsetCommit: RefuserOf<typeof transactions.txnOffsetCommit> = (request, { errorCode }) => ({
  throttleTimeMs,
  topics: forPartitions(request.topics, { errorCode }),
});
export const describeProducers: RefuserOf<typeof transactions.describeProducers> = (request, refusal) => ({
  throttleTimeMs,
  topics: forIndexes(request.topics, { ...refusal, activeProducers: [] }),
});
export const undescribed = (transactionalId: string, errorCode: ErrorCode) => ({
  ...{ errorCode, transactionalId, transactionState: '', transactionTimeoutMs: 0, transactionStartTimeMs: 0 },
  ...{ producerId: 0n, producerEpoch: 0, topics: [] },
});
export const describeTransactions: RefuserOf<typeof transactions.describeTransactions> = (request, { errorCode }) => ({
  throttleTimeMs,
  transactionStates: request.transactionalIds.map((id) => undescribed(id, errorCode)),
});
export const listTransactions: RefuserOf<typeof transactions.listTransactions> = (_, { errorCode }) => ({
  throttleTimeMs,
  errorCode,
  unknownStateFilters: [],
  transactionStates: [],
});

// ---- nodes

/** The error has no place in the answer to a request for all topics, and a client that hears of no node forgets those that it knows. */
export const metadata: RefuserOf<typeof connecting.metadata> = () => null;
export const describeCluster: RefuserOf<typeof connecting.describeCluster> = (_, refusal) => ({
  ...{ throttleTimeMs, ...refusal, endpointType: ofBrokers },
  ...{ clusterId: '', controllerId: -1, brokers: [], clusterAuthorizedOperations: operationsUnknown },
});
export const findCoordinator: RefuserOf<typeof connecting.findCoordinator> = ({ coordinatorKeys }, refusal) => ({
  ...{ throttleTimeMs, ...refusal, ...nowhere },
  coordinators: coordinatorKeys.map((key) => ({ key, ...refusal, ...nowhere })),
});

// ---- consumer groups

export const joinGroup: RefuserOf<typeof groups.joinGroup> = ({ memberId }, { errorCode }) => ({
  ...{ throttleTimeMs, errorCode, generationId: -1, protocolType: null },
  ...{ protocolName: '', leader: '', skipAssignment: false, memberId, members: [] },
});
export const syncGroup: RefuserOf<typeof groups.syncGroup> = (_, { errorCode }) => ({
  ...{ throttleTimeMs, errorCode },
  ...{ protocolType: null, protocolName: null, assignment: nothing },
});
export const heartbeat: RefuserOf<typeof groups.heartbeat> = (_, { errorCode }) => ({ throttleTimeMs, errorCode });
export const leaveGroup: RefuserOf<typeof groups.leaveGroup> = (_, { errorCode }) => ({
  throttleTimeMs,
  errorCode,
  members: [],
});
export const offsetCommit: RefuserOf<typeof groups.offsetCommit> = (request, { errorCode }) => ({
  throttleTimeMs,
  topics: forPartitions(request.topics, { errorCode }),
});
export const offsetFetch: RefuserOf<typeof groups.offsetFetch> = (request, { errorCode }) => ({
  throttleTimeMs,
  errorCode,
  topics: forIndexes(request.topics ?? [], { errorCode, committedOffset: -1, committedLeaderEpoch: -1, metadata: '' }),
  groups: request.groups.map(({ groupId }) => ({ groupId, errorCode, topics: [] })),
});
export const offsetDelete: RefuserOf<typeof groups.offsetDelete> = (_, { errorCode }) => ({
  throttleTimeMs,
  errorCode,
  topics: [],
});
export const describeGroups: RefuserOf<typeof groups.describeGroups> = (request, refusal) => {
  const empty = { groupState: '', protocolType: '', protocolData: '', members: [] };
  const fields = { ...refusal, ...empty, authorizedOperations: operationsUnknown };
  return { throttleTimeMs, groups: request.groups.map((groupId) => ({ groupId, ...fields })) };
};
export const listGroups: RefuserOf<typeof groups.listGroups> = (_, { errorCode }) => ({
  throttleTimeMs,
  errorCode,
  groups: [],
});
export const deleteGroups: RefuserOf<typeof groups.deleteGroups> = (request, { errorCode }) => ({
  throttleTimeMs,
  results: request.groupsNames.map((groupId) => ({ groupId, errorCode })),
});
export const consumerGroupHeartbeat: RefuserOf<typeof consumerGroups.consumerGroupHeartbeat> = (_, refusal) => ({
  ...{ throttleTimeMs, ...refusal },
  ...{ memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null },
});
export const undescribedGroup = (groupId: string, refusal: Refusal) => ({
  ...{ ...refusal, groupId, groupState: '', groupEpoch: 0, assignmentEpoch: 0, assignorName: '' },
  ...{ members: [], authorizedOperations: operationsUnknown },
});
export const consumerGroupDescribe: RefuserOf<typeof consumerGroups.consumerGroupDescribe> = (request, refusal) => ({
  throttleTimeMs,
  groups: request.groupIds.map((groupId) => undescribedGroup(groupId, refusal)),
});

// ---- topics

export const createTopics: RefuserOf<typeof topics.createTopics> = (request, refusal) => {
  const fields = { ...refusal, numPartitions: -1, replicationFactor: -1, configs: null };
  return { throttleTimeMs, topics: request.topics.map(({ name }) => ({ name, ...fields })) };
};
export const deleteTopics: RefuserOf<typeof topics.deleteTopics> = (request, refusal) => {
  const asked = [...request.topics, ...request.topicNames.map((name) => ({ name }))];
  return { throttleTimeMs, responses: asked.map((topic) => ({ ...topic, ...refusal })) };
};
export const createPartitions: RefuserOf<typeof topics.createPartitions> = (request, refusal) => ({
  throttleTimeMs,
  results: request.topics.map(({ name }) => ({ name, ...refusal })),
});
const forResources = (
  resources: readonly { readonly resourceType: number; readonly resourceName: string }[],
  refusal: Refusal,
) => resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName, ...refusal, configs: [] }));
export const describeConfigs: RefuserOf<typeof topics.describeConfigs> = ({ resources }, refusal) => ({
  throttleTimeMs,
  results: forResources(resources, refusal),
});
/** For both requests that change settings. */
export const alterConfigs: RefuserOf<typeof topics.alterConfigs> = ({ resources }, refusal) => ({
  throttleTimeMs,
  responses: forResources(resources, refusal),
});
export const describeLogDirs: RefuserOf<typeof topics.describeLogDirs> = (_, { errorCode }) => ({
  throttleTimeMs,
  errorCode,
  results: [{ errorCode, logDir: 'streams', topics: [], totalBytes: -1, usableBytes: -1 }],
});

// ---- replicas

export const electLeaders: RefuserOf<typeof replicas.electLeaders> = (request, refusal) => ({
  throttleTimeMs,
  errorCode: refusal.errorCode,
  replicaElectionResults: (request.topicPartitions ?? []).map(({ topic, partitions }) => ({
    topic,
    partitionResult: partitions.map((partitionId) => ({ partitionId, ...refusal })),
  })),
});
export const alterReassignments: RefuserOf<typeof replicas.alterPartitionReassignments> = (request, refusal) => ({
  ...{ throttleTimeMs, ...refusal },
  ...{ allowReplicationFactorChange: request.allowReplicationFactorChange, responses: [] },
});
export const listReassignments: RefuserOf<typeof replicas.listPartitionReassignments> = (_, refusal) => ({
  throttleTimeMs,
  ...refusal,
  topics: [],
});

// ---- ACLs

export const createAcls: RefuserOf<typeof acls.createAcls> = (request, refusal) => ({
  throttleTimeMs,
  results: request.creations.map(() => refusal),
});
export const deleteAcls: RefuserOf<typeof acls.deleteAcls> = (request, refusal) => ({
  throttleTimeMs,
  filterResults: request.filters.map(() => ({ ...refusal, matchingAcls: [] })),
});
export const describeAcls: RefuserOf<typeof topics.describeAcls> = (_, refusal) => ({
  throttleTimeMs,
  ...refusal,
  resources: [],
});
