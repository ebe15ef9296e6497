// The requests that Warren and Kafka both get: an ordinary one in each version of each operation, and variants of it in the last version.

import { operations } from '../../../node/doors/kafka/apis.ts';
import type { Api } from '../../../node/doors/kafka/schemas/api.ts';
import type { GroupState } from '../../generated/kafka/members.ts';
import { type Producer, versionsOf } from '../../generated/kafka/requests.ts';
import { forTransactions, type Step } from '../../generated/kafka/transactions.ts';
import { rawBatch, rawRecord } from '../../support/batches.ts';

export interface Case {
  readonly title: string;
  readonly operation: string;
  readonly api: Api;
  readonly version: number;
  /** By the paths of the fields, which begin with the operation. */
  readonly given: Readonly<Record<string, unknown>>;
  /** The steps of a transactional producer before the request. */
  readonly history?: readonly Step[];
  readonly mistake?: (producer: Producer) => Partial<Producer>;
  /** With it, the group has the consumer protocol. */
  readonly members?: GroupState;
}

export type Fields = Readonly<Record<string, unknown>>;
export type Operation = keyof typeof operations;

export const unknownId = 'ab'.repeat(16);
export const nowhere = {
  'unknown topic': { 'topics.name': 'unknown' },
  'unknown partition': { 'topics.partitions.partitionIndex': 7 },
};
export const strangers = { 'unknown group': { groupId: 'unknown' }, 'unknown member': { memberId: 'unknown' } };
export const newcomer = { memberId: 'cy', memberEpoch: 0, topicPartitions: [] };
const outdated = { ...strangers, 'old generation': { generationId: 0 }, 'empty group id': { groupId: '' } };
const setting = (list: string, name: string, value: string) => ({
  [`${list}.configs.name`]: name,
  [`${list}.configs.value`]: value,
});
const wrongSettings = (list: string) => ({
  'unknown setting': setting(list, 'unknown', '1'),
  'wrong value': setting(list, 'retention.ms', 'long'),
});
const changes = {
  'unknown topic': { 'resources.resourceName': 'unknown' },
  trial: { validateOnly: true },
  ...wrongSettings('resources'),
};
const placed = (...partitions: number[]) => ({
  'topics.assignments': partitions.map((partitionIndex) => ({ partitionIndex, brokerIds: [1] })),
});
const batch = (records: Buffer | null) => ({ 'topicData.partitionData.records': records });
const one = rawBatch(rawRecord({ value: 'v' }), 1);
const times = Object.fromEntries(
  [-2, -3, -4, -9, 0, 1_001].map((time) => [`time ${time}`, { 'topics.partitions.timestamp': time }]),
);

/** Fields in which ordinary requests differ from those of the generator. */
const usual: Partial<Record<Operation, Fields>> = {
  Produce: { timeoutMs: 30_000 },
  Fetch: { replicaId: -1, sessionEpoch: -1, 'topics.partitions.lastFetchedEpoch': -1, forgottenTopicsData: [] },
  ListOffsets: { replicaId: -1 },
  Metadata: { allowAutoTopicCreation: false },
  JoinGroup: { rebalanceTimeoutMs: 60_000 },
  OffsetCommit: { retentionTimeMs: -1 },
  ListGroups: { statesFilter: [] },
  CreateTopics: { timeoutMs: 30_000 },
  DeleteTopics: { timeoutMs: 30_000 },
  DeleteRecords: { timeoutMs: 30_000 },
  CreatePartitions: { timeoutMs: 30_000, 'topics.assignments': null },
  ElectLeaders: { timeoutMs: 30_000 },
  AlterPartitionReassignments: {
    timeoutMs: 30_000,
    allowReplicationFactorChange: true,
    'topics.partitions.replicas': null,
  },
  ListPartitionReassignments: { timeoutMs: 30_000 },
  DescribeCluster: { endpointType: 1 },
  DescribeAcls: { resourceTypeFilter: 2, patternTypeFilter: 3, operation: 3, permissionType: 3 },
  CreateAcls: {
    creations: [
      {
        resourceType: 2,
        resourceName: 't',
        resourcePatternType: 3,
        principal: 'User:a',
        host: '*',
        operation: 3,
        permissionType: 3,
      },
    ],
  },
  DeleteAcls: {
    filters: [
      {
        resourceTypeFilter: 2,
        resourceNameFilter: 't',
        patternTypeFilter: 3,
        principalFilter: null,
        hostFilter: null,
        operation: 3,
        permissionType: 3,
      },
    ],
  },
};

