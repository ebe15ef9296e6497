// Keys of rabbitmq.conf: the plugin for STOMP.

import { listenerRules } from './connections.ts';
import { type Rules, size, to, unused, usually, word } from './rule.ts';

export const stompRules: Rules = {
  ...listenerRules('stomp'),
  'stomp.default_vhost': to('stomp.vhost'),
  'stomp.ssl_cert_login': word('stomp.certificate.login', { true: 'on', false: 'off' }),
  'stomp.default_nack_requeue': word('stomp.nack.requeue', { true: 'on', false: 'off' }),
  'stomp.max_frame_size': size('stomp.body.bytes.max', 1024),
  'stomp.default_user': usually(['guest'], 'clients without a login are guest'),
  'stomp.default_pass': usually(['guest'], 'clients without a login are guest'),
  'stomp.default_topic_exchange': usually(['amq.topic'], '/topic/ is amq.topic: use /exchange/NAME/KEY'),
  'stomp.implicit_connect': usually(['false'], 'clients must begin with CONNECT'),
  'stomp.proxy_protocol': usually(['false'], 'name the load balancers in proxies.tcp'),
  'stomp.': unused('"warren node --help all" lists the settings of STOMP'),
};
