// GET /metrics/per-object and /metrics/detailed: one series for each queue or exchange, as RabbitMQ has them. Written piece by piece, in turns of the
// event loop, because there may be 100,000 queues.

import { type Balances, compilePattern, isInForce, type QueueStatus, removalReasons } from '../../../cluster/index.ts';
import { Turns } from '../../base/turns.ts';
import type { StreamLag } from '../../broker/reader-sums.ts';
import { queueCounts } from '../../broker/tallies.ts';
import type { Depth } from '../statistics/counts.ts';
import type { Measures } from '../statistics/measures.ts';
import { Exposition, escaped } from './exposition.ts';
import { writeIdentity } from './rabbitmq-metrics.ts';

interface QueueRow {
  readonly labels: string;
  readonly isStream: boolean;
  readonly status: QueueStatus;
  readonly depth: Depth | undefined;
  readonly balances: Balances;
}
type Type = 'gauge' | 'counter';
type Series<Row> = readonly [name: string, type: Type, help: string, value: (row: Row) => number | null];

/** The leader of a stream does not know its readers. */
const consumersOf = ({ isStream, status }: QueueRow): number | null => (isStream ? null : status.consumers);

/** Figures of queues, reported by the leader of their shard. */
const queueFamilies: Readonly<Record<string, readonly Series<QueueRow>[]>> = {
  queue_coarse_metrics: [
    [
      'queue_messages_ready',
      'gauge',
      'Messages ready for delivery.',
      // Records of streams stay for any reader. An alert on a long queue must not fire for them.
      ({ isStream, status }) => (isStream ? null : status.ready + status.returning),
    ],
    [
      'queue_messages_unacked',
      'gauge',
      'Messages delivered to consumers and not yet acknowledged.',
      ({ status }) => status.unsettled - status.returning,
    ],
    ['queue_messages_delayed', 'gauge', 'Delayed messages that are not yet due.', ({ status }) => status.delayed ?? 0],
    [
      'queue_messages',
      'gauge',
      'All messages in the queue: ready, unacknowledged, delayed, and in transit to another queue.',
      ({ status }) => status.ready + status.unsettled + (status.delayed ?? 0) + (status.departing ?? 0),
    ],
  ],
  queue_consumer_count: [['queue_consumers', 'gauge', 'Consumers on all nodes.', consumersOf]],
  queue_metrics: [
    ['queue_consumers', 'gauge', 'Consumers on all nodes.', consumersOf],
    ['queue_messages_bytes', 'gauge', 'Size of the messages in the queue.', ({ status }) => status.bytes],
    [
      'queue_head_message_timestamp',
      'gauge',
      'Time when the oldest ready message was published, in seconds since 1970.',
      ({ status, depth }) => (status.ready > 0 && depth !== undefined && depth.oldest > 0 ? depth.oldest / 1000 : null),
    ],
  ],
};

/** A row holds one series: the received messages of a queue, or the messages that it removed for one reason. */
type BalanceRow = { readonly labels: string; readonly received?: number; readonly removed?: number };
const balanceFamilies: Readonly<Record<string, readonly Series<BalanceRow>[]>> = {
  queue_balance_metrics: [
    ['queue_messages_received_total', 'counter', 'Messages that entered the queue.', (row) => row.received ?? null],
    [
      'queue_messages_removed_total',
      'counter',
      'Messages that left the queue, by reason. A reason is not reported while its count is 0.',
      (row) => row.removed ?? null,
    ],
  ],
};

function* balanceRows(queues: readonly QueueRow[]): Generator<BalanceRow> {
  for (const { labels, status, balances } of queues) {
    const balance = balances.balanceOf(status.uid);
    if (balance === null) continue;
    yield { labels, received: balance.received };
    for (const reason of removalReasons)
      if (balance.removed[reason] > 0)
        yield { labels: `${labels.slice(0, -1)},reason="${reason}"}`, removed: balance.removed[reason] };
  }
}

/** Figures of streams with readers at this node. */
const readerFamilies: Readonly<Record<string, readonly Series<StreamLag & { readonly labels: string }>[]>> = {
  stream_consumer_metrics: [
    [
      'stream_consumer_max_offset_lag',
      'gauge',
      'Number of records that the slowest consumer of the stream has not acknowledged. Covers only consumers connected to this node.',
      ({ behind }) => behind,
    ],
  ],
};

const countOf =
  (name: (typeof queueCounts)[number]) =>
  ({ counts }: { readonly counts: readonly number[] }) =>
    counts[queueCounts.indexOf(name)]!;

type CountRow = { readonly labels: string; readonly counts: readonly number[] };
/** Figures of what clients of this node did with queues. */
const countFamilies: Readonly<Record<string, readonly Series<CountRow>[]>> = {
  queue_delivery_metrics: [
    [
      'queue_messages_delivered_ack_total',
      'counter',
      'Messages delivered to consumers in manual acknowledgement mode.',
      countOf('deliver'),
    ],
    [
      'queue_messages_delivered_total',
      'counter',
      'Messages delivered to consumers in automatic acknowledgement mode.',
      countOf('deliver_no_ack'),
    ],
    [
      'queue_get_ack_total',
      'counter',
      'Messages fetched with basic.get in manual acknowledgement mode.',
      countOf('get'),
    ],
    [
      'queue_get_total',
      'counter',
      'Messages fetched with basic.get in automatic acknowledgement mode.',
      countOf('get_no_ack'),
    ],
    ['queue_get_empty_total', 'counter', 'Calls to basic.get that found the queue empty.', countOf('get_empty')],
    [
      'queue_messages_redelivered_total',
      'counter',
      'Messages delivered again after an earlier delivery.',
      countOf('redeliver'),
    ],
    ['queue_messages_acked_total', 'counter', 'Messages acknowledged by clients.', countOf('ack')],
    ['queue_messages_published_total', 'counter', 'Messages published to the queue.', countOf('publish')],
  ],
};
const exchangeFamilies: Readonly<Record<string, readonly Series<CountRow>[]>> = {
  exchange_metrics: [
    ['exchange_messages_published_total', 'counter', 'Messages published to the exchange.', ({ counts }) => counts[0]!],
  ],
};

