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
    "addresses to listen on for Kafka's clients; default: those of amqp.host",
  ),
  'kafka.port': common(
    integer(
      9092,
      0,
      65535,
      "port for Kafka's clients; 0: none. If it is not set, the node starts without it where 9092 is taken, or amqp.port is 0",
    ),
  ),
  'kafka.address': common(
    address(
      "where Kafka's clients find this node, as all nodes tell them; default: kafka.port at the host that other nodes use",
    ),
  ),
  'kafka.outside.address': common(
    address(
      "where Kafka's clients outside of the nodes' network find this node; opens kafka.outside.port, whose clients are told these addresses",
    ),
  ),
  'kafka.outside.port': integer(9192, 1, 65535, 'port for these clients, if kafka.outside.address is given'),
  'kafka.tls.host': list(
    [],
    16,
    hostPattern,
    `${hostAllowed}, or several, separated by commas`,
    "addresses to listen on for Kafka's clients that use TLS; default: those of kafka.host",
  ),
  'kafka.tls.port': common(integer(0, 0, 65535, "port for Kafka's clients that use TLS, such as 9292; 0: none")),
  'kafka.tls.address': address('the same as kafka.address, for clients that use TLS'),
  'kafka.connections.max': integer(10_000, 1, 1_000_000, "connections of Kafka's clients to this node"),
  'kafka.handshake.milliseconds': integer(
    10_000,
    100,
    600_000,
    'timeout for a Kafka client that needs a login, from its connection to its login; the check of its password does not count',
  ),
  'kafka.handshake.requests.max': integer(
    20,
    5,
    10_000,
    'a Kafka client that sends more requests before its login is disconnected',
  ),
  'kafka.send.timeout.milliseconds': integer(
    30_000,
    0,
    600_000,
    'a Kafka client that reads none of its waiting data for this time is disconnected; 0: never',
  ),
  'kafka.request.bytes.max': bytes(32 * MiB, 64 * KiB, 1 * GiB, 'largest request of a Kafka client'),
  'kafka.request.items.max': integer(
    50_000,
    1_000,
    10_000_000,
    'topics, partitions and other entries in all lists of one request; a Kafka client that sends more is disconnected',
  ),
  'kafka.request.partitions.max': integer(
    10_000,
    1,
    1_000_000,
    'partitions that one request of a Kafka client may create; further topics of that request are refused',
  ),
  'kafka.requests.bytes.max': bytes(
    128 * MiB,
    1 * MiB,
    64 * GiB,
    'memory for requests of all Kafka clients that have not arrived whole; beyond it large ones arrive one after another',
  ),
  'kafka.fetch.bytes.max': bytes(
    8 * MiB,
    64 * KiB,
    256 * MiB,
    'most records in one answer to a Kafka client, if it asks for more; a single batch may be larger',
  ),
  'kafka.unpacked.bytes.max': bytes(
    64 * MiB,
    64 * KiB,
    1 * GiB,
    'a compressed batch of a Kafka client that is larger when unpacked is refused',
  ),
  'kafka.batch.records.max': integer(
    200_000,
    1_000,
    10_000_000,
    'a batch of a Kafka client with more records, or ten times as many headers, is refused',
  ),
  'kafka.record.headers.max': integer(2_000, 100, 100_000, 'a record of a Kafka client with more headers is refused'),
  'kafka.coordinator.milliseconds': integer(
    10_000,
    100,
    600_000,
    'a Kafka client that asks for the coordinator or the offsets of its group waits this long for the end of an election',
  ),
  'kafka.group.bytes.max': bytes(
    4 * MiB,
    64 * KiB,
    16 * MiB,
    'members and assignments of one consumer group, as they are stored; also the largest commit of offsets',
  ),
  'kafka.group.delay.milliseconds': integer(
    500,
    0,
    60_000,
    'a classic consumer group without members waits this long for further ones before it divides the partitions',
  ),
  'kafka.group.members.max': integer(500, 1, 5_000, 'members of one consumer group'),
  'kafka.group.session.milliseconds': integer(
    45_000,
    3_000,
    3_600_000,
    'a member with group.protocol=consumer that is silent for this long loses its partitions',
  ),
  'kafka.group.heartbeat.milliseconds': integer(
    3_000,
    200,
    60_000,
    'a member with group.protocol=consumer asks for its partitions this often, and at least three times in a session',
  ),
  'kafka.group.partitions.max': integer(
    20_000,
    1,
    200_000,
    'partitions that the members of one group with group.protocol=consumer subscribe to',
  ),
  'kafka.groups.bytes.max': bytes(
    16 * MiB,
    64 * KiB,
    1 * GiB,
    'all groups with group.protocol=consumer that a process coordinates; a partition counts 32 bytes, and takes up to 2 KiB of memory',
  ),
  'kafka.group.pattern.size.max': integer(
    2_000,
    100,
    100_000,
    'characters of the regular expression that a member subscribes to, with its repetitions such as {100} written out',
  ),
  'kafka.group.protocols.max': integer(
    100,
    1,
    10_000,
    'assignment strategies that a member of a consumer group may offer; a client with more is disconnected',
  ),
  'kafka.transaction.milliseconds.max': integer(
    900_000,
    1_000,
    7 * 24 * 3600 * 1000,
    'longest transaction.timeout.ms of a Kafka producer; readers of committed records wait behind an open transaction',
  ),
  'kafka.transaction.ids.max': integer(
    160_000,
    16,
    1_600_000,
    'transactional ids of a virtual host, a sixteenth in each slot; a further one replaces the one that was unused longest',
  ),
  'kafka.transaction.id.bytes.max': integer(512, 64, 32_767, 'longest transactional id'),
  'kafka.transaction.partitions.max': integer(
    10_000,
    1,
    50_000,
    'partitions that one transaction writes to; also its offsets for a consumer group',
  ),
  'kafka.transaction.rows.max': integer(
    1_000_000,
    1_000,
    10_000_000,
    'rows for open and aborted transactions, one in each of their partitions, and for pending offsets in the streams of one Raft group; a row takes about 150 bytes of memory',
  ),
  'kafka.partitions': integer(1, 1, 1_000, 'partitions of a topic whose client does not say how many'),
  'kafka.retention.milliseconds': integer(
    7 * 24 * 3600 * 1000,
    0,
    100 * 365 * 24 * 3600 * 1000,
    'how long a topic that a Kafka client makes at this node keeps its records, unless retention.ms or a policy says otherwise; 0: for ever',
  ),
  'kafka.auto.create': choice(
    'on',
    ['on', 'off'],
    'whether a topic is made when a client asks for a missing one, if its user may',
  ),
} as const satisfies Table;

export const batchLimits = (settings: Values<typeof kafkaSettings>) => ({
  unpackedBytesMax: settings['kafka.unpacked.bytes.max'],
  batchRecordsMax: settings['kafka.batch.records.max'],
  recordHeadersMax: settings['kafka.record.headers.max'],
});
