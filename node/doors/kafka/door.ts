// Kafka's protocol in the list of doors.

import type { Key, Settings } from '../../settings/index.ts';
import { batchLimits } from '../../settings/kafka.ts';
import { tokenBytesMax } from '../../settings/oauth.ts';
import { readPort } from '../../settings/ports.ts';
import { ownAddresses } from '../addresses.ts';
import type { ConnectionDoor, DoorPort } from '../door.ts';

const readAddress = (settings: Settings, addressKey: Extract<Key, `kafka.${string}address`>) => ({
  addressKey,
  address: settings[addressKey],
});

const portsOf = (settings: Settings): DoorPort[] => [
  {
    ...readPort(settings, 'kafka.port', 'kafka.host', 'amqp.host'),
    ...{ protocol: 'kafka', hasTls: false, isPerProcess: true, ...readAddress(settings, 'kafka.address') },
    ...{ isOptional: true, purpose: 'Kafka clients' },
  },
  {
    ...readPort(settings, 'kafka.outside.port', 'kafka.host', 'amqp.host'),
    ...(settings['kafka.outside.address'] === '' ? { port: 0 } : {}),
    ...{
      protocol: 'kafka/outside',
      hasTls: false,
      isPerProcess: true,
      ...readAddress(settings, 'kafka.outside.address'),
    },
  },
  {
    ...readPort(settings, 'kafka.tls.port', 'kafka.tls.host', 'kafka.host', 'amqp.host'),
    ...{ protocol: 'kafka', hasTls: true, isPerProcess: true, ...readAddress(settings, 'kafka.tls.address') },
  },
];

export const kafkaOptions = (settings: Settings, host: string) => ({
  connectionsMax: settings['kafka.connections.max'],
  handshakeMilliseconds: settings['kafka.handshake.milliseconds'],
  closeMilliseconds: settings['amqp.close.milliseconds'],
  sendTimeoutMilliseconds: settings['kafka.send.timeout.milliseconds'],
  socketBufferBytesMax: settings['amqp.write.buffer.bytes'],
  requestBytesMax: settings['kafka.request.bytes.max'],
  requestItemsMax: settings['kafka.request.items.max'],
  requestPartitionsMax: settings['kafka.request.partitions.max'],
  handshakeRequestsMax: settings['kafka.handshake.requests.max'],
  groupProtocolsMax: settings['kafka.group.protocols.max'],
  coordinatorMilliseconds: settings['kafka.coordinator.milliseconds'],
  requestsBytesMax: settings['kafka.requests.bytes.max'],
  fetchBytesMax: settings['kafka.fetch.bytes.max'],
  ...batchLimits(settings),
  partitions: settings['kafka.partitions'],
  retentionMilliseconds: settings['kafka.retention.milliseconds'] || -1,
  createsTopics: settings['kafka.auto.create'] === 'on',
  takesTokens: settings['auth.backends'].includes('oauth2'),
  tokenBytesMax: tokenBytesMax(settings),
  groups: {
    membersMax: settings['kafka.group.members.max'],
    // One entry carries a command, beside others.
    bytesMax: Math.min(settings['kafka.group.bytes.max'], settings['peer.frame.bytes.max'] / 4),
    delayMilliseconds: settings['kafka.group.delay.milliseconds'],
    sessionMilliseconds: settings['kafka.group.session.milliseconds'],
    heartbeatMilliseconds: Math.min(
      settings['kafka.group.heartbeat.milliseconds'],
      Math.floor(settings['kafka.group.session.milliseconds'] / 3),
    ),
    partitionsMax: settings['kafka.group.partitions.max'],
    totalBytesMax: settings['kafka.groups.bytes.max'],
    patternSizeMax: settings['kafka.group.pattern.size.max'],
  },
  transactions: {
    millisecondsMax: settings['kafka.transaction.milliseconds.max'],
    idsMax: settings['kafka.transaction.ids.max'],
    idBytesMax: settings['kafka.transaction.id.bytes.max'],
    partitionsMax: settings['kafka.transaction.partitions.max'],
    rowsMax: settings['kafka.transaction.rows.max'],
  },
  addresses: ownAddresses(portsOf(settings), host),
  outsidePort: settings['kafka.outside.address'] === '' ? 0 : settings['kafka.outside.port'],
});

export const kafkaDoor: ConnectionDoor = {
  kind: 'connections',
  name: 'Kafka',
  rights: {
    'publish messages': [
      'Produce',
      'AddPartitionsToTxn',
      'AddOffsetsToTxn',
      'EndTxn',
      'DescribeTransactions',
      'ListTransactions',
    ],
    'receive messages': [
      'Fetch',
      'JoinGroup',
      'SyncGroup',
      'Heartbeat',
      'LeaveGroup',
      'ConsumerGroupHeartbeat',
      'ConsumerGroupDescribe',
      'OffsetCommit',
      'TxnOffsetCommit',
      'OffsetFetch',
      'DescribeGroups',
      'ListGroups',
      'DeleteGroups',
      'OffsetDelete',
      'FindCoordinator',
      'DescribeProducers',
    ],
    'ask for one queue': [
      'Metadata',
      'ListOffsets',
      'DescribeConfigs',
      'DescribeLogDirs',
      'ElectLeaders',
      'AlterPartitionReassignments',
    ],
    'declare and delete queues': [
      'CreateTopics',
      'DeleteTopics',
      'DeleteRecords',
      'CreatePartitions',
      'AlterConfigs',
      'IncrementalAlterConfigs',
    ],
    'connect, and use channels': [
      'ApiVersions',
      'SaslHandshake',
      'SaslAuthenticate',
      'DescribeCluster',
      'InitProducerId',
      'DescribeAcls',
      'CreateAcls',
      'DeleteAcls',
      'ListPartitionReassignments',
    ],
  },
  ports: portsOf,
  async open(settings, node) {
    const { createKafkaServer } = await import('./server.ts');
    return createKafkaServer(kafkaOptions(settings, node.host), node);
  },
};
