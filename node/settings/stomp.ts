// Settings: STOMP's clients.

import { bytes, choice, GiB, hosts, integer, KiB, list, MiB, path, secret, type Table, text } from './spec.ts';

export const stompSettings = {
  'stomp.host': hosts('The addresses to listen on for STOMP clients. Defaults to amqp.host.'),
  'stomp.port': integer(0, 0, 65535, 'The port for STOMP clients without TLS, usually 61613. 0 disables the port.'),
  'stomp.tls.host': hosts('The addresses to listen on for STOMP clients that use TLS. Defaults to stomp.host.'),
  'stomp.tls.port': integer(
    0,
    0,
    65535,
    'The port for STOMP clients that use TLS, usually 61614. 0 disables the port.',
  ),
  'stomp.vhost': text(
    '',
    /^[^\0]{0,255}$/,
    'a name of at most 255 characters',
    'The virtual host for STOMP clients whose host header is missing, is an IP address, or is listed in stomp.vhost.aliases. Defaults to default.vhost.',
  ),
  'stomp.vhost.aliases': list(
    ['localhost'],
    64,
    /^[^\0]{1,255}$/,
    'host names, separated by commas, or * for all',
    "A STOMP client selects a virtual host with its host header, but many clients put the server's host name in that header. List those host names here. A client that sends a listed name connects to the virtual host in stomp.vhost.",
  ),
  'stomp.anonymous': choice(
    'on',
    ['on', 'off'],
    "If on, a STOMP client that sends no login header logs in as stomp.anonymous.user, provided that this user may connect from the client's address.",
  ),
  'stomp.anonymous.user': text(
    'guest',
    /^[^\0]{1,255}$/,
    '1 to 255 characters',
    'The user that STOMP clients log in as when they send no user name.',
  ),
  'stomp.anonymous.password': secret(
    'guest',
    /^[^\0]{1,1024}$/,
    '1 to 1024 characters',
    'The password that is used to log in anonymous STOMP clients as stomp.anonymous.user.',
  ),
  'stomp.anonymous.password.file': path('', 'A file that contains the value of stomp.anonymous.password.'),
  'stomp.certificate.login': choice(
    'off',
    ['on', 'off'],
    'If on, a STOMP client that presents a certificate and sends no login header logs in as the user named in the certificate (see tls.login.name).',
  ),
  'stomp.connections.max': integer(20_000, 1, 1_000_000, 'The maximum number of STOMP connections to this node.'),
  'stomp.heartbeat.milliseconds.min': integer(
    1_000,
    100,
    600_000,
    'The minimum interval between STOMP heart-beats, in each direction.',
  ),
  'stomp.prefetch': integer(
    0,
    0,
    65_535,
    'The maximum number of unacknowledged messages for a STOMP subscription that has no prefetch-count header. 0 means no limit.',
  ),
  'stomp.nack.requeue': choice(
    'on',
    ['on', 'off'],
    'If on, a STOMP NACK without a requeue header returns the message to its queue. If off, the message is dead-lettered, as in ActiveMQ.',
  ),
  'stomp.subscriptions.max': integer(
    1_000,
    1,
    10_000,
    'The maximum total number of subscriptions and temporary queues per STOMP connection.',
  ),
  // Without queues, a message is copied to all matching subscriptions in one event loop turn.
  'stomp.overlap.max': integer(
    32,
    1,
    1_000,
    'The maximum number of overlapping topic subscriptions that one STOMP connection can have without queues. Subscriptions overlap if the same message could match them all. Further subscriptions still work, but Warren creates a queue for each.',
  ),
  'stomp.destinations.max': integer(16, 1, 64, 'The maximum number of destinations in one STOMP frame.'),
  'stomp.browse.messages.max': integer(
    1_000,
    1,
    1_000,
    'The maximum number of messages that a STOMP subscription with browser:true receives.',
  ),
  'stomp.browsers.max': integer(
    4,
    1,
    1_000,
    'The maximum number of STOMP subscriptions with browser:true that a process serves concurrently. Further subscriptions wait.',
  ),
  'stomp.headers.max': integer(1_000, 32, 10_000, 'The maximum number of headers in a frame from a STOMP client.'),
  'stomp.headers.bytes.max': bytes(
    64 * KiB,
    1 * KiB,
    64 * KiB,
    'The maximum total size of the headers in one STOMP frame. With OAuth 2 enabled, the limit for CONNECT frames is at least twice oauth.token.bytes.max.',
  ),
  'stomp.body.bytes.max': bytes(
    16 * MiB,
    1 * KiB,
    512 * MiB,
    'The maximum size of the body of a frame from a STOMP client.',
  ),
  'stomp.transactions.bytes.max': bytes(
    64 * MiB,
    16 * KiB,
    4 * GiB,
    'The memory limit for the open transactions of one STOMP connection.',
  ),
  'stomp.assembly.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'The memory limit for partially received frames and open transactions across all STOMP connections. Above the limit, the node reads large frames from only one connection at a time. Unprocessed frames from disconnected clients have a separate limit of the same size, above which they are dropped.',
  ),
  'stomp.backlog.bytes.max': bytes(
    64 * KiB,
    1 * KiB,
    16 * MiB,
    "While a STOMP client's subscribe request is pending or its publishing is paused, the node buffers the client's later frames. When the buffer reaches this size, the node pauses reading from the client.",
  ),
  'stomp.write.buffer.bytes': bytes(
    128 * KiB,
    16 * KiB,
    256 * MiB,
    'The amount of outgoing data that the node buffers for a STOMP client before it pauses deliveries to that client.',
  ),
  'stomp.subscriber.bytes.max': bytes(
    16 * MiB,
    16 * KiB,
    1 * GiB,
    'The maximum total size of the topic messages waiting for one slow STOMP client that subscribed with ack:auto. Above the limit, the client is disconnected.',
  ),
  'stomp.subscribers.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'The memory limit per process for topic messages that wait for slow STOMP clients with ack:auto. Above the limit, the node disconnects clients whose backlog has reached stomp.write.buffer.bytes. A large message body counts once, even if several clients wait for it.',
  ),
} as const satisfies Table;
