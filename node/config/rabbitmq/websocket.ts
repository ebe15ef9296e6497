// Keys of rabbitmq.conf: the plugins for MQTT and STOMP over WebSocket. As there, each has ports of its own.

import { type Rule, type Rules, same, to, unused, usually } from './rule.ts';

type Plugin = 'web_mqtt' | 'web_stomp';
/** How the settings of a plugin's ports begin. */
type Own = 'websocket' | 'websocket.stomp';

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

const port =
  (key: `${Own}.port` | `${Own}.tls.port`): Rule =>
  (value, others) => {
    const isNarrowed = !key.includes('stomp') && others.given('websocket.protocols') === undefined;
    return { sets: [[key, value], ...(isNarrowed ? [['websocket.protocols', 'mqtt'] as const] : [])] };
  };

const rulesOf = (plugin: Plugin, own: Own): Rules => ({
  [`${plugin}.tcp.port`]: port(`${own}.port`),
  [`${plugin}.tcp.ip`]: to(`${own}.host`),
  [`${plugin}.ssl.port`]: port(`${own}.tls.port`),
  [`${plugin}.ssl.ip`]: to(`${own}.tls.host`),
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

export const webSocketRules: Rules = {
  ...rulesOf('web_mqtt', 'websocket'),
  ...rulesOf('web_stomp', 'websocket.stomp'),
};
