// Settings: STOMP's clients.

import { bytes, choice, common, GiB, hosts, integer, KiB, list, MiB, path, secret, type Table, text } from './spec.ts';

export const stompSettings = {
  'stomp.host': hosts('addresses to listen on for STOMP clients; default: those of amqp.host'),
  'stomp.port': common(integer(0, 0, 65535, 'port for STOMP clients, usually 61613; 0: none')),
  'stomp.tls.host': hosts('addresses to listen on for STOMP clients that use TLS; default: those of stomp.host'),
  'stomp.tls.port': common(integer(0, 0, 65535, 'port for STOMP clients that use TLS, usually 61614; 0: none')),
  'stomp.vhost': text(
    '',
    /^[^\0]{0,255}$/,
    'a name of at most 255 characters',
    'virtual host of STOMP clients whose header host is missing, an IP address, or one of stomp.vhost.aliases; default: default.vhost',
  ),
  'stomp.vhost.aliases': common(
    list(
      ['localhost'],
      64,
      /^[^\0]{1,255}$/,
      'names of hosts, separated by commas, or * for all',
      'values of the header host that stand for stomp.vhost, such as the name by which clients reach the nodes',
    ),
  ),
  'stomp.anonymous': choice(
    'on',
    ['on', 'off'],
    'on: a STOMP client without a login logs in as stomp.anonymous.user, where that user is allowed',
  ),
  'stomp.anonymous.user': text(
    'guest',
    /^[^\0]{1,255}$/,
    '1 to 255 characters',
    'user of STOMP clients that send no user name',
  ),
  'stomp.anonymous.password': secret(
    'guest',
    /^[^\0]{1,1024}$/,
    '1 to 1024 characters',
    'password of stomp.anonymous.user',
  ),
  'stomp.anonymous.password.file': path('', 'file with stomp.anonymous.password'),
  'stomp.certificate.login': choice(
    'off',
    ['on', 'off'],
    'on: a STOMP client with a certificate and without a login is the user that the certificate names (tls.login.name)',
  ),
  'stomp.connections.max': common(integer(20_000, 1, 1_000_000, 'STOMP connections to this node')),
  'stomp.heartbeat.milliseconds.min': integer(
    1_000,
    100,
    600_000,
    'shortest interval of heart-beats, in each direction',
  ),
  'stomp.prefetch': integer(
    0,
    0,
    65_535,
    'messages that a subscription without the header prefetch-count has not acknowledged; 0: no limit',
  ),
  'stomp.nack.requeue': choice(
    'on',
    ['on', 'off'],
    'on: a NACK without the header requeue returns the message to its queue; off: it becomes a dead letter, as in ActiveMQ',
  ),
  'stomp.subscriptions.max': integer(1_000, 1, 10_000, 'subscriptions and temporary queues of one connection'),
  'stomp.overlap.max': integer(
    32,
    1,
    1_000,
    'subscriptions without a queue that one connection may have to a topic, and as many with wildcards after the same words; further ones get a queue',
  ),
  'stomp.destinations.max': integer(16, 1, 64, 'destinations of one frame'),
  'stomp.browse.messages.max': integer(1_000, 1, 1_000, 'messages that a subscription with browser:true gets'),
  'stomp.browsers.max': integer(4, 1, 1_000, 'such subscriptions that a process serves at a time; others wait'),
  'stomp.headers.max': integer(1_000, 32, 10_000, 'headers of one frame from a client'),
  'stomp.headers.bytes.max': bytes(
    64 * KiB,
    1 * KiB,
    64 * KiB,
    'the headers of one frame; those of CONNECT with tokens: at least twice their largest size',
  ),
  'stomp.body.bytes.max': bytes(16 * MiB, 1 * KiB, 512 * MiB, 'largest body of a frame from a client'),
  'stomp.transactions.bytes.max': bytes(
    64 * MiB,
    16 * KiB,
    4 * GiB,
    'memory for the open transactions of one connection',
  ),
  'stomp.assembly.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'memory for unfinished frames and open transactions of all connections; beyond it large ones arrive one after another. As much again holds the last frames of clients that have left',
  ),
  'stomp.backlog.bytes.max': bytes(
    64 * KiB,
    1 * KiB,
    16 * MiB,
    'frames of one client that may wait behind a subscription or a paused publish; then the node pauses reading from it',
  ),
  'stomp.write.buffer.bytes': bytes(
    128 * KiB,
    16 * KiB,
    256 * MiB,
    'bytes in the socket of one client before its messages wait',
  ),
  'stomp.subscriber.bytes.max': bytes(
    16 * MiB,
    16 * KiB,
    1 * GiB,
    'messages of topics with ack:auto that wait for one slow client; beyond it the connection ends',
  ),
  'stomp.subscribers.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'the same for all clients of a process together, with a large body once for all; beyond it, stomp.write.buffer.bytes may wait for each',
  ),
} as const satisfies Table;
