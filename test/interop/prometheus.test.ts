// The series of RabbitMQ's dashboards: names, labels, and the joins between them, from a real cluster; and with a real Prometheus where it is
// installed.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { useCluster } from '../e2e/support.ts';
import { until } from './brokers.ts';

const cluster = useCluster({ settings: { 'statistics.interval.milliseconds': '500' } });

/** Series by their name after `rabbitmq_`, with the labels that queries use. */
const series: readonly (readonly [name: string, ...labels: string[]])[] = [
  ['identity_info', 'rabbitmq_node', 'rabbitmq_cluster', 'rabbitmq_endpoint'],
  ['build_info', 'rabbitmq_version', 'erlang_version'],
  ['erlang_uptime_seconds'],
  ...['queues', 'channels', 'connections', 'queue_messages_ready', 'queue_messages_unacked'].map(
    (name) => [name] as const,
  ),
  ...['declared', 'created', 'deleted'].map((name) => [`queues_${name}_total`] as const),
  ...['channels', 'connections'].flatMap((name) => [
    [`${name}_opened_total`] as const,
    [`${name}_closed_total`] as const,
  ]),
  ...['process_resident_memory_bytes', 'process_open_fds', 'process_max_fds'].map((name) => [name] as const),
  ...['resident_memory_limit_bytes', 'disk_space_available_bytes', 'disk_space_available_limit_bytes'].map(
    (name) => [name] as const,
  ),
  ['message_size_bytes_bucket', 'le'],
  ['message_size_bytes_sum'],
  ['message_size_bytes_count'],
  ['global_publishers', 'protocol'],
  ['global_consumers', 'protocol'],
  ...['received', 'received_confirm', 'routed', 'confirmed', 'unroutable_dropped', 'unroutable_returned'].map(
    (name) => [`global_messages_${name}_total`, 'protocol'] as const,
  ),
  ...[
    ...['delivered', 'delivered_consume_auto_ack', 'delivered_consume_manual_ack', 'delivered_get_auto_ack'],
    ...['delivered_get_manual_ack', 'get_empty', 'redelivered', 'acknowledged'],
  ].map((name) => [`global_messages_${name}_total`, 'protocol', 'queue_type'] as const),
  ...['raft_term_total', 'raft_log_commit_index', 'raft_log_last_written_index', 'raft_log_snapshot_index'].map(
    (name) => [name] as const,
  ),
  ['raft_entry_commit_latency_seconds'],
];
const sizes = ['100.0', '1000.0', '10000.0', '100000.0', '1e+06', '1e+07', '5e+07', '1e+08', '+Inf'];

async function scrape(path: string, node = 1): Promise<string> {
  const response = await fetch(`${cluster().nodes[node - 1]!.http}${path}`, {
    headers: { authorization: `Basic ${btoa('guest:guest')}` },
  });
  expect(response.status).toBe(200);
  return response.text();
}

/** Returns the values of a series on all nodes together. */
async function total(name: string, path = '/metrics'): Promise<number> {
  const texts = await Promise.all([1, 2, 3].map((node) => scrape(path, node)));
  const pattern = new RegExp(`^${name}(?:\\{[^\\n]*\\})? (\\S+)$`, 'gm');
  return texts.flatMap((text) => [...text.matchAll(pattern)]).reduce((sum, [, value]) => sum + Number(value), 0);
}

beforeAll(async () => {
  const connection = await connect(cluster().urls[0]!);
  const channel = await connection.createConfirmChannel();
  for (const queue of ['metered', 'odd "name"\\']) await channel.assertQueue(queue);
  for (let i = 0; i < 5; i++) channel.sendToQueue('metered', Buffer.alloc(i === 0 ? 5_000 : 10));
  channel.publish('', 'nowhere', Buffer.from('x'));
  await channel.waitForConfirms();
  channel.ack((await channel.get('metered')) as never);
  // The cluster may end first.
  connection.on('error', () => {});
  return () => connection.close().catch(() => {});
}, 60_000);