export const seriesByFamily: Readonly<Record<string, readonly Series<never>[]>> = {
  ...queueFamilies,
  ...balanceFamilies,
  ...readerFamilies,
  ...countFamilies,
  ...exchangeFamilies,
};
export const families = Object.keys(seriesByFamily);

export interface ObjectQuery {
  /** Names of `families`. */
  readonly families: readonly string[];
  /** The virtual hosts whose objects are wanted; empty: all. */
  readonly vhosts: readonly string[];
  /** Names of the wanted queues, or regular expressions for them. */
  readonly queues: readonly string[];
  /** `rabbitmq_`, or `rabbitmq_detailed_`. */
  readonly prefix: string;
}

const rowsPerPiece = 500;
const turnMilliseconds = 2;

export async function* renderObjects({ cluster, statistics }: Measures, query: ObjectQuery): AsyncGenerator<string> {
  if (cluster === null || statistics === null || statistics === undefined) return;
  if (query.prefix !== 'rabbitmq_') {
    const head = new Exposition();
    writeIdentity(head, cluster, 'detailed', statistics);
    yield head.text();
  }
  const isWanted = filterOf(query);
  const wantedOf = <Row>(of: Readonly<Record<string, readonly Series<Row>[]>>): Series<Row>[] => {
    const found = Object.keys(of).flatMap((name) => (query.families.includes(name) ? of[name]! : []));
    return found.filter(([name], at) => found.findIndex(([other]) => other === name) === at);
  };
  const ofQueues = wantedOf(queueFamilies);
  const ofBalances = isInForce('balances', statistics.metadata.machineVersion) ? wantedOf(balanceFamilies) : [];
  if (ofQueues.length + ofBalances.length > 0) {
    const rows: QueueRow[] = [];
    for await (const { queue, ...row } of statistics.ownQueues())
      if (await isWanted(queue.vhost, queue.name)) rows.push({ labels: queueLabels(queue), ...row });
    yield* written(ofQueues, rows, query.prefix);
    for (const series of ofBalances) yield* written([series], balanceRows(rows), query.prefix);
  }
  const ofReaders = wantedOf(readerFamilies);
  if (ofReaders.length > 0) {
    const rows: (StreamLag & { readonly labels: string })[] = [];
    for await (const lag of statistics.streamLags())
      if (await isWanted(lag.queue.vhost, lag.queue.name)) rows.push({ ...lag, labels: queueLabels(lag.queue) });
    yield* written(ofReaders, rows, query.prefix);
  }
  const { tallies, metadata } = statistics;
  tallies.collect();
  const ofCounts = wantedOf(countFamilies);
  if (ofCounts.length > 0) {
    const rows: CountRow[] = [];
    for (const { id, counts } of tallies.queues.values()) {
      const queue = metadata.queueByUid(id);
      if (queue !== undefined && (await isWanted(queue.vhost, queue.name)))
        rows.push({ labels: queueLabels(queue), counts });
    }
    yield* written(ofCounts, rows, query.prefix);
  }
  const ofExchanges = wantedOf(exchangeFamilies);
  const rows: CountRow[] = [];
  if (ofExchanges.length > 0)
    for (const { id, counts } of tallies.exchanges())
      if (await isWanted(id.vhost, null))
        rows.push({ labels: `{vhost="${escaped(id.vhost)}",exchange="${escaped(id.name)}"}`, counts });
  yield* written(ofExchanges, rows, query.prefix);
}

/** Returns the test for a queue, or for an exchange (null). It matches in turns, because one name may take milliseconds. */
function filterOf({ vhosts, queues }: ObjectQuery): (vhost: string, queue: string | null) => Promise<boolean> {
  // Metrics need no login, so their patterns stay out of the cache.
  const patterns = queues.map(compilePattern).filter((pattern) => typeof pattern !== 'string');
  const turns = new Turns(turnMilliseconds);
  return async (vhost, queue) => {
    if (vhosts.length > 0 && !vhosts.includes(vhost)) return false;
    if (queues.length === 0 || queue === null) return queues.length === 0;
    if (turns.isOver) await turns.next();
    return queues.includes(queue) || patterns.some((pattern) => pattern.matches(queue));
  };
}

const queueLabels = ({ vhost, name }: { readonly vhost: string; readonly name: string }): string =>
  `{vhost="${escaped(vhost)}",queue="${escaped(name)}"}`;

function* written<Row extends { readonly labels: string }>(
  series: readonly Series<Row>[],
  rows: Iterable<Row>,
  prefix: string,
): Generator<string> {
  for (const [name, type, help, read] of series) {
    let text = '';
    let count = 0;
    for (const row of rows) {
      const value = read(row);
      if (value === null) continue;
      if (count++ === 0) text = `# HELP ${prefix}${name} ${help}\n# TYPE ${prefix}${name} ${type}\n`;
      text += `${prefix}${name}${row.labels} ${value}\n`;
      if (count % rowsPerPiece > 0) continue;
      yield text;
      text = '';
    }
    if (text !== '') yield text;
  }
}
