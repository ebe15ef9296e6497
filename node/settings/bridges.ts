// Settings: bridges, that is pushes, shovels and federation.

import { parseAllowedPlace } from './allowed-places.ts';
import { bytes, GiB, integer, KiB, list, MiB, path, type Table, type Values } from './spec.ts';

export const bridgeSettings = {
  'bridges.allow': list(
    ['public'],
    256,
    { test: (entry) => parseAllowedPlace(entry) !== null },
    'public, private, loopback, host names, *.domain, IP addresses and networks, each with an optional port, separated by commas (such as public,worker:8080,10.0.0.0/8,[fd00::/8]:443)',
    'The destinations that shovels, federation links and pushes (jobs that send messages to HTTP endpoints) may connect to. The default is "public", or "public,loopback" if you use "warren start".',
  ),
  'bridges.ca.file': path(
    '',
    'A file with additional CA certificates to trust when shovels, federation links and pushes (jobs that send messages to HTTP endpoints) connect over TLS. The default CAs remain trusted.',
  ),
  'bridges.tls.folder': path(
    '',
    "The directory for the TLS certificate and key files that shovels and federation links use to connect to remote brokers. A broker's URI can name only files in this directory.",
  ),
  'bridges.idle.max': integer(
    1_024,
    0,
    100_000,
    'The maximum number of idle HTTP connections that a process keeps open for pushes (deliveries of messages to HTTP endpoints).',
  ),
  'bridges.max': integer(
    2_000,
    0,
    20_000,
    'The maximum total number of shovels, federation upstreams and pushes (jobs that send messages to HTTP endpoints) in the cluster.',
  ),
  'bridges.links.max': integer(
    2_000,
    0,
    5_000,
    'The maximum number of federation links, for queues and exchanges together, that the cluster runs.',
  ),
  'bridges.remote.timeout.milliseconds': integer(
    30_000,
    100,
    3_600_000,
    'How long a shovel or federation link waits for a response from a remote broker.',
  ),
  'bridges.requests.max': integer(
    4_096,
    1,
    100_000,
    'The maximum number of concurrent HTTP requests that a process sends for pushes (jobs that send messages to HTTP endpoints). Half of the limit is reserved for pushes that have no request in flight, so that busy pushes cannot starve the others.',
  ),
  // So that none starves, each shovel or push can read one message even when the read-ahead buffer is full.
  'bridges.bytes.max': bytes(
    256 * MiB,
    KiB,
    64 * GiB,
    'The memory limit per process for the request bodies of pushes (jobs that send messages to HTTP endpoints). Once half of this memory is in use, each push sends only one request at a time. This setting also sizes four separate buffers, each at half of this value: stream read-ahead for shovels and pushes, shovel messages over 256 KiB, messages from remote brokers, and an overflow reserve for those remote messages.',
  ),
  'bridges.spool.bytes.max': bytes(
    16 * GiB,
    0,
    64 * GiB,
    'When shovels and federation links run out of memory for messages from remote brokers, they buffer the messages on disk. This is the maximum size of that disk buffer per process.',
  ),
  'bridges.event.bytes.max': bytes(
    6_000_000,
    KiB,
    32 * MiB,
    'A push (a job that sends messages to an HTTP endpoint) can format its requests as AWS Lambda events. This is the maximum size of one request in that format.',
  ),
  'bridges.answer.bytes.max': bytes(
    MiB,
    KiB,
    8 * MiB,
    'The maximum number of bytes that a push (a job that sends messages to an HTTP endpoint) reads from each response.',
  ),
  'bridges.margin.milliseconds': integer(
    5_000,
    100,
    600_000,
    'The extra time for which a message stays hidden from other consumers while a push (a job that sends messages to an HTTP endpoint) is sending it. As with an SQS visibility timeout, the message becomes available again after the request timeout of the push plus this value.',
  ),
  'bridges.probe.milliseconds.max': integer(
    10_000,
    100,
    3_600_000,
    'When the HTTP endpoint of a push is down, the push sends occasional requests to detect its recovery. This is the maximum interval between those requests.',
  ),
  'bridges.probe.depth': integer(
    1_024,
    1,
    2_000,
    'When the endpoint of a push (a job that sends messages to an HTTP endpoint) is down, the push checks for recovery by sending one message at a time. It tries a different message each time, chosen from this many messages at the head of the queue.',
  ),
  'bridges.retry.after.milliseconds.max': integer(
    3_600_000,
    0,
    86_400_000,
    'The maximum delay that a push (a job that sends messages to an HTTP endpoint) accepts from a Retry-After response header.',
  ),
  'bridges.review.milliseconds': integer(
    100,
    10,
    10_000,
    'The interval at which a process checks whether it must start or stop any shovels or pushes (jobs that send messages to HTTP endpoints).',
  ),
  'bridges.stop.milliseconds': integer(
    3_000,
    100,
    600_000,
    'The maximum time that a node waits during shutdown for the in-flight requests of pushes (jobs that send messages to HTTP endpoints). The wait never exceeds a third of stop.milliseconds.',
  ),
  'bridges.shovel.window.bytes': bytes(
    MiB,
    16 * KiB,
    4 * MiB,
    'The maximum amount of message data that each shovel reads ahead from its source. In addition, all shovels in a process together can have at most this much unconfirmed data in flight to each shard (a Raft group that stores queues).',
  ),
  'bridges.shovel.patience.milliseconds': integer(
    1_000,
    100,
    600_000,
    'The approximate time for which a shovel can be blocked before it reports the reason. The shovel then also requeues the messages that it has read but not forwarded, except for the oldest one.',
  ),
  'bridges.shovel.reads.max': integer(
    4,
    1,
    1_024,
    'The maximum number of shovels in a process that can read from their local source queues concurrently. This limits memory use, because the size of a message is unknown until it has been read.',
  ),
  'bridges.shovel.circle.steps.max': integer(
    256,
    1,
    20_000,
    "Before a shovel forwards a message, it traces the message's route through other shovels to detect a loop. This is the maximum number of shovels that it traces the route through.",
  ),
  'bridges.shovel.circle.queues.max': integer(
    65_536,
    1,
    10_000_000,
    "Before a shovel forwards a message, it traces the message's route to detect a loop. This is the maximum total number of queues, shovels and bindings with selectors that it examines. If the route involves more, the shovel is blocked and does not forward the message.",
  ),
} as const satisfies Table;