describe('/metrics', () => {
  test.each(series)('has rabbitmq_%s with the labels of the dashboards', async (name, ...labels) => {
    const text = await scrape('/metrics');
    const line = new RegExp(`^rabbitmq_${name}(?:\\{([^\\n]*)\\})? \\S+$`, 'm').exec(text);
    expect(line, name).not.toBeNull();
    for (const label of labels) expect(line![1]).toMatch(new RegExp(`(^|,)${label}="`));
  });

  test('writes the bounds of sizes in the form that dashboards compare', async () => {
    const text = await scrape('/metrics');
    const bounds = [...text.matchAll(/^rabbitmq_message_size_bytes_bucket\{.*le="([^"]*)"\} (\S+)$/gm)];
    expect(bounds.map(([, le]) => le)).toEqual(sizes);
    expect(bounds.map(([, , count]) => Number(count)).slice(0, 4)).toEqual([5, 5, 6, 6]);
  });

  test('counts each queue on one node only, so that sums over nodes are right', async () => {
    await until(async () => (await total('rabbitmq_queue_messages_ready')) === 4, 30_000);
    await expect.poll(() => total('rabbitmq_queues')).toBe(2);
    expect(await total('rabbitmq_global_messages_unroutable_dropped_total')).toBe(1);
    expect(await total('rabbitmq_global_messages_acknowledged_total')).toBe(1);
  });

  test('has series for each queue, also with names that need escapes', async () => {
    await until(async () => (await total('rabbitmq_queue_messages_ready', '/metrics/per-object')) === 4, 30_000);
    const query = '/metrics/detailed?family=queue_coarse_metrics&family=queue_metrics&family=queue_delivery_metrics';
    // A new leader has the time of the first message only with its next sample.
    await vi.waitFor(async () => {
      const texts = (await Promise.all([1, 2, 3].map((node) => scrape(`${query}&vhost=%2F`, node)))).join('');
      expect(texts).toContain('rabbitmq_detailed_queue_messages_ready{vhost="/",queue="metered"} 4\n');
      expect(texts).toContain('rabbitmq_detailed_queue_messages_ready{vhost="/",queue="odd \\"name\\"\\\\"} 0\n');
      expect(texts).toContain('rabbitmq_detailed_queue_messages_acked_total{vhost="/",queue="metered"} 1\n');
      expect(texts).toMatch(/^rabbitmq_detailed_queue_head_message_timestamp\{vhost="\/",queue="metered"\} 1[0-9.]+$/m);
    }, 30_000);
    const other = await scrape(`${query}&vhost=other`);
    expect(other).not.toContain('queue="');
  });
});

const isInstalled = (() => {
  try {
    execFileSync('prometheus', ['--version'], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
})();

describe.skipIf(!isInstalled)('Prometheus', () => {
  const folder = mkdtempSync(join(tmpdir(), 'warren-prometheus-'));
  let prometheus: ChildProcess;
  let url = '';

  beforeAll(async () => {
    const targets = cluster().nodes.map(({ http }) => new URL(http).host);
    const configuration = {
      global: { scrape_interval: '1s', evaluation_interval: '1s' },
      scrape_configs: [{ job_name: 'rabbitmq', static_configs: [{ targets }] }],
    };
    writeFileSync(join(folder, 'prometheus.yml'), JSON.stringify(configuration));
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    url = `http://${address}`;
    const flags = [`--config.file=${folder}/prometheus.yml`, `--storage.tsdb.path=${folder}/data`];
    prometheus = spawn('prometheus', [...flags, `--web.listen-address=${address}`], { stdio: 'ignore' });
    await until(async () => (await query('count(rabbitmq_identity_info)')) === 3, 60_000);
  }, 90_000);
  afterAll(async () => {
    const ended = new Promise((resolve) => prometheus.once('exit', resolve));
    prometheus.kill();
    await ended;
    rmSync(folder, { recursive: true, force: true });
  });

  /** Returns the answer's only value; NaN: there is none. */
  async function query(expression: string): Promise<number> {
    const response = await fetch(`${url}/api/v1/query?query=${encodeURIComponent(expression)}`).catch(() => null);
    if (response?.status !== 200) return Number.NaN;
    const { data } = (await response.json()) as { data: { result: { value: [number, string] }[] } };
    return Number(data.result[0]?.value[1]);
  }

  test('joins every series with the identity of its node', async () => {
    const identity = 'on(instance, job) group_left(rabbitmq_cluster, rabbitmq_node) rabbitmq_identity_info';
    for (const [name] of series.filter(([of]) => of !== 'identity_info')) {
      const joined = `count(sum by (rabbitmq_node) (rabbitmq_${name} * ${identity}{rabbitmq_endpoint="aggregated"}))`;
      expect(await query(joined), name).toBe(3);
    }
  });

  test('finds each bound of sizes by its text', async () => {
    for (const le of sizes) expect(await query(`count(rabbitmq_message_size_bytes_bucket{le="${le}"})`), le).toBe(3);
  });
});
