// GET /metrics has every series of RabbitMQ's reference, or a reason why not: an alert on a missing series never fires.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ownLags } from '../../../../node/broker/reader-sums.ts';
import { renderMetrics } from '../../../../node/observe/metrics/metrics.ts';
import { ProcessWatch } from '../../../../node/observe/statistics/measures.ts';
import { NodeStatistics } from '../../../../node/observe/statistics/node-statistics.ts';
import { AmqpWorld, declareQueue } from '../../../support/amqp-world.ts';
import { strictBulkhead } from '../../../support/bulkhead.ts';
import { root } from '../../../support/root.ts';

/** Series below `rabbitmq_`, as RabbitMQ 3.10 and its reference for 4 have them on /metrics. */
const reference = {
  identity: ['identity_info', 'build_info'],
  alarms: ['alarms_file_descriptor_limit', 'alarms_free_disk_space_watermark', 'alarms_memory_used_watermark'],
  logins: ['auth_attempts_total', 'auth_attempts_succeeded_total', 'auth_attempts_failed_total'],
  node: [
    ...['process_open_fds', 'process_max_fds', 'process_open_tcp_sockets', 'process_max_tcp_sockets'],
    ...['process_resident_memory_bytes', 'resident_memory_limit_bytes', 'erlang_uptime_seconds'],
    ...['disk_space_available_bytes', 'disk_space_available_limit_bytes'],
  ],
  objects: [
    ...['connections', 'channels', 'consumers', 'queues', 'connections_opened_total', 'connections_closed_total'],
    ...['channels_opened_total', 'channels_closed_total'],
    ...['queues_declared_total', 'queues_created_total', 'queues_deleted_total'],
  ],
  connections: ['connection_incoming_bytes_total', 'connection_outgoing_bytes_total', 'connection_channels'],
  channels: [
    ...[
      'channel_consumers',
      'channel_messages_unacked',
      'channel_messages_unconfirmed',
      'channel_messages_uncommitted',
    ],
    ...['channel_acks_uncommitted', 'consumer_prefetch', 'channel_prefetch', 'channel_messages_published_total'],
    ...['channel_messages_confirmed_total', 'channel_messages_unroutable_returned_total'],
    ...['channel_messages_unroutable_dropped_total', 'channel_get_ack_total', 'channel_get_total'],
    ...['channel_get_empty_total', 'channel_messages_delivered_ack_total', 'channel_messages_delivered_total'],
    ...['channel_messages_redelivered_total', 'channel_messages_acked_total'],
  ],
  queues: [
    ...['queue_messages', 'queue_messages_ready', 'queue_messages_unacked', 'queue_messages_bytes', 'queue_consumers'],
    'queue_messages_published_total',
  ],
  global: [
    ...['global_publishers', 'global_consumers', 'global_messages_acknowledged_total'],
    ...['global_messages_confirmed_total', 'global_messages_delivered_total', 'global_messages_get_empty_total'],
    ...['global_messages_delivered_consume_auto_ack_total', 'global_messages_delivered_consume_manual_ack_total'],
    ...['global_messages_delivered_get_auto_ack_total', 'global_messages_delivered_get_manual_ack_total'],
    ...['global_messages_received_confirm_total', 'global_messages_received_total'],
    ...['global_messages_redelivered_total', 'global_messages_routed_total'],
    ...['global_messages_unroutable_dropped_total', 'global_messages_unroutable_returned_total'],
    ...['global_messages_dead_lettered_confirmed_total', 'global_messages_dead_lettered_delivery_limit_total'],
    ...['global_messages_dead_lettered_expired_total', 'global_messages_dead_lettered_maxlen_total'],
    'global_messages_dead_lettered_rejected_total',
  ],
  raft: [
    ...['raft_term_total', 'raft_log_snapshot_index', 'raft_log_last_applied_index', 'raft_log_commit_index'],
    ...['raft_log_last_written_index', 'raft_entry_commit_latency_seconds'],
  ],
  // Erlang's processes and tables.
  absentRuntime: [
    ...['erlang_gc_reclaimed_bytes_total', 'erlang_gc_runs_total', 'erlang_net_ticktime_seconds'],
    ...['erlang_processes_limit', 'erlang_processes_used', 'erlang_scheduler_context_switches_total'],
    ...['erlang_scheduler_run_queue', 'schema_db_disk_tx_total', 'schema_db_ram_tx_total'],
    ...['channel_process_reductions_total', 'connection_process_reductions_total', 'queue_process_reductions_total'],
    'queue_process_memory_bytes',
  ],
  // RabbitMQ's files: Warren has one log, which `warren_log_…` describes.
  absentStore: [
    ...['io_read_bytes_total', 'io_read_ops_total', 'io_read_time_seconds_total', 'io_reopen_ops_total'],
    ...['io_seek_ops_total', 'io_seek_time_seconds_total', 'io_sync_ops_total', 'io_sync_time_seconds_total'],
    ...['io_write_bytes_total', 'io_write_ops_total', 'io_write_time_seconds_total', 'msg_store_read_total'],
    ...['msg_store_write_total', 'queue_index_read_ops_total', 'queue_index_write_ops_total'],
    ...['queue_disk_reads_total', 'queue_disk_writes_total', 'queue_messages_paged_out'],
    ...['queue_messages_paged_out_bytes', 'queue_messages_persistent', 'queue_messages_ram'],
    ...['queue_messages_ram_bytes', 'queue_messages_ready_ram', 'queue_messages_unacked_ram'],
  ],
  // Things that Warren does not count.
  absentCounts: [
    ...['connection_incoming_packets_total', 'connection_outgoing_packets_total', 'connection_pending_packets'],
    ...['queue_consumer_utilisation', 'queue_messages_ready_bytes', 'queue_messages_unacked_bytes'],
  ],
} as const;

