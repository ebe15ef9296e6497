// The answer to a request that has failed as a whole: the same error for everything that it names. PURE.
//
// Null: no answer can carry the error, so the connection ends instead.

import type { ErrorCode } from './errors.ts';
import type * as acls from './schemas/acls.ts';
import { type Api, noPause, operationsUnknown } from './schemas/api.ts';
import type * as connecting from './schemas/connecting.ts';
import { ofBrokers } from './schemas/connecting.ts';
import type * as groups from './schemas/groups.ts';
import type * as records from './schemas/records.ts';
import type * as replicas from './schemas/replicas.ts';
import type * as topics from './schemas/topics.ts';

export interface Refusal {
  readonly error: ErrorCode;
  readonly message: string;
}

export type RefuserOf<A> =
  A extends Api<infer Request, infer Answer> ? (request: Request, refusal: Refusal) => Answer | null : never;

const pause = noPause;
const throttleTimeMs = noPause;
const nothing = Buffer.alloc(0);
const nowhere = { nodeId: -1, host: '', port: -1 };

const told = ({ error, message }: Refusal) => ({ errorCode: error, errorMessage: message });

interface EarlierTopic {
  readonly name: string;
  readonly id?: string | undefined;
  readonly partitions: readonly (number | { readonly partition: number })[];
}

/** Gives each partition of the request these fields. */
export const forEarlierPartitions = <Fields extends object>(asked: readonly EarlierTopic[] | null, fields: Fields) =>
  (asked ?? []).map(({ name, id, partitions }) => ({
    name,
    id,
    partitions: partitions.map((one) => ({ partition: typeof one === 'number' ? one : one.partition, ...fields })),
  }));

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
  const fields = { ...told(refusal), baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1, recordErrors: [] };
  const responses = topicData.map(({ name, partitionData }) => ({
    name,
    partitionResponses: partitionData.map(({ index }) => ({ index, ...fields })),
  }));
  return { throttleTimeMs, responses };
};
export const fetchRecords: RefuserOf<typeof records.fetchRecords> = (request, { error: errorCode }) => {
  const offsets = { highWatermark: -1, lastStableOffset: -1, logStartOffset: -1 };
  const fields = { errorCode, ...offsets, abortedTransactions: null, preferredReadReplica: -1, records: [] };
  const responses = request.topics.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map(({ partition }) => ({ partitionIndex: partition, ...fields })),
  }));
  return { throttleTimeMs, errorCode, sessionId: 0, responses };
};
export const listOffsets: RefuserOf<typeof records.listOffsets> = (request, { error: errorCode }) => ({
  throttleTimeMs,
  topics: forPartitions(request.topics, { errorCode, timestamp: -1, offset: -1, leaderEpoch: -1 }),
});
export const deleteRecords: RefuserOf<typeof records.deleteRecords> = (request, { error: errorCode }) => ({
  throttleTimeMs,
  topics: forPartitions(request.topics, { errorCode, lowWatermark: -1 }),
});
export const initProducerId: RefuserOf<typeof records.initProducerId> = (_, { error: errorCode }) => ({
  throttleTimeMs,
  errorCode,
  producerId: -1n,
  producerEpoch: -1,
});

// ---- nodes

/** The error has no place in the answer to a request for all topics, and a client that hears of no node forgets those that it knows. */
export const metadata: RefuserOf<typeof connecting.metadata> = () => null;
export const describeCluster: RefuserOf<typeof connecting.describeCluster> = (_, refusal) => ({
  ...{ throttleTimeMs, ...told(refusal), endpointType: ofBrokers },
  ...{ clusterId: '', controllerId: -1, brokers: [], clusterAuthorizedOperations: operationsUnknown },
});
export const findCoordinator: RefuserOf<typeof connecting.findCoordinator> = ({ coordinatorKeys }, refusal) => ({
  ...{ throttleTimeMs, ...told(refusal), ...nowhere },
  coordinators: coordinatorKeys.map((key) => ({ key, ...told(refusal), ...nowhere })),
});

// ---- consumer groups