/** The name that AMQP clients are told. RabbitMQ's federation finds loops by cluster names, so clusters with the default name must differ. */
export const announcedClusterName = (name: string, clusterId: string): string =>
  name === 'warren' ? `${name}-${clusterId.slice(0, 8)}` : name;

export const bridgeOptions = (
  settings: Values<typeof bridgeSettings> &
    Readonly<
      Record<
        | 'http.raw.properties.bytes.max'
        | 'stop.milliseconds'
        | 'question.milliseconds'
        | 'amqp.frame.bytes.max'
        | 'amqp.message.bytes.max'
        | 'amqp.sections.bytes.max'
        | 'amqp.values.max',
        number
      > &
        Record<'cluster.name', string>
    >,
  clusterId = '',
) => ({
  announcedName: announcedClusterName(settings['cluster.name'], clusterId),
  reviewMilliseconds: settings['bridges.review.milliseconds'],
  stopMilliseconds: Math.min(settings['bridges.stop.milliseconds'], settings['stop.milliseconds'] / 3),
  handOverMilliseconds: settings['question.milliseconds'],
  requestsMax: settings['bridges.requests.max'],
  bytesMax: settings['bridges.bytes.max'],
  marginMilliseconds: settings['bridges.margin.milliseconds'],
  probeMillisecondsMax: settings['bridges.probe.milliseconds.max'],
  probeDepth: settings['bridges.probe.depth'],
  retryAfterMillisecondsMax: settings['bridges.retry.after.milliseconds.max'],
  eventBytesMax: settings['bridges.event.bytes.max'],
  readsMax: settings['bridges.shovel.reads.max'],
  windowBytes: settings['bridges.shovel.window.bytes'],
  patienceMilliseconds: settings['bridges.shovel.patience.milliseconds'],
  circleStepsMax: settings['bridges.shovel.circle.steps.max'],
  circleQueuesMax: settings['bridges.shovel.circle.queues.max'],
  linksMax: settings['bridges.links.max'],
  remoteMilliseconds: settings['bridges.remote.timeout.milliseconds'],
  frameBytesMax: settings['amqp.frame.bytes.max'],
  messageBytesMax: settings['amqp.message.bytes.max'],
  sectionsBytesMax: settings['amqp.sections.bytes.max'],
  valuesMax: settings['amqp.values.max'],
  propertiesBytesMax: settings['http.raw.properties.bytes.max'],
});
