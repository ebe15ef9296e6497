// Tells clients which nodes and topics there are, and makes missing topics if they may.

import { BrokerError } from '../../../base/errors.ts';
import { topicNameProblem } from '../../../base/topic-names.ts';
import type { Topic } from '../../../broker/topics/api.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { noPause, operationsUnknown } from '../schemas/api.ts';
import { type describeCluster, type metadata, metadataByIdSince, ofBrokers } from '../schemas/connecting.ts';
import { encodeTopicId } from '../topic-ids.ts';
import { type Broker, brokersFor, leaderAmong } from './brokers.ts';
import { attempt, changeTopic, limitPartitions, newTopic } from './creating.ts';
import { findById } from './lists.ts';
import { clusterOperations, topicOperations } from './operations.ts';

export const answerMetadata: HandlerOf<typeof metadata> = async (client, request, version) => {
  const { topics, options } = client;
  // An empty list means all topics in version 0, and none in later ones.
  const isForAll = request.topics === null || (version === 0 && request.topics.length === 0);
  const mayCreate = request.allowAutoTopicCreation && options.createsTopics;
  const mayAdd = limitPartitions(client);
  const find = async (name: string): Promise<Topic | ErrorCode> => {
    let topic = topics.find(name, 'see');
    const isMissing = topic instanceof BrokerError && topic.code === 'not-found';
    if (isMissing && topicNameProblem(name) !== null) return ErrorCode.invalidTopic;
    if (isMissing && mayCreate) {
      // The client asks again, and that request creates the topic.
      if (!mayAdd(Math.min(options.partitions, options.requestPartitionsMax))) return ErrorCode.leaderNotAvailable;
      const change = newTopic(client, name, options.partitions, {});
      const { errorCode } = await attempt(() => changeTopic(client, change));
      // Asking again would not help.
      if (errorCode === ErrorCode.invalidTopic) return errorCode;
      topic = topics.find(name, 'see');
    }
    return topic instanceof BrokerError ? codeOf(topic) : topic;
  };
  const findAsked = ({ topicId, name }: Asked): Topic | ErrorCode | Promise<Topic | ErrorCode> => {
    if (topicId === undefined) return find(name ?? '');
    if (version < metadataByIdSince) return ErrorCode.invalidRequest;
    const topic = findById(topics, topicId, 'see') ?? ErrorCode.unknownTopicId;
    return topic instanceof BrokerError ? codeOf(topic) : topic;
  };
  const asked = isForAll ? [] : request.topics!;
  const found = isForAll ? topics.all() : await client.turns.map(asked, findAsked);
  const operations = request.includeTopicAuthorizedOperations
    ? await client.turns.map(found, (topic) =>
        typeof topic === 'number' ? operationsUnknown : topicOperations(topics, topic),
      )
    : [];
  const brokers = brokersFor(client);
  return {
    throttleTimeMs: noPause,
    // Admin clients request no topics when they are about to contact every node, and would fail at one that is down.
    brokers: found.length === 0 ? brokers : brokersFor(client, true),
    clusterId: topics.clusterId,
    controllerId: brokers[0]!.nodeId,
    topics: found.map((topic, at) =>
      typeof topic === 'number'
        ? missing(asked[at]!, topic, version)
        : describe(client, topic, brokers, operations[at]),
    ),
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations ? clusterOperations : operationsUnknown,
  };
};

interface Asked {
  readonly topicId?: string | undefined;
  readonly name: string | null;
}

const missing = ({ topicId, name }: Asked, errorCode: ErrorCode, version: number) => ({
  errorCode,
  name: topicId !== undefined && version >= metadataByIdSince ? null : (name ?? ''),
  topicId,
  isInternal: false,
  partitions: [],
  topicAuthorizedOperations: operationsUnknown,
});

const describe = (
  { topics }: KafkaClient,
  { id, name, partitions }: Topic,
  brokers: readonly Broker[],
  operations = operationsUnknown,
) => ({
  errorCode: ErrorCode.none,
  name,
  topicId: encodeTopicId(topics.clusterId, id),
  isInternal: false,
  partitions: partitions.map((partition) => ({
    errorCode: ErrorCode.none,
    partitionIndex: partition.number,
    leaderId: leaderAmong(brokers, partition, topics.node),
    // Not the term of the group, which may fall when a topic is made anew: Java ignores metadata with a lower epoch.
    leaderEpoch: 0,
    replicaNodes: partition.replicas,
    isrNodes: partition.inSync,
    offlineReplicas: partition.replicas.filter((node) => !partition.inSync.includes(node)),
  })),
  topicAuthorizedOperations: operations,
});

export const answerCluster: HandlerOf<typeof describeCluster> = (client, { includeClusterAuthorizedOperations }) => {
  const brokers = brokersFor(client);
  return {
    throttleTimeMs: noPause,
    errorCode: ErrorCode.none,
    errorMessage: null,
    endpointType: ofBrokers,
    clusterId: client.topics.clusterId,
    controllerId: brokers[0]!.nodeId,
    brokers: brokers.map(({ nodeId, ...broker }) => ({ brokerId: nodeId, ...broker, isFenced: false })),
    clusterAuthorizedOperations: includeClusterAuthorizedOperations ? clusterOperations : operationsUnknown,
  };
};