/** `TOPIC_ID` stands for the id of the case's topic. The topic of a title with "ruled" has the settings `rules`; a group of "workers" is not one of consumers. */
const variants: Partial<Record<Operation, Readonly<Record<string, Fields>>>> = {
  Produce: {
    'unknown topic': { 'topicData.name': 'unknown' },
    'unknown partition': { 'topicData.partitionData.index': 7 },
    'no topics': { topicData: [] },
    'wrong acks': { acks: 2 },
    'wrong checksum': batch(Buffer.concat([one.subarray(0, -1), Buffer.of(1)])),
    'two batches': batch(Buffer.concat([one, one])),
    'too few records': batch(rawBatch(rawRecord({ value: 'v' }), 2)),
    'a day ahead': batch(rawBatch(rawRecord({ value: 'v' }), 1, { time: Date.now() + 86_400_000 })),
    'ruled, too large': batch(rawBatch(rawRecord({ key: 'k', value: 'v'.repeat(2_000) }), 1, { time: Date.now() })),
    'ruled, too old': batch(rawBatch(rawRecord({ key: 'k' }), 1)),
    'ruled, one without a key': batch(
      rawBatch(Buffer.concat([rawRecord({ key: 'k' }), rawRecord({ place: 1 })]), 2, { time: Date.now() }),
    ),
    'ruled, two without a key': batch(
      rawBatch(Buffer.concat([rawRecord({}), rawRecord({ place: 1 })]), 2, { time: Date.now() }),
    ),
  },
  Fetch: {
    'unknown id': { 'topics.topicId': unknownId },
    'unknown partition': { 'topics.partitions.partition': 7 },
    'within a batch': { 'topics.partitions.fetchOffset': 1 },
    'at the end': { 'topics.partitions.fetchOffset': 3 },
    'beyond the end': { 'topics.partitions.fetchOffset': 4 },
    'negative offset': { 'topics.partitions.fetchOffset': -1 },
    'one byte': { maxBytes: 1, 'topics.partitions.partitionMaxBytes': 1 },
    committed: { isolationLevel: 1 },
    'new session': { sessionEpoch: 0 },
    'unknown session': { sessionId: 5, sessionEpoch: 3 },
    'later epoch': { 'topics.partitions.currentLeaderEpoch': 5 },
  },
  ListOffsets: { ...nowhere, ...times },
  Metadata: {
    'unknown topic': nowhere['unknown topic'],
    'wrong name': { 'topics.name': 'a b' },
    'by id': { 'topics.name': '', 'topics.topicId': 'TOPIC_ID' },
    'unknown id': { 'topics.name': null, 'topics.topicId': unknownId },
    'no topics': { topics: [] },
    operations: { includeTopicAuthorizedOperations: true },
  },
  OffsetCommit: {
    ...nowhere,
    ...outdated,
    'old generation': { generationIdOrMemberEpoch: 0 },
    'long note': { 'topics.partitions.committedMetadata': 'n'.repeat(4_097) },
  },
  OffsetFetch: {
    'unknown group': { 'groups.groupId': 'unknown' },
    'unknown topic': { 'groups.topics.name': 'unknown' },
    'all topics': { 'groups.topics': null },
  },
  JoinGroup: {
    ...strangers,
    'no member id': { memberId: '' },
    'empty group id': { groupId: '' },
    'short session': { sessionTimeoutMs: 1 },
    'other type': { protocolType: 'other' },
    'no protocols': { protocols: [] },
  },
  Heartbeat: outdated,
  ConsumerGroupHeartbeat: { newcomer, 'newcomer among workers': newcomer },
  SyncGroup: { ...outdated, 'other protocol': { protocolName: 'other' } },
  LeaveGroup: { 'unknown group': strangers['unknown group'], 'unknown member': { 'members.memberId': 'unknown' } },
  DescribeGroups: { 'unknown group': { groups: ['unknown'] }, operations: { includeAuthorizedOperations: true } },
  ListGroups: { 'other protocol': { typesFilter: ['share'] } },
  DeleteGroups: { 'unknown group': { groupsNames: ['unknown'] } },
  OffsetDelete: {
    ...nowhere,
    'unknown partition': { 'topics.partitions': [7] },
    'unknown group': strangers['unknown group'],
  },
  CreateTopics: {
    ...wrongSettings('topics'),
    trial: { validateOnly: true },
    'wrong name': { 'topics.name': 'a b' },
    'no partitions': { 'topics.numPartitions': 0 },
    'too many replicas': { 'topics.replicationFactor': 2 },
    'setting without a value': { 'topics.configs.value': null },
    assignments: placed(1, 0),
    'assignments with a gap': placed(0, 2),
    'assignments and a number': { ...placed(0), 'topics.numPartitions': 1 },
  },
  DeleteTopics: {
    'unknown topic': nowhere['unknown topic'],
    'by id': { 'topics.name': null, 'topics.topicId': 'TOPIC_ID' },
    'unknown id': { 'topics.name': null, 'topics.topicId': unknownId },
    'name and id': { 'topics.topicId': 'TOPIC_ID' },
    'neither name nor id': { 'topics.name': null },
  },
  DeleteRecords: {
    ...nowhere,
    all: { 'topics.partitions.offset': -1 },
    'beyond the end': { 'topics.partitions.offset': 4 },
  },
  CreatePartitions: {
    'unknown topic': nowhere['unknown topic'],
    'as many': { 'topics.count': 1 },
    assignments: placed(1, 2),
    'too few assignments': placed(1),
  },
  DescribeConfigs: {
    'unknown topic': { 'resources.resourceName': 'unknown' },
    'unknown setting': { 'resources.configurationKeys': ['unknown'] },
    node: { 'resources.resourceType': 4, 'resources.resourceName': '1', 'resources.configurationKeys': ['node.id'] },
    'another node': {
      'resources.resourceType': 4,
      'resources.resourceName': '99',
      'resources.configurationKeys': ['node.id'],
    },
    'all nodes': {
      'resources.resourceType': 4,
      'resources.resourceName': '',
      'resources.configurationKeys': ['node.id'],
    },
  },
  AlterConfigs: changes,
  IncrementalAlterConfigs: { ...changes, 'append to a number': { 'resources.configs.configOperation': 2 } },
  DescribeCluster: {
    operations: { includeClusterAuthorizedOperations: true },
    'fenced nodes': { includeFencedBrokers: true },
  },
};

export const rules = {
  'cleanup.policy': 'compact',
  'max.message.bytes': '1000',
  'message.timestamp.before.max.ms': '3600000',
};

export function caseOf(operation: Operation, version: number, variant: string, fields: Fields): Case {
  const all = Object.entries({ ...usual[operation], ...fields });
  const given = Object.fromEntries(all.map(([path, value]) => [`${operation}.${path}`, value]));
  return {
    title: `${operation} ${version} (${variant})`,
    operation,
    api: operations[operation].api as Api,
    version,
    given,
  };
}

export const plainCases: readonly Case[] = (Object.keys(operations) as Operation[])
  .filter((operation) => !forTransactions.test(operation))
  .flatMap((operation) => {
    const api = operations[operation].api as Api;
    return [
      ...versionsOf(api).map((version) => caseOf(operation, version, 'ordinary', {})),
      ...Object.entries(variants[operation] ?? {}).map(([variant, fields]) =>
        caseOf(operation, api.versions[1], variant, fields),
      ),
    ];
  })
  .concat(caseOf('Produce', 7, 'no topics', { topicData: [] }));
