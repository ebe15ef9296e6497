// The reasons for refusing a change: a number for the command's result, and a sentence for people.
//
// The numbers are part of the machine's version: never change the meaning of one, and add new ones at the end. PURE.

import { tenantLimits } from './tenant-limits.ts';
import { topicBounds } from './topic-limits.ts';

export const MemberRefusal = {
  unknownNode: 1,
  nodeGone: 2,
  otherData: 3,
  newerProcess: 4,
  nameTaken: 5,
  addressTaken: 6,
  numbersUsedUp: 7,
  tooManyNodes: 8,
  lastNode: 9,
  tooFewUp: 10,
  shardDown: 11,
  oneAtATime: 12,
  notLeaving: 13,
  hasReplicas: 14,
  unknownShard: 15,
  badTarget: 16,
  anotherMoves: 17,
  moveIsOver: 18,
  malformed: 19,
  oldVersion: 20,
  unknownKind: 21,
  otherState: 22,
  notEmpty: 23,
  tooManyGroups: 24,
  noFirstProcess: 25,
  tooManyProcesses: 26,
  badReplication: 27,
  tooFewNodes: 28,
} as const;
export type MemberRefusal = (typeof MemberRefusal)[keyof typeof MemberRefusal];

/** Reasons to refuse changes of virtual hosts, users, policies and parameters, and declarations. */
export const Refusal = {
  /** The declaring node matched outdated policies. It matches again, so clients never see this refusal. */
  stalePolicies: 64,
  queueLimit: 65,
  tooManyVhosts: 66,
  tooManyUsers: 67,
  tooManyPolicies: 68,
  tooManyParameters: 69,
  tooManyTopicPermissions: 70,
  accessKeyTaken: 71,
  notFirst: 72,
  noStreamGroup: 73,
  tooManyAccessKeys: 74,
  /** The entry has done enough for topics. The node repeats the command, so clients never see this refusal. */
  busy: 75,
  topicExists: 76,
  nameTaken: 77,
  partitionExists: 78,
  tooManyTopics: 79,
  settingsTooLarge: 80,
  argumentsTooLarge: 81,
  otherSettings: 82,
  /** A command of older versions would change the settings of a topic past its record. */
  topicHasRecord: 83,
  settingsChanged: 84,
  /** The node has not sent the command. */
  tooLarge: 85,
} as const;
export type Refusal = (typeof Refusal)[keyof typeof Refusal];

