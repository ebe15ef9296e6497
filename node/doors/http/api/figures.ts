// Counts and rates in the form of RabbitMQ's management API: a count `x` comes with `x_details`, its rate and the samples that a request wants. Pure.
// Unknown figures are left out: a sum without the answer of a running node is shown only if it is not 0.

import { exchangeCounts, queueCounts } from '../../../broker/tallies.ts';
import type { Counts, Details, QueueTotals } from '../../../http-answers/index.ts';
import type { ClusterStatistics, Figures } from '../../../observe/statistics/cluster-statistics.ts';
import {
  type Counted,
  type Depth,
  deliveryNames,
  type GroupCounts,
  messageSums,
  messagesIn,
  sumNames,
} from '../../../observe/statistics/counts.ts';
import type { HistoryRow } from '../../../observe/statistics/histories.ts';
import {
  detailsOf,
  levelsOver,
  type Point,
  type Range,
  sumsOver,
  timesOf,
} from '../../../observe/statistics/series.ts';
import type { Column } from '../../http-kit/columns.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest } from '../../http-kit/values.ts';

const ageMax = 3600;

const ageField = (of: string) =>
  f.unchecked({
    type: 'number',
    description: `Includes past samples of ${of}, going back this many seconds.`,
  });
const incrementField = f.unchecked({ type: 'number', description: 'The interval between samples, in seconds.' });
export const rangeQuery = {
  ...{ lengths_age: ageField('the queue length'), lengths_incr: incrementField },
  ...{ msg_rates_age: ageField('the message rates'), msg_rates_incr: incrementField },
};
export type RangeQuery = f.Values<typeof rangeQuery>;

/** Reads which past samples a request wants, such as `lengths_age=600&lengths_incr=5`; null: none. */
export function rangeOf(query: RangeQuery, kind: 'lengths' | 'msg_rates'): Range | null {
  const [age, increment] = [query[`${kind}_age`], query[`${kind}_incr`]];
  if (age === undefined || increment === undefined) return null;
  const range = { age: Number(age), increment: Number(increment) };
  if (!(range.age > 0) || !(range.increment > 0))
    throw badRequest(`${kind}_age and ${kind}_incr must be numbers of seconds greater than 0`);
  return { age: Math.min(ageMax, range.age), increment: range.increment };
}

type Entry = readonly [name: string, count: number, details: Details | null];

/** Lists call this for each queue: `Object.fromEntries` would take three times as long. */
function shown(entries: readonly Entry[], isComplete: boolean): Counts {
  const fields: Record<string, number | Details> = {};
  for (const [name, count, details] of entries) {
    if (count === 0 && !isComplete) continue;
    fields[name] = count;
    if (details !== null) fields[`${name}_details`] = details;
  }
  return fields;
}

/** `message_stats` and `churn_rates` of the cluster. */
export function clusterSums(figures: Figures, statistics: ClusterStatistics, range: Range | null) {
  const samples = [...figures.nodes.keys()].map((node) => statistics.samplesOf(node));
  const times = timesOf(samples, range);
  const isComplete = figures.missing.length === 0;
  const entries = sumNames.map((name, i): Entry => {
    let now = 0;
    for (const { sums } of figures.nodes.values()) now += sums[i]!;
    return [
      name,
      now,
      detailsOf(
        sumsOver(times, samples, ({ sums }) => sums[i]!),
        range,
      ),
    ];
  });
  const delivered = deliveryNames.map((name) => sumNames.indexOf(name));
  const all = (sums: readonly number[]) => delivered.reduce((sum, at) => sum + sums[at]!, 0);
  const deliveries: Entry = [
    'deliver_get',
    delivered.reduce((sum, at) => sum + entries[at]![1], 0),
    detailsOf(
      sumsOver(times, samples, ({ sums }) => all(sums)),
      range,
    ),
  ];
  return {
    message_stats: shown([...entries.slice(0, messageSums), deliveries], isComplete),
    churn_rates: shown(entries.slice(messageSums), isComplete),
  };
}

/** `queue_totals`; empty while a shard has no leader. */
export function queueTotals(
  { nodes, groups, hasAllShards }: Figures,
  statistics: ClusterStatistics,
  shards: number,
  range: Range | null,
): QueueTotals {
  if (!hasAllShards) return {};
  const samples = [...nodes.keys()].map((node) => statistics.samplesOf(node));
  const times = timesOf(samples, range);
  const sum = (count: (group: GroupCounts) => number) => [...groups.values()].reduce((all, one) => all + count(one), 0);
  const figures = { ready: sum(({ ready }) => ready), unacknowledged: sum(({ unacknowledged }) => unacknowledged) };
  const delayed = sum((group) => group.delayed ?? 0);
  const departing = sum((group) => group.departing ?? 0);
  const details = (read: Parameters<typeof levelsOver>[3]) =>
    detailsOf(levelsOver(times, samples, shards, read), range);
  return shown(
    [
      ['messages', messagesIn({ ...figures, delayed, departing }), details(messagesIn)],
      ['messages_ready', figures.ready, details((sample) => sample.ready)],
      ['messages_unacknowledged', figures.unacknowledged, details((sample) => sample.unacknowledged)],
      ['messages_delayed', delayed, details((sample) => sample.delayed ?? 0)],
      ['messages_dlx', departing, details((sample) => sample.departing ?? 0)],
    ],
    true,
  );
}

