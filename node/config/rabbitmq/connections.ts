// Keys of rabbitmq.conf: where a node listens, TLS, and limits of connections.

import type { Key } from '../../settings/index.ts';
import {
  limit,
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

const address = /^(?:(.+):)?([0-9]+)$/;
const socket = /^(unix|local):/;

/** A port, or ADDRESS:PORT. A port alone leaves the addresses as they are. */
export function listener(value: string, port: Key, host: Key): Reading {
  if (socket.test(value))
    return { error: 'is not supported: Warren does not listen on Unix sockets. Use 127.0.0.1:PORT' };
  const [, name, number] = address.exec(value) ?? [];
  if (number === undefined) return { error: 'must be a port or ADDRESS:PORT' };
  const sets = [[port, number]] as const;
  return { sets: name === undefined ? sets : [...sets, [host, name.replace(/^\[(.*)\]$/, '$1')]] };
}

/** True if the file names the addresses of listeners without TLS, or turns these off. Otherwise Warren uses the addresses of the TLS listeners for them. */
function hasAddressesOfItsOwn(others: Others): boolean {
  const plain = others.family('listeners.tcp.').filter((value) => !socket.test(value));
  return others.value('listeners.tcp') === 'none' || (plain.length > 0 && plain.every((value) => value.includes(':')));
}

const secureListener: Rule = (value, others) => {
  if (others.value('listeners.ssl') === 'none') return same;
  const reading = listener(value, 'amqp.tls.port', 'amqp.tls.host');
  if (!('sets' in reading) || hasAddressesOfItsOwn(others)) return reading;
  const hosts = reading.sets.filter(([key]) => key === 'amqp.tls.host');
  return { sets: [...reading.sets, ...hosts.map(([, host]) => ['amqp.host', host] as const)] };
};

const tuned = 'Warren tunes its sockets automatically';
const ownTls = 'Warren uses the default ciphers and TLS options of Node.js';
const inFiles =
  'put certificates and keys in files, and set ssl_options.cacertfile, ssl_options.certfile and ssl_options.keyfile';

/** For `verify_none` RabbitMQ does not ask clients for a certificate. */
const authority: Rule = (value, others) =>
  others.value('ssl_options.verify') === 'verify_none' ? same : to('tls.ca.file')(value, others, '');

const clientsMust: Rule = (value, others, rest) =>
  value === 'true' && others.value('ssl_options.verify') === 'verify_none'
    ? { error: 'contradicts ssl_options.verify = verify_none, which disables client certificates' }
    : word('tls.clients', { true: 'required', false: 'optional' })(value, others, rest);

/** Clients may use a newer version in any case, and none before 1.2. */
const version: Rule = (_, others) => {
  const versions = others.family('ssl_options.versions.');
  if (!versions.some((name) => name === 'tlsv1.2' || name === 'tlsv1.3'))
    return { error: 'must include tlsv1.2 or tlsv1.3: Warren does not support earlier TLS versions' };
  return { sets: [['tls.version.min', versions.every((name) => name === 'tlsv1.3') ? '1.3' : '1.2']] };
};

/** The first of these with a certificate gives it to all ports. */
const certificateOwners = [
  'ssl_options',
  'management.ssl',
  'management.listener.ssl_opts',
  'web_mqtt.ssl',
  'web_stomp.ssl',
  'prometheus.ssl',
];

/** The rules for the certificate of a plugin. `prefix`: one of `certificateOwners`. */
export function certificateRules(prefix: string): Rules {
  const ruleOf =
    (key: Key, name: string): Rule =>
    (value, others) => {
      const owner = certificateOwners.find((one) => others.value(`${one}.certfile`) !== undefined) ?? prefix;
      if (owner === prefix) return { sets: [[key, value]] };
      if (others.value(`${owner}.${name}`) === value) return same;
      return {
        error: `differs from ${owner}.${name}, but all ports of a node share one certificate. Use a certificate that covers every host name of the node`,
      };
    };
  return {
    [`${prefix}.certfile`]: ruleOf('tls.certificate.file', 'certfile'),
    [`${prefix}.keyfile`]: ruleOf('tls.key.file', 'keyfile'),
    [`${prefix}.password`]: ruleOf('tls.key.password', 'password'),
  };
}

const proxyProtocol: Rule = (value, others) =>
  value === 'false' || others.given('proxies.tcp') !== undefined
    ? same
    : {
        error:
          'requires proxies.tcp to list your load balancers, because Warren accepts the PROXY protocol only from those addresses',
      };

export const connectionRules: Rules = {
  'listeners.tcp': (value) => (value === 'none' ? { sets: [['amqp.port', '0']] } : { error: 'must be none' }),
  'listeners.tcp.': (value, others) =>
    others.value('listeners.tcp') === 'none' ? same : listener(value, 'amqp.port', 'amqp.host'),
  'listeners.ssl': (value) => (value === 'none' ? { sets: [['amqp.tls.port', '0']] } : { error: 'must be none' }),
  'listeners.ssl.': secureListener,
  'num_acceptors.': unused(tuned),
  tcp_listen_options: unused(tuned),
  'tcp_listen_options.': unused(tuned),
  'socket_writer.': unused(tuned),
  proxy_protocol: proxyProtocol,
  reverse_dns_lookups: usually(['false'], 'Warren always shows clients by IP address'),

  'ssl_options.cacertfile': authority,
  'ssl_options.certfile': to('tls.certificate.file'),
  'ssl_options.keyfile': to('tls.key.file'),
  'ssl_options.password': to('tls.key.password'),
  'ssl_options.verify': (value) =>
    ['verify_peer', 'verify_none'].includes(value) ? same : { error: 'must be verify_peer or verify_none' },
  'ssl_options.fail_if_no_peer_cert': clientsMust,
  'ssl_options.depth': to('tls.clients.depth'),
  'ssl_options.versions.': version,
  'ssl_options.crl_check': only(['false'], 'to check for revoked certificates, set tls.crl.file instead'),
  'ssl_options.crl_sources.': unsupported('put the certificate revocation lists in tls.crl.file instead'),
  'ssl_options.cert': unsupported(inFiles),
  'ssl_options.cacerts.': unsupported(inFiles),
  'ssl_options.key.': unsupported(inFiles),
  ssl_options: usually(['none'], 'use the individual ssl_options.* keys to configure TLS'),
  'ssl_options.': unused(ownTls),
  ssl_allow_poodle_attack: unused(ownTls),
  ssl_handshake_timeout: unused('amqp.handshake.milliseconds limits the entire handshake, including TLS and login'),

  handshake_timeout: limit('amqp.handshake.milliseconds', '600000'),
  heartbeat: to('amqp.heartbeat.seconds'),
  frame_max: (value, ...more) =>
    value === '0' ? { sets: [['amqp.frame.bytes.max', '16MiB']] } : size('amqp.frame.bytes.max')(value, ...more),
  channel_max: limit('amqp.channels.max', '65535', ['0', 'infinity']),
  max_channels_per_connection: limit('amqp.channels.max', '65535', ['0', 'infinity']),
  max_connections: limit('amqp.connections.max', '1000000'),
  connection_max: limit('amqp.connections.max', '1000000'),
  ranch_connection_max: unused('use max_connections to limit the number of connections'),
  consumer_max_per_channel: limit('amqp.consumers.max', '1000000'),
  channel_max_per_node: usually(['infinity'], 'Warren limits channels only per connection'),
  'amqp1_0.': unused(
    'Warren has no AMQP 1.0 plugin to configure, because the protocol is built in and uses the amqp.* settings. To select a vhost, a client connects with the hostname "vhost:NAME"',
  ),
  session_max_per_connection: unused('amqp.channels.max also limits the number of sessions per connection'),
  link_max_per_session: unused('Warren limits AMQP 1.0 links per connection (amqp.links.max), not per session'),
  'amqp_client.': unused('Warren does not use the Erlang AMQP client libraries'),
  'amqp10_client.': unused('Warren does not use the Erlang AMQP client libraries'),
};

/** The rules for the listeners and sockets of a plugin. */
export function listenerRules(plugin: 'mqtt' | 'stomp'): Rules {
  const rulesOf = (kind: 'tcp' | 'ssl', own: typeof plugin | `${typeof plugin}.tls`): Rules => {
    const name = `${plugin}.listeners.${kind}`;
    return {
      [name]: word(`${own}.port`, { none: '0' }),
      [`${name}.`]: (value, others) => {
        if (others.value(name) === 'none') return same;
        const [first, given] = [others.family(`${name}.`).find((one) => address.test(one)), value].map(
          (one) => address.exec(one ?? '')?.[2],
        );
        if (given !== undefined && given !== first)
          return {
            error: `specifies a second port, but Warren supports only one (${own}.port). Use the same port on all addresses`,
          };
        return listener(value, `${own}.port`, `${own}.host`);
      },
    };
  };
  return {
    ...rulesOf('tcp', plugin),
    ...rulesOf('ssl', `${plugin}.tls`),
    [`${plugin}.proxy_protocol`]: proxyProtocol,
    [`${plugin}.num_acceptors.`]: unused(tuned),
    [`${plugin}.tcp_listen_options`]: unused(tuned),
    [`${plugin}.tcp_listen_options.`]: unused(tuned),
    [`${plugin}.login_timeout`]: unused(
      `${plugin.toUpperCase()} shares its login timeout with AMQP, so set amqp.handshake.milliseconds instead`,
    ),
  };
}
