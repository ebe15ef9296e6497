// The requests that Warren and Kafka both get for a group with the consumer protocol, each after some heartbeats of its members.

import { type GroupState, groupStates } from '../../generated/kafka/members.ts';
import { states } from '../../generated/kafka/transactions.ts';
import { type Case, caseOf, type Fields, newcomer, nowhere, type Operation, strangers, unknownId } from './cases.ts';

/** Each version, in each state, with each variant of the fields. */
const cross = (
  operation: Operation,
  versions: readonly number[],
  some: readonly GroupState[],
  variants: Readonly<Record<string, Fields>> = { ordinary: {} },
): Case[] =>
  versions.flatMap((version) =>
    some.flatMap((members) =>
      Object.entries(variants).map(([variant, fields]) => ({
        ...caseOf(operation, version, `group ${members}, ${variant}`, fields),
        members,
        ...(operation === 'TxnOffsetCommit' && { history: version < 5 ? states.open : states.new }),
      })),
    ),
  );

const beat = 'ConsumerGroupHeartbeat';
const everyState = Object.keys(groupStates) as GroupState[];
const handOver = ['joined', 'revoking', 'released', 'regained'] as const;
const ofStatic = ['static', 'away', 'replaced'] as const;

const brief = { rebalanceTimeoutMs: -1, subscribedTopicNames: null, topicPartitions: null };
const both = { 'topicPartitions.partitions': [0, 1] };
const join = { memberEpoch: 0, topicPartitions: [] };
const leave = { ...brief, memberEpoch: -1 };
const desk = { instanceId: 'desk' };

const commitOf = (epoch: number, partition: number) => ({
  [`epoch ${epoch}, partition ${partition}`]: {
    generationIdOrMemberEpoch: epoch,
    'topics.partitions.partitionIndex': partition,
  },
});
const outsider = { 'no member': { memberId: '', generationIdOrMemberEpoch: -1 } };
const commits = { ...commitOf(2, 0), ...commitOf(2, 1), ...commitOf(3, 1) };
const wrongCommits = { ...strangers, ...nowhere, ...outsider, ...commitOf(-1, 0), ...commitOf(1, 0) };
const staticCommits = {
  instance: { groupInstanceId: 'desk' },
  'unknown instance': { groupInstanceId: 'unknown' },
};

