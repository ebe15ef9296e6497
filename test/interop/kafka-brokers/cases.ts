// The requests that Warren and Kafka both get: an ordinary one in each version of each operation, and variants of it in the last version.

import { operations } from '../../../node/doors/kafka/apis.ts';
import type { Api } from '../../../node/doors/kafka/schemas/api.ts';
import { versionsOf } from '../../generated/kafka/requests.ts';
import { rawBatch, rawRecord } from '../../support/batches.ts';

export interface Case {
  readonly title: string;
  readonly operation: string;
  readonly api: Api;
  readonly version: number;
  /** By the paths of the fields, which begin with the operation. */
  readonly given: Readonly<Record<string, unknown>>;
}

type Fields = Readonly<Record<string, unknown>>;
type Operation = keyof typeof operations;

const unknownId = 'ab'.repeat(16);
const nowhere = {
  'unknown topic': { 'topics.name': 'unknown' },
  'unknown partition': { 'topics.partitions.partition': 7 },
};
const strangers = { 'unknown group': { group: 'unknown' }, 'unknown member': { member: 'unknown' } };
const outdated = { ...strangers, 'old generation': { generation: 0 }, 'empty group id': { group: '' } };
const setting = (list: string, name: string, value: string) => ({
  [`${list}.settings.name`]: name,
  [`${list}.settings.value`]: value,
});
const wrongSettings = (list: string) => ({
  'unknown setting': setting(list, 'unknown', '1'),
  'wrong value': setting(list, 'retention.ms', 'long'),
});
const changes = {
  'unknown topic': { 'resources.name': 'unknown' },
  trial: { isTrial: true },
  ...wrongSettings('resources'),
};
const placed = (...partitions: number[]) => ({
  'topics.assignments': partitions.map((partition) => ({ partition, nodes: [1] })),
});
const batch = (records: Buffer | null) => ({ 'topics.partitions.records': records });
const one = rawBatch(rawRecord({ value: 'v' }), 1);
const times = Object.fromEntries(
  [-2, -3, -4, -9, 0, 1_001].map((time) => [`time ${time}`, { 'topics.partitions.time': time }]),
);

/** Fields in which ordinary requests differ from those of the generator. */
const usual: Partial<Record<Operation, Fields>> = {
  Produce: { timeout: 30_000 },
  Fetch: { replica: -1, sessionEpoch: -1, 'topics.partitions.lastEpoch': -1, forgotten: [] },
  ListOffsets: { replica: -1 },
  Metadata: { mayCreate: false },
  JoinGroup: { rebalance: 60_000 },
  OffsetCommit: { retention: -1 },
  ListGroups: { phases: [] },
  CreateTopics: { timeout: 30_000 },
  DeleteTopics: { timeout: 30_000 },
  DeleteRecords: { timeout: 30_000 },
  CreatePartitions: { timeout: 30_000, 'topics.assignments': null },
  ElectLeaders: { timeout: 30_000 },
  AlterPartitionReassignments: { timeout: 30_000, mayChangeCount: true, 'topics.partitions.replicas': null },
  ListPartitionReassignments: { timeout: 30_000 },
  DescribeCluster: { endpoints: 1 },
  DescribeAcls: { kind: 2, pattern: 3, operation: 3, permission: 3 },
  CreateAcls: {
    acls: [{ kind: 2, name: 't', pattern: 3, principal: 'User:a', host: '*', operation: 3, permission: 3 }],
  },
  DeleteAcls: {
    filters: [{ kind: 2, name: 't', pattern: 3, principal: null, host: null, operation: 3, permission: 3 }],
  },
};