const withRates = (names: readonly string[], { counts, rates }: Counted): Entry[] =>
  names.map((name, i) => [name, counts[i]!, { rate: rounded(rates[i]!) }]);

const rounded = (rate: number): number => Math.round(rate * 100) / 100;

const deliveredAt = deliveryNames.map((name) => queueCounts.indexOf(name));
const deliveriesIn = (numbers: readonly number[]) => deliveredAt.reduce((sum, at) => sum + numbers[at]!, 0);

export const queueStats = (counted: Counted, isComplete: boolean): Counts =>
  shown(
    [
      ...withRates(queueCounts, counted),
      ['deliver_get', deliveriesIn(counted.counts), { rate: rounded(deliveriesIn(counted.rates)) }],
    ],
    isComplete,
  );

export const exchangeStats = (counted: Counted, isComplete: boolean): Counts =>
  shown(withRates(exchangeCounts, counted), isComplete);

/** The figures of a queue that come with its current counts. */
export function depthFields(depth: Depth | undefined, now: number) {
  const { readyRate = 0, unacknowledgedRate = 0, delayedRate = 0, oldest = 0 } = depth ?? {};
  return {
    messages_details: { rate: rounded(readyRate + unacknowledgedRate + delayedRate) },
    messages_ready_details: { rate: rounded(readyRate) },
    messages_unacknowledged_details: { rate: rounded(unacknowledgedRate) },
    messages_delayed_details: { rate: rounded(delayedRate) },
    // Null: no message is ready.
    oldest_message_seconds: oldest === 0 ? null : Math.max(0, Math.round((now - oldest) / 1000)),
    head_message_timestamp: oldest === 0 ? null : Math.round(oldest / 1000),
  };
}

/** A queue's figures with their past, from the samples of all nodes. */
export function queueHistory(
  nodes: readonly (readonly HistoryRow[])[],
  lengths: Range | null,
  rates: Range | null,
): { readonly lengths: QueueTotals; readonly message_stats: Counts } {
  const readyAt = 1 + queueCounts.length;
  const sumsAt = (read: (row: HistoryRow) => number): Point[] => {
    const samples = nodes.map((rows) => rows.map((row) => ({ time: row[0]!, value: read(row) })));
    const times = [...new Set(samples.flatMap((rows) => rows.map(({ time }) => time)))].sort((a, b) => a - b);
    return times.map((time) => {
      let sum = 0;
      for (const rows of samples) sum += (rows.findLast((row) => row.time <= time) ?? rows[0])?.value ?? 0;
      return [time, sum];
    });
  };
  /** A queue's numbers of messages over time, which only the node that leads the queue's shard knows. */
  const levelsAt = (read: (row: HistoryRow) => number): Point[] =>
    nodes
      .flatMap((rows) => rows.filter((row) => row[readyAt]! >= 0).map((row): Point => [row[0]!, read(row)]))
      .sort(([a], [b]) => a - b)
      .filter(([time], at, all) => all[at - 1]?.[0] !== time);
  const entries = (names: readonly (readonly [string, Point[]])[], range: Range | null): Counts =>
    Object.fromEntries(
      names.flatMap(([name, points]) => {
        const details = range === null ? null : detailsOf(points, range);
        return details === null ? [] : [[`${name}_details`, details]];
      }),
    );
  const [ready, unacknowledged] = [(row: HistoryRow) => row[readyAt]!, (row: HistoryRow) => row[readyAt + 1]!];
  const delayed = (row: HistoryRow) => row[readyAt + 2] ?? 0;
  return {
    lengths: entries(
      [
        ['messages', levelsAt((row) => ready(row) + unacknowledged(row) + delayed(row))],
        ['messages_ready', levelsAt(ready)],
        ['messages_unacknowledged', levelsAt(unacknowledged)],
        ['messages_delayed', levelsAt(delayed)],
      ],
      lengths,
    ),
    message_stats: entries(
      [
        ...queueCounts.map((name, i) => [name, sumsAt((row) => row[1 + i]!)] as const),
        ['deliver_get', sumsAt((row) => deliveriesIn(row.slice(1)))],
      ],
      rates,
    ),
  };
}

/** Reads a column such as `message_stats.publish_details.rate`; null: the column is not a count or rate. */
export function countedColumn([first, name = '', last]: Column): ((counted: Counted) => number) | null {
  if (first !== 'message_stats') return null;
  const isRate = last === 'rate' && name.endsWith('_details');
  if (last !== undefined && !isRate) return null;
  const count = isRate ? name.slice(0, -'_details'.length) : name;
  const numbersOf = ({ counts, rates }: Counted) => (isRate ? rates : counts);
  if (count === 'deliver_get') return (counted) => deliveriesIn(numbersOf(counted));
  const at = (queueCounts as readonly string[]).indexOf(count);
  return at < 0 ? null : (counted) => numbersOf(counted)[at]!;
}