export const memberCases: readonly Case[] = [
  cross(beat, [1], everyState, { brief, join, leave }),
  cross(beat, [0, 1], ['unused', 'alone'], { newcomer, 'no member id': { ...join, memberId: '' } }),
  cross(beat, [0], ['revoking'], { ordinary: {}, brief, leave }),
  cross(beat, [1], handOver, {
    'owns one': {},
    'owns both': both,
    'owns none': { topicPartitions: [] },
    'later epoch': { memberEpoch: 9 },
    'other member': { ...brief, memberId: 'bob', memberEpoch: 3 },
  }),
  cross(beat, [1], ['released', 'regained'], {
    'epoch 2': { memberEpoch: 2 },
    'epoch 2, brief': { ...brief, memberEpoch: 2 },
    'epoch 2, owns both': { ...both, memberEpoch: 2 },
  }),
  cross(beat, [1], ['alone', ...ofStatic], {
    instance: { ...brief, ...desk },
    'instance joins': { ...join, ...desk },
    'instance joins under another id': { ...newcomer, ...desk },
    'instance leaves': { ...leave, ...desk },
    'instance pauses': { ...leave, ...desk, memberEpoch: -2 },
  }),
  cross(beat, [1], ['alone'], {
    ...strangers,
    'unknown member leaves': { ...leave, memberId: 'unknown' },
    'epoch -2': { memberEpoch: -2 },
    'epoch -3': { memberEpoch: -3 },
    'unknown id': { 'topicPartitions.topicId': unknownId },
    'unknown partition': { 'topicPartitions.partitions': [-1, 7] },
    'no topics': { ...brief, subscribedTopicNames: [] },
    'other topic': { ...both, subscribedTopicNames: ['unknown'] },
    rack: { ...brief, rackId: 'east' },
    range: { ...brief, serverAssignor: 'range' },
    'wrong pattern': { subscribedTopicRegex: '(' },
  }),
  cross(beat, [1], ['pattern'], { 'no pattern': { ...brief, subscribedTopicRegex: '' } }),
  cross(beat, [1], ['unused'], {
    'empty group id': { ...join, groupId: '' },
    'blank member id': { ...join, memberId: ' ' },
    'empty instance': { ...join, instanceId: '' },
    'empty rack': { ...join, rackId: '' },
    'no timeout': { ...join, rebalanceTimeoutMs: -1 },
    'with partitions': { memberEpoch: 0 },
    'no list of partitions': { ...join, topicPartitions: null },
    'no subscription': { ...join, subscribedTopicNames: null },
    'no topics': { ...join, subscribedTopicNames: [] },
    'unknown topic': { ...join, subscribedTopicNames: ['unknown'] },
    'wrong name': { ...join, subscribedTopicNames: ['', 'a b'] },
    range: { ...join, serverAssignor: 'range' },
    'unknown assignor': { ...join, serverAssignor: 'unknown' },
    'empty pattern': { ...join, subscribedTopicNames: null, subscribedTopicRegex: '' },
    'pattern that looks ahead': { ...join, subscribedTopicRegex: '(?=a)a' },
  }),
  cross('ConsumerGroupDescribe', [1], everyState),
  cross('ConsumerGroupDescribe', [0, 1], ['revoking'], {
    operations: { includeAuthorizedOperations: true },
    'unknown group': { groupIds: ['unknown'] },
    'empty group id': { groupIds: [''] },
  }),
  cross('OffsetCommit', [2, 8], ['alone']),
  ...(['OffsetCommit', 'TxnOffsetCommit'] as const).flatMap((operation) => {
    const last = [operation === 'OffsetCommit' ? 9 : 5];
    return [
      cross(operation, last, ['revoking', 'shared', 'regained'], commits),
      cross(operation, last, ['alone'], wrongCommits),
      cross(operation, last, ['left'], { ordinary: {}, ...outsider }),
      cross(operation, last, ofStatic, staticCommits),
    ];
  }),
  cross('TxnOffsetCommit', [2, 3], ['shared'], commits),
  cross('OffsetFetch', [7, 8, 9], ['alone']),
  cross('OffsetFetch', [9], ['shared'], {
    'no member': { 'groups.memberId': null, 'groups.memberEpoch': -1 },
    'unknown member': { 'groups.memberId': 'unknown' },
    'epoch 2': { 'groups.memberEpoch': 2 },
  }),
  // The metadata is a subscription to no topics.
  cross('JoinGroup', [3, 9], ['alone', 'left'], {
    newcomer: { memberId: '', 'protocols.metadata': Buffer.alloc(10) },
    'other type': { memberId: '', protocolType: 'other' },
  }),
  cross('Heartbeat', [4], ['alone', 'left']),
  cross('SyncGroup', [5], ['alone', 'left']),
  cross('LeaveGroup', [2, 5], ['shared', 'left']),
  cross('LeaveGroup', [5], ofStatic, {
    instance: { 'members.groupInstanceId': 'desk' },
    'instance alone': { 'members.groupInstanceId': 'desk', 'members.memberId': '' },
  }),
  cross('DescribeGroups', [0, 5], ['alone', 'left']),
  cross('ListGroups', [5], ['alone', 'revoking', 'left'], {
    consumer: { typesFilter: ['Consumer'] },
    classic: { typesFilter: ['classic'] },
    reconciling: { statesFilter: ['reconciling'] },
  }),
  cross('DeleteGroups', [2], ['alone', 'away', 'left']),
  cross('OffsetDelete', [0], ['alone', 'pattern', 'left']),
].flat();
