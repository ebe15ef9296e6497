// Settings: MQTT's clients.

import { bytes, choice, GiB, hosts, integer, KiB, MiB, path, secret, type Table, text } from './spec.ts';
import { certificateField } from './tls.ts';

export const mqttSettings = {
  'mqtt.host': hosts('The addresses to listen on for MQTT clients. Defaults to amqp.host.'),
  'mqtt.port': integer(0, 0, 65535, 'The port for MQTT clients without TLS, usually 1883. 0 disables the port.'),
  'mqtt.tls.host': hosts('The addresses to listen on for MQTT clients that use TLS. Defaults to mqtt.host.'),
  'mqtt.tls.port': integer(0, 0, 65535, 'The port for MQTT clients that use TLS, usually 8883. 0 disables the port.'),
  'mqtt.vhost': text(
    '',
    /^[^\0]{0,255}$/,
    'a name of at most 255 characters',
    'The virtual host for MQTT clients that do not select one with a user name of the form VHOST:USER. Defaults to default.vhost.',
  ),
  'mqtt.anonymous': choice(
    'on',
    ['on', 'off'],
    "If on, an MQTT client that sends no user name logs in as mqtt.anonymous.user, provided that this user may connect from the client's address.",
  ),
  'mqtt.anonymous.user': text(
    'guest',
    /^[^\0]{1,255}$/,
    '1 to 255 characters',
    'The user that MQTT clients log in as when they send no user name.',
  ),
  'mqtt.anonymous.password': secret(
    'guest',
    /^[^\0]{1,1024}$/,
    '1 to 1024 characters',
    'The password that is used to log in anonymous MQTT clients as mqtt.anonymous.user.',
  ),
  'mqtt.anonymous.password.file': path('', 'A file that contains the value of mqtt.anonymous.password.'),
  'mqtt.certificate.login': choice(
    'off',
    ['on', 'off'],
    'If on, an MQTT client that presents a certificate and sends no user name logs in as the user named in the certificate (see tls.login.name).',
  ),
  'mqtt.certificate.client.id': certificateField(
    '',
    'Restricts an MQTT client to the client ID in its TLS certificate. The value names the certificate field, such as common-name, that the client ID must match. The client ID is not checked if this setting is empty or the certificate lacks the field.',
  ),
  'mqtt.connections.max': integer(20_000, 1, 1_000_000, 'The maximum number of MQTT connections to this node.'),
  'mqtt.session.expiry.seconds': integer(
    30 * 86_400,
    0,
    315_360_000,
    'A persistent MQTT 3.1.1 session is deleted after its client has been offline for this long; 0 means never. MQTT 5 clients choose their own expiry interval.',
  ),
  'mqtt.session.expiry.seconds.max': integer(
    0,
    0,
    315_360_000,
    'The maximum expiry interval of any MQTT session, even if the client requests a longer interval. 0 means no limit.',
  ),
  'mqtt.prefetch': integer(
    1_000,
    0,
    32_767,
    'The maximum number of unacknowledged QoS 1 and QoS 2 messages that the node sends to one MQTT client. 0 selects the highest allowed value.',
  ),
  'mqtt.receive.max': integer(
    65_535,
    1,
    65_535,
    'The maximum number of unacknowledged publishes from one MQTT 5 client (Receive Maximum). A client that exceeds the limit is disconnected.',
  ),
  'mqtt.aliases.max': integer(
    16,
    0,
    1_024,
    'The maximum number of topic aliases per MQTT 5 client, in each direction.',
  ),
  'mqtt.keepalive.seconds.max': integer(
    0,
    0,
    65_535,
    'The maximum keep-alive interval for MQTT 5 clients. 0 accepts whatever interval the client requests.',
  ),
  'mqtt.properties.bytes.max': bytes(
    96 * KiB,
    1 * KiB,
    100 * KiB,
    'The maximum total size of the properties in one MQTT 5 packet.',
  ),
  'mqtt.subscriptions.max': integer(25_000, 1, 100_000, 'The maximum number of subscriptions per MQTT session.'),
  'mqtt.topic.bytes.max': integer(255, 1, 255, 'The maximum length of an MQTT topic name or topic filter, in bytes.'),
  'mqtt.packet.bytes.max': bytes(16 * MiB, 1 * KiB, 255 * MiB, 'The maximum size of a packet from an MQTT client.'),
  'mqtt.connect.bytes.max': bytes(
    128 * KiB,
    1 * KiB,
    256 * KiB,
    'The maximum size of a packet from an MQTT client that has not logged in yet. With OAuth 2 enabled, the limit is at least twice oauth.token.bytes.max.',
  ),
  'mqtt.assembly.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'The memory limit for partially received packets across all MQTT connections. Above the limit, the node reads large packets from only one connection at a time. Unprocessed packets from disconnected clients have a separate limit of the same size, above which they are dropped.',
  ),
  'mqtt.backlog.bytes.max': bytes(
    64 * KiB,
    1 * KiB,
    16 * MiB,
    "While an MQTT client's subscribe request is pending or its publishing is paused, the node buffers the client's later packets. When the buffer reaches this size, the node pauses reading from the client.",
  ),
  'mqtt.write.buffer.bytes': bytes(
    128 * KiB,
    16 * KiB,
    256 * MiB,
    'The amount of outgoing data that the node buffers for an MQTT client before it pauses deliveries to that client.',
  ),
  'mqtt.subscriber.bytes.max': bytes(
    16 * MiB,
    16 * KiB,
    1 * GiB,
    'The maximum total size of the messages waiting for one slow MQTT client with a clean session. Above the limit, QoS 0 messages are dropped, and a QoS 1 message causes the client to be disconnected.',
  ),
  'mqtt.subscribers.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    "The memory limit per process for all messages that are waiting for slow MQTT clients with clean sessions. Above the limit, each client's maximum backlog shrinks to mqtt.write.buffer.bytes. For QoS 0 messages, the maximum backlog already shrinks at 75% of the limit. A large message body counts once, even if several clients wait for it.",
  ),
} as const satisfies Table;
