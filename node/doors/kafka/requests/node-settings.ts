// What this node does, under the names of Kafka's settings of brokers.

import type { ShownSetting } from '../../../broker/topics/api.ts';
import type { KafkaClient } from '../client.ts';
import { brokersFor } from './brokers.ts';
import { newTopic } from './creating.ts';

/** Settings of topics, and those of brokers that are their defaults in Kafka. */
const defaultsOf: ReadonlyMap<string, string> = new Map([
  ['cleanup.policy', 'log.cleanup.policy'],
  ['compression.type', 'compression.type'],
  ['delete.retention.ms', 'log.cleaner.delete.retention.ms'],
  ['max.message.bytes', 'message.max.bytes'],
  ['message.timestamp.after.max.ms', 'log.message.timestamp.after.max.ms'],
  ['message.timestamp.before.max.ms', 'log.message.timestamp.before.max.ms'],
  ['message.timestamp.type', 'log.message.timestamp.type'],
  ['min.compaction.lag.ms', 'log.cleaner.min.compaction.lag.ms'],
  ['min.insync.replicas', 'min.insync.replicas'],
  ['retention.bytes', 'log.retention.bytes'],
  ['retention.ms', 'log.retention.ms'],
  ['unclean.leader.election.enable', 'unclean.leader.election.enable'],
]);

export function nodeSettings(client: KafkaClient): ShownSetting[] {
  const { topics, options } = client;
  const { rack } = brokersFor(client).find(({ nodeId }) => nodeId === topics.node)!;
  const values = {
    'auto.create.topics.enable': options.createsTopics,
    'broker.id': topics.node,
    ...(rack === null ? {} : { 'broker.rack': rack }),
    'default.replication.factor': topics.replicas,
    'delete.topic.enable': true,
    'fetch.max.bytes': options.fetchBytesMax,
    'group.consumer.heartbeat.interval.ms': options.groups.heartbeatMilliseconds,
    'group.consumer.session.timeout.ms': options.groups.sessionMilliseconds,
    'group.initial.rebalance.delay.ms': options.groups.delayMilliseconds,
    'group.max.size': options.groups.membersMax,
    'node.id': topics.node,
    'num.partitions': options.partitions,
    'offsets.topic.replication.factor': topics.replicas,
    'socket.request.max.bytes': options.requestBytesMax,
    'transaction.max.timeout.ms': options.transactions.millisecondsMax,
    'transaction.state.log.replication.factor': topics.replicas,
  };
  const own = Object.entries(values).map(([name, value]): ShownSetting => {
    const kind = typeof value === 'number' ? 'int' : typeof value === 'string' ? 'text' : 'boolean';
    return { name, kind, value: `${value}`, own: null };
  });
  const ofTopics = topics.newSettings(newTopic(client, '', options.partitions, {})).flatMap((setting) => {
    const name = defaultsOf.get(setting.name);
    return name === undefined ? [] : { ...setting, name, own: null };
  });
  return [...own, ...ofTopics];
}
