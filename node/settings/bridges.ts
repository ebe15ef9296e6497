// Settings: bridges, that is pushes, shovels and federation.

import { parseAllowedPlace } from './allowed-places.ts';
import { bytes, GiB, integer, KiB, list, MiB, path, type Table, type Values } from './spec.ts';

export const bridgeSettings = {
  'bridges.allow': list(
    ['public'],
    256,
    { test: (entry) => parseAllowedPlace(entry) !== null },
    'public, private, loopback, host names, *.domain, IP addresses and networks, each with an optional port, separated by commas (such as public,worker:8080,10.0.0.0/8,[fd00::/8]:443)',
    'where pushes, shovels and federation may connect; "warren start" adds loopback unless this is set',
  ),
  'bridges.ca.file': path('', 'file with authorities that sign the certificates of targets, beside the usual ones'),
  'bridges.tls.folder': path('', 'folder with the certificates and keys that the URIs of other brokers may name'),
  'bridges.idle.max': integer(1_024, 0, 100_000, 'idle connections to targets that a process keeps open'),
  'bridges.max': integer(2_000, 0, 20_000, 'pushes, shovels and upstreams that the cluster may have'),
  'bridges.links.max': integer(2_000, 0, 5_000, 'links of federated queues and exchanges that the cluster runs'),
  'bridges.remote.timeout.milliseconds': integer(
    30_000,
    100,
    3_600_000,
    'longest time for which another broker may owe an answer',
  ),
  'bridges.requests.max': integer(
    4_096,
    1,
    100_000,
    'requests that all pushes of a process have in flight; half of them are kept for pushes that have none',
  ),
  'bridges.bytes.max': bytes(
    256 * MiB,
    KiB,
    64 * GiB,
    'bodies of these requests together, shared in the same way; shovels and pushes of streams read up to half as much ahead, and always one message each. Shovels have another half for bodies over 256 KiB, and two for messages from other brokers',
  ),
  'bridges.spool.bytes.max': bytes(
    16 * GiB,
    0,
    64 * GiB,
    'disk that a process uses for messages from other brokers that wait for memory',
  ),
  'bridges.event.bytes.max': bytes(6_000_000, KiB, 32 * MiB, 'largest request of the format lambda'),
  'bridges.answer.bytes.max': bytes(MiB, KiB, 8 * MiB, "most that is read of a target's answer"),
  'bridges.margin.milliseconds': integer(5_000, 100, 600_000, 'a push leases messages for its timeout and this time'),
  'bridges.probe.milliseconds.max': integer(
    10_000,
    100,
    3_600_000,
    'longest time between two requests to a target that is down',
  ),
  'bridges.probe.depth': integer(
    1_024,
    1,
    2_000,
    'messages at the front of a queue among which these requests take turns',
  ),
  'bridges.retry.after.milliseconds.max': integer(
    3_600_000,
    0,
    86_400_000,
    'longest pause that a target can ask for with Retry-After',
  ),
  'bridges.review.milliseconds': integer(
    100,
    10,
    10_000,
    'how often a process looks for pushes and shovels that it has to start or stop',
  ),
  'bridges.stop.milliseconds': integer(
    3_000,
    100,
    600_000,
    'longest time that a stopping node waits for requests in flight; at most a third of stop.milliseconds',
  ),
  'bridges.shovel.window.bytes': bytes(
    MiB,
    16 * KiB,
    4 * MiB,
    'messages that a shovel reads ahead, and that the shovels of a process have on their way to one shard',
  ),
  'bridges.shovel.patience.milliseconds': integer(
    1_000,
    100,
    600_000,
    'a shovel that is held up for about this time tells why, and gives back all messages but the first',
  ),
  'bridges.shovel.reads.max': integer(
    4,
    1,
    1_024,
    'reads of the shovels of a process at a time; each can bring a message of any size',
  ),
  'bridges.shovel.circle.steps.max': integer(
    256,
    1,
    20_000,
    'further shovels that are followed to see whether a message would go round in a circle',
  ),
  'bridges.shovel.circle.queues.max': integer(
    65_536,
    1,
    10_000_000,
    'queues, bindings with selectors and shovels that are looked at to see whether a message would go round in a circle; beyond that its shovel waits',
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