const sentences: Readonly<Record<MemberRefusal | Refusal, string>> = {
  [MemberRefusal.unknownNode]: 'there is no such node in the cluster',
  [MemberRefusal.nodeGone]:
    'the node has left the cluster permanently: to rejoin, it needs an empty data directory and a new name',
  [MemberRefusal.otherData]:
    'the node joined the cluster with a different data directory: a node that has lost its data must join as a new node, with a new name',
  [MemberRefusal.newerProcess]:
    'the cluster no longer accepts requests from this node process: the node has restarted, or was declared unreachable',
  [MemberRefusal.nameTaken]: 'the name is used by a current or former node of the cluster: choose a new name',
  [MemberRefusal.addressTaken]: 'another node in the cluster has this address: remove or replace that node first',
  [MemberRefusal.numbersUsedUp]:
    'the cluster has used up its node numbers (internal IDs that are never reused), so no more nodes can join',
  [MemberRefusal.tooManyNodes]: 'the cluster has reached the maximum number of nodes',
  [MemberRefusal.lastNode]: 'this is the last node of the cluster, and removing it would lose all data',
  [MemberRefusal.tooFewUp]:
    'too few of the remaining nodes are up, so the cluster would lose its quorum. Nothing was changed. Bring the unavailable nodes back online, then try again',
  [MemberRefusal.shardDown]:
    'the node to be removed has a shard (Raft group) without a quorum. Nothing was changed. Start the nodes that are down, then try again',
  [MemberRefusal.oneAtATime]:
    'another node is leaving, and removing both would leave the Raft groups with fewer replicas: wait until the other node has left',
  [MemberRefusal.notLeaving]: 'the node is not being removed from the cluster',
  [MemberRefusal.hasReplicas]: 'the node still stores replicas',
  [MemberRefusal.unknownShard]: 'there is no such shard (Raft group)',
  [MemberRefusal.badTarget]:
    'the nodes that were chosen for a shard (Raft group) are not valid: each replica needs its own active node, and the number of replicas must fit the replication factor',
  [MemberRefusal.anotherMoves]: 'another shard (Raft group) is being moved between nodes',
  [MemberRefusal.moveIsOver]:
    'this move of a shard (Raft group) between nodes has already finished, or a newer move has replaced it',
  [MemberRefusal.malformed]: 'the request is malformed',
  [MemberRefusal.oldVersion]: 'the cluster runs a newer version of Warren than this node: upgrade the node',
  [MemberRefusal.unknownKind]: 'the cluster does not support this kind of Raft group yet: upgrade all nodes first',
  [MemberRefusal.otherState]: 'the Raft group was changed or deleted in the meantime',
  [MemberRefusal.notEmpty]: 'the Raft group still contains queues',
  [MemberRefusal.tooManyGroups]: 'the cluster has reached the maximum number of Raft groups',
  [MemberRefusal.noFirstProcess]:
    'each process of a node (node.processes) joins the cluster separately, after the first process. The first process of this node has not joined, is leaving or has left: check the node with "warren cluster status"',
  // Each process needs its own node number, and the last numbers are reserved for new nodes.
  [MemberRefusal.tooManyProcesses]:
    "there are no internal IDs left for additional processes. The node's existing processes keep running. Lower node.processes to the number of running processes",
  [MemberRefusal.badReplication]:
    'replication must be 1, 3, 5 or 7: an even number of replicas survives no more failures than the next lower odd number',
  [MemberRefusal.tooFewNodes]:
    'the cluster has too few nodes for this replication factor, because each replica needs its own node: add nodes first (warren cluster join)',
  [Refusal.stalePolicies]: 'the policies of the virtual host are changing: try again',
  [Refusal.queueLimit]: 'the virtual host has reached its max-queues limit: delete some queues, or raise the limit',
  [Refusal.tooManyVhosts]: `the cluster has reached the limit of ${tenantLimits.vhosts} virtual hosts: delete some first`,
  [Refusal.tooManyUsers]: `the cluster has reached the limit of ${tenantLimits.users} users: delete some first`,
  [Refusal.tooManyPolicies]: `the virtual host has reached the limit of ${tenantLimits.policies} policies: delete some first`,
  [Refusal.tooManyParameters]: `the limit of ${tenantLimits.parameters} parameters has been reached: delete some first`,
  [Refusal.tooManyTopicPermissions]: `the user has reached the limit of ${tenantLimits.topicPermissions} topic permissions in this virtual host: delete some first`,
  [Refusal.tooManyAccessKeys]: `the user has reached the limit of ${tenantLimits.accessKeys} access keys: delete some first`,
  [Refusal.accessKeyTaken]: 'another user has an access key with this id',
  [Refusal.noStreamGroup]:
    'the cluster is not ready to create stream queues or topics. Try again when a majority of the nodes are up and have free disk space',
  [Refusal.notFirst]: 'the first user of the cluster has already been created',
  [Refusal.busy]: 'too many topic changes are in progress: try again',
  [Refusal.topicExists]: 'a topic with this name already exists',
  [Refusal.nameTaken]:
    'an exchange already uses the name of the topic, or a queue uses the name of one of its partitions: choose another name',
  [Refusal.partitionExists]: 'another request has already added one of these partitions to the topic',
  [Refusal.tooManyTopics]: `the cluster has reached the limit of ${topicBounds.topics} topics: delete some first`,
  [Refusal.settingsTooLarge]: `the settings of a topic are limited to ${topicBounds.settingsBytes} bytes in total: remove some`,
  [Refusal.argumentsTooLarge]: `each new partition stores its own copy of the queue arguments, and the copies would exceed ${topicBounds.argumentsBytes} bytes in total. Use fewer arguments or partitions`,
  [Refusal.otherSettings]:
    'cannot add an existing stream to the topic as a partition, because their settings differ. Give the stream the same settings as the topic first',
  [Refusal.topicHasRecord]:
    'the request was not applied, because a cluster upgrade finished at the same time: try again',
  [Refusal.settingsChanged]: 'other clients are changing the same setting: try again',
  [Refusal.tooLarge]: 'the change is too large to be replicated: make it smaller',
};

/** Returns the sentence for a refusal. `value`: from a result with the code `refused`. */
export function refusalText(value: number): string {
  return (sentences as Readonly<Record<number, string>>)[value] ?? 'refused';
}
