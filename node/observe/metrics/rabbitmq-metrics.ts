// The series of RabbitMQ's own /metrics, so that its dashboards and alerts work here: names, labels and bucket strings are the same. Pure.
//
// Only the node that leads a queue's shard reports it, so that sums over nodes are right. All queues are replicated like quorum queues, and count as
// such.

import { nodeOfProcess } from '../../../cluster/index.ts';
import { queueCounts, Traffic } from '../../broker/traffic.ts';
import { sizeBounds } from '../../message/sizes.ts';
import { shownClusterName } from '../cluster-name.ts';
import {
  type ChannelSums,
  deliveryNames,
  type LoginCounts,
  messagesIn,
  type SumName,
  sumNames,
} from '../statistics/counts.ts';
import type { Measures } from '../statistics/measures.ts';
import type { NodeStatistics } from '../statistics/node-statistics.ts';
import type { Exposition, Labels, Sample } from './exposition.ts';

/** Turns `SessionInfo.protocol` into RabbitMQ's label: `AMQP 0-9-1` is `amqp091`. Protocols that RabbitMQ lacks get theirs by the same rule. */
const labelOf = (protocol: string): string =>
  protocol === 'MQTT 3.1' ? 'mqtt310' : protocol.toLowerCase().replace(/[^a-z0-9]/g, '');

/** Formats numbers like Erlang, because dashboards compare the texts. */
const sizeLabels = sizeBounds.map((bound) => {
  if (bound < 1_000_000) return `${bound}.0`;
  const exponent = Math.floor(Math.log10(bound));
  return `${bound / 10 ** exponent}e+${`${exponent}`.padStart(2, '0')}`;
});

type ClusterPart = NonNullable<Measures['cluster']>;
type ClientPart = NonNullable<Measures['clients']>;

/** `endpoint` aggregated: includes the sums of all queues; per-object: `object-metrics.ts` writes a series for each queue. */
export function writeRabbitmq(
  out: Exposition,
  { cluster, clients, process }: Measures,
  statistics: NodeStatistics,
  endpoint: 'aggregated' | 'per-object',
  channels: ChannelSums | null,
): void {
  if (cluster === null || clients === null) return;
  writeIdentity(out, cluster, endpoint, statistics);
  writeNode(out, process.uptimeSeconds, statistics);
  writeObjects(out, clients, statistics);
  if (endpoint === 'aggregated') writeQueues(out, statistics);
  writeChurn(out, statistics);
  writeProtocols(out, statistics);
  writeDeadLetters(out, cluster);
  writeChannels(out, clients, statistics, channels);
  writeLogins(out, statistics);
  writeRaft(out, cluster, statistics);
}

/** Labels that queries use to join other series, on `instance` and `job`. */
export function writeIdentity(
  out: Exposition,
  { status }: Pick<ClusterPart, 'status'>,
  endpoint: string,
  { metadata, rabbitmqVersion: version }: NodeStatistics,
): void {
  const { name, clusterId } = status;
  const identity = {
    rabbitmq_node: nodeOfProcess(name),
    rabbitmq_cluster: shownClusterName(metadata, status),
    rabbitmq_cluster_permanent_id: clusterId,
    rabbitmq_endpoint: endpoint,
  };
  out.gauge('rabbitmq_identity_info', 'Always 1. The labels identify the node and its cluster.', [[identity, 1]]);
  const versions = { rabbitmq_version: version, prometheus_plugin_version: version, erlang_version: 'none' };
  out.gauge(
    'rabbitmq_build_info',
    'Always 1. The labels contain the RabbitMQ version that this node is compatible with.',
    [[versions, 1]],
  );
}