let world: AmqpWorld;
let watch: ProcessWatch;
let statistics: NodeStatistics;
beforeAll(async () => {
  watch = new ProcessWatch();
  world = await AmqpWorld.start(1, 18);
  await world.run(1_000);
  const { cluster } = world.cluster.node(1);
  const { server, backend } = world.server(1);
  const { clock } = world.cluster;
  statistics = new NodeStatistics(
    {
      ...{
        cluster,
        clock,
        tallies: backend.tallies,
        connections: () => server.measures(),
        clients: () => server.clients,
      },
      ...{
        consumers: (of) => backend.countConsumers(of),
        streamLags: () => ownLags(backend),
        groupLags: async function* () {},
        listeners: () => [],
        certificateEnds: () => null,
        peerCertificateEnds: () => null,
      },
      logins: () => ({ amqp091: server.logins, http: { succeeded: 1, failed: 2 } }),
      processes: () => null,
      bulkhead: strictBulkhead(),
      refusedFiles: () => [],
      bridges: () => [],
    },
    {
      ...{ intervalMilliseconds: 1_000, historiesMax: 1, turnMilliseconds: 2, connectionsMax: 10 },
      queueMessages: 100,
      seriesMax: 100,
      topicHistoriesMax: 1,
      errorMilliseconds: 60_000,
      failuresWanted: 3,
      pushMilliseconds: 5_000,
      transactionMilliseconds: 60_000,
      queueMilliseconds: 60_000,
      release: '0',
      rabbitmqVersion: '4',
    },
  );
  statistics.start();
  // The system's figures are read in the background.
  while (statistics.resources.fd_used === undefined) await new Promise((resolve) => setTimeout(resolve, 5));
});
afterAll(() => {
  statistics.stop();
  watch.stop();
});

/** Returns the value of each series without its labels; several of one name are added. */
async function seriesOf(): Promise<Map<string, number>> {
  const { cluster } = world.cluster.node(1);
  const { server, backend } = world.server(1);
  const measures = {
    process: watch.read(),
    internalErrors: 0,
    cluster: { ...cluster.measures(), status: cluster.status() },
    clients: { ...server.measures(), consumers: backend.consumerCount, tallies: backend.tallies },
    statistics,
  };
  const series = new Map<string, number>();
  const text = renderMetrics(measures, true, 'aggregated', await statistics.sumChannels());
  for (const [, name, value] of text.matchAll(/^rabbitmq_([a-z_]+)(?:\{.*\})? (\S+)$/gm))
    series.set(name!, (series.get(name!) ?? 0) + Number(value));
  return series;
}

it('has every series of the reference, except those of what Warren does not have', async () => {
  const series = await seriesOf();
  for (const [part, names] of Object.entries(reference)) {
    const missing = names.filter((name) => !series.has(name));
    expect(missing, part).toEqual(part.startsWith('absent') ? names : []);
  }
});

it('has only series that the manual lists', async () => {
  const page = readFileSync(`${root}node/docs/reference/metrics.md`, 'utf8');
  const names = [...(await seriesOf()).keys()].map((name) => name.replace(/_(bucket|sum|count)$/, ''));
  expect(names.filter((name) => !page.includes(`\`rabbitmq_${name}\``))).toEqual([]);
});

it('counts what channels hold, logins, and dead letters by their reason', async () => {
  const client = world.connect();
  const terms = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead', 'x-max-length': 1 };
  await client.send(declareQueue('dead'), declareQueue('work', terms));
  for (const body of ['one', 'two', 'three']) await client.publish('', 'work', body);
  await world.run(2_000);
  const series = await seriesOf();
  expect(series.get('global_messages_dead_lettered_maxlen_total')).toBe(2);
  expect(series.get('global_messages_dead_lettered_confirmed_total')).toBe(2);
  expect(series.get('channel_messages_published_total')).toBe(3);
  expect(series.get('auth_attempts_total')).toBe(4);
});