export const joinGroup: RefuserOf<typeof groups.joinGroup> = ({ memberId }, { error: errorCode }) => ({
  ...{ throttleTimeMs, errorCode, generationId: -1, protocolType: null },
  ...{ protocolName: '', leader: '', skipAssignment: false, memberId, members: [] },
});
export const syncGroup: RefuserOf<typeof groups.syncGroup> = (_, { error: errorCode }) => ({
  ...{ throttleTimeMs, errorCode },
  ...{ protocolType: null, protocolName: null, assignment: nothing },
});
export const heartbeat: RefuserOf<typeof groups.heartbeat> = (_, { error: errorCode }) => ({
  throttleTimeMs,
  errorCode,
});
export const leaveGroup: RefuserOf<typeof groups.leaveGroup> = (_, { error: errorCode }) => ({
  throttleTimeMs,
  errorCode,
  members: [],
});
export const offsetCommit: RefuserOf<typeof groups.offsetCommit> = (request, { error: errorCode }) => ({
  throttleTimeMs,
  topics: forPartitions(request.topics, { errorCode }),
});
export const offsetFetch: RefuserOf<typeof groups.offsetFetch> = (request, { error: errorCode }) => ({
  throttleTimeMs,
  errorCode,
  topics: forIndexes(request.topics ?? [], { errorCode, committedOffset: -1, committedLeaderEpoch: -1, metadata: '' }),
  groups: request.groups.map(({ groupId }) => ({ groupId, errorCode, topics: [] })),
});
export const offsetDelete: RefuserOf<typeof groups.offsetDelete> = (_, { error: errorCode }) => ({
  throttleTimeMs,
  errorCode,
  topics: [],
});
export const describeGroups: RefuserOf<typeof groups.describeGroups> = (request, { error: errorCode }) => {
  const empty = { groupState: '', protocolType: '', protocolData: '', members: [] };
  const fields = { errorCode, ...empty, authorizedOperations: operationsUnknown };
  return { throttleTimeMs, groups: request.groups.map((groupId) => ({ groupId, ...fields })) };
};
export const listGroups: RefuserOf<typeof groups.listGroups> = (_, { error: errorCode }) => ({
  throttleTimeMs,
  errorCode,
  groups: [],
});
export const deleteGroups: RefuserOf<typeof groups.deleteGroups> = (request, { error: errorCode }) => ({
  throttleTimeMs,
  results: request.groupsNames.map((groupId) => ({ groupId, errorCode })),
});

// ---- topics

export const createTopics: RefuserOf<typeof topics.createTopics> = (request, refusal) => {
  const fields = { ...refusal, partitions: -1, replicas: -1, settings: null };
  return { pause, topics: request.topics.map(({ name }) => ({ name, ...fields })) };
};
export const deleteTopics: RefuserOf<typeof topics.deleteTopics> = (request, refusal) => {
  const asked = [...request.topics, ...request.names.map((name) => ({ name }))];
  return { pause, topics: asked.map((topic) => ({ ...topic, ...refusal })) };
};
export const createPartitions: RefuserOf<typeof topics.createPartitions> = (request, refusal) => ({
  pause,
  topics: request.topics.map(({ name }) => ({ name, ...refusal })),
});
/** For the three requests about settings. */
export const configs = (
  { resources }: { readonly resources: readonly { readonly kind: number; readonly name: string }[] },
  refusal: Refusal,
) => ({ pause, resources: resources.map(({ kind, name }) => ({ kind, name, ...refusal, settings: [] })) });
export const describeLogDirs: RefuserOf<typeof topics.describeLogDirs> = (_, { error }) => ({
  pause,
  error,
  folders: [{ error, folder: 'streams', topics: [], total: -1, usable: -1 }],
});

// ---- replicas

export const electLeaders: RefuserOf<typeof replicas.electLeaders> = (request, refusal) => ({
  pause,
  error: refusal.error,
  topics: forEarlierPartitions(request.topics, refusal),
});
export const alterReassignments: RefuserOf<typeof replicas.alterPartitionReassignments> = (request, refusal) => ({
  ...{ pause, ...refusal },
  ...{ mayChangeCount: request.mayChangeCount, topics: [] },
});
export const listReassignments: RefuserOf<typeof replicas.listPartitionReassignments> = (_, refusal) => ({
  pause,
  ...refusal,
  topics: [],
});

// ---- ACLs

export const createAcls: RefuserOf<typeof acls.createAcls> = (request, refusal) => ({
  pause,
  results: request.acls.map(() => refusal),
});
export const deleteAcls: RefuserOf<typeof acls.deleteAcls> = (request, refusal) => ({
  pause,
  results: request.filters.map(() => ({ ...refusal, deleted: [] })),
});
export const describeAcls: RefuserOf<typeof topics.describeAcls> = (_, refusal) => ({
  pause,
  ...refusal,
  resources: [],
});
