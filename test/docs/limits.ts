// The manual's tables of limits, with the numbers of the code and the defaults of settings.

import { nameBytesMax } from '../../cluster/machine/metadata/checks.ts';
import { tenantLimits } from '../../cluster/machine/metadata/tenant-limits.ts';
import { topicBounds } from '../../cluster/machine/metadata/topic-limits.ts';
import { repeatsMax } from '../../cluster/machine/queue/features.ts';
import { streamBounds } from '../../cluster/machine/streams/bounds.ts';
import { groupsMax, offsetsMax } from '../../cluster/machine/streams/consumer-groups.ts';
import { metadataVersions } from '../../cluster/machine/versions.ts';
import { leaseMillisecondsMax, receivedMax } from '../../node/broker/consume/timed-leases.ts';
import { pushBounds } from '../../node/doors/http/api/push-fields.ts';
import { delayMillisecondsMax } from '../../node/message/extras.ts';
import { expirationMillisecondsMax } from '../../node/message/properties.ts';
import { tableDepthMax } from '../../node/message/table.ts';
import { type Key, type KeySpec, keys } from '../../node/settings/index.ts';
import { KiB, MiB } from '../../node/settings/spec.ts';
import { pageWith, tableOf } from './marked-tables.ts';

export function limitsPage(): string {
  const table = (rows: readonly Row[]) => tableOf(['Item', 'Maximum', 'Setting'], rows);
  return pageWith('node/docs/reference/limits.md', {
    messages: table(ofMessages),
    clients: table(ofClients),
    streams: table(ofStreams),
    pushes: table(ofPushes),
    cluster: table(ofCluster),
  });
}

type Row = readonly [what: string, limit: string, setting: string];

const numberText = (number: number): string => number.toLocaleString('en-US');
const sizeText = (bytes: number): string => (bytes >= MiB ? `${bytes / MiB} MiB` : `${bytes / KiB} KiB`);
const hourMilliseconds = 3_600_000;
const daysText = (milliseconds: number): string => `${numberText(milliseconds / (24 * hourMilliseconds))} days`;

const fixed = (what: string, limit: number | string): Row => [
  what,
  typeof limit === 'number' ? numberText(limit) : limit,
  '',
];

function set(what: string, key: Key): Row {
  const spec: KeySpec = keys[key];
  if (spec.kind !== 'bytes' && spec.kind !== 'integer') throw new Error(`${key} is no number`);
  return [what, spec.kind === 'bytes' ? sizeText(spec.default) : numberText(spec.default), `\`${key}\``];
}

const ofMessages = [
  set('Message size (AMQP 0-9-1: the body; AMQP 1.0: all sections)', 'amqp.message.bytes.max'),
  fixed(
    'Body of a record in a stream or topic, for every protocol; a larger record is nacked',
    sizeText(streamBounds.bodyBytesMax),
  ),
  set('HTTP request body', 'http.body.bytes.max'),
  set('Kafka request', 'kafka.request.bytes.max'),
  set('MQTT packet', 'mqtt.packet.bytes.max'),
  set('AMQP 1.0 message, excluding its body', 'amqp.sections.bytes.max'),
  set('List, map and array items in an AMQP 1.0 message, excluding its body', 'amqp.values.max'),
  set(
    "List, map and array items in the messages of one AMQP 1.0 connection's open transactions",
    'amqp.transaction.values.max',
  ),
  set('STOMP frame body', 'stomp.body.bytes.max'),
  set("Total size of a STOMP frame's headers", 'stomp.headers.bytes.max'),
  set('Headers per STOMP frame', 'stomp.headers.max'),
  set('Redis command', 'redis.command.bytes.max'),
  set('Commands per Redis transaction', 'redis.transaction.commands.max'),
  set('Total size of a Redis transaction', 'redis.transaction.bytes.max'),
  set('Elements per Redis reply', 'redis.reply.elements.max'),
  set('WebSocket message from a client', 'websocket.message.bytes.max'),
  set('MQTT topic, in bytes', 'mqtt.topic.bytes.max'),
  set('Retained messages per virtual host', 'retained.messages.max'),
  set("AMQP frame, which must fit all of a message's properties and headers", 'amqp.frame.bytes.max'),
  fixed('Nesting depth of tables and arrays in headers', tableDepthMax),
  fixed('Queue name, exchange name or routing key', `${nameBytesMax} bytes`),
  set('Arguments of a queue, exchange or binding', 'arguments.bytes.max'),
  fixed('Message delay', daysText(delayMillisecondsMax)),
  fixed('Message `expiration`', daysText(expirationMillisecondsMax)),
  fixed('Deduplication ids that a queue remembers', repeatsMax),
  fixed('Messages per HTTP receive request', receivedMax),
  fixed('HTTP lease or SQS visibility timeout', `${leaseMillisecondsMax / hourMilliseconds} hours`),
];

