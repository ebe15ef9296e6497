// GET /metrics: what is measured of a node, in the text format of Prometheus, version 0.0.4.
//
// Keeps nothing. Invariants: base units (seconds, bytes); sums end in _total and never go down while the process lives; there are as many series
// as groups, nodes and fixed words together, whatever clients do: never one per queue, connection or user. Only the lag of consumer groups has a
// series for each partition, and each push has some, which begin anew when it comes to this process. Settings bound their number.

import { nodeOfProcess, removalReasons } from '../../../cluster/index.ts';
import { pushComponent, shovelComponent } from '../../base/bridge-components.ts';
import { linkComponent } from '../../bridges/federation/definition.ts';
import type { BridgeStatus } from '../../bridges/status.ts';
import type { ChannelSums } from '../statistics/counts.ts';
import type { Measures, ProcessMeasures } from '../statistics/measures.ts';
import type { NodeStatistics } from '../statistics/node-statistics.ts';
import { Exposition, type Sample } from './exposition.ts';
import { writeRabbitmq } from './rabbitmq-metrics.ts';

export const metricsType = 'text/plain; version=0.0.4; charset=utf-8';

/** `isReady`, `isHealthy`: what GET /health would say. */
export function renderMetrics(
  measures: Measures,
  isHealthy: boolean,
  endpoint: 'aggregated' | 'per-object' = 'aggregated',
  channels: ChannelSums | null = null,
): string {
  const out = new Exposition();
  writeProcess(out, measures.process);
  out.gauge('warren_healthy', '1 if GET /health reports this node as healthy.', [[{}, flag(isHealthy)]]);
  const { cluster, clients } = measures;
  if (cluster !== null) {
    writeNode(out, cluster);
    writeLog(out, cluster);
    writeGroups(out, cluster);
    writeQueues(out, cluster);
    writeStreams(out, cluster);
    writeBalances(out, cluster);
  }
  out.counter(
    'warren_internal_errors_total',
    'Unexpected errors that aborted a request, closed a connection or paused background work. Each error is logged.',
    [[{}, measures.internalErrors]],
  );
  if (clients !== null) writeClients(out, clients);
  if (clients !== null)
    out.counter(
      'warren_broadcasts_dropped_total',
      'Messages dropped because a subscriber read too slowly. Covers only subscribers that have no queue to buffer their messages, such as MQTT clients with a clean session. Warren also disconnects the subscriber, unless the dropped message was transient (QoS 0).',
      [[{}, clients.tallies.broadcastsDropped]],
    );
  if (measures.statistics) {
    writeFindings(out, measures.statistics);
    writeLags(out, measures.statistics);
    writeTransactions(out, measures.statistics);
    const bridges = measures.statistics.bridges();
    writePushes(out, bridges);
    writeShovels(out, bridges);
    writeLinks(out, bridges);
    writeRabbitmq(out, measures, measures.statistics, endpoint, channels);
  }
  return out.text();
}

function writeFindings(out: Exposition, statistics: NodeStatistics): void {
  const kinds = new Map<string, Sample>();
  for (const { kind, severity } of statistics.findings())
    kinds.set(`${kind} ${severity}`, [{ kind, severity }, (kinds.get(`${kind} ${severity}`)?.[1] ?? 0) + 1]);
  out.gauge(
    'warren_findings',
    'Problems that this node has detected, by kind and severity. GET /api/findings returns the details.',
    [...kinds.values()],
  );
}

function writeLags(out: Exposition, { groups }: NodeStatistics): void {
  out.gauge(
    'warren_consumer_group_lag',
    'Lag: the records in a partition that a consumer group or a named stream consumer has not read yet. Reported by the node that coordinates the group.',
    groups.series().map(({ lag, ...labels }): Sample => [labels, lag]),
  );
}

function writeTransactions(out: Exposition, statistics: NodeStatistics): void {
  const { open, ending, oldestSeconds } = statistics.transactions();
  out.gauge(
    'warren_kafka_transactions',
    'Kafka transactions that this node coordinates, by state: open, or ending (being committed or aborted).',
    [
      [{ state: 'open' }, open],
      [{ state: 'ending' }, ending],
    ],
  );
  out.gauge(
    'warren_kafka_transaction_oldest_seconds',
    'Age of the oldest unfinished Kafka transaction that this node coordinates; 0 if there is none.',
    [[{}, oldestSeconds]],
  );
}

