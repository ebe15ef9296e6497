// Keys of rabbitmq.conf: the plugins for MQTT and STOMP over WebSocket. Each has its ports, and all ports serve both.

import { type Rule, type Rules, same, to, unused, usually } from './rule.ts';

type Plugin = 'web_mqtt' | 'web_stomp';

/** The first of these with a certificate gives it to all ports. */
const owners = ['ssl_options', 'management.ssl', 'management.listener.ssl_opts', 'web_mqtt.ssl', 'web_stomp.ssl'];

const certificate =
  (plugin: Plugin, key: 'tls.certificate.file' | 'tls.key.file' | 'tls.key.password', name: string): Rule =>
  (value, others, rest) => {
    const owner = owners.find((beginning) => others.value(`${beginning}.certfile`) !== undefined);
    if (owner === undefined || owner === `${plugin}.ssl`) return to(key)(value, others, rest);
    return others.value(`${owner}.${name}`) === value ? same : { unused: `WebSocket has the certificate of ${owner}` };
  };

/** All ports for connections share one rule about client certificates. */
const clientsMust =
  (plugin: Plugin): Rule =>
  (value, others) => {
    const isShared =
      others.value('ssl_options.fail_if_no_peer_cert') === 'true' &&
      others.value('ssl_options.cacertfile') === others.value(`${plugin}.ssl.cacertfile`);
    return value !== 'true' || isShared || others.given('tls.clients') === 'required'
      ? same
      : { error: 'holds for all protocols here: set tls.clients = required, and name the authorities in tls.ca.file' };
  };

const rulesOf = (plugin: Plugin): Rules => ({
  [`${plugin}.tcp.port`]: to(plugin === 'web_mqtt' ? 'websocket.port' : 'websocket.second.port'),
  [`${plugin}.tcp.ip`]: to('websocket.host'),
  [`${plugin}.ssl.port`]: to(plugin === 'web_mqtt' ? 'websocket.tls.port' : 'websocket.second.tls.port'),
  [`${plugin}.ssl.ip`]: to('websocket.tls.host'),
  [`${plugin}.ssl.certfile`]: certificate(plugin, 'tls.certificate.file', 'certfile'),
  [`${plugin}.ssl.keyfile`]: certificate(plugin, 'tls.key.file', 'keyfile'),
  [`${plugin}.ssl.password`]: certificate(plugin, 'tls.key.password', 'password'),
  [`${plugin}.ssl.cacertfile`]: unused('tls.ca.file names the authorities for all protocols'),
  [`${plugin}.ssl.fail_if_no_peer_cert`]: clientsMust(plugin),
  [`${plugin}.ws_path`]: usually(['/ws', '/mqtt'], 'the paths are /ws and /mqtt'),
  // RabbitMQ refuses all other pages. Here they need a password that not everybody knows.
  [`${plugin}.allow_origins.`]: (value) => ({
    sets: [
      ['websocket.origins', value],
      ['websocket.local.users', 'guest'],
    ],
  }),
  [`${plugin}.proxy_protocol`]: usually(['false'], 'WebSocket takes X-Forwarded-For from the proxies of proxies.http'),
  [`${plugin}.`]: unused('"warren node --help all" lists the settings of WebSocket'),
});

export const webSocketRules: Rules = { ...rulesOf('web_mqtt'), ...rulesOf('web_stomp') };
