// Settings: the AMQP front-end and its clients.

import { bytes, common, GiB, hostAllowed, hostPattern, integer, KiB, list, MiB, type Table, text } from './spec.ts';

export const amqpSettings = {
  'amqp.host': common(
    list(
      ['127.0.0.1', '::1'],
      16,
      hostPattern,
      `${hostAllowed}, or several, separated by commas`,
      'addresses to listen on for AMQP clients; 0.0.0.0 for all of IPv4. Addresses that this machine lacks are left out if another works',
    ),
  ),
  'amqp.port': common(integer(5672, 0, 65535, 'port for AMQP clients; 0: none, so that all must use TLS or HTTP')),
  'amqp.tls.host': list(
    [],
    16,
    hostPattern,
    `${hostAllowed}, or several, separated by commas`,
    'addresses to listen on for AMQP clients that use TLS; default: those of amqp.host',
  ),
  'amqp.tls.port': common(integer(0, 0, 65535, 'port for AMQP clients that use TLS (amqps); 0: none')),
  'amqp.login.mechanisms': common(
    list(
      ['PLAIN', 'AMQPLAIN', 'EXTERNAL'],
      3,
      /^(PLAIN|AMQPLAIN|EXTERNAL)$/,
      'PLAIN, AMQPLAIN (a password), EXTERNAL (a certificate), separated by commas',
      'how AMQP clients may log in',
    ),
  ),
  'amqp.anonymous.user': text(
    '',
    /^[^\0]{0,255}$/,
    'a user name of at most 255 characters',
    'user of clients that log in without name and password (mechanism ANONYMOUS); empty: they may not',
  ),
  'amqp.connections.max': common(integer(20_000, 1, 1_000_000, 'client connections to this node')),
  'amqp.frame.bytes.max': bytes(128 * KiB, 4096, 16 * MiB, 'largest frame offered to clients (frame-max)'),
  'amqp.channels.max': integer(2047, 1, 65535, 'channels on one connection, offered to clients (channel-max)'),
  'amqp.consumers.max': integer(65_535, 1, 1_000_000, 'consumers on one channel'),
  'amqp.heartbeat.seconds': common(integer(60, 0, 3600, 'heartbeat interval offered to clients; 0: none')),
  'amqp.handshake.milliseconds': integer(
    10_000,
    100,
    600_000,
    'timeout for a client from its connection to connection.open; the check of its password does not count',
  ),
  'amqp.close.milliseconds': integer(3000, 100, 600_000, 'timeout for a client to answer connection.close'),
  'amqp.send.timeout.milliseconds': integer(
    30_000,
    0,
    600_000,
    'a client that reads none of its waiting data for this time is disconnected; 0: never',
  ),
  'amqp.message.bytes.max': common(bytes(128 * MiB, 1 * KiB, 512 * MiB, 'largest message body')),
  'amqp.assembly.bytes.max': bytes(
    256 * MiB,
    1 * KiB,
    4 * GiB,
    'memory for messages of one connection that have not arrived whole; default: at least twice amqp.message.bytes.max',
  ),
  'amqp.assembly.total.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'memory for messages of all connections that have not arrived whole; beyond it large messages arrive one after another',
  ),
  'amqp.write.buffer.bytes': bytes(
    1 * MiB,
    64 * KiB,
    256 * MiB,
    'bytes buffered for one client before its deliveries pause',
  ),
  'amqp.backlog.bytes.max': bytes(
    1 * MiB,
    64 * KiB,
    256 * MiB,
    'methods of one connection that may wait behind an unfinished one; then the node pauses reading from it',
  ),
  'consumer.window': integer(2000, 1, 1_000_000, 'messages in flight to a consumer that sets no prefetch limit'),
  'consumer.reserve.max': integer(
    256,
    0,
    10_000,
    'messages that a node keeps ready for a quick consumer beyond its prefetch limit, at most; 0: none',
  ),
  'consumer.reserve.milliseconds': integer(
    10,
    1,
    1_000,
    'such messages return to their queue if their consumer takes longer than this for its present one',
  ),
  'consumer.reserve.wait.milliseconds': integer(
    5_000,
    100,
    3_600_000,
    'a purge or basic.get fails if a silent node still holds such messages this long after node.dead.milliseconds',
  ),
  'consumer.rest.milliseconds.max': integer(
    20,
    0,
    1000,
    'under load, a consumer without a prefetch limit pauses as long as its last deliveries took, at most this time; 0: never',
  ),
  'consumer.parked.milliseconds': integer(
    100,
    1,
    60_000,
    'a message that a full channel (global prefetch) cannot take returns to its queue after this time',
  ),
  'arguments.bytes.max': bytes(
    64 * KiB,
    1 * KiB,
    16 * MiB,
    'largest arguments of a queue, exchange or binding; each value counts 16 bytes more than its text',
  ),
  'consumer.timeout.milliseconds': common(
    integer(
      0,
      0,
      2 ** 31 - 1,
      'a consumer of a durable queue that keeps a message longer is cancelled, and the message returns; x-consumer-timeout overrides it; 0: no timeout',
    ),
  ),
  'get.letters.milliseconds': integer(
    100,
    0,
    60_000,
    'after a client rejected messages, basic.get on an empty queue waits up to this time for dead letters that are on their way',
  ),
  'commit.routes.bytes.max': bytes(
    768 * KiB,
    0,
    4 * MiB,
    'routes of the messages of a transaction for other shards; beyond it they lose their order. At most peer.frame.bytes.max minus four times publish.batch.bytes.max applies',
  ),
  'commit.relay.milliseconds': integer(
    30_000,
    0,
    86_400_000,
    'a committed transaction or a move waits up to this time for its messages to reach other shards; they arrive later too, but can then be overtaken',
  ),
  'declare.removal.milliseconds': integer(
    10_000,
    0,
    600_000,
    'longest time that a declare waits while an earlier queue of that name is being removed',
  ),
  'declare.locked.milliseconds': integer(
    500,
    0,
    60_000,
    'time after which a declare is refused because a client of another node keeps an exclusive queue of that name',
  ),
} as const satisfies Table;
