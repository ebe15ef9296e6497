// Settings: counts for monitoring.

import { choice, common, hosts, integer, type Table } from './spec.ts';

export const statisticsSettings = {
  'prometheus.host': hosts('addresses to listen on for prometheus.port; default: those of http.host'),
  'prometheus.tls.host': hosts('addresses to listen on for prometheus.tls.port; default: those of http.tls.host'),
  'prometheus.per.object': choice(
    'off',
    ['on', 'off'],
    'on: /metrics on the Prometheus ports answers like /metrics/per-object',
  ),
  'prometheus.port': common(
    integer(0, 0, 65535, 'port that serves all metrics without a login; 0: none. RabbitMQ uses 15692'),
  ),
  'prometheus.tls.port': integer(
    0,
    0,
    65535,
    'port that serves all metrics over HTTPS without a login; 0: none. RabbitMQ uses 15691',
  ),
  'statistics.interval.milliseconds': integer(5_000, 100, 60_000, 'time between two samples of all counts'),
  'statistics.snapshot.milliseconds': integer(1_000, 10, 60_000, 'time for which all viewers share one answer'),
  'statistics.histories.max': integer(1_000, 0, 1_000_000, 'queues whose last ten minutes are kept for charts'),
  'statistics.topic.histories.max': integer(
    2_000,
    0,
    1_000_000,
    'lines of charts whose last ten minutes are kept: two for each busy topic, and one for the lag of each group in each topic',
  ),
  'statistics.lags.max': integer(
    1_000,
    0,
    1_000_000,
    'partitions whose consumer groups /metrics shows with their lag, those furthest behind; each is a series',
  ),
  'findings.error.milliseconds': integer(
    3_600_000,
    100,
    30 * 86_400_000,
    'how long a finding stays listed after an internal error, after a queue destroyed messages, or after a push failed',
  ),
  'findings.failures.wanted': integer(
    3,
    0,
    3,
    'a cluster of five or more nodes that survives fewer failures than this, though its nodes allow more, is listed as a finding',
  ),
  'findings.push.milliseconds': integer(
    5_000,
    100,
    86_400_000,
    'a push or shovel that is down or blocked for this time is listed as a finding',
  ),
  'findings.queue.milliseconds': integer(
    30_000,
    100,
    86_400_000,
    'a queue, or the lag of a consumer group, that has grown for this time is listed as a finding',
  ),
  'findings.queue.messages': integer(
    100,
    1,
    1_000_000_000,
    'ready messages below which a queue is no finding, and records below which the lag of a group is none',
  ),
  'findings.transaction.milliseconds': integer(
    60_000,
    100,
    7 * 86_400_000,
    'a transaction of a Kafka producer that is open, or ending, for this time is listed as a finding',
  ),
} as const satisfies Table;
