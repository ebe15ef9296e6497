// Answers requests that would move replicas or leaders. The cluster places both itself, so nothing changes.

import { BrokerError } from '../../../base/errors.ts';
import type { Topic } from '../../../broker/topics/api.ts';
import type { HandlerOf } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import type { Refusal } from '../refusals.ts';
import { noPause } from '../schemas/api.ts';
import type { alterPartitionReassignments, electLeaders, listPartitionReassignments } from '../schemas/replicas.ts';
import { mapTopics } from './lists.ts';

const success = { throttleTimeMs: noPause, errorCode: ErrorCode.none, errorMessage: null };
const noElection = {
  errorCode: ErrorCode.electionNotNeeded,
  errorMessage: 'the cluster elects and balances leaders automatically',
};
const noMove = {
  errorCode: ErrorCode.invalidReplicaAssignment,
  errorMessage: 'the cluster places and moves replicas automatically',
};
const noCancel = {
  errorCode: ErrorCode.noReassignmentInProgress,
  errorMessage: 'the partition has no reassignment to cancel',
};
const noPartition = { errorCode: ErrorCode.unknownTopicOrPartition, errorMessage: 'the topic has no such partition' };

export const answerListReassignments: HandlerOf<typeof listPartitionReassignments> = () => ({ ...success, topics: [] });

export const answerAlterReassignments: HandlerOf<typeof alterPartitionReassignments> = async (client, request) => ({
  ...success,
  allowReplicationFactorChange: request.allowReplicationFactorChange,
  responses: await mapTopics(client, request.topics, 'see', ({ name, partitions }, topic) => ({
    name,
    partitions: partitions.map(({ partitionIndex, replicas }) => ({
      partitionIndex,
      ...refusePartition(topic, partitionIndex, replicas === null ? noCancel : noMove),
    })),
  })),
});

/** An election for all partitions lists only those that have needed one. */
export const answerElectLeaders: HandlerOf<typeof electLeaders> = async (client, { topicPartitions }) => ({
  ...success,
  replicaElectionResults: await mapTopics(client, topicPartitions ?? [], 'see', (asked, topic) => ({
    topic: asked.topic,
    partitionResult: asked.partitions.map((partitionId) => ({
      partitionId,
      ...refusePartition(topic, partitionId, noElection),
    })),
  })),
});

/** `refusal` counts for the partitions that exist, and that the user may see. */
function refusePartition(topic: Topic | BrokerError, index: number, refusal: Refusal) {
  if (topic instanceof BrokerError) return { errorCode: codeOf(topic), errorMessage: null };
  return topic.partitions[index] === undefined ? noPartition : refusal;
}
