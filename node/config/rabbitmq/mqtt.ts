// Keys of rabbitmq.conf: the plugin for MQTT. `mqtt.vhost` and `mqtt.prefetch` have the same names here.

import { listenerRules } from './connections.ts';
import { type Rules, size, unused, usually, word } from './rule.ts';

export const mqttRules: Rules = {
  ...listenerRules('mqtt'),
  'mqtt.allow_anonymous': word('mqtt.anonymous', { true: 'on', false: 'off' }),
  'mqtt.ssl_cert_login': word('mqtt.certificate.login', { true: 'on', false: 'off' }),
  'mqtt.max_session_expiry_interval_seconds': (value) => {
    const seconds = value === 'infinity' ? '0' : value === '0' ? '1' : value;
    return {
      sets: [
        ['mqtt.session.expiry.seconds', seconds],
        ['mqtt.session.expiry.seconds.max', seconds],
      ],
    };
  },
  'mqtt.max_packet_size_authenticated': size('mqtt.packet.bytes.max'),
  'mqtt.topic_alias_maximum': (value) => ({ sets: [['mqtt.aliases.max', value]] }),
  'mqtt.exchange': usually(['amq.topic'], 'MQTT uses amq.topic'),
  'mqtt.default_user': usually(['guest'], 'clients without a user name are guest'),
  'mqtt.durable_queue_type': unused('all queues are replicated alike'),
  'mqtt.proxy_protocol': usually(['false'], 'name the load balancers in proxies.tcp'),
  'mqtt.': unused('"warren node --help all" lists the settings of MQTT'),
};
