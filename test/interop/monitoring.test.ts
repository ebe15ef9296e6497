// The management API for monitoring tools: the requests of each, and the fields that it reads, from a real cluster.

import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'amqplib';
import { beforeAll, describe, expect, test } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { readManifest } from '../kubernetes/manifest.ts';
import { root } from '../support/root.ts';
import { until } from './brokers.ts';

const interval = 500;
const cluster = useCluster({
  settings: {
    'statistics.interval.milliseconds': `${interval}`,
    'statistics.snapshot.milliseconds': '100',
    'findings.queue.milliseconds': '1000',
    'findings.queue.messages': '5',
  },
});
const guest = `Basic ${Buffer.from('guest:guest').toString('base64')}`;

// biome-ignore lint/suspicious/noExplicitAny: whatever the API returns.
async function get(path: string, node = 1): Promise<any> {
  const response = await fetch(`${cluster().nodes[node - 1]!.http}/api/${path}`, { headers: { authorization: guest } });
  expect(response.status, path).toBe(200);
  return response.json();
}

/** Returns the value at a path such as `message_stats.ack_details.rate`; for a list, from its first element. */
function at(value: unknown, path: string): unknown {
  let found = value;
  for (const name of path.split('.')) {
    if (Array.isArray(found)) found = found[0];
    found = (found as Record<string, unknown> | undefined)?.[name];
  }
  return found;
}

/** By tool: its requests, and the required fields: numbers, or the type after the colon. */
const requests: readonly (readonly [tool: string, path: string, fields: readonly string[]])[] = [
  ['Nagios check_rabbitmq_aliveness', 'aliveness-test/%2F', ['status:string']],
  [
    'Nagios check_rabbitmq_connections',
    'connections',
    ['state:string', 'recv_oct_details.rate', 'send_oct_details.rate'],
  ],
  ['Nagios check_rabbitmq_objects', 'vhosts', ['name:string']],
  ['Nagios check_rabbitmq_objects', 'exchanges', ['name:string']],
  ['Nagios check_rabbitmq_objects', 'bindings', ['source:string']],
  ['Nagios check_rabbitmq_objects', 'queues', ['name:string']],
  ['Nagios check_rabbitmq_objects', 'channels', ['number']],
  [
    'Nagios check_rabbitmq_overview',
    'overview',
    ['queue_totals.messages', 'queue_totals.messages_ready', 'queue_totals.messages_unacknowledged'],
  ],
  ['Nagios check_rabbitmq_partition', 'nodes/rabbit@n1', ['partitions:object']],
  [
    'Nagios check_rabbitmq_queue',
    'queues/%2F/busy',
    ['messages', 'messages_ready', 'messages_unacknowledged', 'consumers'],
  ],
  [
    'Nagios check_rabbitmq_server',
    'nodes/rabbit@n1',
    [
      'running:boolean',
      ...['mem_used', 'mem_limit', 'proc_used', 'proc_total', 'fd_used', 'fd_total', 'sockets_used', 'sockets_total'],
    ],
  ],
  ['Nagios check_rabbitmq_shovels', 'shovels', []],
  ['Nagios check_rabbitmq_watermark', 'nodes/rabbit@n1', ['mem_alarm:boolean', 'disk_free_alarm:boolean']],
  [
    'Telegraf',
    'overview',
    [
      ...['channels', 'connections', 'consumers', 'exchanges', 'queues'].map((name) => `object_totals.${name}`),
      ...['messages', 'messages_ready', 'messages_unacknowledged'].map((name) => `queue_totals.${name}`),
      ...['ack', 'deliver', 'publish', 'return_unroutable'].flatMap((name) => [
        `message_stats.${name}`,
        `message_stats.${name}_details.rate`,
      ]),
    ],
  ],
  [
    'Telegraf',
    'nodes',
    [
      'disk_free',
      'disk_free_limit',
      'fd_total',
      'fd_used',
      'mem_limit',
      'mem_used',
      'proc_total',
      'proc_used',
      'uptime',
    ],
  ],
  ['Telegraf', 'queues', ['consumers', 'messages', 'message_bytes', 'messages_ready', 'message_stats.publish']],
  ['Telegraf', 'exchanges', ['type:string', 'durable:boolean']],
  [
    'Datadog',
    'queues',
    [
      ...['consumers', 'messages', 'messages_details.rate', 'messages_ready', 'messages_ready_details.rate'],
      ...['messages_unacknowledged', 'messages_unacknowledged_details.rate'],
      ...['ack', 'deliver', 'deliver_get', 'publish', 'redeliver'].flatMap((name) => [
        `message_stats.${name}`,
        `message_stats.${name}_details.rate`,
      ]),
    ],
  ],
  ['Datadog', 'nodes', ['fd_used', 'disk_free', 'mem_used', 'sockets_used', 'partitions:object', 'running:boolean']],
  [
    'Datadog',
    'overview',
    [
      'cluster_name:string',
      'rabbitmq_version:string',
      ...['object_totals.connections', 'queue_totals.messages', 'queue_totals.messages_details.rate'],
      ...['ack', 'confirm', 'deliver_get', 'publish', 'redeliver', 'drop_unroutable'].map(
        (name) => `message_stats.${name}_details.rate`,
      ),
    ],
  ],
  ['KEDA by length', 'queues/%2F/busy', ['messages']],
  ['KEDA by rate', 'queues/%2F/busy', ['messages', 'message_stats.publish_details.rate']],
  [
    'KEDA with a pattern',
    'queues/%2F?page=1&use_regex=true&pagination=false&name=%5Ebusy%24&page_size=100',
    ['items.messages', 'items.message_stats.publish_details.rate'],
  ],
];

