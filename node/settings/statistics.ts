// Settings: counts for monitoring.

import { choice, common, hosts, integer, type Table } from './spec.ts';

export const statisticsSettings = {
  'prometheus.host': hosts('The addresses to listen on for prometheus.port. Defaults to http.host.'),
  'prometheus.tls.host': hosts('The addresses to listen on for prometheus.tls.port. Defaults to http.tls.host.'),
  'prometheus.per.object': choice(
    'off',
    ['on', 'off'],
    'If on, /metrics on the Prometheus ports includes series for each queue and exchange, like /metrics/per-object.',
  ),
  'prometheus.port': common(
    integer(
      0,
      0,
      65535,
      'The port that serves all Prometheus metrics without authentication (RabbitMQ uses 15692). 0 disables the port.',
    ),
  ),
  'prometheus.tls.port': integer(
    0,
    0,
    65535,
    'The port that serves all Prometheus metrics over HTTPS without authentication (RabbitMQ uses 15691). 0 disables the port.',
  ),
  'statistics.interval.milliseconds': integer(
    5_000,
    100,
    60_000,
    'The interval at which the node samples its statistics.',
  ),
  'statistics.snapshot.milliseconds': integer(
    1_000,
    10,
    60_000,
    'How long a snapshot of the statistics is cached and shared between all clients that request it.',
  ),
  'statistics.histories.max': integer(
    1_000,
    0,
    1_000_000,
    'The maximum number of queues for which the last ten minutes of statistics are kept for charts.',
  ),
  'statistics.topic.histories.max': integer(
    2_000,
    0,
    1_000_000,
    'The maximum number of time series that are kept for the ten-minute charts of topics. Each active topic needs two series, and one more for each of its consumer groups. For example, a topic with three consumer groups needs five series.',
  ),
  'statistics.lags.max': integer(
    1_000,
    0,
    1_000_000,
    'The maximum number of per-partition consumer lag series in /metrics. The partitions with the highest lag are reported.',
  ),
  'findings.error.milliseconds': integer(
    3_600_000,
    100,
    30 * 86_400_000,
    'How long Warren keeps listing a finding (a detected problem) about a past event. The events are internal errors, messages that a queue discarded, and failures of a push (a job that sends messages to an HTTP endpoint).',
  ),
  'findings.failures.wanted': integer(
    3,
    0,
    3,
    'The number of simultaneous node failures that you want the cluster to survive. Warren shows a warning if the replication settings do not reach this number, but only if the cluster has enough nodes to do better. For example, five nodes with a replication factor of 3 survive one failure, but could survive two. Applies only to clusters of five or more nodes.',
  ),
  'findings.push.milliseconds': integer(
    5_000,
    100,
    86_400_000,
    'Warren reports a finding (a detected problem) when a shovel or a push (a job that sends messages to an HTTP endpoint) has been down or blocked for this long.',
  ),
  'findings.queue.milliseconds': integer(
    30_000,
    100,
    86_400_000,
    "Warren reports a finding (a detected problem) when a queue's backlog or a consumer group's lag has been growing for this long.",
  ),
  'findings.queue.messages': integer(
    100,
    1,
    1_000_000_000,
    'The minimum backlog for which Warren reports a finding (a detected problem), measured in ready messages for a queue and in records of lag for a consumer group.',
  ),
  'findings.transaction.milliseconds': integer(
    60_000,
    100,
    7 * 86_400_000,
    'Warren reports a finding (a detected problem) when a Kafka transaction has been open, or has been committing or aborting, for this long.',
  ),
} as const satisfies Table;
