// Tells clients which nodes and topics there are, and makes missing topics if they may.

import type { Topic } from '../../broker/topics/api.ts';
import { BrokerError } from '../../errors.ts';
import type { HandlerOf } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { noPause, operationsUnknown } from '../messages/api.ts';
import { type describeCluster, type metadata, ofBrokers } from '../messages/connecting.ts';
import { type Broker, brokersFor, leaderAmong } from './brokers.ts';
import { attempt, changeTopic, isTopicName, limitPartitions } from './creating.ts';

export const answerMetadata: HandlerOf<typeof metadata> = async (client, request, version) => {
  const { topics, options } = client;
  // An empty list means all topics in version 0, and none in later ones.
  const isForAll = request.topics === null || (version === 0 && request.topics.length === 0);
  const mayCreate = request.mayCreate && options.createsTopics;
  const mayAdd = limitPartitions(client);
  const find = async (name: string): Promise<Topic | ErrorCode> => {
    let topic = topics.find(name, 'see');
    if (mayCreate && topic instanceof BrokerError && topic.code === 'not-found') {
      if (!isTopicName(name)) return ErrorCode.invalidTopic;
      // The client asks again, and that request creates the topic.
      if (!mayAdd(Math.min(options.partitions, options.requestPartitionsMax))) return ErrorCode.leaderNotAvailable;
      const change = { kind: 'create', name, partitions: options.partitions, settings: {}, isOfKafka: true } as const;
      const { error } = await attempt(() => changeTopic(client, change));
      // Asking again would not help.
      if (error === ErrorCode.invalidTopic) return error;
      topic = topics.find(name, 'see');
    }
    return topic instanceof BrokerError ? codeOf(topic) : topic;
  };
  const names = isForAll ? [] : request.topics!.map(({ name }) => name);
  const found = isForAll ? topics.all() : await client.turns.map(names, find);
  const brokers = brokersFor(client);
  return {
    pause: noPause,
    brokers,
    clusterId: topics.clusterId,
    controller: brokers[0]!.node,
    topics: found.map((topic, at) =>
      typeof topic === 'number' ? missing(names[at]!, topic) : describe(topic, brokers, topics.node),
    ),
    operations: operationsUnknown,
  };
};

const missing = (name: string, error: ErrorCode) => ({
  error,
  name,
  isInternal: false,
  partitions: [],
  operations: operationsUnknown,
});

const describe = ({ name, partitions }: Topic, brokers: readonly Broker[], self: number) => ({
  error: ErrorCode.none,
  name,
  isInternal: false,
  partitions: partitions.map((partition) => ({
    error: ErrorCode.none,
    partition: partition.number,
    leader: leaderAmong(brokers, partition, self),
    // Not the term of the group, which may fall when a topic is made anew: Java ignores metadata with a lower epoch.
    epoch: 0,
    replicas: partition.replicas,
    inSync: partition.inSync,
    offline: partition.replicas.filter((node) => !partition.inSync.includes(node)),
  })),
  operations: operationsUnknown,
});

export const answerCluster: HandlerOf<typeof describeCluster> = (client) => {
  const brokers = brokersFor(client);
  return {
    pause: noPause,
    error: ErrorCode.none,
    message: null,
    endpoints: ofBrokers,
    clusterId: client.topics.clusterId,
    controller: brokers[0]!.node,
    brokers,
    operations: operationsUnknown,
  };
};