describe('monitoring tools', () => {
  beforeAll(async () => {
    const connection = await connect(cluster().urls[1]!);
    const channel = await connection.createConfirmChannel();
    for (const queue of ['busy', 'left']) await channel.assertQueue(queue);
    await channel.prefetch(10);
    let isClosing = false;
    await channel.consume('busy', async (message) => {
      await sleep(5);
      if (!isClosing) channel.ack(message!);
    });
    const timer = setInterval(() => {
      channel.sendToQueue('busy', Buffer.from('hello'));
      channel.sendToQueue('left', Buffer.from('hello'));
      channel.publish('', 'nowhere', Buffer.from('hello'));
    }, 20);
    // A rate needs two samples that counted all shards.
    await until(async () => {
      const { message_stats, queue_totals } = await get('overview');
      return message_stats.publish_details?.rate > 0 && queue_totals.messages_details !== undefined;
    }, 30_000);
    return async () => {
      clearInterval(timer);
      isClosing = true;
      await connection.close();
    };
  }, 60_000);

  test.each(requests)('%s finds its fields in %s', async (_tool, path, fields) => {
    const answer = await get(path);
    for (const field of fields) {
      const [name = '', type = 'number'] = field.split(':');
      expect(typeof at(answer, name), `${name} of ${path}`).toBe(type);
    }
  });

  test('cost a node little when they ask for the overview, the queues and the nodes each second', async () => {
    const looks = 20;
    const pause = 120;
    const cpuSeconds = async () => {
      const text = await (await fetch(`${cluster().nodes[0]!.http}/metrics`)).text();
      return [...text.matchAll(/^warren_cpu_seconds_total{.*} (.*)$/gm)].reduce((sum, [, one]) => sum + Number(one), 0);
    };
    /** Returns milliseconds of a processor, and how long it took. */
    const spend = async (act: () => Promise<unknown>) => {
      const [before, from] = [await cpuSeconds(), performance.now()];
      for (let i = 0; i < looks; i++) await Promise.all([act(), sleep(pause)]);
      return [((await cpuSeconds()) - before) * 1000, performance.now() - from] as const;
    };
    const look = async () => {
      for (const path of ['overview', 'queues?page=1&page_size=100', 'nodes']) await get(path);
    };
    // The first look only compiles the code.
    await spend(look);
    const [busy, busyFor] = await spend(look);
    const [idle, idleFor] = await spend(async () => {});
    const cost = (busy - (idle / idleFor) * busyFor) / looks;
    console.log(`a look at the cluster takes ${cost.toFixed(1)} ms of a node's processor`);
    // 3 % of a processor are 30 ms. Where other programs take the processors each step lasts longer.
    expect(cost).toBeLessThan(60);
  });

  test('see through any node what clients do on another one', async () => {
    const isBusy = async (node: number) => {
      const { message_stats: stats } = await get('queues/%2F/busy', node);
      return stats.publish_details.rate > 5 && stats.ack_details.rate > 5 && stats.deliver >= stats.ack;
    };
    for (const node of [1, 2, 3]) await until(() => isBusy(node), 30_000);
    const exchanges = await get('exchanges/%2F/amq.default', 3);
    expect(exchanges.message_stats.publish_in).toBeGreaterThan(exchanges.message_stats.publish_out);
  });

  test('get samples of the cluster and of one queue', async () => {
    const past = 'lengths_age=60&lengths_incr=1&msg_rates_age=60&msg_rates_incr=1';
    await until(async () => {
      const { message_stats: all, queue_totals: totals } = await get(`overview?${past}`, 3);
      const one = await get(`queues/%2F/left?${past}`, 1);
      const series = [all.publish_details, totals.messages_details, one.message_stats.publish_details];
      return [...series, one.messages_ready_details].every((details) => details?.samples?.length > 1);
    }, 30_000);
    const { samples } = (await get(`overview?${past}`)).message_stats.publish_details;
    const values = samples.map(({ sample }: { readonly sample: number }) => sample);
    expect(values).toEqual([...values].sort((a, b) => b - a));
  });

  test('find the queue without consumers, with its reason, through any node', async () => {
    let found: unknown;
    await until(async () => {
      const { findings } = await get('findings', 3);
      found = findings.find(({ object }: { readonly object: { readonly name: string } }) => object.name === 'left');
      return found !== undefined;
    }, 30_000);
    expect(found).toMatchObject({
      severity: 'warning',
      kind: 'queue-without-consumers',
      object: { kind: 'queue', vhost: '/' },
      text: expect.stringMatching(/^Queue left is growing by [0-9]+ messages? per second: it has no consumers$/),
    });
  });

  test('learn from the API, the metrics and a finding that a queue destroys messages', async () => {
    await fetch(`${cluster().nodes[0]!.http}/api/vhosts/shop`, { method: 'PUT', headers: { authorization: guest } });
    const connection = await connect(new URL('/shop', cluster().urls[0]).href);
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue('short', { maxLength: 2 });
    for (let i = 0; i < 5; i++) channel.sendToQueue('short', Buffer.from('hello'));
    await channel.waitForConfirms();
    await channel.get('short', { noAck: true });
    for (const node of [1, 2, 3])
      await expect
        .poll(async () => (await get('queues/shop/short', node)).message_balance)
        .toMatchObject({ received: 5, present: 1, removed: { acknowledged: 1, dropped_at_limit: 3, expired: 0 } });
    const scrape = async (path: string) => {
      const answers = cluster().nodes.map(({ http }) => fetch(`${http}${path}`, { headers: { authorization: guest } }));
      return (await Promise.all((await Promise.all(answers)).map((answer) => answer.text()))).join('');
    };
    expect(await scrape('/metrics')).toMatch(
      /^warren_messages_removed_total\{group="shard-\d+",reason="dropped_at_limit"\} 3$/m,
    );
    expect(
      (await scrape('/metrics/detailed?family=queue_balance_metrics&queue=^short$')).match(
        /^rabbitmq_detailed_queue_.*/gm,
      ),
    ).toEqual([
      'rabbitmq_detailed_queue_messages_received_total{vhost="shop",queue="short"} 5',
      'rabbitmq_detailed_queue_messages_removed_total{vhost="shop",queue="short",reason="acknowledged"} 1',
      'rabbitmq_detailed_queue_messages_removed_total{vhost="shop",queue="short",reason="dropped_at_limit"} 3',
    ]);
    await channel.deleteQueue('short');
    await connection.close();
    await expect
      .poll(async () => (await get('findings', 2)).findings)
      .toContainEqual(
        expect.objectContaining({
          kind: 'queue-destroys-messages',
          object: { kind: 'queue', vhost: 'shop', name: 'short' },
          text: "Warren discarded 4 unprocessed messages from queue 'short'",
          cause: '3 messages dropped at the length limit, 1 message deleted with the queue',
        }),
      );
    const { received, present, removed } = await get('message-balance', 3);
    expect(removed).toMatchObject({ dropped_at_limit: 3, deleted_with_queue: 1 });
    expect(Object.values<number>(removed).reduce((sum, count) => sum + count, present)).toBe(received);
  });

  test('page through queues in the order of their messages', async () => {
    await until(async () => {
      const { items } = await get('queues?page=1&page_size=1&sort=messages&sort_reverse=true', 2);
      return items[0].name === 'left' && items[0].oldest_message_seconds > 0;
    }, 30_000);
  });

  test('count ready and unacknowledged messages for the example of KEDA, as a user with only the tag that it names', async () => {
    const text = readFileSync(`${root}node/kubernetes/keda.yaml`, 'utf8');
    const { vhostName, queueName } = readManifest(text)[1]!.spec.triggers[0].metadata;
    const api = `${cluster().nodes[0]!.http}/api`;
    const body = JSON.stringify({ password: 'secret', tags: /the tag `(\w+)`/.exec(text)![1] });
    await fetch(`${api}/users/keda`, {
      method: 'PUT',
      headers: { authorization: guest, 'content-type': 'application/json' },
      body,
    });
    const connection = await connect(cluster().urls[1]!);
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue(queueName);
    for (let i = 0; i < 3; i++) channel.sendToQueue(queueName, Buffer.from('hello'));
    await channel.waitForConfirms();
    await channel.get(queueName);
    const headers = { authorization: `Basic ${btoa('keda:secret')}` };
    const ask = async () =>
      (await fetch(`${api}/queues/${encodeURIComponent(vhostName)}/${queueName}`, { headers })).json();
    await expect.poll(ask).toMatchObject({ messages: 3, messages_unacknowledged: 1 });
    await channel.deleteQueue(queueName);
    await connection.close();
  });
});