function writeNode(out: Exposition, uptimeSeconds: number, { resources }: NodeStatistics): void {
  const gauge = (name: string, help: string, value: number | undefined) =>
    out.gauge(`rabbitmq_${name}`, help, value === undefined ? [] : [[{}, value]]);
  gauge('erlang_uptime_seconds', 'Time since the process started.', uptimeSeconds);
  gauge('process_resident_memory_bytes', 'Memory used by the process.', resources.mem_used);
  gauge('resident_memory_limit_bytes', 'Maximum memory available to the process.', resources.mem_limit);
  gauge('process_open_fds', 'Files and sockets that the process has open.', resources.fd_used);
  gauge('process_max_fds', 'Maximum number of files and sockets that the process can open.', resources.fd_total);
  gauge('process_open_tcp_sockets', 'Client connections and listening sockets of this node.', resources.sockets_used);
  gauge(
    'process_max_tcp_sockets',
    'Maximum number of client connections that this node accepts.',
    resources.sockets_total,
  );
  gauge('disk_space_available_bytes', 'Free space on the disk that contains the data directory.', resources.disk_free);
  gauge(
    'disk_space_available_limit_bytes',
    'Free disk space below which publishers are blocked.',
    resources.disk_free_limit,
  );
  gauge(
    'alarms_free_disk_space_watermark',
    '1 if free disk space is below the limit, so publishers are blocked.',
    resources.disk_free_alarm ? 1 : 0,
  );
  gauge('alarms_memory_used_watermark', 'Always 0, because Warren has no memory alarm.', 0);
  gauge(
    'alarms_file_descriptor_limit',
    'Always 0, because Warren has no file descriptor alarm. The node limits connections before file descriptors run out.',
    0,
  );
}

function writeObjects(out: Exposition, clients: ClientPart, { depths }: NodeStatistics): void {
  const gauge = (name: string, help: string, value: number) => out.gauge(`rabbitmq_${name}`, help, [[{}, value]]);
  gauge('connections', 'Client connections to this node.', clients.connections);
  gauge('channels', 'Channels open on this node.', clients.channels);
  gauge('consumers', 'Consumers connected to this node.', clients.consumers);
  const queues = depths.groups.reduce((sum, group) => sum + group.queues, 0);
  gauge('queues', 'Queues whose leader is this node.', queues);
}

function writeQueues(out: Exposition, statistics: NodeStatistics): void {
  const { depths } = statistics;
  const gauge = (name: string, help: string, value: number) => out.gauge(`rabbitmq_${name}`, help, [[{}, value]]);
  const total = (count: (group: (typeof depths.groups)[number]) => number) =>
    depths.groups.reduce((sum, group) => sum + count(group), 0);
  gauge(
    'queue_messages_ready',
    'Messages ready for delivery in the queues that this node leads.',
    total(({ ready }) => ready),
  );
  gauge(
    'queue_messages_unacked',
    'Messages delivered to consumers and not yet acknowledged.',
    total(({ unacknowledged }) => unacknowledged),
  );
  gauge(
    'queue_messages_delayed',
    'Delayed messages that are not yet due.',
    total(({ delayed = 0 }) => delayed),
  );
  gauge('queue_messages', 'All messages of the queues that this node leads.', total(messagesIn));
  const published = countOf(statistics.tallies.total(), 'publish');
  out.counter('rabbitmq_queue_messages_published_total', 'Messages published to queues, counted once for each queue.', [
    [{}, published],
  ]);
  gauge(
    'queue_consumers',
    'Consumers of the queues that this node leads.',
    total(({ consumers }) => consumers),
  );
  gauge(
    'queue_messages_bytes',
    'Size of the messages in the queues that this node leads.',
    total(({ bytes }) => bytes),
  );
}

function writeChurn(out: Exposition, statistics: NodeStatistics): void {
  const sums = statistics.sums();
  const sumOf = (name: SumName) => sums[sumNames.indexOf(name)]!;
  const counter = (name: string, help: string, value: number) =>
    out.counter(`rabbitmq_${name}_total`, help, [[{}, value]]);
  counter('connections_opened', 'Client connections that logged in.', sumOf('connection_created'));
  counter('connections_closed', 'Authenticated client connections that have closed.', sumOf('connection_closed'));
  counter('channels_opened', 'Channels that were opened.', sumOf('channel_created'));
  counter('channels_closed', 'Channels that were closed.', sumOf('channel_closed'));
  counter('queues_declared', 'Queue declarations, including declarations of existing queues.', sumOf('queue_declared'));
  counter('queues_created', 'Queues that were created.', sumOf('queue_created'));
  counter('queues_deleted', 'Queues that were deleted.', sumOf('queue_deleted'));
}

