// What the settings of Kafka's brokers are called here, for people who bring a server.properties or the variables of a Kafka image. Stateless.

import type { Key } from '../settings/index.ts';
import { isInjected } from './variables.ts';

/** Keys of a server.properties, and the settings that do their job. The values mostly have another form, so none is taken over. */
export const counterparts: ReadonlyMap<string, Key> = new Map<string, Key>([
  ['listeners', 'kafka.port'],
  ['advertised.listeners', 'kafka.address'],
  ['node.id', 'node.number'],
  ['broker.id', 'node.number'],
  ['broker.rack', 'node.zone'],
  ['cluster.id', 'cluster.name'],
  ['controller.quorum.voters', 'cluster.nodes'],
  ['controller.quorum.bootstrap.servers', 'cluster.nodes'],
  ['zookeeper.connect', 'cluster.nodes'],
  ['log.dir', 'data.folder'],
  ['log.dirs', 'data.folder'],
  ['num.partitions', 'kafka.partitions'],
  ['log.retention.ms', 'kafka.retention.milliseconds'],
  ['log.retention.minutes', 'kafka.retention.milliseconds'],
  ['log.retention.hours', 'kafka.retention.milliseconds'],
  ['auto.create.topics.enable', 'kafka.auto.create'],
  ['default.replication.factor', 'replication'],
  ['offsets.topic.replication.factor', 'replication'],
  ['group.initial.rebalance.delay.ms', 'kafka.group.delay.milliseconds'],
  ['group.consumer.heartbeat.interval.ms', 'kafka.group.heartbeat.milliseconds'],
  ['group.consumer.session.timeout.ms', 'kafka.group.session.milliseconds'],
  ['group.consumer.max.size', 'kafka.group.members.max'],
  ['group.max.size', 'kafka.group.members.max'],
  ['transaction.max.timeout.ms', 'kafka.transaction.milliseconds.max'],
  ['transaction.state.log.replication.factor', 'replication'],
  ['socket.request.max.bytes', 'kafka.request.bytes.max'],
  ['fetch.max.bytes', 'kafka.fetch.bytes.max'],
  ['max.connections', 'kafka.connections.max'],
  ['ssl.keystore.location', 'tls.certificate.file'],
  ['ssl.key.password', 'tls.key.password'],
  ['ssl.truststore.location', 'tls.ca.file'],
  ['ssl.client.auth', 'tls.clients'],
]);

/** How Kafka's other keys begin. */
const others =
  /^(advertised|authorizer|auto|broker|compression|controller|delete|group|inter\.broker|listener|log\.(cleaner|cleanup|flush|message|retention|roll|segment)|message|metadata|min|num|offsets|process|replica|sasl|security|share|socket|ssl|super|transaction|unclean|zookeeper)\./;

export const isKafkaKey = (name: string): boolean => counterparts.has(name) || others.test(name);

/** The variables of Kafka's images that are set, each with the setting that does its job, if there is one. */
export function listKafkaVariables(
  environment: Readonly<Record<string, string | undefined>>,
): readonly (readonly [name: string, key: Key | undefined])[] {
  return Object.entries(environment)
    .filter(([name, value]) => value !== undefined && name.startsWith('KAFKA_') && !isInjected(name, value))
    .map(([name]) => [
      name,
      counterparts.get(
        name
          .replace(/^KAFKA_(CFG_)?/, '')
          .toLowerCase()
          .replaceAll('_', '.'),
      ),
    ]);
}
