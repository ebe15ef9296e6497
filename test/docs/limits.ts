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
  const table = (rows: readonly Row[]) => tableOf(['what', 'limit', 'setting'], rows);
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
  set('maximum message size: the body by AMQP 0-9-1, all sections by AMQP 1.0', 'amqp.message.bytes.max'),
  set('a request by HTTP', 'http.body.bytes.max'),
  set('a request of a Kafka client', 'kafka.request.bytes.max'),
  set('a packet of an MQTT client', 'mqtt.packet.bytes.max'),
  set('a message of AMQP 1.0 without its body', 'amqp.sections.bytes.max'),
  set('the keys and values in these sections', 'amqp.values.max'),
  set('the same for the open transactions of a connection', 'amqp.transaction.values.max'),
  set('the body of a STOMP frame', 'stomp.body.bytes.max'),
  set('the headers of a STOMP frame', 'stomp.headers.bytes.max'),
  set('the number of headers of a STOMP frame', 'stomp.headers.max'),
  set('a Redis command', 'redis.command.bytes.max'),
  set('commands of a Redis transaction', 'redis.transaction.commands.max'),
  set('their size together', 'redis.transaction.bytes.max'),
  set('elements of a Redis reply', 'redis.reply.elements.max'),
  set('a WebSocket message from a client', 'websocket.message.bytes.max'),
  set('bytes of an MQTT topic', 'mqtt.topic.bytes.max'),
  set('retained messages of a virtual host', 'retained.messages.max'),
  set('an AMQP frame, which must hold all properties and headers of a message', 'amqp.frame.bytes.max'),
  fixed('levels of tables and arrays in headers', tableDepthMax),
  fixed('a name of a queue or exchange, or a routing key', `${nameBytesMax} bytes`),
  set('the arguments of a queue, exchange or binding', 'arguments.bytes.max'),
  fixed('the delay of a message', daysText(delayMillisecondsMax)),
  fixed('the `expiration` of a message', daysText(expirationMillisecondsMax)),
  fixed('deduplication ids that a queue remembers at a time', repeatsMax),
  fixed('messages in one receive by HTTP', receivedMax),
  fixed('a lease by HTTP, or a visibility timeout of SQS', `${leaseMillisecondsMax / hourMilliseconds} hours`),
];

const ofClients = [
  set('AMQP connections to a node', 'amqp.connections.max'),
  set('channels on a connection', 'amqp.channels.max'),
  set('consumers on a channel', 'amqp.consumers.max'),
  set("connections of Kafka's clients to a node", 'kafka.connections.max'),
  set('MQTT connections to a node', 'mqtt.connections.max'),
  set('subscriptions of an MQTT session', 'mqtt.subscriptions.max'),
  set('links of a connection of AMQP 1.0', 'amqp.links.max'),
  set('a selector', 'selector.bytes.max'),
  set("the selector of a queue's consumer by AMQP 1.0", 'selector.queue.bytes.max'),
  set('the selectors of all subscriptions of a virtual host', 'selector.total.bytes.max'),
  set("the selectors of a virtual host's consumers in one shard", 'selector.shard.bytes.max'),
  set('consumers with a selector on one queue', 'selector.consumers.max'),
  set('STOMP connections to a node', 'stomp.connections.max'),
  set('subscriptions of a STOMP connection', 'stomp.subscriptions.max'),
  set('Redis connections to a node', 'redis.connections.max'),
  set('Redis clients that wait for an element, in a process', 'redis.waiting.max'),
  set('subscriptions of Redis in a process and virtual host', 'redis.subscriptions.max'),
  set('their patterns; those with `[` or several `*` count more', 'redis.patterns.max'),
  set('messages that wait for a subscriber of Redis', 'redis.subscriber.bytes.max'),
  set('consumer groups of Redis in a stream', 'redis.groups.max'),
  set('consumers of such a group', 'redis.consumers.max'),
  set('pending entries of such a group', 'redis.pending.max'),
  set('pending entries in one reply', 'redis.pending.reply.max'),
  set('locks of Redis in a virtual host', 'redis.locks.max'),
  set('keys of a pop or XREAD, and keys that a Redis connection watches', 'redis.keys.max'),
  set('HTTP connections to each address of a node', 'http.connections.max'),
  set('a token of OAuth 2', 'oauth.token.bytes.max'),
];

const ofStreams = [
  fixed('the body of a record; a larger one gets a nack', sizeText(streamBounds.bodyBytesMax)),
  fixed('topics in a cluster, without plain ones that have no settings', topicBounds.topics),
  fixed('partitions that a topic is made with, or grows to', topicBounds.partitions),
  fixed("names and values of a topic's settings", sizeText(topicBounds.settingsBytes)),
  fixed('named readers of a stream, including its pushes and shovels', streamBounds.placesMax),
  fixed('idempotent producers of a partition', streamBounds.producersMax),
  fixed('further ones, for all partitions of a Raft group', streamBounds.borrowedProducersMax),
  fixed('consumer groups that one Raft group stores', groupsMax),
  set('members of a consumer group', 'kafka.group.members.max'),
  set('partitions of a group with `group.protocol=consumer`', 'kafka.group.partitions.max'),
  fixed('committed offsets of a consumer group', offsetsMax),
  set("milliseconds of one of Kafka's transactions", 'kafka.transaction.milliseconds.max'),
  set('partitions of a transaction', 'kafka.transaction.partitions.max'),
  set('transactional ids of a virtual host', 'kafka.transaction.ids.max'),
  set('bytes of a transactional id', 'kafka.transaction.id.bytes.max'),
  set('rows of open and aborted transactions in a Raft group', 'kafka.transaction.rows.max'),
];

const ofPushes = [
  set('[pushes](../guides/pushes.md) in a cluster; each is also a parameter of its virtual host', 'bridges.max'),
  fixed('bytes of the name of a push', pushBounds.nameBytes),
  fixed('its address', sizeText(pushBounds.urlBytes)),
  fixed('its headers, as JSON', sizeText(pushBounds.headersBytes)),
  fixed('its requests in flight', pushBounds.concurrency),
  set('requests in flight of all pushes of a process', 'bridges.requests.max'),
  fixed('messages in a request', pushBounds.batch),
  fixed('seconds for an answer', pushBounds.timeoutSeconds),
  set('the body of an answer', 'bridges.answer.bytes.max'),
  fixed('seconds between two tries of a message', pushBounds.retrySeconds),
];

const ofCluster = [
  fixed('nodes; each further process of a node counts as one', metadataVersions.at(-1)!.membersMax!),
  fixed('virtual hosts', tenantLimits.vhosts),
  fixed('users', tenantLimits.users),
  fixed('access keys of a user', tenantLimits.accessKeys),
  fixed('policies in a virtual host, and as many operator policies', tenantLimits.policies),
  fixed('parameters in a virtual host, and as many global ones', tenantLimits.parameters),
  fixed('topic permissions of a user in a virtual host', tenantLimits.topicPermissions),
];
