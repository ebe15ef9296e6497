// All operations of the door. ApiVersions tells clients this table, and a request outside of it and of `lacking.ts` ends the connection.

import type { HandlerOf } from './client.ts';
import * as refuse from './refusals.ts';
import { answerCreateAcls, answerDeleteAcls, answerDescribeAcls } from './requests/acls.ts';
import {
  answerAlterConfigs,
  answerDescribeConfigs,
  answerDescribeLogDirs,
  answerIncrementalAlterConfigs,
} from './requests/configs.ts';
import { answerConsumerDescribe, answerConsumerHeartbeat } from './requests/consumer-groups.ts';
import { answerCreatePartitions, answerCreateTopics, answerDeleteTopics } from './requests/creating.ts';
import { answerFetch } from './requests/fetching.ts';
import { answerOffsetCommit, answerOffsetDelete, answerOffsetFetch } from './requests/group-offsets.ts';
import {
  answerCoordinator,
  answerDeleteGroups,
  answerDescribeGroups,
  answerHeartbeat,
  answerJoinGroup,
  answerLeaveGroup,
  answerListGroups,
  answerSyncGroup,
} from './requests/groups.ts';
import { answerCluster, answerMetadata } from './requests/metadata.ts';
import { answerDeleteRecords, answerListOffsets } from './requests/offsets.ts';
import { answerProduce } from './requests/producing.ts';
import { answerAlterReassignments, answerElectLeaders, answerListReassignments } from './requests/replicas.ts';
import {
  answerDescribeProducers,
  answerDescribeTransactions,
  answerListTransactions,
} from './requests/transaction-lists.ts';
import {
  answerAddOffsets,
  answerAddPartitions,
  answerEndTxn,
  answerInitProducerId,
  answerTxnOffsetCommit,
} from './requests/transactions.ts';
import { createAcls, deleteAcls } from './schemas/acls.ts';
import type { Api } from './schemas/api.ts';
import { describeCluster, findCoordinator, metadata } from './schemas/connecting.ts';
import { consumerGroupDescribe, consumerGroupHeartbeat } from './schemas/consumer-groups.ts';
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
} from './schemas/groups.ts';
import { deleteRecords, fetchRecords, initProducerId, listOffsets, produce } from './schemas/records.ts';
import { alterPartitionReassignments, electLeaders, listPartitionReassignments } from './schemas/replicas.ts';
import {
  alterConfigs,
  createPartitions,
  createTopics,
  deleteTopics,
  describeAcls,
  describeConfigs,
  describeLogDirs,
  incrementalAlterConfigs,
} from './schemas/topics.ts';
import {
  addOffsetsToTxn,
  addPartitionsToTxn,
  describeProducers,
  describeTransactions,
  endTxn,
  listTransactions,
  txnOffsetCommit,
} from './schemas/transactions.ts';

/** An operation, its handler, and its answer if the handler fails. */
export interface Served<Q = never, A = unknown> {
  readonly api: Api<Q, A>;
  readonly handle: HandlerOf<Api<Q, A>>;
  readonly refuse: refuse.RefuserOf<Api<Q, A>>;
}

const served = <Q, A>(api: Api<Q, A>, handle: HandlerOf<Api<Q, A>>, refuser: refuse.RefuserOf<Api<Q, A>>): Served =>
  ({ api, handle, refuse: refuser }) as unknown as Served;

/** Requests of clients that have logged in, by Kafka's names. */
export const operations = {
  Produce: served(produce, answerProduce, refuse.produce),
  Fetch: served(fetchRecords, answerFetch, refuse.fetchRecords),
  ListOffsets: served(listOffsets, answerListOffsets, refuse.listOffsets),
  Metadata: served(metadata, answerMetadata, refuse.metadata),
  OffsetCommit: served(offsetCommit, answerOffsetCommit, refuse.offsetCommit),
  OffsetFetch: served(offsetFetch, answerOffsetFetch, refuse.offsetFetch),
  FindCoordinator: served(findCoordinator, answerCoordinator, refuse.findCoordinator),
  JoinGroup: served(joinGroup, answerJoinGroup, refuse.joinGroup),
  Heartbeat: served(heartbeat, answerHeartbeat, refuse.heartbeat),
  LeaveGroup: served(leaveGroup, answerLeaveGroup, refuse.leaveGroup),
  SyncGroup: served(syncGroup, answerSyncGroup, refuse.syncGroup),
  DescribeGroups: served(describeGroups, answerDescribeGroups, refuse.describeGroups),
  ListGroups: served(listGroups, answerListGroups, refuse.listGroups),
  CreateTopics: served(createTopics, answerCreateTopics, refuse.createTopics),
  DeleteTopics: served(deleteTopics, answerDeleteTopics, refuse.deleteTopics),
  DeleteRecords: served(deleteRecords, answerDeleteRecords, refuse.deleteRecords),
  InitProducerId: served(initProducerId, answerInitProducerId, refuse.initProducerId),
  AddPartitionsToTxn: served(addPartitionsToTxn, answerAddPartitions, refuse.addPartitionsToTxn),
  AddOffsetsToTxn: served(addOffsetsToTxn, answerAddOffsets, refuse.addOffsetsToTxn),
  EndTxn: served(endTxn, answerEndTxn, refuse.endTxn),
  TxnOffsetCommit: served(txnOffsetCommit, answerTxnOffsetCommit, refuse.txnOffsetCommit),
  DescribeProducers: served(describeProducers, answerDescribeProducers, refuse.describeProducers),
  DescribeTransactions: served(describeTransactions, answerDescribeTransactions, refuse.describeTransactions),
  ListTransactions: served(listTransactions, answerListTransactions, refuse.listTransactions),
  DescribeAcls: served(describeAcls, answerDescribeAcls, refuse.describeAcls),
  CreateAcls: served(createAcls, answerCreateAcls, refuse.createAcls),
  DeleteAcls: served(deleteAcls, answerDeleteAcls, refuse.deleteAcls),
  DescribeConfigs: served(describeConfigs, answerDescribeConfigs, refuse.describeConfigs),
  AlterConfigs: served(alterConfigs, answerAlterConfigs, refuse.alterConfigs),
  DescribeLogDirs: served(describeLogDirs, answerDescribeLogDirs, refuse.describeLogDirs),
  CreatePartitions: served(createPartitions, answerCreatePartitions, refuse.createPartitions),
  DeleteGroups: served(deleteGroups, answerDeleteGroups, refuse.deleteGroups),
  OffsetDelete: served(offsetDelete, answerOffsetDelete, refuse.offsetDelete),
  IncrementalAlterConfigs: served(incrementalAlterConfigs, answerIncrementalAlterConfigs, refuse.alterConfigs),
  ElectLeaders: served(electLeaders, answerElectLeaders, refuse.electLeaders),
  AlterPartitionReassignments: served(alterPartitionReassignments, answerAlterReassignments, refuse.alterReassignments),
  ListPartitionReassignments: served(listPartitionReassignments, answerListReassignments, refuse.listReassignments),
  DescribeCluster: served(describeCluster, answerCluster, refuse.describeCluster),
  ConsumerGroupHeartbeat: served(consumerGroupHeartbeat, answerConsumerHeartbeat, refuse.consumerGroupHeartbeat),
  ConsumerGroupDescribe: served(consumerGroupDescribe, answerConsumerDescribe, refuse.consumerGroupDescribe),
} as const;

export const operationsByKey: ReadonlyMap<number, Served> = new Map(
  Object.values(operations).map((operation) => [operation.api.key, operation]),
);
