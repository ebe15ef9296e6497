// Keys of rabbitmq.conf: the MQTT plugin. `mqtt.vhost` and `mqtt.prefetch` have the same names here.

import { listenerRules } from './connections.ts';
import {
  alternativeNameType,
  certificateField,
  interceptor,
  only,
  type Rule,
  type Rules,
  same,
  size,
  to,
  unused,
  word,
} from './rule.ts';

const allowsAnonymous: Rule = (value, others, rest) =>
  others.value('anonymous_login_user') === 'none'
    ? same
    : word('mqtt.anonymous', { true: 'on', false: 'off' })(value, others, rest);

/** The session expiry of RabbitMQ 3.12 and earlier, in milliseconds. */
const subscriptionTtl: Rule = (value, others) => {
  if (others.value('mqtt.max_session_expiry_interval_seconds') !== undefined) return same;
  if (value === 'undefined' || value === 'infinity') return { sets: [['mqtt.session.expiry.seconds', '0']] };
  if (!/^[0-9]+$/.test(value)) return { error: 'must be a number of milliseconds, or infinity' };
  return { sets: [['mqtt.session.expiry.seconds', `${Math.max(1, Math.ceil(Number(value) / 1000))}`]] };
};

const storage = unused('sessions and retained messages are always stored on disk and replicated');

export const mqttRules: Rules = {
  ...listenerRules('mqtt'),
  'mqtt.allow_anonymous': allowsAnonymous,
  'mqtt.default_user': to('mqtt.anonymous.user'),
  'mqtt.default_pass': to('mqtt.anonymous.password'),
  'mqtt.ssl_cert_login': word('mqtt.certificate.login', { true: 'on', false: 'off' }),
  'mqtt.ssl_cert_client_id_from': certificateField('mqtt.certificate.client.id', 'mqtt.'),
  'mqtt.ssl_cert_login_san_type': alternativeNameType,
  'mqtt.ssl_cert_login_san_index': () => same,
  'mqtt.disconnect_on_unauthorized': only(
    ['true'],
    'Warren always disconnects an MQTT 3.1.1 client that publishes without permission, because MQTT 3.1.1 has no way to report the error. MQTT 5 clients get a reason code and stay connected',
  ),
  'mqtt.max_session_expiry_interval_seconds': (value) => {
    const seconds = value === 'infinity' ? '0' : value === '0' ? '1' : value;
    return {
      sets: [
        ['mqtt.session.expiry.seconds', seconds],
        ['mqtt.session.expiry.seconds.max', seconds],
      ],
    };
  },
  'mqtt.subscription_ttl': subscriptionTtl,
  'mqtt.max_packet_size_authenticated': size('mqtt.packet.bytes.max'),
  'mqtt.max_packet_size_unauthenticated': size('mqtt.connect.bytes.max', 1024),
  'mqtt.topic_alias_maximum': (value) => ({ sets: [['mqtt.aliases.max', value]] }),
  'mqtt.exchange': only(
    ['amq.topic'],
    "MQTT messages are always routed through amq.topic. Bind your exchange to amq.topic with the routing key '#', and set the topic permissions on amq.topic",
  ),
  'mqtt.sparkplug': only(
    ['false'],
    "Warren supports Sparkplug topics without this setting. In AMQP routing keys, the topic prefix 'spBv1.0' becomes 'spBv1/0', so update any AMQP clients that use RabbitMQ's form 'spBv1___0'",
  ),
  'mqtt.message_interceptors.': interceptor,
  'mqtt.retained_message_store': (value, others, rest) =>
    value.endsWith('_noop')
      ? {
          error:
            'is not supported: Warren always stores retained messages. Publish without the retain flag, and remove this key',
        }
      : storage(value, others, rest),
  'mqtt.retained_message_store_dets_sync_interval': storage,
  'mqtt.durable_queue_type': storage,
  'mqtt.mailbox_soft_limit': unused(
    'use mqtt.subscriber.bytes.max to limit the total size of the messages that wait for a slow MQTT client',
  ),
};
