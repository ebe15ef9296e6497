// Settings: the door for Kafka's clients.

import {
  bytes,
  choice,
  common,
  GiB,
  hostAllowed,
  hostPattern,
  integer,
  KiB,
  list,
  MiB,
  type Table,
  text,
  type Values,
} from './spec.ts';

const address = (about: string) =>
  text('', /^$|^(?:[A-Za-z0-9._-]{1,255}|\[[0-9A-Fa-f:.]{2,45}\]):[0-9]{1,5}$/, 'HOST:PORT', about);

export const kafkaSettings = {
  'kafka.host': list(
    [],
    16,
    hostPattern,
    `${hostAllowed}, or several, separated by commas`,
    'The addresses to listen on for Kafka clients. Defaults to amqp.host.',
  ),
  'kafka.port': common(
    integer(
      9092,
      0,
      65535,
      'The port for Kafka clients without TLS. 0 disables the port. If you do not set kafka.port, the node tries port 9092. It skips this default port if the port is already in use or if amqp.port is 0.',
    ),
  ),
  'kafka.address': common(
    address(
      "The address that the cluster advertises to Kafka clients for this node, like Kafka's advertised.listeners. Defaults to the host that other nodes use to reach this node, with kafka.port.",
    ),
  ),
  'kafka.outside.address': address(
    "The address advertised for this node to Kafka clients outside the cluster's network. If this is set, the node listens on kafka.outside.port. Clients that connect to that port receive each node's kafka.outside.address as the broker address.",
  ),
  'kafka.outside.port': integer(
    9192,
    1,
    65535,
    "The port for Kafka clients outside the cluster's network. It is open only if kafka.outside.address is set.",
  ),
  'kafka.tls.host': list(
    [],
    16,
    hostPattern,
    `${hostAllowed}, or several, separated by commas`,
    'The addresses to listen on for Kafka clients that use TLS. Defaults to kafka.host.',
  ),
  'kafka.tls.port': integer(0, 0, 65535, 'The port for Kafka clients that use TLS, such as 9292. 0 disables the port.'),
  'kafka.tls.address': address(
    'The address advertised for this node to Kafka clients that use TLS. Defaults to the host that other nodes use to reach this node, with kafka.tls.port.',
  ),
  'kafka.connections.max': integer(
    10_000,
    1,
    1_000_000,
    'The maximum number of Kafka client connections to this node.',
  ),
  'kafka.handshake.milliseconds': integer(
    10_000,
    100,
    600_000,
    'The time that a Kafka client has to log in after it connects, if a login is required. The time that the node spends checking the password is not counted.',
  ),
  'kafka.handshake.requests.max': integer(
    20,
    5,
    10_000,
    'The maximum number of requests that a Kafka client can send before it logs in. A client that sends more is disconnected.',
  ),
  'kafka.send.timeout.milliseconds': integer(
    30_000,
    0,
    600_000,
    'The node disconnects a Kafka client that reads none of its pending data for this long. 0 disables the timeout.',
  ),
  'kafka.request.bytes.max': bytes(32 * MiB, 64 * KiB, 1 * GiB, 'The maximum size of a Kafka request.'),
  'kafka.request.items.max': integer(
    50_000,
    1_000,
    10_000_000,
    'The maximum total number of topics, partitions and other array entries in one Kafka request. A client that sends more is disconnected.',
  ),
  'kafka.request.partitions.max': integer(
    10_000,
    1,
    1_000_000,
    'The maximum number of partitions that one Kafka request can create. Topics in the request that exceed the limit are rejected.',
  ),
  'kafka.requests.bytes.max': bytes(
    128 * MiB,
    1 * MiB,
    64 * GiB,
    'The memory limit for partially received requests across all Kafka connections. Above the limit, large requests are received one at a time.',
  ),
  'kafka.fetch.bytes.max': bytes(
    8 * MiB,
    64 * KiB,
    256 * MiB,
    'The maximum amount of record data in one Kafka fetch response, even if the client requests more. A single record batch may exceed this limit.',
  ),
  'kafka.unpacked.bytes.max': bytes(
    64 * MiB,
    64 * KiB,
    1 * GiB,
    'The maximum size of a compressed Kafka record batch after decompression. Larger batches are rejected.',
  ),
  'kafka.batch.records.max': integer(
    200_000,
    1_000,
    10_000_000,
    'The maximum number of records in a Kafka record batch. A batch is also rejected if its number of headers exceeds ten times this value.',
  ),
  'kafka.record.headers.max': integer(
    2_000,
    100,
    100_000,
    'The maximum number of headers in a Kafka record. Records with more headers are rejected.',
  ),
  'kafka.coordinator.milliseconds': integer(
    10_000,
    100,
    600_000,
    "How long the node waits for a leader election to finish when a Kafka client requests a consumer group's coordinator or committed offsets.",
  ),
  'kafka.group.bytes.max': bytes(
    4 * MiB,
    64 * KiB,
    16 * MiB,
    'The maximum size of the member list and partition assignments that are stored for one Kafka consumer group. The same limit applies to each offset commit.',
  ),
  'kafka.group.delay.milliseconds': integer(
    500,
    0,
    60_000,
    'How long an empty Kafka consumer group waits for more members to join before it assigns partitions. Applies to groups that use the classic protocol.',
  ),
  'kafka.group.members.max': integer(500, 1, 5_000, 'The maximum number of members in a Kafka consumer group.'),
  'kafka.group.session.milliseconds': integer(
    45_000,
    3_000,
    3_600_000,
    'The session timeout for Kafka consumers with group.protocol=consumer. A consumer that sends no heartbeat for this long loses its partitions.',
  ),
  'kafka.group.heartbeat.milliseconds': integer(
    3_000,
    200,
    60_000,
    'The heartbeat interval for Kafka consumers with group.protocol=consumer. The effective interval is at most a third of kafka.group.session.milliseconds.',
  ),
  'kafka.group.partitions.max': integer(
    20_000,
    1,
    200_000,
    'The maximum total number of partitions in the topics that one Kafka consumer group subscribes to. Applies to groups with group.protocol=consumer.',
  ),
  'kafka.groups.bytes.max': bytes(
    16 * MiB,
    64 * KiB,
    1 * GiB,
    'The maximum total size of the Kafka consumer group state that one Warren process stores. At the limit, new group members must wait. Only groups with group.protocol=consumer count. Each subscribed partition counts as 32 bytes, although it can use up to 2 KiB of memory.',
  ),
  'kafka.group.pattern.size.max': integer(
    2_000,
    100,
    100_000,
    'The maximum length, in characters, of a regular expression that a Kafka consumer subscribes to. Repetitions such as {100} count at their expanded length.',
  ),
  'kafka.group.protocols.max': integer(
    100,
    1,
    10_000,
    'The maximum number of partition assignment strategies that a Kafka consumer can offer. A client that offers more is disconnected.',
  ),
  'kafka.transaction.milliseconds.max': integer(
    900_000,
    1_000,
    7 * 24 * 3600 * 1000,
    'The maximum transaction.timeout.ms that a Kafka producer can set. An open transaction blocks read_committed consumers until it ends.',
  ),
  'kafka.transaction.ids.max': integer(
    160_000,
    16,
    1_600_000,
    'The maximum number of Kafka transactional IDs per virtual host. To make space for a new ID, the node removes a least recently used ID. This can happen before the total reaches the limit, because the IDs are divided into 16 sets that each get a sixteenth of the limit.',
  ),
  'kafka.transaction.id.bytes.max': integer(
    512,
    64,
    32_767,
    'The maximum length of a Kafka transactional ID, in bytes.',
  ),
  'kafka.transaction.partitions.max': integer(
    10_000,
    1,
    50_000,
    'The maximum number of partitions that one Kafka transaction can write to. Also the maximum number of offsets that the transaction can commit for a consumer group.',
  ),
  'kafka.transaction.rows.max': integer(
    1_000_000,
    1_000,
    10_000_000,
    'The maximum number of rows in the table in which each Raft group tracks open and aborted Kafka transactions. A transaction needs one row for each partition that it writes to, and further rows for its pending offset commits. Each row uses about 150 bytes of memory.',
  ),
  'kafka.partitions': integer(
    1,
    1,
    1_000,
    'The number of partitions of a new Kafka topic when the client does not specify a number.',
  ),
  'kafka.retention.milliseconds': integer(
    7 * 24 * 3600 * 1000,
    0,
    100 * 365 * 24 * 3600 * 1000,
    'The default retention time for topics that Kafka clients create through this node; retention.ms or a policy overrides it. 0 retains records forever.',
  ),
  'kafka.auto.create': choice(
    'on',
    ['on', 'off'],
    'Whether a topic is created automatically when a Kafka client requests a topic that does not exist. The user must have permission to create the topic.',
  ),
} as const satisfies Table;

export const batchLimits = (settings: Values<typeof kafkaSettings>) => ({
  unpackedBytesMax: settings['kafka.unpacked.bytes.max'],
  batchRecordsMax: settings['kafka.batch.records.max'],
  recordHeadersMax: settings['kafka.record.headers.max'],
});
