// Keys of rabbitmq.conf: the management API and its pages, metrics, the log.

import {
  type Others,
  only,
  type Reading,
  type Rule,
  type Rules,
  same,
  size,
  to,
  unused,
  usually,
  word,
} from './rule.ts';

const ownServer = 'the HTTP port has limits of its own: see its settings';
const noClients = only(['false', 'verify_none'], 'HTTPS asks clients for a password, and never for a certificate');

/** HTTPS and AMQP share one certificate. */
const certificate =
  (key: 'tls.certificate.file' | 'tls.key.file' | 'tls.key.password', ofAmqp: string): Rule =>
  (value, others, rest) => {
    const other = others.value(`ssl_options.${ofAmqp}`);
    if (other === undefined) return to(key)(value, others, rest);
    return other === value ? same : { unused: 'HTTPS has the certificate of ssl_options' };
  };

/** The older form of `management.tcp.` and `management.ssl.`. */
const either =
  (plain: 'http.port' | 'http.host', secure: 'http.tls.port' | 'http.tls.host'): Rule =>
  (value, others): Reading => ({
    sets: [[others.value('management.listener.ssl') === 'true' ? secure : plain, value]],
  });

const tls = (beginning: string): Rules => ({
  [`${beginning}.certfile`]: certificate('tls.certificate.file', 'certfile'),
  [`${beginning}.keyfile`]: certificate('tls.key.file', 'keyfile'),
  [`${beginning}.password`]: certificate('tls.key.password', 'password'),
  [`${beginning}.verify`]: verify(beginning),
  [`${beginning}.fail_if_no_peer_cert`]: noClients,
});

/** Alone, `verify_peer` lets in clients without a certificate. */
const verify =
  (beginning: string): Rule =>
  (_, others) =>
    others.value(`${beginning}.fail_if_no_peer_cert`) === 'true' ? same : { unused: 'HTTPS asks for a password' };

const metricsAreOpen = only(
  ['false'],
  'prometheus.port needs no login: leave it out, and scrape http.port as a user with the tag monitoring',
);
const wholeLog = 'a node writes one log, to its standard output: log.level and log.format say how';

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
  'management.disable_basic_auth': only(['false'], 'programs log in with a name and a password'),
  'management.path_prefix': unused('the HTTP port has all at /: let the proxy before it take the prefix away'),
  'management.cors.': unused('pages of other sites may not use the HTTP port'),
  'management.restrictions.': unused('what a user may change follows from the tags of the user'),
  'management.': unused(ownServer),
  'management_agent.': unused(ownServer),
  'http_dispatch.': unused(ownServer),

  'prometheus.tcp.port': to('prometheus.port'),
  'prometheus.tcp.ip': unused('prometheus.port is open on the addresses of http.host'),
  'prometheus.path': usually(['/metrics', 'metrics'], 'metrics are at /metrics'),
  'prometheus.return_per_object_metrics': usually(['false'], 'metrics of each queue are at /metrics/per-object'),
  'prometheus.authentication.enabled': metricsAreOpen,
  'prometheus.ssl.': unused('set prometheus.tls.port, which uses the certificate in tls.certificate.file'),
  'prometheus.': unused(ownServer),

  'log.console': usually(['true'], `${wholeLog}. log.level = silent turns it off`),
  'log.console.level': word('log.level', levels),
  'log.default.level': defaultLevel,
  'log.console.formatter': word('log.format', { json: 'json', plaintext: 'pretty' }),
  'log.file': usually(['false'], wholeLog),
  'log.exchange': usually(['false'], wholeLog),
  'log.syslog': usually(['false'], wholeLog),
  'log.journald': usually(['false'], wholeLog),
  'log.': unused(wholeLog),
  collect_statistics: unused('statistics.interval.milliseconds says how often a node counts'),
  collect_statistics_interval: unused('statistics.interval.milliseconds says how often a node counts'),
};