/** Writes series for each protocol that has had a client, and always for AMQP, as RabbitMQ does. */
function writeProtocols(out: Exposition, statistics: NodeStatistics): void {
  const { tallies } = statistics;
  tallies.collect();
  const all = new Map([['amqp091', new Traffic()]]);
  for (const [protocol, traffic] of tallies.byProtocol) all.set(labelOf(protocol), traffic);
  const each = (value: (traffic: Traffic) => number, labels: Labels = {}) =>
    Array.from(all, ([protocol, traffic]): Sample => [{ protocol, ...labels }, value(traffic)]);
  const counter = (name: string, help: string, samples: readonly Sample[]) =>
    out.counter(`rabbitmq_global_messages_${name}_total`, help, samples);
  const [publishers, consumers] = [each((one) => one.publishers), each((one) => statistics.consumersOf(one))];
  out.gauge('rabbitmq_global_publishers', 'Channels that have published at least one message.', publishers);
  out.gauge('rabbitmq_global_consumers', 'Consumers connected to this node.', consumers);
  for (const [name, help, value] of publishCounters) counter(name, help, each(value));
  for (const [name, help, counts] of deliveryCounters) {
    const value = (traffic: Traffic) => counts.reduce((sum, count) => sum + countOf(traffic, count), 0);
    counter(name, help, each(value, { queue_type: 'rabbit_quorum_queue' }));
  }
  const sizes = Array.from(all, ([protocol, one]) => [{ protocol }, one.sizes, one.publishedBytes] as const);
  out.histogram('rabbitmq_message_size_bytes', 'Body sizes of published messages.', sizeLabels, sizes);
}

type QueueCount = (typeof queueCounts)[number];
const countOf = ({ ofQueues }: Traffic, name: QueueCount): number => ofQueues[queueCounts.indexOf(name)]!;

const publishCounters: readonly (readonly [name: string, help: string, value: (traffic: Traffic) => number])[] = [
  ['received', 'Messages published by clients.', (one) => one.publishes],
  ['received_confirm', 'Messages published on channels with publisher confirms.', (one) => one.toConfirm],
  ['routed', 'Messages routed to queues, counted once for each queue.', (one) => countOf(one, 'publish')],
  ['confirmed', 'Published messages that were confirmed.', (one) => one.confirmed],
  ['unroutable_dropped', 'Messages dropped because no queue matched.', (one) => one.dropped],
  ['unroutable_returned', 'Messages returned to their publishers because no queue matched.', (one) => one.returned],
];

const deliveryCounters: readonly (readonly [name: string, help: string, counts: readonly QueueCount[]])[] = [
  ['delivered', 'Messages delivered to consumers or fetched with basic.get.', deliveryNames],
  ['delivered_consume_manual_ack', 'Messages delivered to consumers in manual acknowledgement mode.', ['deliver']],
  [
    'delivered_consume_auto_ack',
    'Messages delivered to consumers in automatic acknowledgement mode.',
    ['deliver_no_ack'],
  ],
  ['delivered_get_manual_ack', 'Messages fetched with basic.get in manual acknowledgement mode.', ['get']],
  ['delivered_get_auto_ack', 'Messages fetched with basic.get in automatic acknowledgement mode.', ['get_no_ack']],
  ['get_empty', 'Calls to basic.get that found the queue empty.', ['get_empty']],
  ['redelivered', 'Messages delivered again after an earlier delivery.', ['redeliver']],
  ['acknowledged', 'Messages acknowledged by clients.', ['ack']],
];

/** Writes the counts of dead letters. Their strategy is "at least once": each dead letter is kept until its queue has it. */
function writeDeadLetters(out: Exposition, { deadLetters }: ClusterPart): void {
  const labels = { queue_type: 'rabbit_quorum_queue', dead_letter_strategy: 'at_least_once' };
  const helps = {
    rejected: 'Messages dead-lettered because a consumer rejected them.',
    expired: 'Messages dead-lettered because they expired.',
    maxlen: 'Messages dead-lettered because their queue was full.',
    delivery_limit: 'Messages dead-lettered because they reached the delivery limit.',
    confirmed: 'Dead letters that reached their target queue.',
  } as const;
  for (const [name, help] of Object.entries(helps) as [keyof typeof helps, string][])
    out.counter(`rabbitmq_global_messages_dead_lettered_${name}_total`, help, [[labels, deadLetters[name]]]);
}