/** `TOPIC_ID` stands for the id of the case's topic. The topic of a title with "ruled" has the settings `rules`. */
const variants: Partial<Record<Operation, Readonly<Record<string, Fields>>>> = {
  Produce: {
    ...nowhere,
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
    'unknown id': { 'topics.id': unknownId },
    'unknown partition': nowhere['unknown partition'],
    'within a batch': { 'topics.partitions.offset': 1 },
    'at the end': { 'topics.partitions.offset': 3 },
    'beyond the end': { 'topics.partitions.offset': 4 },
    'negative offset': { 'topics.partitions.offset': -1 },
    'one byte': { bytesMax: 1, 'topics.partitions.bytesMax': 1 },
    committed: { isolation: 1 },
    'new session': { sessionEpoch: 0 },
    'unknown session': { session: 5, sessionEpoch: 3 },
    'later epoch': { 'topics.partitions.epoch': 5 },
  },
  ListOffsets: { ...nowhere, ...times },
  Metadata: {
    'unknown topic': nowhere['unknown topic'],
    'wrong name': { 'topics.name': 'a b' },
    'by id': { 'topics.name': '', 'topics.id': 'TOPIC_ID' },
    'unknown id': { 'topics.name': null, 'topics.id': unknownId },
    'no topics': { topics: [] },
    operations: { asksTopicOperations: true },
  },
  OffsetCommit: { ...nowhere, ...outdated, 'long note': { 'topics.partitions.note': 'n'.repeat(4_097) } },
  OffsetFetch: {
    'unknown group': { 'groups.group': 'unknown' },
    'unknown topic': { 'groups.topics.name': 'unknown' },
    'all topics': { 'groups.topics': null },
  },
  JoinGroup: {
    ...strangers,
    'no member id': { member: '' },
    'empty group id': { group: '' },
    'short session': { session: 1 },
    'other type': { protocolType: 'other' },
    'no protocols': { protocols: [] },
  },
  Heartbeat: outdated,
  SyncGroup: { ...outdated, 'other protocol': { protocol: 'other' } },
  LeaveGroup: { 'unknown group': strangers['unknown group'], 'unknown member': { 'members.member': 'unknown' } },
  DescribeGroups: { 'unknown group': { groups: ['unknown'] }, operations: { asksOperations: true } },
  ListGroups: { 'other protocol': { kinds: ['share'] } },
  DeleteGroups: { 'unknown group': { groups: ['unknown'] } },
  OffsetDelete: { ...nowhere, 'unknown group': strangers['unknown group'] },
  CreateTopics: {
    ...wrongSettings('topics'),
    trial: { isTrial: true },
    'wrong name': { 'topics.name': 'a b' },
    'no partitions': { 'topics.partitions': 0 },
    'too many replicas': { 'topics.replicas': 2 },
    'setting without a value': { 'topics.settings.value': null },
    assignments: placed(1, 0),
    'assignments with a gap': placed(0, 2),
    'assignments and a number': { ...placed(0), 'topics.partitions': 1 },
  },
  DeleteTopics: {
    'unknown topic': nowhere['unknown topic'],
    'by id': { 'topics.name': null, 'topics.id': 'TOPIC_ID' },
    'unknown id': { 'topics.name': null, 'topics.id': unknownId },
    'name and id': { 'topics.id': 'TOPIC_ID' },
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
    'unknown topic': { 'resources.name': 'unknown' },
    'unknown setting': { 'resources.keys': ['unknown'] },
    node: { 'resources.kind': 4, 'resources.name': '1', 'resources.keys': ['node.id'] },
    'another node': { 'resources.kind': 4, 'resources.name': '99', 'resources.keys': ['node.id'] },
    'all nodes': { 'resources.kind': 4, 'resources.name': '', 'resources.keys': ['node.id'] },
  },
  AlterConfigs: changes,
  IncrementalAlterConfigs: { ...changes, 'append to a number': { 'resources.settings.operation': 2 } },
  DescribeCluster: { operations: { asksOperations: true }, 'fenced nodes': { asksFenced: true } },
};

export const rules = {
  'cleanup.policy': 'compact',
  'max.message.bytes': '1000',
  'message.timestamp.before.max.ms': '3600000',
};

export const cases: readonly Case[] = Object.entries(operations).flatMap(([operation, { api }]) => {
  const caseOf = (version: number, variant: string, fields: Fields): Case => {
    const all = Object.entries({ ...usual[operation as Operation], ...fields });
    const given = Object.fromEntries(all.map(([path, value]) => [`${operation}.${path}`, value]));
    return { title: `${operation} ${version} (${variant})`, operation, api: api as Api, version, given };
  };
  return [
    ...versionsOf(api as Api).map((version) => caseOf(version, 'ordinary', {})),
    ...Object.entries(variants[operation as Operation] ?? {}).map(([variant, fields]) =>
      caseOf(api.versions[1], variant, fields),
    ),
  ];
});
