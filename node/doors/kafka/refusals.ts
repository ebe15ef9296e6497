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
const nothing = Buffer.alloc(0);
const nowhere = { node: -1, host: '', port: -1 };

interface AskedTopic {
  readonly name: string;
  readonly id?: string | undefined;
  readonly partitions: readonly (number | { readonly partition: number })[];
}

/** Gives each partition of the request these fields. */
export const forPartitions = <Fields extends object>(asked: readonly AskedTopic[] | null, fields: Fields) =>
  (asked ?? []).map(({ name, id, partitions }) => ({
    name,
    id,
    partitions: partitions.map((one) => ({ partition: typeof one === 'number' ? one : one.partition, ...fields })),
  }));

// ---- records

export const produce: RefuserOf<typeof records.produce> = (request, refusal) => {
  const fields = { ...refusal, offset: -1, appendTime: -1, first: -1, recordErrors: [] };
  return request.acks === 0 ? null : { pause, topics: forPartitions(request.topics, fields) };
};
export const fetchRecords: RefuserOf<typeof records.fetchRecords> = (request, { error }) => {
  const fields = { error, next: -1, lastStable: -1, first: -1, aborted: null, preferredReplica: -1, records: [] };
  return { pause, error, session: 0, topics: forPartitions(request.topics, fields) };
};
export const listOffsets: RefuserOf<typeof records.listOffsets> = (request, { error }) => ({
  pause,
  topics: forPartitions(request.topics, { error, time: -1, offset: -1, epoch: -1 }),
});
export const deleteRecords: RefuserOf<typeof records.deleteRecords> = (request, { error }) => ({
  pause,
  topics: forPartitions(request.topics, { error, first: -1 }),
});
export const initProducerId: RefuserOf<typeof records.initProducerId> = (_, { error }) => ({
  pause,
  error,
  producer: -1n,
  epoch: -1,
});

// ---- nodes

/** The error has no place in the answer to a request for all topics, and a client that hears of no node forgets those that it knows. */
export const metadata: RefuserOf<typeof connecting.metadata> = () => null;
export const describeCluster: RefuserOf<typeof connecting.describeCluster> = (_, refusal) => ({
  ...{ pause, ...refusal, endpoints: ofBrokers },
  ...{ clusterId: '', controller: -1, brokers: [], operations: operationsUnknown },
});
export const findCoordinator: RefuserOf<typeof connecting.findCoordinator> = ({ keys }, refusal) => ({
  ...{ pause, ...refusal, ...nowhere },
  coordinators: keys.map((key) => ({ key, ...refusal, ...nowhere })),
});

// ---- consumer groups

export const joinGroup: RefuserOf<typeof groups.joinGroup> = ({ member }, { error }) => ({
  ...{ pause, error, generation: -1, protocolType: null },
  ...{ protocol: '', leader: '', skipsAssignment: false, member, members: [] },
});
export const syncGroup: RefuserOf<typeof groups.syncGroup> = (_, { error }) => ({
  ...{ pause, error },
  ...{ protocolType: null, protocol: null, assignment: nothing },
});
export const heartbeat: RefuserOf<typeof groups.heartbeat> = (_, { error }) => ({ pause, error });
export const leaveGroup: RefuserOf<typeof groups.leaveGroup> = (_, { error }) => ({ pause, error, members: [] });
export const offsetCommit: RefuserOf<typeof groups.offsetCommit> = (request, { error }) => ({
  pause,
  topics: forPartitions(request.topics, { error }),
});
export const offsetFetch: RefuserOf<typeof groups.offsetFetch> = (request, { error }) => ({
  pause,
  error,
  topics: forPartitions(request.topics, { error, offset: -1, epoch: -1, note: '' }),
  groups: request.groups.map(({ group }) => ({ group, error, topics: [] })),
});
export const offsetDelete: RefuserOf<typeof groups.offsetDelete> = (_, { error }) => ({ pause, error, topics: [] });
export const describeGroups: RefuserOf<typeof groups.describeGroups> = (request, { error }) => {
  const fields = { error, phase: '', protocolType: '', protocol: '', members: [], operations: operationsUnknown };
  return { pause, groups: request.groups.map((group) => ({ group, ...fields })) };
};
export const listGroups: RefuserOf<typeof groups.listGroups> = (_, { error }) => ({ pause, error, groups: [] });
export const deleteGroups: RefuserOf<typeof groups.deleteGroups> = (request, { error }) => ({
  pause,
  groups: request.groups.map((group) => ({ group, error })),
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
  topics: forPartitions(request.topics, refusal),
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
