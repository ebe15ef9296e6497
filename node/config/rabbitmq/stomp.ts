// Keys of rabbitmq.conf: the plugin for STOMP.

import { listenerRules } from './connections.ts';
import { only, type Rules, size, to, unused, word } from './rule.ts';

export const stompRules: Rules = {
  ...listenerRules('stomp'),
  'stomp.default_vhost': to('stomp.vhost'),
  'stomp.ssl_cert_login': word('stomp.certificate.login', { true: 'on', false: 'off' }),
  'stomp.default_nack_requeue': word('stomp.nack.requeue', { true: 'on', false: 'off' }),
  'stomp.max_frame_size': size('stomp.body.bytes.max', 1024),
  'stomp.default_user': to('stomp.anonymous.user'),
  'stomp.default_pass': to('stomp.anonymous.password'),
  'stomp.default_topic_exchange': only(
    ['amq.topic'],
    '/topic/ destinations always use amq.topic. For another exchange, use the destination /exchange/NAME/KEY',
  ),
  'stomp.implicit_connect': only(['false'], 'STOMP clients must send a CONNECT frame first'),
  'stomp.hide_server_info': unused(
    'Warren always sends the `server` header, because some clients use it to choose their STOMP dialect',
  ),
};
