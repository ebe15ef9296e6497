// The manual's tables of metrics, with the names, types, labels and help texts that /metrics prints.

import { Tallies } from '../../node/broker/tallies.ts';
import { renderMetrics } from '../../node/observe/metrics/metrics.ts';
import { seriesByFamily } from '../../node/observe/metrics/object-metrics.ts';
import type { ChannelSums } from '../../node/observe/statistics/counts.ts';
import type { Measures } from '../../node/observe/statistics/measures.ts';
import { pageWith, tableOf } from './marked-tables.ts';

export function metricsPage(): string {
  const metrics = metricsIn(renderMetrics(measures, true, 'aggregated', {} as ChannelSums));
  const own = metrics.filter(({ name }) => name.startsWith('warren_'));
  const compatible = metrics.filter(({ name }) => name.startsWith('rabbitmq_'));
  return pageWith('node/docs/reference/metrics.md', {
    warren: tableOf(
      ['Metric', 'Type', 'Labels', 'Description'],
      own.map(({ name, type, labels, help }) => [`\`${name}\``, type, labels.join(', '), help]),
    ),
    detailed: tableOf(
      ['Metric', 'Family', 'Description'],
      Object.entries(seriesByFamily).flatMap(([family, series]) =>
        series.map(([name, , help]) => [`\`rabbitmq_detailed_${name}\``, `\`${family}\``, help]),
      ),
    ),
    rabbitmq: compatible.map(({ name }) => `- \`${name}\``).join('\n'),
  });
}

interface Metric {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly labels: readonly string[];
}

function metricsIn(text: string): Metric[] {
  return [...text.matchAll(/^# HELP (\S+) (.+)\n# TYPE \S+ (\S+)\n(.+)$/gm)].map(([, name, help, type, sample]) => ({
    name: name!,
    help: help!,
    type: type!,
    labels: [...sample!.matchAll(/(\w+)="/g)].map(([, label]) => label!).filter((label) => label !== 'le'),
  }));
}

const durations = { bounds: [], counts: [] };
const tallies = new Tallies();

/** A node with one row in every list, because /metrics leaves out a metric without samples. The values do not matter. */
const measures = {
  process: { uptimeSeconds: 0, cpu: {}, memory: {}, eventLoop: {}, longestDelay: {}, collections: [['minor', {}]] },
  cluster: {
    status: {
      ...{ node: 1, name: 'n1', nodes: [{ node: 2 }], placements: [], disk: {}, log: { setAside: [] } },
      groups: [{ lag: [{ node: 2 }] }],
    },
    ...{ elections: {}, unapplied: {}, deadLetters: {}, queues: [{}], streams: [{}], balances: [{ removed: {} }] },
    ...{ writeTimes: durations, confirmTimes: durations, backedUpAt: 0 },
  },
  clients: { counters: {}, tallies },
  statistics: {
    findings: () => [{}],
    bridges: () => [{ component: 'push' }, { component: 'shovel' }, { component: 'federation-link' }],
    transactions: () => ({}),
    groups: { series: () => [{ vhost: '', group: '', protocol: '', topic: '', partition: 0 }] },
    metadata: { parameters: { parameter: () => undefined } },
    resources: new Proxy({}, { get: () => 0 }),
    ...{
      depths: { groups: [] },
      logins: { amqp091: {} },
      tallies,
      sums: () => [],
      consumersOf: () => 0,
      confirmSeconds: () => 0,
    },
  },
} as unknown as Measures;
