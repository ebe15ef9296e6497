// Keys of rabbitmq.conf: the other plugins, and the ports that a plugin opens by default.

import type { Key } from '../../settings/index.ts';
import { only, type Rules, unsupported, unused } from './rule.ts';

const noStreamProtocol =
  "Warren does not support RabbitMQ's stream protocol. Read streams with AMQP, HTTP or Kafka clients";
const noTrustStore = unsupported(
  'Warren has no certificate trust store. Put the CA certificate in tls.ca.file, and revoke certificates with tls.crl.file',
);
const ofBridges = unused("tuning options for RabbitMQ's shovel and federation plugins do not apply to Warren");

export const pluginRules: Rules = {
  'stream.listeners.': only(['none'], noStreamProtocol),
  'stream.': unused(noStreamProtocol),
  'shovel.operating_mode': only(
    ['standard'],
    'shovels are always enabled in Warren. Pause any shovel that should not run',
  ),
  'shovel.topology.predeclared': only(['false'], 'set src-predeclared and dest-predeclared on each shovel'),
  'shovel.': ofBridges,
  'federation.': ofBridges,
  'tracing.': unused('Warren does not write trace files'),
  'event_exchange.': unsupported(
    'Warren has no amq.rabbitmq.event exchange. Read the audit log, or subscribe to the MQTT topics under $SYS/brokers',
  ),
  'trust_store.providers.': noTrustStore,
  'trust_store.directory': noTrustStore,
  'trust_store.url': noTrustStore,
  'trust_store.': unused('Warren has no certificate trust store'),
  'aws.': unused('Warren finds the other nodes through cluster.nodes or cluster.join'),
  'product.': unused('the product name and version cannot be changed'),
  motd_file: unused('Warren does not show a message of the day'),
};

export interface DefaultListener {
  /** A file with a key that begins with this prefix is meant for a RabbitMQ that runs the plugin. */
  readonly prefix: string;
  /** The line that RabbitMQ assumes. */
  readonly key: string;
  readonly port: string;
  /** Keys that name the plugin's plain port, or close it. */
  readonly named: RegExp;
  readonly setting: Key;
}

export const defaultListeners: readonly DefaultListener[] = [
  {
    prefix: 'mqtt.',
    key: 'mqtt.listeners.tcp.default',
    port: '1883',
    named: /^mqtt\.listeners\.tcp/,
    setting: 'mqtt.port',
  },
  {
    prefix: 'stomp.',
    key: 'stomp.listeners.tcp.default',
    port: '61613',
    named: /^stomp\.listeners\.tcp/,
    setting: 'stomp.port',
  },
  {
    prefix: 'web_mqtt.',
    key: 'web_mqtt.tcp.port',
    port: '15675',
    named: /^web_mqtt\.tcp\.(port|listener)/,
    setting: 'websocket.port',
  },
  {
    prefix: 'web_stomp.',
    key: 'web_stomp.tcp.port',
    port: '15674',
    named: /^web_stomp\.(port|tcp\.port|tcp\.listener)/,
    setting: 'websocket.stomp.port',
  },
];