function samplesOf(bridges: readonly BridgeStatus[], component: string, label = component) {
  const own = bridges.filter((one) => one.component === component);
  return {
    states: own.map(({ vhost, name, state }): Sample => [{ vhost, [label]: name, state }, 1]),
    each: (count: 'delivered' | 'failed' | 'skipped' | 'dropped') =>
      own.map((one): Sample => [{ vhost: one.vhost, [label]: one.name }, one[count]]),
  };
}

function writeShovels(out: Exposition, bridges: readonly BridgeStatus[]): void {
  const { states, each } = samplesOf(bridges, shovelComponent);
  out.gauge(
    'warren_shovel_state',
    'Always 1, for each shovel that this node runs. The state label is starting, running, paused, down or blocked.',
    states,
  );
  out.counter('warren_shovel_forwarded_total', 'Messages that a shovel has forwarded.', each('delivered'));
  out.counter('warren_shovel_dropped_total', 'Unroutable messages that a shovel has dropped.', each('dropped'));
  out.counter(
    'warren_shovel_skipped_total',
    'Records that retention removed before a shovel read them.',
    each('skipped'),
  );
}

function writeLinks(out: Exposition, bridges: readonly BridgeStatus[]): void {
  const { states, each } = samplesOf(bridges, linkComponent, 'link');
  out.gauge(
    'warren_federation_link_state',
    'Always 1, for each federation link that this node runs. The state label is starting, running, paused, down or blocked.',
    states,
  );
  out.counter(
    'warren_federation_link_forwarded_total',
    'Messages that a federation link has forwarded.',
    each('delivered'),
  );
  out.counter(
    'warren_federation_link_dropped_total',
    'Unroutable messages that a federation link has dropped.',
    each('dropped'),
  );
}

function writePushes(out: Exposition, bridges: readonly BridgeStatus[]): void {
  const { states, each } = samplesOf(bridges, pushComponent);
  out.gauge(
    'warren_push_state',
    'Always 1, for each push (delivery to an HTTP endpoint) that this node runs. The state label is starting, running, paused, down or blocked.',
    states,
  );
  out.counter(
    'warren_push_delivered_total',
    'Messages that a push has delivered successfully to its HTTP endpoint.',
    each('delivered'),
  );
  out.counter(
    'warren_push_failed_total',
    'Failed attempts of a push to deliver messages to its HTTP endpoint. Attempts that fail because the endpoint is unavailable are not counted.',
    each('failed'),
  );
  out.counter(
    'warren_push_skipped_total',
    'Records that retention removed before a push delivered them to its HTTP endpoint.',
    each('skipped'),
  );
}

function writeProcess(out: Exposition, { version, nodeVersion, ...process }: ProcessMeasures): void {
  const { cpu, memory, eventLoop, collections } = process;
  out.gauge('warren_build_info', 'Always 1. The labels contain the versions of Warren and Node.js.', [
    [{ version, node_version: nodeVersion }, 1],
  ]);
  out.gauge('warren_start_time_seconds', 'Start time of the process, in seconds since 1970.', [
    [{}, process.startedAt],
  ]);
  out.gauge('warren_uptime_seconds', 'Time since the process started.', [[{}, process.uptimeSeconds]]);
  out.counter('warren_cpu_seconds_total', 'CPU time used by the process.', [
    [{ mode: 'user' }, cpu.user / 1e6],
    [{ mode: 'system' }, cpu.system / 1e6],
  ]);
  out.gauge(
    'warren_memory_bytes',
    'Memory used by the process, by kind. The kind "external" covers buffers outside the JavaScript heap.',
    [
      [{ kind: 'resident' }, memory.rss],
      [{ kind: 'heap_used' }, memory.heapUsed],
      [{ kind: 'heap_total' }, memory.heapTotal],
      [{ kind: 'external' }, memory.external],
    ],
  );
  out.counter(
    'warren_event_loop_seconds_total',
    'Time that the event loop spent working (active) or waiting for work (idle).',
    [
      [{ state: 'active' }, eventLoop.active / 1000],
      [{ state: 'idle' }, eventLoop.idle / 1000],
    ],
  );
  out.gauge('warren_event_loop_delay_longest_seconds', 'Longest delay of the event loop in the last ten seconds.', [
    [{}, process.longestDelay.milliseconds / 1000],
  ]);
  const own = process.longestDelay.ownMilliseconds;
  out.gauge(
    'warren_event_loop_delay_longest_own_seconds',
    'Longest delay of the event loop in the last ten seconds, excluding the time that the process spent waiting for a CPU.',
    own === null ? [] : [[{}, own / 1000]],
  );
  const ofKinds = [...collections];
  out.counter(
    'warren_gc_runs_total',
    'Number of garbage collections.',
    ofKinds.map(([kind, { count }]) => [{ kind }, count]),
  );
  out.counter(
    'warren_gc_seconds_total',
    'Time that the process was paused for garbage collection.',
    ofKinds.map(([kind, { milliseconds }]) => [{ kind }, milliseconds / 1000]),
  );
}

