// MQTT in the list of doors.

import type { Settings } from '../../settings/index.ts';
import { mqttSettings } from '../../settings/mqtt.ts';
import { tokenBytesMax } from '../../settings/oauth.ts';
import { readPort } from '../../settings/ports.ts';
import type { ConnectionDoor } from '../door.ts';
import type { MqttOptions } from './options.ts';

export const mqttDoor: ConnectionDoor = {
  kind: 'connections',
  name: 'MQTT',
  rights: {
    'publish messages': ['PUBLISH', 'CONNECT with a will'],
    'receive messages': ['CONNECT with a persistent session', 'SUBSCRIBE to a shared subscription'],
    'settle received messages': ['PUBACK', 'PUBREC', 'PUBCOMP'],
    'declare and delete queues': [
      'CONNECT or DISCONNECT that creates, changes or deletes a persistent session',
      'SUBSCRIBE to a shared subscription',
    ],
    'bind and unbind': ['SUBSCRIBE', 'UNSUBSCRIBE'],
    'connect, and use channels': ['CONNECT', 'AUTH', 'PUBREL', 'PINGREQ', 'DISCONNECT'],
  },
  webSocket: { name: 'mqtt', subprotocols: ['mqtt', 'mqttv3.1'], frames: 'binary' },
  ports: (settings) => [
    {
      ...readPort(settings, 'mqtt.port', 'mqtt.host', 'amqp.host'),
      ...{ protocol: 'mqtt', hasTls: false, purpose: 'MQTT clients', launched: { usual: 1883, offset: 16_000 } },
    },
    {
      ...readPort(settings, 'mqtt.tls.port', 'mqtt.tls.host', 'mqtt.host', 'amqp.host'),
      protocol: 'mqtt',
      hasTls: true,
    },
  ],
  async open(settings, node) {
    const { createMqttServer } = await import('./server.ts');
    return createMqttServer(mqttOptions(settings), node);
  },
};

export function mqttOptions(settings: Settings): MqttOptions {
  return {
    connectionsMax: settings['mqtt.connections.max'],
    handshakeMilliseconds: settings['amqp.handshake.milliseconds'],
    closeMilliseconds: settings['amqp.close.milliseconds'],
    sendTimeoutMilliseconds: settings['amqp.send.timeout.milliseconds'],
    socketBufferBytesMax: settings['mqtt.write.buffer.bytes'],
    vhost: settings['mqtt.vhost'] || settings['default.vhost'],
    allowsAnonymous: settings['mqtt.anonymous'] === 'on',
    certificateName: settings['mqtt.certificate.login'] === 'on' ? settings['tls.login.name'] : null,
    anonymous: { user: settings['mqtt.anonymous.user'], password: settings['mqtt.anonymous.password'] },
    connectBytesMax: Math.max(settings['mqtt.connect.bytes.max'], 2 * tokenBytesMax(settings)),
    packetBytesMax: settings['mqtt.packet.bytes.max'],
    assemblyBytesMax: settings['mqtt.assembly.bytes.max'],
    backlogBytesMax: settings['mqtt.backlog.bytes.max'],
    propertiesBytesMax: settings['mqtt.properties.bytes.max'],
    aliasesMax: settings['mqtt.aliases.max'],
    receiveMax: settings['mqtt.receive.max'],
    keepAliveSecondsMax: settings['mqtt.keepalive.seconds.max'],
    topicBytesMax: settings['mqtt.topic.bytes.max'],
    subscriptionsMax: settings['mqtt.subscriptions.max'],
    prefetch: settings['mqtt.prefetch'] || mqttSettings['mqtt.prefetch'].max,
    certificateClientId: settings['mqtt.certificate.client.id'],
    sessionExpirySeconds: settings['mqtt.session.expiry.seconds'],
    sessionExpirySecondsMax: settings['mqtt.session.expiry.seconds.max'],
    subscriberBytesMax: settings['mqtt.subscriber.bytes.max'],
    subscribersBytesMax: settings['mqtt.subscribers.bytes.max'],
    lingerMilliseconds: settings['publish.deadline.milliseconds'],
    takeoverMilliseconds: settings['takeover.milliseconds'],
  };
}
