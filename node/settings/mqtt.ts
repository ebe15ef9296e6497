// Settings: MQTT's clients.

import { bytes, choice, common, GiB, hosts, integer, KiB, MiB, path, secret, type Table, text } from './spec.ts';
import { certificateField } from './tls.ts';

export const mqttSettings = {
  'mqtt.host': hosts('addresses to listen on for MQTT clients; default: those of amqp.host'),
  'mqtt.port': common(integer(0, 0, 65535, 'port for MQTT clients, usually 1883; 0: none')),
  'mqtt.tls.host': hosts('addresses to listen on for MQTT clients that use TLS; default: those of mqtt.host'),
  'mqtt.tls.port': common(integer(0, 0, 65535, 'port for MQTT clients that use TLS, usually 8883; 0: none')),
  'mqtt.vhost': text(
    '',
    /^[^\0]{0,255}$/,
    'a name of at most 255 characters',
    'virtual host of MQTT clients whose user name is not VHOST:USER; default: default.vhost',
  ),
  'mqtt.anonymous': choice(
    'on',
    ['on', 'off'],
    'on: an MQTT client without a user name logs in as mqtt.anonymous.user, where that user is allowed',
  ),
  'mqtt.anonymous.user': text(
    'guest',
    /^[^\0]{1,255}$/,
    '1 to 255 characters',
    'user of MQTT clients that send no user name',
  ),
  'mqtt.anonymous.password': secret(
    'guest',
    /^[^\0]{1,1024}$/,
    '1 to 1024 characters',
    'password of mqtt.anonymous.user',
  ),
  'mqtt.anonymous.password.file': path('', 'file with mqtt.anonymous.password'),
  'mqtt.certificate.login': choice(
    'off',
    ['on', 'off'],
    'on: an MQTT client with a certificate and without a user name is the user that the certificate names (tls.login.name)',
  ),
  'mqtt.certificate.client.id': certificateField(
    '',
    "the field of a client's certificate that must equal its client id, if the certificate has that field; empty: no check",
  ),
  'mqtt.connections.max': common(integer(20_000, 1, 1_000_000, 'MQTT connections to this node')),
  'mqtt.session.expiry.seconds': common(
    integer(
      30 * 86_400,
      0,
      315_360_000,
      'a persistent session of MQTT 3.1.1 is deleted after this time without its client; 0: never. MQTT 5 clients choose their own interval',
    ),
  ),
  'mqtt.session.expiry.seconds.max': integer(
    0,
    0,
    315_360_000,
    'the longest expiry of any session, whatever its client asks for; 0: no limit',
  ),
  'mqtt.prefetch': integer(1_000, 0, 32_767, 'unacknowledged QoS 1 and 2 messages per client; 0: the maximum'),
  'mqtt.receive.max': integer(
    65_535,
    1,
    65_535,
    'publishes of one client of MQTT 5 that have no acknowledgement yet; one more ends its connection',
  ),
  'mqtt.aliases.max': integer(16, 0, 1_024, 'topic aliases of one client of MQTT 5, in each direction'),
  'mqtt.keepalive.seconds.max': integer(0, 0, 65_535, 'longest keep alive of clients of MQTT 5; 0: as each asks'),
  'mqtt.properties.bytes.max': bytes(96 * KiB, 1 * KiB, 100 * KiB, 'the properties of one packet of MQTT 5'),
  'mqtt.subscriptions.max': integer(25_000, 1, 100_000, 'subscriptions of one session'),
  'mqtt.topic.bytes.max': integer(255, 1, 255, 'longest topic or filter'),
  'mqtt.packet.bytes.max': bytes(16 * MiB, 1 * KiB, 255 * MiB, 'largest packet from a client'),
  'mqtt.connect.bytes.max': bytes(
    128 * KiB,
    1 * KiB,
    256 * KiB,
    'largest packet before the login; default with tokens: at least twice their largest size',
  ),
  'mqtt.assembly.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'memory for packets of all connections that have not arrived whole; beyond it large packets arrive one after another. As much again holds the last packets of clients that have left',
  ),
  'mqtt.backlog.bytes.max': bytes(
    64 * KiB,
    1 * KiB,
    16 * MiB,
    'packets of one client that may wait behind a subscription or a paused publish; then the node pauses reading from it',
  ),
  'mqtt.write.buffer.bytes': bytes(
    128 * KiB,
    16 * KiB,
    256 * MiB,
    'bytes in the socket of one client before its messages wait',
  ),
  'mqtt.subscriber.bytes.max': bytes(
    16 * MiB,
    16 * KiB,
    1 * GiB,
    'messages that wait for one slow client with a clean session; beyond it QoS 0 is dropped, and QoS 1 ends the connection',
  ),
  'mqtt.subscribers.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'the same for all clients of a process together, with a large body once for all; beyond it, or three quarters of it for QoS 0, mqtt.write.buffer.bytes may wait for each',
  ),
} as const satisfies Table;
