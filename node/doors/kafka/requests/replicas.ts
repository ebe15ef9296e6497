// Answers requests that would move replicas or leaders. The cluster places both itself, so nothing changes.

import { BrokerError } from '../../../base/errors.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import type { Refusal } from '../refusals.ts';
import { noPause } from '../schemas/api.ts';
import type { alterPartitionReassignments, electLeaders, listPartitionReassignments } from '../schemas/replicas.ts';
import { mapTopics } from './lists.ts';

const success = { pause: noPause, error: ErrorCode.none, message: null };
const noElection = { error: ErrorCode.electionNotNeeded, message: 'the cluster elects and spreads leaders itself' };
const noMove = { error: ErrorCode.invalidReplicaAssignment, message: 'the cluster places and moves replicas itself' };
const noCancel = { error: ErrorCode.noReassignmentInProgress, message: 'the partition has no reassignment to cancel' };
const noPartition = { error: ErrorCode.unknownTopicOrPartition, message: 'the topic has no such partition' };

export const answerListReassignments: HandlerOf<typeof listPartitionReassignments> = () => ({ ...success, topics: [] });

export const answerAlterReassignments: HandlerOf<typeof alterPartitionReassignments> = async (client, request) => ({
  ...success,
  mayChangeCount: request.mayChangeCount,
  topics: await refusePartitions(client, request.topics, ({ partition, replicas }) => ({
    partition,
    ...(replicas === null ? noCancel : noMove),
  })),
});

/** An election for all partitions lists only those that have needed one. */
export const answerElectLeaders: HandlerOf<typeof electLeaders> = async (client, { topics }) => ({
  ...success,
  topics: await refusePartitions(client, topics ?? [], (partition) => ({ partition, ...noElection })),
});

/** `refusalOf` counts for the partitions that exist, and that the user may see. */
const refusePartitions = <Asked>(
  client: KafkaClient,
  topics: readonly { readonly name: string; readonly partitions: readonly Asked[] }[],
  refusalOf: (asked: Asked) => Refusal & { readonly partition: number },
) =>
  mapTopics(client, topics, 'see', ({ name, partitions }, topic) => ({
    name,
    partitions: partitions.map(refusalOf).map((refusal) => {
      if (topic instanceof BrokerError) return { ...refusal, error: codeOf(topic), message: null };
      return topic.partitions[refusal.partition] === undefined ? { ...refusal, ...noPartition } : refusal;
    }),
  }));