type ClusterPart = NonNullable<Measures['cluster']>;

function writeNode(out: Exposition, { status, elections, backedUpAt }: ClusterPart): void {
  const { node, name, clusterName, clusterId, incarnation, nodes, disk } = status;
  out.gauge('warren_node_info', 'Always 1. The labels identify the node and its cluster.', [
    [{ node, name: nodeOfProcess(name), cluster: clusterName, cluster_id: clusterId }, 1],
  ]);
  out.gauge(
    'warren_incarnation',
    'The incarnation number of this node. It increases each time the node starts, and each time the cluster declares the node dead.',
    [[{}, incarnation]],
  );
  out.gauge('warren_ready', '1 if this node is ready to serve clients.', [[{}, flag(status.ready)]]);
  if (backedUpAt !== undefined)
    out.gauge(
      'warren_backup_last_timestamp_seconds',
      'Start time of the last complete backup of the cluster, in seconds since 1970. Absent until the first backup.',
      [[{}, backedUpAt / 1000]],
    );
  const peers = nodes.filter((other) => other.node !== node);
  out.gauge(
    'warren_peer_up',
    '1 if this node is connected to the peer.',
    peers.map((peer) => [{ peer: peer.node, name: peer.name }, flag(peer.up)]),
  );
  out.gauge('warren_members', 'Nodes in the cluster, by state: joining, member or leaving.', [
    ...['joining', 'member', 'leaving'].map(
      (state): Sample => [{ state }, nodes.filter((member) => member.state === state).length],
    ),
  ]);
  out.gauge('warren_shards_moving', 'Shards (Raft groups) whose replicas are being moved to other nodes.', [
    [{}, status.placements.filter(({ target }) => target !== null).length],
  ]);
  out.counter('warren_elections_begun_total', 'Raft elections that this node started.', [[{}, elections.begun]]);
  out.counter('warren_elections_won_total', 'Raft elections that this node won.', [[{}, elections.won]]);
  out.gauge(
    'warren_publishers_alarm',
    '1 if publishers are blocked because a node in the cluster is low on disk space.',
    [[{}, flag(status.alarm !== null)]],
  );
  out.gauge(
    'warren_disk_room',
    'State of the data disk. The series for the current state has the value 1. The states are ok, low (publishers are blocked) or full (no messages can be stored).',
    ['ok', 'low', 'full'].map((state) => [{ state }, flag(disk.room === state)]),
  );
  if (disk.free !== null)
    out.gauge('warren_disk_free_bytes', 'Free space on the disk that contains the data directory.', [[{}, disk.free]]);
  if (disk.total !== null)
    out.gauge('warren_disk_total_bytes', 'Size of the disk that contains the data directory.', [[{}, disk.total]]);
}

