// All operations of the door. ApiVersions tells clients this table, and a request outside of it ends the connection.

import type { HandlerOf } from './client.ts';
import type { Api } from './messages/api.ts';
import { describeCluster, findCoordinator, metadata } from './messages/connecting.ts';
import {
  deleteGroups,
  describeGroups,
  heartbeat,
  joinGroup,
  leaveGroup,
  listGroups,
  offsetCommit,
  offsetDelete,
  offsetFetch,
  syncGroup,
} from './messages/groups.ts';
import { deleteRecords, fetchRecords, initProducerId, listOffsets, produce } from './messages/records.ts';
import {
  alterConfigs,
  createPartitions,
  createTopics,
  deleteTopics,
  describeAcls,
  describeConfigs,
  describeLogDirs,
  incrementalAlterConfigs,
} from './messages/topics.ts';
import {
  answerAlterConfigs,
  answerDescribeAcls,
  answerDescribeConfigs,
  answerDescribeLogDirs,
  answerIncrementalAlterConfigs,
} from './requests/configs.ts';
import { answerCreatePartitions, answerCreateTopics, answerDeleteTopics } from './requests/creating.ts';
import { answerFetch } from './requests/fetching.ts';
import {
  answerCoordinator,
  answerDeleteGroups,
  answerDescribeGroups,
  answerHeartbeat,
  answerJoinGroup,
  answerLeaveGroup,
  answerListGroups,
  answerOffsetCommit,
  answerOffsetDelete,
  answerOffsetFetch,
  answerSyncGroup,
} from './requests/groups.ts';
import { answerCluster, answerMetadata } from './requests/metadata.ts';
import { answerDeleteRecords, answerListOffsets } from './requests/offsets.ts';
import { answerInitProducerId, answerProduce } from './requests/producing.ts';

/** An operation and its handler. */
export interface Served<Q = never, A = unknown> {
  readonly api: Api<Q, A>;
  readonly handle: HandlerOf<Api<Q, A>>;
}

const served = <Q, A>(api: Api<Q, A>, handle: HandlerOf<Api<Q, A>>): Served => ({ api, handle }) as unknown as Served;

/** Requests of clients that have logged in, by Kafka's names. */
export const operations = {
  Produce: served(produce, answerProduce),
  Fetch: served(fetchRecords, answerFetch),
  ListOffsets: served(listOffsets, answerListOffsets),
  Metadata: served(metadata, answerMetadata),
  OffsetCommit: served(offsetCommit, answerOffsetCommit),
  OffsetFetch: served(offsetFetch, answerOffsetFetch),
  FindCoordinator: served(findCoordinator, answerCoordinator),
  JoinGroup: served(joinGroup, answerJoinGroup),
  Heartbeat: served(heartbeat, answerHeartbeat),
  LeaveGroup: served(leaveGroup, answerLeaveGroup),
  SyncGroup: served(syncGroup, answerSyncGroup),
  DescribeGroups: served(describeGroups, answerDescribeGroups),
  ListGroups: served(listGroups, answerListGroups),
  CreateTopics: served(createTopics, answerCreateTopics),
  DeleteTopics: served(deleteTopics, answerDeleteTopics),
  DeleteRecords: served(deleteRecords, answerDeleteRecords),
  InitProducerId: served(initProducerId, answerInitProducerId),
  DescribeAcls: served(describeAcls, answerDescribeAcls),
  DescribeConfigs: served(describeConfigs, answerDescribeConfigs),
  AlterConfigs: served(alterConfigs, answerAlterConfigs),
  DescribeLogDirs: served(describeLogDirs, answerDescribeLogDirs),
  CreatePartitions: served(createPartitions, answerCreatePartitions),
  DeleteGroups: served(deleteGroups, answerDeleteGroups),
  OffsetDelete: served(offsetDelete, answerOffsetDelete),
  IncrementalAlterConfigs: served(incrementalAlterConfigs, answerIncrementalAlterConfigs),
  DescribeCluster: served(describeCluster, answerCluster),
} as const;

export const operationsByKey: ReadonlyMap<number, Served> = new Map(
  Object.values(operations).map((operation) => [operation.api.key, operation]),
);
