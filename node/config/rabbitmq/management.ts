// Keys of rabbitmq.conf: the management API and its pages, metrics, the log.

import { certificateRules } from './connections.ts';
import {
  type Others,
  only,
  type Reading,
  type Rule,
  type Rules,
  same,
  size,
  to,
  unsupported,
  unused,
  usually,
  word,
} from './rule.ts';

const ownServer = 'Warren has its own HTTP server, which the http.* settings configure';
const noClients = only(
  ['false', 'verify_none'],
  'the HTTPS ports do not request client certificates. To require certificates, put a proxy in front of these ports',
);

/** The older form of `management.tcp.` and `management.ssl.`. */
const either =
  (plain: 'http.port' | 'http.host', secure: 'http.tls.port' | 'http.tls.host'): Rule =>
  (value, others): Reading => ({
    sets: [[others.value('management.listener.ssl') === 'true' ? secure : plain, value]],
  });

const tls = (beginning: string): Rules => ({
  ...certificateRules(beginning),
  [`${beginning}.verify`]: verify(beginning),
  [`${beginning}.fail_if_no_peer_cert`]: noClients,
});

/** Alone, `verify_peer` lets in clients without a certificate. */
const verify =
  (beginning: string): Rule =>
  (_, others) =>
    others.value(`${beginning}.fail_if_no_peer_cert`) === 'true'
      ? same
      : { unused: 'HTTPS clients authenticate with a password, not with a certificate' };

const metricsAreOpen = only(
  ['false'],
  'prometheus.port does not support authentication. Disable that port, and scrape http.port as a user with the monitoring tag',
);
const noCors = 'the HTTP API does not allow cross-origin requests. Serve your page and the API through the same proxy';
const wholeLog = 'Warren always logs to standard output, as configured by log.level and log.format';

/** Log levels by RabbitMQ's names. */
const levels = {
  debug: 'debug',
  info: 'info',
  notice: 'info',
  warning: 'warn',
  error: 'error',
  critical: 'fatal',
  alert: 'fatal',
  emergency: 'fatal',
  none: 'silent',
};

const defaultLevel: Rule = (value, others: Others, rest) =>
  others.value('log.console.level') === undefined ? word('log.level', levels)(value, others, rest) : same;

export const managementRules: Rules = {
  'management.tcp.port': to('http.port'),
  'management.tcp.ip': to('http.host'),
  'management.ssl.port': to('http.tls.port'),
  'management.ssl.ip': to('http.tls.host'),
  ...tls('management.ssl'),
  'management.listener.port': either('http.port', 'http.tls.port'),
  'management.listener.ip': either('http.host', 'http.tls.host'),
  'management.listener.ssl': (value) => (['true', 'false'].includes(value) ? same : { error: 'must be true or false' }),
  ...tls('management.listener.ssl_opts'),
  'management.http.max_body_size': size('http.body.bytes.max'),
  'management.login_session_timeout': to('http.login.minutes'),
  'management.disable_basic_auth': only(['false'], 'HTTP basic authentication cannot be disabled'),
  'management.path_prefix': only(['/'], 'Warren does not support a path prefix. Use a proxy that strips the prefix'),
  'management.cors.allow_origins': only(['none'], noCors),
  'management.cors.allow_origins.': unsupported(noCors),
  'management.restrictions.operator_policy_changes.disabled': only(
    ['false'],
    'Warren does not support locking operator policies. To prevent a user from changing them, give the user the policymaker tag instead of the administrator tag',
  ),
  'management.': unused(ownServer),
  'management_agent.': unused(ownServer),
  'http_dispatch.': unused(ownServer),

  'prometheus.tcp.port': to('prometheus.port'),
  'prometheus.tcp.ip': to('prometheus.host'),
  'prometheus.path': only(
    ['/metrics', 'metrics'],
    'the metrics path cannot be changed. Change metrics_path in your Prometheus configuration instead',
  ),
  'prometheus.return_per_object_metrics': word('prometheus.per.object', { true: 'on', false: 'off' }),
  'prometheus.authentication.enabled': metricsAreOpen,
  'prometheus.ssl.port': to('prometheus.tls.port'),
  'prometheus.ssl.ip': to('prometheus.tls.host'),
  ...tls('prometheus.ssl'),
  'prometheus.ssl.': unused(ownServer),
  'prometheus.tcp.': unused(ownServer),
  'prometheus.filter_aggregated_queue_metrics_pattern': unused('aggregated metrics always include all queues'),

  'log.console': usually(['true'], `${wholeLog}. Set log.level = silent to disable logging`),
  'log.console.level': word('log.level', levels),
  'log.default.level': defaultLevel,
  'log.console.formatter': word('log.format', { json: 'json', plaintext: 'pretty' }),
  'log.file': usually(['false'], wholeLog),
  'log.exchange': usually(['false'], wholeLog),
  'log.syslog': usually(['false'], wholeLog),
  'log.journald': usually(['false'], wholeLog),
  'log.': unused(wholeLog),
  collect_statistics: unused('use statistics.interval.milliseconds to set how often statistics are collected'),
  collect_statistics_interval: unused('use statistics.interval.milliseconds to set how often statistics are collected'),
};