/** What RabbitMQ counts for each channel and connection, summed over those of this node. Counts include closed channels, so they never go down. */
function writeChannels(
  out: Exposition,
  { counters, channels: open }: ClientPart,
  statistics: NodeStatistics,
  held: ChannelSums | null,
): void {
  const sums = statistics.sums();
  const counter = (name: string, help: string, value: number) =>
    out.counter(`rabbitmq_${name}_total`, help, [[{}, value]]);
  for (const [name, help, sum] of channelCounters) counter(`channel_${name}`, help, sums[sumNames.indexOf(sum)]!);
  counter('connection_incoming_bytes', 'Bytes received from clients.', counters.receivedBytes);
  counter('connection_outgoing_bytes', 'Bytes sent to clients.', counters.sentBytes);
  const gauge = (name: string, help: string, value: number) => out.gauge(`rabbitmq_${name}`, help, [[{}, value]]);
  gauge('connection_channels', 'Channels open on this node.', open);
  gauge('channel_consumers', 'Consumers of all channels on this node.', statistics.consumers);
  if (held === null) return;
  gauge(
    'channel_messages_unacked',
    'Messages delivered to clients of this node and not yet acknowledged.',
    held.unsettled,
  );
  gauge('channel_messages_unconfirmed', 'Published messages that are not yet confirmed.', held.unconfirmed);
  gauge(
    'channel_messages_uncommitted',
    'Messages published in transactions that are not yet committed.',
    held.heldPublishes,
  );
  gauge(
    'channel_acks_uncommitted',
    'Acknowledgements in transactions that are not yet committed.',
    held.heldSettlements,
  );
  gauge('consumer_prefetch', 'Sum of the per-consumer prefetch limits of all channels.', held.prefetch);
  gauge('channel_prefetch', 'Sum of the channel-wide (global) prefetch limits of all channels.', held.channelPrefetch);
}

const channelCounters: readonly (readonly [name: string, help: string, sum: SumName])[] = [
  ['messages_published', 'Messages published by clients.', 'publish'],
  ['messages_confirmed', 'Published messages that were confirmed.', 'confirm'],
  [
    'messages_unroutable_returned',
    'Messages returned to their publishers because no queue matched.',
    'return_unroutable',
  ],
  ['messages_unroutable_dropped', 'Messages dropped because no queue matched.', 'drop_unroutable'],
  ['messages_delivered_ack', 'Messages delivered to consumers in manual acknowledgement mode.', 'deliver'],
  ['messages_delivered', 'Messages delivered to consumers in automatic acknowledgement mode.', 'deliver_no_ack'],
  ['messages_redelivered', 'Messages delivered again after an earlier delivery.', 'redeliver'],
  ['messages_acked', 'Messages acknowledged by clients.', 'ack'],
  ['get_ack', 'Messages fetched with basic.get in manual acknowledgement mode.', 'get'],
  ['get', 'Messages fetched with basic.get in automatic acknowledgement mode.', 'get_no_ack'],
  ['get_empty', 'Calls to basic.get that found the queue empty.', 'get_empty'],
];

function writeLogins(out: Exposition, { logins }: NodeStatistics): void {
  const counter = (name: string, help: string, value: (counts: LoginCounts) => number) =>
    out.counter(
      `rabbitmq_auth_attempts_${name}total`,
      help,
      Object.entries(logins).map(([protocol, counts]) => [{ protocol }, value(counts)]),
    );
  counter('', 'Login attempts, successful or failed.', ({ succeeded, failed }) => succeeded + failed);
  counter('succeeded_', 'Logins that succeeded.', ({ succeeded }) => succeeded);
  counter('failed_', 'Logins that failed.', ({ failed }) => failed);
}

/** One Raft group holds many queues: `queue` names the group. Older dashboards use the names with `log`. */
function writeRaft(out: Exposition, { status, confirmTimes }: ClusterPart, statistics: NodeStatistics): void {
  type Group = (typeof status.groups)[number];
  const each = (names: readonly string[], help: string, value: (group: Group) => number) => {
    for (const name of names)
      out.gauge(
        `rabbitmq_raft_${name}`,
        help,
        status.groups.map((group) => [{ queue: group.name }, value(group)]),
      );
  };
  each(['term', 'term_total'], 'Raft term of the replica on this node.', ({ term }) => term);
  each(
    ['commit_index', 'log_commit_index'],
    'Index of the last log entry known to be committed.',
    ({ commit }) => commit,
  );
  each(['last_applied', 'log_last_applied_index'], 'Index of the last applied log entry.', ({ applied }) => applied);
  each(['last_written_index', 'log_last_written_index'], 'Index of the last log entry.', ({ lastIndex }) => lastIndex);
  each(
    ['snapshot_index', 'log_snapshot_index'],
    'Index of the last log entry in the snapshot.',
    ({ snapshotIndex }) => snapshotIndex,
  );
  const seconds = statistics.confirmSeconds(confirmTimes);
  for (const name of ['commit_latency_seconds', 'entry_commit_latency_seconds'])
    out.gauge(`rabbitmq_raft_${name}`, 'Recent mean time from a publish to its confirm.', [[{}, seconds]]);
}