function writeLog(out: Exposition, { status: { log }, writeTimes, confirmTimes, unapplied }: ClusterPart): void {
  out.gauge('warren_log_files', 'Number of files in the Raft log of this node.', [[{}, log.files]]);
  out.gauge('warren_log_bytes', 'Size of the Raft log on disk.', [[{}, log.bytes]]);
  out.gauge(
    'warren_log_bound_bytes',
    'Size that compaction aims to keep the Raft log below. It grows with the amount of data that is still needed.',
    [[{}, log.boundBytes]],
  );
  out.gauge(
    'warren_log_live_bytes',
    'Size of the data that compaction must keep in old Raft log files, such as messages that are still in queues.',
    [[{}, log.liveBytes]],
  );
  out.gauge('warren_log_cached_bytes', 'Size of the Raft log entries cached in memory.', [[{}, log.cachedBytes]]);
  out.gauge(
    'warren_log_set_aside_files',
    'Damaged Raft log files that the node no longer uses but has kept on disk. You can inspect and delete these files.',
    [[{}, log.setAside.length]],
  );
  out.counter('warren_log_appended_bytes_total', 'Bytes appended to the Raft log.', [[{}, log.appendedBytes]]);
  out.counter('warren_log_rewritten_bytes_total', 'Bytes rewritten by compaction of the Raft log.', [
    [{}, log.rewrittenBytes],
  ]);
  out.counter('warren_log_scrubbed_bytes_total', 'Bytes of the Raft log that were reread to check for corruption.', [
    [{}, log.scrubbedBytes],
  ]);
  out.counter('warren_log_syncs_total', 'Number of times that the Raft log was synced to disk.', [[{}, log.syncs]]);
  out.durations(
    'warren_log_write_seconds',
    'Duration of a write to the Raft log, including the sync to disk.',
    writeTimes,
  );
  out.durations(
    'warren_confirm_seconds',
    'Time from a publish to its confirm, measured for the first publish of each batch.',
    confirmTimes,
  );
  out.gauge(
    'warren_unapplied_bytes',
    'Total size of the client requests received by this node that are still waiting to be replicated and applied.',
    [[{}, unapplied.bytes]],
  );
  out.gauge(
    'warren_unapplied_oldest_seconds',
    'Age of the oldest client request received by this node that is still waiting to be replicated and applied.',
    [[{}, unapplied.milliseconds / 1000]],
  );
}

function writeGroups(out: Exposition, { status: { node, groups } }: ClusterPart): void {
  type Group = (typeof groups)[number];
  const each = (name: string, help: string, value: (group: Group) => number) =>
    out.gauge(
      name,
      help,
      groups.map((group) => [{ group: group.name }, value(group)]),
    );
  each('warren_group_leader', '1 if this node leads the Raft group.', (group) =>
    flag(group.halted === null && group.leader === node && group.role === 'leader'),
  );
  each(
    'warren_group_leader_node',
    'Node number of the leader of the Raft group. 0 means that the leader is unknown.',
    ({ leader }) => leader,
  );
  each('warren_group_term', 'Raft term of the replica on this node.', ({ term }) => term);
  each(
    'warren_group_commit_index',
    'Index of the last log entry that this replica knows to be committed.',
    ({ commit }) => commit,
  );
  each(
    'warren_group_applied_index',
    'Index of the last log entry that this replica has applied.',
    ({ applied }) => applied,
  );
  each('warren_group_last_index', 'Index of the last log entry of this replica.', ({ lastIndex }) => lastIndex);
  each(
    'warren_group_snapshot_index',
    'Index of the last log entry in the snapshot of this replica.',
    ({ snapshotIndex }) => snapshotIndex,
  );
  each(
    'warren_group_halted',
    '1 if the replica on this node has stopped because of a bug or damaged data.',
    ({ halted }) => flag(halted !== null),
  );
  each('warren_group_damaged', '1 if the replica on this node is damaged and not yet rebuilt.', ({ damaged }) =>
    flag(damaged),
  );
  out.gauge(
    'warren_group_lag_entries',
    'Replication lag of the follower on the peer node, in Raft log entries. Reported only by the leader of the Raft group.',
    groups.flatMap((group) =>
      group.lag
        .filter((replica) => replica.node !== node)
        .map((replica): Sample => [{ group: group.name, peer: replica.node }, Math.max(0, replica.behind)]),
    ),
  );
}

function writeQueues(out: Exposition, { queues }: ClusterPart): void {
  type Row = (typeof queues)[number];
  const each = (name: string, help: string, value: (row: Row) => number) =>
    out.gauge(
      name,
      help,
      queues.map((row) => [{ group: row.group }, value(row)]),
    );
  each(
    'warren_queues',
    'Queues in the Raft group. The group named "volatile" contains the exclusive and non-durable queues of this node.',
    (row) => row.queues,
  );
  each('warren_messages_ready', 'Messages ready for delivery in the queues of the Raft group.', ({ ready }) => ready);
  each(
    'warren_messages_unacknowledged',
    'Messages delivered to consumers and not yet acknowledged.',
    ({ unsettled }) => unsettled,
  );
  each('warren_messages_delayed', 'Delayed messages that are not yet due.', ({ delayed }) => delayed);
  each(
    'warren_messages_departing',
    'Messages in transit to another queue because they were dead-lettered or because a user or client moved them.',
    ({ departing }) => departing,
  );
  each('warren_messages_retained', 'Retained messages stored in the Raft group.', ({ lastValues }) => lastValues);
  each('warren_messages_bytes', 'Size of the messages in the queues of the Raft group.', ({ bytes }) => bytes);
  each(
    'warren_queue_consumers',
    'Consumers of the queues in the Raft group, on all nodes.',
    ({ consumers }) => consumers,
  );
}