const ofClients = [
  set('AMQP connections per node', 'amqp.connections.max'),
  set('Channels per connection', 'amqp.channels.max'),
  set('Consumers per channel', 'amqp.consumers.max'),
  set('Kafka connections per node', 'kafka.connections.max'),
  set('MQTT connections per node', 'mqtt.connections.max'),
  set('Subscriptions per MQTT session', 'mqtt.subscriptions.max'),
  set('Links per AMQP 1.0 connection', 'amqp.links.max'),
  set('Selector size', 'selector.bytes.max'),
  set('Selector size for an AMQP 1.0 consumer of a queue', 'selector.queue.bytes.max'),
  set('Total size of the subscription selectors in a virtual host', 'selector.total.bytes.max'),
  set('Total size of the consumer selectors per virtual host and shard', 'selector.shard.bytes.max'),
  set('Consumers with a selector per queue', 'selector.consumers.max'),
  set('STOMP connections per node', 'stomp.connections.max'),
  set('Subscriptions per STOMP connection', 'stomp.subscriptions.max'),
  set('Redis connections per node', 'redis.connections.max'),
  set('Blocked Redis clients per process', 'redis.waiting.max'),
  set('Redis subscriptions per process and virtual host', 'redis.subscriptions.max'),
  set(
    'Redis pattern subscriptions per process and virtual host; a pattern with `[` or several `*` counts as more than one',
    'redis.patterns.max',
  ),
  set('Messages buffered for one Redis subscriber', 'redis.subscriber.bytes.max'),
  set('Redis consumer groups per stream', 'redis.groups.max'),
  set('Consumers per Redis consumer group', 'redis.consumers.max'),
  set('Pending entries per Redis consumer group', 'redis.pending.max'),
  set('Pending entries per Redis reply', 'redis.pending.reply.max'),
  set('Redis locks per virtual host', 'redis.locks.max'),
  set('Keys per pop command or XREAD, and watched keys per Redis connection', 'redis.keys.max'),
  set('HTTP connections per listening address', 'http.connections.max'),
  set('OAuth 2 token', 'oauth.token.bytes.max'),
];

const ofStreams = [
  fixed('Topics per cluster, not counting plain streams without topic settings', topicBounds.topics),
  fixed('Partitions that a topic can be created with or increased to', topicBounds.partitions),
  fixed("Total size of a topic's setting names and values", sizeText(topicBounds.settingsBytes)),
  fixed('Named readers per stream, including pushes and shovels', streamBounds.placesMax),
  fixed('Idempotent producers per partition', streamBounds.producersMax),
  fixed('Additional idempotent producers, shared by all partitions in a shard', streamBounds.borrowedProducersMax),
  fixed('Consumer groups per shard', groupsMax),
  set('Members per consumer group', 'kafka.group.members.max'),
  set('Partitions per consumer group with `group.protocol=consumer`', 'kafka.group.partitions.max'),
  fixed('Committed offsets per consumer group', offsetsMax),
  set('Kafka transaction timeout, in milliseconds', 'kafka.transaction.milliseconds.max'),
  set('Partitions per Kafka transaction', 'kafka.transaction.partitions.max'),
  set('Transactional ids per virtual host', 'kafka.transaction.ids.max'),
  set('Transactional id, in bytes', 'kafka.transaction.id.bytes.max'),
  set('Entries for open and aborted Kafka transactions per shard', 'kafka.transaction.rows.max'),
];

const ofPushes = [
  set(
    '[Pushes](../guides/pushes.md), shovels and federation upstreams per cluster, in total; each also counts as a parameter of its virtual host',
    'bridges.max',
  ),
  fixed('Push name, in bytes', pushBounds.nameBytes),
  fixed('Target URL', sizeText(pushBounds.urlBytes)),
  fixed('Total size of the headers, as JSON', sizeText(pushBounds.headersBytes)),
  fixed('Concurrent requests per push', pushBounds.concurrency),
  set('Concurrent requests of all pushes in a process', 'bridges.requests.max'),
  fixed('Messages per request', pushBounds.batch),
  fixed('Response timeout, in seconds', pushBounds.timeoutSeconds),
  set('Response body', 'bridges.answer.bytes.max'),
  fixed('Delay between retries, in seconds', pushBounds.retrySeconds),
];

const ofCluster = [
  fixed('Nodes per cluster; each extra process of a node counts as a node', metadataVersions.at(-1)!.membersMax!),
  fixed('Virtual hosts', tenantLimits.vhosts),
  fixed('Users', tenantLimits.users),
  fixed('Access keys per user', tenantLimits.accessKeys),
  fixed('Policies per virtual host; operator policies have a separate limit of the same size', tenantLimits.policies),
  fixed(
    'Parameters per virtual host; global parameters have a separate limit of the same size',
    tenantLimits.parameters,
  ),
  fixed('Topic permissions per user and virtual host', tenantLimits.topicPermissions),
];
