// A user's rights as Kafka's authorized operations: one bit for each operation of its ACLs. PURE.

import type { BrokerTopics, Topic, TopicUse } from '../../../broker/topics/api.ts';

const Operation = {
  read: 1 << 3,
  write: 1 << 4,
  create: 1 << 5,
  delete: 1 << 6,
  alter: 1 << 7,
  describe: 1 << 8,
  describeConfigs: 1 << 10,
  alterConfigs: 1 << 11,
  idempotentWrite: 1 << 12,
} as const;

const operationsOfUses: readonly (readonly [TopicUse, number])[] = [
  ['see', Operation.describe | Operation.describeConfigs],
  ['read', Operation.read],
  ['write', Operation.write],
  ['configure', Operation.create | Operation.delete | Operation.alter | Operation.alterConfigs],
];

/** All users have these operations: no client of Kafka can change the cluster, and the right to make a topic depends on its name. */
export const clusterOperations = Operation.describe | Operation.describeConfigs | Operation.idempotentWrite;

export const topicOperations = (topics: BrokerTopics, topic: Topic): number =>
  operationsOfUses.reduce((all, [use, operations]) => (topics.allows(topic, use) ? all | operations : all), 0);