function writeStreams(out: Exposition, { streams }: ClusterPart): void {
  const each = (name: string, help: string, value: (row: (typeof streams)[number]) => number) =>
    out.gauge(
      name,
      help,
      streams.map((row) => [{ group: row.group }, value(row)]),
    );
  each('warren_streams', 'Streams in the Raft group.', (row) => row.streams);
  each('warren_stream_records', 'Records stored in the streams of the Raft group.', ({ records }) => records);
  each('warren_stream_bytes', 'Size of the records stored in the streams of the Raft group.', ({ bytes }) => bytes);
}

function writeBalances(out: Exposition, { balances }: ClusterPart): void {
  out.counter(
    'warren_messages_received_total',
    'Messages that entered the queues or streams of the Raft group. A message that is routed to three queues counts three times.',
    balances.map(({ group, received }) => [{ group }, received]),
  );
  out.gauge(
    'warren_messages_present',
    'Messages currently in the queues or streams of the Raft group.',
    balances.map(({ group, present }) => [{ group }, present]),
  );
  out.counter(
    'warren_messages_removed_total',
    'Messages that left the queues or streams of the Raft group, by reason.',
    balances.flatMap(({ group, removed }) =>
      removalReasons.map((reason): Sample => [{ group, reason }, removed[reason]]),
    ),
  );
}

function writeClients(out: Exposition, clients: NonNullable<Measures['clients']>): void {
  const { counters } = clients;
  const gauge = (name: string, help: string, value: number) => out.gauge(name, help, [[{}, value]]);
  const counter = (name: string, help: string, value: number) => out.counter(name, help, [[{}, value]]);
  gauge('warren_connections', 'Client connections to this node.', clients.connections);
  gauge('warren_connections_held', 'Client connections to this node that are blocked from publishing.', clients.held);
  gauge('warren_channels', 'Channels open on this node.', clients.channels);
  gauge('warren_consumers', 'Consumers connected to this node.', clients.consumers);
  counter('warren_connections_opened_total', 'Client connections that logged in.', counters.connectionsOpened);
  counter(
    'warren_connections_refused_total',
    'Client connections rejected because the node had reached its connection limit or was stopping.',
    counters.connectionsRefused,
  );
  counter(
    'warren_logins_refused_total',
    'Logins rejected, for example because of a wrong password.',
    counters.loginsRefused,
  );
  counter('warren_received_bytes_total', 'Bytes received from clients.', counters.receivedBytes);
  counter('warren_sent_bytes_total', 'Bytes sent to clients.', counters.sentBytes);
  const { tallies } = clients;
  const total = tallies.total();
  const publishes = total.sizes.reduce((sum, count) => sum + count, 0);
  counter('warren_publishes_total', 'Messages published by clients.', publishes);
  counter('warren_published_bytes_total', 'Size of the bodies of published messages.', total.publishedBytes);
  counter('warren_publishes_confirmed_total', 'Publishes confirmed to their publishers.', total.confirmed);
  counter('warren_publishes_refused_total', 'Publishes rejected with a nack.', total.refused);
  counter(
    'warren_publishes_returned_total',
    'Mandatory messages returned to their publishers because no queue matched.',
    total.returned,
  );
  counter(
    'warren_publishes_unroutable_total',
    'Published messages that matched no queue and were returned or dropped.',
    total.unroutable,
  );
  const deliveries = tallies.deliveries();
  counter('warren_deliveries_total', 'Messages delivered to consumers.', deliveries.all);
  counter('warren_redeliveries_total', 'Messages delivered again after an earlier delivery.', deliveries.again);
  const { accept, requeue, reject, discard, release } = tallies.settled;
  out.counter('warren_settlements_total', 'Deliveries settled by clients: acknowledged, requeued or discarded.', [
    [{ kind: 'ack' }, accept],
    [{ kind: 'requeue' }, requeue + reject + release],
    [{ kind: 'discard' }, discard],
  ]);
}

const flag = (value: boolean): number => (value ? 1 : 0);
