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
    'The maximum number of time series that are kept for topic charts. Each series covers the last ten minutes. An active topic uses two series, plus one series for the lag of each consumer group.',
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
    'How long a finding (a problem that Warren reports) remains listed after an internal error, after a queue discarded messages, or after a push (a job that sends messages to an HTTP endpoint) failed.',
  ),
  'findings.failures.wanted': integer(
    3,
    0,
    3,
    'The number of node failures that a cluster of five or more nodes should survive. Warren reports a finding (a warning) if the cluster tolerates fewer failures but could be configured to tolerate more without adding nodes.',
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
