// Keys of rabbitmq.conf: the plugins for MQTT and STOMP over WebSocket. As there, each has ports of its own.

import { certificateRules } from './connections.ts';
import { only, type Rule, type Rules, same, to, unused } from './rule.ts';

type Plugin = 'web_mqtt' | 'web_stomp';
/** How the settings of a plugin's ports begin. */
type Own = 'websocket' | 'websocket.stomp';

/** All ports for connections share one rule about client certificates. */
const clientsMust =
  (plugin: Plugin): Rule =>
  (value, others) => {
    const isShared =
      others.value('ssl_options.fail_if_no_peer_cert') === 'true' &&
      others.value('ssl_options.cacertfile') === others.value(`${plugin}.ssl.cacertfile`);
    return value !== 'true' || isShared || others.given('tls.clients') === 'required'
      ? same
      : {
          error:
            'client certificates cannot be required for WebSocket alone. To require them for all protocols, set tls.clients = required and put the CA certificates in tls.ca.file',
        };
  };

const port =
  (key: `${Own}.port` | `${Own}.tls.port`): Rule =>
  (value, others) => {
    const isNarrowed = !key.includes('stomp') && others.given('websocket.protocols') === undefined;
    return { sets: [[key, value], ...(isNarrowed ? [['websocket.protocols', 'mqtt'] as const] : [])] };
  };

const tuning = unused('the websocket.* and tls.* settings configure WebSocket connections');

const rulesOf = (plugin: Plugin, own: Own): Rules => ({
  [`${plugin}.tcp.port`]: port(`${own}.port`),
  [`${plugin}.tcp.ip`]: to(`${own}.host`),
  [`${plugin}.ssl.port`]: port(`${own}.tls.port`),
  [`${plugin}.ssl.ip`]: to(`${own}.tls.host`),
  ...certificateRules(`${plugin}.ssl`),
  [`${plugin}.ssl.cacertfile`]: unused('tls.ca.file sets the CA certificates for all protocols'),
  [`${plugin}.ssl.fail_if_no_peer_cert`]: clientsMust(plugin),
  [`${plugin}.ws_path`]: only(
    ['/ws', '/mqtt', '/'],
    'the WebSocket path cannot be configured. Change the path in your clients, or rewrite it in a proxy',
  ),
  // RabbitMQ refuses all other pages. Here they need a password that not everybody knows.
  [`${plugin}.allow_origins.`]: (value) => ({
    sets: [
      ['websocket.origins', value],
      ['websocket.local.users', 'guest'],
    ],
  }),
  [`${plugin}.proxy_protocol`]: only(
    ['false'],
    'Warren does not support the PROXY protocol for WebSocket connections. Configure the proxy to send X-Forwarded-For instead, and list the proxy in proxies.http',
  ),
  [`${plugin}.ssl.crl_check`]: only(['false'], 'set tls.crl.file to a file with the certificate revocation lists'),
  [`${plugin}.tcp.listener`]: only(['none'], `set the port with ${plugin}.tcp.port instead`),
  [`${plugin}.ssl.listener`]: only(['none'], `set the port with ${plugin}.ssl.port instead`),
  [`${plugin}.ssl.`]: tuning,
  [`${plugin}.tcp.backlog`]: tuning,
  [`${plugin}.num_acceptors.`]: tuning,
  [`${plugin}.max_connections`]: tuning,
  [`${plugin}.cowboy_opts.`]: tuning,
  [`${plugin}.ws_opts.`]: tuning,
  [`${plugin}.use_file_handle_cache`]: tuning,
});

export const webSocketRules: Rules = {
  ...rulesOf('web_mqtt', 'websocket'),
  ...rulesOf('web_stomp', 'websocket.stomp'),
  'web_stomp.port': port('websocket.stomp.port'),
  'web_stomp.ws_frame': unused('a STOMP frame is sent as text if it is valid UTF-8, and otherwise as binary data'),
  'web_stomp.use_http_auth': only(['false'], 'clients must send login and passcode in their CONNECT frame'),
};
