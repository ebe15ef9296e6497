// Keys of rabbitmq.conf: the plugin for MQTT over WebSocket.

import { type Rule, type Rules, same, to, unused, usually } from './rule.ts';

/** All ports share one certificate. */
const certificate =
  (key: 'tls.certificate.file' | 'tls.key.file' | 'tls.key.password', name: string): Rule =>
  (value, others, rest) => {
    const owner = ['ssl_options', 'management.ssl', 'management.listener.ssl_opts'].find(
      (beginning) => others.value(`${beginning}.certfile`) !== undefined,
    );
    if (owner === undefined) return to(key)(value, others, rest);
    return others.value(`${owner}.${name}`) === value ? same : { unused: `WebSocket has the certificate of ${owner}` };
  };

/** All ports for connections share one rule about client certificates. */
const clientsMust: Rule = (value, others) => {
  const isShared =
    others.value('ssl_options.fail_if_no_peer_cert') === 'true' &&
    others.value('ssl_options.cacertfile') === others.value('web_mqtt.ssl.cacertfile');
  return value !== 'true' || isShared || others.given('tls.clients') === 'required'
    ? same
    : { error: 'holds for all protocols here: set tls.clients = required, and name the authorities in tls.ca.file' };
};

export const webMqttRules: Rules = {
  'web_mqtt.tcp.port': to('websocket.port'),
  'web_mqtt.tcp.ip': to('websocket.host'),
  'web_mqtt.ssl.port': to('websocket.tls.port'),
  'web_mqtt.ssl.ip': to('websocket.tls.host'),
  'web_mqtt.ssl.certfile': certificate('tls.certificate.file', 'certfile'),
  'web_mqtt.ssl.keyfile': certificate('tls.key.file', 'keyfile'),
  'web_mqtt.ssl.password': certificate('tls.key.password', 'password'),
  'web_mqtt.ssl.cacertfile': unused('tls.ca.file names the authorities for all protocols'),
  'web_mqtt.ssl.fail_if_no_peer_cert': clientsMust,
  'web_mqtt.ws_path': usually(['/ws', '/mqtt'], 'the paths are /ws and /mqtt'),
  // RabbitMQ refuses all other pages. Here they need a password that not everybody knows.
  'web_mqtt.allow_origins.': (value) => ({
    sets: [
      ['websocket.origins', value],
      ['websocket.local.users', 'guest'],
    ],
  }),
  'web_mqtt.proxy_protocol': usually(['false'], 'WebSocket takes X-Forwarded-For from the proxies of proxies.http'),
  'web_mqtt.': unused('"warren node --help all" lists the settings of WebSocket'),
};
